//! Indexes over hashes and JSON documents, and the queries that read them.
