//! The updates in dnf's package lists, and its signal for a reboot.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::SystemTime;

use super::generation::Generation;
use super::lists::{HAS_UPDATES, ranks};
use super::parse::{self, Build};
use super::turn::OwnCache;
use super::{dnf, lacks_plugin, locks, run_dnf};
use crate::error::{Error, Result};
use crate::patch::Urgency;
use crate::plan::{Change, Pin};
use crate::store::{entries_of, metadata_of, text_of};
use crate::tool::{Ended, run};
use crate::updates::{Asker, Newer, Standing, Updates};

/// After a change of one of these, `dnf needs-restarting` asks for a reboot.
const CORE_PACKAGES: [&str; 7] =
    ["glibc", "linux-firmware", "microcode_ctl", "systemd", "dbus", "dbus-broker", "dbus-daemon"];

/// dnf5 also asks for these, from 5.1.8 on.
const CORE_PACKAGES_OF_DNF5: [&str; 2] = ["gnutls", "openssl-libs"];

/// In dnf 4, each line of a `.conf` file here names a further package.
const REBOOT_LIST_FOLDER: &str = "/etc/dnf/plugins/needs-restarting.d";

/// Runs a query on the present lists.
fn query(arguments: &[&str], asker: Asker) -> Result<Ended> {
    let arguments = [&["-q", "--cacheonly"], arguments].concat();
    match (asker == Asker::Scan).then(OwnCache::new).flatten() {
        Some(cache) => run(&mut cache.dnf(&arguments)),
        None if asker == Asker::Scan && Generation::installed() == Generation::Five => {
            run(&mut dnf(locks::option_to_pass().into_iter().chain(arguments)))
        }
        None => run_dnf(&mut dnf(arguments)),
    }
}

pub(super) fn list_upgrades(arguments: &[&str], asker: Asker) -> Result<String> {
    let ended = query(arguments, asker)?;
    if ended.is_ok() || ended.code == Some(HAS_UPDATES) {
        return Ok(ended.text);
    }
    Err(Error::Failed(format!("dnf can't list upgrades: {}", ended.quote(&[]))))
}

/// dnf lists none for a package that its versionlock or its `exclude` protects.
pub(super) fn successors(native: &str, asker: Asker) -> Result<BTreeMap<String, Pin>> {
    let mut successors = match Generation::installed() {
        Generation::Four => parse::updates(&list_upgrades(&["check-update"], asker)?, native).successors,
        Generation::Five => successors_in_dnf5(native, asker)?,
    };
    successors.retain(|obsolete, successor| successor.name != *obsolete);
    Ok(successors)
}

/// Its `check-update` may leave them out, and its list ignores the version locks.
fn successors_in_dnf5(native: &str, asker: Asker) -> Result<BTreeMap<String, Pin>> {
    let mut successors = parse::updates(&list_upgrades(&["list", "--obsoletes"], asker)?, native).successors;
    if successors.is_empty() {
        return Ok(successors);
    }
    let ended = run_dnf(&mut dnf(["--cacheonly", "--assumeno", "upgrade"]))?;
    // If the upgrade as a whole is impossible, a patch's plan says what blocks each successor.
    if ended.is_ok() || ended.says("Operation aborted") {
        let replaced = parse::transaction(&ended.text, native).replaced;
        successors.retain(|obsolete, _| replaced.contains(obsolete));
    }
    Ok(successors)
}

pub(super) fn updates(native: &str, asker: Asker) -> Result<Updates> {
    let output = |arguments: &[&str]| list_upgrades(arguments, asker);
    let format = "found %{name} %{arch} %{epoch}:%{version}-%{release} %{repoid}\n";
    let found = output(&[Generation::installed().without_excludes(), "repoquery", "--upgrades", "--qf", format])?;
    let found = parse::builds(&found, native);
    if found.is_empty() {
        return Ok(Updates::new());
    }
    // Unlike repoquery, this obeys versionlock and the repositories' priorities. A successor would hide an upgrade.
    let candidates = parse::updates(&output(&["--setopt=obsoletes=False", "check-update"])?, native).candidates;
    let classified = repositories_with_advisories()?;
    let advisories = if classified.is_empty() { String::new() } else { output(&["updateinfo", "list"])? };
    let fixes = parse::security_fixes(&advisories, native);
    let names: BTreeSet<&String> = found.iter().map(|build| &build.pin.name).collect();
    let mut updates = Updates::new();
    for name in names {
        let [found, candidates, fixes] = [&found, &candidates, &fixes]
            .map(|builds| builds.iter().filter(|build| build.pin.name == *name).collect::<Vec<_>>());
        let order = order_of(&[&found[..], &candidates, &fixes].concat())?;
        updates.insert(name.clone(), newer_versions(&found, &candidates, &fixes, &classified, &order));
    }
    Ok(updates)
}

pub(super) fn has_source_for(name: &str) -> Result<bool> {
    let arguments = [Generation::installed().without_excludes(), "repoquery", "--qf", "found %{name}\n", name];
    Ok(list_upgrades(&arguments, Asker::Scan)?.lines().any(|line| line.starts_with("found ")))
}

fn full_version(build: &Build) -> String {
    format!("{}:{}", build.epoch, build.pin.version)
}

/// The rank of each full version.
fn order_of(builds: &[&Build]) -> Result<BTreeMap<String, usize>> {
    let versions = Vec::from_iter(builds.iter().map(|build| full_version(build)).collect::<BTreeSet<_>>());
    let ranks = if versions.len() == 1 { vec![0] } else { ranks(&versions)? };
    Ok(versions.into_iter().zip(ranks).collect())
}

