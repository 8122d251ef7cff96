//! `rollcall updates`: names what the machines lack, or what the steps have installed.

mod cve;
mod installed;

use jiff::Timestamp;
use rollcall_ident::{CveId, Feature};
use rollcall_page::{MachineUpdates, UpdateReport};
use rollcall_proto::v1;

use crate::display::table::some_names;
use crate::display::view::UpdatesView;
use crate::flows::guided::{SelectorArgs, fold_answers};
use crate::input::args::Format;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::Past;
use crate::remote::app::App;
use crate::remote::client::views;
use crate::remote::peers::expect_feature;

/// Show which machines lack which updates or the fix of a CVE, or what was installed
#[derive(Debug, clap::Args)]
#[command(mut_arg("nodes", |arg| arg.help("Only these nodes, by name: 'web-*', 'm[1-6]' or a,b,c [default: all]")))]
#[command(after_help = "\
Examples:
  rollcall updates --security
  rollcall updates openssl --refresh
  rollcall updates CVE-2026-1234
  rollcall updates --by machine --label env=prod
  rollcall updates --installed --since 2026-10-01 -o csv

It asks the agents, and also has `-o csv`. The exit code is 1 if a machine has not answered, if a
refresh has failed, if no machine has a PACKAGE, or if the history starts later than --since.
AGE is the time since the first of the machines saw the offered version. CSV and JSON have the date.

For a CVE, each agent reads dnf's advisories and the changelogs of its installed and pending
packages, which it downloads. A machine is lacking if an update mentions the id anew, also after an
earlier fix. A kernel's fix counts only in the running kernel. Where nothing names the id, the
machine is unknown. The exit code is 0 only if every machine is fixed.

A PACKAGE also matches the name of a source package, except with --installed. The status old_running
means that the new version is installed, and the named units or the kernel still run the old one.
Containers and login sessions are not examined. --security keeps the updates whose source does not
say whether they are security updates.

Only callers who may patch a machine get its packages' names. Others get its counts.

--installed lacks what a person, a hook or `rollcall run` has installed. Its history starts at the
oldest event that the peer keeps, or at the last restore.")]
pub struct UpdatesArgs {
    /// Only the packages that match, like 'libssl*'; pending updates also match by their source package, like openssl
    #[arg(value_name = "PACKAGE|CVE", value_delimiter = ',', value_parser = parse_package)]
    packages: Vec<glob::Pattern>,
    /// Leave out the updates that are known to be no security updates
    #[arg(long, conflicts_with = "installed")]
    security: bool,
    /// Refresh the package lists first; this needs the rights to patch the machines
    #[arg(long, conflicts_with = "installed")]
    refresh: bool,
    /// The rows of the table [default: package]
    #[arg(long, value_name = "package|machine", hide_possible_values = true)]
    by: Option<Arrangement>,
    /// Show what patches and upgrades have installed, from the audit trail
    #[arg(long)]
    installed: bool,
    /// With --installed: start at a date (2026-10-01, in UTC), at a time, or a duration ago (30d)
    #[arg(long, value_name = "DATE", requires = "installed")]
    since: Option<Past>,
    #[command(flatten)]
    selector: SelectorArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Arrangement {
    Package,
    #[value(alias = "node")]
    Machine,
}

/// Parses a pattern of packages, which matches in any case.
pub fn parse_package(text: &str) -> Result<glob::Pattern, &'static str> {
    glob::Pattern::new(&text.trim().to_lowercase()).map_err(|error| error.msg)
}

/// Runs the command.
pub async fn run(args: UpdatesArgs, app: &App) -> Outcome {
    if let Some(id) = args.packages.iter().find_map(|pattern| pattern.as_str().parse::<CveId>().ok()) {
        return cve::run(&id, &args, app).await;
    }
    if args.installed {
        return installed::run(&args, app).await;
    }
    let (nodes, labels) = args.selector.to_wire();
    let packages: Vec<String> = args.packages.iter().map(ToString::to_string).collect();
    if args.refresh {
        expect_feature(Feature::UrgentFixes, "--refresh", app).await?;
    }
    let query = Some(v1::UpdatesQuery { packages: packages.clone(), security: args.security, ..Default::default() });
    let report =
        ask(v1::UpdatesRequest { nodes, labels, query, counts_only: false, refresh: args.refresh }, app).await?;
    if app.config.is_csv {
        app.output.stream(report.csv())?;
    } else {
        app.output.show(&UpdatesView {
            is_filtered: args.security || !packages.is_empty(),
            ..UpdatesView::of(&report, args.by == Some(Arrangement::Machine))
        })?;
    }
    note_lists(&report, args.refresh, app);
    for (gap, nodes) in report.gaps() {
        app.output.note(&format!("incomplete for {}: {gap}", some_names(app.output.page(), &nodes)));
    }
    let owing: Vec<&str> =
        report.machines().iter().filter(|it| it.owed().is_some()).map(|it| &*it.answer.node_name).collect();
    if !owing.is_empty() && packages.is_empty() && args.by != Some(Arrangement::Machine) {
        app.output.note(&format!("a restart or a reboot is due on {}", some_names(app.output.page(), &owing)));
        app.output.note("`rollcall updates --by machine` says which");
    }
    if report.machines().iter().flat_map(|machine| report.updates_of(machine)).any(|update| !update.barred.is_empty()) {
        app.output.note("`rollcall quarantine list` says why a version is quarantined or suspect");
    }
    let unmatched = report.unmatched(&packages);
    for pattern in &unmatched {
        app.output.note(&format!("no machine that has answered has a package {pattern}"));
    }
    let has_not_answered =
        |machine: &MachineUpdates| machine.answer.answer == "unanswered" || !machine.refresh_problems.is_empty();
    let is_complete = unmatched.is_empty() && !report.machines().iter().any(has_not_answered);
    Ok(if is_complete { Exit::Done } else { Exit::ProblemFound })
}

/// The other formats have the time of each machine's lists.
fn note_lists(report: &UpdateReport, has_refreshed: bool, app: &App) {
    if let Some(age) =
        report.lists_age_in_words().filter(|_| app.output.format() == Format::Table && !app.config.is_csv)
    {
        app.output.note(&if has_refreshed { age } else { format!("{age}; --refresh asks the sources first") });
    }
}

async fn ask(request: v1::UpdatesRequest, app: &App) -> Result<UpdateReport, Failure> {
    let open = async || app.client.call(request.clone(), async |channel, it| views(channel).updates(it).await).await;
    let add = |report: &mut UpdateReport, answer| report.add(answer, Timestamp::now().as_second());
    let mut report = fold_answers("asking the nodes", open, add, app).await?;
    report.sort();
    Ok(report)
}
