//! All that a server holds, as its commands show it. It shares no code with the comparison of `simurgh follow`.

use anyhow::{Result, bail, ensure};
use simurgh_tests::client::TestClient;
use simurgh_tests::grammar::SKETCH_ITEMS;
use simurgh_tests::kit::text;
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::collections::{BTreeMap, BTreeSet};

const DATABASES: usize = 16;

/// The text of each part of each key, index and library, by type, name and part.
#[derive(Default)]
pub struct Contents(BTreeMap<[String; 3], String>);

impl Contents {
    pub fn read(primaries: &[Server]) -> Result<Self> {
        let mut contents = Self::default();
        contents.read_definitions(&mut TestClient::connect(primaries[0].address)?)?;
        for server in primaries {
            let client = &mut TestClient::connect(server.address)?;
            for database in 0..DATABASES {
                if text(&client.ask(&["SELECT", &database.to_string()])?) != "OK" {
                    break;
                }
                for key in items(&client.ask(&["KEYS", "*"])?) {
                    let kind = text(&client.ask(&[b"TYPE", bytes(key)])?);
                    let name = format!("{} in database {database}", shown(key));
                    Reader { client, key: bytes(key), subject: [kind, name], contents: &mut contents }.value()?;
                }
            }
        }
        Ok(contents)
    }

    fn read_definitions(&mut self, client: &mut TestClient) -> Result<()> {
        for library in items(&client.ask(&["FUNCTION", "LIST", "WITHCODE"])?) {
            let subject = ["library".into(), fields(library, "library_name"), "TYPE".into()];
            self.0.insert(subject, fields(library, "library_code"));
        }
        for term in items(&client.ask(&["FT.DICTDUMP", "words"])?) {
            self.0.insert(["term".into(), shown(term), "TYPE".into()], String::new());
        }
        let names = client.ask(&["FT._LIST"])?;
        for name in items(&names).iter().map(text).chain(["alias".to_owned()]) {
            Reader { client, key: name.as_bytes(), subject: ["index".into(), name.clone()], contents: self }.index()?;
        }
        Ok(())
    }

    pub fn types(&self) -> impl Iterator<Item = &str> {
        self.0.keys().filter(|[.., part]| part == "TYPE").map(|[kind, ..]| kind.as_str())
    }

    /// The names of what differs in `copy`.
    pub fn differing<'a>(&'a self, copy: &'a Self) -> impl Iterator<Item = &'a [String; 3]> {
        let all: BTreeSet<_> = self.0.keys().chain(copy.0.keys()).collect();
        // An old server cannot show every part.
        let is_shown = |part| self.0.get(part).is_none_or(|text| !text.contains("ERR unknown command"));
        all.into_iter().filter(move |&part| is_shown(part) && self.0.get(part) != copy.0.get(part))
    }

    /// Fails unless each part of `copy` is as here or as in `witness`. Names that begin with one of `lost` may differ.
    pub fn check(&self, copy: &Self, witness: &Self, lost: &[&str]) -> Result<()> {
        let mut lines = Vec::new();
        for part in self.differing(copy).filter(|&part| witness.0.get(part) != copy.0.get(part)) {
            if !lost.iter().any(|name| part[1].starts_with(name)) {
                let [old, new] = [self, copy].map(|side| side.0.get(part).map_or("(absent)", String::as_str));
                lines.push(format!("  {}\n    source {old:.400}\n    target {new:.400}", part.join(", ")));
            }
        }
        ensure!(lines.is_empty(), "{} parts differ:\n{}", lines.len(), lines[..lines.len().min(4)].join("\n"));
        Ok(())
    }
}

struct Reader<'a> {
    client: &'a mut TestClient,
    key: &'a [u8],
    subject: [String; 2],
    contents: &'a mut Contents,
}

