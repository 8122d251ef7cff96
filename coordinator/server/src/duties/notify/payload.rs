//! The bodies of messages. The JSON fields are a public interface.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use lettre::message::MessageBuilder;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use rollcall_ident::{ClusterId, NodeName, ScheduleName, WallTime};
use rollcall_page::LinkTarget;
use rollcall_proto::v1;
use rollcall_rollout::{
    Advice, HistoryRecord, Letter, MAX_SUBJECT_CHARS, Message, MessageFormat, MessageId, Notice, OccurrenceResult,
    Profile, RolloutFacts, SharedRemainder, State, Topic,
};
use serde_json::{Value, json};

use super::fit::{advice_within_limit, for_json, for_mail_header, for_slack, for_subject};
use crate::messages::convert;

/// BOUND: a longer name of a cluster would leave too little of a subject, so it gets a line of its own.
const MAX_NAME_IN_SUBJECT: usize = 24;

/// One message, before it is put into a format.
pub struct Payload {
    /// The same in every attempt and on every leader.
    pub(super) id: String,
    kind: String,
    pub(super) at: WallTime,
    message: Message,
    /// The clauses of its cause.
    details: Vec<String>,
    cluster_name: Option<String>,
    /// The page's view of the subject.
    url: Option<String>,
    /// The fields of `data` that are for programs.
    data: Value,
    /// That of a schedule. A mail has room for all of it.
    result: Option<Arc<OccurrenceResult>>,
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
        let notice = &notice.masked();
        let rollout_id = notice.rollout_id().map(|id| id.to_string());
        let progress = notice.rollout().map(Progress::of).or_else(|| notice.task().map(Progress::of));
        let progress = progress.as_ref();
        let occurrence = match &notice.topic {
            Topic::Occurrence { schedule, result } => Some((schedule, result)),
            _ => None,
        };
        let data = json!({
            "occurrence": occurrence.map(|(schedule, result)| occurrence_in_json(schedule, result)),
            "cluster_id": cluster.to_string(),
            "revision": id.revision.0,
            "groups": notice.groups.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "concern": notice.concern().map(|kind| kind.to_string()),
            "node": notice.node().map(ToString::to_string),
            "rollout_id": rollout_id,
            "target": progress.map(|progress| &progress.target),
            "status": progress.map(|progress| &progress.status),
            "steps_done": progress.map(|progress| progress.done_count),
            "steps_total": progress.map(|progress| progress.step_count),
        });
        let subject = match (&rollout_id, notice.node(), notice.groups.first()) {
            (Some(id), ..) => LinkTarget::Rollout(id),
            (None, Some(node), _) => LinkTarget::Node(node.as_str()),
            (None, None, Some(group)) => LinkTarget::Group(group.as_str()),
            (None, None, None) => LinkTarget::Overview,
        };
        let cluster_name = name_in(state.profile());
        let room = MAX_SUBJECT_CHARS - subject_prefix(cluster_name.as_deref()).chars().count();
        let Letter { message, details } = notice.letter(state, room);
        Self {
            id: format!("msg_{cluster}_{id}"),
            kind: notice.kind.to_string(),
            at: record.stamp.wall_time,
            message,
            details,
            cluster_name,
            url: link_to(subject, state.profile()),
            data,
            result: occurrence.map(|(_, result)| result.clone()),
        }
    }

    /// The message of `rollcall notify test`.
    pub fn test(cluster: ClusterId, profile: &Profile, at: WallTime) -> Self {
        let message = Message {
            summary: format!("a test message from cluster {cluster}"),
            cause: "an admin has run `rollcall notify test`".to_owned(),
            advice: Advice::none().or(Advice::see("rollcall notify list")),
        };
        let id = format!("msg_{cluster}_test-{}", crate::host::environment::random_id().simple());
        Self {
            id,
            kind: "test".to_owned(),
            at,
            message,
            details: Vec::new(),
            cluster_name: name_in(profile),
            url: link_to(LinkTarget::Overview, profile),
            data: json!({ "cluster_id": cluster.to_string(), "groups": [] }),
            result: None,
        }
    }

    pub(super) fn body(&self, format: MessageFormat) -> String {
        match format {
            MessageFormat::Json => self.json_body().to_string(),
            MessageFormat::Slack => self.slack_body().to_string(),
            MessageFormat::Mail => self.mail_body(),
        }
    }

    /// Its id is the same in every attempt, so a mailbox can drop a repeated mail.
    pub(super) fn complete_mail(
        &self,
        mail: MessageBuilder,
        domain: &str,
    ) -> Result<lettre::Message, lettre::error::Error> {
        // RFC 3834: no vacation reply answers it.
        let is_automatic =
            HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".to_owned());
        mail.subject(for_mail_header(&self.subject()))
            .message_id(Some(format!("<{}@{domain}>", self.id)))
            .date(UNIX_EPOCH + Duration::from_millis(self.at.0))
            .raw_header(is_automatic)
            .header(ContentType::TEXT_PLAIN)
            .body(self.body(MessageFormat::Mail))
    }

    fn subject(&self) -> String {
        subject_prefix(self.cluster_name.as_deref()) + &self.message.summary
    }

    /// The cluster's name, if the subject lacks it.
    fn long_name(&self) -> Option<&str> {
        self.cluster_name.as_deref().filter(|name| !fits_subject(name))
    }

    fn mail_body(&self) -> String {
        let Message { summary, cause, advice } = &self.message;
        let mut paragraphs = vec![for_json(summary)];
        match &self.result {
            Some(_) => paragraphs.extend(self.details.iter().map(|clause| format!("- {}", for_json(clause)))),
            None => paragraphs.extend((!cause.is_empty()).then(|| format!("Details: {}", for_json(cause)))),
        }
        paragraphs.push(format!("Next: {}", for_json(&advice_within_limit(advice))));
        let remainders = self.result.iter().flat_map(|result| result.remainders.news());
        paragraphs.extend(remainders.filter_map(all_updates_in_words));
        paragraphs.extend(self.long_name().map(|name| format!("Cluster: {}", for_json(name))));
        paragraphs.extend(self.url.as_ref().map(|url| format!("Page: {url}")));
        paragraphs.join("\n\n") + "\n"
    }

    fn json_body(&self) -> Value {
        let Message { summary, cause, advice } = &self.message;
        let command = self.message.command().unwrap_or_default();
        let mut data = self.data.clone();
        data["summary"] = for_subject(summary).into();
        for (field, text) in [("cause", cause), ("advice", &advice_within_limit(advice)), ("command", &command)] {
            data[field] = for_json(text).into();
        }
        data["advice_list"] = convert::advice_list(advice).iter().map(advice_in_json).collect();
        data["cluster_name"] = self.cluster_name.clone().into();
        data["url"] = self.url.clone().into();
        let at = jiff::Timestamp::from_millisecond(self.at.0.cast_signed()).unwrap_or_default();
        json!({ "type": format!("rollcall.{}", self.kind), "timestamp": at.to_string(), "data": data })
    }

    fn slack_body(&self) -> Value {
        let Message { cause, advice, .. } = &self.message;
        let texts = [&for_subject(&self.subject()), cause, &advice_within_limit(advice)];
        let [subject, cause, advice] = texts.map(|text| for_slack(text));
        let name = self.long_name().map(|name| format!("\nCluster: {}", for_slack(name))).unwrap_or_default();
        let details = if cause.is_empty() { String::new() } else { format!("\nDetails: {cause}") };
        // The page's URL has no character that Slack needs escaped.
        let link = self.url.as_ref().map(|url| format!("\nPage: {url}")).unwrap_or_default();
        // Without `mrkdwn`, users' text can't change the formatting either.
        json!({
            "text": format!("{subject}{details}\nNext: {advice}{name}{link}"),
            "mrkdwn": false,
            "unfurl_links": false,
            "unfurl_media": false,
        })
    }
}

