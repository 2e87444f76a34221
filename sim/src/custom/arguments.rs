//! The options that name a workload, its topology and its configuration.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};

use crate::arguments::{program, quoted};

/// The simulator's other options that a workload obeys.
const SHARED: [&str; 7] = ["--", "--seeds", "--jobs", "--without", "--trace", "--html", "--scenario"];

/// What to run, and on which nodes.
#[derive(Debug, Clone)]
pub struct CustomArguments {
    pub(super) workload: PathBuf,
    pub(super) topology: String,
    pub(super) config: Option<PathBuf>,
}

impl CustomArguments {
    /// Takes its options out of the command line. Returns `None` if no workload is named.
    pub fn take(words: &mut Vec<String>) -> anyhow::Result<Option<Self>> {
        let topology = take_value(words, "--topology")?;
        let config = take_value(words, "--config")?;
        let Some(workload) = take_value(words, "--workload")? else {
            ensure!(topology.is_none() && config.is_none(), "--topology and --config need --workload FILE");
            return Ok(None);
        };
        if let Some(other) = words.iter().find(|word| word.starts_with("--") && !SHARED.contains(&word.as_str())) {
            bail!("{other} does not go with --workload");
        }
        let topology = topology.unwrap_or_else(|| "node".to_owned());
        Ok(Some(Self { workload: workload.into(), topology, config: config.map(PathBuf::from) }))
    }

    fn words(&self) -> Vec<String> {
        let option = |name: &str, path: &Path| [name.to_owned(), path.display().to_string()];
        let mut words = option("--workload", &self.workload).to_vec();
        words.extend(["--topology".to_owned(), self.topology.clone()]);
        words.extend(self.config.iter().flat_map(|path| option("--config", path)));
        words
    }

    /// The options with absolute paths, for a process that may run in another folder.
    pub(super) fn for_any_folder(&self) -> anyhow::Result<Vec<String>> {
        let workload = std::path::absolute(&self.workload)?;
        let config = self.config.as_ref().map(std::path::absolute).transpose()?;
        Ok(Self { workload, config, topology: self.topology.clone() }.words())
    }

    /// A command for the user to paste into a shell.
    pub(super) fn line(&self, task: &str, seed: u64, without: &[String]) -> String {
        let mut words = vec![task.to_owned(), seed.to_string()];
        words.extend(self.words());
        if !without.is_empty() {
            words.extend(["--without".to_owned(), without.join(",")]);
        }
        words.iter().fold(program(), |line, word| format!("{line} {}", quoted(word)))
    }
}

fn take_value(words: &mut Vec<String>, option: &str) -> anyhow::Result<Option<String>> {
    let Some(at) = words.iter().position(|word| word == option) else { return Ok(None) };
    let value = words.get(at + 1).cloned().with_context(|| format!("{option} needs a value"))?;
    words.drain(at..at + 2);
    ensure!(words.iter().all(|word| word != option), "{option} is given twice");
    Ok(Some(value))
}
