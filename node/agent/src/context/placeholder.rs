//! The *placeholder*: the release of a unit that was adopted without one. It has no files.

use rollcall_ident::ReleaseIdent;

/// The release of a unit that was adopted without one.
#[must_use]
pub fn placeholder() -> ReleaseIdent {
    ReleaseIdent::PLACEHOLDER.parse().expect("the constant is an ident")
}
