//! The release that a unit is adopted as.

use std::fmt;
use std::str::FromStr;

use rollcall_ident::ReleaseIdent;

/// The value of `adopt`: a release, or a version that stands for its newest release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseToAdopt {
    pub(crate) text: String,
    pub(crate) ident: ReleaseIdent,
    /// It comes from a group's assignment, so it replaces the release of an earlier one.
    pub(crate) is_assigned: bool,
}

impl FromStr for ReleaseToAdopt {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().to_owned();
        let ident = text.parse::<ReleaseIdent>();
        let ident = ident.or_else(|error| format!("{text}/19700101000000").parse().map_err(|_| error.to_string()))?;
        Ok(Self { text, ident, is_assigned: false })
    }
}

impl fmt::Display for ReleaseToAdopt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl ReleaseToAdopt {
    /// The release that a group's assignment names.
    #[must_use]
    pub fn assigned(ident: ReleaseIdent) -> Self {
        Self { text: ident.to_string(), ident, is_assigned: true }
    }
}
