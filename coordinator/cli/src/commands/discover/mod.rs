//! `rollcall discover`: lists the services that no group has, and adopts them if it is told to.

mod containers;

use std::collections::BTreeSet;

use rollcall_ident::escape_controls;
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;
use rollcall_upgrades::adopt::{Cluster, ExistingGroup, NotAdopted, clusters_among};
use serde::Serialize;

use self::containers::{ContainerView, containers_on};
use crate::commands::adopt;
use crate::display::view::GroupView;
use crate::flows::guided::{ConsentArgs, SelectorArgs, inspect, say, warn_of};
use crate::input::args::{Format, ListArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::groups;

/// List the services that run on the machines and are not adopted, each with its adopt command
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall discover
  rollcall discover --nodes 'db-*' --adopt
  rollcall discover --exclude 'memcached,php*' --adopt

It needs the role admin, and restarts nothing. The exit code is 1 if a machine can't tell, or if an
adoption fails.

A unit without a pack is proposed if it listens on a TCP port for other machines. All units of that
name form one group, because they may be a cluster. A member that is found later joins the group of
its partners. Existing groups are never split or merged.

It can't tell if a machine does not answer, if a pack finds no password, or if a unit fits several
groups. Run it again later, or adopt that service by hand.")]
#[command(mut_arg("nodes", |nodes| nodes.help("The machines to ask, by name: 'web-*', 'm[1-6]' or a,b,c [default: all]")))]
pub struct DiscoverArgs {
    #[command(flatten)]
    selector: SelectorArgs,
    /// Leave these to `patch`: units, packages, packs or proposed groups, by name or by shell pattern
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    exclude: Vec<String>,
    /// Ask, and then run the commands
    #[arg(long)]
    adopt: bool,
    #[command(flatten)]
    consent: ConsentArgs,
}

#[derive(Serialize)]
struct DiscoveryView {
    items: Vec<ClusterView>,
    containers: Vec<ContainerView>,
    /// The machines that gave no answer.
    unknown: Vec<UnknownView>,
}

#[derive(Serialize)]
struct UnknownView {
    node_name: String,
    problem: String,
}

#[derive(Serialize)]
struct ClusterView {
    pack: Option<String>,
    cluster: Option<String>,
    nodes: Vec<String>,
    units: BTreeSet<String>,
    command: Option<String>,
    /// Why it has no command, or why that has failed.
    problem: Option<String>,
    /// Why it needs no group.
    left_to_patch: Option<&'static str>,
    adopted: bool,
    /// The members that name no site or cluster, although others do.
    #[serde(skip)]
    anonymous_nodes: Vec<String>,
}

impl ClusterView {
    fn of(cluster: &Cluster) -> Self {
        let first = &cluster.members[0];
        let command = |words: &Vec<String>| {
            words.iter().fold("rollcall adopt".to_owned(), |line, word| format!("{line} {}", quoted(word)))
        };
        let obstacle = cluster.adoption.as_ref().err();
        let has_identity = cluster.members.iter().any(|member| member.has_identity());
        let anonymous = cluster.members.iter().filter(|member| has_identity && !member.has_identity());
        Self {
            pack: Some(first.pack.clone()).filter(|pack| !pack.is_empty()),
            cluster: Some(first.cluster.clone()).filter(|cluster| !cluster.is_empty()),
            nodes: cluster.members.iter().map(|member| member.node.clone()).collect(),
            units: cluster.members.iter().map(|member| member.unit.clone()).collect(),
            command: cluster.adoption.as_ref().ok().map(command),
            problem: obstacle.map(ToString::to_string),
            left_to_patch: obstacle.and_then(NotAdopted::left_to_patch),
            adopted: false,
            anonymous_nodes: anonymous.map(|member| member.node.clone()).collect(),
        }
    }

    fn to_text(&self) -> String {
        let units = self.units.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let subject = format!("{units} on {}", self.nodes.join(", "));
        let advice = self.command.as_ref().or(self.problem.as_ref()).map_or("", String::as_str);
        let heading = match &self.pack {
            _ if self.left_to_patch.is_some() => {
                return format!("  {}", escape_controls(&format!("{subject}: {advice}")));
            }
            Some(pack) if self.anonymous_nodes.is_empty() => format!("{pack}: {subject}"),
            Some(pack) => {
                format!("{pack}: {subject}, together because nothing tells {} apart", self.anonymous_nodes.join(", "))
            }
            None => format!("{subject} has no pack, so nothing guards its data or its quorum"),
        };
        format!("{}\n  {}", escape_controls(&heading), escape_controls(advice))
    }
}

fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.,=@+".contains(letter));
    if is_plain { word.to_owned() } else { shlex::try_quote(word).unwrap_or_default().into_owned() }
}

