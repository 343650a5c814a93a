"""Runs tidegate with typical workloads, so that an instrumented binary records a profile.

The compiler optimises code for size if it never runs here. So each frequent task of the agent needs a workload.
The logs, metrics and alerts differ from those of the benchmarks, because the same input would overstate the gain.
Only the cluster simulator is the same.
"""

import argparse
import gzip
import itertools
import json
import os
import random
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
LOGS = [
    REPOSITORY / "crates/simulated/tests/suite/console/26.1-stop-times-out.json.gz",
    REPOSITORY / "crates/simulated/tests/suite/console/26.1-truncation.json.gz",
]
METRIC_PAGES = [
    (REPOSITORY / "crates/sources/kurrentdb/tests/fixtures/metrics/v24.10-leader.prom").read_text(),
    (REPOSITORY / "tests/agent/suite/node_exporter.prom").read_text(),
]
# An instrumented build needs less than a minute for each workload.
TIMEOUT_SECONDS = 300
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))

SINKS = {
    "webhook": "url = '{url}/webhook'\nsecret = 'whsec_dGhlIHNlY3JldCBvZiB0aGUgdHJhaW5pbmcgcnVucw=='",
    "otlp": "endpoint = '{url}'",
    "cloudwatch-logs": "endpoint = '{url}'\n{aws}\ngroup_name = 'training'",
    "cloudwatch-metrics": "endpoint = '{url}'\n{aws}\nnamespace = 'Training'",
}
# An explicit region and keys stop the AWS SDK from querying instance metadata.
AWS = "region = 'eu-west-1'\naccess_key_id = 'training'\nsecret_access_key = 'training'"


def run(*command: str | Path) -> None:
    """Runs a command, and prints its errors only if it fails."""
    variables = {"PATH": os.environ["PATH"]}
    result = subprocess.run(command, env=variables, capture_output=True, timeout=TIMEOUT_SECONDS, check=False)
    if result.returncode != 0:
        sys.exit(f"{result.stderr.decode()}train.py: {command[0]} exited with code {result.returncode}")


def randomise_values(page: str) -> bytes:
    """Changes the integer values on a page of metrics."""
    return re.sub(r"(?m)(?<=\} )\d+\b", lambda value: str(int(value[0]) + random.randrange(9)), page).encode()


