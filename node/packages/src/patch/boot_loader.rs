//! Reads from GRUB's settings which kernel it boots.

use crate::error::Result;
use crate::store::{entries_of, text_of};

const FLAVOUR_ORDER: &str = "GRUB_FLAVOUR_ORDER";

/// The kernel that the boot loader takes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Choice {
    /// The newest of the first of these flavours that is installed, or else the newest of all.
    Newest(Vec<String>),
    /// That of this menu entry, until the next kernel is installed.
    LastInstalled(String),
    /// That of this menu entry.
    Pinned(String),
}

impl Default for Choice {
    fn default() -> Self {
        Self::Newest(Vec::new())
    }
}

impl Choice {
    pub fn load() -> Result<Self> {
        let parts =
            entries_of("/etc/default/grub.d")?.into_iter().filter(|it| it.extension().is_some_and(|it| it == "cfg"));
        let state = ["/boot/grub/grubenv", "/boot/grub2/grubenv", "/etc/sysconfig/kernel"].map(Into::into);
        let files = ["/etc/default/grub".into()].into_iter().chain(parts).chain(state);
        Ok(Self::parse(&files.map(text_of).collect::<Result<Vec<String>>>()?.join("\n")))
    }

    /// Reads GRUB's settings and its saved state.
    pub fn parse(settings: &str) -> Self {
        let value = |name: &str| value_of(name, settings);
        let is_saved = value("GRUB_DEFAULT") == "saved";
        let entry = value(if is_saved { "saved_entry" } else { "GRUB_DEFAULT" });
        if entry.is_empty() || entry == "0" || entry.starts_with("gnulinux-simple-") {
            let by_flavour = || Self::Newest(value(FLAVOUR_ORDER).split_whitespace().map(str::to_owned).collect());
            Some(value("GRUB_TOP_LEVEL")).filter(|first| !first.is_empty()).map_or_else(by_flavour, Self::Pinned)
        } else if is_saved && value("UPDATEDEFAULT") == "yes" {
            Self::LastInstalled(entry)
        } else {
            Self::Pinned(entry)
        }
    }
}

/// The last assignment counts. It may include the earlier value, as Ubuntu's packages do with the order of flavours.
fn value_of(name: &str, settings: &str) -> String {
    let assignments = settings
        .lines()
        .filter_map(|line| line.trim().trim_start_matches("export ").strip_prefix(name)?.strip_prefix('='));
    assignments.fold(String::new(), |earlier, text| {
        let value = shlex::split(text).map_or_else(|| text.to_owned(), |words| words.join(" "));
        let references = [format!("${{{name}:-}}"), format!("${{{name}}}"), format!("${name}")];
        references.iter().fold(value, |value, reference| value.replace(reference, &earlier))
    })
}

/// The place of a release such as `6.8.0-59-generic-64k` in the order of flavours. Those that it does not name come last.
pub(super) fn place_in(flavours: &[String], release: &str) -> usize {
    let has_flavour = |flavour: &String| {
        let before = release.strip_suffix(flavour).and_then(|rest| rest.strip_suffix('-'));
        before.is_some_and(|version| version.ends_with(|last: char| last.is_ascii_digit()))
    };
    flavours.iter().position(has_flavour).unwrap_or(flavours.len())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_last_default_counts(noise in "(\\PC{0,30}\n){0,4}", entry in "[A-Z][a-z0-9>,.-]{1,20}", quote in "['\"]") {
            let settings = format!("{noise}GRUB_DEFAULT={quote}{entry}{quote} # comment\n");
            prop_assert_eq!(Choice::parse(&settings), Choice::Pinned(entry));
        }
    }
}