/// What was found, and what an adoption means.
fn listing_of(DiscoveryView { items, containers, .. }: &DiscoveryView) -> String {
    let (left, others): (Vec<_>, Vec<_>) = items.iter().partition(|item| item.left_to_patch.is_some());
    let mut blocks: Vec<String> = others.iter().map(|item| item.to_text()).collect();
    if others.is_empty() {
        let exception = if left.is_empty() && containers.is_empty() { "" } else { ", except those below" };
        blocks.push(format!("the machines that have answered run no service without a group{exception}; a unit that serves no other machine does not count"));
    }
    if !left.is_empty() {
        let heading = "These get no group, and `rollcall patch` updates their packages:".to_owned();
        blocks.push(left.iter().fold(heading, |text, item| format!("{text}\n{}", item.to_text())));
    }
    blocks.extend(containers::listing_of(containers));
    if others.iter().any(|item| item.command.is_some()) {
        blocks.push(
            "After an adoption, `rollcall upgrade` or a schedule updates the service's packages, and `rollcall patch` does not.\n\
             `--exclude NAME` leaves a service out."
                .to_owned(),
        );
    }
    blocks.join("\n\n")
}

fn parse_exclusions(lists: &[String]) -> Result<Vec<glob::Pattern>, Failure> {
    let parse = |word: &str| {
        let pattern = glob::Pattern::new(&word.to_lowercase());
        pattern.map_err(|error| Failure::Usage(format!("--exclude: {word} is no pattern: {}", error.msg)))
    };
    lists.iter().flat_map(|list| list.split_whitespace()).map(parse).collect()
}

fn exclude(patterns: &[glob::Pattern], clusters: &mut [Cluster], app: &App) {
    let names =
        |pattern: &glob::Pattern, cluster: &Cluster| cluster.names().any(|name| pattern.matches(&name.to_lowercase()));
    for unused in patterns.iter().filter(|pattern| !clusters.iter().any(|cluster| names(pattern, cluster))) {
        app.output.note(&format!("warning: --exclude {unused} matches no service without a group"));
    }
    for cluster in clusters.iter_mut().filter(|cluster| patterns.iter().any(|pattern| names(pattern, cluster))) {
        cluster.adoption = Err(NotAdopted::Excluded);
    }
}

fn existing_group(group: GroupView) -> ExistingGroup {
    let assignment = group.assignment.filter(|_| !group.members.is_empty()).or(group.proposed_assignment);
    let adopted = assignment
        .into_iter()
        .flat_map(|assignment| assignment.adopted.into_values().map(|adoption| adoption.unit).chain(assignment.unit));
    let pack = group.members.iter().find_map(|member| member.pack.clone());
    ExistingGroup { name: group.name, pack, units: adopted.collect(), member_count: group.members.len() }
}

