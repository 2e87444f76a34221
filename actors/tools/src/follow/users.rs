//! A user's line of ACL LIST, in a form that can be compared between servers.

use std::collections::BTreeSet;

/// Versions differ in whether they print these, and none of them grants or denies anything in a printed line.
const NOISE: [&str; 6] = ["sanitize-payload", "skip-sanitize-payload", "resetchannels", "resetkeys", "alldbs", "off"];

#[derive(Debug, Default, PartialEq, Eq)]
pub struct UserRules {
    pub is_enabled: bool,
    pub takes_any_password: bool,
    /// The hashes of the passwords.
    pub passwords: BTreeSet<String>,
    /// Keys and channels.
    pub patterns: BTreeSet<String>,
    /// Commands, selectors and limits, in their order.
    pub others: Vec<String>,
}

impl UserRules {
    /// Returns the user's name and rules.
    pub fn parse(line: &str) -> Option<(String, Self)> {
        let line = line.strip_prefix("user ")?;
        let (main, selectors) = line.split_at(line.find(" (").unwrap_or(line.len()));
        let mut words = main.split(' ');
        let (name, mut rules) = (words.next()?.to_owned(), Self::default());
        let is_meant = |word: &&str| !NOISE.contains(&word.trim_start_matches('('));
        for word in words.filter(is_meant) {
            match word {
                "on" => rules.is_enabled = true,
                "nopass" => rules.takes_any_password = true,
                _ if word.starts_with('#') => drop(rules.passwords.insert(word.to_owned())),
                _ if word.starts_with(['~', '%', '&']) => drop(rules.patterns.insert(word.to_owned())),
                _ => rules.others.push(word.to_owned()),
            }
        }
        rules.others.extend(selectors.split_whitespace().filter(is_meant).map(str::to_owned));
        Some((name, rules))
    }

    /// Whether every password that logs in as `original` logs in as this user.
    pub fn accepts_logins_of(&self, original: &Self) -> bool {
        self.takes_any_password || (!original.takes_any_password && original.passwords.is_subset(&self.passwords))
    }

    /// The keys and channels of `original` that this user is not given.
    pub fn missing_patterns<'a>(&'a self, original: &'a Self) -> Vec<&'a str> {
        let is_covered = |pattern: &str| self.patterns.contains(if pattern.starts_with('&') { "&*" } else { "~*" });
        original
            .patterns
            .difference(&self.patterns)
            .map(String::as_str)
            .filter(|pattern| !is_covered(pattern))
            .collect()
    }
}
