//! The commands of Bloom and cuckoo filters, count-min, top-k and t-digest. Sizes are tiny, so that filters fill and grow.
//!
//! Two servers answer alike only while top-k decays with certainty and a t-digest joins no values. A swarm has no such bounds.

use crate::scope::SketchKind;
use crate::{CommandGenerator, Compare, RequestWords, words};

/// All items that requests add to sketches.
pub const ITEMS: &[&str] =
    &["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "1", "22", "four", "a longer item, of 27 bytes."];
const RATES: &[&str] = &["0.01", "0.01", "0.1", "0.5", "0.99", "0.0001", "1e-9", "0.25", "0", "1", "x"];
const CAPACITIES: &[&str] = &["1", "2", "4", "4", "8", "8", "20", "100", "0", "-1", "x"];
const VALUES: &[&str] = &["1", "2", "2", "3", "4.5", "-7", "0", "0.1", "1e21", "1e-7", "100", "12.25"];
const FRACTIONS: &[&str] = &["0", "0.1", "0.25", "0.3", "0.5", "0.5", "0.75", "0.99", "1", "1", "2", "x"];

/// What BF.SCANDUMP gives first for a filter of 64 bits with 8 hashes and a capacity of 2.
const BLOOM_HEADER: &[u8] =
    b"\0\0\0\0\0\0\0\0\x01\0\0\0\x05\0\0\0\x02\0\0\0\x08\0\0\0\0\0\0\0\x40\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\
    \x7b\x14\xae\x47\xe1\x7a\x74\x3f\xe9\x86\x2f\xb2\x35\x0e\x26\x40\x08\0\0\0\x02\0\0\0\0\0\0\0\0";

/// What CF.SCANDUMP gives first for a filter of 4 buckets with 2 slots.
const CUCKOO_HEADER: &[u8] =
    b"\x08\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02\0\x14\0\x01\0";

impl CommandGenerator {
    /// A command of any of the five types. Now and then a key is deleted, so that it can be made anew.
    pub(super) fn any_sketch(&mut self) -> (RequestWords, Compare) {
        let kind = SketchKind::ALL[self.random.below(SketchKind::ALL.len() as u64) as usize];
        let request = if self.random.one_in(25) { words(&[b"DEL", &self.sketch_key(kind)]) } else { self.sketch(kind) };
        (request, Compare::Bytes)
    }

    pub(super) fn sketch(&mut self, kind: SketchKind) -> RequestWords {
        let key = self.sketch_key(kind);
        match kind {
            SketchKind::Bloom => self.bloom(&key),
            SketchKind::Cuckoo => self.cuckoo(&key),
            SketchKind::CountMin => self.count_min(&key),
            SketchKind::TopK => self.top_k(&key),
            SketchKind::TDigest => self.tdigest(&key),
        }
    }

    /// A well-formed request that makes a small value.
    pub(super) fn new_sketch(&mut self, kind: SketchKind, key: &[u8]) -> RequestWords {
        let is_swarm = self.swarm.is_some();
        match kind {
            SketchKind::Bloom => words(&[b"BF.INSERT", key, b"CAPACITY", b"2", b"ITEMS", &self.from(ITEMS)]),
            SketchKind::Cuckoo => words(&[b"CF.INSERT", key, b"CAPACITY", b"4", b"ITEMS", &self.from(ITEMS)]),
            SketchKind::CountMin => words(&[b"CMS.INITBYDIM", key, b"4", b"2"]),
            SketchKind::TopK => {
                let decay: &[u8] = if is_swarm { b"0.8" } else { b"1" };
                words(&[b"TOPK.RESERVE", key, &self.from(&["1", "2", "3", "6"]), b"3", b"2", decay])
            }
            SketchKind::TDigest => words(&[b"TDIGEST.CREATE", key, b"COMPRESSION", &self.compression()]),
        }
    }

    fn sketch_key(&mut self, kind: SketchKind) -> Vec<u8> {
        self.key_of(match kind {
            SketchKind::Bloom => "bloom",
            SketchKind::Cuckoo => "cuckoo",
            SketchKind::CountMin => "cms",
            SketchKind::TopK => "topk",
            SketchKind::TDigest => "digest",
        })
    }

    /// `front`, and then one to five of `choices`.
    fn with_some(&mut self, front: &[&[u8]], choices: &[&str]) -> RequestWords {
        let mut all = words(front);
        for _ in 0..=self.random.below(5) {
            all.push(self.from(choices));
        }
        all
    }

    /// Adds each option one time in three. An option without values is a flag.
    fn add_options(&mut self, all: &mut RequestWords, options: &[(&str, &[&str])]) {
        for (keyword, values) in options {
            if self.random.one_in(3) {
                all.push(keyword.as_bytes().to_vec());
                if !values.is_empty() {
                    all.push(self.from(values));
                }
            }
        }
    }

    fn bloom(&mut self, key: &[u8]) -> RequestWords {
        let item = self.from(ITEMS);
        let expansion: (&str, &[&str]) = ("EXPANSION", &["1", "1", "2", "3", "0", "x"]);
        match self.random.below(20) {
            0..3 => {
                let mut all = words(&[b"BF.RESERVE", key, &self.from(RATES), &self.from(CAPACITIES)]);
                self.add_options(&mut all, &[expansion, ("NONSCALING", &[])]);
                all
            }
            3..5 => words(&[b"BF.ADD", key, &item]),
            5..8 => self.with_some(&[b"BF.MADD", key], ITEMS),
            8..10 => {
                let mut all = words(&[b"BF.INSERT", key]);
                self.add_options(&mut all, &[("CAPACITY", CAPACITIES), ("ERROR", RATES), expansion]);
                self.add_options(&mut all, &[("NOCREATE", &[]), ("NONSCALING", &[])]);
                [all, self.with_some(&[b"ITEMS"], ITEMS)].concat()
            }
            10 => words(&[b"BF.EXISTS", key, &item]),
            11 => self.with_some(&[b"BF.MEXISTS", key], ITEMS),
            12 | 13 => words(&[&self.from(&["BF.CARD", "BF.INFO", "BF.DEBUG"]), key]),
            14 => words(&[b"BF.INFO", key, &self.from(&["CAPACITY", "size", "FILTERS", "ITEMS", "EXPANSION", "x"])]),
            15..18 => words(&[b"BF.SCANDUMP", key, &self.from(&["0", "0", "1", "1", "2", "9", "17", "-1", "x"])]),
            18 => words(&[b"BF.LOADCHUNK", key, b"1", BLOOM_HEADER]),
            _ => words(&[b"BF.LOADCHUNK", key, &self.from(&["9", "9", "3", "11", "1000", "0", "x"]), b"\x01\x80"]),
        }
    }

    fn cuckoo(&mut self, key: &[u8]) -> RequestWords {
        let item = self.from(ITEMS);
        match self.random.below(24) {
            0..3 => {
                let mut all = words(&[b"CF.RESERVE", key, &self.from(CAPACITIES)]);
                self.add_options(&mut all, &[("BUCKETSIZE", &["1", "1", "2", "3", "0", "256", "x"])]);
                self.add_options(&mut all, &[("MAXITERATIONS", &["1", "2", "5", "0"])]);
                // A repeated item adds layer after layer, so a factor above 1 would soon need gigabytes.
                self.add_options(&mut all, &[("EXPANSION", &["0", "0", "1", "-1"])]);
                all
            }
            3..6 => words(&[&self.from(&["CF.ADD", "CF.ADD", "CF.ADDNX"]), key, &item]),
            6..10 => {
                let mut all = words(&[&self.from(&["CF.INSERT", "CF.INSERT", "CF.INSERTNX"]), key]);
                self.add_options(&mut all, &[("CAPACITY", CAPACITIES), ("NOCREATE", &[])]);
                [all, self.with_some(&[b"ITEMS"], ITEMS)].concat()
            }
            10..15 => words(&[b"CF.DEL", key, &item]),
            15 | 16 => words(&[&self.from(&["CF.EXISTS", "CF.COUNT"]), key, &item]),
            17 => self.with_some(&[b"CF.MEXISTS", key], ITEMS),
            18 | 19 => words(&[&self.from(&["CF.INFO", "CF.DEBUG", "CF.COMPACT"]), key]),
            20 | 21 => words(&[b"CF.SCANDUMP", key, &self.from(&["0", "1", "1", "100000", "-1"])]),
            22 => words(&[b"CF.LOADCHUNK", key, b"1", CUCKOO_HEADER]),
            _ => words(&[b"CF.LOADCHUNK", key, &self.from(&["3", "3", "2", "100000", "0", "x"]), b"\xcb\xbb"]),
        }
    }

    /// `front`, and then one to three items, each with one of `amounts`.
    fn with_increments(&mut self, front: &[&[u8]], amounts: &[&str]) -> RequestWords {
        let mut all = words(front);
        for _ in 0..=self.random.below(3) {
            all.extend([self.from(ITEMS), self.from(amounts)]);
        }
        all
    }

    /// A merge of one or two sources, and their number.
    fn merge_of(&mut self, name: &[u8], key: &[u8], kind: SketchKind) -> (RequestWords, usize) {
        let count = 1 + self.random.below(2) as usize;
        let mut all = words(&[name, key, count.to_string().as_bytes()]);
        all.extend((0..count).map(|_| self.sketch_key(kind)));
        (all, count)
    }

    fn count_min(&mut self, key: &[u8]) -> RequestWords {
        match self.random.below(16) {
            0..3 => self.new_sketch(SketchKind::CountMin, key),
            3 => words(&[b"CMS.INITBYDIM", key, &self.from(&["1", "4", "0", "x"]), &self.from(&["2", "3", "-1"])]),
            4 => words(&[b"CMS.INITBYPROB", key, &self.from(&["0.5", "0.3", "1", "x"]), &self.from(RATES)]),
            5..9 => self.with_increments(&[b"CMS.INCRBY", key], &["1", "1", "2", "5", "0", "1000"]),
            9 => self.with_increments(&[b"CMS.INCRBY", key], &["1", "4294967290", "4294967296", "-1", "x"]),
            10 | 11 => self.with_some(&[b"CMS.QUERY", key], ITEMS),
            12 => words(&[b"CMS.INFO", key]),
            _ => {
                let (mut all, count) = self.merge_of(b"CMS.MERGE", key, SketchKind::CountMin);
                if self.random.one_in(2) {
                    all.push(b"WEIGHTS".to_vec());
                    all.extend((0..count).map(|_| self.from(&["1", "2", "3", "0", "-1", "4294967295", "x"])));
                }
                all
            }
        }
    }

    fn top_k(&mut self, key: &[u8]) -> RequestWords {
        match self.random.below(16) {
            0..3 => self.new_sketch(SketchKind::TopK, key),
            3 => words(&[b"TOPK.RESERVE", key, &self.from(&["2", "0", "x"]), b"2", b"1", &self.from(&["1", "0", "2"])]),
            4..8 => self.with_some(&[b"TOPK.ADD", key], ITEMS),
            8..10 => self.with_increments(&[b"TOPK.INCRBY", key], &["1", "2", "3", "7", "0", "300"]),
            10 => words(&[b"TOPK.INCRBY", key, b"a", &self.from(&["-1", "100001", "x"])]),
            11 => self.with_some(&[b"TOPK.QUERY", key], ITEMS),
            12 => self.with_some(&[b"TOPK.COUNT", key], ITEMS),
            13 => words(&[b"TOPK.LIST", key, &self.from(&["WITHCOUNT", "withcount", "x"])]),
            _ => words(&[&self.from(&["TOPK.LIST", "TOPK.INFO"]), key]),
        }
    }

    fn compression(&mut self) -> Vec<u8> {
        if self.swarm.is_some() { self.from(&["1", "1", "2", "10"]) } else { self.from(&["20000", "30000"]) }
    }

    fn tdigest(&mut self, key: &[u8]) -> RequestWords {
        match self.random.below(24) {
            0..4 => self.new_sketch(SketchKind::TDigest, key),
            4..9 => {
                // The oracle answers `nan` for a digest with a single value.
                let first = self.from(VALUES);
                self.with_some(&[b"TDIGEST.ADD", key, &first], VALUES)
            }
            9 => words(&[b"TDIGEST.ADD", key, b"1", &self.from(&["inf", "nan", "x"])]),
            10..13 => {
                let (mut all, _) = self.merge_of(b"TDIGEST.MERGE", key, SketchKind::TDigest);
                if self.random.one_in(3) {
                    all.extend([b"COMPRESSION".to_vec(), self.compression()]);
                }
                self.add_options(&mut all, &[("OVERRIDE", &[])]);
                all
            }
            13 | 14 => words(&[&self.from(&["TDIGEST.MIN", "TDIGEST.MAX", "TDIGEST.RESET"]), key]),
            15 | 16 => self.with_some(&[b"TDIGEST.QUANTILE", key], FRACTIONS),
            17..20 => {
                let name = self.from(&["TDIGEST.CDF", "TDIGEST.RANK", "TDIGEST.REVRANK"]);
                self.with_some(&[&name, key], VALUES)
            }
            20 | 21 => {
                let name = self.from(&["TDIGEST.BYRANK", "TDIGEST.BYREVRANK"]);
                self.with_some(&[&name, key], &["0", "0", "1", "1", "2", "3", "5", "9", "1000", "-1"])
            }
            22 => words(&[b"TDIGEST.TRIMMED_MEAN", key, &self.from(FRACTIONS), &self.from(FRACTIONS)]),
            // Its counts of nodes and compressions are each server's own.
            _ => words(&[b"TDIGEST.INFO", &self.own_key(&["no digest"])]),
        }
    }
}
