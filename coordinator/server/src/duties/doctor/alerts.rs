//! Checks that every turn would get its silences, whichever peer is the leader.

use rollcall_rollout::{Finding, Group, Node, ProblemSubject, Severity, State};

use crate::consensus::raft::Consensus;
use crate::messages::matcher::Matchers;

pub(super) const CHECK_COUNT: usize = 2;

const NO_SILENCE: &str = "its turns get no silence";

/// Its checks:
///
/// - `alertmanager_key_missing`: A peer can't decrypt the credentials for Alertmanager. Severity: warning.
pub(super) async fn missing_keys(consensus: &Consensus, state: &State) -> Vec<Finding> {
    let Some((key, _)) = state.alerting().connection.as_ref().and_then(|it| it.sealed_header.as_ref()) else {
        return Vec::new();
    };
    let surveyed = consensus.survey_sealing_keys(&[*key]).await;
    let findings = surveyed.into_iter().filter(|(_, missing)| !missing.is_empty()).map(|(peer, _)| Finding {
        severity: Severity::Warning,
        check: "alertmanager_key_missing",
        subject: ProblemSubject::Peer(peer),
        text: "as the leader, it could not use Alertmanager, because it lacks the key of the credentials".to_owned(),
        advice: "give it the `notify_key_file` of the other peers, or connect Alertmanager again".into(),
    });
    findings.collect()
}

/// The lists of matchers into which some node has nothing to insert.
///
/// - `matchers_incomplete`: An alert matcher refers to a label of the node, and a node lacks that label. Severity: warning.
pub(super) fn incomplete_silences(state: &State) -> Vec<Finding> {
    let mut found = Vec::new();
    for group in state.groups().values() {
        let members = || state.members(group).map(|(node, _)| node);
        let (policy, of) = (&group.policy, Some(group));
        found.extend(policy.silence_alerts.iter().filter_map(|text| incomplete(text, of, members(), NO_SILENCE)));
        let lists = policy.hold_on_alerts.iter().chain(&policy.fail_on_alerts);
        found.extend(lists.filter_map(|text| incomplete(text, of, members(), "its alerts don't count")));
    }
    let of_machines = &state.alerting().settings.machine_silences;
    found.extend(of_machines.iter().filter_map(|text| incomplete(text, None, state.nodes().values(), NO_SILENCE)));
    found
}

fn incomplete<'a>(
    text: &str,
    group: Option<&Group>,
    nodes: impl Iterator<Item = &'a Node>,
    result: &str,
) -> Option<Finding> {
    let matchers = Matchers::parse(text).ok()?;
    let mut problems = nodes.filter_map(|node| Some((&node.name, matchers.for_node(node, group).err()?)));
    let (name, problem) = problems.next()?;
    let others = match problems.count() {
        0 => String::new(),
        count => format!("; and {count} more like this"),
    };
    Some(Finding {
        severity: Severity::Warning,
        check: "matchers_incomplete",
        subject: group.map_or_else(
            || ProblemSubject::Other("alertmanager".to_owned()),
            |group| ProblemSubject::Group(group.name.clone()),
        ),
        text: format!("{name} {problem}, so {result} for `{text}`{others}"),
        advice: "add the label to the agent's config, or change the matchers".into(),
    })
}
