//! Writes releases from packs, and reads such releases back. A *recipe* is all that a release's author has chosen.

mod catalog;
mod constant_default;
mod draft;
mod error;
mod folder;
mod manifest;
mod older_script;
mod own_code;
mod pinning;
mod private_folder;
mod recipe;
mod release;
pub mod renewal;
mod setting;
mod settings;
mod version_copy;

pub use catalog::{AdoptionRules, GENERIC, Pack, RULES, name_of_folder};
pub use draft::PackDraft;
pub use error::RecipeError;
pub use pinning::{EXTRA_PACKAGES, VERSION};
pub use private_folder::PrivateFolder;
pub use recipe::{PACK_KEY, Recipe, recipe_at};
pub use release::Release;
pub use setting::Setting;
pub use settings::{Settings, Values, parse_assignments};