class Services(BaseHTTPRequestHandler):
    """Serves metrics at /PAGE_NUMBER, and accepts each request of a sink."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.respond("text/plain; version=0.0.4", randomise_values(METRIC_PAGES[int(self.path[1:])]))

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        content_type = self.headers["content-type"]
        empty_bodies = {"application/cbor": b"\xa0", "application/x-amz-json-1.1": b"{}"}
        self.respond(content_type, empty_bodies.get(content_type, b""))

    def respond(self, content_type: str, body: bytes) -> None:
        self.send_response_only(200)
        self.send_header("content-type", content_type)
        self.send_header("content-length", str(len(body)))
        # The CloudWatch sinks require these.
        self.send_header("x-amzn-requestid", "1")
        self.send_header("smithy-protocol", "rpc-v2-cbor")
        self.end_headers()
        self.wfile.write(body)

    def handle(self) -> None:
        # An agent that stops closes its connections at any time.
        with suppress(ConnectionError, ssl.SSLError):
            super().handle()


class Agent:
    """A running agent."""

    def __init__(self, process: subprocess.Popen[bytes], url: str) -> None:
        self.process = process
        self.url = url

    def request(self, path: str, body: object = None) -> str:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"content-type": "application/json"})
        with HTTP.open(request, timeout=TIMEOUT_SECONDS) as response:
            return str(response.read().decode())

    def count_deliveries(self, integration: str) -> int:
        series = f'tidegate_integration_delivered_total{{integration="{integration}"}} '
        lines = self.request("/metrics").splitlines()
        return sum(int(line.removeprefix(series)) for line in lines if line.startswith(series))

    def wait_for_start(self) -> None:
        self.wait_until(lambda: bool(self.request("/health/ready")), "the agent is not ready")

    def wait_for_deliveries(self, integration: str, count: int) -> None:
        error = f"the integration {integration} has not delivered {count} events"
        self.wait_until(lambda: self.count_deliveries(integration) >= count, error)

    def wait_until(self, is_done: Callable[[], bool], error: str) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                sys.exit(f"train.py: the agent exited with code {self.process.returncode}")
            with suppress(OSError):
                if is_done():
                    return
            time.sleep(0.5)
        sys.exit(f"train.py: {error}")

    def stop(self) -> None:
        """Stops the agent with SIGTERM, because a killed process writes no profile."""
        self.process.terminate()
        if self.process.wait(TIMEOUT_SECONDS) != 0:
            sys.exit(f"train.py: the agent exited with code {self.process.returncode}")


class Training:
    """The binary, with a directory and the services for its workloads."""

    def __init__(self, program: Path, directory: Path, is_quick: bool) -> None:
        self.program = program
        self.is_quick = is_quick
        self.directory = directory
        key, self.certificate = directory / "key.pem", directory / "certificate.pem"
        options = "req -x509 -newkey ed25519 -nodes -subj /CN=training -addext subjectAltName=IP:127.0.0.1"
        files: list[str | Path] = ["-keyout", key, "-out", self.certificate]
        run("openssl", *options.split(), "-addext", "basicConstraints=CA:FALSE", *files)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, key)
        self.url = self.serve()

    def scale(self, events: int) -> int:
        return events // 25 if self.is_quick else events

    def serve(self) -> str:
        """Starts a server, and returns its URL."""
        server = ThreadingHTTPServer(("127.0.0.1", 0), Services)
        server.socket = self.tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"https://127.0.0.1:{server.server_port}"

    def integration(self, name: str, sink: str, source: str) -> str:
        settings = SINKS[sink].format(url=self.url, aws=AWS)
        return f"[[integration]]\nname = '{name}'\nsink = '{sink}'\nsource = '{source}'\n{settings}\n"

    @contextmanager
    def agent(self, config: str) -> Iterator[Agent]:
        """Runs an agent with an empty state. Prints its log if the workload fails."""
        # A bound socket that does not listen keeps the port for the agent.
        reserved = socket.socket()
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        directory = Path(tempfile.mkdtemp(dir=self.directory))
        (directory / "tidegate.toml").write_text(f"state_dir = 'state'\n[status]\nlisten = '{address}'\n{config}")
        # The agent must not use the proxy or the credentials of this machine.
        variables = {"SSL_CERT_FILE": str(self.certificate)}
        with (directory / "log").open("w") as log:
            command = [str(self.program), "run", "--config", "tidegate.toml"]
            process = subprocess.Popen(command, cwd=directory, env=variables, stdout=log, stderr=log)
        agent = Agent(process, f"http://{address}")
        try:
            with reserved:
                agent.wait_for_start()
            yield agent
            agent.stop()
        except BaseException:
            process.kill()
            process.wait()
            print((directory / "log").read_text()[-5000:], file=sys.stderr)
            raise


def forward_logs(training: Training) -> None:
    recorded = [line for log in LOGS for line in gzip.decompress(log.read_bytes()).splitlines(keepends=True)]
    events = [line for line in recorded if line.startswith(b'{"@t"')]
    path = training.directory / "log.json"
    source = f"[[source]]\ntype = 'tail'\ncluster = 'orders'\nnode = 'db1:2113'\npath = '{path}'\nfrom = 'beginning'\n"
    rule = "[[rule]]\nname = 'elections'\nlog = '(?i)election \\w+ failed'\n"
    for sink, lines, rules in [("webhook", 300_000, ""), ("otlp", 100_000, rule), ("cloudwatch-logs", 50_000, "")]:
        path.write_bytes(b"".join(itertools.islice(itertools.cycle(events), training.scale(lines))))
        with training.agent(source + training.integration("logs", sink, "logs") + rules) as agent:
            agent.wait_for_deliveries("logs", training.scale(lines))


def forward_metrics(training: Training) -> None:
    targets = [f"{training.serve()}/{number % len(METRIC_PAGES)}" for number in range(100)]
    source = f"[[source]]\ntype = 'prometheus'\ncluster = 'orders'\ninterval = '1s'\ntargets = {targets}\n"
    rule = "[[rule]]\nname = 'load'\nmetric = 'node_load1'\nopen = { above = 100 }\n"
    for sink, samples in [("otlp", 1_000_000), ("cloudwatch-metrics", 200_000)]:
        with training.agent(source + training.integration("metrics", sink, "metrics") + rule) as agent:
            agent.wait_for_deliveries("metrics", training.scale(samples))


def deliver_alerts(training: Training) -> None:
    def alert(number: int) -> dict[str, object]:
        name, severity = [("PodRestarts", "warning"), ("HighLatency", "critical"), ("QueueGrows", "info")][number % 3]
        labels = {"alertname": name, "severity": severity, "namespace": f"team-{number % 40}", "pod": f"api-{number}"}
        return {"labels": labels, "annotations": {"summary": f"{name} in pod api-{number}"}}

    def post(agent: Agent, **fields: str) -> None:
        for first in range(0, count, 50):
            agent.request("/api/v2/alerts", [alert(number) | fields for number in range(first, first + 50)])

    count = training.scale(5_000)
    single = training.integration("single", "webhook", "issues")
    grouped = training.integration("grouped", "webhook", "issues") + "group_by = ['namespace']\ngroup_wait = '1s'\n"
    with training.agent("[[source]]\ntype = 'alertmanager'\n" + single + grouped) as agent:
        # Prometheus repeats the alerts that still fire.
        for _ in range(5):
            post(agent)
        agent.wait_for_deliveries("single", count)
        agent.wait_for_deliveries("grouped", 40)
        for path in ["/", "/?q=latency", "/mutes", "/clusters", "/api/v1/issues"] * 5:
            agent.request(path)
        post(agent, endsAt=time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()))
        agent.wait_for_deliveries("single", 2 * count)
        agent.request("/?view=closed")


def monitor_cluster(training: Training) -> None:
    scenarios = ["cluster-unavailable", "overview", "subscription-stalled", "consumer-lagging"]
    for scenario in scenarios[:1] if training.is_quick else scenarios:
        run(training.program, "simulate", scenario, "--speed", "120")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the path of tidegate")
    parser.add_argument("--quick", action="store_true", help="send few events, to check that the workloads still run")
    arguments = parser.parse_args()
    random.seed(1)
    # Unlike the default action, an exception stops the agent and deletes the directory.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as directory:
        training = Training(arguments.program.resolve(), Path(directory), arguments.quick)
        for workload in [forward_logs, forward_metrics, deliver_alerts, monitor_cluster]:
            print(f"training: {workload.__name__}", flush=True)
            workload(training)


if __name__ == "__main__":
    main()
