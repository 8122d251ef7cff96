//! Receivers of notifications.

use std::collections::BTreeSet;

use rollcall_ident::UserName;
use rollcall_proto::v1;
use rollcall_rollout::{MessageFormat, NoticeKind, Receiver};

use super::{FieldError, moment};

/// The error does not quote the text, which may be a URL in the wrong place.
pub fn name(text: &str) -> Result<UserName, FieldError> {
    let expected = "expected a name like `on-call`: letters, digits, '-', '_' and '.', at most 64, and not `rollcall`";
    text.parse().map_err(|_| FieldError::new("name", expected))
}

pub fn format(text: &str) -> Result<MessageFormat, FieldError> {
    text.trim().parse().map_err(|_| FieldError::new("format", "expected json, slack or mail"))
}

/// No kinds stand for all of this feature level, and so does `all`. Case does not matter, and a hyphen or a space may
/// replace the underscore.
pub fn kinds(texts: &[String], level: u32) -> Result<BTreeSet<NoticeKind>, FieldError> {
    let parse = |text: &String| {
        let kind: Option<NoticeKind> = text.trim().to_ascii_lowercase().replace(['-', ' '], "_").parse().ok();
        NoticeKind::choices(level).find(|choice| Some(*choice) == kind).ok_or_else(|| {
            let known: Vec<String> = NoticeKind::choices(level).map(|kind| kind.to_string()).collect();
            let remark = match kind {
                Some(NoticeKind::Resolved) => "; every receiver hears of the end of what it was told",
                Some(_) => "; it needs a higher feature level, so upgrade every peer",
                None => "",
            };
            FieldError::new("kinds", format!("{text:?} is none of {}{remark}", known.join(", ")))
        })
    };
    if texts.iter().all(|text| text.trim().eq_ignore_ascii_case("all")) {
        Ok(NoticeKind::choices(level).collect())
    } else {
        texts.iter().map(parse).collect()
    }
}

/// A receiver without its secrets.
pub fn receiver(name: &UserName, receiver: &Receiver, header_name: String) -> v1::Receiver {
    let subscription = &receiver.subscription;
    v1::Receiver {
        name: name.to_string(),
        format: subscription.format.to_string(),
        groups: subscription.groups.0.iter().map(ToString::to_string).collect(),
        kinds: subscription.kinds.iter().map(ToString::to_string).collect(),
        added_by: receiver.added_by.0.clone(),
        added_at: Some(moment(receiver.added_at)),
        delivered: receiver.delivered_count,
        pending: receiver.queue.len() as u64,
        missed: receiver.missed_count,
        failing_since: receiver.failure.as_ref().map(|(since, _)| moment(*since)),
        problem: receiver.failure.as_ref().map(|(_, problem)| problem.clone()).unwrap_or_default(),
        disabled: receiver.is_disabled,
        dropped_for: receiver.dropped_for.clone().unwrap_or_default(),
        header_name,
        refused_recipients: Vec::from_iter(receiver.recipients.refused.iter().map(|(address, refusal)| {
            v1::RefusedRecipient {
                address: address.clone(),
                problem: refusal.to_string(),
                permanent: refusal.is_permanent(),
            }
        })),
    }
}
