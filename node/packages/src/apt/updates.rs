//! The updates in apt's package lists.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use super::archives::Archives;
use super::lists::{USUAL_PRIORITY, policy_of, sort_versions, upgrades_in_phase};
use super::parse::{self, Listed};
use super::{Apt, FRESH_STATUS};
use crate::error::{Error, Result};
use crate::manager::{Installed, Manager as _};
use crate::store::entries_of;
use crate::tool::{read, run, tool};
use crate::updates::{Newer, Standing, Updates, inherit_security};

pub(super) fn updates(installed: &Installed, architecture: &str) -> Result<Updates> {
    let mut packages = policy_of(installed.0.keys())?;
    packages.retain(|name, package| {
        installed.0.contains_key(name) && package.versions.first().is_some_and(|newest| !newest.is_installed)
    });
    let in_phase = upgrades_in_phase(&packages, architecture)?;
    let archives = if packages.is_empty() { Archives::default() } else { Archives::read()? };
    let newer = packages.into_iter().map(|(name, package)| {
        let upgrade = in_phase.iter().find(|change| change.name == name).and_then(|change| change.to.as_deref());
        (name, newer_versions(&package, upgrade, &archives))
    });
    Ok(newer.filter(|(_, versions)| !versions.is_empty()).collect())
}

/// None is upgradable on a machine with unmet dependencies.
pub(super) fn upgradable(architecture: &str) -> Result<BTreeSet<String>> {
    // As in a patch. apt would keep a kernel back if no source had one of the packages that it recommends.
    let arguments = [FRESH_STATUS, "--simulate", "--with-new-pkgs", "--no-install-recommends", "upgrade"];
    let ended = run(&mut tool("apt-get", arguments))?;
    if !ended.is_ok() && !ended.says("Unmet dependencies") && !ended.says("E: Conf Broken") {
        return Err(Error::Failed(format!("apt can't tell which updates it can install: {}", ended.quote(&["E: "]))));
    }
    Ok(parse::simulation(&ended.text, architecture).into_iter().map(|change| change.name).collect())
}

/// `upgrade` is the version that apt's own upgrade would install.
fn newer_versions(package: &Listed, upgrade: Option<&str>, archives: &Archives) -> Vec<Newer> {
    let offer = sort_versions(package, upgrade);
    let mut versions = Vec::new();
    for listed in package.versions.iter().take_while(|it| !it.is_installed).filter(|it| !it.sources.is_empty()) {
        let standing = if offer.offered.contains(&listed.version) {
            Standing::Offered
        } else if offer.phased.as_ref() == Some(&listed.version) && listed.priority > 0 {
            Standing::Phased
        } else if (1..USUAL_PRIORITY).contains(&listed.priority) {
            Standing::Optional
        } else {
            Standing::Held
        };
        let urgency = archives.urgency_of(&listed.sources);
        versions.push(Newer { version: listed.version.clone(), urgency, standing });
    }
    inherit_security(&mut versions);
    versions
}

/// Whether a configured source has none of these files. Each target is the path of a list, and its name in the Release file.
fn lacks_a_source(targets: &str, files: &[PathBuf]) -> bool {
    let mut prefixes = targets.lines().filter_map(parse::list_prefix);
    prefixes.any(|prefix| !files.iter().any(|file| file.to_string_lossy().starts_with(prefix)))
}

impl Apt {
    /// A refresh that finds nothing new may leave no other trace.
    pub(super) fn refresh_stamp(&self) -> PathBuf {
        self.shelves().join(".refreshed")
    }

    /// `None` if a source has no list. A list's time of modification is that on its server, so its last change of status counts.
    pub(super) fn last_refresh(&self) -> Result<Option<SystemTime>> {
        use std::os::unix::fs::MetadataExt as _;
        let lists = entries_of(&self.lists)?.into_iter();
        let mut files: Vec<PathBuf> = lists.filter(|file| file.to_string_lossy().contains('_')).collect();
        let format = ["--no-release-info", "--format", "$(FILENAME) $(METAKEY)", "Created-By: Packages"];
        if lacks_a_source(&read(tool("apt-get", ["indextargets"]).args(format))?, &files) {
            return Ok(None);
        }
        if !files.is_empty() {
            files.extend([self.refresh_stamp(), self.lists.with_file_name("periodic/update-success-stamp")]);
        }
        let seconds = files.iter().filter_map(|file| file.symlink_metadata().ok()?.ctime().try_into().ok()).max();
        Ok(seconds.map(|seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn source_without_a_list_or_a_release_file_is_lacking() {
        let targets =
            "/l/host_dists_a_main_binary-all_Packages main/binary-all/Packages\n/l/_srv_._Packages Packages\n";
        let files = ["/l/host_dists_a_InRelease", "/l/_srv_._Packages.lz4"].map(PathBuf::from);
        assert!(!lacks_a_source(targets, &files));
        assert!(lacks_a_source(targets, &files[..1]) && lacks_a_source(targets, &files[1..]));
    }

    const POLICY: &str = "\
server:
  Installed: 1.0
  Candidate: 1.4
  Version table:
     3.0 -1
        500 http://vendor/apt stable/main amd64 Packages
     2.0 100
        100 http://mirror/debian bookworm-backports/main amd64 Packages
     1.4 500 (phased 10%)
        500 http://mirror/debian bookworm-updates/main amd64 Packages
     1.3 500
        500 http://mirror/debian bookworm/main amd64 Packages
     1.2 500
        500 http://mirror/security bookworm-security/main amd64 Packages
     1.1 500
        500 http://mirror/debian-security bookworm/main amd64 Packages
 *** 1.0 500
        500 http://mirror/security bookworm-security/main amd64 Packages
        100 /var/lib/dpkg/status
";

    const RELEASES: &str = "\
http://mirror/security bookworm-security/main amd64 Packages\tDebian\tDebian-Security\tstable-security\tbookworm-security
http://mirror/debian-security bookworm/main amd64 Packages\tDebian\tDebian\tstable\tbookworm
";

    #[test]
    fn a_version_that_skips_a_security_update_is_one() {
        let versions = newer_versions(&parse::policy(POLICY)["server"], None, &Archives::parse(RELEASES));
        let lines = versions.iter().map(|it| format!("{} {:?} {:?}", it.version, it.standing, it.urgency));
        let expected = [
            "3.0 Held Security",
            "2.0 Optional Security",
            "1.4 Phased Security",
            "1.3 Offered Security",
            "1.2 Offered Security",
            "1.1 Offered Other",
        ];
        assert_eq!(lines.collect::<Vec<_>>(), expected);
    }
}
