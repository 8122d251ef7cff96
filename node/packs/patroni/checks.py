"""The checks of the Patroni hooks. Each returns a one-word verdict and a message for lib.sh."""

import importlib
import os
import re
import sys
from typing import List, Tuple

from cluster import Cluster
from config import DATA, UNIT, Config, Document, Unknown, lookup
from member import Member, NotListening
from risks import Refused, first_that_keeps_slots, require_consumers_confirm, require_spare_standby
from start import describe_start

Result = Tuple[str, str]

MAX_LAG_BYTES = int(os.environ["max_lag_bytes"])
# Exists from the request for a switchover until this member is a replica.
DEMOTING = DATA / "demoting"


def health(member: Member) -> Result:
    """Also prints a line with the versions and one with the cluster's name, before the verdict."""
    code, status = member.get("/leader")
    member.config.remember_environment()
    number = status.get("server_version")
    if number:
        parts = divmod(number, 10000) if number >= 100000 else (number // 10000, number // 100 % 100, number % 100)
        print("versions", ".".join(map(str, parts)), status["patroni"]["version"], version_in_bin_dir())
    scope = lookup(status, "patroni.scope")
    if scope:
        # A comma or a space would separate two sets.
        print("scope", re.sub(r"[^\w.-]", "_", str(scope), flags=re.ASCII)[:200])
    return judge(member, code, status)


def version_in_bin_dir() -> str:
    """This is the Python of the program in bin_dir, and `patroni --version` is too slow for a health check."""
    try:
        return str(importlib.import_module("patroni.version").__version__) if UNIT and os.environ["bin_dir"] else ""
    except ImportError:
        return ""


def judge(member: Member, code: int, status: Document) -> Result:
    if status["state"] != "running":
        # Patroni may restart a replica to make it follow a new leader.
        is_restarting = status["state"] in ("stopping", "starting", "restarting")
        return "restarting" if is_restarting else "critical", f"PostgreSQL is {status['state']}"
    if code == 200:
        return "sole-leader" if lacks_successor(member) else "leader", "leader"
    if status["role"] != "replica":
        return "critical", "PostgreSQL is a primary, but Patroni does not hold the leader lock"
    try:
        receivers = member.sql("SELECT status FROM pg_stat_wal_receiver")
    except Unknown as error:
        # A restart may have begun since Patroni answered.
        return "unreachable", str(error)
    # /replica also answers 200 for a replica that has lost its connection.
    if receivers != ["streaming"]:
        if lookup(status, "tags.nostream") and status.get("replication_state") == "in archive recovery":
            return "replica", "replica, restores from the archive"
        return "behind", "replica that does not stream from the leader"
    if not is_within_lag(member):
        return "behind", f"replica, more than {MAX_LAG_BYTES} bytes behind"
    return "replica", "replica, in sync"


def lacks_successor(member: Member) -> bool:
    """A failed query proves nothing, and must not make the leader unhealthy."""
    try:
        return not (replicas_in_sync(member) and successors(member, Cluster(member)))
    except Unknown:
        return False


def is_within_lag(member: Member) -> bool:
    code, status = member.get(f"/replica?lag={MAX_LAG_BYTES}")
    if not status.get("tags", {}).get("noloadbalance"):
        return code == 200
    # With this tag, /replica always answers 503.
    lags = [peer.get("lag") for peer in member.get("/cluster")[1]["members"] if peer["name"] == member.name]
    return any(isinstance(lag, int) and lag <= MAX_LAG_BYTES for lag in lags)


def ready(member: Member) -> Result:
    cluster = Cluster(member)
    if cluster.status.get("pause"):
        return "wait", "Patroni is paused and would leave PostgreSQL running: run patronictl resume"
    if "scheduled_switchover" in cluster.status:
        return "wait", f"a switchover is scheduled for {cluster.status['scheduled_switchover']['at']}"
    _, status = member.get("/patroni")
    if status["state"] == "running":
        member.require_own_database(status)
    elif not member.lock_file():
        return "stopped", "PostgreSQL does not run"
    if not cluster.leader:
        return "unknown", "the cluster has no running leader"
    require_spare_standby(member, cluster)
    candidates = successors(member, cluster) if cluster.leader == member.name else []
    if candidates:
        first_that_keeps_slots(member, cluster, candidates)
    require_consumers_confirm(member)
    reasons = member.shared_sql("busy", long_transaction_seconds=os.environ["long_transaction_seconds"])
    return ("wait", reasons[0]) if reasons else ("ok", "ready")


def drain(member: Member) -> Result:
    cluster = Cluster(member)
    if cluster.leader == member.name:
        return switch_over(member, cluster)
    if DEMOTING.exists():
        # Patroni can hang if it gets the stop signal while it restarts PostgreSQL as a replica.
        if not any(peer["name"] == member.name for peer in cluster.running):
            return "wait", "the former leader has not restarted as a replica yet"
        verdict, message = judge(member, *member.get("/leader"))
        if verdict != "replica":
            return "wait", f"the former leader does not follow the new one yet: {message}"
        DEMOTING.unlink()
    if member.lock_file() and not cluster.leader:
        return "unknown", "the cluster has no running leader"
    _, status = member.get("/patroni")
    if status["state"] == "running":
        if status["role"] != "replica":
            return "wait", "PostgreSQL is still a primary"
        member.require_own_database(status)
        member.sql("CHECKPOINT")
    elif member.lock_file():
        return "unknown", f"PostgreSQL is {status['state']}"
    return "ok", "not the leader"


def switch_over(member: Member, cluster: Cluster) -> Result:
    candidates = successors(member, cluster)
    if not candidates:
        return "wait", "leader without a replica that is in sync and may be promoted"
    successor = first_that_keeps_slots(member, cluster, candidates)["name"]
    member.sql("CHECKPOINT")
    DEMOTING.touch()
    code, text = member.request("/switchover", {"leader": member.name, "candidate": successor}, timeout=300)
    if cluster.is_standby and code == 412 and "sync_standby" in text:
        # Patroni 3.0 wants a synchronous standby, which a standby cluster never has. This leader takes no writes, and a
        # replica takes the lock when it stops.
        DEMOTING.unlink()
        return "ok", "standby leader, which a replica replaces after the stop"
    # The next call checks the result.
    return "wait", f"switchover to {successor}: {code} {text}"


def replicas_in_sync(member: Member) -> List[str]:
    """The replica that connected last comes first. It already runs the new release, so the role moves only once."""
    return member.sql(f"""
        SELECT application_name FROM pg_stat_replication
        WHERE state = 'streaming' AND {MAX_LAG_BYTES} >=
            CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - replay_lsn
        ORDER BY backend_start DESC""")


def successors(member: Member, cluster: Cluster) -> List[Document]:
    names, peers = replicas_in_sync(member), cluster.status["members"]
    return [peer for name in names for peer in peers if peer["name"] == name and cluster.may_lead(peer)]


def main() -> None:
    name = sys.argv[1]
    try:
        config = Config(os.environ["config_file"], os.environ["options"], for_next_start=name == "start")
        if name == "start":
            print("ok", describe_start(config))
        else:
            print(*{"health": health, "ready": ready, "drain": drain}[name](Member(config)))
    except NotListening as address:
        print("down", address)
    except Refused as refusal:
        print("refuse", *refusal.args)
    except (Unknown, OSError) as error:
        print("unknown", error)


main()
