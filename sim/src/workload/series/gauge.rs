//! The keys and the rules of a gauge, and the commands that create and delete it.

use crate::judge::series::{Aggregator, Rule};
use crate::options::TimelineOptions;
use crate::random::SeededRandom;
use crate::request::{self, Request};
use crate::workload::search::TAGS;

/// A source, and a destination for each rule.
#[derive(Debug, Clone)]
pub struct Gauge {
    /// The number of the client that writes it.
    pub meter: usize,
    /// What its keys begin with, and their label `gauge`.
    pub name: String,
    pub rules: [Rule; 2],
}

fn draw_rule(aggregators: &[Aggregator], random: &mut SeededRandom) -> Rule {
    let (aggregator, duration) = (*random.pick(aggregators), *random.pick(&[5, 10, 25, 60]));
    Rule { aggregator, duration, alignment: *random.pick(&[0, 0, 3, 77]) }
}

/// Every setting is given, because the directives `ts-*` may have any value.
fn draw_settings(random: &mut SeededRandom) -> String {
    let (encoding, bytes) = (random.pick(&["COMPRESSED", "COMPRESSED", "UNCOMPRESSED"]), random.pick(&[48, 128, 4096]));
    format!("RETENTION 0 DUPLICATE_POLICY LAST IGNORE 0 0 ENCODING {encoding} CHUNK_SIZE {bytes}")
}

impl Gauge {
    /// Each `number` gives a meter other keys.
    pub fn draw(options: &TimelineOptions, meter: usize, number: u64, random: &mut SeededRandom) -> Self {
        use Aggregator::{Avg, Count, First, Last, Max, Min, Range, Sum};
        let place = if options.has_cluster_mode() { format!("{{{}}}", TAGS[meter]) } else { meter.to_string() };
        // The first rule notices every sample that is lost or taken twice.
        let rules = [draw_rule(&[Sum, Count, Avg], random), draw_rule(&[Min, Max, Range, First, Last], random)];
        Self { meter, name: format!("gauge:{place}:{number}"), rules }
    }

    pub fn source(&self) -> String {
        format!("{}:source", self.name)
    }

    /// In the order of the rules. That is also the order of the keys, and the source comes behind them.
    pub fn destinations(&self) -> [String; 2] {
        [0, 1].map(|rule| format!("{}:rule{rule}", self.name))
    }

    /// A key that exists only inside a transaction.
    pub fn spare_key(&self) -> String {
        format!("{}:spare", self.name)
    }

    pub fn creation(&self, random: &mut SeededRandom) -> Vec<Request> {
        let (name, source) = (&self.name, self.source());
        // An engine keeps a journal only up to half the size of its value.
        let ballast = "x".repeat(*random.pick(&[1, 900]));
        let mut lines =
            vec![format!("TS.CREATE {source} {} LABELS gauge {name} ballast {ballast}", draw_settings(random))];
        for (destination, Rule { aggregator, duration, alignment }) in self.destinations().iter().zip(self.rules) {
            lines.push(format!("TS.CREATE {destination} {} LABELS gauge {name}", draw_settings(random)));
            lines.push(format!(
                "TS.CREATERULE {source} {destination} AGGREGATION {aggregator:?} {duration} {alignment}"
            ));
        }
        lines.iter().map(|line| request::parse(line)).collect()
    }

    pub fn deletion(&self) -> String {
        format!("DEL {} {}", self.source(), self.destinations().join(" "))
    }
}
