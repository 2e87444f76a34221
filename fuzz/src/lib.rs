//! What the targets of search share: a few documents, and running a request on them.

use simurgh_json::Json;
use simurgh_protocol::Reply;
use simurgh_search::{Budget, Catalog, Content, HashFields, Index, Part, Request, Scope, SearchError, Settings};

/// An index named `i`, with a field of each type.
const DEFINITION: &str = "FT.CREATE i SCHEMA t TEXT WITHSUFFIXTRIE PHONETIC dm:en g TAG INDEXEMPTY INDEXMISSING n NUMERIC \
    SORTABLE p GEO s GEOSHAPE FLAT v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";

const NAMES: [&str; 6] = ["t", "g", "n", "p", "s", "v"];
/// Any eight letters are a vector.
const HASHES: [&[&str]; 3] = [
    &["hello running world", "red,dark blue", "1", "2.35,48.86", "POINT(1 1)", "AAAABBBB"],
    &["the world runs, héllo world", "", "-2.5", "-0.13,51.51", "POLYGON((0 0, 0 4, 4 4, 0 0))", "BBBBAAAA"],
    &["John"],
];
const JSON: &[u8] =
    br#"{"t":["hello","world"],"g":["red",true,null],"n":[1,2.5],"p":"2.35,48.86","v":[1,2],"o":{"n":3}}"#;

/// A request is interrupted after so many of its budget's questions.
const QUESTIONS_MAX: usize = 100;

/// The words of a request, which an input divides by line ends.
pub fn words(line: &[u8]) -> Vec<&[u8]> {
    line.split(|byte| *byte == b'\n').collect()
}

/// The document whose key is this one byte: a hash, or else the JSON document.
fn document(key: &[u8]) -> Content {
    let Some(values) = HASHES.get(usize::from(key[0])) else { return Content::Json(Json::parse(JSON).unwrap()) };
    let mut fields = HashFields::default();
    NAMES.iter().zip(*values).for_each(|(name, value)| fields.push(name.as_bytes(), value.as_bytes(), None));
    Content::Hash(fields)
}

/// A catalog, and its first index.
pub struct SmallIndex {
    pub catalog: Catalog,
    pub index: Index,
}

impl Default for SmallIndex {
    fn default() -> Self {
        let words: Vec<&str> = DEFINITION.split(' ').collect();
        Self::of(Catalog::default().apply(&words).unwrap().catalog).unwrap()
    }
}

impl SmallIndex {
    /// Indexes the documents. Returns `None` for a catalog without an index.
    pub fn of(catalog: Catalog) -> Option<Self> {
        let mut index = Index::new(catalog.definitions().next()?.clone(), &Settings::default());
        (0..=HASHES.len() as u8).for_each(|key| index.put(&[key], key.into(), None, &document(&[key])));
        Some(Self { catalog, index })
    }

    pub fn parse(&self, words: &[impl AsRef<[u8]>]) -> Result<Request, SearchError> {
        Request::parse(words, &self.catalog, &Settings { query_bytes_max: 1 << 24, ..Settings::default() })
    }

    pub fn part(&self, request: &Request, scope: &Scope<'_>) -> Result<Part, SearchError> {
        within_budget(|budget| {
            let mut hits = request.find(&self.index, scope, None, budget)?;
            while let Some(content) = hits.wanted(1).first().map(|key| self.index.contains(key).then(|| document(key)))
            {
                hits.supply(&[content], budget)?;
            }
            hits.into_part(budget)
        })
    }

    pub fn answer(&self, request: &Request) -> Result<Vec<u8>, SearchError> {
        let part = request.reads_index().then(|| self.part(request, &Scope::whole(0)));
        finish(request, part.transpose()?.into_iter().collect())
    }
}

fn within_budget<T>(work: impl FnOnce(&mut Budget<'_>) -> T) -> T {
    let mut questions = 0..QUESTIONS_MAX;
    work(&mut Budget::new(&mut || questions.next().is_some()))
}

/// The reply that these parts make, with all batches of its cursors.
pub fn finish(request: &Request, parts: Vec<Part>) -> Result<Vec<u8>, SearchError> {
    let mut reply = Reply::default();
    for (id, mut cursor) in within_budget(|budget| request.finish(parts, budget))?.write(&mut reply, &mut || 1) {
        while cursor.write_next(id, None, &mut reply) {}
    }
    Ok(reply.bytes().to_vec())
}

/// Checks that the commands in which a catalog is saved rebuild it.
pub fn assert_reloads(catalog: &Catalog) {
    let commands = catalog.commands();
    let apply = |catalog: Catalog, words: &Vec<Vec<u8>>| catalog.apply(words).expect("our own command").catalog;
    assert_eq!(commands.iter().fold(Catalog::default(), apply).commands(), commands);
}
