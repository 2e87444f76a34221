//! Asks the operator before a step that cannot be undone.

use anyhow::{Context as _, Result};
use std::io::Write;

/// Whether the next line of standard input is a yes.
pub fn confirm(question: &str, out: &mut dyn Write) -> Result<bool> {
    write!(out, "{question} [y/N] ")?;
    out.flush()?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).context("cannot read the answer")?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
