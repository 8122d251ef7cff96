//! Receivers of notifications.

use std::collections::BTreeSet;

use rollcall_ident::UserName;
use rollcall_proto::v1;
use rollcall_rollout::{MessageFormat, NoticeKind, Receiver};
use strum::IntoEnumIterator as _;

use super::{FieldError, moment};

/// The error does not quote the text, which may be a URL in the wrong place.
pub fn name(text: &str) -> Result<UserName, FieldError> {
    let expected = "expected a name like `on-call`: letters, digits, '-', '_' and '.', at most 64, and not `rollcall`";
    text.parse().map_err(|_| FieldError::new("name", expected))
}

pub fn format(text: &str) -> Result<MessageFormat, FieldError> {
    text.trim().parse().map_err(|_| FieldError::new("format", "expected json or slack"))
}

/// No kinds stand for all, and so does `all`. Case does not matter, and a hyphen or a space may replace the underscore.
pub fn kinds(texts: &[String]) -> Result<BTreeSet<NoticeKind>, FieldError> {
    let parse = |text: &String| {
        text.trim().to_ascii_lowercase().replace(['-', ' '], "_").parse().map_err(|_| {
            let known: Vec<String> = NoticeKind::iter().map(|kind| kind.to_string()).collect();
            FieldError::new("kinds", format!("{text:?} is none of {}", known.join(", ")))
        })
    };
    if texts.iter().all(|text| text.trim().eq_ignore_ascii_case("all")) {
        Ok(NoticeKind::iter().collect())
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
    }
}
