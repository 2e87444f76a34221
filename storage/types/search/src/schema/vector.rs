//! The parameters of a VECTOR field.

use crate::arguments::{Arguments, float, is, keyword, unsigned};
use crate::error::{Result, SearchError, refusal, refuse, shown};
use simurgh_vectors::field::{
    Algorithm, ElementType, FieldIndex, Format, Hnsw, Metric, ParameterError, Vector, VectorError,
};

const SVS: &str = "SVS-VAMANA";
const COMPRESSIONS: [&str; 6] = ["LVQ8", "LVQ4", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"];

#[derive(Clone, Copy, Debug)]
pub(crate) struct VectorField {
    /// As FT.CREATE names it. SVS-VAMANA is built as HNSW.
    pub algorithm_name: &'static str,
    /// TYPE: what clients send.
    pub element: ElementType,
    /// What the index keeps. With COMPRESSION its elements are smaller.
    pub format: Format,
    pub algorithm: Algorithm,
}

#[derive(Default)]
struct Parameters {
    element: Option<ElementType>,
    dimension: Option<usize>,
    metric: Option<Metric>,
    hnsw: Hnsw,
    is_compressed: bool,
}

impl VectorField {
    pub(super) fn parse(arguments: &mut Arguments<'_>) -> Result<Self> {
        let word = arguments.value("vector similarity algorithm")?;
        let Some(name) = ["FLAT", "HNSW", SVS].into_iter().find(|name| is(word, name)) else {
            refuse!("Bad arguments for vector similarity algorithm: Unknown argument");
        };
        let parameters = Parameters::parse(name, arguments)?;
        let missing = |what| {
            refusal!("Missing mandatory parameter: cannot create {name} index without specifying {what} argument")
        };
        let element = parameters.element.ok_or_else(|| missing("TYPE"))?;
        let dimension = parameters.dimension.ok_or_else(|| missing("DIM"))?;
        let metric = parameters.metric.ok_or_else(|| missing("DISTANCE_METRIC"))?;
        let kept =
            if parameters.is_compressed && element == ElementType::Float32 { ElementType::BFloat16 } else { element };
        let format = Format::new(kept, metric, dimension).map_err(|error| out_of_bounds(name, error))?;
        let algorithm = if name == "FLAT" { Algorithm::Flat } else { Algorithm::Hnsw(parameters.hnsw) };
        FieldIndex::new(format, algorithm).map_err(|error| out_of_bounds(name, error))?;
        Ok(Self { algorithm_name: name, element, format, algorithm })
    }

    /// Reads a field of a hash, or the parameter of a query.
    pub fn parse_blob(&self, blob: &[u8]) -> Result<Vector, VectorError> {
        self.format.parse_blob_of(self.element, blob)
    }

    pub fn empty_index(&self) -> FieldIndex {
        FieldIndex::new(self.format, self.algorithm).expect("the parameters were checked")
    }

    pub fn is_svs(&self) -> bool {
        self.algorithm_name == SVS
    }
}

fn out_of_bounds(algorithm: &str, ParameterError(name): ParameterError) -> SearchError {
    refusal!("Bad arguments for vector similarity {algorithm} index {name}: Value is outside acceptable bounds")
}

impl Parameters {
    fn parse(algorithm: &str, arguments: &mut Arguments<'_>) -> Result<Self> {
        let count = arguments.converted("vector similarity number of parameters", unsigned)?;
        if count % 2 == 1 {
            refuse!(
                "Bad number of arguments for vector similarity index: got {count} but expected even number as algorithm parameters (should be submitted as named arguments)"
            );
        }
        let mut words = Arguments::new(arguments.take(count, "vector similarity parameters")?);
        let mut parameters = Self::default();
        while let Some(word) = words.next() {
            parameters.parse_one(algorithm, word, &mut words)?;
        }
        Ok(parameters)
    }

    fn parse_one(&mut self, algorithm: &str, word: &[u8], words: &mut Arguments<'_>) -> Result<()> {
        let name = keyword(word);
        let title = format!("vector similarity {algorithm} index {name}");
        let unknown = || {
            refusal!("Bad arguments for vector similarity {algorithm} index {}: Unknown argument", name.to_lowercase())
        };
        match (name.as_str(), algorithm) {
            ("TYPE", _) => self.element = Some(ElementType::named(words.value(&title)?).ok_or_else(unknown)?),
            ("DISTANCE_METRIC", _) => self.metric = Some(Metric::named(words.value(&title)?).ok_or_else(unknown)?),
            ("DIM", _) => self.dimension = Some(words.converted(&title, unsigned)?),
            ("M", "HNSW") => self.hnsw.m = words.converted(&title, unsigned)?,
            ("GRAPH_MAX_DEGREE", SVS) => self.hnsw.m = words.converted(&title, unsigned)?.div_ceil(2),
            ("EF_CONSTRUCTION", "HNSW") | ("CONSTRUCTION_WINDOW_SIZE", SVS) => {
                self.hnsw.ef_construction = words.converted(&title, unsigned)?;
            }
            ("EF_RUNTIME", "HNSW") | ("SEARCH_WINDOW_SIZE", SVS) => {
                self.hnsw.ef_runtime = words.converted(&title, unsigned)?;
            }
            ("EPSILON", "HNSW" | SVS) => self.hnsw.epsilon = words.converted(&title, float)?,
            // Redis 8 ignores the first two as well. The others tune a trained compression, and ours needs no training.
            ("INITIAL_CAP" | "BLOCK_SIZE", "FLAT" | "HNSW") | ("TRAINING_THRESHOLD" | "REDUCE", SVS) => {
                words.converted(&title, unsigned)?;
            }
            ("COMPRESSION", SVS) if COMPRESSIONS.iter().any(|known| words.accept(known)) => self.is_compressed = true,
            ("COMPRESSION", SVS) => return Err(unknown()),
            _ => refuse!("Bad arguments for algorithm {algorithm}: {}", shown(word)),
        }
        Ok(())
    }
}
