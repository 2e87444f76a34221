//! A catalog as commands, and as Redis saves it.

use crate::node::Node;
use crate::notation::words;
use simurgh_extension::{LoadError, ValueInput, tag};
use simurgh_search::Catalog;
use std::borrow::Cow;
use std::collections::VecDeque;

/// The commands after which RediSearch 2.10.5 saved [`PIECES`].
const COMMANDS: &str = "\
FT.CREATE aa PREFIX 2 a b FILTER @n>0 LANGUAGE German LANGUAGE_FIELD lf SCORE 0.5 SCORE_FIELD sf PAYLOAD_FIELD pf TEMPORARY 1000 \
  STOPWORDS 2 Foo bar SCHEMA t AS tt TEXT NOSTEM WEIGHT 2.5 PHONETIC dm:en WITHSUFFIXTRIE INDEXEMPTY INDEXMISSING SORTABLE UNF \
  n NUMERIC SORTABLE NOINDEX g TAG SEPARATOR ; CASESENSITIVE l GEO \
  v VECTOR HNSW 12 TYPE FLOAT32 DIM 7 DISTANCE_METRIC IP M 9 EF_CONSTRUCTION 77 EF_RUNTIME 33 \
  f VECTOR FLAT 6 TYPE FLOAT64 DIM 3 DISTANCE_METRIC COSINE s GEOSHAPE s2 GEOSHAPE FLAT
FT.SYNUPDATE aa g1 boy kid
FT.SYNUPDATE aa g2 kid
FT.ALIASADD al aa
FT.CREATE bb ON JSON SCHEMA $.g AS g TAG $.v[*] AS v VECTOR FLAT 6 TYPE FLOAT16 DIM 3 DISTANCE_METRIC L2
FT.CREATE c1 NOOFFSETS SCHEMA t TEXT NOSTEM
FT.CREATE c2 NOHL SCHEMA t TEXT SORTABLE
FT.CREATE c3 NOFIELDS SCHEMA t TEXT WITHSUFFIXTRIE
FT.CREATE c4 NOFREQS SCHEMA t TEXT INDEXEMPTY
FT.CREATE c5 MAXTEXTFIELDS SCHEMA t TEXT INDEXMISSING";

/// A string is in quotes, with `°` for a zero byte. A double begins with `d`.
const PIECES: &str = "\
7 'c1°' 524306 1 't°' 0 1 2 18446744073709551615 0 d1 'HASH°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0 'c4°' 67 1
't°' 0 1 256 18446744073709551615 0 d1 'HASH°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0 'c2°' 524307 1 't°' 0 1 1 0 0
d1 'HASH°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0 'bb°' 573523 2 'g°' 1 '$.g°' 8 0 18446744073709551615 6 '°' 'v°'
1 '$.v[*]°' 16 0 18446744073709551615 6 0 3 3 0 1 1024 1024 'JSON°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0 'c3°'
589905 1 't°' 0 1 64 18446744073709551615 0 d1 'HASH°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0 'aa°' 903003 8 'tt°'
1 't°' 1 875 0 0 d2.5 'n°' 0 2 37 1 'g°' 0 8 0 18446744073709551615 7 ';' 'l°' 0 4 0 18446744073709551615 'v°' 0 16 0
18446744073709551615 28 2 1 0 0 7 1 0 1024 9 77 33 'f°' 0 16 0 18446744073709551615 24 0 1 3 2 0 1024 1024 's°' 0 32 0
18446744073709551615 1 's2°' 0 32 0 18446744073709551615 0 'HASH°' 2 'a°' 'b°' 1 '@n>0°' 1 'lf°' 1 'sf°' 1 'pf°' d0.5
9 2 'bar' 'foo' 2 'kid°' 2 'g1°' 'g2°' 'boy°' 1 'g1°' 1000000 1 'al°' 'c5°' 524499 1 't°' 0 1 512 18446744073709551615
0 d1 'HASH°' 1 '°' 0 0 0 0 d1 0 18446744073709550616 0";

struct Pieces {
    rest: VecDeque<&'static str>,
    has_given_tag: bool,
    double: [u8; 8],
}

impl Pieces {
    fn of(text: &'static str) -> Self {
        Self { rest: text.split_whitespace().collect(), has_given_tag: false, double: [0; 8] }
    }

    fn take(&mut self) -> Result<&'static str, LoadError> {
        self.has_given_tag = false;
        self.rest.pop_front().ok_or(LoadError::Input)
    }
}

