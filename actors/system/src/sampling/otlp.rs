//! Traces in OTLP's JSON encoding. Every text is a number or a name from our own tables, so none needs escaping.

use simurgh_kernel::random::entropy_u64;
use simurgh_store::stats::traces::{BatchTrace, RequestStage};
use std::fmt::Display;

const KIND_INTERNAL: u8 = 1;
const KIND_SERVER: u8 = 2;

/// An `ExportTraceServiceRequest`.
pub(super) fn encode(run_id: &str, traces: &[BatchTrace]) -> String {
    let resource =
        [("service.name", "simurgh"), ("service.version", env!("CARGO_PKG_VERSION")), ("service.instance.id", run_id)];
    let resource = resource.map(|(key, value)| attribute(key, "string", value)).join(",");
    let spans = traces.iter().flat_map(spans_of).collect::<Vec<_>>().join(",");
    let scope = format!(r#"{{"scope":{{"name":"simurgh"}},"spans":[{spans}]}}"#);
    format!(r#"{{"resourceSpans":[{{"resource":{{"attributes":[{resource}]}},"scopeSpans":[{scope}]}}]}}"#)
}

/// A span for the batch, with one child for each stage that took time. The children lie end to end.
fn spans_of(trace: &BatchTrace) -> Vec<String> {
    let (trace_id, root_id) = (new_id() + &new_id(), new_id());
    let span = |id: &str, name: &str, (start_ns, end_ns): (u64, u64), rest: &str| {
        let times = format!(r#""startTimeUnixNano":"{start_ns}","endTimeUnixNano":"{end_ns}""#);
        format!(r#"{{"traceId":"{trace_id}","spanId":"{id}","name":"{name}",{times},{rest}}}"#)
    };
    let began_ns = u64::try_from(trace.began_us).unwrap_or(0).saturating_mul(1000);
    let (mut spans, mut end_ns) = (Vec::new(), began_ns);
    let child = format!(r#""kind":{KIND_INTERNAL},"parentSpanId":"{root_id}""#);
    for (stage, nanos) in RequestStage::ALL.into_iter().zip(trace.stage_ns).filter(|(_, nanos)| *nanos > 0) {
        let start_ns = end_ns;
        end_ns = start_ns.saturating_add(nanos);
        spans.push(span(&new_id(), stage.name(), (start_ns, end_ns), &child));
    }
    let name =
        if trace.requests > 1 { "PIPELINE".into() } else { trace.first_command.to_uppercase().replace('|', " ") };
    let root = format!(r#""kind":{KIND_SERVER},"attributes":[{}]"#, attributes_of(trace, &name));
    spans.push(span(&root_id, &name, (began_ns, end_ns), &root));
    spans
}

fn attributes_of(trace: &BatchTrace, operation: &str) -> String {
    let mut attributes = vec![
        attribute("db.system.name", "string", "redis"),
        attribute("db.namespace", "string", trace.database),
        attribute("db.operation.name", "string", operation),
        attribute("simurgh.client.id", "int", trace.client_id),
    ];
    if trace.requests > 1 {
        attributes.push(attribute("db.operation.batch.size", "int", trace.requests));
        attributes.push(attribute("simurgh.first_command", "string", trace.first_command));
    }
    attributes.join(",")
}

fn attribute(key: &str, kind: &str, value: impl Display) -> String {
    format!(r#"{{"key":"{key}","value":{{"{kind}Value":"{value}"}}}}"#)
}

/// An id of all zeros is invalid.
fn new_id() -> String {
    format!("{:016x}", entropy_u64().max(1))
}
