//! Whether a machine's sources can still bring it security updates.

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::Manager;
use crate::platform::{os_release, os_release_file, value_in};
use crate::store::text_of;

/// The columns of `distro-info` with an end of support that costs nothing. The last one that has a date counts.
const END_COLUMNS: [&str; 3] = ["eol", "eol-server", "eol-lts"];

/// What the machine's sources leave unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Coverage {
    /// No source marks its security updates.
    pub lacks_security_source: bool,
    /// The package that owns `os-release`, if no source offers it. The distribution's own sources are then gone.
    pub unoffered_system_package: Option<String>,
    /// The last day of the release's support, as `YYYY-MM-DD`, if the machine records one.
    pub support_ends_on: Option<String>,
}

impl Coverage {
    /// Without lists, nothing is known of the sources.
    pub(super) fn of(manager: &dyn Manager, has_lists: bool) -> Result<Self> {
        let support_ends_on =
            end_of_support(&os_release(), |id| text_of(format!("/usr/share/distro-info/{id}.csv")).ok());
        if !has_lists {
            return Ok(Self { support_ends_on, ..Self::default() });
        }
        let unoffered_system_package = match manager.owner_of(&os_release_file())? {
            Some(owner) if !manager.has_source_for(&owner)? => Some(owner),
            _ => None,
        };
        Ok(Self {
            lacks_security_source: !manager.marks_security_updates()?,
            unoffered_system_package,
            support_ends_on,
        })
    }
}

/// `table_of` reads the table of `distro-info` for a distribution's id.
fn end_of_support(os_release: &str, table_of: impl FnOnce(&str) -> Option<String>) -> Option<String> {
    if let Some(date) = value_in(os_release, "SUPPORT_END") {
        return Some(date);
    }
    let table = table_of(&value_in(os_release, "ID")?)?;
    let code_name = value_in(os_release, "VERSION_CODENAME")?;
    let mut rows = table.lines().map(|line| line.split(',').collect::<Vec<_>>());
    let header = rows.next()?;
    let cell = |row: &[&str], column: &str| {
        let cell = row.get(header.iter().position(|name| *name == column)?)?;
        (!cell.is_empty()).then(|| (*cell).to_owned())
    };
    let row = rows.find(|row| cell(row, "series").as_ref() == Some(&code_name))?;
    END_COLUMNS.iter().rev().find_map(|column| cell(&row, column))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_support_is_from_os_release_or_from_distro_info() {
        let table = "version,series,eol,eol-lts,eol-elts\n11,bullseye,2024-08-14,2026-08-31,2031-06-30\n14,forky\n";
        let end = |os_release| end_of_support(os_release, |_| Some(table.to_owned()));
        assert_eq!(end("ID=fedora\nSUPPORT_END=\"2026-05-13\"\n").as_deref(), Some("2026-05-13"));
        assert_eq!(end("ID=debian\nVERSION_CODENAME=bullseye\n").as_deref(), Some("2026-08-31"));
        assert_eq!(end("ID=debian\nVERSION_CODENAME=forky\n"), None);
    }
}
