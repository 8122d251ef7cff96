//! Decides from the changelogs whether a machine has the fix of a CVE. It runs no program.
//!
//! INVARIANT: a machine is fixed only if something that it runs names the id, and nothing speaks against that.

use std::collections::BTreeSet;

use rollcall_ident::StableSort as _;
use serde::{Deserialize, Serialize};

use crate::changelog::Changelog;

/// Stands among the units for code that only a reboot renews.
const REBOOT: &str = "reboot";

/// Where a machine or one of its packages stands. The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// A newer version names the id where the installed one does not.
    Lacking,
    /// The fix is installed, and replaced files or an earlier kernel still run.
    OldRunning,
    /// Nothing names the id, or something that may name it can't be read.
    Unknown,
    /// The installed version names it.
    Fixed,
}

/// What a machine knows about one CVE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CveAnswer {
    /// The worst of the findings.
    pub verdict: Verdict,
    /// The worst first.
    pub findings: Vec<Finding>,
    /// Why the verdict is unknown.
    pub cause: Option<String>,
}

/// What one source package, or the running kernel, adds to a [`CveAnswer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// For this part alone.
    pub verdict: Verdict,
    /// For a replaced file that no package has any more: its path.
    pub source: String,
    /// Its installed packages.
    pub packages: Vec<String>,
    /// Their version.
    pub installed: String,
    /// The version with the fix that the machine lacks.
    pub offered: String,
    /// Those that run old code.
    pub units: BTreeSet<String>,
    /// The line that names the id, or what is unknown.
    pub evidence: String,
}

/// The installed packages that were built together.
#[derive(Debug, Default)]
pub(super) struct Build {
    pub source: String,
    pub version: String,
    pub packages: Vec<String>,
    /// `None` if the machine has none of its changelogs.
    pub changelog: Option<Changelog>,
    pub offers: Vec<Offer>,
    pub is_unfinished: bool,
    pub stale_units: BTreeSet<String>,
    /// The distribution asks for a reboot because of it.
    pub awaits_reboot: bool,
    /// Its changelog is that of a kernel, so it proves nothing unless that kernel runs.
    pub is_of_kernel: bool,
    /// The kernel that it is a part of.
    pub release: Option<String>,
}

/// A newer version of a [`Build`].
#[derive(Debug)]
pub(super) struct Offer {
    pub version: String,
    /// The changelog is that of a kernel which the update adds.
    pub is_new_kernel: bool,
    /// Or why it can't be read.
    pub changelog: Result<Changelog, String>,
}

#[derive(Debug)]
pub(super) struct RunningKernel {
    pub release: String,
    pub is_from_host: bool,
    /// Its package was installed again after the boot.
    pub is_replaced: bool,
}

type IsLower<'a> = &'a dyn Fn(&str, &str) -> bool;

/// `orphans` are the replaced files that still run, and that no package has any more.
pub(super) fn judge(builds: &[Build], kernel: &RunningKernel, orphans: &[String], is_lower: IsLower<'_>) -> CveAnswer {
    let mut findings: Vec<Finding> = builds.iter().filter_map(|build| judge_build(build, builds)).collect();
    findings.extend(builds.iter().filter_map(|build| judge_silent_build(build, builds, is_lower)));
    findings.extend(judge_kernel(builds, kernel, is_lower));
    if findings.iter().any(|finding| finding.verdict == Verdict::Fixed) {
        findings.extend(orphans.iter().map(|file| {
            let cause = format!("a unit still runs {file}, which no package has any more");
            Build { source: file.clone(), ..Build::default() }.finding(Verdict::Unknown, &cause)
        }));
    }
    findings.stable_sort_by_key(|finding| finding.verdict);
    let cause = match findings.first() {
        Some(worst) => (worst.verdict == Verdict::Unknown).then(|| worst.evidence.clone()),
        None if builds.iter().filter(|build| build.changelog.is_none()).count() * 2 > builds.len() => {
            Some("no changelog or advisory names it, and most packages have no changelog here".to_owned())
        }
        None => Some("no changelog or advisory names it".to_owned()),
    };
    CveAnswer { verdict: findings.first().map_or(Verdict::Unknown, |worst| worst.verdict), findings, cause }
}

impl Build {
    fn finding(&self, verdict: Verdict, evidence: &str) -> Finding {
        Finding {
            verdict,
            source: self.source.clone(),
            packages: self.packages.clone(),
            installed: self.version.clone(),
            offered: String::new(),
            units: BTreeSet::new(),
            evidence: evidence.to_owned(),
        }
    }

    /// If the machine lacks its changelog, that of an update may have its entries.
    fn own_changelog(&self) -> Changelog {
        let offered = || self.offers.iter().filter_map(|offer| offer.changelog.as_ref().ok());
        let derived = || offered().find_map(|changelog| changelog.as_of(&self.version));
        self.changelog.clone().or_else(derived).unwrap_or_default()
    }
}

