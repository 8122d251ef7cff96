//! Declares a group, assigns its members, and waits until their agents have taken the service up.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::time::Duration;

use rollcall_ident::{GroupName, NOT_CHECKED_YET, NodePattern, PackageName, ParseError, StableSort as _};
use rollcall_planning::Inspected;
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;

use super::inspection::inspect;
use crate::display::group_file;
use crate::display::view::{AssignmentView, GroupView, MemberView};
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{RECONNECT_AFTER, assignments, events, groups};
use crate::remote::groups;

/// BOUND: the wait for the agents, unless `--timeout` is given. Each downloads a release and runs one health check.
const JOIN_LIMIT: Duration = Duration::from_secs(60);

/// A first check that ends as `unknown` changes no health, so no event announces it.
const UNKNOWN_RESULT_INTERVAL: Duration = Duration::from_secs(5);

/// The options that select nodes.
#[derive(Debug, clap::Args)]
pub struct SelectorArgs {
    /// The nodes to add to the group, by name: 'web-*', 'm[1-6]' or a,b,c
    #[arg(long, value_name = "NODE", value_parser = parse_patterns)]
    nodes: Vec<Patterns>,
    /// Select only nodes with this label; repeat it for more labels
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_label)]
    label: Vec<(String, String)>,
}

#[derive(Debug, Clone)]
struct Patterns(Vec<NodePattern>);

fn parse_patterns(text: &str) -> Result<Patterns, ParseError> {
    NodePattern::parse_list(text).map(Patterns)
}

fn parse_label(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').filter(|(key, _)| !key.trim().is_empty()).ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

impl SelectorArgs {
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.label.is_empty()
    }

    pub fn patterns(&self) -> impl Iterator<Item = &NodePattern> {
        self.nodes.iter().flat_map(|patterns| &patterns.0)
    }

    /// The patterns and the labels.
    pub fn to_wire(&self) -> (Vec<String>, HashMap<String, String>) {
        (self.patterns().map(ToString::to_string).collect(), self.label.iter().cloned().collect())
    }

    /// The request that adds these nodes to those of `current`. It never unassigns a node.
    pub fn added_to(&self, group: &GroupName, current: Option<&AssignmentView>) -> Result<v1::AssignRequest, Failure> {
        let (mut nodes, mut labels) = (Vec::new(), BTreeMap::from_iter(self.label.clone()));
        if let Some(current) = current {
            let narrows = current.nodes.is_empty() && !self.nodes.is_empty();
            if narrows || (!labels.is_empty() && labels != current.labels) {
                return Err(Failure::Usage(format!(
                    "{group} selects its members in another way, and this could unassign some\n  change [members] in the \
                     output of `rollcall group get {group} --as-file`, and apply that"
                )));
            }
            (nodes, labels) = (current.nodes.clone(), current.labels.clone());
        } else if self.is_empty() {
            return Err(Failure::Usage(format!("name the members of {group} with --nodes or --label")));
        }
        for pattern in self.patterns().map(ToString::to_string) {
            if !nodes.contains(&pattern) {
                nodes.push(pattern);
            }
        }
        Ok(v1::AssignRequest {
            group: group.to_string(),
            nodes: Some(v1::StringList { values: nodes }),
            labels: Some(v1::Labels { values: HashMap::from_iter(labels) }),
            ..v1::AssignRequest::default()
        })
    }

    /// Asks the nodes that `request` selects. Fails if that, or one of the given patterns, selects none.
    pub async fn inspect(
        &self,
        request: &v1::AssignRequest,
        query: v1::InventoryQuery,
        app: &App,
    ) -> Result<Vec<Inspected>, Failure> {
        let nodes = request.nodes.clone().unwrap_or_default().values;
        let labels = request.labels.clone().unwrap_or_default().values;
        let mut wanted: Vec<String> = labels.iter().map(|(key, value)| format!("the label {key}={value}")).collect();
        let query = Some(v1::InventoryQuery { group: request.group.clone(), ..query });
        let found = inspect(v1::InspectRequest { nodes: nodes.clone(), labels, query, local_only: false }, app).await?;
        let unmatched = self.patterns().find(|pattern| !found.iter().any(|node| pattern.matches(&node.name)));
        if unmatched.is_none() && !found.is_empty() {
            return Ok(found);
        }
        let names = unmatched.map_or_else(|| nodes.join(","), ToString::to_string);
        wanted.extend((!names.is_empty()).then(|| format!("a name that matches '{names}'")));
        wanted.stable_sort();
        let wanted = wanted.join(" and ");
        Err(Failure::Failed(format!("no node has {wanted}\n  `rollcall node list` shows the nodes that have joined")))
    }
}

/// The answer to an assignment.
pub struct Assigned {
    pub revision: u64,
    pub group: GroupView,
    /// The names of the nodes that the group assigns.
    pub nodes: Vec<String>,
}

