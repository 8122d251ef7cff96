# Prometheus alert rules for Rollcall. Add this file to `rule_files`.
#
# Scrape each cluster's peers in a job of their own, with any name. The rules tell clusters apart by `job`.
# They know a peer by the metrics that it has reported in the last seven days.
groups:
  - name: rollcall-peers
    rules:
      - alert: RollcallNoLeader
        expr: max by (job) (rollcall_is_leader) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.job }} has no leader.
          description: >-
            Services keep running, but no rollout moves. Run `sudo rollcall doctor --local` on a peer's machine, and
            start peers until a majority is up. If it reports a low feature level, finish the upgrade of the peers.

      # This also fires if the targets disappear. Silence it for a week after you retire a cluster or rename its job.
      - alert: RollcallAllPeersDown
        expr: group by (job) (present_over_time(rollcall_is_leader[7d])) unless on (job) rollcall_is_leader
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No peer of {{ $labels.job }} answers Prometheus.
          description: Run `rollcall doctor`. If the cluster works, check the scrape job's targets and key.

      - alert: RollcallNoMetrics
        expr: absent_over_time(rollcall_is_leader[7d])
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Prometheus has no metrics of any Rollcall cluster.
          description: >-
            The other alerts can't fire. Check the scrape job's targets and key, and run `rollcall cluster status`.

      - alert: RollcallQuorumAtRisk
        expr: min by (job) (rollcall_quorum_margin) < 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: One more peer failure stops cluster {{ $labels.job }}.
          description: >-
            Run `rollcall cluster status`. Start or replace the missing peers, or add peers if there are fewer than
            three.

      - alert: RollcallPeerDown
        expr: up == 0 and on (job, instance) present_over_time(rollcall_is_leader[7d])
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Peer {{ $labels.instance }} of {{ $labels.job }} does not answer Prometheus.
          description: Run `rollcall cluster status`, and `journalctl -u rollcall-coordinator` on that machine.

      - alert: RollcallSlowDisk
        expr: |
          histogram_quantile(0.5, sum by (job, instance, le) (rate(rollcall_fsync_duration_seconds_bucket[10m]))) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Peer {{ $labels.instance }} of {{ $labels.job }} takes over 100 ms for most disk syncs.
          description: >-
            A slow disk delays writes and can cause elections. Run `rollcall doctor`, and give the peer a faster disk.

  - name: rollcall-rollouts
    rules:
      - alert: RollcallRolloutPaused
        expr: max by (job, group) (rollcall_rollout_state{state="paused"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The rollout of {{ $labels.group }} in {{ $labels.job }} is paused.
          description: Run `rollcall explain {{ $labels.group }}`. Then resume, retry or abort the rollout.

      - alert: RollcallRolloutBlocked
        expr: max by (job, group) (rollcall_rollout_blocked) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The rollout of {{ $labels.group }} in {{ $labels.job }} is blocked.
          description: It can't continue without your help. Run `rollcall explain {{ $labels.group }}`.

      - alert: RollcallRolloutAwaitsDecision
        expr: max by (job, group, reason) (rollcall_waiting_on{reason=~"approval|promotion|next"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The rollout of {{ $labels.group }} in {{ $labels.job }} has waited an hour for a decision.
          description: >-
            It waits on `{{ $labels.reason }}`. Run `rollcall explain {{ $labels.group }}` for the command that
            continues it.

      - alert: RollcallTaskWaits
        expr: max by (job, rollout, kind) (rollcall_concern{rollout!=""}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The patch, run or drain {{ $labels.rollout }} in {{ $labels.job }} has been a concern for an hour.
          description: Its concern is `{{ $labels.kind }}`. Run `rollcall explain {{ $labels.rollout }}`.

  - name: rollcall-members
    rules:
      - alert: RollcallGroupDown
        expr: max by (job, group) (rollcall_concern{kind="group_down"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} in {{ $labels.job }} has more members down than its budget, or all of them.
          description: Run `rollcall status {{ $labels.group }}` for the cause and the way back.

      # A step that passes a deadline pauses its rollout instead.
      - alert: RollcallTokenHeldLong
        expr: max by (job, node) (rollcall_concern{kind="stuck_lock"}) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The lock of {{ $labels.node }} in {{ $labels.job }} has passed a timeout, or has been held for an hour.
          description: It uses the budget of its groups. Run `rollcall explain {{ $labels.node }}`.

      # Members that are out or in a turn don't count. A group that is down has its own alert.
      - alert: RollcallMemberUnhealthy
        expr: max by (job, group) (rollcall_members_down) > 0 unless on (job, group) rollcall_concern{kind="group_down"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Group {{ $labels.group }} in {{ $labels.job }} has members that are critical or of unknown health.
          description: They use the budget, so rollouts may wait. Run `rollcall group get {{ $labels.group }}`.

      # Only the peers know whether a node is out, and how long it may be away.
      - alert: RollcallAgentWithoutSession
        expr: max by (job, node) (rollcall_concern{kind="agent_dead"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The agent of {{ $labels.node }} in {{ $labels.job }} has no session with a peer.
          description: The node uses the budget of its groups. Run `journalctl -u rollcall-node` on that machine.

      - alert: RollcallDrainMismatch
        expr: max by (job, node) (rollcall_concern{kind="drain_mismatch"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The machine {{ $labels.node }} in {{ $labels.job }} differs from its recorded drain.
          description: Do not switch it off. Run `rollcall explain {{ $labels.node }}`.

      - alert: RollcallReturnBlocked
        expr: max by (job, node) (rollcall_concern{kind="missed_work"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.node }} in {{ $labels.job }} stays out, because work that it has missed can't begin.
          description: Run `rollcall explain {{ $labels.node }}`.

      - alert: RollcallGroupDrained
        expr: max by (job, group) (rollcall_concern{kind="group_drained"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Drains keep {{ $labels.group }} in {{ $labels.job }}, one of its sets or its majority from serving.
          description: Run `rollcall explain {{ $labels.group }}`.

      # RollcallTaskWaits covers patches and runs.
      - alert: RollcallRolloutStalled
        expr: max by (job, group) (rollcall_concern{kind="stalled", group!=""}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The rollout of {{ $labels.group }} in {{ $labels.job }} has not moved for its progress_deadline.
          description: Run `rollcall explain {{ $labels.group }}`.

      # A halted schedule and a missed occurrence have their own alerts.
      - alert: RollcallProblem
        expr: |
          max by (job, problem) (
            rollcall_concern{kind="problem", severity!="decision", problem!~"schedule .+: (schedule halted|occurrence missed)"}
          ) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "An error lasts in {{ $labels.job }}: {{ $labels.problem }}."
          description: Run `rollcall doctor`.

  - name: rollcall-updates
    rules:
      # A nightly patch clears each need in time. Units on replaced files raise nothing, because a patch only lists some.
      # A node has no counts during a slow scan. That gap must not restart the two days.
      - alert: RollcallMachineUnpatched
        expr: |
          max by (job, node, need) (
            label_replace(last_over_time(rollcall_node_security_updates[30m]) > 0, "need", "security updates", "", "")
            or label_replace(
              last_over_time(rollcall_node_left_out_security_updates[30m]) > 0, "need", "security updates", "", ""
            )
            or label_replace(
              last_over_time(rollcall_node_unclassified_updates[30m]) > 0, "need", "unclassified updates", "", ""
            )
            or label_replace(rollcall_node_updates_unknown > 0, "need", "a check for updates", "", "")
            or label_replace(last_over_time(rollcall_node_reboot_due[30m]) > 0, "need", "a reboot", "", "")
            or label_replace(
              time() - last_over_time(rollcall_node_package_lists_timestamp_seconds[30m]) > 7 * 86400,
              "need", "new package lists", "", ""
            )
          )
        for: 2d
        labels:
          severity: warning
        annotations:
          summary: Machine {{ $labels.node }} in {{ $labels.job }} has needed {{ $labels.need }} for two days.
          description: >-
            Run `rollcall patch --dry-run --nodes {{ $labels.node }}`. It shows what a patch would do, and what it
            leaves out.

  - name: rollcall-schedules
    rules:
      - alert: RollcallScheduleHalted
        expr: max by (job, schedule) (rollcall_schedule_halted) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Schedule {{ $labels.schedule }} in {{ $labels.job }} patches nothing until somebody sets it again.
          description: Run `rollcall schedule list {{ $labels.schedule }}` for the cause and the command.

      - alert: RollcallOccurrenceMissed
        expr: |
          max by (job, schedule) (rollcall_schedule_last_timestamp_seconds{status="missed"})
            unless on (job, schedule) rollcall_schedule_halted == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Schedule {{ $labels.schedule }} in {{ $labels.job }} has missed the night of
            {{ $value | humanizeTimestamp }}.
          description: >-
            Run `rollcall schedule list {{ $labels.schedule }}` for the cause, and
            `rollcall schedule start {{ $labels.schedule }}` to patch now.

      # Prometheus' clock also finds a leader whose clock is behind. No occurrence begins while another runs, and the
      # last turn may outlast the window. Only the leader counts, so this is silent beside RollcallNoLeader.
      - alert: RollcallOccurrenceOverdue
        expr: |
          max by (job, schedule, awaited) (
            (
              label_replace(rollcall_schedule_window_end_timestamp_seconds + 3 * 3600, "awaited", "end", "", "")
              or ignoring (awaited) label_replace(rollcall_schedule_next_timestamp_seconds, "awaited", "start", "", "")
            ) < time()
            and on (job, instance) rollcall_is_leader == 1
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.awaited }} of a night of {{ $labels.schedule }} in {{ $labels.job }} is overdue.
          description: Run `rollcall schedule list {{ $labels.schedule }}`, and check the clocks of the peers.

  - name: rollcall-notifications
    rules:
      - alert: RollcallReceiverFailing
        expr: max by (job, receiver) (rollcall_receiver_failing) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.job }} can't deliver notifications to {{ $labels.receiver }}.
          description: Run `rollcall doctor`, and check that the peers can reach the receiver.

      - alert: RollcallReceiverMissedMessages
        expr: |
          max by (job, receiver) (rollcall_receiver_missed_messages)
            > min_over_time(max by (job, receiver) (rollcall_receiver_missed_messages)[1h:1m])
        labels:
          severity: warning
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ $labels.job }} has missed messages in the last hour.
          description: Run `rollcall events` to see what happened, and `rollcall doctor` for open problems.

  - name: rollcall-store
    rules:
      - alert: RollcallReleaseMissing
        expr: rollcall_store_missing_releases > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Peer {{ $labels.instance }} of {{ $labels.job }} lacks stored releases.
          description: Run `rollcall doctor`, and check that peer's free disk space.

      - alert: RollcallStoreNearlyFull
        expr: max by (job) (rollcall_store_bytes / rollcall_store_quota_bytes) > 0.9
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The release store of {{ $labels.job }} uses over 90% of its quota.
          description: >-
            Uploads may be refused. Run `rollcall package list --stored`. Remove releases, or raise the quota with
            `rollcall package limits --quota SIZE`.

  - name: rollcall-security
    rules:
      - alert: RollcallCaExpiring
        expr: max by (job) (rollcall_ca_expiry_timestamp_seconds) - time() < 90 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The CA certificate of {{ $labels.job }} has less than 90 days left.
          description: Run `rollcall cluster rotate-ca`, and then `rollcall cluster export-ca-key FILE`.

      - alert: RollcallRevokedKeyInUse
        expr: sum by (job) (increase(rollcall_refused_calls_total{reason="key_revoked"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Somebody still calls {{ $labels.job }} with a revoked key.
          description: >-
            The calls are refused. Run `rollcall audit` to see which keys were revoked, and find their holders.

      - alert: RollcallClusterOpen
        expr: max by (job) (rollcall_security_mode{mode!="secure"}) == 1
        for: 1h
        labels:
          severity: info
        annotations:
          summary: Cluster {{ $labels.job }} serves callers without a key.
          description: >-
            Run `sudo rollcall cluster secure --admin NAME` on a peer's machine, and follow its steps up to `--finish`.
