//! The versions in apt's package lists.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::FRESH_STATUS;
use super::parse::{self, Listed, Source};
use crate::error::{Error, Result};
use crate::known_sources;
use crate::manager::Offer;
use crate::plan::Change;
use crate::tool::{read, run, tool};

/// The priority of an ordinary source. Backports and versions that are pinned down have less.
pub(super) const USUAL_PRIORITY: i32 = 500;

const SOURCE_FORMAT: &str = "$(SITE)\t$(RELEASE)\t$(ORIGIN)\t$(DESCRIPTION)";

/// The versions of these packages, with their priorities and sources.
pub(super) fn policy_of<'a>(names: impl IntoIterator<Item = &'a String>) -> Result<BTreeMap<String, Listed>> {
    let policy = read(tool("apt-cache", [FRESH_STATUS, "policy", "--"]).args(names))
        .map_err(|error| Error::Failed(format!("apt can't read its package lists: {error}")))?;
    Ok(parse::policy(&policy))
}

pub(super) fn offers(
    names: &[String],
    problems: &[String],
    architecture: &str,
    shelves: &Path,
) -> Result<BTreeMap<String, Offer>> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut packages = policy_of(names)?;
    // apt takes an unknown name with a dot or a plus for a regular expression.
    packages.retain(|name, _| names.contains(name));
    let upgrades = upgrades_in_phase(&packages, architecture)?;
    let sources = sources()?;
    let offer = |(name, package): (String, Listed)| {
        let upgrade = upgrades.iter().find(|change| change.name == name).and_then(|change| change.to.as_deref());
        let known = known_sources::remember(shelves, &name, sources_of(&package, &sources).cloned())?;
        let source_problem = problem_for(&package, &sources, &known, problems).cloned();
        Ok((name, Offer { source_problem, ..sort_versions(&package, upgrade) }))
    };
    packages.into_iter().map(offer).collect()
}

/// What apt's own upgrade would do, if a version is phased. Only an upgrade asks whether this machine is in the phase.
pub(super) fn upgrades_in_phase(packages: &BTreeMap<String, Listed>, architecture: &str) -> Result<Vec<Change>> {
    if !packages.values().flat_map(|package| &package.versions).any(|version| version.is_phased) {
        return Ok(Vec::new());
    }
    let simulation = run(&mut tool("apt-get", ["--simulate", "--ignore-hold", "dist-upgrade"]))?;
    // With unmet dependencies, a plan has only the rest of an interrupted installation, or is refused.
    if !simulation.is_ok() && !simulation.says("Unmet dependencies") && !simulation.says("E: Conf Broken") {
        return Err(Error::Failed(format!("apt can't tell which updates are phased: {}", simulation.quote(&["E: "]))));
    }
    Ok(parse::simulation(&simulation.text, architecture))
}

pub(super) fn sources() -> Result<Vec<Source>> {
    let table = read(&mut tool("apt-get", ["indextargets", "--format", SOURCE_FORMAT, "Created-By: Packages"]))?;
    Ok(parse::sources(&table))
}

/// `upgrade` is the version that apt's own upgrade would install.
pub(super) fn sort_versions(package: &Listed, upgrade: Option<&str>) -> Offer {
    let mut offer = Offer::default();
    let mut least_priority = None;
    let mut is_newer = true;
    for listed in &package.versions {
        is_newer &= !listed.is_installed;
        if Some(&listed.version) == package.candidate.as_ref() {
            least_priority = Some(listed.priority.min(USUAL_PRIORITY));
        }
        let version = listed.version.clone();
        if listed.sources.is_empty() {
            continue;
        } else if is_newer && listed.is_phased && upgrade != Some(&version) && offer.phased.is_none() {
            offer.phased = Some(version);
        } else if is_newer && least_priority.is_some_and(|least| listed.priority >= least) {
            offer.offered.push(version);
        } else {
            offer.available.push(version);
        }
    }
    offer
}

fn sources_of<'a>(package: &Listed, sources: &'a [Source]) -> impl Iterator<Item = &'a Source> {
    sources.iter().filter(|source| package.versions.iter().any(|version| version.sources.contains(&source.description)))
}

/// The problem of a source that may have a newer version of the package: one that is `known` to have had it, has the same
/// origin as such a source, or is its security archive. If no source has the package now, any may be its own.
fn problem_for<'a>(
    package: &Listed,
    sources: &[Source],
    known: &BTreeSet<Source>,
    problems: &'a [String],
) -> Option<&'a String> {
    let is_related = |source: &&Source| known.iter().any(|own| own.origin.is_some() && own.origin == source.origin);
    let concerns = |problem: &String| {
        known.iter().any(|own| own.is_named_in(problem) || own.has_security_archive_in(problem))
            || sources.iter().filter(is_related).any(|source| source.is_named_in(problem))
    };
    let has_no_source = sources_of(package, sources).next().is_none();
    problems.iter().find(|problem| has_no_source || concerns(problem))
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: &str = "\
server:
  Installed: 1.0
  Candidate: 1.2
  Version table:
     2.0 100
        100 http://mirror/debian bookworm-backports/main amd64 Packages
     1.2 500 (phased 10%)
        500 http://mirror/debian bookworm-updates/main amd64 Packages
     1.1 500
        500 http://mirror/debian bookworm/main amd64 Packages
 *** 1.0 100
        100 /var/lib/dpkg/status
";

    #[test]
    fn a_phased_version_is_offered_only_in_its_phase() {
        let package = &parse::policy(POLICY)["server"];
        let waiting = sort_versions(package, None);
        assert_eq!((waiting.offered, waiting.phased), (vec!["1.1".to_owned()], Some("1.2".to_owned())));
        assert_eq!(waiting.available, ["2.0"]);
        assert_eq!(sort_versions(package, Some("1.2")).offered, ["1.2", "1.1"]);
    }

    #[test]
    fn only_a_source_of_the_package_or_of_its_origin_is_a_problem() {
        let sources = parse::sources(
            "http://mirror/debian\tbookworm\tDebian\thttp://mirror/debian bookworm/main amd64 Packages\n\
             http://mirror/security\tbookworm-security\tDebian\thttp://mirror/security bookworm-security/main amd64 Packages\n\
             http://mirror/debian-extra\t./\t$(ORIGIN)\thttp://mirror/debian-extra ./ Packages\n",
        );
        let package = &parse::policy(POLICY)["server"];
        let vanished = parse::sources("file:/mnt/vendor\t./\t$(ORIGIN)\tfile:/mnt/vendor ./ Packages\n");
        let known = sources_of(package, &sources).cloned().chain(vanished).collect();
        for (problem, is_related) in [
            ("Failed to fetch file:/mnt/vendor/./Packages  File not found", true),
            ("Failed to fetch http://never-read/dists/bookworm-security/InRelease  Connection refused", true),
            ("Release file for http://mirror/debian/dists/bookworm/InRelease is expired", true),
            ("Failed to fetch http://mirror/security/dists/bookworm-security/InRelease  Connection refused", true),
            ("The repository 'http://mirror/debian bookworm Release' no longer has a Release file.", true),
            ("The repository 'http://mirror/debian bookworm-old Release' does not have a Release file.", false),
            ("Failed to fetch http://mirror/debian-extra/./InRelease  Connection refused", false),
        ] {
            assert_eq!(
                problem_for(package, &sources, &known, &[problem.to_owned()]).is_some(),
                is_related,
                "{problem}"
            );
        }
        assert!(problem_for(&Listed::default(), &sources, &known, &["any".to_owned()]).is_some());
    }
}