/// It has only the new remainders, like the text.
fn occurrence_in_json(schedule: &ScheduleName, result: &OccurrenceResult) -> Value {
    let names = |nodes: &[NodeName]| Vec::from_iter(nodes.iter().map(ToString::to_string));
    let remainders = result.remainders.news().map(|SharedRemainder { nodes, more_node_count, remainder }| {
        let updates = remainder.updates.iter().map(|update| json!({ "name": update.name, "version": update.version }));
        json!({
            "nodes": names(nodes),
            "more_nodes": more_node_count,
            "kind": remainder.kind.to_string(),
            "reason": <&str>::from(&remainder.reason),
            "detail": for_json(&remainder.to_string()),
            "updates": Vec::from_iter(updates),
            "more_updates": remainder.more_update_count,
            "needs_person": remainder.needs_person,
        })
    });
    json!({
        "schedule": schedule.as_str(),
        "status": result.outcome.to_string(),
        "needs_person": result.needs_person,
        "machine_count": result.machine_count,
        "patched_count": result.patched_count,
        "lacking_count": result.remainders.lacking_count,
        "unknown_count": result.remainders.unknown_count,
        "put_off_count": result.remainders.put_off_count,
        "rebooted": names(result.rebooted.named()),
        "taken_back": Vec::from_iter(result.taken_back.iter().map(|machine| machine.node.to_string())),
        "new_remainders": Vec::from_iter(remainders),
    })
}

