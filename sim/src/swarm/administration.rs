//! The swarm's requests about connections and the server, as templates in families. A seed draws some of the families.
//!
//! | in a template | stands for |
//! | --- | --- |
//! | `;` | the end of a request |
//! | `{a\|b c\|}` | one of the alternatives, which may be empty |
//! | `$key`, `$user`, `$node` | a shared key; a restricted user; the host and port of a node |
//! | `$ms`, `$id` | a short time; the id that some client may have |
//! | `$slow-read`, `$slow-write` | a script that takes several turns |
//! | `$limiter`, `$histogram` | an example plug-in, in Lua or in WebAssembly |
//! | `$directive` | one of the timeline's directives, with a value |

use simurgh_protocol::config::ConfigKey;

use super::directives;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::world::node::host_and_port;

/// Templates that are drawn together.
#[derive(Debug)]
pub struct Family {
    /// Its name for `--without family:NAME`.
    pub name: &'static str,
    /// The templates. Each request gets exactly one reply.
    pub templates: &'static [&'static str],
}

/// The family whose requests come from the command table, for all rows that no template names.
pub const ROWS: &str = "rows";

/// Templates that make a user with fewer rights.
pub const RESTRICTIONS: [&str; 2] = [
    "ACL SETUSER $user on >pw ~* &* +@all {-@write|-@read|-@string|-@fast|-@slow|resetchannels} +@scripting +auth",
    "ACL SETUSER $user on >pw +@all resetkeys {~$key ~$key|%R~* ~$key|%W~*|~swarm:* ~cache:* maxmemory=8kb}",
];

