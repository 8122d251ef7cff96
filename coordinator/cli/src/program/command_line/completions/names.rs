//! Fetches the names that complete a word.

use std::time::Duration;

use clap::FromArgMatches as _;
use rollcall_ident::{StableSort as _, natural_key};
use rollcall_proto::v1;
use tokio::time::{Instant, timeout_at};

use super::cursor::{Cursor, Kind};
use crate::commands::access::{invite, key, user};
use crate::display::view::short_release;
use crate::input::args::{GlobalArgs, ListArgs, ReadArgs};
use crate::input::config::Config;
use crate::input::contexts::Contexts;
use crate::input::failure::Failure;
use crate::program::command_line;
use crate::remote::app::App;
use crate::remote::client::{channels, clusters, read_options, windows};
use crate::remote::{groups, nodes, releases, rollouts, store};

/// BOUND: the shell is blocked for this long at most.
const TIMEOUT: Duration = Duration::from_secs(3);
/// BOUND: rollouts offered. Each one is fetched with all its steps.
const MAX_ROLLOUTS: usize = 50;

/// Returns the names that start with the typed prefix. A failure gives no names, because a shell cannot show it.
pub async fn matching(cursor: &Cursor) -> Vec<String> {
    let Some(app) = app_for(cursor) else { return Vec::new() };
    let deadline = Instant::now() + TIMEOUT;
    let mut names = Vec::new();
    for kind in &cursor.kinds {
        if let Ok(Ok(found)) = timeout_at(deadline, fetch(*kind, cursor, &app)).await {
            names.extend(found.into_iter().filter(|name| name.starts_with(&cursor.prefix)));
        }
    }
    names.stable_sort_by_key(|name| natural_key(name));
    names.dedup();
    names
}

/// Uses the settings that the finished command would use.
fn app_for(cursor: &Cursor) -> Option<App> {
    let command = command_line::command().no_binary_name(true).subcommand_required(false).arg_required_else_help(false);
    let matches = command.try_get_matches_from(&cursor.global_options).ok()?;
    Config::load(&GlobalArgs::from_arg_matches(&matches).ok()?, &matches).ok().map(App::new)
}

async fn fetch(kind: Kind, cursor: &Cursor, app: &App) -> Result<Vec<String>, Failure> {
    let list = ListArgs { read: ReadArgs { stale: true }, limit: None };
    let (group, options, client) = (cursor.group.as_ref(), read_options(&list.read), &app.client);
    Ok(match kind {
        Kind::Group => groups::fetch_all(&list, app).await?.items.into_iter().map(|group| group.name).collect(),
        Kind::Node => nodes::fetch_all(group, &list, app).await?.items.into_iter().map(|node| node.name).collect(),
        Kind::Pack => rollcall_release::built_in_packs().map(str::to_owned).collect(),
        Kind::Context => Contexts::locate()?.all().iter().map(|context| context.name.to_string()).collect(),
        Kind::User => user::fetch_all(&list, app).await?.items.into_iter().map(|user| user.name).collect(),
        Kind::Invitation => invite::fetch_all(&list, app).await?.items.into_iter().map(|item| item.id).collect(),
        Kind::Key => {
            let keys = key::fetch_all(None, &list, app).await?.items.into_iter().filter(|key| key.kind != "peer");
            keys.flat_map(|key| [Some(key.id), (key.kind == "bearer").then_some(key.name)]).flatten().collect()
        }
        Kind::Rollout => {
            let rollouts = rollouts::fetch_all(group, &ListArgs { limit: Some(MAX_ROLLOUTS), ..list }, app).await?;
            rollouts.items.into_iter().map(|rollout| rollout.rollout_id).collect()
        }
        Kind::Release => {
            let releases = releases::fetch(group, &list.read, app).await?;
            let as_typed =
                |ident: &str| if ident.starts_with(&cursor.prefix) { ident } else { short_release(ident) }.to_owned();
            releases.items.iter().map(|release| as_typed(&release.ident)).collect()
        }
        Kind::StoredRelease => {
            let releases = store::list_with(app, None, &list.read).await?;
            releases.items.into_iter().map(|release| release.ident).collect()
        }
        Kind::Channel => {
            let request = v1::ListChannelsRequest { options };
            let response = client.call(request, async |channel, request| channels(channel).list(request).await);
            response.await?.channels.into_iter().map(|channel| channel.name).collect()
        }
        Kind::Freeze => {
            let request = v1::ListFreezesRequest { options };
            let response = client.call(request, async |channel, request| windows(channel).list_freezes(request).await);
            response.await?.freezes.into_iter().map(|freeze| freeze.freeze_id).collect()
        }
        Kind::Peer => {
            let request = v1::ClusterStatusRequest { options };
            let response = client.call(request, async |channel, request| clusters(channel).status(request).await);
            response.await?.peers.iter().map(|peer| peer.peer_id.to_string()).collect()
        }
    })
}