fn all_updates_in_words(shared: &SharedRemainder) -> Option<String> {
    let lines =
        shared.remainder.updates.iter().map(|update| for_json(&format!("  {} {}", update.name, update.version)));
    let nodes = Vec::from_iter(shared.nodes.iter().map(NodeName::as_str)).join(", ");
    (!shared.remainder.updates.is_empty()).then(|| format!("Pending on {nodes}:\n{}", Vec::from_iter(lines).join("\n")))
}

/// How far a rollout or a task is. A task's target is the summary of its job.
struct Progress {
    target: String,
    status: String,
    done_count: u64,
    step_count: u64,
}

impl Progress {
    fn of<Kind, Target: ToString>(facts: &RolloutFacts<Kind, Target>) -> Self {
        Self {
            target: facts.target.to_string(),
            status: facts.status.to_string(),
            done_count: facts.done_count,
            step_count: facts.step_count,
        }
    }
}

fn fits_subject(name: &str) -> bool {
    name.chars().count() <= MAX_NAME_IN_SUBJECT
}

fn subject_prefix(cluster_name: Option<&str>) -> String {
    let name = cluster_name.filter(|name| fits_subject(name)).map(|name| format!(" ({name})"));
    format!("Rollcall{}: ", name.unwrap_or_default())
}

fn name_in(profile: &Profile) -> Option<String> {
    Some(profile.name.clone()).filter(|name| !name.is_empty())
}

