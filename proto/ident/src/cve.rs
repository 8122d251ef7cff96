//! The id of a vulnerability.

use std::fmt;
use std::str::FromStr;

const PREFIX: &str = "CVE-";

/// Such as `CVE-2026-1234`. It is read in any case, and written in upper case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CveId(String);

impl CveId {
    /// Whether the text has this id, in any case. A longer number is another id.
    #[must_use]
    pub fn is_named_in(&self, text: &str) -> bool {
        let number = &self.0[PREFIX.len()..];
        text.match_indices(number).any(|(start, _)| {
            let prefix = start.checked_sub(PREFIX.len()).and_then(|begin| text.get(begin..start));
            let goes_on = text[start + number.len()..].starts_with(|next: char| next.is_ascii_digit());
            prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(PREFIX)) && !goes_on
        })
    }
}

impl FromStr for CveId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let id = text.to_ascii_uppercase();
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        let parts = id.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-'));
        let is_id = parts.is_some_and(|(year, number)| {
            year.len() == 4 && (4..=19).contains(&number.len()) && is_number(year) && is_number(number)
        });
        if is_id { Ok(Self(id)) } else { Err("expected an id like CVE-2026-1234".to_owned()) }
    }
}

impl fmt::Display for CveId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_is_found_in_any_case_but_not_in_a_longer_one() {
        let id: CveId = "cve-2020-1599".parse().unwrap();
        assert_eq!(id.to_string(), "CVE-2020-1599");
        for text in ["CVE-2020-1599", "Drop cve-2020-1599.patch", "CVE-2020-15999, (CVE-2020-1599)"] {
            assert!(id.is_named_in(text), "{text}");
        }
        for text in ["CVE-2020-15999", "DSA-2020-1599", "2020-1599", "→→2020-1599"] {
            assert!(!id.is_named_in(text), "{text}");
        }
    }

    #[test]
    fn name_of_a_package_is_no_id() {
        for text in ["cve-bin-tool", "CVE-2020", "CVE-2020-159", "CVE-20-1599", "CVE-2020-1599*"] {
            assert!(text.parse::<CveId>().is_err(), "{text}");
        }
    }
}
