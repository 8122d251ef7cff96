# Run `promtool test rules alerts.test.yml`. Each series has one sample a minute.
# Each test lists all alerts of its rule at a time, so the other series must not fire.
rule_files:
  - alerts.yml
evaluation_interval: 1m
tests:
  # Cluster a loses its majority. Cluster b elects another leader.
  - interval: 1m
    input_series:
      - {series: 'rollcall_is_leader{job="a", instance="p1"}', values: 1 0x9}
      - {series: 'rollcall_is_leader{job="a", instance="p2"}', values: 0x10}
      - {series: 'rollcall_is_leader{job="b", instance="p1"}', values: 1 0x9}
      - {series: 'rollcall_is_leader{job="b", instance="p2"}', values: 0 0 0 1x7}
    alert_rule_test:
      - {alertname: RollcallNoLeader, eval_time: 2m, exp_alerts: []}
      - alertname: RollcallNoLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations:
              summary: Cluster a has no leader.
              description: >-
                Services keep running, but no rollout moves. Run `sudo rollcall doctor --local` on a peer's machine, and
                start peers until a majority is up. If it reports a low feature level, finish the upgrade of the peers.

  # The peers of a disappear. Those of b miss one scrape, and one of them stays away.
  - interval: 1m
    input_series:
      - {series: 'rollcall_is_leader{job="a", instance="p1"}', values: 1 stale}
      - {series: 'rollcall_is_leader{job="a", instance="p2"}', values: 0 stale}
      - {series: 'rollcall_is_leader{job="b", instance="p1"}', values: 1 stale 1x60}
      - {series: 'rollcall_is_leader{job="b", instance="p2"}', values: 0 stale}
    alert_rule_test:
      - {alertname: RollcallAllPeersDown, eval_time: 2m, exp_alerts: []}
      - alertname: RollcallAllPeersDown
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations:
              summary: No peer of a answers Prometheus.
              description: Run `rollcall doctor`. If the cluster works, check the scrape job's targets and key.

  # The first successful scrape comes after 20 minutes.
  - interval: 1m
    input_series:
      - {series: 'rollcall_is_leader{job="a", instance="p1"}', values: _x20 1x10}
    alert_rule_test:
      - {alertname: RollcallNoMetrics, eval_time: 5m, exp_alerts: []}
      - {alertname: RollcallNoMetrics, eval_time: 25m, exp_alerts: []}
      - alertname: RollcallNoMetrics
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus has no metrics of any Rollcall cluster.
              description: >-
                The other alerts can't fire. Check the scrape job's targets and key, and run `rollcall cluster status`.

  # A peer of a stays away. A peer of b reboots.
  - interval: 1m
    input_series:
      - {series: 'rollcall_quorum_margin{job="a", instance="p1"}', values: 1 0x20}
      - {series: 'rollcall_quorum_margin{job="b", instance="p1"}', values: 1 0x4 1x15}
    alert_rule_test:
      - {alertname: RollcallQuorumAtRisk, eval_time: 5m, exp_alerts: []}
      - alertname: RollcallQuorumAtRisk
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations:
              summary: One more peer failure stops cluster a.
              description: >-
                Run `rollcall cluster status`. Start or replace the missing peers, or add peers if there are fewer than
                three.

  # p1 stays away, p2 reboots, and n1 is not a peer.
  - interval: 1m
    input_series:
      - {series: 'up{job="a", instance="p1"}', values: 1 0x20}
      - {series: 'rollcall_is_leader{job="a", instance="p1"}', values: 0 stale}
      - {series: 'up{job="a", instance="p2"}', values: 1 0x4 1x15}
      - {series: 'rollcall_is_leader{job="a", instance="p2"}', values: 0 stale _x4 0x15}
      - {series: 'up{job="a", instance="n1"}', values: 1 0x20}
    alert_rule_test:
      - {alertname: RollcallPeerDown, eval_time: 5m, exp_alerts: []}
      - alertname: RollcallPeerDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, instance: p1}
            exp_annotations:
              summary: Peer p1 of a does not answer Prometheus.
              description: Run `rollcall cluster status`, and `journalctl -u rollcall-coordinator` on that machine.

  # p1 is slow, p2 is fast, and p3 is idle.
  - interval: 1m
    input_series:
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p1", le="0.064"}', values: 0+1x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p1", le="0.256"}', values: 0+10x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p1", le="+Inf"}', values: 0+10x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p2", le="0.064"}', values: 0+9x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p2", le="0.256"}', values: 0+10x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p2", le="+Inf"}', values: 0+10x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p3", le="0.064"}', values: 0x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p3", le="0.256"}', values: 5x20}
      - {series: 'rollcall_fsync_duration_seconds_bucket{job="a", instance="p3", le="+Inf"}', values: 5x20}
    alert_rule_test:
      - {alertname: RollcallSlowDisk, eval_time: 10m, exp_alerts: []}
      - alertname: RollcallSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, instance: p1}
            exp_annotations:
              summary: Peer p1 of a takes over 100 ms for most disk syncs.
              description: >-
                A slow disk delays writes and can cause elections. Run `rollcall doctor`, and give the peer a faster
                disk.

  # Two peers of a report one pause. The rollout of b resumes.
  - interval: 1m
    input_series:
      - {series: 'rollcall_rollout_state{job="a", instance="p1", group="web", state="paused"}', values: 1x10}
      - {series: 'rollcall_rollout_state{job="a", instance="p2", group="web", state="paused"}', values: 1x10}
      - {series: 'rollcall_rollout_state{job="b", instance="p1", group="web", state="paused"}', values: 1 1 0x8}
      - {series: 'rollcall_rollout_state{job="b", instance="p1", group="web", state="running"}', values: 0 0 1x8}
    alert_rule_test:
      - {alertname: RollcallRolloutPaused, eval_time: 4m, exp_alerts: []}
      - alertname: RollcallRolloutPaused
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: web}
            exp_annotations:
              summary: The rollout of web in a is paused.
              description: Run `rollcall explain web`. Then resume, retry or abort the rollout.

  # The rollout of a stays blocked. That of b continues.
  - interval: 1m
    input_series:
      - {series: 'rollcall_rollout_blocked{job="a", instance="p1", group="web"}', values: 1x15}
      - {series: 'rollcall_rollout_blocked{job="a", instance="p2", group="web"}', values: 1x15}
      - {series: 'rollcall_rollout_blocked{job="b", instance="p1", group="web"}', values: 1x4 0x10}
    alert_rule_test:
      - {alertname: RollcallRolloutBlocked, eval_time: 9m, exp_alerts: []}
      - alertname: RollcallRolloutBlocked
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: web}
            exp_annotations:
              summary: The rollout of web in a is blocked.
              description: It can't continue without your help. Run `rollcall explain web`.

  # The rollout of a waits for approval. That of b waits for its window.
  - interval: 1m
    input_series:
      - {series: 'rollcall_waiting_on{job="a", instance="p1", group="web", reason="approval"}', values: 1x70}
      - {series: 'rollcall_waiting_on{job="b", instance="p1", group="web", reason="outside_window"}', values: 1x70}
    alert_rule_test:
      - {alertname: RollcallRolloutAwaitsDecision, eval_time: 59m, exp_alerts: []}
      - alertname: RollcallRolloutAwaitsDecision
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: web, reason: approval}
            exp_annotations:
              summary: The rollout of web in a has waited an hour for a decision.
              description: It waits on `approval`. Run `rollcall explain web` for the command that continues it.

  # The patch r7 stays paused. r8 is approved in time, and a group's rollout has its own alert.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="paused", rollout="r7"}', values: 1x70}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="approval", rollout="r8"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="paused", group="web"}', values: 1x70}
    alert_rule_test:
      - {alertname: RollcallTaskWaits, eval_time: 59m, exp_alerts: []}
      - alertname: RollcallTaskWaits
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, rollout: r7, kind: paused}
            exp_annotations:
              summary: The patch, run or drain r7 in a has been a concern for an hour.
              description: Its concern is `paused`. Run `rollcall explain r7`.

  # web stays down. db recovers at once.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="group_down", group="web"}', values: 1x10}
      - {series: 'rollcall_concern{job="a", instance="p2", kind="group_down", group="web"}', values: 1x10}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="group_down", group="db"}', values: 1 stale}
    alert_rule_test:
      - {alertname: RollcallGroupDown, eval_time: 1m, exp_alerts: []}
      - alertname: RollcallGroupDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: a, group: web}
            exp_annotations:
              summary: Group web in a has more members down than its budget, or all of them.
              description: Run `rollcall status web` for the cause and the way back.

  # The lock of n1 is stuck. n2 has a long step, which is within its deadlines.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="stuck_lock", node="n1"}', values: _x30 1x20}
      - {series: 'rollcall_token_held_seconds{job="a", instance="p1", group="app", node="n2"}', values: 0+60x50}
    alert_rule_test:
      - {alertname: RollcallTokenHeldLong, eval_time: 30m, exp_alerts: []}
      - alertname: RollcallTokenHeldLong
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, node: n1}
            exp_annotations:
              summary: The lock of n1 in a has passed a timeout, or has been held for an hour.
              description: It uses the budget of its groups. Run `rollcall explain n1`.

  # web has a critical member. That of db is out or in its turn, and app is down.
  - interval: 1m
    input_series:
      - {series: 'rollcall_members_down{job="a", instance="p1", group="web"}', values: 1x20}
      - {series: 'rollcall_members_down{job="a", instance="p2", group="web"}', values: 1x20}
      - {series: 'rollcall_members_down{job="b", instance="p1", group="web"}', values: 0x20}
      - {series: 'rollcall_members_down{job="a", instance="p1", group="db"}', values: 0x20}
      - {series: 'rollcall_node_health{job="a", instance="p1", group="db", health="critical"}', values: 1x20}
      - {series: 'rollcall_members_down{job="a", instance="p1", group="app"}', values: 2x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="group_down", group="app"}', values: 1x20}
    alert_rule_test:
      - {alertname: RollcallMemberUnhealthy, eval_time: 14m, exp_alerts: []}
      - alertname: RollcallMemberUnhealthy
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: web}
            exp_annotations:
              summary: Group web in a has members that are critical or of unknown health.
              description: They use the budget, so rollouts may wait. Run `rollcall group get web`.

  # n1 is cut off. n2 reconnects, and n3 is out.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="agent_dead", node="n1"}', values: 1x15}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="agent_dead", node="n2"}', values: 1 1 stale}
      - {series: 'rollcall_agent_session_up{job="agents", instance="n3"}', values: 0x15}
    alert_rule_test:
      - {alertname: RollcallAgentWithoutSession, eval_time: 4m, exp_alerts: []}
      - alertname: RollcallAgentWithoutSession
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, node: n1}
            exp_annotations:
              summary: The agent of n1 in a has no session with a peer.
              description: The node uses the budget of its groups. Run `journalctl -u rollcall-node` on that machine.

  # n1 serves although it is drained, and n2 is drained again at once. The return of n3 is blocked.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="drain_mismatch", node="n1"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="drain_mismatch", node="n2"}', values: 1 stale}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="missed_work", node="n3"}', values: 1x20}
    alert_rule_test:
      - {alertname: RollcallDrainMismatch, eval_time: 0m, exp_alerts: []}
      - alertname: RollcallDrainMismatch
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, job: a, node: n1}
            exp_annotations:
              summary: The machine n1 in a differs from its recorded drain.
              description: Do not switch it off. Run `rollcall explain n1`.
      - {alertname: RollcallReturnBlocked, eval_time: 14m, exp_alerts: []}
      - alertname: RollcallReturnBlocked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, node: n3}
            exp_annotations:
              summary: The node n3 in a stays out, because work that it has missed can't begin.
              description: Run `rollcall explain n3`.

  # The stalled work of r9 is a task.
  - interval: 1m
    input_series:
      - {series: 'rollcall_concern{job="a", instance="p1", kind="group_drained", group="db.default"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="stalled", group="web.default"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="stalled", rollout="r9"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="problem", problem="peer 5: disk low"}', values: 1x20}
      - {series: 'rollcall_concern{job="a", instance="p1", kind="problem", severity="decision", problem="machines: unpatched without schedule"}', values: 1x20}
    alert_rule_test:
      - {alertname: RollcallGroupDrained, eval_time: 14m, exp_alerts: []}
      - {alertname: RollcallRolloutStalled, eval_time: 14m, exp_alerts: []}
      - {alertname: RollcallProblem, eval_time: 14m, exp_alerts: []}
      - alertname: RollcallGroupDrained
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: db.default}
            exp_annotations:
              summary: Drains keep db.default in a, one of its sets or its majority from serving.
              description: Run `rollcall explain db.default`.
      - alertname: RollcallRolloutStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, group: web.default}
            exp_annotations:
              summary: The rollout of web.default in a has not moved for its progress_deadline.
              description: Run `rollcall explain web.default`.
      - alertname: RollcallProblem
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, problem: "peer 5: disk low"}
            exp_annotations:
              summary: "An error lasts in a: peer 5: disk low."
              description: Run `rollcall doctor`.

  # The receiver of a keeps failing. That of b recovers.
  - interval: 1m
    input_series:
      - {series: 'rollcall_receiver_failing{job="a", instance="p1", receiver="ops"}', values: 1x20}
      - {series: 'rollcall_receiver_failing{job="a", instance="p2", receiver="ops"}', values: 1x20}
      - {series: 'rollcall_receiver_failing{job="b", instance="p1", receiver="ops"}', values: 1x4 0x15}
    alert_rule_test:
      - {alertname: RollcallReceiverFailing, eval_time: 14m, exp_alerts: []}
      - alertname: RollcallReceiverFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, receiver: ops}
            exp_annotations:
              summary: Cluster a can't deliver notifications to ops.
              description: Run `rollcall doctor`, and check that the peers can reach the receiver.

  # The count of a rises once. That of b is old, and one of its peers catches up.
  - interval: 1m
    input_series:
      - {series: 'rollcall_receiver_missed_messages{job="a", instance="p1", receiver="ops"}', values: 0x9 2x80}
      - {series: 'rollcall_receiver_missed_messages{job="b", instance="p1", receiver="ops"}', values: 7x90}
      - {series: 'rollcall_receiver_missed_messages{job="b", instance="p2", receiver="ops"}', values: 0 7x89}
    alert_rule_test:
      - {alertname: RollcallReceiverMissedMessages, eval_time: 5m, exp_alerts: []}
      - {alertname: RollcallReceiverMissedMessages, eval_time: 80m, exp_alerts: []}
      - alertname: RollcallReceiverMissedMessages
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, receiver: ops}
            exp_annotations:
              summary: Receiver ops of a has missed messages in the last hour.
              description: Run `rollcall events` to see what happened, and `rollcall doctor` for open problems.

  # p1 never gets its copy. p2 does.
  - interval: 1m
    input_series:
      - {series: 'rollcall_store_missing_releases{job="a", instance="p1"}', values: 1x20}
      - {series: 'rollcall_store_missing_releases{job="a", instance="p2"}', values: 1x4 0x15}
    alert_rule_test:
      - {alertname: RollcallReleaseMissing, eval_time: 14m, exp_alerts: []}
      - alertname: RollcallReleaseMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: a, instance: p1}
            exp_annotations:
              summary: Peer p1 of a lacks stored releases.
              description: Run `rollcall doctor`, and check that peer's free disk space.

  # The store of a is nearly full. That of b is half full.
  - interval: 1m
    input_series:
      - {series: 'rollcall_store_bytes{job="a", instance="p1"}', values: 95x70}
      - {series: 'rollcall_store_quota_bytes{job="a", instance="p1"}', values: 100x70}
      - {series: 'rollcall_store_bytes{job="b", instance="p1"}', values: 95x70}
      - {series: 'rollcall_store_quota_bytes{job="b", instance="p1"}', values: 200x70}
    alert_rule_test:
      - {alertname: RollcallStoreNearlyFull, eval_time: 59m, exp_alerts: []}
      - alertname: RollcallStoreNearlyFull
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations:
              summary: The release store of a uses over 90% of its quota.
              description: >-
                Uploads may be refused. Run `rollcall package list --stored`. Remove releases, or raise the quota with
                `rollcall package limits --quota SIZE`.

  # The CA of a has 30 days left. That of b has a year.
  - interval: 1m
    input_series:
      - {series: 'rollcall_ca_expiry_timestamp_seconds{job="a", instance="p1"}', values: 2592000x15}
      - {series: 'rollcall_ca_expiry_timestamp_seconds{job="b", instance="p1"}', values: 31536000x15}
    alert_rule_test:
      - {alertname: RollcallCaExpiring, eval_time: 9m, exp_alerts: []}
      - alertname: RollcallCaExpiring
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations:
              summary: The CA certificate of a has less than 90 days left.
              description: Run `rollcall cluster rotate-ca`, and then `rollcall cluster export-ca-key FILE`.

  # The calls to a stop after five minutes. b refuses calls for another reason.
  - interval: 1m
    input_series:
      - {series: 'rollcall_refused_calls_total{job="a", instance="p1", reason="key_revoked"}', values: 1+1x5 6x30}
      - {series: 'rollcall_refused_calls_total{job="b", instance="p1", reason="key_revoked"}', values: 3x35}
      - {series: 'rollcall_refused_calls_total{job="b", instance="p1", reason="role_missing"}', values: 1+1x35}
    alert_rule_test:
      - {alertname: RollcallRevokedKeyInUse, eval_time: 30m, exp_alerts: []}
      - alertname: RollcallRevokedKeyInUse
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations:
              summary: Somebody still calls a with a revoked key.
              description: >-
                The calls are refused. Run `rollcall audit` to see which keys were revoked, and find their holders.

  # Cluster a starts to be secured, but never finishes. Cluster b is secure.
  - interval: 1m
    input_series:
      - {series: 'rollcall_security_mode{job="a", instance="p1", mode="open"}', values: 1x30 0x40}
      - {series: 'rollcall_security_mode{job="a", instance="p1", mode="securing"}', values: 0x30 1x40}
      - {series: 'rollcall_security_mode{job="b", instance="p1", mode="open"}', values: 0x70}
      - {series: 'rollcall_security_mode{job="b", instance="p1", mode="secure"}', values: 1x70}
    alert_rule_test:
      - {alertname: RollcallClusterOpen, eval_time: 59m, exp_alerts: []}
      - alertname: RollcallClusterOpen
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: info, job: a}
            exp_annotations:
              summary: Cluster a serves callers without a key.
              description: >-
                Run `sudo rollcall cluster secure --admin NAME` on a peer's machine, and follow its steps up to
                `--finish`.
