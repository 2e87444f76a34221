"""/metrics, the dashboard and the alert rules, judged by redis_exporter, promtool and Prometheus."""
import json
import math
import re
import subprocess
import urllib.parse

import pytest
from nodes import get, series
from pykit import ORACLES, REPOSITORY, free_port, wait_for

PROMETHEUS = ORACLES / "prometheus/usr/bin"
SHIPPED = REPOSITORY / "packaging/monitoring"

# About the exporter itself, or its misreadings of Redis 8's INFO: `subexpiry` as KeyDB's cached keys, and key sizes as 0.
EXPORTER_ONLY = re.compile(r"redis_(exporter_|target_scrape_|last_key_groups_|db_keys_cached|db\d+_distrib_)")
# How far a gauge may move by the exporter's own connection, or by its rounding. The first match counts.
SLACK = [("connected_clients|start_time|avg_ttl", 1), ("_ratio", 0.5), ("allocator_|mem_frag|memory_used_(b|rss|peak|over)", 1 << 20),
         ("mem_clients_normal|client_recent_max", 1 << 16), ("", 1e-9)]
# The exporter's own calls change the percentiles of these commands in both directions.
OWN_PERCENTILES = re.compile(r"cmd=(info|config\|get|client\|setname|latency\|latest|slowlog\|\w+),quantile")


def work(client):
    pipeline = client.pipeline(transaction=False)
    for key in range(20):
        pipeline.set(key, "value", exat=4_000_000_000).get(key).get("none").hset("hash", key, 1)
    pipeline.incr("hash").execute_command("GET").set("brief", 1, px=1).eval("return 1", 0).execute(raise_on_error=False)


@pytest.fixture
def pair(start):
    primary = start("--latency-monitor-threshold 20 --maxmemory 1gb --trace-samples-per-second 100 --audit-file audit")
    replica = start(f"--replicaof '127.0.0.1 {primary.port}'")
    wait_for(lambda: replica.get("/readyz").status == 200)
    work(primary.client())
    primary.client(db=3).set("key", 1)
    primary.client().execute_command("DEBUG", "SLEEP", "0.03")
    return primary, replica


def types(page):
    return dict(re.findall(r"^# TYPE (\w+) (\w+)", page, re.M))


def agrees_with_exporter(node, port):
    """Each value of the exporter must lie between ours before and after, so a value at rest must be equal."""
    before, their_page, our_page = node.metrics(), get(port, "/metrics").text, node.get("/metrics").text
    theirs, after = {key: value for key, value in series(their_page).items() if not EXPORTER_ONLY.match(key)}, series(our_page)
    missing = theirs.keys() - (before.keys() & after.keys())
    assert len(theirs) > 200 and not missing, str(missing)
    assert not [name for name, _ in types(their_page).items() - types(our_page).items() if not EXPORTER_ONLY.match(name)]
    for key, value in theirs.items():
        slack = next(slack for pattern, slack in SLACK if re.search(pattern, key))
        low, high = sorted([before[key], after[key]])
        assert low - slack <= value <= high + slack or OWN_PERCENTILES.search(key), (key, low, value, high)
    print(len(theirs), "series agree;", sum(value in (before[key], after[key]) for key, value in theirs.items()), "are equal")
    return True


def test_a_primary_and_a_replica_have_the_exporters_series_and_values(pair, spawn):
    for node in pair:
        port, exporter = free_port(), ORACLES / "exporter/usr/bin/prometheus-redis-exporter"
        spawn(exporter, "-redis-only-metrics", f"-redis.addr=127.0.0.1:{node.port}", f"-web.listen-address=127.0.0.1:{port}")
        wait_for(lambda: agrees_with_exporter(node, port))


def check_with_promtool(page):
    """Exit code 3 stands for advice on style, which only the exporter's names may get."""
    checked = subprocess.run([PROMETHEUS / "promtool", "check", "metrics"], input=page, text=True, capture_output=True)
    assert checked.returncode == 3 and all(line.startswith("redis_") for line in checked.stderr.splitlines()), checked.stderr


def test_promtool_takes_the_pages_and_sees_every_alert_fire(pair, group, lone_cluster):
    for node in *pair, *group.values(), lone_cluster:
        check_with_promtool(node.get("/metrics").text)
    subprocess.run([PROMETHEUS / "promtool", "check", "rules", SHIPPED / "alerts.yml"], check=True)
    subprocess.run([PROMETHEUS / "promtool", "test", "rules", REPOSITORY / "tests/monitoring/alerts_test.yml"], check=True)


