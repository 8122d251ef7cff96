#!/usr/bin/env python3
"""Tests the alert rules and the dashboard against `rollcall dev` and a real Prometheus.

Usage: check.py BIN_DIR

BIN_DIR holds Rollcall's programs. `prometheus` and `promtool` must be on the PATH.
"""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

MONITORING = Path(__file__).resolve().parents[2] / "coordinator" / "monitoring"
RULES = MONITORING / "alerts.yml"
RULE_TESTS = sorted(MONITORING.glob("alerts*.test.yml"))
DASHBOARD = MONITORING / "grafana.json"

# Only agents that systemd runs report pending updates. The server suite checks that the peers then export these.
PENDING_METRICS = {
    "rollcall_node_left_out_security_updates",
    "rollcall_node_package_lists_timestamp_seconds",
    "rollcall_node_reboot_due",
    "rollcall_node_security_updates",
    "rollcall_node_unclassified_updates",
    "rollcall_node_updates_unknown",
}
GROUP = "hello.default"
GOOD_RELEASE = "demo/hello/1.1.0/20260201000000"
BROKEN_RELEASE = "demo/hello/1.2.0/20260301000000"
DEADLINE_SECONDS = 60
HTTP = build_opener(ProxyHandler({}))


class Failure(Exception):
    """The test has failed."""


def wait_for(find_problems: Callable[[], list[str]]) -> None:
    """Polls until there are no problems. Fails with the last ones at the deadline."""
    deadline = time.monotonic() + DEADLINE_SECONDS
    while True:
        problems = find_problems()
        if not problems:
            return
        if time.monotonic() > deadline:
            raise Failure("\n".join(problems))
        time.sleep(0.5)


def run(command: list[str], stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=DEADLINE_SECONDS, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(command)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


@contextmanager
def server(command: list[str], log: Path, ready: str) -> Iterator[str]:
    """Runs a server. Waits until its output matches `ready`, and yields the pattern's first group."""
    with log.open("w") as output:
        # In a session of its own, it gets one signal on Ctrl-C. A second one would cut its shutdown short.
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
        )

    def not_ready() -> list[str]:
        text = log.read_text()
        if process.poll() is not None:
            raise Failure(f"{command[0]} exited with {process.returncode}:\n{text[-2000:]}")
        return [] if re.search(ready, text) else [f"{command[0]} is not ready:\n{text[-2000:]}"]

    try:
        wait_for(not_ready)
        yield re.findall(ready, log.read_text())[0]
    finally:
        process.terminate()
        try:
            process.wait(DEADLINE_SECONDS)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


class Cluster:
    """A cluster that `rollcall dev` runs. It is open until `use_revoked_key`."""

    def __init__(self, stack: ExitStack, programs: Path, folder: Path) -> None:
        self.program = str(programs / "rollcall")
        self.folder = folder / "dev"
        command = [self.program, "dev", "--open", "-o", "json", "--nodes", "2", "--data-dir", str(self.folder)]
        report = json.loads(stack.enter_context(server(command, folder / "dev.log", r'(\{"endpoints":.*)\n')))
        self.endpoints = ",".join(report["endpoints"])

    def call(self, *arguments: str, stdin: str = "") -> str:
        return run([self.program, "--endpoints", self.endpoints, *arguments], stdin)

    def call_as_admin(self, *arguments: str) -> str:
        return run([self.program, f"--local={self.folder / 'data' / 'peer-1'}", *arguments])

    def http_addresses(self, kind: str) -> list[str]:
        configs = sorted((self.folder / "config").glob(f"{kind}-*.toml"))
        return [re.findall(r'(?m)^http = "(.+)"$', config.read_text())[0] for config in configs]

    def set_policy(self, key: str, value: str) -> None:
        file = self.folder / "hello.toml"
        file.write_text(re.sub(rf"(?m)^{key} = .*$", f'{key} = "{value}"', file.read_text()))
        self.call("group", "apply", "-f", str(file))

    def add_failing_receiver(self, stack: ExitStack) -> None:
        # A port that is bound, but does not listen, refuses every connection.
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}/hook\n"
        self.call("notify", "add", "ops", "--out", str(self.folder / "ops.secret"), stdin=url)

    def roll_good_release(self) -> None:
        self.set_policy("min_healthy_time", "1s")
        self.call("rollout", "start", GROUP, "--to", GOOD_RELEASE, "--watch", "--fail-on-pause")

    def roll_broken_release(self) -> None:
        self.set_policy("healthy_deadline", "3s")
        self.call("rollout", "start", GROUP, "--to", BROKEN_RELEASE)

    def run_schedule(self) -> None:
        """Ends one occurrence, and keeps a second one waiting. The schedule selects no machine, so it patches none."""
        start = time.strftime("%H:%M", time.gmtime(time.time() + 12 * 3600))
        window = ["--start", start, "--length", "1h", "--time-zone", "UTC"]
        self.call("schedule", "set", "nightly", *window, "--nodes", "none", "--yes")
        self.call("schedule", "start", "nightly")
        wait_for(lambda: [] if "complete" in self.call("schedule", "list") else ["the occurrence has not ended"])
        self.call("freeze", "create", "--until", "2h")
        self.call("schedule", "start", "nightly")

    def use_revoked_key(self) -> None:
        """Makes the peers export the metrics of the CA and of refusals. Until `--finish`, scrapes need no key."""
        key, ca = self.folder / "revoked.key", self.folder / "ca.pem"
        self.call_as_admin("cluster", "secure", "--admin", "ann")
        ca.write_text(self.call_as_admin("cluster", "ca"))
        self.call_as_admin("key", "create", "old", "--role", "viewer", "--out", str(key))
        self.call_as_admin("key", "revoke", "old")

        def not_refused() -> list[str]:
            try:
                self.call("--ca", str(ca), "--key", str(key), "whoami")
            except Failure as failure:
                return [] if "key_revoked" in str(failure) else [str(failure)]
            return ["the revoked key still works"]

        wait_for(not_refused)


