//! The settings of a group whose release was made from a pack.

use rollcall_ident::GroupName;
use rollcall_planning::bare_release;
use rollcall_proto::v1;
use rollcall_release::recipes::PACK_KEY;

use crate::display::view::{GroupView, SettingsView};
use crate::flows::guided::{changes_text, pack_release_of, release_of, stored_releases};
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::groups;

/// The settings, as far as the caller may read them. Without a leader or the release's file, that is what the peer knows.
pub async fn fetch(group: &GroupView, read: &ReadArgs, app: &App) -> Result<Option<SettingsView>, Failure> {
    let stored = stored_releases(group.package.as_deref(), read, app).await?;
    let Some(release) = release_of(&stored, group) else { return Ok(None) };
    let public = stored.record(&release).map(|record| record.settings.clone()).unwrap_or_default();
    // The peers know nothing of a release that was uploaded below feature level 7.
    let is_incomplete = if public.is_empty() { group.is_adopted() } else { public.values().any(String::is_empty) };
    let downloaded =
        if is_incomplete && !read.stale { stored.pack_release(&release, app).await.ok().flatten() } else { None };
    let mut values = downloaded.map_or_else(|| public.into_iter().collect(), |found| found.recipe.values());
    let Some(pack) = values.remove(PACK_KEY) else { return Ok(None) };
    let values = values.into_iter().map(|(key, value)| (key, Some(value).filter(|value| !value.is_empty())));
    Ok(Some(SettingsView { release: release.to_string(), pack, values: values.collect() }))
}

/// Refuses a new key of `[config]` that no hook reads. It would restart every member and change nothing.
pub async fn check_config(spec: &v1::GroupSpec, app: &App) -> Result<(), Failure> {
    let config: toml::Table = spec.config().parse().unwrap_or_default();
    if config.is_empty() {
        return Ok(());
    }
    let Some(group) = groups::find(&spec.name, app).await?.map(|found| found.item) else { return Ok(()) };
    let new_keys: Vec<&str> =
        config.keys().filter(|key| !group.config.contains_key(*key)).map(String::as_str).collect();
    if new_keys.is_empty() {
        return Ok(());
    }
    let stored = stored_releases(group.package.as_deref(), &ReadArgs::default(), app).await?;
    let Some(release) = pack_release_of(&stored, &group, app).await? else { return Ok(()) };
    let unread: Vec<&str> = new_keys.into_iter().filter(|key| !release.recipe.reads_config(key)).collect();
    if unread.is_empty() {
        return Ok(());
    }
    let pack = release.recipe.pack();
    let keys = pack.config_keys();
    let known = if keys.is_empty() { "no key".to_owned() } else { keys.join(", ") };
    Err(Failure::Failed(format!(
        "[config]: the pack {} does not read {}; nothing was changed\n  it reads {known}\n  \
         change the server's own configuration on its machines, and run `rollcall rollout restart {}`",
        pack.name,
        unread.join(", "),
        group.name
    )))
}

/// Shows the settings that a rollout to `target` replaces, if both releases are from a pack.
pub async fn show_replaced(name: &GroupName, target: &str, app: &App) -> Result<(), Failure> {
    let Some(target) = bare_release(target) else { return Ok(()) };
    let stored = stored_releases(Some(&target.package().to_string()), &ReadArgs::default(), app).await?;
    let Some(record) = stored.record(&target) else { return Ok(()) };
    let Some(group) = groups::find(name.as_str(), app).await?.map(|found| found.item) else { return Ok(()) };
    if (record.settings.is_empty() && !group.is_adopted()) || release_of(&stored, &group).as_ref() == Some(&target) {
        return Ok(());
    }
    // A rollout can start while the peers lack a file.
    let Ok(Some(current)) = pack_release_of(&stored, &group, app).await else { return Ok(()) };
    let Ok(Some(new)) = stored.pack_release(&target, app).await else { return Ok(()) };
    let changes = current.recipe.changes_in(&new.recipe);
    if !changes.is_empty() {
        let heading = changes_text(&format!("warning: {target} replaces these settings of {name}:"), &changes);
        app.output
            .note(&format!("{heading}\n`rollcall upgrade {name} --from GROUP` takes only another group's versions"));
    }
    Ok(())
}
