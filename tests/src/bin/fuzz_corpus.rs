//! Seeds the corpora of the file-reading fuzz targets with output of real servers.
//!
//! `fuzz_corpus FOLDER`: for every server that is installed, and ours if it is built, each value of the dataset that uses every type in
//! every encoding, as a payload of DUMP and as an RDB file of one key; and the files of a short log.

use anyhow::{Context as _, Result, bail};
use simurgh_tests::client::TestClient;
use simurgh_tests::everything::{Abilities, VARIANTS, ask, fill};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::{Program, Server};
use std::path::{Path, PathBuf};

const SERVERS: [&str; 5] = ["redis-7.0", "redis-8.2", "redis-8.8", "valkey-9.1", "ours"];
/// Longer inputs are cut by the fuzzer.
const BYTES_MAX: usize = 4096;
/// Version and sum behind a payload.
const FOOTER: usize = 10;
/// The type byte and the id of a module's value.
const MODULE_FRONT: usize = 10;

fn main() -> Result<()> {
    let folder: PathBuf = std::env::args_os().nth(1).context("usage: fuzz_corpus FOLDER")?.into();
    let mut count = 0;
    for name in SERVERS {
        for (index, variant) in VARIANTS.iter().enumerate() {
            let options = [&["--appendonly", "yes"], *variant].concat();
            let Ok(mut server) = Server::start(&Program::parse(name)?, &options) else {
                eprintln!("{name} is not installed");
                break;
            };
            count += values(&server, &format!("{name}-{index}"), name, &folder)?;
            server.shut_down()?;
            count += logs(&server, &format!("{name}-{index}"), &folder)?;
        }
    }
    count += sketches(&folder)? + vector_sets(&folder)? + documents(&folder)? + series(&folder)?;
    count += search_texts(&folder)? + search_files(&folder)?;
    println!("{count} files");
    if count == 0 { bail!("no server is installed") } else { Ok(()) }
}

fn write(folder: &Path, target: &str, name: &str, bytes: &[u8]) -> Result<usize> {
    if bytes.len() > BYTES_MAX {
        return Ok(0);
    }
    let folder = folder.join(target);
    std::fs::create_dir_all(&folder)?;
    std::fs::write(folder.join(name), bytes)?;
    Ok(1)
}

fn values(server: &Server, prefix: &str, name: &str, folder: &Path) -> Result<usize> {
    let mut client = TestClient::connect(server.address)?;
    let functions = name != "ours";
    fill(&mut client, Abilities { functions, ..Abilities::of(name) })?;
    let RespValue::Array(keys) = ask(&mut client, &["KEYS", "*"])? else { bail!("KEYS gives an array") };
    let mut count = 0;
    for (index, key) in keys.iter().enumerate() {
        let RespValue::Bulk(key) = key else { bail!("a key is a string") };
        let RespValue::Bulk(payload) = ask(&mut client, &[b"DUMP".as_slice(), key])? else {
            bail!("DUMP gives a string")
        };
        let body = &payload[..payload.len() - FOOTER];
        let name = format!("{prefix}-{index}");
        count += write(folder, "dump_restore", &name, body)?;
        // The first byte is the size of the pieces. Then a file of the newest version, with this value under the key `k`.
        let file = [b"\x10REDIS0012\xfe\x00", &body[..1], b"\x01k", &body[1..], b"\xff\0\0\0\0\0\0\0\0"].concat();
        count += write(folder, "rdb_file", &name, &file)?;
    }
    ask(&mut client, &["FLUSHALL"])?;
    Ok(count)
}

/// A small value of each sketch, in the order in which the fuzz target numbers them.
fn sketches(folder: &Path) -> Result<usize> {
    const VALUES: [&[&str]; 5] = [
        &["BF.INSERT key CAPACITY 2 ITEMS a b c"],
        &["CF.INSERT key CAPACITY 4 ITEMS a b c d e"],
        &["CMS.INITBYDIM key 3 2", "CMS.INCRBY key a 1"],
        &["TOPK.RESERVE key 2 2 2 0.9", "TOPK.ADD key a"],
        &["TDIGEST.CREATE key COMPRESSION 1", "TDIGEST.ADD key 1 2 3"],
    ];
    let server = Server::start(&Program::Ours, &[])?;
    let mut client = TestClient::connect(server.address)?;
    let mut count = 0;
    for (choice, requests) in (0_u8..).zip(VALUES) {
        ask(&mut client, &["DEL", "key"])?;
        for request in requests {
            ask(&mut client, &request.split(' ').collect::<Vec<_>>())?;
        }
        let RespValue::Bulk(payload) = ask(&mut client, &["DUMP", "key"])? else { bail!("DUMP gives a string") };
        let pieces = &payload[MODULE_FRONT..payload.len() - FOOTER - 1];
        count += write(folder, "sketch_restore", &format!("ours-{choice}"), &[&[choice], pieces].concat())?;
    }
    Ok(count)
}

