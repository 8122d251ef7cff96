"""Usage: client.py IP:PORT,... CA_FILE GROUP, with the key in ROLLCALL_KEY."""

from __future__ import annotations

import os
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import grpc
from rollcall.v1 import (
    rollout_pb2,
    rollout_pb2_grpc,
    task_pb2,
    task_pb2_grpc,
    upgrade_pb2,
    upgrade_pb2_grpc,
)

T = TypeVar("T")


def connect(peers: str, ca_file: str) -> grpc.Channel:
    credentials = grpc.composite_channel_credentials(
        grpc.ssl_channel_credentials(Path(ca_file).read_bytes()),
        grpc.access_token_call_credentials(os.environ["ROLLCALL_KEY"]),
    )
    options: list[tuple[str, str | int]] = [
        ("grpc.ssl_target_name_override", "server.rollcall"),
        ("grpc.lb_policy_name", "round_robin"),
        # A watch notices a frozen peer only by unanswered pings.
        ("grpc.keepalive_time_ms", 5000),
        ("grpc.keepalive_timeout_ms", 5000),
        ("grpc.http2.ping_timeout_ms", 5000),
        ("grpc.http2.max_pings_without_data", 0),
    ]
    return grpc.secure_channel(f"ipv4:{peers}", credentials, options)


def retried(call: Callable[[], T]) -> T:
    """A write keeps its request id, so it takes effect only once."""
    for _ in range(120):
        try:
            return call()
        except grpc.RpcError as error:
            if error.code().name not in ("UNAVAILABLE", "UNKNOWN"):
                raise
            time.sleep(1)
    return call()


def watch(channel: grpc.Channel, rollout_id: str) -> None:
    request = rollout_pb2.WatchRolloutRequest(rollout_id=rollout_id)
    for change in rollout_pb2_grpc.RolloutServiceStub(channel).Watch(request):
        rollout = change.rollout
        if rollout.status == rollout_pb2.ROLLOUT_STATUS_SUCCEEDED:
            print(rollout.kind, rollout_id, "succeeded")
            return
        if rollout.ended_why or rollout.pause_causes or rollout.waiting_on.blocked:
            break
    sys.exit(f"{rollout_id} has not succeeded; see `rollcall explain {rollout_id}`")


def upgrade(channel: grpc.Channel, group: str) -> None:
    upgrades = upgrade_pb2_grpc.UpgradeServiceStub(channel)
    request = upgrade_pb2.UpgradeRequest(group=group)
    plan = retried(lambda: list(upgrades.Plan(request, timeout=1200)))[-1].plan
    print(group, plan.summary, upgrade_pb2.UpgradeVerdict.Name(plan.verdict))
    rollout_id = plan.rollout.active_rollout_id
    if plan.plan_id:
        start = upgrade_pb2.StartUpgradeRequest(upgrade=request, plan_id=plan.plan_id)
        start.options.request_id = str(uuid.uuid4())
        started = retried(lambda: upgrades.Start(start, timeout=180))
        rollout_id = started.rollout.rollout_id
    if rollout_id:
        retried(lambda: watch(channel, rollout_id))


def patch(channel: grpc.Channel) -> None:
    tasks = task_pb2_grpc.TaskServiceStub(channel)
    request = task_pb2.TaskRequest(job={"patch": {}}, strict=True)
    request.options.request_id = str(uuid.uuid4())
    try:
        started = retried(lambda: tasks.Start(request, timeout=1200))
    except grpc.RpcError as error:
        if error.code().name != "ALREADY_EXISTS":
            raise
        print(error.details())
    else:
        retried(lambda: watch(channel, started.rollout.rollout_id))


if __name__ == "__main__":
    with connect(sys.argv[1], sys.argv[2]) as cluster:
        upgrade(cluster, sys.argv[3])
        patch(cluster)
