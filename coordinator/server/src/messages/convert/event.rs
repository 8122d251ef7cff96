//! Events.

use rollcall_ident::{escape_controls, mask_secrets};
use rollcall_proto::v1;
use rollcall_rollout::{
    ChainHead, ChainedRecord, Event, EventCause, HistoryRecord, Phase, StepChange, canonical_bytes,
};

use super::moment;

/// One event of `record`, with its secrets masked.
pub fn event(record: &HistoryRecord, event: &Event) -> v1::Event {
    let mut shown = as_stored(record, &event.clone().masked());
    let reason = mask_secrets(&shown.reason);
    // Only version 0.7 and earlier have stored such a reason. Their events may quote it.
    if reason != shown.reason {
        shown.message = shown.message.replace(&*escape_controls(&shown.reason), &escape_controls(&reason));
        for value in shown.causes.iter_mut().flat_map(|cause| cause.values.values_mut()) {
            *value = value.replace(&shown.reason, &reason);
        }
    }
    v1::Event { reason, ..shown }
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
            Event::PackagesInstalled { installation, .. } => Some(super::updates::installation(installation, &[])),
            Event::OffersInstalled { installation, offers, .. } => {
                Some(super::updates::installation(installation, offers))
            }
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

/// A record of the audit trail. A caller who may not read its secrets gets masked texts, and not its bytes.
pub fn audit_record(chained: &ChainedRecord, may_read_secrets: bool) -> v1::AuditRecord {
    let ChainedRecord { previous, record, hash } = chained;
    let reason = record.reason.clone().unwrap_or_default();
    let has_secret =
        || mask_secrets(&reason) != reason || record.events.iter().any(|each| each.clone().masked() != *each);
    let is_whole = may_read_secrets || !has_secret();
    let event = if is_whole { as_stored } else { event };
    // The caller can't hash the bytes, so an altered record must not get its stored hash.
    let hash = if is_whole { *hash } else { previous.extended_by(record).hash };
    v1::AuditRecord {
        revision: record.revision.0,
        at: Some(moment(record.stamp)),
        actor: record.actor.0.clone(),
        reason: if is_whole { reason } else { mask_secrets(&reason) },
        proof: record.proof().map(|proof| proof.to_string()).unwrap_or_default(),
        events: record.events.iter().filter(|each| !each.is_proof()).map(|each| event(record, each)).collect(),
        record: if is_whole { canonical_bytes(record) } else { Vec::new() },
        previous: Some(audit_head(*previous)),
        hash: hash.0.to_vec(),
    }
}

/// Converts the head of the audit chain.
pub fn audit_head(head: ChainHead) -> v1::AuditHead {
    v1::AuditHead { revision: head.revision.0, hash: head.hash.0.to_vec() }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{Revision, RolloutId};
    use rollcall_rollout::{Actor, JobKind, Stamp, TaskChange, TaskEvent};

    use super::*;

    /// A run's start, as version 0.7 has stored it.
    fn old_record(job: &str, reason: &str) -> ChainedRecord {
        let change = TaskChange::Started { job: job.to_owned(), machine_count: 1 };
        let started = TaskEvent { rollout: RolloutId(7), kind: JobKind::Run, change };
        let record = HistoryRecord {
            revision: Revision(7),
            stamp: Stamp::default(),
            actor: Actor("ann".to_owned()),
            reason: Some(reason.to_owned()),
            events: vec![Event::Task(Box::new(started))],
        };
        let previous = ChainHead::default();
        ChainedRecord { previous, hash: previous.extended_by(&record).hash, record }
    }

    #[test]
    fn old_record_with_a_secret_is_whole_only_for_those_with_the_right() {
        let has_secret = |shown: &v1::AuditRecord| {
            let bytes = String::from_utf8_lossy(&shown.record);
            [bytes.contains("sesame"), format!("{shown:?}").contains("sesame")]
        };
        for chained in [old_record("env PGPASSWORD=sesame true", "why"), old_record("true", "password=sesame")] {
            let whole = audit_record(&chained, true);
            let masked = audit_record(&chained, false);
            assert_eq!([has_secret(&whole), has_secret(&masked)], [[true; 2], [false; 2]]);
            assert_eq!(masked.hash, whole.hash);

            let altered = ChainedRecord { record: old_record("env PGPASSWORD=x false", "").record, ..chained };
            assert_ne!(audit_record(&altered, false).hash, whole.hash);
        }
        let harmless = old_record("env PGPASSWORD=*** true", "why");
        assert_eq!(audit_record(&harmless, false), audit_record(&harmless, true));
    }
}
