//! A real server with the history of a seed.

use crate::corners;
use anyhow::{Context, Result};
use simurgh_tests::grammar::{CLIENTS, Dialect, GeneratedOperation, RequestWords, search_history, stream};
use simurgh_tests::kit::{ask, ask_ok, connect, run_background_job, wait_until};
use simurgh_tests::random::TestRandom;
use simurgh_tests::server::{Program, Server, free_address, oracles};

/// Redis 8.8 with all modules, which has every type.
const STACK: &str = "redis-stack";
/// Seeds take these in turn.
pub const ORACLES: [&str; 8] = [STACK, "redis-6.2", STACK, "redis-7.0", STACK, "redis-8.2", STACK, "valkey-9.1"];
/// They would leave little to move, or change the server. They may also be arguments of a script.
const OMITTED: [&str; 4] = ["FLUSHALL", "FLUSHDB", "CONFIG", "DEBUG"];
/// The name of a write that only the source knows.
pub const UNKNOWN_WRITE: &str = "PRIVATE.WRITE";
/// What a refusal says if a series may differ. Only the series of `corners::doubtful` give a cause for that.
pub const IN_DOUBT: &str = "TSDB: Redis may have";
/// Arguments of the modules, and the directives that say the same.
const SERIES_ARGUMENTS: &str = "DUPLICATE_POLICY LAST COMPACTION_POLICY max:10m:0";
const BLOOM_ARGUMENTS: &str = "INITIAL_SIZE 7";
const DIRECTIVES: &str = "--ts-duplicate-policy last --ts-compaction-policy max:10m:0 --bf-initial-size 7";
/// Writes that leave all choices to the server.
const BY_DEFAULTS: [&str; 4] =
    ["TS.ADD {plain} 1 1", "TS.ADD {plain} 1 2", "TS.INCRBY {plain} 1 TIMESTAMP 50", "BF.ADD filter a"];
/// RedisJSON 2 crashes if one of its commands names an array.
const DELETE_STRAY_ARRAYS: &str = "for _, key in ipairs(redis.call('KEYS', '*')) do \
    if redis.call('TYPE', key).ok == 'array' and not key:find('^ar') then redis.call('DEL', key) end end";

pub struct Source {
    pub seed: u64,
    pub server: Server,
    /// A cluster of one shard.
    pub is_cluster: bool,
    pub has_module_arguments: bool,
    pub has_unknown_write: bool,
    /// What another server of its kind needs to read its data.
    options: String,
    has_modules: bool,
    /// Its log begins after the first half.
    pub has_rewrite: bool,
    /// All series share a slot, so a cluster can keep their rules.
    has_tags: bool,
    /// It has writes that Redis does not record: replaced vectors, and chunks of cuckoo filters.
    has_unrecorded_writes: bool,
    /// Its second half has writes to series whose result may be in doubt.
    pub has_doubtful_series: bool,
}

impl Source {
    pub fn start(seed: u64, oracle: Option<&str>) -> Result<Self> {
        let mut random = TestRandom::new(seed);
        let name = oracle.unwrap_or(ORACLES[(seed % ORACLES.len() as u64) as usize]);
        let is_cluster = seed.is_multiple_of(3) && name != "redis-6.2";
        let has_module_arguments = random.one_in(3) && name == STACK;
        let has_unknown_write = random.one_in(6) && !is_cluster;
        let mut options = "--repl-diskless-sync-delay 0".to_owned();
        if has_unknown_write {
            options += &format!(" --rename-command RPUSHX {UNKNOWN_WRITE}");
        }
        if name == STACK {
            options += &module_options(has_module_arguments);
        }
        let mut own = format!("{options} --appendonly yes --appendfsync no");
        if name != "redis-6.2" {
            own += " --aof-timestamp-enabled yes";
        }
        if is_cluster {
            own += &format!(" --cluster-enabled yes --cluster-port {}", free_address()?.port());
        }
        let server = start_oracle(&Program::parse(if name == STACK { "redis-8.8" } else { name })?, &own)?;
        let mut client = connect(&server);
        if is_cluster {
            ask_ok(&mut client, "CLUSTER ADDSLOTSRANGE 0 16383");
            wait_until("the source serves", || ask(&mut client, "CLUSTER INFO").contains("cluster_state:ok"));
        }
        let has_modules = ask(&mut client, "MODULE LIST").contains("timeseries");
        let has_rewrite = random.one_in(2);
        let has_tags = random.one_in(2) || is_cluster;
        Ok(Self {
            seed,
            server,
            is_cluster,
            has_module_arguments,
            has_unknown_write,
            options,
            has_modules,
            has_rewrite,
            has_tags,
            has_unrecorded_writes: random.one_in(3),
            has_doubtful_series: random.one_in(2) && has_modules,
        })
    }

    /// Starts a second server of the same kind.
    pub fn witness(&self, options: &str) -> Result<Server> {
        start_oracle(&self.server.program, &format!("{} {options}", self.options))
    }