impl Reader<'_> {
    /// `#` stands for the key, and `@` for `element`.
    fn ask(&mut self, request: &str, element: &[u8]) -> Result<RespValue> {
        let words = request.split(' ').map(|word| match word {
            "#" => self.key,
            "@" => element,
            _ => word.as_bytes(),
        });
        self.client.ask(&words.collect::<Vec<_>>())
    }

    fn note(&mut self, part: &str, text: &str) {
        let [kind, name] = self.subject.clone();
        self.contents.0.entry([kind, name, part.to_owned()]).or_default().push_str(&format!("{text};"));
    }

    fn read(&mut self, requests: &[&str], form: impl Fn(&RespValue) -> String) -> Result<()> {
        requests.iter().try_for_each(|request| self.ask(request, b"").map(|reply| self.note(request, &form(&reply))))
    }

    /// Asks about each of the elements that `list` answers.
    fn read_each(&mut self, list: &str, requests: &[&str]) -> Result<()> {
        let listed = self.ask(list, b"")?;
        self.read_about(items(&listed).iter().map(bytes).collect(), requests)
    }

    fn read_about(&mut self, elements: BTreeSet<&[u8]>, requests: &[&str]) -> Result<()> {
        for element in elements {
            for request in requests {
                let reply = self.ask(request, element)?;
                self.note(request, &format!("{}={}", element.escape_ascii(), shown(&reply)));
            }
        }
        Ok(())
    }

    fn value(&mut self) -> Result<()> {
        self.note("TYPE", "");
        self.read(&["PEXPIRETIME #"], shown)?;
        self.read(&["PTTL #"], |left| (*left == RespValue::Integer(-1)).to_string())?;
        let sketch_items = SKETCH_ITEMS.iter().map(|item| item.as_bytes()).collect();
        match self.subject[0].clone().as_str() {
            // Each server caches the count of a HyperLogLog at its own time. With two keys it counts anew.
            "string" if matches!(self.ask("PFCOUNT # #", b"")?, RespValue::Integer(_)) => {
                self.read(&["PFCOUNT # #"], shown)
            }
            "string" => self.read(&["GET #"], shown),
            "list" => self.read(&["LRANGE # 0 -1"], shown),
            "set" => self.read(&["SMEMBERS #"], |members| sorted(members, 1)),
            "zset" => self.read(&["ZRANGE # 0 -1"], shown).and(self.read(&["ZRANGE # 0 -1 WITHSCORES"], numbers)),
            "hash" => self.read_each("HKEYS #", &["HGET # @", "HPEXPIRETIME # FIELDS 1 @"]),
            "stream" => self.stream(),
            "array" => self.read(&["ARSCAN # 0 18446744073709551614", "ARLEN #", "ARNEXT #"], shown),
            "vectorset" => self.read_each("VRANDMEMBER # 1000", &["VEMB # @ RAW", "VGETATTR # @"]),
            "MBbloom--" => self.chunks("BF.SCANDUMP # @"),
            "MBbloomCF" => self.chunks("CF.SCANDUMP # @"),
            "CMSk-TYPE" => self.read(&["CMS.INFO #"], shown).and(self.read_about(sketch_items, &["CMS.QUERY # @"])),
            "TopK-TYPE" => {
                self.read(&["TOPK.INFO #", "TOPK.LIST # WITHCOUNT"], numbers)?;
                self.read_about(sketch_items, &["TOPK.COUNT # @"])
            }
            "TDIS-TYPE" => {
                self.read(&["TDIGEST.INFO #"], |info| fields(info, "Compression Observations"))?;
                self.read(&["TDIGEST.QUANTILE # 0 0.1 0.25 0.5 0.75 0.9 1"], numbers)
            }
            "ReJSON-RL" => self.read(&["JSON.GET #"], text),
            "TSDB-TYPE" => {
                self.read(&["TS.INFO #"], |info| {
                    fields(info, "retentionTime chunkSize chunkType labels sourceKey rules")
                })?;
                self.read(&["TS.RANGE # - +"], numbers)
            }
            "trietype0" => {
                let requests =
                    ["FT.SUGGET # h MAX 99 WITHSCORES WITHPAYLOADS", "FT.SUGGET # w WITHSCORES WITHPAYLOADS"];
                self.read(&["FT.SUGLEN #"], shown).and(self.read(&requests, |found| sorted(found, 3)))
            }
            other => bail!("this test cannot read the type {other}"),
        }
    }

    fn chunks(&mut self, request: &str) -> Result<()> {
        let mut cursor = "0".to_owned();
        loop {
            let reply = self.ask(request, cursor.as_bytes())?;
            self.note(request, &shown(&reply));
            match items(&reply) {
                [RespValue::Integer(next @ 1..), _] => cursor = next.to_string(),
                _ => return Ok(()),
            }
        }
    }

    fn stream(&mut self) -> Result<()> {
        self.read(&["XRANGE # - +"], shown)?;
        self.read(&["XINFO STREAM #"], |info| fields(info, "length last-generated-id"))?;
        for group in items(&self.ask("XINFO GROUPS #", b"")?) {
            self.note("groups", &fields(group, "name pending last-delivered-id"));
            let name = bytes(field(group, "name"));
            for consumer in items(&self.ask("XINFO CONSUMERS # @", name)?) {
                self.note("consumers", &fields(consumer, "name pending"));
            }
            for entry in items(&self.ask("XPENDING # @ - + 100000", name)?) {
                let [id, consumer, _idle, deliveries] = items(entry) else { bail!("XPENDING has answered {entry:?}") };
                self.note("pending", &[id, consumer, deliveries].map(shown).join(" "));
            }
        }
        Ok(())
    }

    fn index(&mut self) -> Result<()> {
        let info = self.ask("FT.INFO #", b"")?;
        if matches!(info, RespValue::Error(_)) {
            return Ok(());
        }
        self.note("TYPE", &fields(&info, "index_name index_options stopwords_list"));
        self.note("definition", &fields(field(&info, "index_definition"), "key_type prefixes default_score"));
        for attribute in items(field(&info, "attributes")) {
            self.note("attributes", &fields(attribute, "identifier attribute type"));
        }
        for [term, groups] in items(&self.ask("FT.SYNDUMP #", b"")?).as_chunks().0 {
            self.note(&format!("synonyms of {}", shown(term)), &sorted(groups, 1));
        }
        Ok(())
    }
}

