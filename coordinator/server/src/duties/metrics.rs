//! The peer's metrics. Their names are a contract (`coordinator/monitoring/README.md`).
//!
//! Gauges are computed from the applied state at each scrape, so deleted groups and nodes disappear from them. BOUND:
//! labels are names of groups, nodes and enums, and ids of active tasks, never free text.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use rollcall_ident::{ClusterTime, Millis, UserName, WallTime};
use rollcall_rollout::{PendingUpdates, Receiver, RolloutStatus, State, Subject, concerns};
use strum::IntoEnumIterator as _;

use crate::consensus::cluster_clock::ClusterClock;
use crate::consensus::raft::{Consensus, Observers, Peer};
use crate::duties::sessions::Sessions;
use crate::messages::convert;

/// Half a millisecond, which a fast disk takes, to about 16 seconds.
fn latency_buckets() -> impl Iterator<Item = f64> {
    exponential_buckets(0.0005, 2.0, 16)
}

/// Ten microseconds, which an entry takes, to about a third of a second.
fn compute_buckets() -> impl Iterator<Item = f64> {
    exponential_buckets(0.00001, 2.0, 16)
}

/// The histograms that are updated on each event.
#[derive(Debug, Clone)]
pub struct Metrics {
    commit_duration: Histogram,
    apply_duration: Histogram,
}

impl Default for Metrics {
    fn default() -> Self {
        Self { commit_duration: Histogram::new(latency_buckets()), apply_duration: Histogram::new(compute_buckets()) }
    }
}

impl Metrics {
    /// Callbacks that feed the histograms.
    pub fn observers(&self) -> Observers {
        let (commit, apply) = (self.commit_duration.clone(), self.apply_duration.clone());
        Observers {
            commit: Some(Arc::new(move |duration| commit.observe(duration.as_secs_f64()))),
            apply: Some(Arc::new(move |duration| apply.observe(duration.as_secs_f64()))),
        }
    }

    /// All metrics of this peer.
    pub fn registry(&self, peer: Peer, sessions: Sessions, clock: ClusterClock) -> Registry {
        let mut registry = Registry::default();
        registry.register(
            "rollcall_commit_duration_seconds",
            "Commit latency of a write on the leader",
            self.commit_duration.clone(),
        );
        registry.register(
            "rollcall_apply_duration_seconds",
            "Time to apply one log entry",
            self.apply_duration.clone(),
        );
        registry.register_collector(Box::new(PeerCollector { peer, sessions, clock }));
        registry
    }
}

/// Reads the applied state at each scrape.
struct PeerCollector {
    peer: Peer,
    sessions: Sessions,
    clock: ClusterClock,
}

impl fmt::Debug for PeerCollector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerCollector")
    }
}

impl Collector for PeerCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let sessions = i64::try_from(self.sessions.count()).unwrap_or(i64::MAX);
        gauge(&mut encoder, "rollcall_sessions", "Sessions of agents that this peer hosts", sessions)?;
        let Some(consensus) = self.peer.consensus() else { return Ok(()) };
        let view = consensus.state();
        let serves = view.state.is_at_serving_level();
        encode_consensus(&mut encoder, &consensus, serves)?;
        if !serves {
            // No agent can report, so the stored health would look good for ever.
            return Ok(());
        }
        encode_store(&mut encoder, &consensus, &view.state)?;
        for family in families(&view.state, self.clock.now(&consensus, &view).cluster_time) {
            family.encode(&mut encoder)?;
        }
        Ok(())
    }
}

fn encode_consensus(encoder: &mut DescriptorEncoder<'_>, consensus: &Consensus, serves: bool) -> fmt::Result {
    let leads = consensus.leadership().borrow().is_some_and(|leadership| leadership.is_me);
    let is_active = leads && serves && consensus.active_leader().is_some();
    gauge(
        encoder,
        "rollcall_is_leader",
        "Whether this peer is the leader, reaches a majority and serves clients",
        i64::from(is_active),
    )?;
    if leads {
        let help = "Voters that may still be lost; only the leader knows";
        let margin = convert::quorum_margin(&consensus.members_here());
        gauge(encoder, "rollcall_quorum_margin", help, i64::from(margin))?;
    }
    let entries = i64::try_from(consensus.status().log_entries).unwrap_or(i64::MAX);
    gauge(encoder, "rollcall_log_entries", "Entries in this peer's log", entries)?;
    if let Some(bytes) = consensus.snapshot_bytes() {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        gauge(encoder, "rollcall_snapshot_bytes", "Size of the newest snapshot", bytes)?;
    }
    let fsync = encoder.encode_descriptor(
        "rollcall_fsync_duration_seconds",
        "Syncs of the log; appends that wait together share one",
        None,
        MetricType::Histogram,
    )?;
    consensus.sync_times().histogram().encode(fsync)
}

