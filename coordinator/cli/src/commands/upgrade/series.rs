//! Upgrades several groups, one after the other. A failure or a closed window in one does not hold up the others.

use rollcall_ident::GroupName;
use rollcall_upgrades::upgrade::Followed;

use super::prepared::Prepared;
use super::view::{Ending, Summary, SummaryRow};
use super::{UpgradeArgs, upgrade_together};
use crate::flows::guided::say;
use crate::flows::live::Patience;
use crate::input::args::ListArgs;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::groups;

pub(super) async fn upgrade_in_turn(args: &UpgradeArgs, app: &App) -> Outcome {
    let (names, followed) = groups_in_order(args, app).await?;
    let mut rows: Vec<SummaryRow> = Vec::new();
    let mut postponed: Vec<(&GroupName, Prepared)> = Vec::new();
    let mut packages: Vec<(&GroupName, String)> = Vec::new();
    for name in &names {
        say(&format!("== {name}"), app)?;
        let (outcome, row) = match Prepared::make(name, args, app).await {
            Ok(upgrade) => {
                packages.push((name, upgrade.view.package.clone()));
                if args.all {
                    warn_of_shared_package(&packages, &followed, app);
                }
                let mut upgrades = [upgrade];
                let patience = Patience { ends_when_closed: Some(name) != names.last(), ..Patience::default() };
                let outcome = upgrade_together(&mut upgrades, args, patience, app).await;
                let [upgrade] = upgrades;
                if let Err(Failure::Postponed(why)) = outcome {
                    say(&format!("{why}; the other groups go first\n"), app)?;
                    postponed.push((name, upgrade));
                    continue;
                }
                (outcome, upgrade.into_row())
            }
            Err(Failure::Postponed(why)) => {
                let row = SummaryRow::waiting(name, &why);
                (say(&row.detail, app), row)
            }
            Err(failure) => (Err(failure), SummaryRow::without_plan(name, Ending::Failed, String::new())),
        };
        if let Some(exit) = add_row(&mut rows, row, outcome, args, app)? {
            return Ok(exit);
        }
    }
    for (name, mut upgrade) in postponed {
        say(&format!("== {name}"), app)?;
        let outcome = upgrade.finish(&args.roll, Patience::default(), app).await;
        if let Some(exit) = add_row(&mut rows, upgrade.into_row(), outcome, args, app)? {
            return Ok(exit);
        }
    }
    let has_failed = rows.iter().any(|row| row.result == Ending::Failed);
    app.output.show(&Summary { items: rows })?;
    Ok(if has_failed { Exit::ProblemFound } else { Exit::Done })
}

/// Named groups keep their order. With `--all`, each group comes after the one that it follows.
async fn groups_in_order(args: &UpgradeArgs, app: &App) -> Result<(Vec<GroupName>, Followed), Failure> {
    if !args.all {
        return Ok((args.groups.clone(), Followed::default()));
    }
    let groups = groups::fetch_all(&ListArgs::default(), app).await?.items;
    let sources = groups.iter().filter_map(|group| Some((group.name.clone(), group.policy.upgrade_from.clone()?)));
    let followed = Followed(sources.filter(|(_, source)| !source.is_empty()).collect());
    let adopted = groups.iter().filter(|group| group.is_adopted() && !group.members.is_empty());
    let mut names: Vec<&str> = adopted.map(|group| group.name.as_str()).collect();
    followed.sort(&mut names);
    Ok((names.into_iter().filter_map(|name| name.parse().ok()).collect(), followed))
}

/// Warns if the last of the groups has the system package of an earlier one, and neither follows the other.
fn warn_of_shared_package(packages: &[(&GroupName, String)], followed: &Followed, app: &App) {
    let Some(((name, package), earlier)) = packages.split_last() else { return };
    let is_unordered = |(other, its_package): &&(&GroupName, String)| {
        its_package == package && !followed.are_ordered(name.as_str(), other.as_str())
    };
    if let Some((other, _)) = earlier.iter().find(is_unordered) {
        app.output.note(&format!(
            "warning: {other} and {name} both run {package}, and neither follows the other; if one tests versions for the \
             other, set upgrade_from in that other's policy"
        ));
    }
}

/// Records how a group has ended. Returns an exit code if the whole command ends with it.
fn add_row(
    rows: &mut Vec<SummaryRow>,
    mut row: SummaryRow,
    outcome: Outcome,
    args: &UpgradeArgs,
    app: &App,
) -> Result<Option<Exit>, Failure> {
    match outcome {
        Ok(Exit::Done) => {}
        Ok(exit) => return Ok(Some(exit)),
        Err(failure @ (Failure::Usage(_) | Failure::Unreachable(_) | Failure::OutputClosed)) => return Err(failure),
        Err(failure) => {
            let is_foreign = args.all && failure.is_refusal("group_not_allowed");
            row.result = if is_foreign { Ending::Skipped } else { Ending::Failed };
            row.detail = failure.to_string();
            app.output.note(&row.detail);
        }
    }
    say("", app)?;
    rows.push(row);
    Ok(None)
}
