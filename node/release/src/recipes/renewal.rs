//! Writes a release again with today's pack.

use std::path::Path;

use rollcall_ident::ReleaseIdent;

use super::error::RecipeError;
use super::recipe::Recipe;
use super::release::Release;

/// Reads a release of a depot.
pub fn read(depot: &Path, release: &ReleaseIdent) -> Result<Recipe, RecipeError> {
    let folder = depot.join(release.to_string());
    if !folder.is_dir() {
        return Err(RecipeError::Failed(format!(
            "{} is not a folder: check --depot, or unpack the release's archive there",
            folder.display()
        )));
    }
    Recipe::read(&folder, &release.to_string())
}

/// The release under the next free timestamp after `old`. Equal depots therefore get the same ident.
pub fn renew(recipe: &Recipe, depot: &Path, old: &ReleaseIdent) -> Result<Release, RecipeError> {
    let mut ident = old.clone();
    loop {
        ident =
            next_second(&ident).ok_or_else(|| RecipeError::Failed(format!("no timestamp follows that of {old}")))?;
        let release = recipe.release(&ident, &ident.to_string())?;
        if release.is_stored_in(depot) || release.existing_form(depot).is_none() {
            return Ok(release);
        }
    }
}

fn next_second(ident: &ReleaseIdent) -> Option<ReleaseIdent> {
    const FORMAT: &str = "%Y%m%d%H%M%S";
    let time = jiff::civil::DateTime::strptime(FORMAT, ident.release()).ok()?;
    let next = time.checked_add(jiff::SignedDuration::from_secs(1)).ok()?;
    format!("{}/{}/{}", ident.package(), ident.version(), next.strftime(FORMAT)).parse().ok()
}
