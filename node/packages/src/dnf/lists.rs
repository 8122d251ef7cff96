//! dnf's package lists: refreshing them, and the versions in them.

use std::collections::BTreeMap;
use std::path::Path;

use super::generation::Generation;
use super::parse::{self, Build};
use super::{dnf, run_dnf, updates};
use crate::error::{Error, Result};
use crate::known_sources;
use crate::manager::Offer;
use crate::tool::{read, run, tool};
use crate::updates::Asker;

/// The exit code of `check-update` if it has found upgrades.
pub(super) const HAS_UPDATES: i32 = 100;

/// Prints the rank of each word `EPOCH:VERSION-RELEASE` in `$VERSIONS`: the number of lower ones, by rpm's own order.
const RANKS: &str = r#"%{lua:
local function is_lower(a, b)
    for part = 1, 3 do
        local order = rpm.vercmp(a[part], b[part])
        if order ~= 0 then return order < 0 end
    end
    return false
end
local all = {}
for epoch, version, release in os.getenv("VERSIONS"):gmatch("(%d+):([^-%s]+)-(%S+)") do
    all[#all + 1] = { epoch, version, release }
end
for _, build in ipairs(all) do
    local rank = 0
    for _, other in ipairs(all) do
        if is_lower(other, build) then rank = rank + 1 end
    end
    print(rank .. " ")
end
}"#;

/// For each version `EPOCH:VERSION-RELEASE`, how many of the others are lower.
pub(super) fn ranks(versions: &[String]) -> Result<Vec<usize>> {
    let printed = read(tool("rpm", ["--eval", RANKS]).env("VERSIONS", versions.join(" ")))?;
    let ranks: Vec<usize> = printed.split_whitespace().filter_map(|rank| rank.parse().ok()).collect();
    if ranks.len() == versions.len() { Ok(ranks) } else { Err(Error::Failed("rpm can't compare versions".to_owned())) }
}

/// Returns a message for each repository that could not be read. It has the repository's id in single quotes.
pub(super) fn refresh() -> Result<Vec<String>> {
    match Generation::installed() {
        Generation::Four => refresh_with_dnf4(),
        Generation::Five => refresh_with_dnf5(),
    }
}

/// dnf keeps the key of signed lists in its cache, and asks before it imports that key again.
const REFRESH: [&str; 3] = ["--assumeyes", "makecache", "--refresh"];

/// dnf5 names no repository that it skips, and stops at the first that it must not skip. Each run thus finds one failure.
fn refresh_with_dnf5() -> Result<Vec<String>> {
    let mut failures: BTreeMap<String, String> = BTreeMap::new();
    // BOUND: each round disables another repository.
    loop {
        let mut command = dnf(["--setopt=*.skip_if_unavailable=False"]);
        command.args(failures.keys().map(|id| format!("--disablerepo={id}"))).args(REFRESH);
        let ended = run_dnf(&mut command)?;
        if ended.is_ok() {
            return Ok(failures.into_values().collect());
        }
        let failed = ended.text.lines().find_map(|line| line.split_once("for repository \"")?.1.split('"').next());
        let Some(id) = failed.filter(|id| !failures.contains_key(*id)) else {
            return Err(Error::Failed(ended.quote(&[])));
        };
        let cause = ended.text.lines().rev().find_map(|line| line.strip_prefix(">>> Curl error ")?.split(" [").next());
        let cause = cause.map_or_else(|| ended.quote(&[]), |cause| format!("Curl error {cause}"));
        failures.insert(id.to_owned(), format!("Failed to download metadata for repo '{id}': {cause}"));
    }
}

fn refresh_with_dnf4() -> Result<Vec<String>> {
    let ended = run_dnf(&mut dnf(REFRESH))?;
    if !ended.is_ok() {
        return Err(Error::Failed(ended.quote(&[])));
    }
    Ok(failures_in(&ended.text))
}

/// dnf 4 ends with a list of the repositories that it skips. Only some errors name theirs.
fn failures_in(output: &str) -> Vec<String> {
    let named = output.lines().filter(|line| line.contains("Failed to download metadata"));
    let mut failures: Vec<String> = named.map(|line| line.trim_start_matches("Error: ").to_owned()).collect();
    let skipped = output.lines().filter_map(|line| line.strip_prefix("Ignoring repositories: "));
    for id in skipped.flat_map(|list| list.split(", ")) {
        if !is_named_in(&failures, id) {
            failures.push(format!("Failed to download metadata for repo '{id}'"));
        }
    }
    failures
}