/// Every family.
pub const FAMILIES: &[Family] = &[
    Family { name: ROWS, templates: &[] },
    Family {
        name: "pause",
        templates: &["CLIENT PAUSE {$ms|200} {WRITE|WRITE|WRITE|ALL}", "CLIENT UNPAUSE", "CLIENT UNPAUSE"],
    },
    Family {
        name: "users",
        templates: &[
            RESTRICTIONS[0],
            RESTRICTIONS[1],
            "ACL SETUSER $user {maxops=500|maxreply=1kb|maxconnections=1|maxbandwidth=200kb|off|reset}",
            "AUTH $user pw",
            "AUTH $user pw",
            "{AUTH default secret|HELLO 2 AUTH default secret|AUTH $user wrong}",
            "ACL {DELUSER $user|DRYRUN $user SET $key 1|GETUSER $user|LOG|LOG RESET|LIST}",
        ],
    },
    Family { name: "walks", templates: &["{SCAN 0 COUNT 100|SCAN 0 COUNT 100|KEYS *|RANDOMKEY}"] },
    Family {
        name: "snapshots",
        templates: &["{BGSAVE|BGSAVE|BGSAVE SCHEDULE|BGREWRITEAOF|BGREWRITEAOF|SAVE|COMPACT}"],
    },
    Family { name: "directives", templates: &["CONFIG SET $directive", "CONFIG SET $directive $directive"] },
    Family {
        name: "connection",
        templates: &[
            "HELLO {2|3|3 SETNAME swarm}",
            "SELECT {0|0|0|1}",
            "RESET;AUTH default secret",
            "CLIENT {NO-TOUCH|NO-EVICT|IMPORT-SOURCE} {ON|OFF}",
            "{CLIENT CAPA REDIRECT|READONLY|READWRITE|SCRIPT DEBUG NO}",
            "{WATCH $key|UNWATCH}",
        ],
    },
    Family {
        name: "tracking",
        templates: &[
            "HELLO 3;CLIENT TRACKING ON {|BCAST|BCAST PREFIX s|OPTIN|OPTOUT|NOLOOP}",
            "CLIENT {TRACKING OFF|CACHING YES|CACHING NO|TRACKINGINFO}",
        ],
    },
    Family {
        name: "kills",
        templates: &[
            "CLIENT KILL {ID $id|ID $id|ID $id SKIPME no|USER $user|TYPE pubsub}",
            "CLIENT UNBLOCK $id {|ERROR}",
            "CLIENT {UNBLOCK $id|UNBLOCK $id|LIST|KILL TYPE replica|KILL TYPE master}",
        ],
    },
    Family {
        name: "slow-scripts",
        templates: &[
            "EVAL $slow-read 1 $key",
            "EVAL $slow-write 1 $key $key",
            "{SCRIPT KILL|FUNCTION KILL|FUNCTION STATS}",
        ],
    },
    Family {
        name: "reports",
        templates: &[
            "INFO {|everything|keyspace|memory|replication}",
            "{MEMORY STATS|MEMORY USAGE $key|ROLE|DBSIZE|SLOWLOG GET|CONFIG RESETSTAT}",
            "HOTKEYS {START METRICS 2 CPU NET|STOP|GET|RESET}",
            "DEBUG {DIGEST|AUDIT|OBJECT $key|SET-ACTIVE-EXPIRE 0|SET-ACTIVE-EXPIRE 1|SET-ACTIVE-EXPIRE 1}",
        ],
    },
    Family {
        name: "plugins",
        templates: &[
            "FUNCTION LOAD {REPLACE|} $limiter;LIMIT.TAKE $key {1|3} $ms;LIMIT.TAKE $key 3 $ms",
            "FUNCTION LOAD {REPLACE|} $histogram;HIST.ADD $key 1 {20|3000|x};HIST.MERGE $key $key",
            "LIMIT.TAKE $key {1|3} {$ms|100000};PTTL $key",
            "HIST.ADD $key {0|999999999} {7|x};HIST.MERGE $key $key;HIST.PERCENTILE $key 50",
            "EVAL return(redis.call(unpack(ARGV))) 0 {HIST.ADD $key 5|LIMIT.TAKE $key 2 $ms}",
            "PLUGIN.PATCH $key histogram {0|8} {0|16|2000} {-1|0|1} {|8 x};FUNCTION DELETE {limiter|histogram|none|none}",
        ],
    },
    Family {
        name: "indexes",
        templates: &[
            "FT.CONFIG {GET *|GET TIMEOUT|HELP *|SET TIMEOUT $ms|SET ON_TIMEOUT RETURN|SET MAXEXPANSIONS 1|SET DEFAULT_DIALECT 2}",
            "{DEBUG AUDIT|DEBUG AUDIT|FT._LIST|INFO search}",
        ],
    },
    Family { name: "migrate", templates: &["MIGRATE $node $key {0|1} $ms {|COPY|REPLACE} AUTH2 default secret"] },
];

/// Requests after which replies no longer match requests one to one. Only listeners send them.
pub const LISTENING: &[&str] = &[
    "{SUBSCRIBE|SSUBSCRIBE} $key $key",
    "PSUBSCRIBE {*|__key*|swarm:*}",
    "{UNSUBSCRIBE|PUNSUBSCRIBE|SUNSUBSCRIBE} {|$key}",
    "CLIENT REPLY {OFF|SKIP|ON}",
    "CLIENT TRACKING ON BCAST REDIRECT $id",
    "{MONITOR|HELLO 3|RESET;AUTH default secret|MULTI|EXEC}",
];

/// The requests of a replica or a backup tool that is not one of the nodes.
pub const SYNCING: &[&str] = &["REPLCONF capa eof capa psync2 {|rdb-only 1};PSYNC ? -1", "SYNC"];

/// The family of this name.
pub fn family(name: &str) -> Option<&'static Family> {
    FAMILIES.iter().find(|family| family.name == name)
}

/// What the placeholders of a template are drawn from.
#[derive(Debug)]
pub struct Vocabulary {
    /// The shared keys.
    pub keys: Vec<String>,
    /// The number of nodes.
    pub nodes: usize,
    /// The directives that clients may change.
    pub directives: Vec<ConfigKey>,
}

