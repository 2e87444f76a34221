//! Reads the auxiliary data in which Redis saves its catalog. It becomes commands, so every check of a command applies.
//!
//! | part | pieces |
//! | --- | --- |
//! | index | name, flags, count of fields, fields, rule, [stop words], [synonyms], time to live, count of aliases, aliases |
//! | field | name, whether a path follows, [path], type, options, place among the sortable fields, what its type adds |
//! | rule | kind, count of prefixes, prefixes; filter and the three special fields, each after a flag; score, language |
//!
//! Most strings end in a zero byte.
//!
//! | version | changes |
//! | --- | --- |
//! | 18 | a field may have a path |
//! | 21 | a vector field says whether a document has several vectors |
//! | 22 | a graph is a tiered index |
//! | 23 | a shape field has its kind of coordinates |
//! | 24 | the rule ends with INDEXALL |
//! | 25 | a vector field has no capacity and no block size; a graph has its epsilon; SVS-VAMANA |
//! | 27 | an HNSW field has one more number, which is 0 for an index in memory |

use super::Catalog;
use crate::error::{SearchError, shown};
use crate::text::Language;
use simurgh_extension::{LoadError, PieceReader, ValueInput};
use std::ops::{RangeBounds, RangeInclusive};

/// The name and the versions of the module data with the indexes.
pub const INDEXES_AUX: (&str, RangeInclusive<u16>) = ("ft_index0", 17..=27);
/// The same for the dictionaries. Redis Stack writes it before the keys without pieces, and after them with the dictionaries.
pub const DICTIONARIES_AUX: (&str, RangeInclusive<u16>) = ("scdtype00", 1..=1);

/// Each flag is set unless FT.CREATE had the option.
const STORED_PARTS: [(u64, &str); 4] = [(0x1, "NOOFFSETS"), (0x2, "NOFIELDS"), (0x10, "NOFREQS"), (0x40, "NOHL")];
const HAS_STOP_WORDS: u64 = 0x8;
const IS_WIDE: u64 = 0x80;
const HAS_SYNONYMS: u64 = 0x100;
const IS_TEMPORARY: u64 = 0x200;

const TEXT_OPTIONS: [(u64, &str); 2] = [(0x2, "NOSTEM"), (0x8, "PHONETIC dm:en")];
const LAST_OPTIONS: [(u64, &str); 6] = [
    (0x40, "WITHSUFFIXTRIE"),
    (0x100, "INDEXEMPTY"),
    (0x200, "INDEXMISSING"),
    (0x1, "SORTABLE"),
    (0x20, "UNF"),
    (0x4, "NOINDEX"),
];
/// Such a field has the pieces of text and of tags, whatever its type.
const IS_DYNAMIC: u64 = 0x10;
const IS_CASE_SENSITIVE: u64 = 0x1;

const FLAT: u64 = 0;
const HNSW: u64 = 1;
const TIERED: u64 = 2;
const SVS: u64 = 3;

type Loading<T> = Result<T, LoadError>;

/// A catalog with what a file of Redis held.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The catalog with the additions.
    pub catalog: Catalog,
    /// Each names a definition that is lost.
    pub warnings: Vec<String>,
}

impl Catalog {
    /// Adds the indexes of [`INDEXES_AUX`]. It reads the pieces after the one that says when they were saved, but not their end.
    pub fn load_redis_indexes(&self, input: &mut dyn ValueInput, version: u16) -> Loading<Loaded> {
        self.load(input, version, Reader::index)
    }

    /// The same for the [`DICTIONARIES_AUX`] that follows the keys.
    pub fn load_redis_dictionaries(&self, input: &mut dyn ValueInput) -> Loading<Loaded> {
        self.load(input, 1, Reader::dictionary)
    }

    fn load<'a>(
        &self,
        input: &'a mut dyn ValueInput,
        version: u16,
        read: fn(&mut Reader<'a>) -> Loading<Vec<Words>>,
    ) -> Loading<Loaded> {
        let mut reader = Reader { pieces: PieceReader(input), version };
        let mut loaded = Loaded { catalog: self.clone(), warnings: Vec::new() };
        for _ in 0..reader.number()? {
            let commands = read(&mut reader)?;
            let apply = |catalog: Self, words: &Words| Ok::<_, SearchError>(catalog.apply(&words.0)?.catalog);
            match commands.iter().try_fold(loaded.catalog.clone(), apply) {
                Ok(catalog) => loaded.catalog = catalog,
                Err(error) => loaded.warnings.push(format!("`{}` is left out: {error}", shown(&commands[0].0[1]))),
            }
        }
        Ok(loaded)
    }
}

#[derive(Default)]
struct Words(Vec<Vec<u8>>);

impl Words {
    fn begin(command: &str, name: &[u8]) -> Self {
        Self(vec![command.into(), name.to_vec()])
    }

