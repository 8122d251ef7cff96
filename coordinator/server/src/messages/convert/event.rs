//! Events.

use rollcall_ident::escape_controls;
use rollcall_proto::v1;
use rollcall_rollout::{
    ChainHead, ChainedRecord, Event, EventCause, HistoryRecord, Phase, StepChange, canonical_bytes,
};

use super::moment;

/// One event of `record`.
pub fn event(record: &HistoryRecord, event: &Event) -> v1::Event {
    let node = event.node();
    v1::Event {
        revision: record.revision.0,
        at: Some(moment(record.stamp)),
        kind: kind(event).to_owned(),
        group: event.group().map(ToString::to_string).unwrap_or_default(),
        rollout_id: event.rollout().map(|id| id.to_string()).unwrap_or_default(),
        node_id: node.map(|(id, _)| id.to_string()).unwrap_or_default(),
        node_name: node.map(|(_, name)| name.to_string()).unwrap_or_default(),
        actor: record.actor.0.clone(),
        reason: record.reason.clone().unwrap_or_default(),
        message: escape_controls(&event.to_string()).into_owned(),
        output: event.output().to_owned(),
        causes: event.clone().into_causes().into_iter().map(cause).collect(),
        installation: match event {
            Event::PackagesInstalled { installation, .. } => Some(super::updates::installation(installation)),
            _ => None,
        },
        feature_level: if let Event::FeatureLevelRaised { level } = event { *level } else { 0 },
    }
}

fn cause(EventCause { code, values }: EventCause) -> v1::Cause {
    v1::Cause { code, values: values.into_iter().map(|(name, value)| (name.to_owned(), value)).collect() }
}

/// A step's success has its own event kind, because programs wait for it.
pub fn kind(event: &Event) -> &'static str {
    match event {
        Event::StepEntered { phase: Phase::Succeeded, .. } => "step_succeeded",
        Event::Task(event) if matches!(event.step(), Some((.., StepChange::Entered(Phase::Succeeded)))) => {
            "step_succeeded"
        }
        event => event.name(),
    }
}

/// A record of the audit trail.
pub fn audit_record(chained: &ChainedRecord) -> v1::AuditRecord {
    let ChainedRecord { previous, record, hash } = chained;
    v1::AuditRecord {
        revision: record.revision.0,
        at: Some(moment(record.stamp)),
        actor: record.actor.0.clone(),
        reason: record.reason.clone().unwrap_or_default(),
        proof: record.proof().map(|proof| proof.to_string()).unwrap_or_default(),
        events: record.events.iter().filter(|each| !each.is_proof()).map(|each| event(record, each)).collect(),
        record: canonical_bytes(record),
        previous: Some(audit_head(*previous)),
        hash: hash.0.to_vec(),
    }
}

/// Converts the head of the audit chain.
pub fn audit_head(head: ChainHead) -> v1::AuditHead {
    v1::AuditHead { revision: head.revision.0, hash: head.hash.0.to_vec() }
}