/// Runs the command.
pub async fn run(args: DiscoverArgs, app: &App) -> Outcome {
    let exclusions = parse_exclusions(&args.exclude)?;
    let (mut nodes, labels) = args.selector.to_wire();
    nodes.extend(args.selector.is_empty().then(|| "*".to_owned()));
    let query = || Some(v1::InventoryQuery { discover: true, ..v1::InventoryQuery::default() });
    let answers = inspect(v1::InspectRequest { nodes, labels, query: query(), local_only: false }, app).await?;
    if answers.is_empty() {
        return Err(Failure::Failed(
            "no node matches; `rollcall node list` shows the nodes that have joined".to_owned(),
        ));
    }
    let mut sightings: Vec<_> = answers.iter().filter_map(|node| node.sightings().ok()).flatten().collect();
    // A cluster's group may be on other machines, and a second one would have its own budget.
    if !args.selector.is_empty() && sightings.iter().any(|it| it.group.is_empty() && !it.pack.is_empty()) {
        let request = v1::InspectRequest { nodes: vec!["*".to_owned()], query: query(), ..Default::default() };
        let others =
            inspect(request, app).await?.into_iter().filter(|it| answers.iter().all(|own| own.name != it.name));
        sightings.extend(others.flat_map(|it| it.sightings().unwrap_or_default()).filter(|it| !it.group.is_empty()));
    }
    let unknown = answers.iter().filter_map(|node| Some((node.name.as_str(), node.sightings().err()?)));
    let groups = groups::fetch_all(&ListArgs::default(), app).await?.items.into_iter().map(existing_group);
    let mut clusters = clusters_among(&sightings, &groups.collect::<Vec<_>>());
    exclude(&exclusions, &mut clusters, app);
    let mut view = DiscoveryView {
        items: clusters.iter().map(ClusterView::of).collect(),
        containers: containers_on(&answers),
        unknown: unknown.clone().map(|(node, problem)| UnknownView { node_name: node.to_owned(), problem }).collect(),
    };
    let unknown = NodeTexts::from_iter(unknown);
    if !unknown.is_empty() {
        app.output.note(&format!(
            "warning: it is unknown what runs on these machines, so a cluster may lack members{unknown}"
        ));
    }
    let discoveries = answers.iter().filter_map(|node| Some((node.name.as_str(), node.inventory.discovery.as_ref()?)));
    warn_of(
        discoveries.flat_map(|(node, found)| found.container_problems.iter().map(move |it| (node, it.clone()))),
        app,
    );
    let listing = listing_of(&view);
    let mut has_failed = false;
    if clusters.iter().all(|cluster| cluster.adoption.is_err()) {
        say(&listing, app)?;
    } else if !args.adopt {
        say(&format!("{listing}\n`rollcall discover --adopt` runs these commands."), app)?;
    } else {
        args.consent.show(&listing, app)?;
        if args.consent.ask("Run these commands? They restart nothing.")? {
            has_failed = adopt_all(&clusters, &mut view.items, app).await?;
        }
    }
    if app.output.format() != Format::Table {
        app.output.show_change(&view, "")?;
    }
    let is_unsure =
        !unknown.is_empty() || clusters.iter().any(|cluster| matches!(cluster.adoption, Err(NotAdopted::Unknown(_))));
    Ok(if has_failed || is_unsure { Exit::ProblemFound } else { Exit::Done })
}

/// One failure does not hold up the others. Returns whether there was one.
async fn adopt_all(clusters: &[Cluster], views: &mut [ClusterView], app: &App) -> Result<bool, Failure> {
    let mut has_failed = false;
    for (cluster, view) in clusters.iter().zip(views) {
        let Ok(arguments) = &cluster.adoption else { continue };
        say(&format!("== {}", arguments[0]), app)?;
        match adopt::run_without_restart(arguments, app).await {
            Ok(Exit::Done) => view.adopted = true,
            Ok(_) => (view.adopted, view.problem) = (true, Some("some members are not healthy".to_owned())),
            Err(failure @ (Failure::Unreachable(_) | Failure::OutputClosed)) => return Err(failure),
            Err(failure) => {
                app.output.note(&failure.to_string());
                view.problem = Some(failure.to_string());
            }
        }
        has_failed |= view.problem.is_some();
        say("", app)?;
    }
    Ok(has_failed)
}
