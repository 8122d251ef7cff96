//! `rollcall discover`: lists the services that no group has, and adopts them if it is told to.

use std::collections::BTreeSet;

use rollcall_ident::escape_controls;
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;
use rollcall_upgrades::adopt::{Cluster, clusters_among};
use serde::Serialize;

use crate::commands::adopt;
use crate::flows::guided::{ConsentArgs, SelectorArgs, inspect, say};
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

It needs the role admin, and restarts nothing. The exit code is 1 if a machine can't tell, or if an adoption fails.")]
#[command(mut_arg("nodes", |nodes| nodes.help("The machines to ask, by name: 'web-*', 'm[1-6]' or a,b,c [default: all]")))]
pub struct DiscoverArgs {
    #[command(flatten)]
    selector: SelectorArgs,
    /// Ask, and then run the commands
    #[arg(long)]
    adopt: bool,
    #[command(flatten)]
    consent: ConsentArgs,
}

#[derive(Serialize)]
struct DiscoveryView {
    items: Vec<ClusterView>,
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
    adopted: bool,
}

impl ClusterView {
    fn of(cluster: &Cluster) -> Self {
        let first = &cluster.members[0];
        let command = |words: &Vec<String>| {
            let quoted = shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default();
            format!("rollcall adopt {}", quoted.replace(&format!("'{}'", words[2]), &words[2]))
        };
        Self {
            pack: Some(first.pack.clone()).filter(|pack| !pack.is_empty()),
            cluster: Some(first.cluster.clone()).filter(|cluster| !cluster.is_empty()),
            nodes: cluster.members.iter().map(|member| member.node.clone()).collect(),
            units: cluster.members.iter().map(|member| member.unit.clone()).collect(),
            command: cluster.adoption.as_ref().ok().map(command),
            problem: cluster.adoption.clone().err(),
            adopted: false,
        }
    }

    fn to_text(&self) -> String {
        let units = self.units.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let heading = match &self.pack {
            Some(pack) => format!("{pack}: {units} on {}", self.nodes.join(", ")),
            None => {
                format!("{units} on {} has no pack, so nothing guards its data or its quorum", self.nodes.join(", "))
            }
        };
        let advice = self.command.as_ref().or(self.problem.as_ref()).map_or("", String::as_str);
        format!("{}\n  {}", escape_controls(&heading), escape_controls(advice))
    }
}

/// Runs the command.
pub async fn run(args: DiscoverArgs, app: &App) -> Outcome {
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
    if !args.selector.is_empty() && sightings.iter().any(|it| it.group.is_empty() && !it.cluster.is_empty()) {
        let request = v1::InspectRequest { nodes: vec!["*".to_owned()], query: query(), ..Default::default() };
        let others =
            inspect(request, app).await?.into_iter().filter(|it| answers.iter().all(|own| own.name != it.name));
        sightings.extend(others.flat_map(|it| it.sightings().unwrap_or_default()).filter(|it| !it.group.is_empty()));
    }
    let unknown = answers.iter().filter_map(|node| Some((node.name.as_str(), node.sightings().err()?)));
    let taken = groups::fetch_all(&ListArgs::default(), app).await?.items.into_iter().map(|group| group.name).collect();
    let clusters = clusters_among(&sightings, &taken);
    let mut view = DiscoveryView {
        items: clusters.iter().map(ClusterView::of).collect(),
        unknown: unknown.clone().map(|(node, problem)| UnknownView { node_name: node.to_owned(), problem }).collect(),
    };
    let unknown = NodeTexts::from_iter(unknown);
    if !unknown.is_empty() {
        app.output.note(&format!(
            "warning: it is unknown what runs on these machines, so a cluster may lack members{unknown}"
        ));
    }
    let listing: Vec<String> = view.items.iter().map(ClusterView::to_text).collect();
    let count = clusters.iter().filter(|cluster| cluster.adoption.is_ok()).count();
    let mut has_failed = false;
    if listing.is_empty() {
        say("the machines that have answered run no service without a group", app)?;
    } else if !args.adopt || count == 0 {
        let advice = if count == 0 { "" } else { "\n\n`rollcall discover --adopt` runs these commands" };
        say(&format!("{}{advice}", listing.join("\n\n")), app)?;
    } else {
        args.consent.show(&listing.join("\n\n"), app)?;
        if args.consent.ask("Run these commands? They restart nothing.")? {
            has_failed = adopt_all(&clusters, &mut view.items, app).await?;
        }
    }
    if app.output.format() != Format::Table {
        app.output.show_change(&view, "")?;
    }
    let is_unsure = !unknown.is_empty() || sightings.iter().any(|it| it.group.is_empty() && !it.problem.is_empty());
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