impl ValueInput for Pieces {
    fn length(&mut self) -> Result<u64, LoadError> {
        if std::mem::replace(&mut self.has_given_tag, true) {
            return Ok(self.take()?.parse().unwrap());
        }
        Ok(match self.rest.front().ok_or(LoadError::Input)?.as_bytes()[0] {
            b'\'' => tag::STRING,
            b'd' => tag::DOUBLE,
            _ => tag::UNSIGNED,
        })
    }

    fn string(&mut self) -> Result<Cow<'_, [u8]>, LoadError> {
        Ok(self.take()?.trim_matches('\'').replace('°', "\0").into_bytes().into())
    }

    fn skip_string(&mut self) -> Result<(), LoadError> {
        self.take().map(drop)
    }

    fn raw(&mut self, _count: usize) -> Result<&[u8], LoadError> {
        self.double = self.take()?[1..].parse::<f64>().unwrap().to_le_bytes();
        Ok(&self.double)
    }

    fn remaining(&self) -> usize {
        self.rest.len()
    }
}

fn node_with(catalog: Catalog) -> Node {
    let mut node = Node { catalog, ..Node::default() };
    node.indexes = node
        .catalog
        .definitions()
        .map(|definition| (definition.name().to_vec(), node.build(definition.name())))
        .collect();
    node
}

#[test]
fn the_indexes_of_redis_load() {
    let mut pieces = Pieces::of(PIECES);
    let loaded = Catalog::default().load_redis_indexes(&mut pieces, 23).unwrap();
    assert_eq!((pieces.remaining(), loaded.warnings), (0, Vec::new()));
    assert_eq!(loaded.catalog.resolve(b"al").unwrap().temporary_seconds(), Some(1000));
    let (mut loaded, mut created) = (node_with(loaded.catalog), Node::after(COMMANDS));
    let infos = ["al", "bb", "c1", "c2", "c3", "c4", "c5"].map(|name| format!("FT.INFO {name}"));
    for request in
        infos.iter().map(String::as_str).chain(["FT._LIST", "FT.SYNDUMP aa", "FT.EXPLAIN aa \"kids john foo\""])
    {
        assert_eq!(loaded.ask(request), created.ask(request), "{request}");
    }
}

#[test]
fn the_dictionaries_of_redis_load() {
    let loaded = Catalog::default().load_redis_dictionaries(&mut Pieces::of("1 'dd°' 2 'w1°' d1 'w2°' d1")).unwrap();
    assert_eq!(loaded.catalog.commands(), [words("FT.DICTADD dd w1 w2")]);
}

#[test]
fn a_file_without_one_of_its_pieces_is_refused() {
    let mut refused = 0;
    for missing in 0..Pieces::of(PIECES).remaining() {
        let mut pieces = Pieces::of(PIECES);
        pieces.rest.remove(missing);
        refused += usize::from(Catalog::default().load_redis_indexes(&mut pieces, 23).is_err());
    }
    assert_eq!(refused, Pieces::of(PIECES).remaining());
}

#[test]
fn a_catalog_is_rebuilt_by_its_commands_and_by_its_log() {
    let more = "FT.ALTER al SCHEMA ADD SORTABLE TEXT\nFT.DICTADD d x y\nFT.DICTDEL d x\nFT.ALIASUPDATE al bb\nFT.DROPINDEX c1 DD";
    let (mut catalog, mut log) = (Catalog::default(), Vec::new());
    for request in COMMANDS.lines().chain(more.lines()) {
        let change = catalog.apply(&words(request)).unwrap();
        assert_eq!(change.deletes_documents, request.ends_with("DD"));
        log.extend(change.logged);
        catalog = change.catalog;
    }
    assert_eq!(log.last(), Some(&words("FT._DROPINDEXIFX c1 _FORCEKEEPDOCS")));
    for commands in [log, catalog.commands()] {
        let rebuilt =
            commands.iter().fold(Catalog::default(), |rebuilt, command| rebuilt.apply(command).unwrap().catalog);
        assert!(rebuilt.definitions().eq(catalog.definitions()));
        assert_eq!(rebuilt.commands(), catalog.commands());
    }
    for repeated in
        ["FT._CREATEIFNX bb SCHEMA t TEXT", "FT.DICTADD d y", "FT.ALIASUPDATE al bb", "FT.SYNUPDATE aa g1 BOY"]
    {
        assert_eq!(catalog.apply(&words(repeated)).unwrap().logged, None, "{repeated}");
    }
    assert_eq!(catalog.resolve(b"aa").unwrap().hash_fields(), words("SORTABLE f g l lf n pf s s2 sf t v"));
}