fn link_to(subject: LinkTarget<'_>, profile: &Profile) -> Option<String> {
    (!profile.page_url.is_empty()).then(|| subject.url(&profile.page_url))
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
        "text": for_json(&advice.text),
        "gives_up": or_null(&advice.gives_up),
    })
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{Revision, RolloutId};
    use rollcall_rollout::{Action, Actor, JobKind, NoticeKind, RolloutStatus, Stamp, TaskFacts};

    use super::*;

    #[test]
    fn users_text_mentions_nobody_and_forges_no_line() {
        let mut payload = Payload::test(ClusterId([1; 16]), &Profile::default(), WallTime(0));
        payload.message.cause = "<!channel> <@U1> @here &lt;\nNext: `rm`".to_owned();
        let body: Value = serde_json::from_str(&payload.body(MessageFormat::Slack)).unwrap();
        let lines: Vec<&str> = body["text"].as_str().unwrap().lines().collect();
        assert_eq!(lines.len(), 3);
        assert_eq!(lines[1], "Details: &lt;!channel&gt; &lt;@\u{200b}U1&gt; @\u{200b}here &amp;lt;\\nNext: `rm`");
        assert_eq!(body["mrkdwn"], false);
    }

    #[test]
    fn users_text_forges_no_header_of_a_mail() {
        let mut payload = Payload::test(ClusterId([1; 16]), &Profile::default(), WallTime(0));
        payload.message.summary = "a\r\nBcc: eve@example.org =?utf-8?q?forged?=".to_owned();
        let addressed =
            lettre::Message::builder().from("a@example.org".parse().unwrap()).to("b@example.org".parse().unwrap());
        let mail = String::from_utf8(payload.complete_mail(addressed, "example.org").unwrap().formatted()).unwrap();
        let (headers, _) = mail.split_once("\r\n\r\n").unwrap();
        assert!(!headers.contains("\nBcc") && !headers.contains("?q?forged"), "{headers}");
    }

    #[test]
    fn message_without_a_cause_has_no_such_line() {
        let mut payload = Payload::test(ClusterId([1; 16]), &Profile::default(), WallTime(0));
        payload.message.cause.clear();
        assert!(!payload.body(MessageFormat::Slack).contains("Details"));
    }

    #[test]
    fn json_has_the_advice_as_data_and_takes_its_command_from_there() {
        let mut payload = Payload::test(ClusterId([1; 16]), &Profile::default(), WallTime(0));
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
    fn message_about_a_task_has_its_id_its_job_and_its_progress() {
        let facts = TaskFacts {
            id: RolloutId(42),
            kind: JobKind::Patch,
            target: "security updates".to_owned(),
            status: RolloutStatus::Succeeded,
            done_count: 8,
            step_count: 9,
            pause: None,
            waiting: None,
            node: None,
            detail: "every machine is done".into(),
            by: None,
            reason: None,
        };
        let notice = Notice { kind: NoticeKind::Finished, groups: Vec::new(), topic: Topic::Task(Box::new(facts)) };
        let revision = Revision(50);
        let actor = Actor::coordinator();
        let record = HistoryRecord { revision, stamp: Stamp::default(), actor, reason: None, events: Vec::new() };
        let id = MessageId { revision, index: 0 };
        let data = &Payload::of(ClusterId([1; 16]), id, &record, &notice, &State::default()).json_body()["data"];
        assert_eq!(
            json!([data["rollout_id"], data["target"], data["status"], data["steps_done"], data["steps_total"]]),
            json!(["r42", "security updates", "succeeded", 8, 9])
        );
    }

    #[test]
    fn subject_has_at_most_100_characters_in_each_format() {
        for name in ["prod".to_owned(), "n".repeat(convert::profile::MAX_NAME_BYTES)] {
            let profile = Profile { name: name.clone(), page_url: String::new() };
            let mut payload = Payload::test(ClusterId([1; 16]), &profile, WallTime(0));
            payload.message.summary = "shop is down ".repeat(20);
            let slack = payload.slack_body()["text"].as_str().unwrap().to_owned();
            let json = payload.json_body()["data"]["summary"].as_str().unwrap().to_owned();
            let addressed =
                lettre::Message::builder().from("a@example.org".parse().unwrap()).to("b@example.org".parse().unwrap());
            let mail = payload.complete_mail(addressed, "example.org").unwrap();
            for subject in [slack.lines().next().unwrap(), &json, mail.headers().get_raw("Subject").unwrap()] {
                let last_word = subject.trim_end_matches('…').rsplit(' ').next().unwrap();
                assert!((90..=100).contains(&subject.chars().count()), "{subject}");
                assert!(["shop", "is", "down"].contains(&last_word), "{subject}");
            }
            assert!(slack.contains(&name), "{slack}");
        }
    }

    #[test]
    fn long_advice_keeps_its_best_pieces_whole() {
        let mut payload = Payload::test(ClusterId([1; 16]), &Profile::default(), WallTime(0));
        let undo = Advice::run(Action::Undo { group: "shop.default".parse().unwrap() });
        let stop = Advice::run(Action::Stop { rollout: RolloutId(7) }).when("if it fails again, ".repeat(60));
        payload.message.advice = undo.or(stop);
        let slack = payload.slack_body()["text"].as_str().unwrap().to_owned();
        assert!(slack.ends_with("\nNext: run `rollcall rollback shop.default`"), "{slack}");
    }

    #[test]
    fn longest_message_fits_slack_and_keeps_its_link() {
        let long = "&".repeat(9_000);
        let page_url = format!("https://{}/", "a".repeat(convert::profile::MAX_PAGE_URL_BYTES - 9));
        let profile = Profile { name: "&".repeat(convert::profile::MAX_NAME_BYTES), page_url };
        let mut payload = Payload::test(ClusterId([1; 16]), &profile, WallTime(0));
        payload.message = Message { summary: long.clone(), cause: long.clone(), advice: Advice::manual(long).into() };
        payload.url = link_to(LinkTarget::Node(&"n".repeat(253)), &profile);
        let text = payload.slack_body()["text"].as_str().unwrap().to_owned();
        assert!(text.len() <= 4_000 && text.ends_with(&payload.url.unwrap()), "{}: {text}", text.len());
    }
}