class Prometheus:
    """A Prometheus that scrapes the cluster and evaluates the rules every second."""

    def __init__(self, stack: ExitStack, cluster: Cluster, folder: Path) -> None:
        jobs = {"peers": cluster.http_addresses("peer"), "agents": cluster.http_addresses("node")}
        self.target_count = sum(len(targets) for targets in jobs.values())
        self.started = time.time()
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": job, "static_configs": [{"targets": jobs[job]}]} for job in jobs],
        }
        (folder / "prometheus.yml").write_text(json.dumps(config))
        command = [
            "prometheus",
            f"--config.file={folder / 'prometheus.yml'}",
            f"--storage.tsdb.path={folder / 'tsdb'}",
            "--web.listen-address=127.0.0.1:0",
        ]
        ready = r'(?s)\A(?=.*Server is ready).*"Listening on"[^\n]* address=(127\.0\.0\.1:\d+)\s'
        self.address = stack.enter_context(server(command, folder / "prometheus.log", ready))

    def get(self, path: str, parameters: dict[str, str] | None = None) -> Any:
        url = f"http://{self.address}/api/v1/{path}?{urlencode(parameters or {})}"
        try:
            with HTTP.open(url, timeout=DEADLINE_SECONDS) as response:
                return json.load(response)["data"]
        except HTTPError as error:
            raise Failure(f"{path} {parameters}: {error.read().decode()}") from error

    def series(self, query: str, instant: bool = True) -> list[dict[str, str]]:
        """Returns the labels of each series that has a number, now or since the start."""
        if instant:
            found = self.get("query", {"query": query})["result"]
            return [each["metric"] for each in found if each["value"][1] != "NaN"]
        span = {"start": str(self.started), "end": str(time.time()), "step": "1"}
        found = self.get("query_range", {"query": query, **span})["result"]
        return [each["metric"] for each in found if any(value != "NaN" for _, value in each["values"])]

    def rules(self) -> list[dict[str, Any]]:
        return [rule for group in self.get("rules")["groups"] for rule in group["rules"]]

    def unscraped_targets(self) -> list[str]:
        count = len(self.series("up == 1"))
        return [] if count == self.target_count else [f"{count} of {self.target_count} targets are up"]


def check_rule_files() -> None:
    run(["promtool", "check", "rules", str(RULES)])
    run(["promtool", "test", "rules", *map(str, RULE_TESTS)])
    tests = "".join(file.read_text() for file in RULE_TESTS)
    for name in re.findall(r"- alert: (\w+)", RULES.read_text()):
        if not re.search(rf"alertname: {name}\s+eval_time: \w+\s+exp_alerts:\s+- ", tests):
            raise Failure(f"{name} has no test in which it fires")
        if not re.search(rf"alertname: {name}, eval_time: \w+, exp_alerts: \[\]", tests):
            raise Failure(f"{name} has no test in which it does not fire")


