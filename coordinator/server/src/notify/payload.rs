//! The bodies of messages. The JSON fields are a public interface.

use rollcall_ident::{ClusterId, WallTime, escape_controls};
use rollcall_rollout::{HistoryRecord, Message, MessageFormat, MessageId, Notice, State};
use rollcall_tls::secret_input::redact;
use serde_json::{Value, json};

/// BOUND: bytes in each of a message's texts. Slack shortens messages beyond 4,000 characters.
const MAX_TEXT_BYTES: usize = 1_200;

/// One message, before it is put into a format.
pub struct Payload {
    /// The same in every attempt and on every leader.
    pub(super) id: String,
    kind: String,
    at: WallTime,
    message: Message,
    /// The fields of `data` that are for programs.
    data: Value,
}

impl Payload {
    /// The message for a queued notice.
    pub(super) fn of(
        cluster: ClusterId,
        id: MessageId,
        record: &HistoryRecord,
        notice: &Notice,
        state: &State,
    ) -> Self {
        let rollout = notice.rollout();
        let data = json!({
            "cluster_id": cluster.to_string(),
            "revision": id.revision.0,
            "groups": notice.groups.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "node": notice.node().map(ToString::to_string),
            "rollout_id": rollout.map(|facts| facts.id.to_string()),
            "target": rollout.map(|facts| facts.target.to_string()),
            "status": rollout.map(|facts| facts.status.to_string()),
            "steps_done": rollout.map(|facts| facts.done_count),
            "steps_total": rollout.map(|facts| facts.step_count),
        });
        let (id, kind) = (format!("msg_{cluster}_{id}"), notice.kind.to_string());
        Self { id, kind, at: record.stamp.wall_time, message: notice.message(state), data }
    }

    /// The message of `rollcall notify test`.
    pub fn test(cluster: ClusterId, at: WallTime) -> Self {
        let message = Message {
            summary: format!("a test message from cluster {cluster}"),
            cause: "an admin has run `rollcall notify test`".to_owned(),
            advice: "no action needed; see `rollcall notify list`".to_owned(),
            command: "rollcall notify list".to_owned(),
        };
        let id = format!("msg_{cluster}_test-{}", crate::environment::random_id().simple());
        Self {
            id,
            kind: "test".to_owned(),
            at,
            message,
            data: json!({ "cluster_id": cluster.to_string(), "groups": [] }),
        }
    }

    pub(super) fn body(&self, format: MessageFormat) -> String {
        let Message { summary, cause, advice, command } = &self.message;
        let [summary, cause, advice, command] = [summary, cause, advice, command].map(|text| one_line(text));
        let body = match format {
            MessageFormat::Json => {
                let mut data = self.data.clone();
                for (field, text) in [("summary", summary), ("cause", cause), ("advice", advice), ("command", command)]
                {
                    data[field] = text.into();
                }
                let at = jiff::Timestamp::from_millisecond(self.at.0.cast_signed()).unwrap_or_default();
                json!({ "type": format!("rollcall.{}", self.kind), "timestamp": at.to_string(), "data": data })
            }
            // Without `mrkdwn`, users' text can't change the formatting either.
            MessageFormat::Slack => json!({
                "text": for_slack(&format!("Rollcall: {summary}\nCause: {cause}\nNext: {advice}")),
                "mrkdwn": false,
                "unfurl_links": false,
                "unfurl_media": false,
            }),
        };
        body.to_string()
    }
}

/// A line break in a reason could otherwise forge a line of the message.
fn one_line(text: &str) -> String {
    let line = escape_controls(&redact(text)).into_owned();
    if line.len() <= MAX_TEXT_BYTES {
        line
    } else {
        format!("{}…", &line[..line.floor_char_boundary(MAX_TEXT_BYTES)])
    }
}

/// Slack's mentions and links begin with `<`. Servers that copy its format, such as Mattermost, also act on a plain
/// `@channel`, so a zero-width space follows each `@`.
fn for_slack(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('@', "@\u{200b}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_text_mentions_nobody_and_forges_no_line() {
        let mut payload = Payload::test(ClusterId([1; 16]), WallTime(0));
        payload.message.cause = "<!channel> <@U1> @here &lt;\nNext: `rm`".to_owned();
        let body: Value = serde_json::from_str(&payload.body(MessageFormat::Slack)).unwrap();
        let lines: Vec<&str> = body["text"].as_str().unwrap().lines().collect();
        assert_eq!(lines.len(), 3);
        assert_eq!(lines[1], "Cause: &lt;!channel&gt; &lt;@\u{200b}U1&gt; @\u{200b}here &amp;lt;\\nNext: `rm`");
        assert_eq!(body["mrkdwn"], false);
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        assert!(one_line(&format!("a{}", "é".repeat(MAX_TEXT_BYTES))).ends_with("é…"));
    }
}