fn judge_build(build: &Build, all: &[Build]) -> Option<Finding> {
    let own = build.own_changelog();
    for offer in &build.offers {
        let Ok(changelog) = &offer.changelog else { continue };
        let mut kernels = all.iter().filter(|other| offer.is_new_kernel && other.release.is_some());
        if let Some(line) = changelog.news_since(&own)
            && kernels.all(|kernel| changelog.news_since(&kernel.own_changelog()).is_some())
        {
            return Some(Finding { offered: offer.version.clone(), ..build.finding(Verdict::Lacking, line) });
        }
    }
    let problem = build.offers.iter().find_map(|offer| offer.changelog.as_ref().err());
    let unread = problem
        .map(|problem| build.finding(Verdict::Unknown, &format!("an update's changelog can't be read: {problem}")));
    let Some(line) = own.newest_mention() else { return unread };
    let mut units = build.stale_units.clone();
    units.extend((build.awaits_reboot && !build.is_of_kernel).then(|| REBOOT.to_owned()));
    if build.is_unfinished {
        Some(Finding { offered: build.version.clone(), ..build.finding(Verdict::Lacking, line) })
    } else if withdraws_fix(line) {
        Some(build.finding(Verdict::Unknown, &format!("the changelog takes the fix back: {line}")))
    } else if !units.is_empty() {
        Some(Finding { units, ..build.finding(Verdict::OldRunning, line) })
    } else {
        unread.or_else(|| (!build.is_of_kernel).then(|| build.finding(Verdict::Fixed, line)))
    }
}

/// Ubuntu says so after a regression. Other lines with these words are fixes.
fn withdraws_fix(line: &str) -> bool {
    [".patch: removed", ".patch: disabled", ".patch: reverted"].iter().any(|words| line.to_lowercase().contains(words))
}

/// A build that does not name the id, although a newer one of its source package does.
fn judge_silent_build(build: &Build, all: &[Build], is_lower: IsLower<'_>) -> Option<Finding> {
    build.changelog.as_ref().filter(|changelog| changelog.mention_count() == 0 && !build.is_of_kernel)?;
    let (newer, line) = all.iter().filter(|other| other.source == build.source).find_map(|other| {
        Some((other, other.changelog.as_ref()?.newest_mention().filter(|_| is_lower(&build.version, &other.version))?))
    })?;
    match build.offers.iter().find(|offer| !is_lower(&offer.version, &newer.version)) {
        _ if judge_build(build, all).is_some_and(|finding| finding.verdict == Verdict::Lacking) => None,
        Some(offer) => Some(Finding { offered: offer.version.clone(), ..build.finding(Verdict::Lacking, line) }),
        None => Some(
            build.finding(Verdict::Unknown, &format!("only version {} of {} names it", newer.version, newer.source)),
        ),
    }
}

/// `None` unless an installed changelog of a kernel names the id.
fn judge_kernel(builds: &[Build], kernel: &RunningKernel, is_lower: IsLower<'_>) -> Option<Finding> {
    let of_kernels = builds.iter().filter(|build| build.is_of_kernel).map(|build| (build, build.own_changelog()));
    let of_kernels: Vec<(&Build, Changelog)> = of_kernels.collect();
    let (naming, _) = of_kernels.iter().find(|(_, changelog)| changelog.mention_count() > 0)?;
    let release = &kernel.release;
    let running =
        of_kernels.iter().filter(|(build, _)| !kernel.is_from_host && build.release.as_ref() == Some(release));
    let Some((running, own)) = running.max_by_key(|(_, changelog)| changelog.mention_count()) else {
        let cause =
            format!("it is a fix of the kernel, and the running kernel {release} is no package of this machine");
        return Some(naming.finding(Verdict::Unknown, &cause));
    };
    let mut newer =
        of_kernels.iter().filter(|(build, _)| build.release.is_some() && is_lower(&running.version, &build.version));
    let unbooted = newer.find_map(|(build, changelog)| Some((*build, changelog.news_since(own)?)));
    let replaced = own.newest_mention().filter(|_| kernel.is_replaced).map(|line| (*running, line));
    Some(match (unbooted.or(replaced), own.newest_mention()) {
        (Some((build, line)), _) => {
            Finding { units: [REBOOT.to_owned()].into(), ..build.finding(Verdict::OldRunning, line) }
        }
        (None, Some(line)) => running.finding(Verdict::Fixed, line),
        (None, None) => running.finding(
            Verdict::Unknown,
            &format!("it is a fix of the kernel, and the running kernel {release} does not name it"),
        ),
    })
}

#[cfg(test)]
mod tests;