def unknown_metrics(prometheus: Prometheus, query: str) -> list[str]:
    """Returns the metrics that the query names, and that no program has exported."""
    unquoted = re.sub(r'"[^"]*"', " ", query)
    without_labels = re.sub(r"\{[^}]*\}|\[[^]]*\]|\b(by|without|on|ignoring|group_left) *\([^)]*\)", " ", unquoted)
    names = set(re.findall(r"\b[A-Za-z_]\w*\b(?! *\()", without_labels)) - {"and", "or", "unless", "bool"}
    return sorted(names - set(prometheus.get("label/__name__/values")) - PENDING_METRICS)


def rule_problems(prometheus: Prometheus) -> Iterator[str]:
    for rule in prometheus.rules():
        name = rule["name"]
        if rule["health"] != "ok":
            yield f"rule {name}: its health is {rule['health']} {rule.get('lastError', '')}"
        if "severity" not in rule["labels"] or not {"summary", "description"} <= set(rule["annotations"]):
            yield f"rule {name}: it needs a severity, a summary and a description"
        if rule["labels"].get("severity") == "critical" and rule["state"] == "firing":
            yield f"rule {name}: it fires although all peers run"
        for metric in unknown_metrics(prometheus, rule["query"]):
            yield f"rule {name}: no program exports {metric}"


def missing_pause_alert(prometheus: Prometheus) -> list[str]:
    found = prometheus.series(f'ALERTS{{alertname="RollcallRolloutPaused", job="peers", group="{GROUP}"}}')
    return [] if len(found) == 1 else [f"expected one pending or firing RollcallRolloutPaused, found {found}"]


def panels_of(parent: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yields all panels, also those in collapsed rows."""
    for panel in parent.get("panels", []):
        yield panel
        yield from panels_of(panel)


def dashboard_problems(prometheus: Prometheus) -> Iterator[str]:
    dashboard = json.loads(DASHBOARD.read_text())
    values = {"__rate_interval": "1m"}

    def expand(query: str) -> str:
        return re.sub(r"\$(\w+)", lambda match: values.get(match[1], match[0]), query)

    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "datasource":
            continue
        parts = re.fullmatch(r"label_values\((.+), (\w+)\)", expand(variable["query"]))
        found = parts and prometheus.get(f"label/{parts[2]}/values", {"match[]": parts[1]})
        if not found:
            yield f"variable {variable['name']}: no values for {variable['query']}"
            return
        values[variable["name"]] = variable.get("allValue", found[0])

    for panel in panels_of(dashboard):
        for target in panel.get("targets", []):
            query = expand(target["expr"])
            series = prometheus.series(query, instant=target.get("instant", False))
            if not series:
                yield f"panel {panel['title']}: no series for {query}"
            for metric in unknown_metrics(prometheus, query):
                yield f"panel {panel['title']}: no program exports {metric}"
            for label in re.findall(r"\{\{(\w+)\}\}", target.get("legendFormat", "")):
                if any(label not in labels for labels in series):
                    yield f"panel {panel['title']}: its legend names the missing label {label}"


def check(programs: Path) -> None:
    check_rule_files()
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rollcall-")))
        for name in list(os.environ):
            if name.startswith("ROLLCALL_") or name.lower().endswith("_proxy"):
                del os.environ[name]
        os.environ["XDG_CONFIG_HOME"] = str(folder / "config")

        cluster = Cluster(stack, programs, folder)
        prometheus = Prometheus(stack, cluster, folder)
        cluster.add_failing_receiver(stack)
        cluster.roll_good_release()
        wait_for(prometheus.unscraped_targets)
        cluster.roll_broken_release()
        wait_for(lambda: missing_pause_alert(prometheus))
        cluster.run_schedule()
        cluster.use_revoked_key()

        def problems() -> list[str]:
            expected = ['rollcall_refused_calls_total{reason="key_revoked"}', "rollcall_receiver_failing == 1"]
            absent = [f"no series for {query}" for query in expected if not prometheus.series(query)]
            alerts = prometheus.series('ALERTS{alertname=~"RollcallOccurrence.+"}')
            false_alerts = [f"a frozen schedule raises {alert}" for alert in alerts]
            return [*absent, *false_alerts, *rule_problems(prometheus), *dashboard_problems(prometheus)]

        wait_for(problems)


def main() -> int:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    # Stop the servers on SIGTERM and SIGHUP too.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        check(Path(sys.argv[1]).resolve())
    except (Failure, OSError, subprocess.TimeoutExpired) as failure:
        print(f"failed:\n{failure}", file=sys.stderr)
        return 1
    print("The alert rules and the dashboard work.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
