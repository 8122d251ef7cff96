//! The bodies of messages. The JSON fields are a public interface.

use rollcall_ident::{ClusterId, WallTime, escape_controls};
use rollcall_proto::v1;
use rollcall_rollout::{Advice, HistoryRecord, Message, MessageFormat, MessageId, Notice, State};
use rollcall_tls::secret_input::redact;
use serde_json::{Value, json};

use crate::convert;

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
            advice: Advice::none().or(Advice::see("rollcall notify list")),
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
        let Message { summary, cause, advice: list } = &self.message;
        let command = self.message.command().unwrap_or_default();
        let [summary, cause, advice, command] =
            [summary, cause, &list.to_string(), &command].map(|text| one_line(text));
        let body = match format {
            MessageFormat::Json => {
                let mut data = self.data.clone();
                for (field, text) in [("summary", summary), ("cause", cause), ("advice", advice), ("command", command)]
                {
                    data[field] = text.into();
                }
                data["advice_list"] = convert::advice_list(list).iter().map(advice_in_json).collect();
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

/// The same fields as in `rollcall explain -o json`.
fn advice_in_json(advice: &v1::Advice) -> Value {
    let or_null = |text: &str| if text.is_empty() { Value::Null } else { text.into() };
    let until = advice.until.and_then(|at| jiff::Timestamp::new(at.seconds, at.nanos).ok());
    json!({
        "action": advice.action,
        "rollout_id": or_null(&advice.rollout_id),
        "group": or_null(&advice.group),
        "node": or_null(&advice.node),
        "release": or_null(&advice.release),
        "freeze_id": or_null(&advice.freeze_id),
        "force": advice.force,
        "until_at": until.map(|at| format!("{at:.3}")),
        "duration_ms": advice.duration_ms,
        "command": advice.command,
        "text": one_line(&advice.text),
        "gives_up": or_null(&advice.gives_up),
    })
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
    use rollcall_rollout::Action;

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
    fn json_has_the_advice_as_data_and_takes_its_command_from_there() {
        let mut payload = Payload::test(ClusterId([1; 16]), WallTime(0));
        let revoke = Action::Revoke { node: "a".parse().unwrap(), force: true };
        payload.message.advice =
            Advice::manual("`rollcall forged` helps").or(Advice::run(revoke)).or(Advice::see("rollcall explain a"));
        let body: Value = serde_json::from_str(&payload.body(MessageFormat::Json)).unwrap();
        assert_eq!(body["data"]["command"], "rollcall explain a");
        let last = &body["data"]["advice_list"][2];
        assert_eq!(
            json!([last["action"], last["node"], last["force"], last["gives_up"]]),
            json!(["revoke", "a", true, "budget"])
        );
        assert_eq!(last["command"], json!(["rollcall", "token", "revoke", "a", "--force"]));
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        assert!(one_line(&format!("a{}", "é".repeat(MAX_TEXT_BYTES))).ends_with("é…"));
    }
}
