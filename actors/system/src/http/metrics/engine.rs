//! The metrics of a storage engine. A node without one has none of them.

use super::exposition::Exposition;
use super::info_fields::InfoFields;

/// Field of INFO, metric and help.
const GAUGES: [(&str, &str, &str); 8] = [
    ("engine_data_bytes", "simurgh_engine_data_bytes", "Keys and values at the last checkpoint."),
    ("engine_disk_bytes", "simurgh_engine_disk_bytes", "The engine's files."),
    ("engine_max_size", "simurgh_engine_max_size_bytes", "engine-max-size; 0 for no limit."),
    ("engine_changed_keys", "simurgh_engine_changed_keys", "Keys that wait for the next checkpoint."),
    ("engine_last_checkpoint_bytes", "simurgh_engine_last_checkpoint_bytes", "The last checkpoint's batch."),
    ("engine_disk_short", "simurgh_engine_disk_short", "1 while the disk has less room than engine-disk-reserve."),
    ("engine_merge_failing", "simurgh_engine_merge_failing", "1 while the engine cannot merge its files."),
    ("engine_damaged_files", "simurgh_engine_damaged_files", "Files in which a merge has met damage."),
];

const COUNTERS: [(&str, &str, &str); 8] = [
    ("engine_page_reads", "simurgh_engine_page_reads_total", "Pages of collections that were read."),
    ("engine_cold_reads", "simurgh_engine_cold_reads_total", "Keys that were looked up in the engine."),
    ("engine_stalling_reads", "simurgh_engine_stalling_reads_total", "Reads during which a shard was held."),
    ("engine_read_errors", "simurgh_engine_read_errors_total", "Reads that have failed."),
    ("engine_dropped_keys", "simurgh_engine_dropped_keys_total", "Keys that were dropped from memory."),
    ("engine_delayed_writes", "simurgh_engine_delayed_writes_total", "Writes that waited for a checkpoint."),
    ("engine_written_bytes", "simurgh_engine_written_bytes_total", "Bytes of all batches."),
    ("engine_checkpoints", "simurgh_engine_checkpoints_total", "Checkpoints that were stored."),
];

/// `lookups` is `None` if the shards could not be counted.
pub(super) fn write(info: &InfoFields<'_>, lookups: Option<u64>, page: &mut Exposition) {
    let engine = info.get("storage_engine");
    if engine.is_empty() {
        return;
    }
    let number = |field: &str| info.get(field).parse::<u64>().unwrap_or(0);
    page.gauge("simurgh_engine_info", "The storage engine.").labelled(&[("engine", engine)], 1);
    page.gauge("simurgh_engine_last_checkpoint_ok", "0 if the last checkpoint has failed.")
        .value(u8::from(info.get("engine_last_checkpoint_status") == "ok"));
    GAUGES.into_iter().for_each(|(field, name, help)| page.gauge(name, help).value(number(field)));
    COUNTERS.into_iter().for_each(|(field, name, help)| page.counter(name, help).value(number(field)));
    if let Some(lookups) = lookups {
        page.counter("simurgh_engine_lookups_total", "Keys that commands have named. All but the cold reads are hits.")
            .value(lookups);
    }
}