    /// The options that give a server of ours the defaults of the source.
    pub fn directives(&self) -> &'static str {
        if self.has_module_arguments { DIRECTIVES } else { "" }
    }

    /// The lines of its configuration file that load modules.
    pub fn module_lines(&self) -> String {
        module_options(self.has_module_arguments).replace(" --", "\n")
    }

    pub fn write_first_half(&self) -> Result<()> {
        self.write(self.seed.wrapping_mul(2))?;
        if self.has_rewrite {
            run_background_job(&mut connect(&self.server), "BGREWRITEAOF");
        }
        Ok(())
    }

    pub fn write_second_half(&self) -> Result<()> {
        self.write(self.seed.wrapping_mul(2) + 1)?;
        let mut client = connect(&self.server);
        if self.has_unknown_write {
            ask_ok(&mut client, "RPUSH private a");
            ask_ok(&mut client, &[UNKNOWN_WRITE, "private", "b"]);
        }
        if self.has_modules {
            if self.has_doubtful_series {
                self.send_lines(corners::doubtful(self.seed))?;
            }
            // The versions of RedisJSON disagree on whether this leaves a key.
            ask_ok(&mut client, "JSON.SET cart $ [1]");
            ask_ok(&mut client, "JSON.DEL cart $[0]");
        }
        client.ask(&["SAVE"]).map(drop)
    }

    fn write(&self, seed: u64) -> Result<()> {
        let is_valkey = self.server.program.name().starts_with("valkey");
        self.send(commands(seed, 1200, if is_valkey { Dialect::Valkey91 } else { Dialect::Redis82 }))?;
        if self.has_modules {
            for dialect in [Dialect::Redis88, Dialect::RedisBloom, Dialect::RedisStack] {
                self.send(commands(seed, 400, dialect))?;
                ask_ok(&mut connect(&self.server), &["EVAL", DELETE_STRAY_ARRAYS, "0"]);
            }
            self.send_lines([corners::documents(seed), corners::series(seed)].concat())?;
            let plain = BY_DEFAULTS.map(|line| line.split(' ').map(Vec::from).collect());
            self.send(search_history(seed, 60).into_iter().chain(plain).map(|request| (0, request)).collect())?;
        }
        Ok(())
    }

    fn send_lines(&self, lines: Vec<String>) -> Result<()> {
        let mut client = connect(&self.server);
        lines.iter().try_for_each(|line| client.ask(&Vec::from_iter(line.split(' '))).map(drop))
    }

    fn send(&self, requests: Vec<(usize, RequestWords)>) -> Result<()> {
        let mut clients = [(); CLIENTS].map(|()| connect(&self.server));
        for (client, mut request) in requests {
            for word in request.iter_mut().filter(|word| self.has_tags && matches!(word[..], [b't', b's', _])) {
                word.splice(..2, *b"{ts}");
            }
            // RedisTimeSeries 1.12 may crash when it deletes from a series with rules.
            if self.has_module_arguments && request[0].eq_ignore_ascii_case(b"TS.DEL") {
                continue;
            }
            if !self.has_unrecorded_writes {
                let element = request.iter().find(|word| matches!(word[..], [b'e', b'0'..=b'9']));
                match (request[0].to_ascii_uppercase().as_slice(), element) {
                    (b"CF.LOADCHUNK", _) => continue,
                    (b"VADD", Some(element)) => drop(clients[client].ask(&[&b"VREM"[..], &request[1], element])?),
                    _ => {}
                }
            }
            // Redis 6 rounds this time-out down to none.
            request.iter_mut().filter(|word| *word == b"0.001").for_each(|word| word[4] = b'2');
            clients[client].ask(&request).with_context(|| request.join(&b' ').escape_ascii().to_string())?;
        }
        Ok(())
    }
}

/// The commands of the grammar, each with its client.
fn commands(seed: u64, length: usize, dialect: Dialect) -> Vec<(usize, RequestWords)> {
    let is_omitted = |name: &[u8]| OMITTED.iter().any(|omitted| name.eq_ignore_ascii_case(omitted.as_bytes()));
    let chosen = stream(seed, length, dialect).into_iter().filter_map(|operation| match operation {
        GeneratedOperation::Command { client, arguments, .. } if !arguments.iter().any(|word| is_omitted(word)) => {
            Some((client, arguments))
        }
        _ => None,
    });
    chosen.collect()
}

fn module_options(has_arguments: bool) -> String {
    let modules = [
        ("redis-stack/rejson.so", ""),
        ("redis-stack/redisearch.so", ""),
        ("redis-stack/redistimeseries.so", SERIES_ARGUMENTS),
        ("redis-bloom-2.8.2/redisbloom.so", BLOOM_ARGUMENTS),
    ];
    let option = |(file, arguments)| {
        format!(" --loadmodule {} {}", oracles().join(file).display(), if has_arguments { arguments } else { "" })
    };
    modules.map(option).concat()
}

fn start_oracle(program: &Program, options: &str) -> Result<Server> {
    let libraries = format!("LD_LIBRARY_PATH={}", oracles().join("redis-stack/lib").display());
    let mut server = Server::start_wrapped(program, &Vec::from_iter(options.split_whitespace()), &["env", &libraries])?;
    server.may_panic = true;
    Ok(server)
}
