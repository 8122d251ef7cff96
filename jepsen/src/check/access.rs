//! S1 and S2: a request takes effect only with its sender's rights at that revision, and the audit trail names that sender.
//!
//! Each request is sent once with a unique reason, which finds its audit record. The rights come from replaying the requests in
//! revision order. The cluster's own lists of users and keys are never read.

use std::collections::BTreeMap;

use rollcall_proto::v1::AuditRecord;

use crate::check::Verdict;

const RIGHTS: &str = "S1 no request takes effect without the role or after a revocation";
const ACTOR: &str = "S2 the audit trail names the proved caller";

/// What a caller may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rights {
    /// It has no valid key.
    Nothing,
    /// It may read.
    Viewer,
    /// It may change this group.
    OperatorOf(&'static str),
    /// It may do everything.
    Admin,
}

/// A client, as the test set it up.
#[derive(Debug, Clone)]
pub struct Caller {
    /// The actor that its audit records must show.
    pub actor: &'static str,
    /// The printed id of its key.
    pub key_id: String,
    /// Its rights before the first request.
    pub rights: Rights,
}

/// What a caller asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    /// Declares this group.
    Write(&'static str),
    /// Changes the rights of this actor. [`Rights::Nothing`] revokes its key.
    Change(&'static str, Rights),
}

/// What the caller learned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// It took effect at this revision.
    Accepted(u64),
    /// It was refused for the caller's key or role.
    Refused,
    /// It may or may not have taken effect.
    Unknown,
}

/// One attempt.
#[derive(Debug, Clone)]
pub struct Attempt {
    /// The request's unique reason.
    pub tag: String,
    /// The [`Caller::actor`] who sent it.
    pub sender: &'static str,
    /// The request.
    pub request: Request,
    /// The answer.
    pub answer: Answer,
}

/// Judges the attempts against the whole audit trail.
pub fn check(callers: &[Caller], attempts: &[Attempt], audit: &[AuditRecord]) -> [Verdict; 2] {
    let mut callers: BTreeMap<_, _> = callers.iter().map(|caller| (caller.actor, caller.clone())).collect();
    let by_tag: BTreeMap<_, _> = attempts.iter().map(|attempt| (&attempt.tag, attempt)).collect();
    let (mut unauthorised, mut misnamed, mut applied) = (Vec::new(), Vec::new(), BTreeMap::new());
    for record in audit {
        let Some(Attempt { tag, sender, request, answer }) = by_tag.get(&record.reason) else { continue };
        let (Caller { rights, key_id, .. }, revision) = (&callers[sender], record.revision);
        applied.insert(tag, revision);
        if !is_allowed(*rights, *request) || *answer == Answer::Refused {
            unauthorised
                .push(format!("{request:?} of {sender} took effect at {revision} with {rights:?} ({answer:?})"));
        }
        if record.actor != *sender || !record.proof.ends_with(key_id) {
            misnamed
                .push(format!("{sender} sent revision {revision}, which names {} ({})", record.actor, record.proof));
        }
        if let Request::Change(actor, rights) = request
            && let Some(changed) = callers.get_mut(actor).filter(|caller| caller.rights != Rights::Nothing)
        {
            changed.rights = *rights;
        }
    }
    for Attempt { tag, answer, .. } in attempts {
        if matches!(answer, Answer::Accepted(revision) if applied.get(tag) != Some(revision)) {
            misnamed.push(format!("{tag} is {answer:?} and has no record there"));
        }
    }
    let refused = attempts.iter().filter(|attempt| attempt.answer == Answer::Refused).count();
    let writes =
        attempts.iter().filter(|it| matches!(it.request, Request::Write(_)) && applied.contains_key(&it.tag)).count();
    let changes = applied.len() - writes;
    let evidence = format!("{writes} writes and {changes} changes of rights applied, {refused} requests refused");
    [(RIGHTS, unauthorised), (ACTOR, misnamed)].map(|(promise, violations)| {
        if violations.is_empty() && [writes, changes, refused].contains(&0) {
            return Verdict::unknown(promise, &evidence);
        }
        Verdict::from_violations(promise, &evidence, &violations)
    })
}

fn is_allowed(rights: Rights, request: Request) -> bool {
    match (rights, request) {
        (Rights::OperatorOf(own), Request::Write(group)) => own == group,
        (rights, _) => rights == Rights::Admin,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome::{self, Held, Unknown, Violated};

    /// Judges a lawful history after `change`: ann writes, loses her rights, and is refused.
    fn judged(left: Rights, change: impl Fn(&mut [Attempt], &mut Vec<AuditRecord>)) -> [Outcome; 2] {
        let callers = [("admin", Rights::Admin), ("ann", Rights::OperatorOf("a.b"))].map(|(actor, rights)| Caller {
            actor,
            key_id: actor.to_uppercase(),
            rights,
        });
        let mut attempts = [
            ("1", "ann", Request::Write("a.b"), Answer::Accepted(1)),
            ("2", "admin", Request::Change("ann", left), Answer::Unknown),
            ("3", "ann", Request::Write("a.b"), Answer::Refused),
            ("4", "ann", Request::Write("a.b"), Answer::Unknown),
        ]
        .map(|(tag, sender, request, answer)| Attempt { tag: tag.into(), sender, request, answer });
        let mut audit = vec![record(1, "ann"), record(2, "admin")];
        change(&mut attempts, &mut audit);
        check(&callers, &attempts, &audit).map(|verdict| verdict.outcome)
    }

    fn record(revision: u64, actor: &str) -> AuditRecord {
        let proof = format!("key {}", actor.to_uppercase());
        AuditRecord { revision, actor: actor.into(), reason: revision.to_string(), proof, ..Default::default() }
    }

    #[test]
    fn write_without_the_rights_is_found() {
        for left in [Rights::Viewer, Rights::Nothing, Rights::OperatorOf("c.d")] {
            assert_eq!(judged(left, |_, _| {}), [Held, Held]);
            assert_eq!(judged(left, |_, audit| audit.push(record(4, "ann"))), [Violated, Held]);
        }
        assert_eq!(judged(Rights::Viewer, |attempts, _| attempts[0].answer = Answer::Refused), [Violated, Held]);
    }

    #[test]
    fn wrong_or_missing_audit_record_is_found() {
        assert_eq!(judged(Rights::Viewer, |_, audit| audit[0].actor = "admin".into()), [Held, Violated]);
        assert_eq!(judged(Rights::Viewer, |_, audit| audit[0].proof = "claimed".into()), [Held, Violated]);
        assert_eq!(judged(Rights::Viewer, |_, audit| audit.clear()), [Unknown, Violated]);
    }
}
