//! INFO memory: bytes in use, held by the allocator, and resident.

use super::server::ABOUT;
use super::{InfoSource, Lines};
use crate::memory::process_memory;
use simurgh_kernel::time;
use simurgh_log::LogMemory;
use simurgh_store::memory::reading::MemoryReading;
use std::sync::atomic::Ordering::Relaxed;

pub(super) fn memory(source: &mut InfoSource<'_>, lines: &mut Lines) {
    let (node, live) = (source.node, source.node.configuration().current());
    let dataset = source.sum(|shard| shard.bytes as u64) + node.store().memory().index_bytes() as u64;
    let MemoryReading { allocator: figures, resident_bytes: resident, .. } = process_memory(node, dataset);
    let used = figures.map_or(dataset, |figures| node.stats().used_memory(figures.allocated) as u64);
    let (startup, dataset) = (node.store().memory().startup_bytes() as u64, dataset.min(used));
    let peak = node.stats().samples.note_memory(used as usize, source.now_ms / 1000);
    lines.bytes("used_memory", used);
    lines.bytes("used_memory_rss", resident);
    lines.bytes("used_memory_peak", peak.bytes as u64);
    lines.field("used_memory_peak_time", peak.time_s);
    lines.field("used_memory_peak_perc", percent(used, peak.bytes as u64));
    lines.field("used_memory_overhead", used - dataset);
    lines.field("used_memory_startup", startup);
    lines.field("used_memory_dataset", dataset);
    lines.field("used_memory_dataset_perc", percent(dataset, used.saturating_sub(startup)));
    let library = &node.store().layout().library;
    let shrunk = library.figures();
    lines.bytes("used_memory_dataset_plain", dataset + shrunk.saved_bytes as u64);
    lines.field("compression_enabled", u8::from(library.is_on() && node.store().layout().tier.is_none()));
    lines.field("compression_tables", shrunk.tables);
    lines.field("mem_compression_tables", shrunk.table_bytes);
    let figures = figures.unwrap_or_default();
    lines.field("allocator_allocated", used.max(figures.handed_out() as u64));
    lines.field("allocator_active", figures.active);
    lines.field("allocator_resident", figures.resident);
    lines.field("allocator_muzzy", figures.muzzy);
    lines.bytes("total_system_memory", ABOUT.machine_memory);
    scripts(node, lines);
    lines.bytes("maxmemory", live.config.max_memory_bytes);
    lines.field("maxmemory_policy", live.config.max_memory_policy.name());
    let (allocated, active, mapped) = (figures.handed_out() as u64, figures.active as u64, figures.resident as u64);
    excess(lines, ["allocator_frag_ratio", "allocator_frag_bytes"], active, allocated);
    excess(lines, ["allocator_rss_ratio", "allocator_rss_bytes"], mapped, active);
    excess(lines, ["rss_overhead_ratio", "rss_overhead_bytes"], resident, mapped);
    excess(lines, ["mem_fragmentation_ratio", "mem_fragmentation_bytes"], resident, used);
    let LogMemory { backlog: stream, for_replicas, .. } = node.store().log().memory();
    let exempt = node.store().exempt_memory();
    let transient = node.store().memory().transient.usage(time::monotonic_ns());
    lines.field("mem_not_counted_for_evict", exempt.buffer_bytes + transient.bytes);
    lines.field("mem_replication_backlog", stream.saturating_sub(for_replicas));
    lines.field("mem_total_replication_buffers", stream);
    lines.field("mem_replica_full_sync_buffer", 0);
    lines.field("mem_clients_slaves", for_replicas);
    lines.field("mem_clients_normal", node.clients().counts.memory_bytes.load(Relaxed));
    lines.field("mem_cluster_links", 0);
    lines.field("mem_aof_buffer", node.store().log().stream().queued_bytes);
    lines.field("mem_latency_histograms", exempt.histogram_bytes);
    lines.field("mem_allocator", node.store().memory().allocator_name());
    lines.zeros(&["mem_overhead_db_hashtable_rehashing"]);
    lines.field("active_defrag_running", node.stats().defrag.effort.load(Relaxed));
    lines.field("lazyfree_pending_objects", node.stats().lazyfree_pending.load(Relaxed));
    lines.field("lazyfreed_objects", node.stats().lazyfreed_objects.get());
}

/// By how much one figure exceeds another that it includes: as a ratio, and in bytes.
fn excess(lines: &mut Lines, [ratio_name, bytes_name]: [&str; 2], whole: u64, part: u64) {
    let ratio = if part == 0 { 0.0 } else { whole as f64 / part as f64 };
    lines.field(ratio_name, format_args!("{ratio:.2}"));
    lines.field(bytes_name, whole as i64 - part as i64);
}

pub(super) fn percent(part: u64, whole: u64) -> String {
    format!("{:.2}%", if whole == 0 { 0.0 } else { part as f64 * 100.0 / whole as f64 })
}

/// Scripts and functions: the engines' memory, and that of their texts.
fn scripts(node: &simurgh_node::Node, lines: &mut Lines) {
    let figures = node.scripting().figures();
    lines.bytes("used_memory_lua", figures.script_engine);
    lines.field("used_memory_vm_eval", figures.script_engine);
    lines.field("used_memory_scripts_eval", figures.scripts);
    lines.field("number_of_cached_scripts", node.scripting().cache().len());
    lines.field("number_of_functions", figures.function_count);
    lines.field("number_of_libraries", figures.library_count);
    lines.field("used_memory_vm_functions", figures.function_engine);
    lines.bytes("used_memory_vm_total", figures.script_engine + figures.function_engine);
    lines.field("used_memory_functions", figures.libraries);
    lines.bytes("used_memory_scripts", figures.scripts + figures.libraries);
}
