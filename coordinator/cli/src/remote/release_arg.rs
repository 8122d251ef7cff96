//! A release on the command line: a full ident, or a short form that matches exactly one known release.
//!
//! A short form consists of whole parts of the ident. `15.4` does not match `15.4.1`, so a truncated version never starts
//! a rollout.

use std::collections::BTreeSet;
use std::str::FromStr;

use clap::Args;
use rollcall_ident::{GroupName, ParseError, ReleaseIdent};

use crate::input::args::{ReadArgs, parse_group};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::releases;
use crate::remote::store::list_stored;

/// BOUND: releases listed in an error message.
const MAX_LISTED: usize = 10;

/// A release as the user typed it.
#[derive(Debug, Clone)]
pub enum ReleaseArg {
    Full(ReleaseIdent),
    Short(String),
}

impl FromStr for ReleaseArg {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        // Shells append a slash when they complete a folder of a depot.
        let text = text.trim().trim_end_matches('/');
        if text.split('/').count() < 4 && text.contains(|c: char| c.is_ascii_digit()) {
            return Ok(Self::Short(text.to_owned()));
        }
        text.parse().map(Self::Full)
    }
}

impl ReleaseArg {
    /// Returns the full ident. A short form is looked up among the releases of `group`, or of all groups.
    pub async fn resolve(&self, group: Option<&GroupName>, app: &App) -> Result<String, Failure> {
        let short = match self {
            Self::Full(ident) => return Ok(ident.to_string()),
            Self::Short(short) => short,
        };
        let listing = releases::fetch(group, &ReadArgs::default(), app).await?;
        // No group may use a stored release yet.
        let stored = if group.is_none() { list_stored(app, None).await? } else { Vec::new() };
        let listed = listing.items.iter().map(|release| release.ident.as_str());
        choose(short, listed.chain(stored.iter().map(|release| release.ident.as_str())), app)
    }

    /// Returns the full ident. A short form is looked up among the stored releases.
    pub async fn resolve_stored(&self, app: &App) -> Result<ReleaseIdent, Failure> {
        match self {
            Self::Full(ident) => Ok(ident.bare()),
            Self::Short(short) => {
                let stored = list_stored(app, None).await?;
                let ident = choose(short, stored.iter().rev().map(|release| release.ident.as_str()), app)?;
                ident.parse().map_err(|_| Failure::incomplete_answer("a valid ident"))
            }
        }
    }
}

fn choose<'a>(short: &str, idents: impl Iterator<Item = &'a str>, app: &App) -> Result<String, Failure> {
    let mut seen = BTreeSet::new();
    let known: Vec<_> = idents.filter(|ident| seen.insert(*ident)).collect();
    let ident = only_match(short, &known).map_err(Failure::Usage)?;
    app.output.note(&format!("{short} is {ident}"));
    Ok(ident.to_owned())
}

fn only_match<'a>(short: &str, known: &[&'a str]) -> Result<&'a str, String> {
    let matching: Vec<_> = known.iter().copied().filter(|ident| matches(short, ident)).collect();
    let list = |idents: &[&str]| idents.iter().take(MAX_LISTED).flat_map(|ident| ["\n  ", ident]).collect::<String>();
    match matching[..] {
        [ident] => Ok(ident),
        [] => Err(format!(
            "no release matches {short:?}: write origin/name/version/release, or see `rollcall package list`{}",
            list(known)
        )),
        _ => Err(format!("{short:?} is ambiguous: it matches {} releases{}", matching.len(), list(&matching))),
    }
}

/// A short form ends with the version or with the release stamp.
fn matches(short: &str, ident: &str) -> bool {
    let up_to_version = ident.rsplit_once('/').map_or(ident, |(start, _)| start);
    [ident, up_to_version].iter().any(|whole| format!("/{whole}").ends_with(&format!("/{short}")))
}

/// The target of a rollout.
#[derive(Debug, Clone, Args)]
pub struct TargetArgs {
    /// The group to update
    #[arg(value_name = "GROUP", value_parser = parse_group)]
    pub group: GroupName,

    /// The target release: origin/name/version/release, or a unique short form like 7.2.1
    #[arg(long, value_name = "IDENT")]
    pub to: ReleaseArg,
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 3] =
        ["acme/pg15/15.4.0/20260101000000", "acme/pg15/15.5/20260201000000", "acme/pg15/15.5/20260301000000"];

    #[test]
    fn short_form_must_match_whole_parts_of_one_release() {
        for short in ["15.4.0", "pg15/15.4.0", "acme/pg15/15.4.0", "15.4.0/20260101000000", "20260101000000"] {
            assert_eq!(only_match(short, &KNOWN), Ok(KNOWN[0]));
        }
        for short in ["15.4", "5.4.0", "pg15"] {
            assert!(only_match(short, &KNOWN[..1]).unwrap_err().starts_with("no release matches"));
        }
        assert!(
            only_match("15.5", &KNOWN).unwrap_err().ends_with(&format!("2 releases\n  {}\n  {}", KNOWN[1], KNOWN[2]))
        );
    }
}
