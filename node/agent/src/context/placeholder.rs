//! The *placeholder*: the release of a unit that was adopted without one. It has no files.

use rollcall_ident::ReleaseIdent;

pub(super) const PLACEHOLDER: &str = "adopted/unit/unknown/19700101000000";

/// The release of a unit that was adopted without one.
#[must_use]
pub fn placeholder() -> ReleaseIdent {
    PLACEHOLDER.parse().expect("the constant is an ident")
}

/// Whether this is the [`placeholder`], with any configuration.
#[must_use]
pub fn is_placeholder(release: &ReleaseIdent) -> bool {
    release.bare() == placeholder()
}