pub async fn assign(request: v1::AssignRequest, write: WriteArgs, app: &App) -> Result<Assigned, Failure> {
    let request = v1::AssignRequest { options: Some(write.into_wire()), ..request };
    let v1::AssignResponse { revision, group, nodes, .. } =
        app.client.call(request, async |channel, request| assignments(channel).assign(request).await).await?;
    Ok(Assigned { revision, group: group.ok_or_else(|| Failure::incomplete_answer("the group"))?.into(), nodes })
}

/// Creates the group, or sets these keys of its policy.
/// Returns the revision of the change.
pub async fn declare_group(
    name: &GroupName,
    package: &PackageName,
    policy: &toml::Table,
    write: &WriteArgs,
    app: &App,
) -> Result<u64, Failure> {
    let file = format!("[group]\nname = \"{name}\"\npackage = \"{package}\"\n[policy]\n{policy}");
    let spec = Some(group_file::parse(Path::new("adopt.toml"), &file)?);
    let request = v1::ApplyGroupRequest { spec, options: Some(write.for_follow_up().into_wire()) };
    Ok(app.client.call(request, async |channel, request| groups(channel).apply(request).await).await?.revision)
}

/// Waits until each of `nodes` is a member for which `is_ready` holds, and returns the group.
pub async fn await_members(
    name: &GroupName,
    nodes: &[String],
    is_ready: impl Fn(&MemberView) -> bool,
    app: &App,
) -> Result<GroupView, Failure> {
    let mut missing: Vec<&String> = nodes.iter().collect();
    let waiting = async {
        loop {
            let group = groups::fetch(name.as_str(), &ReadArgs::default(), app).await?;
            let ready: BTreeMap<_, _> = group.item.members.iter().map(|it| (&it.node_name, is_ready(it))).collect();
            missing = nodes.iter().filter(|node| ready.get(node) != Some(&true)).collect();
            if missing.is_empty() {
                return Ok(group.item);
            }
            await_event(name, group.revision, app).await?;
        }
    };
    let limit = app.config.watch_timeout.unwrap_or(JOIN_LIMIT);
    if let Ok(outcome) = tokio::time::timeout(limit, waiting).await {
        return outcome;
    }
    let query = Some(v1::InventoryQuery { group: name.to_string(), ..v1::InventoryQuery::default() });
    let request = v1::InspectRequest { nodes: vec!["*".to_owned()], query, ..v1::InspectRequest::default() };
    let answers = inspect(request, app).await.unwrap_or_default();
    let cause_of = |node: &String| {
        let answer = answers.iter().find(|answer| answer.name == *node)?;
        answer
            .obstacle_to_assignment()
            .or(Some(answer.inventory.assignment_problem.clone()).filter(|it| !it.is_empty()))
    };
    let causes =
        missing.iter().map(|node| (node.as_str(), cause_of(node).unwrap_or("its agent's log says why".to_owned())));
    let heading = format!("{name} assigns these nodes, but they are not ready; their agents keep trying");
    Err(Failure::TimedOut(format!("{heading}{}", NodeTexts::from_iter(causes))))
}

/// Waits until none of `nodes` runs its first health check any more. The agents limit that check.
pub async fn await_first_checks(mut group: GroupView, nodes: &[String], app: &App) -> Result<GroupView, Failure> {
    let name: GroupName = group.name.parse().map_err(Failure::failed)?;
    let is_checking = |member: &MemberView| {
        member.presence == "present"
            && member.health_detail.as_deref() == Some(NOT_CHECKED_YET)
            && nodes.contains(&member.node_name)
    };
    let waiting = async {
        let mut revision = None;
        while group.members.iter().any(is_checking) {
            if let Some(revision) = revision {
                tokio::time::timeout(UNKNOWN_RESULT_INTERVAL, await_event(&name, revision, app))
                    .await
                    .unwrap_or(Ok(()))?;
            }
            let fetched = groups::fetch(name.as_str(), &ReadArgs::default(), app).await?;
            (group, revision) = (fetched.item, Some(fetched.revision));
        }
        Ok(group)
    };
    let limit = app.config.watch_timeout.unwrap_or(Duration::MAX);
    let overdue = || Failure::TimedOut(format!("{name} is adopted, but a first health check has not ended yet"));
    tokio::time::timeout(limit, waiting).await.map_err(|_| overdue())?
}

/// Waits for an event of the group after `revision`, or until the stream breaks.
async fn await_event(group: &GroupName, revision: u64, app: &App) -> Result<(), Failure> {
    let request = v1::WatchEventsRequest { since_revision: revision, group: group.to_string() };
    let mut stream = app.client.call(request, async |channel, request| events(channel).watch(request).await).await?;
    while let Ok(Some(message)) = stream.message().await {
        if !message.events.is_empty() {
            return Ok(());
        }
    }
    app.client.prefer_another();
    tokio::time::sleep(RECONNECT_AFTER).await;
    Ok(())
}