/// A small set of each quantization, and a filter with attributes that it reads.
fn vector_sets(folder: &Path) -> Result<usize> {
    const FILTER: &[u8] = b"(.n ** 2 > 1 or !.t) and .s in ['a', 2]\0{\"o\":{},\"n\":2,\"t\":[true],\"s\":\"\\u0061\"}";
    let server = Server::start(&Program::Ours, &[])?;
    let mut client = TestClient::connect(server.address)?;
    let mut count = write(folder, "vector_filter", "ours", FILTER)?;
    for (key, reduce) in [("Q8", ""), ("BIN", ""), ("NOQUANT", "REDUCE 1")] {
        for number in 0..6 {
            let request = format!("VADD {key} {reduce} VALUES 2 {number} -2 e{number} {key} M 4 SETATTR a");
            ask(&mut client, &request.split_whitespace().collect::<Vec<_>>())?;
        }
        let RespValue::Bulk(payload) = ask(&mut client, &["DUMP", key])? else { bail!("DUMP gives a string") };
        count += write(folder, "vector_restore", key, &payload[MODULE_FRONT..payload.len() - FOOTER - 1])?;
    }
    Ok(count)
}

/// A document with every kind of value: as text, behind paths that search it, and in its stored form.
fn documents(folder: &Path) -> Result<usize> {
    const TEXT: &str = r#"{"a":[1,-2.5e3,"b\u00e9\n",null,true,{"a":[0.5,0.25]}],"n":18446744073709551615}"#;
    const PATHS: [&str; 3] = ["a[5].a", "$..a[0,-1,1::2]", "$..[?(@.a.length() > $.a[0] * 1 || @ =~ 'b.{1,2}')]"];
    let mut count = write(folder, "json_text", "ours", TEXT.as_bytes())?;
    for (index, path) in PATHS.iter().enumerate() {
        count += write(folder, "json_path", &format!("ours-{index}"), format!("{path}\0{TEXT}").as_bytes())?;
    }
    let server = Server::start(&Program::Ours, &[])?;
    let mut client = TestClient::connect(server.address)?;
    ask(&mut client, &["JSON.SET", "key", "$", TEXT])?;
    let RespValue::Bulk(payload) = ask(&mut client, &["DUMP", "key"])? else { bail!("DUMP gives a string") };
    Ok(count + write(folder, "json_restore", "ours", &payload[MODULE_FRONT..payload.len() - FOOTER - 1])?)
}

/// A filter, and a time series in each encoding.
fn series(folder: &Path) -> Result<usize> {
    let mut count = write(folder, "series_filter", "ours", b"a=(x,y) b!=x c=")?;
    let server = Server::start(&Program::Ours, &[])?;
    let mut client = TestClient::connect(server.address)?;
    for key in ["compressed", "uncompressed"] {
        ask(&mut client, &["TS.CREATE", key, "ENCODING", key, "CHUNK_SIZE", "48", "LABELS", "a", "x"])?;
        for number in 0..12 {
            ask(&mut client, &["TS.ADD", key, &(number * number).to_string(), &format!("1.{number}")])?;
        }
        let RespValue::Bulk(payload) = ask(&mut client, &["DUMP", key])? else { bail!("DUMP gives a string") };
        count += write(folder, "series_restore", key, &payload[MODULE_FRONT..payload.len() - FOOTER - 1])?;
    }
    Ok(count)
}

/// Changes of a catalog that use most options. Blanks divide their words.
const CATALOG: [&str; 6] = [
    "FT.CREATE i FILTER @n>0 LANGUAGE german STOPWORDS 1 a SCHEMA t TEXT WEIGHT 2 PHONETIC dm:en g TAG SEPARATOR ; SORTABLE",
    "FT.ALTER i SCHEMA ADD n NUMERIC p GEO s GEOSHAPE FLAT v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    "FT.CREATE j ON JSON SCHEMA $.t[*] AS t TEXT $..n AS n NUMERIC $.v VECTOR FLAT 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC IP",
    "FT.ALIASADD alias i",
    "FT.SYNUPDATE i group hello world",
    "FT.DICTADD words hello",
];

