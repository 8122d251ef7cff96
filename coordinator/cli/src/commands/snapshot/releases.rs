//! `rollcall snapshot save --releases`: downloads the stored releases into a folder, each named by its digest.

use std::fs::{self, File};
use std::path::Path;

use rollcall_ident::{Digest, ReleaseIdent};
use rollcall_proto::v1;

use super::save::{cant_write, keep, unfinished_file};
use crate::display::view::{MissingReleaseView, SavedReleasesView};
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::store;

/// Saves each release that `folder` lacks. A release that fails does not keep the others from being saved.
pub async fn save(folder: &Path, read: &ReadArgs, app: &App) -> Result<SavedReleasesView, Failure> {
    let stored = store::list_with(app, None, read).await?.items;
    let (count, mut missing) = (stored.len() as u64, Vec::new());
    for release in stored {
        match save_one(&release, folder, app).await {
            Ok(()) => {}
            // It was removed after the listing.
            Err(failure) if failure.is_refusal("not_stored") => {}
            Err(failure) => {
                let problem = failure.to_string();
                missing.push(MissingReleaseView { ident: release.ident, digest: release.digest, problem });
            }
        }
    }
    Ok(SavedReleasesView { folder: folder.display().to_string(), count, missing })
}

async fn save_one(release: &v1::StoredRelease, folder: &Path, app: &App) -> Result<(), Failure> {
    let ident: ReleaseIdent = release.ident.parse().map_err(Failure::failed)?;
    let digest: Digest = release.digest.parse().map_err(Failure::failed)?;
    let file = folder.join(digest.to_string());
    let known = file.clone();
    let hash = move || std::io::Result::Ok(blake3::Hasher::new().update_reader(File::open(known)?)?.finalize());
    if store::in_background(hash).await?.is_ok_and(|hash| hash == digest.0) {
        return Ok(());
    }
    let unfinished = unfinished_file(&file, folder)?;
    store::download(app, &ident, unfinished.as_file()).await?;
    if file.exists() {
        app.output.note(&format!("replacing the damaged file {}", file.display()));
        fs::remove_file(&file).map_err(|error| cant_write(&file, &error))?;
    }
    keep(unfinished, &file, folder)
}

/// Says that a snapshot lacks the stored releases. It is only a hint, so errors are ignored.
pub async fn note_left_out(read: &ReadArgs, app: &App) {
    if store::read_usage(app, read).await.is_ok_and(|usage| usage.used_bytes > 0) {
        app.output.note("the snapshot does not hold the stored releases; `--releases DIR` saves them too");
    }
}
