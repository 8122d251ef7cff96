//! The packages that rpm installs beside their older versions, as it does with kernels.

use std::collections::BTreeSet;
use std::path::Path;

use super::lists::ranks;
use super::parse;
use crate::error::Result;
use crate::manager::Installed;
use crate::tool::{read, tool};

fn is_side_by_side(provided: &str) -> bool {
    let is_sign = |it: &str| it.starts_with("installonlypkg(") || ["kernel", "multiversion(kernel)"].contains(&it);
    provided.lines().any(is_sign)
}

pub(super) fn is_such_a_file(file: &Path) -> bool {
    read(tool("rpm", ["-qp", "--nosignature", "--qf", "[%{PROVIDENAME}\n]"]).arg(file))
        .is_ok_and(|provided| is_side_by_side(&provided))
}

/// Lets each such package count as complete, in its highest version. `table` is what `installed` was read from.
pub(super) fn settle(installed: &mut Installed, table: &str, native: &str) -> Result<()> {
    let doubled: BTreeSet<String> =
        installed.0.iter().filter(|(_, package)| !package.is_complete).map(|(name, _)| name.clone()).collect();
    for name in doubled {
        if !is_side_by_side(&read(&mut tool("rpm", ["-q", "--qf", "[%{PROVIDENAME}\n]", "--", &name]))?) {
            continue;
        }
        let each: Vec<_> = table.lines().filter_map(|line| parse::installed(line, native).0.remove(&name)).collect();
        let ranks = ranks(&each.iter().map(|package| format!("0:{}", package.version)).collect::<Vec<_>>())?;
        if let Some((_, highest)) = ranks.into_iter().zip(each).max_by_key(|(rank, _)| *rank) {
            installed.0.insert(name, highest);
        }
    }
    Ok(())
}
