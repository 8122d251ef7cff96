//! `rollcall rollout start`, `restart`, `reboot` and `undo`.

use std::str::FromStr;

use rollcall_ident::{GroupName, RolloutId};
use rollcall_proto::v1;

use crate::commands::group::settings;
use crate::commands::rollout::status::WatchArgs;
use crate::display::view::{At, StartedView};
use crate::flows::effects::{note_effects, show_with_effects};
use crate::flows::live;
use crate::input::args::{AcceptArgs, DigestArgs, Format, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::rollouts;
use crate::remote::release_arg::TargetArgs;

/// The rollout whose target `undo` returns to: `r42` or `42`.
#[derive(Debug, Clone, Copy)]
pub struct EarlierRollout(pub RolloutId);

impl FromStr for EarlierRollout {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = text.parse().map(RolloutId).ok();
        let id = number.map_or_else(|| text.parse(), Ok);
        id.map(Self).map_err(|_| {
            format!("{text:?} is not a rollout: it looks like r42 or 42; `rollcall rollout history GROUP` shows them")
        })
    }
}

/// Runs `rollout start`.
pub async fn start(target: &TargetArgs, digest: DigestArgs, watch: &WatchArgs, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::StartRolloutRequest {
        group: target.group.to_string(),
        target: target.to.resolve(Some(&target.group), app).await?,
        digest: digest.into_wire(),
        options: Some(write.into_wire()),
        upgrade: None,
    };
    settings::show_replaced(&target.group, &request.target, app).await?;
    let response = app.client.call(request, async |channel, request| rollouts(channel).start(request).await).await?;
    show_or_watch(response, watch, app).await
}

async fn show_or_watch(response: v1::StartRolloutResponse, watch: &WatchArgs, app: &App) -> Outcome {
    if !watch.watch {
        return show(response, app).map(|()| Exit::Done);
    }
    let id = response.rollout.as_ref().and_then(|rollout| rollout.rollout_id.parse().ok());
    let subject = id.ok_or_else(|| Failure::incomplete_answer("the rollout"))?;
    // The other formats print one document for each change, and nothing else.
    if app.output.format() == Format::Table {
        show(response, app)?;
    } else if let Some(rollout) = &response.rollout {
        note_effects(&response.effects.into(), &[&rollout.rollout_id], app);
    }
    live::watch(&subject, watch.fail_on_pause, app).await
}

/// The arguments of `rollout reboot`, which a restart has too.
#[derive(Debug, clap::Args)]
pub struct RestartArgs {
    /// The group
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    group: GroupName,
    #[command(flatten)]
    watch: WatchArgs,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// The arguments of `restart` and `rollout restart`.
#[derive(Debug, clap::Args)]
pub struct ReloadableRestartArgs {
    #[command(flatten)]
    restart: RestartArgs,
    /// Reload each member's unit in its turn, and keep its process
    #[arg(long)]
    reload: bool,
}

/// Runs `restart` or `rollout restart`.
pub async fn restart_or_reload(args: ReloadableRestartArgs, app: &App) -> Outcome {
    let ReloadableRestartArgs { restart: args, reload } = args;
    if !reload {
        return restart(args, false, app).await;
    }
    let options = Some(args.write.accepting(args.accept).into_wire());
    let request = v1::GroupWorkRequest { group: args.group.to_string(), options };
    let response = app.client.call(request, async |channel, request| rollouts(channel).reload(request).await).await?;
    show_or_watch(response, &args.watch, app).await
}

/// Starts a restart or a reboot.
pub async fn restart(args: RestartArgs, reboot: bool, app: &App) -> Outcome {
    let options = Some(args.write.accepting(args.accept).into_wire());
    let request = v1::RestartRolloutRequest { group: args.group.to_string(), reboot, options };
    let response = app.client.call(request, async |channel, request| rollouts(channel).restart(request).await).await?;
    show_or_watch(response, &args.watch, app).await
}

/// The arguments of `rollout undo`.
#[derive(Debug, clap::Args)]
pub struct UndoArgs {
    /// The group
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    pub group: GroupName,
    /// Return to the target of this rollout from `rollout history` [default: the previous target]
    #[arg(long, value_name = "ROLLOUT")]
    pub to_revision: Option<EarlierRollout>,
    #[command(flatten)]
    pub watch: WatchArgs,
    #[command(flatten)]
    pub write: WriteArgs,
}

/// Runs `rollout undo`.
pub async fn undo(args: UndoArgs, app: &App) -> Outcome {
    let UndoArgs { group, to_revision, watch, write } = args;
    let request = v1::UndoRolloutRequest {
        group: group.to_string(),
        to_rollout_id: to_revision.map(|to| to.0.to_string()).unwrap_or_default(),
        options: Some(write.into_wire()),
    };
    let call = app.client.call(request, async |channel, request| rollouts(channel).undo(request).await);
    let id = group.as_str().strip_suffix(".default").filter(|name| name.parse::<RolloutId>().is_ok());
    let response = call.await.map_err(|failure| match id {
        Some(id) if failure.is_refusal("unknown_group") => Failure::Failed(format!(
            "`rollout undo` takes a group, and {id} is a rollout; `rollcall rollout status {id}` names its group. \
             `rollcall rollback {id}` takes a patch back"
        )),
        _ => failure,
    })?;
    show_way_back(response, &watch, app).await
}

/// Shows a new rollout to an earlier release.
pub async fn show_way_back(response: v1::StartRolloutResponse, watch: &WatchArgs, app: &App) -> Outcome {
    if let Some(rollout) = response.rollout.as_ref().filter(|_| app.output.format() == Format::Table) {
        app.output.note(&format!("it goes back to {}", rollout.target));
    }
    let group = response.rollout.as_ref().map(|rollout| rollout.group.clone()).filter(|_| watch.watch);
    let exit = show_or_watch(response, watch, app).await?;
    if let Some(group) = group {
        crate::remote::groups::note_differences(&group, app).await;
    }
    Ok(exit)
}

/// Prints only the id on stdout, for `id=$(rollcall rollout start …)`. Details go to stderr.
fn show(response: v1::StartRolloutResponse, app: &App) -> Result<(), Failure> {
    let rollout = response.rollout.ok_or_else(|| Failure::incomplete_answer("the rollout"))?;
    let item = StartedView { rollout: rollout.into(), start: response.started.into() };
    let view = At { revision: response.revision, item };
    let id = &view.item.rollout.rollout_id;
    show_with_effects(&view, id, &response.effects.into(), &view.item.start.named(id), app)?;
    let StartedView { rollout, start } = view.item;
    for note in start.notes(&rollout.rollout_id) {
        app.output.note(&note);
    }
    if let Some(ask) = rollout.next_command().filter(|_| app.output.format() == Format::Table) {
        app.output.note(&ask);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_rollouts_are_named_by_id_or_number() {
        for text in ["r42", "42"] {
            assert_eq!(text.parse::<EarlierRollout>().unwrap().0, RolloutId(42), "{text}");
        }
        for text in ["", "r", "redis.default", "-1", "r42x"] {
            assert!(text.parse::<EarlierRollout>().unwrap_err().contains("like r42 or 42"), "{text}");
        }
    }
}
