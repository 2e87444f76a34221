//! How words become rules, and the errors that rules can have.

use std::borrow::Cow;

/// What is wrong with one rule. Clients match on these texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is described by its text")]
pub enum RuleFault {
    #[error("Syntax error")]
    Syntax,
    #[error("Unknown command or category name in ACL")]
    UnknownName,
    #[error(
        "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try \
         'resetkeys' to start with an empty list of patterns"
    )]
    AfterAllKeys,
    #[error(
        "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try \
         'resetchannels' to start with an empty list of channels"
    )]
    AfterAllChannels,
    #[error("The password you are trying to remove from the user does not exist")]
    NoSuchPassword,
    #[error("The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters")]
    BadHash,
    #[error("Allowing first-arg of a subcommand is not supported")]
    ArgumentOfSubcommand,
    #[error("The provided database ID is out of range")]
    DatabaseOutOfRange,
    #[error("With maxmemory, every key pattern that allows writing must have the form prefix*")]
    NotAPrefix,
}

/// Why a user was not created or changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    /// The name could not be written to a file.
    #[error("Usernames can't contain spaces or null characters")]
    BadName,
    /// The selector that begins with this word has no end.
    #[error("Unmatched parenthesis in acl selector starting at '{0}'.")]
    OpenSelector(String),
    /// This rule is wrong.
    #[error("Error in ACL SETUSER modifier '{0}': {1}")]
    Rule(String, RuleFault),
}

impl AclError {
    /// The text for a line of a file. Only unknown commands are repeated: another stray word may be half of a password.
    pub(crate) fn in_file(&self) -> String {
        match self {
            Self::Rule(rule, fault @ RuleFault::UnknownName) => {
                format!("Error in applying operation '{rule}': {fault}")
            }
            Self::Rule(_, fault) => fault.to_string(),
            Self::OpenSelector(_) => "Unmatched parenthesis in selector definition".to_owned(),
            Self::BadName => self.to_string(),
        }
    }
}

/// The rules in `words`. A selector may be spread over several words and is one rule.
pub(super) fn rules_of<'a>(words: &[&'a [u8]]) -> Result<Vec<Cow<'a, [u8]>>, AclError> {
    let (mut rules, mut rest) = (Vec::new(), words);
    while let Some(first) = rest.first() {
        let last = if first.starts_with(b"(") { rest.iter().position(|word| word.ends_with(b")")) } else { Some(0) };
        let last = last.ok_or_else(|| AclError::OpenSelector(without_password(first)))?;
        rules.push(if last == 0 { Cow::Borrowed(*first) } else { Cow::Owned(rest[..=last].join(&b' ')) });
        rest = &rest[last + 1..];
    }
    Ok(rules)
}

/// A rule as errors and the audit trail may repeat it: `<secret` becomes `<(redacted)`.
pub fn without_password(rule: &[u8]) -> String {
    let begins_word = |at: usize| at == 0 || b" (\"'".contains(&rule[at - 1]);
    match (0..rule.len()).find(|&at| b"><#!".contains(&rule[at]) && begins_word(at)) {
        Some(at) => format!("{}(redacted)", String::from_utf8_lossy(&rule[..=at])),
        None => String::from_utf8_lossy(rule).into_owned(),
    }
}

/// Whether `text` can stand in a file as one word.
pub(super) fn is_one_word(text: &[u8]) -> bool {
    !text.iter().any(|byte| matches!(byte, 0 | b'\t'..=b'\r' | b' '))
}
