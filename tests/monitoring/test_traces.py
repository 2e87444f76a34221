"""Sampled stages of requests, their export to a collector, and JSON logs."""
import base64
import concurrent.futures
import datetime
import http.server
import json
import threading
import time

import pytest
from google.protobuf import json_format
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span
from pykit import wait_for

OFTEN = "--trace-samples-per-second 500"


def stage(node, name, part="sum"):
    return node.metrics()[f"simurgh_request_stage_seconds_{part}{{stage={name}}}"]


def test_time_is_charged_to_the_stage_that_took_it(start):
    node = start(f"{OFTEN} --appendfsync always")
    client = node.client()
    wait_for(lambda: client.execute_command("DEBUG", "SLEEP", "0.02") and stage(node, "execute") > 0.019)
    wait_for(lambda: all(stage(node, name) > 0 for name in ["receive", "parse", "send"]))
    assert stage(node, "persist") == 0
    wait_for(lambda: client.incr("counter") and stage(node, "persist") > 0)
    assert node.metrics()["simurgh_aof_sync_seconds_count"] >= int(client.get("counter"))


def test_waits_for_a_key_are_not_sampled_and_sampling_can_be_off(start):
    waiting, off = start(OFTEN), start("--trace-samples-per-second 0")
    with waiting.open_socket(waiting.port) as connection:
        for _ in range(30):
            connection.sendall(b"BLPOP none 0.05\r\n")
            assert connection.recv(100) == b"*-1\r\n" and off.client().ping()
    assert stage(waiting, "execute", "count") == stage(off, "execute", "count") == 0


def test_sampled_connections_get_every_reply(start):
    node, done = start(OFTEN), threading.Event()
    large = "v" * 300_000

    def work(name):
        client, count = node.client(), 0
        while not done.is_set():
            count += 1
            pipeline = client.pipeline(transaction=count % 2)
            pipeline.incr(name).eval("for i = 1, 200000 do end", 1, "shared").get("shared").echo(large).blpop("none", 0.001)
            assert pipeline.execute() == [count, None, None, large, None]
            assert client.get("shared") is None

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, name) for name in "abcd"]
        try:
            wait_for(lambda: stage(node, "queue") > 0 and stage(node, "send", "count") > 50)
        finally:
            done.set()
            [worker.result() for worker in workers]


@pytest.fixture
def collector():
    class Receiver(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            server.posts.append((self.path, self.headers["Content-Type"], body))
            self.send_response(server.status)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Receiver) as server:
        server.posts, server.status, server.option = [], 200, f"--otlp-endpoint http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        yield server
        server.shutdown()


def test_a_collector_gets_a_span_for_each_stage_and_no_data(start, collector):
    client = start(f"{OFTEN} {collector.option} --http-port 0").client(db=2)
    path, kind, body = wait_for(lambda: client.set("private", "private") and [post for post in collector.posts if '"SET"' in post[2]])[0]
    assert (path, kind) == ("/v1/traces", "application/json") and "private" not in body
    spans = json.loads(body)["resourceSpans"][0]["scopeSpans"][0]["spans"]
    root = next(span for span in spans if span["name"] == "SET")
    children = [span for span in spans if (span["traceId"], span.get("parentSpanId")) == (root["traceId"], root["spanId"])]
    assert {span["name"] for span in children} >= {"receive", "parse", "execute", "send"}
    assert (len(root["traceId"]), len(root["spanId"])) == (32, 16)
    assert {"key": "db.namespace", "value": {"stringValue": "2"}} in root["attributes"]
    assert children[-1]["endTimeUnixNano"] == root["endTimeUnixNano"]
    assert int(root["startTimeUnixNano"]) / 1e9 == pytest.approx(time.time(), abs=120)


def parse_as_a_collector(body):
    """OTLP's JSON is that of protobuf, except that ids are in hex. Unknown fields and wrong types raise an error."""
    def with_base64_ids(fields):
        ids = fields.keys() & {"traceId", "spanId", "parentSpanId"}
        return fields | {name: base64.b64encode(bytes.fromhex(fields[name])).decode() for name in ids}

    return json_format.ParseDict(json.loads(body, object_hook=with_base64_ids), ExportTraceServiceRequest())


def test_the_official_protobuf_classes_take_every_export(start, collector):
    client = start(f"{OFTEN} {collector.option}").client()
    has = lambda name: any(f'"{name}"' in body for *_, body in collector.posts)
    wait_for(lambda: client.config_get("port") and has("CONFIG GET"))
    wait_for(lambda: client.pipeline(transaction=False).set("a", 1).get("a").execute() and has("PIPELINE"))
    spans = []
    for *_, body in list(collector.posts):
        (resource,) = parse_as_a_collector(body).resource_spans
        assert {entry.key: entry.value.string_value for entry in resource.resource.attributes}["service.name"] == "simurgh"
        spans += resource.scope_spans[0].spans
    roots = {(span.trace_id, span.span_id): span for span in spans if not span.parent_span_id}
    for span in spans:
        root = roots[span.trace_id, span.parent_span_id or span.span_id]
        assert (len(span.trace_id), len(span.span_id)) == (16, 8)
        assert span.kind == (Span.SPAN_KIND_INTERNAL if span.parent_span_id else Span.SPAN_KIND_SERVER)
        assert 0 < root.start_time_unix_nano <= span.start_time_unix_nano <= span.end_time_unix_nano <= root.end_time_unix_nano
    batch = next(span for span in spans if span.name == "PIPELINE")
    assert {entry.key: entry.value.int_value for entry in batch.attributes}["db.operation.batch.size"] >= 2


def test_a_failing_collector_is_reported_once_and_used_again(start, collector):
    collector.status = 503
    node = start(f"{OFTEN} {collector.option}")
    client = node.client()
    wait_for(lambda: client.ping() and len(collector.posts) >= 2)
    collector.status = 200
    wait_for(lambda: client.ping() and "traces are exported" in node.output())
    assert node.output().count("cannot export traces") == 1 and node.metrics()["simurgh_traces_dropped_total"] > 0


def test_a_malformed_endpoint_stops_the_start(start, collector):
    address = f"127.0.0.1:{collector.server_port}"
    for url in address, f"https://{address}", f"http://user:secret@{address}", f"'http://{address}/a b'", "http://127.0.0.1:port":
        node = start(f"--otlp-endpoint {url}")
        assert node.process.wait(60) == 1 and "http://HOST:PORT" in node.output() and "secret" not in node.output()


def test_every_line_of_a_json_log_is_an_object(start):
    node = start("--log-format json --loglevel debug")
    node.client().eval("redis.log(redis.LOG_WARNING, ARGV[1])", 0, b'a "quoted"\nline \xff')
    node.client().save()
    failed = start(f"--log-format json --port {node.port}")
    node.process.terminate()
    assert (node.process.wait(60), failed.process.wait(60)) == (0, 1)
    lines = [json.loads(line) for line in (node.output() + failed.output()).splitlines()]
    assert all(datetime.datetime.fromisoformat(line["timestamp"]) for line in lines)
    assert any(line["level"] == "WARN" and "quoted" in line["fields"]["message"] for line in lines)
    assert lines[-1]["level"] == "ERROR" and str(node.port) in lines[-1]["fields"]["message"]
