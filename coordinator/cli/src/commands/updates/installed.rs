//! `rollcall updates --installed`: reads the installations from the event history.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use rollcall_ident::Feature;
use rollcall_proto::v1;

use super::{Arrangement, UpdatesArgs, ask};
use crate::display::table::some_of;
use crate::display::view::{InstallationView, InstalledView, empty_as_none, time};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::events;

/// BOUND: one page.
const PAGE: u32 = 2_000;

pub(super) async fn run(args: &UpdatesArgs, app: &App) -> Outcome {
    if args.since.is_some_and(|since| since.time() > Timestamp::now()) {
        return Err(Failure::Usage("--since is in the future".to_owned()));
    }
    let (_, labels) = args.selector.to_wire();
    let has_labels = !labels.is_empty();
    // The history has the names of removed nodes too, but no labels.
    let present = ask(v1::UpdatesRequest { labels, counts_only: true, ..Default::default() }, app).await?;
    let present: Vec<&v1::NodeUpdates> =
        present.machines().iter().map(|it| &it.answer).filter(|it| is_named(&it.node_name, args)).collect();
    let labelled: Option<BTreeSet<&String>> = has_labels.then(|| present.iter().map(|it| &it.node_id).collect());
    let (mut revision, mut start, mut items) = (0, None, Vec::new());
    let mut starts: BTreeMap<String, (String, String)> = BTreeMap::new();
    loop {
        let request = v1::ListEventsRequest { since_revision: revision, limit: PAGE, ..Default::default() };
        let page = app.client.call(request, async |channel, request| events(channel).list(request).await).await?;
        for event in page.events {
            // A restore loses what has happened after its snapshot.
            let begins_anew =
                event.feature_level == Feature::UpdateEvidence.level() || event.kind == "cluster_recovered";
            start = start.filter(|_| !begins_anew).or(event.at.and_then(|at| at.wall_time));
            let is_selected = labelled.as_ref().is_none_or(|ids| ids.contains(&event.node_id));
            if event.kind == "rollout_started" {
                starts.insert(event.rollout_id.clone(), (event.actor.clone(), event.reason.clone()));
            }
            let (actor, reason) = starts.get(&event.rollout_id).cloned().unwrap_or_default();
            let with_start =
                |item| InstallationView { actor: empty_as_none(actor), reason: empty_as_none(reason), ..item };
            items.extend(selected_part(event, args).filter(|_| is_selected).map(with_start));
        }
        if page.revision <= revision {
            break;
        }
        revision = page.revision;
    }
    let covers_since =
        args.since.is_none_or(|since| start.is_some_and(|start| start.seconds <= since.time().as_second()));
    let is_by_machine = args.by == Some(Arrangement::Machine);
    let unheard = present.iter().filter(|machine| machine.away);
    let unheard_nodes: Vec<String> = unheard.map(|machine| machine.node_name.clone()).collect();
    if !unheard_nodes.is_empty() {
        let nodes = some_of(app.output.page(), &unheard_nodes, ", ");
        app.output.note(&format!("incomplete for {nodes}: its agent is away"));
    }
    if present.is_empty() && items.is_empty() {
        app.output.note("no node is selected; `rollcall node list` shows the nodes");
    }
    if items.is_empty() && !args.packages.is_empty() {
        app.output.note("with --installed, a pattern matches only a package's own name, such as libssl3");
    }
    let (history_starts_at, complete) = (time(start.as_ref()), covers_since && unheard_nodes.is_empty());
    let view = InstalledView { revision, history_starts_at, complete, unheard_nodes, items, is_by_machine };
    if app.config.is_csv {
        app.output.stream(view.csv())?;
    } else {
        app.output.show(&view)?;
    }
    if covers_since {
        return Ok(Exit::Done);
    }
    let start = start.and_then(|at| Timestamp::from_second(at.seconds).ok()).unwrap_or_else(Timestamp::now);
    app.output
        .note(&format!("incomplete: the history of installations starts at {start}, which is later than --since"));
    Ok(Exit::ProblemFound)
}

fn is_named(node: &str, args: &UpdatesArgs) -> bool {
    let patterns = || args.selector.patterns();
    patterns().next().is_none() || patterns().any(|pattern| pattern.matches(node))
}

fn selected_part(event: v1::Event, args: &UpdatesArgs) -> Option<InstallationView> {
    let mut installation = event.installation?;
    let is_wanted = |name: &str| args.packages.iter().any(|pattern| pattern.matches(&name.to_lowercase()));
    installation.changes.retain(|change| args.packages.is_empty() || is_wanted(&change.name));
    let is_recent =
        args.since.is_none_or(|since| installation.at.is_some_and(|at| at.seconds >= since.time().as_second()));
    (is_recent && is_named(&event.node_name, args) && !installation.changes.is_empty())
        .then(|| InstallationView::of(event.node_id, event.node_name, installation))
}