def shipped_queries():
    dashboard = json.loads((SHIPPED / "dashboard.json").read_text())
    # A collapsed row holds its panels.
    panels = [panel for item in dashboard["panels"] for panel in item.get("panels", [item])]
    for target in (target for panel in panels for target in panel["targets"]):
        yield target["expr"].replace("$instance", ".+").replace("$__rate_interval", "1m")
    yield re.match(r"label_values\((\w+)", dashboard["templating"]["list"][1]["query"])[1]
    # The rules without their thresholds. The test of HTTPS covers the metric of certificates.
    rules = re.findall(r"expr: (.*?) (?:==|<|>) [\d.]+\n +(?:for|labels):", (SHIPPED / "alerts.yml").read_text(), re.S)
    yield from (rule for rule in rules if "certificate" not in rule)


def test_prometheus_has_data_for_every_query_of_the_dashboard_and_the_alerts(pair, group, lone_cluster, start, spawn, tmp_path):
    engine = start("--storage-engine fjall --maxmemory 64mb --engine-max-size 1gb")
    engine.client().execute_command("FT.CREATE", "index", "SCHEMA", "title", "TEXT")
    nodes = [*pair, *group.values(), lone_cluster, engine]
    for node in *pair, lone_cluster, engine:
        node.client().execute_command("ACL", "SETUSER", "prometheus", "on", ">secret", "+info")
    # The users of a group come from its primary.
    (primary,) = (node for node in group.values() if node.metrics()["simurgh_group_is_primary"])
    primary.client().execute_command("ACL", "SETUSER", "prometheus", "on", ">secret", "+info")
    job = {"job_name": "simurgh", "scrape_interval": "1s", "basic_auth": {"username": "prometheus", "password": "secret"},
           "static_configs": [{"targets": [f"127.0.0.1:{node.http_port}" for node in nodes]}]}
    config, port, client = tmp_path / "prometheus.yml", free_port(), pair[0].client()
    config.write_text(json.dumps({"scrape_configs": [job], "rule_files": [str(SHIPPED / "alerts.yml")]}))
    spawn(PROMETHEUS / "prometheus", f"--config.file={config}", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{port}")

    def has_data(query):
        work(client)
        response = get(port, "/api/v1/query?" + urllib.parse.urlencode({"query": query}))
        assert response.status == 200, (query, response.text)
        assert any(math.isfinite(float(row["value"][1])) for row in json.loads(response.text)["data"]["result"]), query
        return True

    queries = list(shipped_queries())
    assert len(queries) > 40
    for query in queries:
        wait_for(lambda: has_data(query))


def test_clients_can_neither_break_the_page_nor_add_series_without_limit(start):
    node = start("--databases 500 --latency-tracking-info-percentiles '50 50 99'")
    pipeline = node.client().pipeline(transaction=False)
    fail = lambda code: pipeline.eval("return {err=ARGV[1] .. ' text'}", 0, code)
    for code in 'A"B', "A\\", "A}{,=:", "É", "A\x01", "A\\x01":
        fail(code).execute(raise_on_error=False)
    check_with_promtool(node.get("/metrics").text)
    assert node.metrics()['redis_errors_total{err=A\\"B}'] == 1
    for number in range(500):
        fail(f"CODE{number}").select(number).set("key", 1)
    pipeline.execute(raise_on_error=False)
    metrics = node.metrics()
    assert metrics["redis_db_keys{db=other}"] == 500 - 64
    assert sum(key.startswith(("redis_db_keys{", "redis_errors_total")) for key in metrics) == 65 + 1


def test_a_scrape_is_answered_during_an_endless_script(start):
    node = start()
    with node.open_socket(node.port) as runner:
        runner.sendall(b'EVAL "while true do end" 1 key\r\n')
        wait_for(lambda: node.metrics()["simurgh_scrape_complete"] == 0)
        before, after = node.metrics(), node.metrics()
    assert "redis_keyspace_hits_total" not in after and after["redis_connected_clients"] == 1
    assert max(after[key] - before[key] for key in after if key.startswith("simurgh_core_busy")) > 0.1