pub(super) fn is_named_in(problems: &[String], repository: &str) -> bool {
    problems.iter().any(|problem| problem.contains(&format!("'{repository}'")))
}

/// The builds of these packages. `repository` is the tag of repoquery that names where each is from.
pub(super) fn builds(names: &[String], selection: Option<&str>, repository: &str, native: &str) -> Result<Vec<Build>> {
    let format = format!("found %{{name}} %{{arch}} %{{epoch}}:%{{version}}-%{{release}} %{{{repository}}}\n");
    let ended = run_dnf(dnf(["-q", "--cacheonly", "repoquery", "--qf", &format]).args(selection).args(names))?;
    let unreadable = || Error::Failed(format!("dnf can't read its package lists: {}", ended.quote(&[])));
    ended.is_ok().then(|| parse::builds(&ended.text, native)).ok_or_else(unreadable)
}

pub(super) fn offers(
    names: &[String],
    problems: &[String],
    native: &str,
    shelves: &Path,
) -> Result<BTreeMap<String, Offer>> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }
    let query = |selection, repository| builds(names, selection, repository, native);
    let found = query(None, "repoid")?;
    let installed = if problems.is_empty() {
        let format = "found %{NAME} %{ARCH} %{EPOCHNUM}:%{VERSION}-%{RELEASE} -\n";
        parse::builds(&run(tool("rpm", ["-q", "--qf", format, "--"]).args(names))?.text, native)
    } else {
        query(Some("--installed"), "from_repo")?
    };
    // Unlike repoquery, this obeys versionlock and the repositories' priorities. With names, it lists no successors.
    let ended = run_dnf(&mut dnf(["-q", "--cacheonly", "check-update"]))?;
    if !ended.is_ok() && ended.code != Some(HAS_UPDATES) {
        return Err(Error::Failed(format!("dnf can't list upgrades: {}", ended.quote(&[]))));
    }
    let mut updates = parse::updates(&ended.text, native);
    if Generation::installed() == Generation::Five {
        updates.successors = updates::successors(native, Asker::Plan)?;
    }
    let mut offers = BTreeMap::new();
    for name in names {
        let [found, installed, candidates] = [&found, &installed, &updates.candidates]
            .map(|builds| builds.iter().filter(|build| build.pin.name == *name).collect::<Vec<_>>());
        if found.is_empty() && installed.is_empty() {
            continue;
        }
        let known = known_sources::remember(shelves, name, found.iter().map(|build| build.repository.clone()))?;
        let repositories = || known.iter().chain(installed.iter().map(|build| &build.repository));
        let is_own = |problem: &&String| repositories().any(|it| problem.contains(&format!("'{it}'")));
        let offer = Offer {
            source_problem: problems.iter().find(|problem| found.is_empty() || is_own(problem)).cloned(),
            successor: updates.successors.remove(name).filter(|successor| successor.name != *name),
            ..sort_versions(&found, &installed, &candidates)?
        };
        offers.insert(name.clone(), offer);
    }
    Ok(offers)
}

fn sort_versions(found: &[&Build], installed: &[&Build], candidates: &[&Build]) -> Result<Offer> {
    let all = [found, installed, candidates].concat();
    let ranks = ranks(&all.iter().map(|build| format!("{}:{}", build.epoch, build.pin.version)).collect::<Vec<_>>())?;
    let (found_ranks, other_ranks) = ranks.split_at(found.len());
    let (installed_ranks, candidate_ranks) = other_ranks.split_at(installed.len());
    let by_rank: BTreeMap<usize, &&Build> = found_ranks.iter().copied().zip(found).collect();
    let mut offer = Offer::default();
    for (rank, build) in by_rank.iter().rev() {
        let is_offered = Some(rank) > installed_ranks.iter().max() && Some(rank) <= candidate_ranks.iter().max();
        if is_offered { &mut offer.offered } else { &mut offer.available }.push(build.pin.version.clone());
    }
    for build in installed.iter().chain(found).filter(|build| build.epoch > 0) {
        offer.epochs.entry(build.pin.version.clone()).or_insert(build.epoch);
    }
    Ok(offer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_repository_is_a_failure_whatever_its_error_was() {
        let output = "Error: Failed to download metadata for repo 'gone': 404\nError: no baseurl\nIgnoring repositories: gone, empty\n";
        let failures = failures_in(output);
        assert!(
            failures.len() == 2 && is_named_in(&failures, "gone") && is_named_in(&failures, "empty"),
            "{failures:?}"
        );
    }
}
