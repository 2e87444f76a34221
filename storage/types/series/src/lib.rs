//! Time series with their rules, labels and commands, in Redis's stored form.
