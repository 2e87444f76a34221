//! The ways that begin with the source's files.

use crate::contents::Contents;
use crate::corners::DOUBTFUL;
use crate::source::{IN_DOUBT, Source, UNKNOWN_WRITE};
use crate::target::{Target, run_tool};
use crate::{Passed, Score};
use anyhow::{Result, ensure};
use simurgh_tests::server::Server;
use std::process::Command;

const SNAPSHOT: &str = "dump.rdb";
const LOG: &str = "appendonlydir";
/// The log of Redis 6.
const SINGLE_LOG: &str = "appendonly.aof";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Start,
    Import,
    Convert,
    /// `restore` for a log, and for a snapshot `cluster restore` from a cluster that has started on it.
    Restore,
}

pub fn move_all(source: &Source, original: &Contents, of_log: &Contents, score: &mut Score) -> Result<()> {
    let log = if source.server.aof_folder().exists() { LOG } else { SINGLE_LOG };
    let of_snapshot = Contents::read(&[source.witness(&format!("--dir {}", copy_of(source, SNAPSHOT)?))?])?;
    for (file, witness) in [(SNAPSHOT, &of_snapshot), (log, of_log)] {
        for way in [Way::Start, Way::Import, Way::Convert, Way::Restore] {
            for target in Target::ALL {
                if way != Way::Restore || file == LOG || (file == SNAPSHOT && target == Target::Cluster) {
                    let planned = FileMove { source, file, way, target };
                    score.run(source, &format!("{way:?} {file} {target:?}"), &mut || planned.judge(original, witness));
                }
            }
        }
    }
    Ok(())
}

/// A folder with nothing but this file of the source. It replaces the last such folder.
fn copy_of(source: &Source, file: &str) -> Result<String> {
    let folder = source.server.folder().join("copy");
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir(&folder)?;
    ensure!(Command::new("cp").arg("-r").arg(source.server.folder().join(file)).arg(&folder).status()?.success());
    Ok(folder.display().to_string())
}

struct FileMove<'a> {
    source: &'a Source,
    file: &'a str,
    way: Way,
    target: Target,
}

impl FileMove<'_> {
    fn judge(&self, original: &Contents, witness: &Contents) -> Result<Passed> {
        let refusal = match self.perform(false) {
            Ok(servers) => return original.check(&Contents::read(&servers)?, witness, &[]).map(|()| Passed::Equal),
            Err(refusal) => refusal.to_string().trim_end().lines().last().unwrap_or_default().to_owned(),
        };
        let mut causes = Vec::new();
        let mut lost = Vec::new();
        if self.source.has_unknown_write && self.file != SNAPSHOT {
            causes.push(UNKNOWN_WRITE);
            lost.push("private");
        }
        if self.source.has_doubtful_series && refusal.contains(IN_DOUBT) && self.file != SNAPSHOT {
            causes.push(IN_DOUBT);
            lost.push(DOUBTFUL);
        }
        if self.target == Target::Cluster {
            // These series have no hash tag.
            causes.extend(["the rule from 'ts", "the write TS.CREATERULE 'ts"]);
            lost.push("ts");
        }
        ensure!(causes.iter().any(|cause| refusal.contains(cause)), "refused without a cause: {refusal}");
        original.check(&Contents::read(&self.perform(true)?)?, witness, &lost).map(|()| Passed::Refused)
    }

    fn perform(&self, accepts_loss: bool) -> Result<Vec<Server>> {
        let Self { source, file, way, target } = *self;
        let folder = copy_of(source, file)?;
        let flag = if accepts_loss { "--accept-loss" } else { "" };
        let options = format!("{} {}", source.directives(), if accepts_loss { "--accept-loss yes" } else { "" });
        let made = format!("{folder}/made");
        match way {
            Way::Start => target.start_on(&folder, &options),
            Way::Import => {
                let servers = target.start_empty(source.directives())?;
                run_tool(&format!("import {folder}/{file} {} {flag}", servers[0].address)).map(|()| servers)
            }
            Way::Convert => {
                std::fs::create_dir(&made)?;
                let mut line =
                    format!("convert {folder}/{file} {made}/{} {flag}", if file == LOG { SNAPSHOT } else { LOG });
                if source.has_module_arguments {
                    std::fs::write(format!("{folder}/redis.conf"), source.module_lines())?;
                    line += &format!(" --source-config {folder}/redis.conf");
                }
                run_tool(&line)?;
                target.start_on(&made, &options)
            }
            Way::Restore if file == LOG => {
                run_tool(&format!("restore --to now {folder} {made}"))?;
                target.start_on(&made, &options)
            }
            Way::Restore => {
                let first = Self { way: Way::Start, ..*self }.perform(accepts_loss)?;
                run_tool(&format!("cluster backup {} {made}", first[0].address))?;
                let servers = target.start_empty(source.directives())?;
                run_tool(&format!("cluster restore {made} {} {flag}", servers[0].address)).map(|()| servers)
            }
        }
    }
}