/// Requests, expressions and shapes for the targets of search, which read a line end between words. A tab stands for a
/// blank within a word.
fn search_texts(folder: &Path) -> Result<usize> {
    const QUERIES: [&str; 7] = [
        "FT.SEARCH i (@t:hel*|%wurld%|w'r?n*')=>{$weight:2}-\"the\tworld\"~john WITHSCORES EXPLAINSCORE HIGHLIGHT DIALECT 2",
        "FT.SEARCH i @g:{red|da*}@n:[(0,inf]@p:[2,48,99,km]|ismissing(@g) SORTBY n DESC RETURN 1 t LIMIT 0 2 DIALECT 2",
        "FT.SEARCH i (@s:[WITHIN\t$s])=>[KNN\t2\t@v\t$v] PARAMS 4 v AAAAAAAA s POLYGON((0\t0,0\t9,9\t0,0\t0)) DIALECT 3",
        "FT.AGGREGATE i * LOAD * APPLY split(@g) AS x GROUPBY 1 @x REDUCE QUANTILE 2 @n 0.5 AS q SORTBY 1 @q WITHCURSOR COUNT 1",
        "FT.HYBRID i SEARCH world VSIM @v $v KNN 2 K 2 COMBINE LINEAR 4 ALPHA 1 BETA 2 LOAD 1 @n PARAMS 2 v AAAAAAAA",
        "FT.PROFILE i SEARCH QUERY @v:[VECTOR_RANGE\t9\t$v] PARAMS 2 v AAAAAAAA DIALECT 2",
        "FT.SPELLCHECK i wurld DISTANCE 2",
    ];
    const EXPRESSIONS: [&str; 3] = [
        "case(exists(@m) || @n % 2 >= 1, -@n ^ 2, format('%s', substr(upper(@t), 1, -1)))\x003.5",
        "timefmt(day(parsetime(@t, '%F')), '%c') != split(@t, '-', ' ')\x002020-02-29",
        "!contains(@t, $p) && geodistance(@t, 1, 2) < log(@n) + @a\x002.35,48.86",
    ];
    const SHAPES: [&str; 2] = [
        "POINT(1 1)\0POLYGON((0 0, 0 9, 9 0, 0 0), (1 1, 2 1, 1 2, 1 1))",
        "POLYGON((170 0, 170 9, -170 9, 170 0))\0POLYGON((0 0, 175 5, 9 0, 0 0))",
    ];
    let as_lines = |request: &str| request.replace(' ', "\n").replace('\t', " ");
    let seeds = [
        ("search_create", vec![as_lines(&CATALOG.join("\0")), as_lines(CATALOG[2])]),
        ("search_query", QUERIES.map(as_lines).to_vec()),
        ("search_expression", EXPRESSIONS.map(str::to_owned).to_vec()),
        ("search_shape", SHAPES.map(str::to_owned).to_vec()),
    ];
    let mut count = 0;
    for (target, texts) in seeds {
        for (index, text) in texts.iter().enumerate() {
            count += write(folder, target, &format!("ours-{index}"), text.as_bytes())?;
        }
    }
    Ok(count)
}

/// RediSearch's file with a catalog, and its stored form of suggestions.
fn search_files(folder: &Path) -> Result<usize> {
    let Ok(server) = Server::start(&Program::parse("redis-stack")?, &["--rdbcompression", "no"]) else {
        eprintln!("redis-stack is not installed");
        return Ok(0);
    };
    let mut client = TestClient::connect(server.address)?;
    for request in CATALOG.into_iter().chain(["SAVE", "FT.SUGADD key one 1 PAYLOAD p", "FT.SUGADD key Other 2"]) {
        ask(&mut client, &request.split(' ').collect::<Vec<_>>())?;
    }
    let RespValue::Bulk(payload) = ask(&mut client, &["DUMP", "key"])? else { bail!("DUMP gives a string") };
    let count = write(folder, "suggestions_restore", "redis", &payload[MODULE_FRONT..payload.len() - FOOTER - 1])?;
    Ok(count + write(folder, "search_redis_catalog", "redis", &std::fs::read(server.folder().join("dump.rdb"))?)?)
}

/// The end of each file of the log: there is the structure of records and seals.
fn logs(server: &Server, prefix: &str, folder: &Path) -> Result<usize> {
    let mut count = 0;
    for entry in std::fs::read_dir(server.folder().join("appendonlydir"))? {
        let path = entry?.path();
        let bytes = std::fs::read(&path)?;
        let name = format!("{prefix}-{}", path.file_name().unwrap_or_default().to_string_lossy());
        if name.ends_with(".manifest") {
            count += write(folder, "manifest", &name, &bytes)?;
        } else if name.ends_with(".aof") {
            let front = &bytes[..bytes.len().min(BYTES_MAX - 1)];
            count += write(folder, "aof_replay", &name, &[b"\x10", front].concat())?;
        }
    }
    Ok(count)
}
