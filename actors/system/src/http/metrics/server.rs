//! The metrics of a node's identity, settings and certificates.

use super::exposition::Exposition;
use super::info_fields::InfoFields;
use simurgh_node::Node;
use simurgh_protocol::config::ConfigKey;

const INSTANCE_LABELS: [&str; 8] =
    ["role", "redis_version", "redis_mode", "os", "maxmemory_policy", "tcp_port", "run_id", "process_id"];

const SETTINGS: [(ConfigKey, &str); 4] = [
    (ConfigKey::IoThreads, "redis_config_io_threads"),
    (ConfigKey::MaxClients, "redis_config_maxclients"),
    (ConfigKey::MaxMemory, "redis_config_maxmemory"),
    (ConfigKey::ReplBacklogSize, "redis_config_repl_backlog_size"),
];

pub(super) fn write(node: &Node, info: &InfoFields<'_>, page: &mut Exposition) {
    page.gauge("redis_up", "Always 1; the metric up shows a failed scrape.").value(1);
    page.gauge("redis_instance_info", "The node.").labelled(&INSTANCE_LABELS.map(|name| (name, info.get(name))), 1);
    page.gauge("simurgh_build_info", "The release.").by("version", [(info.get("simurgh_version"), 1)]);
    page.gauge("redis_start_time_seconds", "Unix time of the start.").value(node.process().started_ms / 1000);
    let settings = &node.configuration().current().settings;
    for (key, name) in SETTINGS {
        let value = settings.text(key);
        page.begin("gauge", name, format_args!("The setting {}.", key.row().name)).value(value.escape_ascii());
    }
    output_limits(&String::from_utf8_lossy(&settings.text(ConfigKey::ClientOutputBufferLimit)), page);
    if let Ok(tls) = node.tls().current() {
        let loaded = tls.context.certificates();
        let all = [("server", &loaded.server), ("client", &loaded.client), ("ca", &loaded.authority)];
        page.gauge("simurgh_tls_certificate_expiry_timestamp_seconds", "Unix time at which a certificate expires.")
            .by("certificate", all.iter().filter_map(|(role, facts)| Some((role, facts.as_ref()?.expires_at))));
    }
}

fn output_limits(setting: &str, page: &mut Exposition) {
    let words: Vec<_> = setting.split(' ').collect();
    let (classes, _) = words.as_chunks::<4>();
    page.gauge("redis_config_client_output_buffer_limit_bytes", "The setting client-output-buffer-limit.");
    for [class, hard, soft, _] in classes {
        page.labelled(&[("class", class), ("limit", "hard")], hard);
        page.labelled(&[("class", class), ("limit", "soft")], soft);
    }
    page.gauge("redis_config_client_output_buffer_limit_overcome_seconds", "How long the soft limit may be exceeded.");
    classes.iter().for_each(|[class, .., seconds]| page.labelled(&[("class", class), ("limit", "soft")], seconds));
}
