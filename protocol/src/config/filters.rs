//! The defaults of new Bloom and cuckoo filters: the directives of Redis's module `bf`.

use super::ConfigValues;
use super::table::ConfigKey;
use crate::number::parse_f64;

/// What a filter gets where its command says nothing.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct FilterDefaults {
    /// `bf-error-rate`.
    pub bloom_error_rate: f64,
    /// `bf-initial-size`.
    pub bloom_capacity: u64,
    /// `bf-expansion-factor`.
    pub bloom_expansion: u32,
    /// `cf-initial-size`.
    pub cuckoo_capacity: u64,
    /// `cf-bucket-size`.
    pub cuckoo_bucket_size: u8,
    /// `cf-max-iterations`.
    pub cuckoo_iterations: u16,
    /// `cf-expansion-factor`.
    pub cuckoo_expansion: u16,
    /// `cf-max-expansions`.
    pub cuckoo_layers_max: usize,
}

impl Default for FilterDefaults {
    fn default() -> Self {
        Self {
            bloom_error_rate: 0.01,
            bloom_capacity: 100,
            bloom_expansion: 2,
            cuckoo_capacity: 1024,
            cuckoo_bucket_size: 2,
            cuckoo_iterations: 20,
            cuckoo_expansion: 1,
            cuckoo_layers_max: 32,
        }
    }
}

impl ConfigValues {
    /// The defaults as the settings have them.
    #[must_use]
    pub fn filter_defaults(&self) -> FilterDefaults {
        FilterDefaults {
            bloom_error_rate: parse_f64(&self.text(ConfigKey::BfErrorRate)).expect("the row's rule has checked it"),
            bloom_capacity: self.number(ConfigKey::BfInitialSize),
            bloom_expansion: self.number(ConfigKey::BfExpansionFactor),
            cuckoo_capacity: self.number(ConfigKey::CfInitialSize),
            cuckoo_bucket_size: self.number(ConfigKey::CfBucketSize),
            cuckoo_iterations: self.number(ConfigKey::CfMaxIterations),
            cuckoo_expansion: self.number(ConfigKey::CfExpansionFactor),
            cuckoo_layers_max: self.number(ConfigKey::CfMaxExpansions),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_those_of_the_table() {
        assert_eq!(ConfigValues::default().filter_defaults(), FilterDefaults::default());
    }
}
