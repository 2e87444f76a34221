//! Records or checks whole files of cases, on servers that it starts.

use crate::case_file::{CaseFile, RecordedCase};
use crate::case_runner::{check, record};
use crate::server::{Program, Server};
use anyhow::{Context, Result, bail};
use std::net::SocketAddr;

/// A file, a reply that was recorded on x86-64, and that reply on arm64. Lua leaves 0/0 to the processor, and only
/// x86-64 sets the sign of the result.
const ON_ARM64: [(&str, &str, &str); 2] = [
    ("eval-corpus-api.case", "\n\"-nan\"\n", "\n\"nan\"\n"),
    ("eval-libraries.case", r#""\xcb\xff\xf8"#, r#""\xcb\x7f\xf8"#),
];

fn for_this_processor(path: &str, text: &str) -> String {
    let is_arm64 = cfg!(target_arch = "aarch64") || std::env::var_os("EMULATED_ARM64").is_some();
    match ON_ARM64.iter().find(|(file, ..)| is_arm64 && path.ends_with(file)) {
        Some((_, recorded, on_arm64)) => text.replace(recorded, on_arm64),
        None => text.to_owned(),
    }
}

fn read(path: &str) -> Result<(String, CaseFile)> {
    let text = std::fs::read_to_string(path).with_context(|| path.to_owned())?;
    let file = CaseFile::parse(&for_this_processor(path, &text)).with_context(|| path.to_owned())?;
    if file.cases.is_empty() {
        bail!("{path} has no cases");
    }
    Ok((text, file))
}

/// Writes the replies of each file's oracle into the file. Returns how many files passed and failed.
pub fn record_files(files: &[&str]) -> Result<(usize, usize)> {
    let mut servers = Servers::default();
    for path in files {
        let (text, file) = read(path)?;
        let address = servers.for_file(&file, Program::parse(&file.oracle)?)?;
        let recorded = record(address, &text).with_context(|| (*path).to_owned())?;
        if recorded != text {
            std::fs::write(path, recorded)?;
            println!("{path}: written");
        }
    }
    Ok((files.len(), 0))
}

/// `server` is `ours`, `oracle` for each file's own, or a name. Returns how many cases passed and failed.
pub fn check_files(server: &str, files: &[&str]) -> Result<(usize, usize)> {
    let mut servers = Servers::default();
    let (mut passed, mut failed) = (0, 0);
    for path in files {
        let (_, file) = read(path)?;
        let program = Program::parse(if server == "oracle" { &file.oracle } else { server })?;
        let has_engine = program == Program::Ours && std::env::var_os("SIMURGH_STORAGE_ENGINE").is_some();
        let address = servers.for_file(&file, program)?;
        for case in &file.cases {
            if has_engine && differs_on_engines(path, case) {
                println!("{path}:{}: left out with a storage engine", case.line);
                continue;
            }
            for resp in [2, 3].into_iter().filter(|resp| case.speaks(*resp)) {
                let held = check_case(path, address, &file, case, resp);
                *(if held { &mut passed } else { &mut failed }) += 1;
            }
        }
    }
    println!("cases of {} files on {server}", files.len());
    Ok((passed, failed))
}

fn differs_on_engines(path: &str, case: &RecordedCase) -> bool {
    let file = path.rsplit('/').next().unwrap_or(path);
    let name = format!("{file}: {}", case.title.split(" [").next().unwrap_or_default());
    include_str!("../cases/not-on-engines.txt").lines().any(|line| line == name)
}

fn check_case(path: &str, address: SocketAddr, file: &CaseFile, case: &RecordedCase, resp: u8) -> bool {
    let complaint = match check(address, file, case, resp) {
        Ok(None) => return true,
        Ok(Some(difference)) => format!("line {}\n{}", difference.line, difference.text),
        Err(error) => format!("{error:#}"),
    };
    println!("FAILED {path}:{}: {} (RESP{resp}), {complaint}\n", case.line, case.title);
    false
}

/// One server of each kind serves all files that ask for nothing special; one that asks has its own.
#[derive(Default)]
struct Servers {
    shared: Vec<(Program, Server)>,
    special: Option<Server>,
}

impl Servers {
    fn for_file(&mut self, file: &CaseFile, program: Program) -> Result<SocketAddr> {
        if !file.options.is_empty() {
            let server = self.special.insert(start(&program, file)?);
            return Ok(server.address);
        }
        if let Some((_, server)) = self.shared.iter_mut().find(|(other, _)| *other == program) {
            if !server.is_alive() {
                bail!("{} is gone:\n{}", program.name(), server.log());
            }
            return Ok(server.address);
        }
        let server = start(&program, file)?;
        let address = server.address;
        self.shared.push((program, server));
        Ok(address)
    }
}

fn start(program: &Program, file: &CaseFile) -> Result<Server> {
    let mut options = vec!["--enable-debug-command", "yes", "--appendonly", "no"];
    options.extend(file.options.iter().map(String::as_str));
    Server::start(program, &options)
}
