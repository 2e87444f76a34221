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
