//! `--stat`: a line of figures from INFO at each interval, in the columns of redis-cli.

use super::handshake::expect_success;
use super::runner::Runner;
use super::screen;
use crate::remote::{RemoteInfo, text_of};
use anyhow::Result;
use simurgh_kernel::time;
use std::time::Duration;

const HEADING: &str = "------- data ------ --------------------- load -------------------- - child -\n\
                       keys       mem      clients blocked requests            connections          ";
const ROWS_PER_HEADING: u64 = 20;
const INTERVAL_DEFAULT: Duration = Duration::from_secs(1);
const REQUESTS: &str = "total_commands_processed";
/// The fields that tell of work in the background, with their labels.
const JOBS: [(&str, &str); 3] =
    [("rdb_bgsave_in_progress", "SAVE"), ("aof_rewrite_in_progress", "AOF"), ("loading", "LOAD")];

/// Runs until it is interrupted, also through a restart of the server.
pub async fn watch(runner: &mut Runner<'_>, interval: Duration) -> Result<()> {
    runner.session.connection().await?;
    let mut earlier = None;
    let mut rows = 0;
    loop {
        let reply = async { runner.session.connection().await?.ask(&["INFO"]).await }.await;
        match reply {
            Ok(reply) => {
                expect_success(&reply, "INFO", runner.session.place())?;
                if rows % ROWS_PER_HEADING == 0 {
                    runner.printer.screen.print_line(HEADING)?;
                }
                let info = RemoteInfo(text_of(&reply));
                runner.printer.screen.print_line(row(&info, earlier.as_ref().unwrap_or(&info)))?;
                earlier = Some(info);
                rows += 1;
            }
            Err(error) if rows == 0 => return Err(error),
            Err(error) => {
                screen::complain(format!("{error:#}"));
                runner.session.disconnect();
                earlier = None;
            }
        }
        time::sleep(if interval.is_zero() { INTERVAL_DEFAULT } else { interval }).await;
    }
}

fn row(info: &RemoteInfo, earlier: &RemoteInfo) -> String {
    let requests = format!("{} (+{})", info.number(REQUESTS), info.growth_since(earlier, REQUESTS));
    let jobs: Vec<&str> = JOBS.iter().filter(|(field, _)| info.number(field) > 0).map(|(_, label)| *label).collect();
    format!(
        "{:<10} {:<8} {:<7} {:<7} {requests:<19} {:<11} {}",
        info.keys(),
        info.text("used_memory_human"),
        info.number("connected_clients"),
        info.number("blocked_clients"),
        info.number("total_connections_received"),
        jobs.join("+")
    )
}
