"""The checks of the Patroni hooks. Each returns a one-word verdict and a message for lib.sh."""

import os
import sys
from pathlib import Path
from typing import Optional, Tuple

from member import Document, Member, NotListening, Unknown

Result = Tuple[str, str]

MAX_LAG_BYTES = int(os.environ["max_lag_bytes"])
# Exists from the request for a switchover until this member is a replica.
DEMOTING = Path(os.environ["ROLLCALL_DATA_DIR"], "demoting")


def data_dir(member: Member) -> Result:
    return "ok", member.data_dir


def health(member: Member) -> Result:
    code, status = member.get("/leader")
    if status["state"] != "running":
        # Patroni may restart a replica to make it follow a new leader.
        is_restarting = status["state"] in ("stopping", "starting", "restarting")
        # In a switchover, the old leader stays stopped while the new one takes the lock.
        is_demoting = status["state"] == "stopped" and DEMOTING.exists()
        return "restarting" if is_restarting or is_demoting else "critical", f"PostgreSQL is {status['state']}"
    if code == 200:
        return "leader", "leader"
    if status["role"] != "replica":
        return "critical", "PostgreSQL is a primary, but Patroni does not hold the leader lock"
    try:
        receivers = member.sql("SELECT status FROM pg_stat_wal_receiver")
    except Unknown as error:
        # A restart may have begun since Patroni answered.
        return "unreachable", str(error)
    # /replica also answers 200 for a replica that has lost its connection.
    if receivers != ["streaming"]:
        return "behind", "replica that does not stream from the leader"
    if not is_within_lag(member):
        return "behind", f"replica, more than {MAX_LAG_BYTES} bytes behind"
    return "replica", "replica, in sync"


def is_within_lag(member: Member) -> bool:
    code, status = member.get(f"/replica?lag={MAX_LAG_BYTES}")
    if not status.get("tags", {}).get("noloadbalance"):
        return code == 200
    # With this tag, /replica always answers 503.
    lags = [peer.get("lag") for peer in member.get("/cluster")[1]["members"] if peer["name"] == member.name]
    return any(isinstance(lag, int) and lag <= MAX_LAG_BYTES for lag in lags)


def ready(member: Member) -> Result:
    _, cluster = member.get("/cluster")
    if cluster.get("pause"):
        return "wait", "Patroni is paused and would leave PostgreSQL running: run patronictl resume"
    if "scheduled_switchover" in cluster:
        return "wait", f"a switchover is scheduled for {cluster['scheduled_switchover']['at']}"
    if not member.lock_file():
        return "ok", "PostgreSQL does not run"
    if not running_leader(cluster):
        return "unknown", "the cluster has no running leader"
    _, config = member.get("/config")
    others = [peer for peer in cluster["members"] if peer["name"] != member.name and is_running(peer)]
    if is_on(config.get("synchronous_mode")) and is_on(config.get("synchronous_mode_strict")) and len(others) < 2:
        return "unknown", "synchronous_mode_strict would block all writes without this member"
    query = (Path(__file__).parent / "common/postgresql-busy.sql").read_text()
    reasons = member.sql(query.replace(":long_transaction_seconds", str(int(os.environ["long_transaction_seconds"]))))
    return ("wait", reasons[0]) if reasons else ("ok", "ready")


def drain(member: Member) -> Result:
    _, cluster = member.get("/cluster")
    if running_leader(cluster) == member.name:
        successor = choose_successor(member, cluster)
        if not successor:
            return "wait", "leader without a replica that is in sync and may be promoted"
        member.sql("CHECKPOINT")
        DEMOTING.touch()
        code, text = member.request("/switchover", {"leader": member.name, "candidate": successor}, timeout=300)
        # The next call checks the result.
        return "wait", f"switchover to {successor}: {code} {text}"
    if DEMOTING.exists():
        # Patroni can hang if it gets the stop signal while it restarts PostgreSQL as a replica.
        if not any(peer["name"] == member.name and is_running(peer) for peer in cluster["members"]):
            return "wait", "the former leader has not restarted as a replica yet"
        verdict, message = health(member)
        if verdict != "replica":
            return "wait", f"the former leader does not follow the new one yet: {message}"
        DEMOTING.unlink()
    if member.lock_file() and not running_leader(cluster):
        return "unknown", "the cluster has no running leader"
    _, status = member.get("/patroni")
    if status["state"] == "running":
        if status["role"] != "replica":
            return "wait", "PostgreSQL is still a primary"
        member.sql("CHECKPOINT")
    elif member.lock_file():
        return "unknown", f"PostgreSQL is {status['state']}"
    return "ok", "not the leader"


def choose_successor(member: Member, cluster: Document) -> Optional[str]:
    """Prefers the replica that connected last. It already runs the new release, so the role moves only once."""
    in_sync = member.sql(f"""
        SELECT application_name FROM pg_stat_replication
        WHERE state = 'streaming' AND {MAX_LAG_BYTES} >=
            CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - replay_lsn
        ORDER BY backend_start DESC""")
    is_synchronous = is_on(member.get("/config")[1].get("synchronous_mode"))
    allowed = [
        peer["name"]
        for peer in cluster["members"]
        if not peer.get("tags", {}).get("nofailover")
        and peer.get("tags", {}).get("failover_priority") != 0
        and (not is_synchronous or peer["role"] in ("sync_standby", "quorum_standby"))
    ]
    return next((name for name in in_sync if name in allowed), None)


def running_leader(cluster: Document) -> Optional[str]:
    leaders = (peer for peer in cluster["members"] if peer["role"] in ("leader", "standby_leader"))
    return next((peer["name"] for peer in leaders if is_running(peer)), None)


def is_running(peer: Document) -> bool:
    return peer["state"] in ("running", "streaming")


def is_on(value: object) -> bool:
    return str(value).lower() in ("true", "on", "yes", "1", "quorum")


def main() -> None:
    check = {"data_dir": data_dir, "health": health, "ready": ready, "drain": drain}[sys.argv[1]]
    try:
        print(*check(Member(os.environ["config_file"], os.environ["options"])))
    except NotListening as address:
        print("down", address)
    except (Unknown, OSError) as error:
        print("unknown", error)


main()
