//! `rollcall finalize`: runs the hook `finalize` on one member of a group.

use rollcall_ident::GroupName;
use rollcall_planning::bare_release;
use rollcall_proto::v1;

use crate::flows::guided::{Roll, announce, say};
use crate::input::args::{Format, ReadArgs, WriteArgs};
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::rollouts;
use crate::remote::groups;

/// Make a group's version final, as by enabling its new features; this ends the way back
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall finalize rabbitmq --dry-run
  rollcall finalize rabbitmq --yes

Every member must be healthy on the group's release. It can be repeated.

It runs the hook `finalize` on one member, and restarts nothing. No member may be held or out.
Approvals, windows, freezes and alerts apply. Once the hook may have begun, `rollback` and `upgrade`
refuse to go back, also if the hook fails.")]
pub struct FinalizeArgs {
    /// The group; rabbitmq stands for rabbitmq.default
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    group: GroupName,
    #[command(flatten)]
    roll: Roll,
}

/// Runs the command.
pub async fn run(args: FinalizeArgs, app: &App) -> Outcome {
    let FinalizeArgs { group: name, roll } = args;
    let found = groups::fetch(name.as_str(), &ReadArgs::default(), app).await?;
    let release = found.item.unfinalized.as_ref().or(found.item.finalized.as_ref()).and_then(|it| bare_release(it));
    let release = release.ok_or_else(|| {
        Failure::Failed(format!("{name} has nothing to finalize: no member on its target reports a hook `finalize`"))
    })?;
    let version = release.version();
    let again = if found.item.unfinalized.is_none() { " once more" } else { "" };
    roll.consent.show(
        &format!(
            "One member of {name} runs the hook `finalize` for {version}{again}. Nothing is restarted.\n\
             This ends the way back: afterwards, {name} can't be rolled back to an earlier version."
        ),
        app,
    )?;
    let mut view = roll.view(&name, found.revision);
    (view.changed, view.target) = (true, Some(release.to_string()));
    let outcome = if roll.consent.ask(&format!("Finalize {name}?"))? {
        // The answer is for the release that was shown.
        let expected_revision = roll.write.expected_revision.or(Some(found.revision));
        let options = Some(WriteArgs { expected_revision, ..roll.write.clone() }.into_wire());
        let request = v1::GroupWorkRequest { group: name.to_string(), options };
        let started = app.client.call(request, async |channel, it| rollouts(channel).finalize(it).await).await?;
        roll.follow(&announce(started, app)?.rollout_id, &mut view, app).await
    } else {
        say(&format!("dry run: {name} would be finalized at {version}"), app)
    };
    if app.output.format() != Format::Table {
        app.output.show_change(&view, "")?;
    }
    outcome
}
