//! Time series. No request asks for the server's clock, so a seed gives the same samples in every run.
//!
//! The differential run avoids what `docs/applications/time-series.md` lists as differences, and what stops its oracle: it deletes
//! samples only from a series without rules, and asks for no empty buckets. Nor does it read a destination, whose last time the
//! oracle forgets to update after a late sample.

use super::{CommandGenerator, Compare, RequestWords, words};

const VALUES: &[&str] = &["0", "1", "2", "-3", "0.5", "21.25", "1000", "x"];
const POLICIES: &[&str] = &["LAST", "LAST", "FIRST", "MIN", "MAX", "SUM", "BLOCK"];
const AGGREGATORS: &[&str] = &["avg", "sum", "min", "max", "range", "count"];
const SWARM_AGGREGATORS: &[&str] = &["avg", "sum", "max", "first", "last", "std.s", "twa", "countNaN", "countAll"];
const FILTERS: &[&str] = &["kind=a", "kind=b", "kind=(a,b)", "room=1"];

impl CommandGenerator {
    pub(super) fn series(&mut self) -> (RequestWords, Compare) {
        let (key, destination) = (self.own_key(&["ts1", "ts2"]), self.own_key(&["ts3", "ts4"]));
        let (unlinked, any) = (self.own_key(&["ts5"]), self.own_key(&["ts1", "ts2", "ts5"]));
        let all = match self.random.below(40) {
            0 if self.swarm.is_none() => words(&[b"TS.CREATE", &destination]),
            0 | 1 => [words(&[b"TS.CREATE", &any]), self.series_options()].concat(),
            2 => [words(&[b"TS.ALTER", &any]), self.series_changes()].concat(),
            3..14 => self.series_addition(&key),
            14..17 => [words(&[b"TS.MADD", &key]), self.sample(), vec![unlinked], self.sample()].concat(),
            17 | 18 => {
                let name = self.from(&["TS.INCRBY", "TS.DECRBY"]);
                words(&[&name, &unlinked, &self.from(&["1", "0.5"]), b"TIMESTAMP", &self.series_time()])
            }
            19 | 20 => words(&[b"TS.DEL", &unlinked, &self.series_time(), &self.series_time()]),
            21..25 => [words(&[b"TS.CREATERULE", &key, &destination]), self.aggregation()].concat(),
            25 => words(&[b"TS.DELETERULE", &key, &destination]),
            26 => words(&[b"TS.GET", &any]),
            27 => words(&[b"TS.GET", &any, b"LATEST"]),
            // Each server counts its own bytes.
            28 => return (words(&[b"TS.INFO", &any]), Compare::Presence),
            29..32 if self.swarm.is_some() => self.newer_series_read(&key, &any),
            29..35 => [words(&[&self.from(&["TS.RANGE", "TS.REVRANGE"]), &any]), self.series_range()].concat(),
            _ => self.label_query(),
        };
        (all, Compare::Bytes)
    }

    pub(super) fn series_addition(&mut self, key: &[u8]) -> RequestWords {
        [words(&[b"TS.ADD", key]), self.sample(), self.series_options()].concat()
    }

    fn series_time(&mut self) -> Vec<u8> {
        self.random.below(200).to_string().into_bytes()
    }

    fn sample(&mut self) -> RequestWords {
        let is_missing = self.swarm.is_some() && self.random.one_in(10);
        vec![self.series_time(), if is_missing { b"NaN".to_vec() } else { self.from(VALUES) }]
    }

    /// Redis loses samples if a late one arrives in a chunk that is larger than the series' chunks are by then.
    fn series_changes(&mut self) -> RequestWords {
        let mut options = self.series_options();
        if self.swarm.is_none() {
            options[1] = b"4096".to_vec();
        }
        options
    }

    fn series_options(&mut self) -> RequestWords {
        let mut all = words(&[b"CHUNK_SIZE", &self.from(&["48", "64", "4096"])]);
        all.extend(words(&[b"DUPLICATE_POLICY", &self.from(POLICIES)]));
        if self.swarm.is_some() {
            all.extend(words(&[b"ENCODING", &self.from(&["COMPRESSED", "UNCOMPRESSED"])]));
            all.extend(words(&[
                b"RETENTION",
                &self.from(&["0", "0", "150"]),
                b"IGNORE",
                &self.from(&["0", "9"]),
                b"1",
            ]));
        }
        if !self.random.one_in(4) {
            all.extend(words(&[b"LABELS", b"kind", &self.from(&["a", "b"]), b"room", &self.from(&["1", "2"])]));
        }
        all
    }

    fn aggregation(&mut self) -> RequestWords {
        let aggregator = self.from(if self.swarm.is_some() { SWARM_AGGREGATORS } else { AGGREGATORS });
        words(&[b"AGGREGATION", &aggregator, &self.from(&["7", "10", "50"])])
    }

    fn series_range(&mut self) -> RequestWords {
        let mut all = words(&[&self.from(&["-", "0", "35"]), &self.from(&["+", "120", "199"])]);
        if self.random.one_in(4) {
            all.extend(words(&[b"COUNT", &self.from(&["1", "3"])]));
        }
        if self.random.one_in(6) {
            all.extend(words(&[b"FILTER_BY_VALUE", b"0", b"30"]));
        }
        if self.random.one_in(2) {
            all.extend(self.aggregation());
        }
        if self.swarm.is_some() && self.random.one_in(2) {
            all.push(self.from(&["EMPTY", "LATEST"]));
        }
        all
    }

    /// The commands of Redis 8.10, which the oracle lacks.
    fn newer_series_read(&mut self, key: &[u8], other: &[u8]) -> RequestWords {
        let range = words(&[&self.from(&["TS.NRANGE", "TS.NREVRANGE"]), b"2", key, other, b"-", b"+"]);
        match self.random.below(6) {
            0 => [range, words(&[b"LATEST", b"COUNT", b"5"])].concat(),
            1 => [range, words(&[b"AGGREGATION", b"min,max", &self.from(SWARM_AGGREGATORS), b"10"])].concat(),
            2 => words(&[b"TS.READ", key, &self.series_time(), b"MAX_COUNT", b"3"]),
            3 => words(&[b"TS.READ", key, &self.from(&["-", "+", "$"]), b"BLOCK", b"10", b"2"]),
            4 => words(&[b"TS.QUERYLABELS", b"LABELS"]),
            _ => words(&[b"TS.QUERYLABELS", b"VALUES", b"room", b"FILTER", &self.from(FILTERS)]),
        }
    }

    fn label_query(&mut self) -> RequestWords {
        let filter = words(&[b"FILTER", &self.from(FILTERS), &self.from(&["room!=2", "room!=", "other="])]);
        match self.random.below(5) {
            0 => words(&[b"TS.QUERYINDEX", &filter[1], &filter[2]]),
            1 => [words(&[b"TS.MGET", &self.from(&["WITHLABELS", "LATEST"])]), filter].concat(),
            2 => {
                [words(&[b"TS.MRANGE", b"-", b"+"]), filter, words(&[b"GROUPBY", b"kind", b"REDUCE", b"max"])].concat()
            }
            _ => [vec![self.from(&["TS.MRANGE", "TS.MREVRANGE"])], self.series_range(), filter].concat(),
        }
    }
}
