//! Reads the changelogs in rpm's headers, and the advisories in dnf's lists.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use rollcall_ident::{CveId, compare_rpm_with_epochs};

use super::generation::Generation;
use super::parse::{self, Build};
use super::side_by_side::plain_name;
use super::updates::{list_upgrades, repositories_with_advisories};
use super::{Dnf, dnf, lacks_plugin, refusal, run_dnf, specification};
use crate::changelog::{Advisory, Changelog, Changelogs};
use crate::error::Result;
use crate::manager::{Installed, Manager as _};
use crate::plan::{Pin, Request};
use crate::shelf::Shelf;
use crate::tool::{read, tool};
use crate::updates::Asker;

/// Begins each package's part of a query's output.
const SEPARATOR: char = '\u{1e}';

const TEXT_FORMAT: &str = "[%{CHANGELOGTEXT}\n]";

impl Changelogs for Dnf {
    fn of_installed(&self, id: &CveId, installed: &Installed) -> Result<BTreeMap<String, Changelog>> {
        // The packages of one source have the same changelog, and that of a kernel has megabytes.
        let by_source: BTreeMap<&str, &String> =
            installed.0.iter().map(|(name, package)| (package.source.as_str(), name)).collect();
        if by_source.is_empty() {
            return Ok(BTreeMap::new());
        }
        let exact = |name: &&String| {
            let version = &installed.0[*name].version;
            specification(&Pin::new(plain_name(name, version), version))
        };
        let format = format!("{SEPARATOR}%{{SOURCERPM}}/%{{VERSION}}\n{TEXT_FORMAT}");
        let mut command = tool("rpm", ["-q", "--nodigest", "--nosignature", "--qf", &format, "--"]);
        let output = read(command.args(by_source.values().map(exact)))?;
        let of_part = |part: &str| {
            let (source, text) = part.split_once('\n')?;
            Some(((*by_source.get(source)?).clone(), changelog_of(id, text)?))
        };
        Ok(output.split(SEPARATOR).filter_map(of_part).collect())
    }

    fn in_file(&self, id: &CveId, file: &Path) -> Result<Option<Changelog>> {
        let text = read(tool("rpm", ["-qp", "--nosignature", "--qf", TEXT_FORMAT]).arg(file))?;
        // No other package of its source has more.
        Ok(Some(changelog_of(id, &text).unwrap_or_default()))
    }

    fn advisories(&self, id: &CveId, installed: &Installed) -> Result<Vec<Advisory>> {
        if repositories_with_advisories()?.is_empty() {
            return Ok(Vec::new());
        }
        let generation = Generation::installed();
        // dnf5 may refuse an id that no advisory has, so it lists all by their ids.
        let filter = if generation == Generation::Four { format!("--cves={id}") } else { "--with-cve".to_owned() };
        let listing =
            list_upgrades(&[generation.without_excludes(), "updateinfo", "list", "--all", &filter], Asker::Scan)?;
        let lines = listing.lines().filter(|line| generation == Generation::Four || id.is_named_in(line));
        let fixes: Vec<Build> = lines.filter_map(|line| fix_in(line, &self.architecture)).collect();
        if fixes.is_empty() {
            return Ok(Vec::new());
        }
        let builds = self.query_all("%{EPOCHNUM}:%{VERSION}-%{RELEASE}")?;
        Ok(fixes.iter().flat_map(|fix| advisories_for(fix, &builds, installed)).collect())
    }

    fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        Ok(self.query_all("%{SIZE}")?.into_iter().filter_map(|(name, size)| Some((name, size.parse().ok()?))).collect())
    }

    fn fetch_files(&self, pins: &[Pin], shelf: &Shelf) -> Result<()> {
        let request = Request { install: pins.to_vec(), remove: Vec::new() };
        let scratch = shelf.scratch()?;
        let mut folder = OsString::from("--destdir=");
        folder.push(&scratch);
        let mut command = dnf([Generation::installed().without_excludes(), "-y", "download"]);
        let ended = run_dnf(command.arg(folder).args(pins.iter().map(specification)))?;
        if lacks_plugin(&ended) {
            // This also gets their dependencies, and fails for a package that can't be installed.
            return self.download(pins, &request, shelf);
        }
        for name in pins.iter().flat_map(|pin| self.file_names(pin)).filter(|name| scratch.join(name).is_file()) {
            shelf.keep(&scratch.join(&name), &name)?;
        }
        if ended.is_ok() { Ok(()) } else { Err(refusal(&request, &ended)) }
    }
}

impl Dnf {
    /// The name of each installed build, with its value in this format.
    fn query_all(&self, format: &str) -> Result<Vec<(String, String)>> {
        let format = format!("%{{NAME}} %{{ARCH}} {format}\n");
        let table = read(&mut tool("rpm", ["-qa", "--nodigest", "--nosignature", "--qf", &format]))?;
        let row = |line: &str| {
            let [name, architecture, value] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
            Some((parse::short_name(name, architecture, &self.architecture), value.to_owned()))
        };
        Ok(table.lines().filter_map(row).collect())
    }
}

fn changelog_of(id: &CveId, text: &str) -> Option<Changelog> {
    let mut changelog = Changelog::default();
    changelog.read(id, text);
    (!text.trim().is_empty()).then_some(changelog)
}

/// dnf 4 prints `[i] ADVISORY TYPE BUILD`, and dnf5 `CVE TYPE SEVERITY BUILD DATE TIME`. An advisory's name can look like a build.
fn fix_in(line: &str, native: &str) -> Option<Build> {
    line.split_whitespace().skip(2).find_map(|word| parse::build_named(word, native))
}

/// `builds` are the installed ones, each with `EPOCH:VERSION-RELEASE`.
fn advisories_for(fix: &Build, builds: &[(String, String)], installed: &Installed) -> Vec<Advisory> {
    let fixed_version = format!("{}:{}", fix.epoch, fix.pin.version);
    let advisory = |(name, full_version): &(String, String)| {
        let is_installed = compare_rpm_with_epochs(full_version, &fixed_version).is_ge();
        let older_name = format!("{name}-{}", full_version.split_once(':')?.1);
        let is_older = installed.0.contains_key(&older_name);
        let package = if is_older { older_name } else { name.clone() };
        // An older kernel gets no update, so only the newest can lack one.
        (is_installed || !is_older).then(|| Advisory { package, version: fix.pin.version.clone(), is_installed })
    };
    builds.iter().filter(|(name, _)| *name == fix.pin.name).filter_map(advisory).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advisory_is_compared_with_its_epoch_and_with_each_kernel() {
        let installed = parse::installed("ssl x86_64 9-1 s\nkernel x86_64 3-1 k\nkernel-1-1 x86_64 1-1 k", "x86_64");
        let builds = [("ssl", "0:9-1"), ("kernel", "0:3-1"), ("kernel", "0:1-1")];
        let builds = builds.map(|(name, version)| (name.to_owned(), version.to_owned()));
        let states = |line: &str| {
            let advisories = advisories_for(&fix_in(line, "x86_64").unwrap(), &builds, &installed);
            Vec::from_iter(advisories.iter().map(|found| format!("{} {}", found.package, found.is_installed)))
        };
        assert_eq!(states("  ALAS2KERNEL-5.10-2024-0.1 Important/Sec. ssl-1:3.0.7-24.el9.x86_64"), ["ssl false"]);
        assert_eq!(states("i RHSA-2024:0310 Moderate/Sec. kernel-2-1.x86_64"), ["kernel true"]);
        assert_eq!(
            states("CVE-2024-1234 security Low kernel-1-1.x86_64 2024-01-22 10:00:00"),
            ["kernel true", "kernel-1-1 true"]
        );
    }
}
