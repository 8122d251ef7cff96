//! The new release of an upgrade.

use rollcall_ident::PackageName;
use rollcall_release::recipes::{Pack, PackDraft, Recipe, RecipeError, Values};
use rollcall_upgrades::Pins;

/// What an upgrade changes beside the versions. Only the CLI has any, because they need an upload.
#[derive(Debug, Clone, Default)]
pub struct Edits {
    /// The pack whose code a new release gets.
    pub pack: Option<Pack>,
    /// A swap has brought that code, or would, so it is no reason for a rollout.
    pub is_pack_swapped: bool,
    /// The same holds for the values.
    pub are_values_swapped: bool,
    /// New values of settings.
    pub values: Values,
    /// The packages that replace the release's, the service's own first.
    pub packages: Vec<String>,
}

impl Edits {
    /// Whether the upgrade changes only versions.
    pub fn is_empty(&self) -> bool {
        self.pack.is_none() && self.values.is_empty() && self.packages.is_empty()
    }
}

/// A release that is still to be written. Its functions block, and need the files of the base.
#[derive(Debug, Clone)]
pub struct Edition {
    pub(super) base: Recipe,
    pub(super) recipe: Recipe,
    pub(super) package: PackageName,
    pub(super) pins: Pins,
    pub(super) has_edits: bool,
}

impl Edition {
    /// Copies the base with the new versions.
    ///
    /// # Errors
    /// More than the versions must change, or the base's author has edited the lines that hold them.
    pub fn copy(&self) -> Result<PackDraft, RecipeError> {
        let obstacle = if self.has_edits {
            "the upgrade changes more than versions"
        } else if !self.base.has_manifest_pins() {
            "the group's release has the old form"
        } else {
            return PackDraft::copy_of(&self.base, &self.recipe, &self.package);
        };
        Err(RecipeError::Failed(obstacle.to_owned()))
    }

    /// Writes the release anew, with the pack of this program.
    pub fn write(&self) -> Result<PackDraft, RecipeError> {
        PackDraft::new(&self.recipe, &self.package, &self.pins)
    }

    /// Whether a version that is a setting names another package, as that of PostgreSQL does with its series.
    pub(super) fn renames_a_package(&self) -> Result<bool, RecipeError> {
        let pins = self.recipe.settings.manifest_pins()?;
        let is_pinned = |name: &String| pins.iter().any(|pin| pin.names().contains(name));
        Ok(self.base.settings.manifest_pins()?.iter().any(|pin| !pin.names().iter().any(is_pinned)))
    }
}
