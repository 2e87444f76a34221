//! Indexes over hashes and JSON documents, and the queries that read them: the `FT.*` commands of Redis 8.
//!
//! ```
//! use simurgh_protocol::Reply;
//! use simurgh_search::{Budget, Catalog, Content, HashFields, Index, Request, Scope, Settings};
//!
//! let settings = Settings::default();
//! let catalog = Catalog::default().apply(&["FT.CREATE", "books", "SCHEMA", "title", "TEXT"])?.catalog;
//! let mut index = Index::new(catalog.resolve(b"books").unwrap().clone(), &settings);
//! let mut fields = HashFields::default();
//! fields.push(b"title", b"The Conference of the Birds", None);
//! let content = Content::Hash(fields);
//! index.put(b"book:1", 0, None, &content);
//!
//! let request = Request::parse(&["FT.SEARCH", "books", "bird"], &catalog, &settings)?;
//! let mut may_go_on = || true;
//! let mut budget = Budget::new(&mut may_go_on);
//! let mut hits = request.find(&index, &Scope::whole(0), None, &mut budget)?;
//! while !hits.wanted(100).is_empty() {
//!     hits.supply(&[Some(content.clone())], &mut budget)?;
//! }
//! let part = hits.into_part(&mut budget)?;
//!
//! let mut reply = Reply::default();
//! request.finish(vec![part], &mut budget)?.write(&mut reply, &mut || 1);
//! assert!(reply.bytes().starts_with(b"*3\r\n:1\r\n$6\r\nbook:1\r\n"));
//! # Ok::<(), simurgh_search::SearchError>(())
//! ```
//!
//! Each module uses only those below it.
//!
//! | module | holds |
//! | --- | --- |
//! | `run` | the phases of a request: [`Hits`], [`Part`], [`Answer`], [`Cursor`] |
//! | `request` | the commands that read, and the columns that they load |
//! | `matching` | matchers, scorers, [`Statistics`] |
//! | `query` | the query language |
//! | `index` | [`Index`], and what of it exists for one [`Scope`] |
//! | `catalog` | [`Catalog`], the commands that change it, and Redis's stored form |
//! | `schema` | [`Definition`] |
//! | `text`, `geo` | words, stems, sounds and patterns; points and circles |
//! | `collections` | the persistent tree and postings |
//!
//! # Differences from RediSearch 2.10.5
//!
//! The cases are recorded from that version. By design:
//!
//! * Ties go by key, in both directions of SORTBY: shorter keys first, then by bytes. Rows enter an aggregation in that order.
//! * A limit of time, memory or expanded terms is an error, unless `search-on-timeout` is `return`. Counts are always exact.
//! * Scores count only the documents that exist for the query. A hash's expired field matches nothing, but counts in scores, and for
//!   FILTER, until it is deleted. The distance penalty of TFIDF and BM25 takes operands in the query's order.
//! * Synonyms apply to queries, and so at once to all documents. Each member of a group scores as a term of its own.
//! * FT.ALTER always needs a new index. Chinese is split into characters, which a query finds as a phrase.
//! * SVS-VAMANA is built as HNSW, without compression. INITIAL_CAP, BLOCK_SIZE, BATCH_SIZE, SHARD_K_RATIO, USE_SEARCH_HISTORY and
//!   INDEXALL are checked, but tune parts that we do not have.
//! * FT.INFO has our sizes, and no `gc_stats` or `dialect_stats`. FT.PROFILE has no times for single steps.
//! * A definition has at most 1 MiB, and the indexed fields of a document 64 MiB. A query has at most 4 MiB and 100,000 parts, and
//!   is nested at most 200 deep.
//!
//! As in Redis 8: BM25STD is the default, and has its variants NORM and TANH. There are FT.HYBRID, INT8 and UINT8, phrases in single
//! quotes, and small letters beyond ASCII. FT.PROFILE has `Shards` and `Coordinator`.
//!
//! In place of that version's faults:
//!
//! * A line end divides words. A phrase may have stop words, needs a repeated word twice, and with `@field:` stays in that field.
//! * The filter of KNN gets stems and synonyms. BM25 and BM25STD heed the weight of a term. No score is NaN, or infinite for lack of text.
//! * Patterns and FT.SPELLCHECK see no stems. `-`, `~` and `@field:` take one operand before a prefix too.
//! * Dialect 1 takes several words as one tag, and `|` between conditions on fields.
//! * SUMMARIZE and HIGHLIGHT change only TEXT fields, and a text without matches keeps its last word.
//! * A pattern scores as its best term in a document, not as its first. Attributes stay with a group that begins an intersection.
//! * Only text counts for TFIDF's norm. SLOP sees every stem of a word. `a|b|(@f:c)` is valid.
//! * A NUMERIC field sorts as a number, also without SORTABLE. An array of tags may have nulls and booleans.
//! * An invalid JSON path in a schema, an unknown option or expander, KNN on another type of field, and the undocumented options of
//!   FT.SEARCH in FT.AGGREGATE and the reverse are refused. The texts of some errors differ.

mod arguments;
mod budget;
mod catalog;
mod collections;
mod content;
mod error;
mod geo;
mod index;
mod matching;
mod query;
mod request;
mod run;
mod schema;
mod settings;
mod tape;
mod text;
mod values;

pub use budget::Budget;
pub use catalog::{Catalog, Change, DICTIONARIES_AUX, INDEXES_AUX, Loaded};
pub use content::{Content, HashFields};
pub use error::SearchError;
pub use index::{Activity, HintAdoption, HintSaver, Index, Merge, Scope};
pub use matching::Statistics;
pub use request::Request;
pub use run::{Answer, Cursor, Hits, Part};
pub use schema::{Definition, KeyKind};
pub use settings::{OnTimeout, Scorer, Settings};
pub use simurgh_vectors::field::HintError;