fn encode_store(encoder: &mut DescriptorEncoder<'_>, consensus: &Consensus, state: &State) -> fmt::Result {
    let (store, copies) = (state.store(), consensus.copies());
    for (name, help, value) in [
        ("rollcall_store_releases", "Stored releases", store.releases().len() as u64),
        ("rollcall_store_bytes", "Size of all stored releases", store.used_bytes()),
        ("rollcall_store_quota_bytes", "The limit for the size of all stored releases", store.limits().quota_bytes),
        ("rollcall_store_missing_releases", "Stored releases that this peer lacks", copies.missing_count() as u64),
        ("rollcall_store_downloads", "Downloads that this peer serves now", copies.download_count() as u64),
    ] {
        gauge(encoder, name, help, i64::try_from(value).unwrap_or(i64::MAX))?;
    }
    let help = "Damaged copies of releases that this peer has found";
    let mut damaged = encoder.encode_descriptor("rollcall_store_damaged_copies", help, None, MetricType::Counter)?;
    damaged.encode_counter::<NoLabelSet, _, u64>(&copies.folder().damaged_count(), None)
}

fn gauge(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, value: i64) -> fmt::Result {
    encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)
}

/// A gauge with labels.
struct Family {
    name: &'static str,
    help: &'static str,
    values: Vec<(Vec<(&'static str, String)>, i64)>,
}

impl Family {
    fn encode(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        if self.values.is_empty() {
            return Ok(());
        }
        let mut family = encoder.encode_descriptor(self.name, self.help, None, MetricType::Gauge)?;
        self.values.iter().try_for_each(|(labels, value)| family.encode_family(labels)?.encode_gauge(value))
    }
}

fn families(state: &State, now: ClusterTime) -> Vec<Family> {
    let family = |name, help| Family { name, help, values: Vec::new() };
    let mut states = family(
        "rollcall_rollout_state",
        "1 for the state of the group's active or else latest rollout. Labels: group, state",
    );
    let mut steps =
        family("rollcall_rollout_steps", "Steps of the group's latest rollout by phase. Labels: group, phase");
    let mut durations = family(
        "rollcall_rollout_duration_seconds",
        "How long the group's latest rollout has run, or ran. Labels: group",
    );
    let mut paused = family("rollcall_rollout_paused_seconds", "How long the current pause has lasted. Labels: group");
    let mut waiting = family(
        "rollcall_waiting_on",
        "1 for the reason why the group's active rollout doesn't move. Labels: group, reason",
    );
    let mut blocked = family(
        "rollcall_rollout_blocked",
        "1 if the active rollout is a concern although it is not paused. Labels: group",
    );
    let mut health = family("rollcall_node_health", "Members by their health. Labels: group, health");
    let mut down =
        family("rollcall_members_down", "Members that are down, except those that are out or in a turn. Labels: group");
    let mut tokens = family("rollcall_token_held_seconds", "How long a node has held its token. Labels: group, node");
    for group in state.groups().values() {
        let name = || ("group", group.name.to_string());
        health.values.extend(counted(
            name(),
            "health",
            state.members(group).map(|(node, service)| node.shown_health_of(service).to_string()),
        ));
        down.values.push((vec![name()], i64::try_from(state.down_members(group).len()).unwrap_or(i64::MAX)));
        let Some(rollout) = state.latest_rollout(&group.name) else { continue };
        for each in RolloutStatus::iter() {
            let is_it = i64::from(each == rollout.status);
            states.values.push((vec![name(), ("state", each.to_string())], is_it));
        }
        steps.values.extend(rollout.tally.iter().map(|(phase, count)| {
            (vec![name(), ("phase", phase.to_string())], i64::try_from(count).unwrap_or(i64::MAX))
        }));
        let until = rollout.ended.as_ref().map_or(now, |ended| ended.at.cluster_time);
        durations.values.push((vec![name()], seconds(until.since(rollout.started_at.cluster_time))));
        let Some(on) = rollout.waiting.as_ref().filter(|_| rollout.is_active()) else { continue };
        waiting.values.push((vec![name(), ("reason", on.on.name().to_owned())], 1));
        blocked.values.push((vec![name()], i64::from(rollout.is_blocked(state))));
        if rollout.status == RolloutStatus::Paused {
            paused.values.push((vec![name()], seconds(now.since(on.since.cluster_time))));
        }
    }
    for (id, token) in state.tokens().iter() {
        let node = state.nodes().get(id).map_or_else(|| id.to_string(), |node| node.name.to_string());
        let held = seconds(now.since(token.granted_at.cluster_time));
        tokens.values.push((vec![("group", token.group.to_string()), ("node", node)], held));
    }
    for (id, lock) in state.locks().iter().filter(|(_, lock)| lock.phase.is_held()) {
        let Some((node, (_, granted_at))) = state.nodes().get(id).zip(lock.grant) else { continue };
        for group in node.services.keys() {
            let labels = vec![("group", group.to_string()), ("node", node.name.to_string())];
            tokens.values.push((labels, seconds(now.since(granted_at.cluster_time))));
        }
    }
    for task in state.open_tasks() {
        for (node, open) in
            task.in_flight.values().filter_map(|id| state.nodes().get(id).zip(state.disruptions().get(id)))
        {
            for group in node.services.keys().filter(|group| open.covers(group)) {
                let labels = vec![("group", group.to_string()), ("node", node.name.to_string())];
                tokens.values.push((labels, seconds(now.since(open.granted_at.cluster_time))));
            }
        }
    }
    [states, steps, durations, paused, waiting, blocked, health, down, tokens, of_concerns(state, now)]
        .into_iter()
        .chain(of_pending_updates(state))
        .chain([of_unknown_updates(state), of_left_machines(state)])
        .chain(of_schedules(state))
        .chain(of_receivers(state))
        .collect()
}

fn of_concerns(state: &State, now: ClusterTime) -> Family {
    let values = concerns(state, now).into_iter().map(|concern| {
        let subject = match &concern.subject {
            Subject::Group(name) => ("group", name.to_string()),
            Subject::Rollout(id) => match state.rollouts().get(id) {
                Some(rollout) => ("group", rollout.group.to_string()),
                None => ("rollout", id.to_string()),
            },
            Subject::Node(id) => ("node", state.nodes()[id].name.to_string()),
            Subject::Problem(key) => ("problem", key.to_string()),
        };
        (vec![("kind", concern.kind.to_string()), ("severity", concern.severity.to_string()), subject], 1)
    });
    Family {
        name: "rollcall_concern",
        help: "1 for each concern. Labels: kind, severity, group, node, rollout",
        values: values.collect(),
    }
}

fn of_schedules(state: &State) -> [Family; 5] {
    let seconds = |at: WallTime| (at.0 / 1_000).try_into().unwrap_or_default();
    let last = state.schedules().iter().filter_map(|(name, schedule)| {
        let last = schedule.results.last()?;
        Some((
            vec![("schedule", name.to_string()), ("status", last.outcome.to_string())],
            seconds(last.occurrence.opens_at),
        ))
    });
    let running = state.schedules().iter().filter_map(|(name, schedule)| {
        Some((vec![("schedule", name.to_string())], seconds(schedule.running.as_ref()?.until)))
    });
    let halted = state
        .schedules()
        .iter()
        .map(|(name, schedule)| (vec![("schedule", name.to_string())], i64::from(schedule.halt_in(state).is_some())));
    let working = state.schedules().iter().filter(|(_, schedule)| schedule.halt_in(state).is_none());
    let next = working.filter_map(|(name, schedule)| {
        Some((vec![("schedule", name.to_string())], seconds(schedule.next_opening(state.now().wall_time)?)))
    });
    let of_last_run =
        state.schedules().iter().filter_map(|(name, schedule)| Some((name, &schedule.last_run()?.remainders)));
    let machines = of_last_run.flat_map(|(name, left)| {
        [
            ("lacking", left.lacking_count),
            ("unknown", left.unknown_count),
            ("put_off", left.put_off_count),
            ("needs_person", left.needing_person_count),
        ]
        .map(|(kind, count)| (vec![("schedule", name.to_string()), ("kind", kind.to_owned())], count.into()))
    });
    [
        Family {
            name: "rollcall_schedule_machines",
            help: "Machines of the last night that are lacking, unknown, put_off or needs_person. Labels: schedule, kind",
            values: machines.collect(),
        },
        Family {
            name: "rollcall_schedule_last_timestamp_seconds",
            help: "When the schedule's last ended night was due. Labels: schedule, status",
            values: last.collect(),
        },
        Family {
            name: "rollcall_schedule_window_end_timestamp_seconds",
            help: "When the window of the schedule's running night ends. Labels: schedule",
            values: running.collect(),
        },
        Family {
            name: "rollcall_schedule_next_timestamp_seconds",
            help: "When the schedule's next night is due; absent while it is halted. Labels: schedule",
            values: next.collect(),
        },
        Family {
            name: "rollcall_schedule_halted",
            help: "1 while the schedule waits for somebody to set it again. Labels: schedule",
            values: halted.collect(),
        },
    ]
}

fn of_left_machines(state: &State) -> Family {
    let nodes = state.nodes().values().filter(|node| node.left_by_patch.is_some());
    let values = nodes.map(|node| (vec![("node", node.name.to_string())], 1));
    let help = "1 from when a patch ends without updating the machine until one succeeds there. Labels: node";
    Family { name: "rollcall_node_left_for_later", help, values: values.collect() }
}

fn of_unknown_updates(state: &State) -> Family {
    let reporting = state.nodes().values().filter(|node| node.pending.is_some());
    let values =
        reporting.map(|node| (vec![("node", node.name.to_string())], i64::from(state.has_unknown_updates(node))));
    let help = "1 if the agent or the last night could not tell what is pending, or the agent is away. Labels: node";
    Family { name: "rollcall_node_updates_unknown", help, values: values.collect() }
}

/// A node whose agent could not look has no series, because a 0 would call it patched.
fn of_pending_updates(state: &State) -> [Family; 8] {
    let reports = state.nodes().values().filter_map(|node| Some((&node.name, node.pending.as_deref()?)));
    let reports: Vec<_> = reports.filter(|(_, pending)| pending.problem.is_empty()).collect();
    let family = |name, help, value: fn(&PendingUpdates) -> u64| {
        let values = reports.iter().map(|(node, pending)| {
            (vec![("node", node.to_string())], i64::try_from(value(pending)).unwrap_or(i64::MAX))
        });
        Family { name, help, values: values.collect() }
    };
    [
        family("rollcall_node_updates", "Pending updates of system packages. Labels: node", |it| {
            it.update_count.into()
        }),
        family("rollcall_node_security_updates", "Pending security updates. Labels: node", |it| {
            it.security_count.into()
        }),
        family("rollcall_node_unclassified_updates", "Pending updates of unknown class. Labels: node", |it| {
            it.unclassified_count.into()
        }),
        family("rollcall_node_left_out_updates", "Updates that are held, phased or blocked. Labels: node", |it| {
            it.left_out_count().into()
        }),
        family(
            "rollcall_node_left_out_security_updates",
            "Held, phased or blocked security updates. Labels: node",
            |it| it.left_out_security_count.into(),
        ),
        family("rollcall_node_stale_units", "Units that still use replaced files. Labels: node", |it| {
            it.stale_units.len() as u64 + u64::from(it.more_stale_unit_count)
        }),
        family("rollcall_node_reboot_due", "1 if the machine needs a reboot. Labels: node", |it| {
            (!it.reboot.is_empty()).into()
        }),
        family(
            "rollcall_node_package_lists_timestamp_seconds",
            "When the package lists were refreshed, or 0. Labels: node",
            |it| it.lists_refreshed_at.map_or(0, |at| at.0 / 1000),
        ),
    ]
}

fn of_receivers(state: &State) -> [Family; 3] {
    let family = |name, help, value: fn(&Receiver) -> u64| {
        let of = |(receiver, it): (&UserName, _)| {
            (vec![("receiver", receiver.to_string())], i64::try_from(value(it)).unwrap_or(i64::MAX))
        };
        Family { name, help, values: state.receivers().iter().map(of).collect() }
    };
    [
        family(
            "rollcall_receiver_pending_messages",
            "Messages that a receiver has yet to get. Labels: receiver",
            |it| it.queue.len() as u64,
        ),
        family("rollcall_receiver_failing", "1 while deliveries to a receiver fail. Labels: receiver", |it| {
            it.failure.is_some().into()
        }),
        family(
            "rollcall_receiver_missed_messages",
            "Messages that a receiver will never get. Labels: receiver",
            |it| it.missed_count,
        ),
    ]
}

fn seconds(duration: Millis) -> i64 {
    i64::try_from(duration.0 / 1000).unwrap_or(i64::MAX)
}

/// How often each value of a label occurs.
fn counted(
    first: (&'static str, String),
    label: &'static str,
    values: impl Iterator<Item = String>,
) -> Vec<(Vec<(&'static str, String)>, i64)> {
    let mut counts = BTreeMap::<String, i64>::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    counts.into_iter().map(|(value, count)| (vec![first.clone(), (label, value)], count)).collect()
}
