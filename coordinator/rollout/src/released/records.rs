//! The state as level 1 stored it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{
    BootId, ChannelName, ClusterId, ClusterTime, ConfigId, Digest, Fence, FreezeId, GroupName, Millis, NodeId,
    NodeName, PackageName, PeerId, ReleaseIdent, Revision, RolloutId, SessionEpoch, WallTime, WindowId,
};

use super::convert::{Released, released};
use super::policy::Policy;
use crate::legacy::{Requests, Tables};
use crate::model::answer::{Reason, Waiting};
use crate::model::disruption::{Disruption, Scope, Work};
use crate::model::history::ChainHead;
use crate::model::log::{Actor, Stamp};
use crate::model::map::Map;
use crate::model::policy::{Closed, Freeze, UpdateCondition, Window};
use crate::model::state::{
    AfterTurnBack, Agenda, AlarmKey, Batch, DeadlineKey, EndedBy, GoingBack, Health, HealthOverride, Hold, Instance,
    PauseCause, PausedBy, Peer, Phase, Prefetch, Presence, Rank, RolloutKind, RolloutStatus, Rollouts, SkipCause,
    Source, StepFailure, StepTimings, Tally, Token, Way,
};

/// The first section of the state in a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct State {
    revision: Revision,
    now: Stamp,
    feature_level: u32,
    cluster_id: Option<ClusterId>,
    audit: ChainHead,
    peers: Map<PeerId, Peer>,
    leader: Option<PeerId>,
    hosts: Map<(PeerId, NodeId), ()>,
    nodes: Map<NodeId, Node>,
    node_names: Map<NodeName, NodeId>,
    removed_nodes: Map<NodeId, Stamp>,
    groups: Map<GroupName, Group>,
    channels: Map<ChannelName, Channel>,
    rollouts: Map<RolloutId, Rollout>,
    tokens: Map<NodeId, Token>,
    sessions: Map<(PeerId, SessionEpoch), NodeId>,
    quarantine: Map<ReleaseIdent, Quarantine>,
    freezes: Map<FreezeId, Freeze>,
    deadlines: Agenda<ClusterTime, DeadlineKey>,
    alarms: Agenda<WallTime, AlarmKey>,
    requests: Requests,
    former_clusters: Vec<ClusterId>,
}

impl State {
    /// An empty state of this level. From it, a program of any version can tell that it is too old for a snapshot.
    #[must_use]
    pub fn empty_at(feature_level: u32) -> Self {
        Self { feature_level, ..Self::default() }
    }

    /// The feature level of the cluster.
    #[must_use]
    pub fn feature_level(&self) -> u32 {
        self.feature_level
    }
}

impl Released<crate::model::state::State> for State {
    fn from_current(state: &crate::model::state::State) -> Self {
        Self {
            revision: state.revision,
            now: state.now,
            feature_level: state.feature_level,
            cluster_id: state.cluster_id,
            audit: state.audit,
            peers: state.peers.clone(),
            leader: state.leader,
            hosts: state.hosts.clone(),
            nodes: Map::from_current(&state.nodes),
            node_names: state.node_names.clone(),
            removed_nodes: state.removed_nodes.clone(),
            groups: Map::from_current(&state.groups),
            channels: Map::from_current(&state.channels),
            rollouts: Map::from_current(state.rollouts()),
            tokens: state.tokens(),
            sessions: state.sessions.clone(),
            quarantine: Map::from_current(&state.quarantine),
            freezes: state.freezes.clone(),
            deadlines: state.deadlines.clone(),
            alarms: state.alarms.clone(),
            requests: state.legacy.requests.clone(),
            former_clusters: state.former_clusters.clone(),
        }
    }

    fn to_current(&self) -> crate::model::state::State {
        crate::model::state::State {
            revision: self.revision,
            now: self.now,
            feature_level: self.feature_level,
            cluster_id: self.cluster_id,
            audit: self.audit,
            peers: self.peers.clone(),
            leader: self.leader,
            hosts: self.hosts.clone(),
            nodes: self.nodes.to_current(),
            node_names: self.node_names.clone(),
            removed_nodes: self.removed_nodes.clone(),
            groups: self.groups.to_current(),
            channels: self.channels.to_current(),
            rollouts: Rollouts::from(self.rollouts.to_current()),
            disruptions: self.tokens.iter().map(|(node, token)| (*node, disruption_of(token))).collect(),
            sessions: self.sessions.clone(),
            quarantine: self.quarantine.to_current(),
            freezes: self.freezes.clone(),
            deadlines: self.deadlines.clone(),
            alarms: self.alarms.clone(),
            former_clusters: self.former_clusters.clone(),
            legacy: Tables { requests: self.requests.clone(), ..Tables::default() },
            ..crate::model::state::State::default()
        }
    }
}

fn disruption_of(token: &Token) -> Disruption {
    let work = Work::Step(token.group.clone(), token.rollout);
    Disruption::new(work, Scope::only(&token.group), token.fence, token.granted_at)
}