    /// Adds words that blanks divide.
    fn say(&mut self, words: &str) {
        self.0.extend(words.split(' ').map(Vec::from));
    }

    fn say_options(&mut self, flags: u64, options: &[(u64, &str)]) {
        options.iter().filter(|(flag, _)| flags & flag != 0).for_each(|(_, words)| self.say(words));
    }

    fn say_list(&mut self, option: &str, mut items: Vec<Vec<u8>>) {
        self.say(&format!("{option} {}", items.len()));
        self.0.append(&mut items);
    }
}

struct Reader<'a> {
    pieces: PieceReader<'a>,
    version: u16,
}

impl Reader<'_> {
    fn number(&mut self) -> Loading<u64> {
        self.pieces.unsigned()
    }

    /// A number that only these versions have.
    fn number_in(&mut self, versions: impl RangeBounds<u16>) -> Loading<Option<u64>> {
        versions.contains(&self.version).then(|| self.number()).transpose()
    }

    fn bytes(&mut self) -> Loading<Vec<u8>> {
        Ok(self.pieces.string()?.into_owned())
    }

    fn string(&mut self) -> Loading<Vec<u8>> {
        Ok(self.pieces.string()?.strip_suffix(b"\0").ok_or(LoadError::Invalid)?.to_vec())
    }

    fn optional_string(&mut self) -> Loading<Option<Vec<u8>>> {
        if self.number()? == 0 { Ok(None) } else { self.string().map(Some) }
    }

    /// Each item takes input, so a false count ends with an error.
    fn list<T>(&mut self, item: fn(&mut Self) -> Loading<T>) -> Loading<Vec<T>> {
        (0..self.number()?).map(|_| item(self)).collect()
    }

    fn choice(&mut self, names: &[&'static str]) -> Loading<&'static str> {
        usize::try_from(self.number()?).ok().and_then(|number| names.get(number).copied()).ok_or(LoadError::Invalid)
    }

    fn dictionary(&mut self) -> Loading<Vec<Words>> {
        let mut words = Words::begin("FT.DICTADD", &self.string()?);
        let terms = self.list(|reader| reader.string().and_then(|term| reader.pieces.double().map(|_score| term)))?;
        let is_empty = terms.is_empty();
        words.0.extend(terms);
        Ok(if is_empty { Vec::new() } else { vec![words] })
    }

    fn index(&mut self) -> Loading<Vec<Words>> {
        let (name, flags) = (self.string()?, self.number()?);
        let fields = self.list(Self::field)?;
        let mut create = Words::begin("FT._CREATEIFNX", &name);
        self.rule(&mut create)?;
        create.say_options(!flags, &STORED_PARTS);
        create.say_options(flags, &[(IS_WIDE, "MAXTEXTFIELDS")]);
        if flags & HAS_STOP_WORDS != 0 {
            create.say_list("STOPWORDS", self.list(Self::bytes)?);
        }
        let synonyms = if flags & HAS_SYNONYMS != 0 { self.synonyms(&name)? } else { Vec::new() };
        let time_to_live_ms = self.number()?;
        create.say_options(flags, &[(IS_TEMPORARY, &format!("TEMPORARY {}", time_to_live_ms / 1000))]);
        let mut commands = with_fields(create, fields);
        commands.extend(synonyms);
        for alias in self.list(Self::string)? {
            commands.push(Words(vec!["FT.ALIASUPDATE".into(), alias, name.clone()]));
        }
        Ok(commands)
    }

    fn rule(&mut self, words: &mut Words) -> Loading<()> {
        words.0.extend(["ON".into(), self.string()?]);
        words.say_list("PREFIX", self.list(Self::string)?);
        for option in ["FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"] {
            if let Some(text) = self.optional_string()? {
                words.0.extend([option.into(), text]);
            }
        }
        let score = self.pieces.double()?;
        // FT.CREATE refuses an unknown language, so only this index is lost.
        let language = Language::numbered(self.number()?).map_or("unknown", Language::name);
        words.say(&format!("SCORE {score} LANGUAGE {language}"));
        if self.number_in(24..)? == Some(1) {
            words.say("INDEXALL ENABLE");
        }
        Ok(())
    }

    fn synonyms(&mut self, index: &[u8]) -> Loading<Vec<Words>> {
        let mut commands = Vec::new();
        for (term, groups) in self.list(|reader| Ok((reader.string()?, reader.list(Self::string)?)))? {
            let update = |group| {
                Words(vec!["FT.SYNUPDATE".into(), index.to_vec(), group, "SKIPINITIALSCAN".into(), term.clone()])
            };
            commands.extend(groups.into_iter().map(update));
        }
        Ok(commands)
    }

    fn field(&mut self) -> Loading<Words> {
        let name = self.string()?;
        let path = if self.version >= 18 { self.optional_string()? } else { None };
        let mut words = Words(vec![path.unwrap_or_else(|| name.clone()), "AS".into(), name]);
        let (kind, options, _sortable_place) = (self.number()?, self.number()?, self.number()?);
        match kind {
            _ if options & IS_DYNAMIC != 0 => return Err(LoadError::Invalid),
            0x1 => {
                let (_ordinal, weight) = (self.number()?, self.pieces.double()?);
                words.say(&format!("TEXT WEIGHT {weight}"));
                words.say_options(options, &TEXT_OPTIONS);
            }
            0x2 => words.say("NUMERIC"),
            0x4 => words.say("GEO"),
            0x8 => self.tag(&mut words)?,
            0x10 => self.vector(&mut words)?,
            0x20 if self.version < 23 => words.say("GEOSHAPE FLAT"),
            0x20 => words.say(self.choice(&["GEOSHAPE FLAT", "GEOSHAPE SPHERICAL"])?),
            _ => return Err(LoadError::Invalid),
        }
        words.say_options(options, &LAST_OPTIONS);
        Ok(words)
    }

    fn tag(&mut self, words: &mut Words) -> Loading<()> {
        words.say("TAG");
        words.say_options(self.number()?, &[(IS_CASE_SENSITIVE, "CASESENSITIVE")]);
        let separator = self.bytes()?;
        if separator != b"\0" {
            words.0.extend(["SEPARATOR".into(), separator]);
        }
        Ok(())
    }

    /// A graph is saved as a tiered index: a number that says so, the inner algorithm, and a threshold.
    fn vector(&mut self, words: &mut Words) -> Loading<()> {
        let _blob_bytes = self.number()?;
        let mut algorithm = self.number()?;
        if algorithm == TIERED {
            algorithm = self.number()?;
            let _threshold = self.number()?;
        }
        let element = self.choice(&["FLOAT32", "FLOAT64", "BFLOAT16", "FLOAT16", "INT8", "UINT8"])?;
        let dimension = self.number()?;
        let metric = self.choice(&["L2", "IP", "COSINE"])?;
        let _is_multiple = self.number_in(21..)?;
        let _capacity = self.number_in(..25)?;
        let mut parameters = Words::default();
        parameters.say(&format!("TYPE {element} DIM {dimension} DISTANCE_METRIC {metric}"));
        let name = match algorithm {
            FLAT => self.number_in(..25).map(|_block_size| "VECTOR FLAT"),
            HNSW => self.hnsw(&mut parameters).map(|()| "VECTOR HNSW"),
            SVS => self.svs(&mut parameters).map(|()| "VECTOR SVS-VAMANA"),
            _ => Err(LoadError::Invalid),
        };
        words.say_list(name?, parameters.0);
        Ok(())
    }

    fn hnsw(&mut self, words: &mut Words) -> Loading<()> {
        for name in ["M", "EF_CONSTRUCTION", "EF_RUNTIME"] {
            self.parameter(name, words)?;
        }
        if self.version >= 25 {
            self.epsilon(words)?;
        }
        self.number_in(27..).map(drop)
    }

    fn svs(&mut self, words: &mut Words) -> Loading<()> {
        let _compression = self.number()?;
        self.parameter("GRAPH_MAX_DEGREE", words)?;
        self.parameter("CONSTRUCTION_WINDOW_SIZE", words)?;
        let _reduced_dimension = self.number()?;
        self.parameter("SEARCH_WINDOW_SIZE", words)?;
        self.epsilon(words)
    }

    /// Zero stands for the default.
    fn parameter(&mut self, name: &str, words: &mut Words) -> Loading<()> {
        let value = self.number()?;
        if value != 0 {
            words.say(&format!("{name} {value}"));
        }
        Ok(())
    }

    fn epsilon(&mut self, words: &mut Words) -> Loading<()> {
        let epsilon = self.pieces.double()?;
        if epsilon != 0.0 {
            words.say(&format!("EPSILON {epsilon}"));
        }
        Ok(())
    }
}

/// FT.CREATE with its fields. A field whose path could be taken for an option of the field before it begins an FT.ALTER.
fn with_fields(mut create: Words, fields: Vec<Words>) -> Vec<Words> {
    let name = create.0[1].clone();
    create.say("SCHEMA");
    let (mut commands, mut last) = (Vec::new(), create);
    for (position, mut field) in fields.into_iter().enumerate() {
        if position > 0 && crate::schema::is_field_option(&field.0[0]) {
            commands.push(std::mem::replace(&mut last, Words::begin("FT.ALTER", &name)));
            last.say("SCHEMA ADD");
        }
        last.0.append(&mut field.0);
    }
    commands.push(last);
    commands
}
