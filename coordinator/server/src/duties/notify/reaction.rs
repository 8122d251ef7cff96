//! What the leader does after a failed attempt.
//!
//! Sources: "Delivery success and failure" in Standard Webhooks, and "Handling errors" in Slack's guide to incoming webhooks.

use std::time::Duration;

use reqwest::StatusCode;
use rollcall_rollout::MessageFormat;

use crate::duties::outbound::Failed;

/// BOUND: the attempts after which the leader may give up on a message.
const ATTEMPTS_BEFORE_DROP: u32 = 3;

/// BOUND: the age up to which a message is retried. The schedule of Standard Webhooks ends after three days.
pub(super) const RETRY_FOR: Duration = Duration::from_hours(72);

/// Slack's errors that concern the webhook, its channel or its workspace. Some come with the status 400.
const SLACK_WEBHOOK_ERRORS: [&str; 11] = [
    "action_prohibited",
    "channel_is_archived",
    "channel_not_found",
    "invalid_token",
    "no_active_hooks",
    "no_service",
    "no_service_id",
    "no_team",
    "posting_to_general_channel_denied",
    "team_disabled",
    "user_not_found",
];

/// Slack's errors that concern one message, which must not be sent again.
const SLACK_MESSAGE_ERRORS: [&str; 3] = ["invalid_payload", "no_text", "too_many_attachments"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reaction {
    /// Send the message again after a pause.
    Retry,
    /// Count the message as missed, and go on with the next.
    Drop,
    /// Keep the messages, and send nothing until an admin changes the receiver.
    Disable,
}

impl Reaction {
    /// `failure_count` includes this attempt, and `age` is the message's.
    pub fn to(failed: &Failed, format: MessageFormat, failure_count: u32, age: Duration) -> Self {
        let is_from_slack = format == MessageFormat::Slack && failed.status.is_some_and(|it| it.is_client_error());
        let slack_says = |errors: &[&str]| is_from_slack && errors.contains(&failed.words.as_str());
        let is_about_the_body = matches!(
            failed.status,
            Some(StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY)
        );
        let is_hopeless = failure_count >= ATTEMPTS_BEFORE_DROP && (is_about_the_body || age > RETRY_FOR);
        if failed.status == Some(StatusCode::GONE) || slack_says(&SLACK_WEBHOOK_ERRORS) {
            Self::Disable
        } else if is_hopeless || slack_says(&SLACK_MESSAGE_ERRORS) {
            Self::Drop
        } else {
            Self::Retry
        }
    }
}

#[cfg(test)]
mod tests {
    use MessageFormat::{Json, Slack};
    use Reaction::{Disable, Drop, Retry};

    use super::*;

    #[test]
    fn each_answer_has_its_reaction() {
        // The reactions are to the first attempt, to the third, and to the third after four days.
        for (format, status, words, expected) in [
            (Json, 0, "", [Retry, Retry, Drop]),
            (Json, 301, "", [Retry, Retry, Drop]),
            (Json, 400, "invalid_token", [Retry, Drop, Drop]),
            (Json, 401, "", [Retry, Retry, Drop]),
            (Json, 404, "no_service", [Retry, Retry, Drop]),
            (Json, 410, "", [Disable; 3]),
            (Json, 413, "", [Retry, Drop, Drop]),
            (Json, 422, "", [Retry, Drop, Drop]),
            (Json, 429, "", [Retry, Retry, Drop]),
            (Json, 502, "", [Retry, Retry, Drop]),
            (Slack, 400, "invalid_payload", [Drop; 3]),
            (Slack, 400, "invalid_token", [Disable; 3]),
            (Slack, 400, "text too long", [Retry, Drop, Drop]),
            (Slack, 403, "action_prohibited", [Disable; 3]),
            (Slack, 404, "no_service", [Disable; 3]),
            (Slack, 404, "404 Not Found nginx", [Retry, Retry, Drop]),
            (Slack, 410, "channel_is_archived", [Disable; 3]),
            (Slack, 429, "rate_limited", [Retry, Retry, Drop]),
            (Slack, 500, "rollup_error", [Retry, Retry, Drop]),
        ] {
            let failed =
                Failed { status: StatusCode::from_u16(status).ok(), words: words.to_owned(), ..Failed::default() };
            let attempts = [(1, 96), (3, 71), (3, 96)];
            let got = attempts.map(|(count, hours)| Reaction::to(&failed, format, count, Duration::from_hours(hours)));
            assert_eq!(got, expected, "{format} {status} {words}");
        }
    }
}
