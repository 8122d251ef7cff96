//! Events.

use rollcall_ident::{escape_controls, mask_secrets};
use rollcall_proto::v1;
use rollcall_rollout::{
    ChainHead, ChainedRecord, Event, EventCause, HistoryRecord, Phase, StepChange, canonical_bytes,
};

use super::moment;

/// One event of `record`, with its secrets masked.
pub fn event(record: &HistoryRecord, event: &Event) -> v1::Event {
    let shown = as_stored(record, &event.clone().masked());
    v1::Event { reason: mask_secrets(&shown.reason), ..shown }
}

fn as_stored(record: &HistoryRecord, event: &Event) -> v1::Event {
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

/// A record of the audit trail. Only an admin gets its texts as they are stored. Every caller gets its bytes, to verify the chain.
pub fn audit_record(chained: &ChainedRecord, is_for_admin: bool) -> v1::AuditRecord {
    let ChainedRecord { previous, record, hash } = chained;
    let event = if is_for_admin { as_stored } else { event };
    let reason = record.reason.clone().unwrap_or_default();
    v1::AuditRecord {
        revision: record.revision.0,
        at: Some(moment(record.stamp)),
        actor: record.actor.0.clone(),
        reason: if is_for_admin { reason } else { mask_secrets(&reason) },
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
