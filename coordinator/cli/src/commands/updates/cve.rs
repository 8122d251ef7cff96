//! `rollcall updates CVE-…`: says which machines have the fix of a vulnerability.

use std::collections::BTreeSet;

use rollcall_ident::{CveId, Feature, escape_controls, is_only_listed};
use rollcall_proto::v1;

use super::{Arrangement, UpdatesArgs, ask, note_lists};
use crate::display::table::some_names;
use crate::display::view::CveView;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::peers::expect_feature;

pub(super) async fn run(id: &CveId, args: &UpdatesArgs, app: &App) -> Outcome {
    if args.packages.len() > 1 || args.security || args.installed {
        return Err(Failure::Usage(format!(
            "{id} goes with no other id or package, and not with --security or --installed"
        )));
    }
    expect_feature(Feature::UrgentFixes, "the look-up of a CVE", app).await?;
    let (nodes, labels) = args.selector.to_wire();
    let query = Some(v1::UpdatesQuery { cve: id.to_string(), ..Default::default() });
    let report =
        ask(v1::UpdatesRequest { nodes, labels, query, counts_only: false, refresh: args.refresh }, app).await?;
    let view = CveView::of(id, &report, args.by == Some(Arrangement::Machine));
    if app.config.is_csv {
        app.output.stream(view.csv())?;
    } else {
        app.output.show(&view)?;
    }
    note_lists(&report, args.refresh, app);
    // The others have their gap as the cause of their verdict.
    let has_verdict = |node: &&str| {
        report.machines().iter().any(|machine| machine.answer.node_name == *node && machine.cve.is_some())
    };
    for (gap, nodes) in report.gaps().into_iter().filter(|(_, nodes)| nodes.first().is_some_and(has_verdict)) {
        app.output.note(&format!("incomplete for {}: {gap}", some_names(app.output.page(), &nodes)));
    }
    for command in remedies(&view) {
        app.output.note(&escape_controls(&command));
    }
    let has_refreshed = report.machines().iter().all(|machine| machine.refresh_problems.is_empty());
    Ok(if view.fixed && has_refreshed { Exit::Done } else { Exit::ProblemFound })
}

/// A patch also restarts what runs old code, whichever group it belongs to.
fn remedies(view: &CveView<'_>) -> Vec<String> {
    let mut sources = BTreeSet::new();
    let mut groups = BTreeSet::new();
    for finding in view.machines.iter().flat_map(|machine| &machine.findings) {
        match (finding.verdict, finding.group) {
            ("lacking", Some(group)) => groups.insert(group),
            ("lacking" | "old_running", _) => sources.insert(finding.source),
            _ => false,
        };
    }
    let mut units = view.machines.iter().flat_map(|machine| &machine.findings).flat_map(|finding| finding.units);
    let spared = units.find(|unit| is_only_listed(unit));
    let reboot =
        spared.map(|unit| format!(", with `--reboot always` for {unit}, which no patch restarts")).unwrap_or_default();
    let patch =
        (!sources.is_empty()).then(|| format!("next: `rollcall patch {}`{reboot}", Vec::from_iter(sources).join(" ")));
    patch.into_iter().chain(groups.into_iter().map(|group| format!("next: `rollcall upgrade {group}`"))).collect()
}
