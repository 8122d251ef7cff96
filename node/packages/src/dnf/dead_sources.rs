//! Which updates a patch must leave out while a repository can't be refreshed.

use std::collections::BTreeSet;

use super::lists::{builds, is_named_in};
use super::{dnf, run_dnf};
use crate::error::{Error, Result};
use crate::plan::Pin;
use crate::updates::Updates;

/// A package from a dead repository takes no update. One that an installer or a file has brought keeps its vendor.
pub(super) fn cut_off_versions(updates: &Updates, problems: &[String], native: &str) -> Result<BTreeSet<Pin>> {
    let live = live_repositories(problems)?;
    let names: Vec<String> = updates.keys().cloned().collect();
    if names.is_empty() {
        return Ok(BTreeSet::new());
    }
    let found = builds(&names, None, "repoid", native)?.into_iter();
    let reachable: BTreeSet<Pin> =
        found.filter(|build| !is_named_in(problems, &build.repository)).map(|build| build.pin).collect();
    let new_vendors = &vendors(&names, "--upgrades")? - &vendors(&names, "--installed")?;
    let mut stranded: BTreeSet<String> = new_vendors.into_iter().map(|(name, _)| name).collect();
    for installed in builds(&names, Some("--installed"), "from_repo", native)? {
        if is_named_in(problems, &installed.repository) {
            stranded.insert(installed.pin.name);
        } else if live.contains(&installed.repository) {
            stranded.remove(&installed.pin.name);
        }
    }
    let pins = updates.iter().flat_map(|(name, versions)| versions.iter().map(|newer| Pin::new(name, &newer.version)));
    Ok(pins.filter(|pin| stranded.contains(&pin.name) || !reachable.contains(pin)).collect())
}

/// Fails if there is none.
fn live_repositories(problems: &[String]) -> Result<BTreeSet<String>> {
    let table = run_dnf(&mut dnf(["-q", "--cacheonly", "repolist"]))?.text;
    let rows = table.lines().skip_while(|line| !line.starts_with("repo id")).skip(1);
    let ids = rows.filter_map(|row| row.split_whitespace().next()).filter(|id| !is_named_in(problems, id));
    let live: BTreeSet<String> = ids.map(str::to_owned).collect();
    if live.is_empty() {
        return Err(Error::Failed(format!("dnf can't refresh any repository: {}", problems.join("; "))));
    }
    Ok(live)
}

/// The name and the vendor of each selected build.
fn vendors(names: &[String], selection: &str) -> Result<BTreeSet<(String, String)>> {
    let ended = run_dnf(
        dnf(["-q", "--cacheonly", "repoquery", "--qf", "found %{name} by %{vendor}\n", selection]).args(names),
    )?;
    if !ended.is_ok() {
        return Err(Error::Failed(format!("dnf can't read its package lists: {}", ended.quote(&[]))));
    }
    let pairs = ended.text.lines().filter_map(|line| line.strip_prefix("found ")?.split_once(" by"));
    Ok(pairs.map(|(name, vendor)| (name.to_owned(), vendor.trim().to_owned())).collect())
}
