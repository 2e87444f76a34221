//! The arguments of a command, and which of them may still follow the words that are typed.

use std::fmt;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ArgumentKind {
    #[default]
    Value,
    /// A token without a value, such as `NX`.
    Token,
    OneOf(Vec<Argument>),
    Block(Vec<Argument>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Argument {
    pub name: String,
    /// The word before the value, as in `EX seconds`.
    pub token: Option<String>,
    pub kind: ArgumentKind,
    pub is_optional: bool,
    pub is_multiple: bool,
    /// Whether each repetition begins with the token.
    pub repeats_token: bool,
}

/// Typed words that are not yet matched with an argument.
type Typed<'a, 'b> = &'a mut &'b [Vec<u8>];

impl Argument {
    /// The text without the token and without repetitions.
    fn body(&self) -> Option<String> {
        match &self.kind {
            ArgumentKind::Value => Some(self.name.clone()),
            ArgumentKind::Token => None,
            ArgumentKind::OneOf(choices) => Some(joined(choices, "|")),
            ArgumentKind::Block(parts) => Some(joined(parts, " ")),
        }
    }

    fn once(&self) -> String {
        self.token.iter().cloned().chain(self.body()).collect::<Vec<_>>().join(" ")
    }

    fn repetition(&self) -> String {
        format!("[{} ...]", self.body().filter(|_| !self.repeats_token).unwrap_or_else(|| self.once()))
    }

    /// Whether `word` is a token with which the argument can begin.
    fn begins_with(&self, word: &[u8]) -> bool {
        match (&self.token, &self.kind) {
            (Some(token), _) => token.as_bytes().eq_ignore_ascii_case(word),
            (None, ArgumentKind::OneOf(choices)) => choices.iter().any(|choice| choice.begins_with(word)),
            (None, ArgumentKind::Block(parts)) => next_of(parts).iter().any(|part| part.begins_with(word)),
            (None, ArgumentKind::Value | ArgumentKind::Token) => false,
        }
    }

    fn begins_with_value(&self) -> bool {
        self.token.is_none() && self.body_begins_with_value()
    }

    fn body_begins_with_value(&self) -> bool {
        match &self.kind {
            ArgumentKind::Value => true,
            ArgumentKind::Token => false,
            ArgumentKind::OneOf(choices) => choices.iter().any(Self::begins_with_value),
            ArgumentKind::Block(parts) => next_of(parts).iter().any(Self::begins_with_value),
        }
    }

    /// Takes the words of one occurrence. If they end in its middle, returns the parts that it lacks.
    fn take(&self, typed: Typed<'_, '_>) -> Vec<String> {
        if self.token.is_some() && typed.first().is_some_and(|word| self.begins_with(word)) {
            typed.split_off_first();
        }
        let Some(word) = typed.first() else { return self.body().into_iter().collect() };
        match &self.kind {
            ArgumentKind::Token => Vec::new(),
            ArgumentKind::Value => {
                typed.split_off_first();
                Vec::new()
            }
            ArgumentKind::OneOf(choices) => {
                let by_token = choices.iter().find(|choice| choice.begins_with(word));
                let choice = by_token.or_else(|| choices.iter().find(|choice| choice.begins_with_value()));
                choice.map(|choice| choice.take(typed)).unwrap_or_default()
            }
            ArgumentKind::Block(parts) => take_all(parts, typed),
        }
    }

    fn collect_tokens<'a>(&'a self, tokens: &mut Vec<&'a str>) {
        tokens.extend(self.token.as_deref());
        if let ArgumentKind::OneOf(inner) | ArgumentKind::Block(inner) = &self.kind {
            inner.iter().for_each(|argument| argument.collect_tokens(tokens));
        }
    }
}

impl fmt::Display for Argument {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = if self.is_multiple { format!("{} {}", self.once(), self.repetition()) } else { self.once() };
        if self.is_optional { write!(formatter, "[{text}]") } else { formatter.write_str(&text) }
    }
}

pub fn joined(arguments: &[Argument], delimiter: &str) -> String {
    arguments.iter().map(Argument::to_string).collect::<Vec<_>>().join(delimiter)
}

/// All tokens, at any depth.
pub fn tokens(arguments: &[Argument]) -> Vec<&str> {
    let mut tokens = Vec::new();
    arguments.iter().for_each(|argument| argument.collect_tokens(&mut tokens));
    tokens
}

/// What may follow `typed`. Empty if the words fit no argument.
pub fn remaining(arguments: &[Argument], mut typed: &[Vec<u8>]) -> String {
    let parts = take_all(arguments, &mut typed);
    if typed.is_empty() { parts.join(" ") } else { String::new() }
}

/// The arguments that may come first: the optional ones, and the required one after them.
fn next_of(arguments: &[Argument]) -> &[Argument] {
    let end = arguments.iter().position(|argument| !argument.is_optional).map_or(arguments.len(), |index| index + 1);
    &arguments[..end]
}

/// Takes words while they fit. If none are left, returns the parts that may follow. Options may come in any order.
fn take_all(arguments: &[Argument], typed: Typed<'_, '_>) -> Vec<String> {
    let mut open: Vec<Argument> = arguments.to_vec();
    let mut repeatable: Option<Argument> = None;
    let mut lacking = Vec::new();
    while let Some(word) = typed.first() {
        let words_before = typed.len();
        let next = next_of(&open);
        let by_token = next.iter().position(|argument| argument.begins_with(word));
        let repeats = |argument: &&Argument| {
            argument.begins_with(word) || (!argument.repeats_token && argument.body_begins_with_value())
        };
        if let Some(argument) = repeatable.as_ref().filter(|_| by_token.is_none()).filter(repeats) {
            lacking = argument.take(typed);
        } else if let Some(index) = by_token.or_else(|| next.iter().position(Argument::begins_with_value)) {
            let argument = open.remove(index);
            if !argument.is_optional {
                open.drain(..index);
            }
            lacking = argument.take(typed);
            repeatable = Some(argument).filter(|argument| argument.is_multiple);
        }
        if typed.len() == words_before {
            return Vec::new();
        }
    }
    lacking.extend(repeatable.as_ref().map(Argument::repetition));
    lacking.extend(open.iter().map(Argument::to_string));
    lacking
}
