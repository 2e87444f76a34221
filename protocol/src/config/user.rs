//! The `user default ...` line, which `CONFIG REWRITE` of Redis 6 and later leaves in every file.
//!
//! ```text
//! user default on nopass sanitize-payload ~* &* +@all
//! ```
//!
//! Its passwords replace `requirepass`, as in Redis. A line that withholds a right is refused: rights are not checked yet.

use super::settings::ConfigSource;
use crate::quoted::quote;

const OTHER_USER: &str =
    "only the user 'default' is supported; remove this line and give clients the password of requirepass";
const RESTRICTED: &str = "the rights of a user cannot be restricted yet; write 'user default on >PASSWORD ~* &* +@all', \
                          and disable single commands with rename-command";
const NO_PASSWORD: &str = "no client could log in; add >PASSWORD or nopass";
const BAD_HASH: &str = "a password hash is 64 lowercase hexadecimal digits, as printed by sha256sum";

/// A password that AUTH accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Password {
    /// The password itself.
    Plain(Vec<u8>),
    /// Its SHA-256 in lowercase hexadecimal digits.
    Sha256(String),
}

/// The default user, as declared by a `user` line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DefaultUser {
    /// Empty for `nopass`.
    pub passwords: Vec<Password>,
    pub origin: ConfigSource,
}

impl DefaultUser {
    /// Reads the words after `user`. `&*` may be missing: Redis 6.0 has no rules for channels.
    pub fn parse(name: &[u8], rules: &[Vec<u8>], origin: ConfigSource) -> Result<Self, &'static str> {
        if name != b"default" {
            return Err(OTHER_USER);
        }
        let (mut is_on, mut has_keys, mut has_commands, mut has_channels) = (false, false, false, true);
        let mut passwords: Option<Vec<Password>> = None;
        for rule in rules {
            match rule.to_ascii_lowercase().as_slice() {
                b"on" => is_on = true,
                b"~*" | b"%rw~*" | b"allkeys" => has_keys = true,
                b"+@all" | b"allcommands" => has_commands = true,
                b"&*" | b"allchannels" => has_channels = true,
                b"resetchannels" => has_channels = false,
                b"sanitize-payload" | b"skip-sanitize-payload" | b"alldbs" => {}
                b"nopass" => passwords = Some(Vec::new()),
                b"resetpass" => passwords = None,
                [b'>', ..] => passwords.get_or_insert_default().push(Password::Plain(rule[1..].to_vec())),
                [b'#', ..] => passwords.get_or_insert_default().push(hash(&rule[1..])?),
                _ => return Err(RESTRICTED),
            }
        }
        if !(is_on && has_keys && has_commands && has_channels) {
            return Err(RESTRICTED);
        }
        Ok(Self { passwords: passwords.ok_or(NO_PASSWORD)?, origin })
    }

    /// The line that declares this user.
    pub fn line(&self) -> Vec<u8> {
        let rule = |password: &Password| match password {
            Password::Plain(text) => quote(&[b">", &text[..]].concat()),
            Password::Sha256(digits) => format!("#{digits}").into_bytes(),
        };
        let rules: Vec<Vec<u8>> = self.passwords.iter().map(rule).collect();
        let rules = if rules.is_empty() { b"nopass".to_vec() } else { rules.join(&b' ') };
        [b"user default on ", &rules[..], b" ~* &* +@all\n"].concat()
    }
}

fn hash(digits: &[u8]) -> Result<Password, &'static str> {
    let is_hash = digits.len() == 64 && digits.iter().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    is_hash.then(|| Password::Sha256(String::from_utf8_lossy(digits).into_owned())).ok_or(BAD_HASH)
}