fn newer_versions(
    found: &[&Build],
    candidates: &[&Build],
    fixes: &[&Build],
    classified: &BTreeSet<String>,
    order: &BTreeMap<String, usize>,
) -> Vec<Newer> {
    let rank = |build: &&Build| order[&full_version(build)];
    let mut versions: BTreeMap<usize, Newer> = BTreeMap::new();
    for build in found {
        let urgency = if fixes.iter().any(|fix| rank(fix) <= rank(build)) {
            Urgency::Security
        } else if found.iter().any(|same| rank(same) == rank(build) && classified.contains(&same.repository)) {
            Urgency::Other
        } else {
            Urgency::Unclassified
        };
        let is_offered = candidates.iter().any(|candidate| rank(build) <= rank(candidate));
        let standing = if is_offered { Standing::Offered } else { Standing::Held };
        versions.insert(rank(build), Newer { version: build.pin.version.clone(), urgency, standing });
    }
    versions.into_values().rev().collect()
}

/// Each repository with its folder of lists. dnf calls the folder above that `REPOSITORY-HASH`.
fn cached_repositories() -> Result<Vec<(String, PathBuf)>> {
    let folders = entries_of(Generation::installed().cache())?;
    let named = |folder: &PathBuf| {
        Some((folder.file_name()?.to_str()?.rsplit_once('-')?.0.to_owned(), folder.join("repodata")))
    };
    Ok(folders.iter().filter_map(named).collect())
}

/// The folders that must be watched beside the cache's own, in which a refresh by dnf5 changes nothing.
pub(super) fn list_folders() -> Result<Vec<PathBuf>> {
    let repositories = if Generation::installed() == Generation::Five { cached_repositories()? } else { Vec::new() };
    Ok(repositories.into_iter().map(|(_, lists)| lists).collect())
}

pub(super) fn repositories_with_advisories() -> Result<BTreeSet<String>> {
    let mut repositories = BTreeSet::new();
    for (repository, lists) in cached_repositories()? {
        repositories.extend(text_of(lists.join("repomd.xml"))?.contains("type=\"updateinfo\"").then_some(repository));
    }
    Ok(repositories)
}

/// dnf touches a list that it finds unchanged.
pub(super) fn last_refresh() -> Result<Option<SystemTime>> {
    let mut last = None;
    for (_, lists) in cached_repositories()? {
        for file in entries_of(lists)? {
            last = last.max(metadata_of(&file)?.and_then(|metadata| metadata.modified().ok()));
        }
    }
    Ok(last)
}

/// The packages for which dnf asks for a reboot, now or after these changes. Without its plugin, there is no signal.
pub(super) fn reboot_signal(changes: &[Change]) -> Result<Option<Vec<String>>> {
    let ended = query(&["--disablerepo=*", "needs-restarting", "-r"], Asker::Scan)?;
    // It exits with 1 for a reboot and for a failure.
    let is_due = ended.says("Reboot is required");
    if !is_due && !ended.is_ok() {
        let failure = || Error::Failed(format!("dnf can't tell whether a reboot is due: {}", ended.quote(&[])));
        return if lacks_plugin(&ended) { Ok(None) } else { Err(failure()) };
    }
    let named = ended.text.lines().filter_map(|line| line.trim().strip_prefix("* "));
    let core_packages = core_packages()?;
    let coming = changes.iter().map(|change| change.name.as_str()).filter(|name| core_packages.contains(*name));
    let names: BTreeSet<String> = named.chain(coming).map(str::to_owned).collect();
    Ok((is_due || !names.is_empty()).then(|| names.into_iter().collect()))
}

fn core_packages() -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::from(CORE_PACKAGES.map(str::to_owned));
    if Generation::installed() == Generation::Five {
        names.extend(CORE_PACKAGES_OF_DNF5.map(str::to_owned));
        return Ok(names);
    }
    for file in entries_of(REBOOT_LIST_FOLDER)? {
        if file.is_file() && file.extension().is_some_and(|extension| extension == "conf") {
            names.extend(text_of(file)?.lines().map(|line| line.trim_end().to_owned()));
        }
    }
    Ok(names)
}

/// The release of the kernel in a package such as `kernel-core`.
pub(super) fn kernel_in(name: &str, version: &str, architecture: &str) -> Option<String> {
    // Amazon Linux has a package for each series, such as `kernel6.12`.
    let name = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    let variant = match name.strip_suffix("-core").unwrap_or(name) {
        "kernel" | "kernel-uek" => "",
        "kernel-rt" => "+rt",
        "kernel-64k" => "+64k",
        _ => return None,
    };
    Some(format!("{version}.{architecture}{variant}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_of_one_series_is_a_kernel() {
        let release = |name| kernel_in(name, "6.12.37-61.amzn2023", "x86_64");
        assert_eq!(release("kernel6.12").as_deref(), Some("6.12.37-61.amzn2023.x86_64"));
        assert_eq!(release("kernel6.12-devel"), None);
    }

    #[test]
    fn a_repository_without_advisories_leaves_its_updates_unclassified() {
        let build = |version: &str, repository: &str| Build {
            pin: Pin::new("server", version),
            epoch: 0,
            repository: repository.to_owned(),
        };
        let found = [build("1-1", "base"), build("2-1", "vendor"), build("4-1", "vendor"), build("5-1", "base")];
        let order = (1..=5).map(|rank| (format!("0:{rank}-1"), rank)).collect();
        let versions =
            newer_versions(&found.each_ref(), &[&found[2]], &[&build("3-1", "")], &["base".to_owned()].into(), &order);
        let lines = versions.iter().map(|it| format!("{} {:?} {:?}", it.version, it.standing, it.urgency));
        assert_eq!(
            lines.collect::<Vec<_>>(),
            ["5-1 Held Security", "4-1 Offered Security", "2-1 Offered Unclassified", "1-1 Offered Other"]
        );
    }
}
