//! `/metrics`. Names that begin with `redis_` are those of redis_exporter, so existing dashboards work; `simurgh_` are our own.
//!
//! No label holds a key, a client or a user, and every label has a limited number of values.

mod cluster;
mod commands;
mod engine;
mod exposition;
mod group;
mod info_fields;
mod internals;
mod keyspace;
mod replication;
mod search;
mod server;

use super::HttpServer;
use super::response::HttpResponse;
use exposition::Exposition;
use info_fields::InfoFields;
use keyspace::KeyspaceTotals;
use simurgh_admin::info::info_without_shards;

pub(super) async fn scrape(server: &HttpServer) -> HttpResponse {
    let (node, mut page) = (&server.node, Exposition::default());
    let keyspace = KeyspaceTotals::gather(node).await;
    let text = info_without_shards(node);
    let info = InfoFields::parse(&text);
    info.write(&mut page);
    server::write(node, &info, &mut page);
    replication::write(node, &info, &mut page);
    group::write(&info, &mut page);
    cluster::write(node, &mut page);
    engine::write(&info, keyspace.as_ref().map(|keyspace| keyspace.engine_lookups), &mut page);
    search::write(&info, &mut page);
    commands::write(node, &mut page);
    internals::write(server, &mut page);
    page.gauge("simurgh_scrape_complete", "0 if a long command kept the keyspace from being counted.")
        .value(u8::from(keyspace.is_some()));
    if let Some(keyspace) = keyspace {
        keyspace.write(&info, &mut page);
    }
    HttpResponse::new(200, "text/plain; version=0.0.4; charset=utf-8", page.into_bytes())
}
