//! Makes short requests that ask for much, from the arguments that `COMMAND DOCS` gives for a command.

use simurgh_tests::kit::text;
use simurgh_tests::resp::RespValue;

/// How often an argument is repeated where that is allowed.
const REPEATS: usize = 1000;
/// The first number of a request, and all later ones.
const NUMBERS: [(&str, &str); 4] =
    [("0", "-1"), ("-200000000", "-200000000"), ("0", "2000000000"), ("2000000000", "1")];

pub type Request = Vec<String>;

/// A field of a map in RESP3.
pub fn field<'a>(map: &'a RespValue, name: &str) -> Option<&'a RespValue> {
    let RespValue::Map(pairs) = map else { return None };
    pairs.iter().find(|(key, _)| text(key) == name).map(|(_, value)| value)
}

/// The arguments of a command, of a block or of a choice.
fn parts(docs: &RespValue) -> &[RespValue] {
    if let Some(RespValue::Array(parts)) = field(docs, "arguments") { parts } else { &[] }
}

fn word(docs: &RespValue, name: &str) -> String {
    field(docs, name).map(text).unwrap_or_default()
}

struct RequestWriter<'a> {
    words: Request,
    key: &'a str,
    numbers: (&'a str, &'a str),
}

impl RequestWriter<'_> {
    /// Of a choice it takes the first, and of a block what is required.
    fn write(&mut self, argument: &RespValue) {
        let (flags, token) = (word(argument, "flags"), word(argument, "token"));
        let repeats = if flags.contains("multiple") { REPEATS } else { 1 };
        for round in 0..repeats {
            if !token.is_empty() && (round == 0 || flags.contains("multiple_token")) {
                self.words.push(token.clone());
            }
            self.write_value(argument);
        }
    }

    fn write_value(&mut self, argument: &RespValue) {
        let (kind, name) = (word(argument, "type"), word(argument, "name").to_lowercase());
        let value = match (kind.as_str(), name.as_str()) {
            ("pure-token", _) => return,
            ("oneof", _) => return self.write(&parts(argument)[0]),
            ("block", _) => return parts(argument).iter().filter(|it| !is_optional(it)).for_each(|it| self.write(it)),
            ("key", name) if name.starts_with("dest") || name == "dst" => "result".to_owned(),
            ("key", _) => self.key.to_owned(),
            (_, "numkeys" | "numfields" | "numids") => REPEATS.to_string(),
            (_, "timeout") => "0.001".to_owned(),
            (_, "min-idle-time") => "0".to_owned(),
            (_, "path") => "$".to_owned(),
            (_, "id") => "0-1".to_owned(),
            ("integer", _) | (_, "start" | "stop" | "end" | "min" | "max" | "index") => {
                std::mem::replace(&mut self.numbers.0, self.numbers.1).to_owned()
            }
            ("double" | "unix-time", _) => "1".to_owned(),
            ("pattern", _) => "string*".to_owned(),
            _ => "0".to_owned(),
        };
        self.words.push(value);
    }
}

fn is_optional(argument: &RespValue) -> bool {
    word(argument, "flags").contains("optional")
}

/// The command without its optional arguments and with each of them, each time with all [`NUMBERS`].
pub fn requests(name: &str, docs: &RespValue, key: &str) -> Vec<Request> {
    let arguments = parts(docs);
    let options =
        (0..arguments.len()).filter(|at| is_optional(&arguments[*at]) && word(&arguments[*at], "token") != "BLOCK");
    let mut all = Vec::new();
    for option in options.map(Some).chain([None]) {
        for numbers in NUMBERS {
            let mut writer = RequestWriter { words: name.split('|').map(str::to_owned).collect(), key, numbers };
            let chosen = arguments.iter().enumerate().filter(|(at, it)| !is_optional(it) || option == Some(*at));
            chosen.for_each(|(_, argument)| writer.write(argument));
            if !all.contains(&writer.words) {
                all.push(writer.words);
            }
        }
    }
    all
}
