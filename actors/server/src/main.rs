//! The `simurgh` binary: parses the command line, then runs the server or a tool.
#![forbid(unsafe_code)]

mod address_space;
mod allocator;
mod cache;
mod check_config;
mod data_folder;
mod engine_export;
mod exposure;
mod logging;
mod memory_room;
mod open_files;
mod preflight;
mod secrets;
mod serve;
mod server_process;
mod stop_requests;
mod supervision;
mod upgrade;
mod watchdog;

use std::io::{self, Write};
use std::process::ExitCode;

use simurgh_kernel::huge_pages::SmallPages;
use simurgh_tools::arguments::{self, Start};
use simurgh_tools::{health, load, local_cluster, print_config};

/// Scripts take the third word, or the first number, for the version of Redis.
const VERSION: &str = concat!(
    "Simurgh server v=8.2.3 sha=00000000:0 malloc=jemalloc bits=64 Simurgh ",
    env!("CARGO_PKG_VERSION"),
    " (Redis 8.2.3)"
);

fn main() -> ExitCode {
    #[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
    simurgh_kernel::service::use_builtin_name_lookup();
    simurgh_kernel::service::share_c_heap();
    simurgh_kernel::file_mode::keep_new_files_from_others();
    // Begun before the first allocation, or an empty server would keep huge pages that it hardly uses.
    let small_pages = SmallPages::begin();
    run(small_pages).unwrap_or_else(|error| {
        logging::report_fatal(&error);
        ExitCode::FAILURE
    })
}

fn run(small_pages: SmallPages) -> anyhow::Result<ExitCode> {
    // An upgrade and `local-cluster` start processes with a role as the first argument.
    let role = std::env::args_os().nth(1).unwrap_or_default();
    if role == upgrade::successor::FLAG {
        return serve::serve_as_successor(small_pages);
    }
    if role == upgrade::stand_in::FLAG {
        drop(small_pages);
        return upgrade::stand_in::run(&std::env::args_os().nth(2).unwrap_or_default());
    }
    if role == local_cluster::NODE_FLAG {
        return serve::serve_in_local_cluster(small_pages);
    }
    let start = arguments::parse(std::env::args_os(), std::env::vars_os())?;
    secrets::hide_from_tool(&start);
    let mut out = io::stdout().lock();
    match start {
        Start::Help(text) => out.write_all(text.as_bytes())?,
        Start::Version => writeln!(out, "{VERSION}")?,
        Start::PrintConfig(sources) => {
            let mut settings = load::load(&sources)?.settings;
            cache::imply(&mut settings, &sources);
            print_config::print_config(&settings, &mut out)?;
        }
        Start::CheckConfig(sources) => {
            let starts = check_config::check_config(&sources, &mut out)?;
            return Ok(if starts { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        Start::Health(sources) => writeln!(out, "{}", health::check(sources)?)?,
        Start::Tool(run_tool, matches) => {
            drop(small_pages);
            let is_good = run_tool(&matches, &mut out)?;
            return Ok(if is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        Start::Serve(sources) => {
            drop(out);
            return serve::serve(&sources, None, small_pages);
        }
    }
    Ok(ExitCode::SUCCESS)
}
