//! Finds the server binary under test. A missing or outdated binary is an error, so no test passes on old code.

use crate::server::repository;
use anyhow::{Context, Result, anyhow, ensure};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The binary that `SIMURGH_BINARY` names, or else the one that `cargo test` has built, or else the release build if it is current.
pub fn path() -> Result<PathBuf> {
    // Checked once, so that editing a source does not end a long campaign.
    static CHECKED: OnceLock<Result<()>> = OnceLock::new();
    if let Some(path) = std::env::var_os("SIMURGH_BINARY").or_else(|| std::env::var_os("CARGO_BIN_EXE_simurgh")) {
        return Ok(std::path::absolute(path)?);
    }
    let binary = repository().join("target/release/simurgh");
    match CHECKED.get_or_init(|| check_current(&binary)) {
        Ok(()) => Ok(binary),
        Err(error) => {
            Err(anyhow!("{error:#}. Run `cargo build --release -p simurgh`, or name a binary in SIMURGH_BINARY"))
        }
    }
}

/// The binary of the previous release: the one that `RELEASED_BINARY` names, or else that of `tests/released/build`.
pub fn released() -> Result<PathBuf> {
    let path =
        std::env::var_os("RELEASED_BINARY").map_or_else(|| repository().join("target/released/simurgh"), PathBuf::from);
    ensure!(
        path.is_file(),
        "{} is missing. Run tests/released/build, or name a binary in RELEASED_BINARY",
        path.display()
    );
    Ok(std::path::absolute(path)?)
}

/// Compares the binary's age with the sources that Cargo lists in the `.d` file beside it.
fn check_current(binary: &Path) -> Result<()> {
    let modified = |path: &Path| path.metadata()?.modified();
    let built = modified(binary).with_context(|| format!("{} is not built", binary.display()))?;
    let list = binary.canonicalize()?.with_extension("d");
    let rule = std::fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
    // A make rule, `target: source source`, with a backslash before each space inside a path.
    for source in rule.replace("\\ ", "\0").split_whitespace().skip(1).map(|word| word.replace('\0', " ")) {
        let is_unchanged = modified(Path::new(&source)).is_ok_and(|changed| changed <= built);
        ensure!(is_unchanged, "{source} has changed since {} was built", binary.display());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    #[test]
    fn a_missing_or_outdated_binary_is_refused() -> Result<()> {
        let folder = std::env::temp_dir().join(format!("simurgh-binary-{}", std::process::id()));
        std::fs::create_dir_all(&folder)?;
        let (binary, source) = (folder.join("server"), folder.join("a b.rs"));
        let touch = |path, second| std::fs::File::create(path)?.set_modified(UNIX_EPOCH + Duration::from_secs(second));
        assert!(check_current(&binary).unwrap_err().to_string().ends_with("is not built"));
        std::fs::write(folder.join("server.d"), format!("server: {}\n", source.to_string_lossy().replace(' ', "\\ ")))?;
        touch(&source, 1)?;
        touch(&binary, 2)?;
        check_current(&binary)?;
        touch(&source, 3)?;
        assert!(check_current(&binary).unwrap_err().to_string().contains("a b.rs has changed"));
        Ok(std::fs::remove_dir_all(folder)?)
    }
}
