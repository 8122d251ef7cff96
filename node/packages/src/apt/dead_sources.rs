//! Which updates a patch must leave out while a source can't be refreshed.
//!
//! dpkg does not record where a package came from, and a dead source may have no list any more. Without one, apt would take
//! the package from whichever source has a higher version.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::FRESH_STATUS;
use super::lists::{policy_of, sources};
use super::parse::{Listed, ListedVersion, Source};
use crate::error::Result;
use crate::known_sources;
use crate::manager::Installed;
use crate::plan::Pin;
use crate::tool::{read, tool};
use crate::updates::Updates;

/// Records the sources that the installed packages follow. The coming refresh repairs lists that can't be read.
pub(super) fn remember(installed: &Installed, shelves: &Path) -> Result<()> {
    let (Ok(packages), Ok(sources)) = (policy_of(installed.0.keys()), sources()) else { return Ok(()) };
    followed_sources(&packages, &sources, shelves).map(drop)
}

/// The sources that have had the installed version or the candidate of each package.
fn followed_sources(
    packages: &BTreeMap<String, Listed>,
    sources: &[Source],
    shelves: &Path,
) -> Result<BTreeMap<String, BTreeSet<Source>>> {
    let present = packages.iter().map(|(name, package)| {
        let is_followed =
            |listed: &&ListedVersion| listed.is_installed || Some(&listed.version) == package.candidate.as_ref();
        let followed = package.versions.iter().filter(is_followed).flat_map(|listed| sources_with(listed, sources));
        (name.as_str(), followed.cloned())
    });
    known_sources::remember_all(shelves, present)
}

fn sources_with<'a>(listed: &'a ListedVersion, sources: &'a [Source]) -> impl Iterator<Item = &'a Source> {
    sources.iter().filter(|source| listed.sources.contains(&source.description))
}

pub(super) fn cut_off_versions(updates: &Updates, problems: &[String], shelves: &Path) -> Result<BTreeSet<Pin>> {
    if updates.is_empty() {
        return Ok(BTreeSet::new());
    }
    let packages = policy_of(updates.keys())?;
    let sources = sources()?;
    let mut followed = followed_sources(&packages, &sources, shelves)?;
    let lacks_list = problems.iter().any(|problem| !sources.iter().any(|source| source.is_named_in(problem)));
    let is_untraced = |listed: &ListedVersion| lacks_list && listed.is_installed && listed.sources.is_empty();
    let untraced = packages.iter().filter(|(_, package)| package.versions.iter().any(is_untraced));
    let maintainers = maintainers_of(untraced.map(|(name, _)| name).collect())?;
    let mut cut_off = BTreeSet::new();
    for (name, package) in &packages {
        let own = followed.remove(name).unwrap_or_default();
        let short_name = name.split(':').next().unwrap_or(name);
        let maintainer_of = |listed: &ListedVersion| maintainers.get(&Pin::new(short_name, &listed.version));
        let installed = package.versions.iter().find(|listed| is_untraced(listed));
        for newer in package.versions.iter().take_while(|listed| !listed.is_installed) {
            let has_other_maintainer =
                installed.is_some_and(|installed| maintainer_of(installed) != maintainer_of(newer));
            if has_other_maintainer || !keeps_origin(package, newer, &own, &sources, problems) {
                cut_off.insert(Pin::new(name, &newer.version));
            }
        }
    }
    Ok(cut_off)
}

/// Whether a live source has `newer`, and also has the installed version or the origin of the package's dead sources.
fn keeps_origin(
    package: &Listed,
    newer: &ListedVersion,
    own: &BTreeSet<Source>,
    sources: &[Source],
    problems: &[String],
) -> bool {
    let is_dead = |source: &&Source| problems.iter().any(|problem| source.is_named_in(problem));
    let installed = package.versions.iter().find(|listed| listed.is_installed);
    sources_with(newer, sources).filter(|source| !is_dead(source)).any(|live| {
        installed.is_some_and(|installed| installed.sources.contains(&live.description))
            || own.iter().filter(is_dead).all(|dead| dead.origin.is_some() && dead.origin == live.origin)
    })
}

/// The maintainer of each version. If no list has the installed version, that is the only sign of its origin.
fn maintainers_of(names: Vec<&String>) -> Result<BTreeMap<Pin, String>> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }
    let shown = read(tool("apt-cache", [FRESH_STATUS, "show", "--"]).args(names))?;
    let entry = |record: &str| {
        let field = |key: &str| record.lines().find_map(|line| line.strip_prefix(key));
        Some((Pin::new(field("Package: ")?, field("Version: ")?), field("Maintainer: ")?.to_owned()))
    };
    Ok(shown.split("\n\n").filter_map(entry).collect())
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::*;

    const SOURCES: &str = "\
http://mirror/debian\tbookworm\tDebian\thttp://mirror/debian bookworm/main amd64 Packages
http://mirror/security\tbookworm-security\tDebian\thttp://mirror/security bookworm-security/main amd64 Packages
http://vendor/apt\tstable\tVendor\thttp://vendor/apt stable/main amd64 Packages
";
    const POLICY: &str = "\
server:
  Installed: 1.0
  Candidate: 1.1
  Version table:
     1.1 500
        500 http://mirror/security bookworm-security/main amd64 Packages
 *** 1.0 100
        100 /var/lib/dpkg/status
";

    #[test]
    fn package_of_a_dead_source_takes_only_updates_of_the_same_origin() {
        let sources = parse::sources(SOURCES);
        let package = &parse::policy(POLICY)["server"];
        let [debian, _, vendor] = &sources[..] else { panic!("{sources:?}") };
        for (own, dead, is_taken) in [
            (debian, "vendor/apt/dists/stable", true),
            (debian, "mirror/debian/dists/bookworm", true),
            (debian, "mirror/security/dists/bookworm-security", false),
            (vendor, "vendor/apt/dists/stable", false),
        ] {
            let problems = [format!("Failed to fetch http://{dead}/InRelease  Connection refused")];
            let keeps = keeps_origin(package, &package.versions[0], &[own.clone()].into(), &sources, &problems);
            assert_eq!(keeps, is_taken, "{own:?} without {dead}");
        }
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::store::assert_records_load::<BTreeMap<String, BTreeSet<Source>>>("apt.sources.json");
    }
}
