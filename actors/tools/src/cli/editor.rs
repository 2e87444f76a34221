//! The line editor: completion with Tab, grey hints, and the history.

use super::catalog::Catalog;
use super::history::HistoryFile;
use super::screen;
use anyhow::{Context as _, Result};
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::{Hint, Hinter};
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use simurgh_protocol::quoted::split_quoted;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::rc::Rc;

const HISTORY_LINES: usize = 1000;

pub struct LineEditor {
    editor: Editor<Assistant, FileHistory>,
    file: Option<HistoryFile>,
    pub catalog: Rc<Catalog>,
    /// The lines of a paste that have not run yet.
    pub pasted: VecDeque<String>,
}

impl LineEditor {
    pub fn new() -> Result<Self> {
        let config = Config::builder().max_history_size(HISTORY_LINES)?.completion_type(CompletionType::List).build();
        let file = HistoryFile::open(&config);
        let mut editor = Editor::with_config(config).context("cannot use the terminal")?;
        if let Some(path) = file.as_ref().map(HistoryFile::path).filter(|path| path.exists())
            && let Err(error) = editor.load_history(path)
        {
            screen::complain(format!("cannot read the history in {}: {error}", path.display()));
        }
        Ok(Self { editor, file, catalog: Rc::new(Catalog::built_in()), pasted: VecDeque::new() })
    }

    /// `None` after Ctrl-D, and after Ctrl-C.
    pub fn read_line(&mut self, prompt: &str) -> Result<Option<String>> {
        self.editor.set_helper(Some(Assistant(self.catalog.clone())));
        loop {
            if let Some(line) = self.pasted.pop_front() {
                self.editor.add_history_entry(line.as_str())?;
                return Ok(Some(line));
            }
            match self.editor.readline(prompt) {
                // The editor returns a paste as one text, but each of its lines is a command of its own.
                Ok(text) => self.pasted.extend(text.split(['\r', '\n']).map(str::to_owned)),
                Err(ReadlineError::Eof | ReadlineError::Interrupted) => return Ok(None),
                Err(ReadlineError::Io(error)) if error.kind() == ErrorKind::InvalidData => self.skip_rest_of_line()?,
                Err(error) => return Err(error).context("cannot read from the terminal"),
            }
        }
    }

    /// What follows a byte that is not UTF-8 must not be taken for a command.
    fn skip_rest_of_line(&mut self) -> Result<()> {
        screen::complain("\nThe terminal does not send UTF-8. Write other bytes in quotes, as in \"caf\\xe9\".");
        loop {
            match self.editor.readline("This line is dropped. Press Enter: ") {
                Err(ReadlineError::Io(error)) if error.kind() == ErrorKind::InvalidData => {}
                Ok(_) | Err(ReadlineError::Eof | ReadlineError::Interrupted) => return Ok(()),
                Err(error) => return Err(error).context("cannot read from the terminal"),
            }
        }
    }

    /// Adds the line to the history's file. After a failure, the session goes on without the file.
    pub fn save(&mut self, line: &str) {
        if let Some(file) = &mut self.file
            && let Err(error) = file.append(line)
        {
            screen::complain(format!("cannot write the history to {}: {error}", file.path().display()));
            self.file = None;
        }
    }

    pub fn clear_screen(&mut self) -> Result<()> {
        Ok(self.editor.clear_screen()?)
    }
}

struct Assistant(Rc<Catalog>);

impl Helper for Assistant {}

impl Validator for Assistant {}

impl Completer for Assistant {
    type Candidate = String;

    fn complete(&self, line: &str, cursor: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let start = line[..cursor].rfind(' ').map_or(0, |blank| blank + 1);
        let Ok(words) = split_quoted(&line.as_bytes()[..start]) else { return Ok((start, Vec::new())) };
        let words = if super::is_command(&words, "help") { &words[1..] } else { &words };
        let prefix = &line[start..cursor];
        let is_lowercase = prefix.chars().any(char::is_lowercase);
        let matching = self.0.next_words(words).into_iter().filter(|word| word.starts_with(&prefix.to_uppercase()));
        Ok((start, matching.map(|word| if is_lowercase { word.to_lowercase() } else { word.to_owned() }).collect()))
    }
}

/// The names of arguments. The right arrow does not insert them.
struct SyntaxHint(String);

impl Hint for SyntaxHint {
    fn display(&self) -> &str {
        &self.0
    }

    fn completion(&self) -> Option<&str> {
        None
    }
}

impl Hinter for Assistant {
    type Hint = SyntaxHint;

    fn hint(&self, line: &str, _cursor: usize, _: &Context<'_>) -> Option<SyntaxHint> {
        let hint = self.0.hint(&split_quoted(line.as_bytes()).ok()?);
        let blank = if line.ends_with(' ') { "" } else { " " };
        (!hint.is_empty()).then(|| SyntaxHint(format!("{blank}{hint}")))
    }
}

impl Highlighter for Assistant {
    fn highlight_hint<'h>(&self, hint: &'h str) -> Cow<'h, str> {
        format!("\x1b[90m{hint}\x1b[0m").into()
    }
}