impl Vocabulary {
    /// Draws the requests of a template.
    pub fn expand(&self, template: &str, random: &mut SeededRandom) -> Vec<Request> {
        let text = choose(template, random);
        let mut request = |line: &str| line.split_whitespace().flat_map(|word| self.words(word, random)).collect();
        text.split(';').map(&mut request).collect()
    }

    fn words(&self, word: &str, random: &mut SeededRandom) -> Request {
        let word = match word {
            "$node" => return request::parse(&host_and_port(Some(random.index(self.nodes)))),
            "$directive" if self.directives.is_empty() => return request::parse("loglevel notice"),
            "$directive" => {
                let key = *random.pick(&self.directives);
                return vec![key.row().name.into(), directives::value(key, random).into()];
            }
            "$limiter" => return vec![random.pick(&LIMITER).concat()],
            "$histogram" => return vec![random.pick(&HISTOGRAM).concat()],
            "$user" => format!("app{}", random.below(2)),
            "$ms" => random.pick(&[1, 5, 20, 60, 150]).to_string(),
            "$id" => random.between(1, 20).to_string(),
            "$slow-read" => SLOW_READ.to_owned(),
            "$slow-write" => SLOW_WRITE.to_owned(),
            _ => word.replace("$key", random.pick::<String>(&self.keys)),
        };
        vec![word.into_bytes()]
    }
}

/// The parts of an example's library, in Lua and in WebAssembly.
macro_rules! example {
    ($name:literal) => {
        [
            [b"", include_bytes!(concat!("../../../plugins/", $name, "/", $name, ".lua"))],
            [
                concat!("#!wasm name=", $name, "\n").as_bytes(),
                include_bytes!(concat!("../../../plugins/", $name, "/", $name, ".wasm")),
            ],
        ]
    };
}

const LIMITER: [[&[u8]; 2]; 2] = example!("limiter");
const HISTOGRAM: [[&[u8]; 2]; 2] = example!("histogram");

const SLOW_READ: &str = "for i = 1, 9999 do end return redis.call('type', KEYS[1])";
/// Its second key is not declared, so it may need a further shard after its first change.
const SLOW_WRITE: &str = "redis.call('del', KEYS[1]) for i = 1, 9999 do end return redis.call('pexpire', ARGV[1], 9)";

/// Replaces each `{a|b}` by one of its alternatives.
pub fn choose(template: &str, random: &mut SeededRandom) -> String {
    let mut text = String::new();
    let mut rest = template;
    while let Some((before, after)) = rest.split_once('{') {
        let (alternatives, after) = after.split_once('}').expect("a template closes its braces");
        text += before;
        text += *random.pick(&alternatives.split('|').collect::<Vec<_>>());
        rest = after;
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use simurgh_protocol::command::{check_arity, is_plugin_name};

    use super::*;

    #[test]
    fn every_template_gives_known_commands_with_the_right_number_of_words() {
        let vocabulary = Vocabulary { keys: vec!["{k}:1".into()], nodes: 2, directives: vec![ConfigKey::Hz] };
        let mut random = SeededRandom::of(1, "templates");
        let templates = FAMILIES.iter().flat_map(|family| family.templates).chain(LISTENING).chain(SYNCING);
        for template in templates {
            for request in (0..50).flat_map(|_| vocabulary.expand(template, &mut random)) {
                // A plug-in has no row, and its source may hold any byte.
                if is_plugin_name(&request[0]) || request.last().is_some_and(|word| word.starts_with(b"#!")) {
                    continue;
                }
                let spec = request::spec(&request).unwrap_or_else(|| panic!("{template}"));
                assert!(check_arity(spec, request.len()).is_ok(), "{}", request::text(&request));
                assert!(!request.iter().any(|word| word.contains(&b'$')), "{}", request::text(&request));
            }
        }
    }
}