released! {
    Group {
        name: GroupName,
        package: PackageName,
        channel: Option<ChannelName>,
        update_condition: UpdateCondition,
        policy [converted]: Arc<Policy>,
        places: Map<String, u64>,
        windows: Map<WindowId, Window>,
        windows_made: u64,
        closed: Option<Closed>,
        config: Option<ConfigId>,
        configs: Map<ConfigId, String>,
        members: Map<NodeId, ()>,
        unavailable: Map<NodeId, ()>,
        updaters: Map<NodeId, ()>,
        disrupted: Map<NodeId, ()>,
        astray: Map<NodeId, ()>,
        left_out: Map<NodeId, ()>,
        target: Option<ReleaseIdent>,
        declined: Option<ReleaseIdent>,
        settled: bool,
        active_rollout: Option<RolloutId>,
        latest_rollout: Option<RolloutId>,
        typical_step: Option<Millis>,
        modified_revision: Revision,
    }
    lacks [
        open, voters, contents, digests, target_limit, has_limited_author, assignment, proposed_assignment, discounted,
        guarded, unprovisioned, layout, worse_than_warning, worse_than_critical, updated_while_out, releases,
        down, broken_by_packages, set_members, former_hooks, absences, outage_ended_at, finalized,
        finalize_tried_for, delay_author, not_serving, deferred, demoted, closes_releases
    ]
}

released! {
    Channel {
        name: ChannelName,
        releases [converted]: Map<ReleaseIdent, ChannelRelease>,
        modified_revision: Revision,
    }
    lacks []
}

released! {
    ChannelRelease {
        digest: Option<Digest>,
        promoted_at: Stamp,
    }
    lacks [groups]
}

released! {
    Quarantine {
        at: Stamp,
        by: Actor,
        reason: Reason,
        modified_revision: Revision,
    }
    lacks [groups]
}

released! {
    Node {
        id: NodeId,
        name: NodeName,
        identity_locus: String,
        machine_id: String,
        hosts_peer: Option<String>,
        boot_id: BootId,
        agent_version: String,
        address: String,
        labels: BTreeMap<String, String>,
        presence: Presence,
        highest_fence: Fence,
        modified_revision: Revision,
        hold: Option<Hold>,
        health_override: Option<HealthOverride>,
        services [converted]: Map<GroupName, Service>,
    }
    lacks [
        former_boots, is_soak_unconfirmed, capable_session, left_behind, runs_sequences, last_sequence_report,
        is_claim_unconfirmed, out, is_let_go, task_support, drained_under, pending, agent_level, drain,
        has_unrecorded_drain, installations, lost_peer, forgotten_revision, left_by_patch, dormant_versions,
        security_pending_since, losses
    ]
}

released! {
    Service {
        release: Option<ReleaseIdent>,
        instance: Option<Instance>,
        health: Health,
        health_detail: Reason,
        health_since: Stamp,
        primary: bool,
        priority: Option<u64>,
        prefetch: Option<Prefetch>,
    }
    lacks [
        fetched, facts, overruled, sets, has_doubtful_sets, formerly_labelled_sets, former_domain, one_way_release,
        restored, recheck_askers, missed_recheck, culprit, last_crash
    ]
}

released! {
    Rollout {
        id: RolloutId,
        group: GroupName,
        target: ReleaseIdent,
        digest: Option<Digest>,
        kind: RolloutKind,
        source: Source,
        started_by: Actor,
        reason: Option<String>,
        previous: Option<ReleaseIdent>,
        was_settled: bool,
        approved_by: Option<Actor>,
        status: RolloutStatus,
        going_back: Option<GoingBack>,
        pause_causes: BTreeSet<PauseCause>,
        paused_by: Option<PausedBy>,
        steps [converted]: Map<NodeId, Step>,
        queue: Map<Rank, NodeId>,
        in_flight: Map<Fence, NodeId>,
        failed: Map<NodeId, ()>,
        tally: Tally,
        unfetched: Map<NodeId, ()>,
        batch: Batch,
        permits: u32,
        is_one_way: bool,
        unchanged: Map<NodeId, ()>,
        begun: bool,
        started_at: Stamp,
        ended: Option<EndedBy>,
        progress_at: Stamp,
        waiting: Option<Waiting>,
        modified_revision: Revision,
    }
    lacks [
        left_out_before, step_index, end_request, copies, accepts_no_way_back, limit, lanes, batch_domain, decisions,
        watched_groups, plans, awaited_groups, approved_groups, has_own_consent, machines, alerts, has_only_swaps,
        is_routine_upgrade, upgrade_terms, queued_since, guards, installed_versions,
        pause_origins
    ]
}

released! {
    Step {
        node: NodeId,
        phase: Phase,
        phase_since: Stamp,
        attempt: u32,
        failures: u32,
        fence: Option<Fence>,
        from: Option<ReleaseIdent>,
        way: Way,
        origin: Option<ReleaseIdent>,
        is_disturbed: bool,
        batch: Option<u32>,
        skipped: Option<SkipCause>,
        turn: Option<AfterTurnBack>,
        instance: Option<Instance>,
        healthy_since: Option<Stamp>,
        is_soaked: bool,
        is_finishing: bool,
        reboots: u32,
        failure: Option<StepFailure>,
        history: Vec<(Phase, u32, Stamp)>,
        timings: Option<StepTimings>,
        rank: Option<Rank>,
    }
    lacks [
        skips_hooks, hook_says, kill_asked, was_killed, replaced, confirms_health, legacy_soak, reboot, neighbours,
        machine, is_down_by_other_work, is_swap
    ]
}