fn items(reply: &RespValue) -> &[RespValue] {
    if let RespValue::Array(items) = reply { items } else { &[] }
}

fn bytes(reply: &RespValue) -> &[u8] {
    if let RespValue::Bulk(bytes) | RespValue::Simple(bytes) = reply { bytes } else { b"" }
}

fn shown(reply: &RespValue) -> String {
    match reply {
        RespValue::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(shown)).join(" ")),
        RespValue::Bulk(bytes) => bytes.escape_ascii().to_string(),
        other => text(other),
    }
}

/// Versions print a float with different digits, and some drop the sign of zero.
fn numbers(reply: &RespValue) -> String {
    let normal =
        |word: &str| word.parse().map_or_else(|_| word.to_owned(), |number: f64| format!("{:?}", number + 0.0));
    Vec::from_iter(text(reply).split(' ').map(normal)).join(" ")
}

fn sorted(reply: &RespValue, row_length: usize) -> String {
    let mut rows = Vec::from_iter(items(reply).chunks(row_length).map(|row| shown(&RespValue::Array(row.to_vec()))));
    rows.sort();
    rows.concat()
}

fn field<'a>(map: &'a RespValue, name: &str) -> &'a RespValue {
    items(map).as_chunks().0.iter().find(|[field, _]| text(field) == name).map_or(&RespValue::Nil, |[_, value]| value)
}

fn fields(map: &RespValue, names: &str) -> String {
    Vec::from_iter(names.split(' ').map(|name| shown(field(map, name)))).join(" ")
}
