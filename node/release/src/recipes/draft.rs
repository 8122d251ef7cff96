//! Releases that `adopt` and `upgrade` make from a pack and upload. They lack a timestamp, so the same package versions
//! and settings always give the same stored release.

use std::path::PathBuf;

use rollcall_ident::{PackageName, ReleaseIdent};
use rollcall_upgrades::{Pins, ident_version};

use super::error::RecipeError;
use super::pinning::VERSION;
use super::private_folder::PrivateFolder;
use super::recipe::Recipe;
use super::version_copy;

/// A release in a temporary folder.
#[derive(Debug)]
pub struct PackDraft {
    /// It exists as long as this value does.
    pub folder: PathBuf,
    /// What it was made from, with its pins.
    pub recipe: Recipe,
    _depot: PrivateFolder,
}

impl PackDraft {
    /// The release of `recipe` with these pins.
    pub fn new(recipe: &Recipe, package: &PackageName, pins: &Pins) -> Result<Self, RecipeError> {
        let mut recipe = recipe.clone();
        recipe.settings.pin(pins)?;
        Self::write(recipe, &format!("{package}/{}", ident_version(&pins.own.version)))
    }

    /// The release of `recipe` for a unit that no package ships.
    pub fn without_packages(recipe: &Recipe, package: &PackageName) -> Result<Self, RecipeError> {
        Self::write(recipe.clone(), &format!("{package}/{}", ReleaseIdent::UNPACKAGED))
    }

    /// The release of `recipe` with the pins that it has, under the version of `earlier`.
    pub fn of_same_packages(recipe: &Recipe, earlier: &ReleaseIdent) -> Result<Self, RecipeError> {
        Self::write(recipe.clone(), &format!("{}/{}", earlier.package(), earlier.version()))
    }

    /// A copy of the release that `base` was read from. It takes only the pins and the one-way mark of `new`.
    pub fn copy_of(base: &Recipe, new: &Recipe, package: &PackageName) -> Result<Self, RecipeError> {
        base.check_own_code()?;
        let name = format!("{package}/{}", ident_version(new.settings.get(VERSION)));
        let depot = PrivateFolder::new()?;
        version_copy::write(base, new, &name, depot.path())?;
        Ok(Self { folder: depot.path().to_owned(), recipe: Recipe::read(depot.path(), &name)?, _depot: depot })
    }

    fn write(recipe: Recipe, name: &str) -> Result<Self, RecipeError> {
        let ident = format!("{name}/19700101000000").parse();
        let ident = ident.map_err(|_| RecipeError::Failed(format!("can't name a release {name:?}")))?;
        let depot = PrivateFolder::new()?;
        let folder = recipe.release(&ident, name)?.store(depot.path())?;
        Ok(Self { folder, recipe, _depot: depot })
    }
}
