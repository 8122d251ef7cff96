//! Upgrades several groups, one after the other. A failure in one does not hold up the others.

use super::prepared::Prepared;
use super::view::{Ending, Summary, SummaryRow};
use super::{UpgradeArgs, upgrade_together};
use crate::app::App;
use crate::args::ListArgs;
use crate::commands::group;
use crate::failure::{Exit, Failure, Outcome};
use crate::guided::say;

pub(super) async fn upgrade_in_turn(args: &UpgradeArgs, app: &App) -> Outcome {
    let mut names = args.groups.clone();
    if args.all {
        let groups = group::fetch_all(&ListArgs::default(), app).await?.items;
        let adopted = groups.iter().filter(|group| group.is_adopted() && !group.members.is_empty());
        names.extend(adopted.filter_map(|group| group.name.parse().ok()));
    }
    let mut rows = Vec::new();
    for name in &names {
        say(&format!("== {name}"), app)?;
        let (outcome, mut row) = match Prepared::make(name, args, app).await {
            Ok(upgrade) => {
                let mut upgrades = [upgrade];
                let outcome = upgrade_together(&mut upgrades, args, app).await;
                let [upgrade] = upgrades;
                (outcome, upgrade.into_row())
            }
            Err(failure) => {
                let row = SummaryRow {
                    group: name.to_string(),
                    result: Ending::Failed,
                    detail: String::new(),
                    upgrade: None,
                };
                (Err(failure), row)
            }
        };
        match outcome {
            Ok(Exit::Done) => {}
            Ok(exit) => return Ok(exit),
            Err(failure @ (Failure::Usage(_) | Failure::Unreachable(_) | Failure::OutputClosed)) => {
                return Err(failure);
            }
            Err(failure) => {
                let is_foreign = args.all && failure.is_refusal("group_not_allowed");
                row.result = if is_foreign { Ending::Skipped } else { Ending::Failed };
                row.detail = failure.to_string();
                app.output.note(&row.detail);
            }
        }
        say("", app)?;
        rows.push(row);
    }
    let has_failed = rows.iter().any(|row| row.result == Ending::Failed);
    app.output.show(&Summary { items: rows })?;
    Ok(if has_failed { Exit::ProblemFound } else { Exit::Done })
}
