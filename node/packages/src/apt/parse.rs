//! Reads the output of apt and dpkg. Lines that a parser does not know have no effect.

use std::collections::BTreeMap;

use crate::manager::{Installed, Package};
use crate::plan::Change;

/// A package in `apt-cache policy`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Listed {
    pub candidate: Option<String>,
    /// Newest first.
    pub versions: Vec<ListedVersion>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ListedVersion {
    pub version: String,
    pub priority: i32,
    pub is_installed: bool,
    pub is_phased: bool,
    /// The descriptions of the package lists that have it.
    pub sources: Vec<String>,
}

/// A package list that apt has.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub(super) struct Source {
    site: String,
    suite: String,
    pub origin: Option<String>,
    pub description: String,
}

/// A name without the machine's own architecture.
pub(super) fn short_name<'a>(name: &'a str, architecture: &str) -> &'a str {
    name.split_once(':').filter(|(_, suffix)| [architecture, "all"].contains(suffix)).map_or(name, |(short, _)| short)
}

/// Reads lines of `STATUS WANT NAME ARCHITECTURE VERSION SOURCE`.
pub(super) fn installed(table: &str, native: &str) -> Installed {
    let package = |line: &str| {
        let [status, want, name, architecture, version, source] = line.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let package = Package {
            version: version.to_owned(),
            architecture: architecture.to_owned(),
            source: source.to_owned(),
            is_complete: status == "installed" || status.starts_with("triggers-"),
            is_held: want == "hold",
        };
        let name = short_name(&format!("{name}:{architecture}"), native).to_owned();
        (!matches!(status, "not-installed" | "config-files")).then_some((name, package))
    };
    Installed(table.lines().filter_map(package).collect())
}

/// Reads `Inst NAME [OLD] (NEW …)`, `Inst NAME (NEW …)` and `Remv NAME [OLD]`.
pub(super) fn simulation(output: &str, architecture: &str) -> Vec<Change> {
    let mut changes: Vec<Change> = Vec::new();
    for line in output.lines() {
        let mut words = line.split(' ').peekable();
        let (Some(verb @ ("Inst" | "Remv" | "Purg")), Some(name)) = (words.next(), words.next()) else { continue };
        let name = short_name(name, architecture).to_owned();
        let from = words.next_if(|word| word.starts_with('[')).map(|word| word.trim_matches(['[', ']']).to_owned());
        let to = words.next().and_then(|word| word.strip_prefix('(')).filter(|_| verb == "Inst").map(str::to_owned);
        // apt may remove a package first, to install it again later.
        match changes.iter_mut().find(|earlier| earlier.name == name) {
            _ if verb == "Inst" && to.is_none() => {}
            Some(earlier) => earlier.to = to,
            None => changes.push(Change { name, from, to }),
        }
    }
    changes
}

pub(super) fn policy(output: &str) -> BTreeMap<String, Listed> {
    let mut packages: Vec<(String, Listed)> = Vec::new();
    for line in output.lines() {
        if let Some(name) = line.strip_suffix(':').filter(|name| !name.contains(' ')) {
            packages.push((name.to_owned(), Listed::default()));
        } else if let Some((_, package)) = packages.last_mut() {
            add_policy_line(package, line);
        }
    }
    packages.into_iter().collect()
}

fn add_policy_line(package: &mut Listed, line: &str) {
    if let Some(candidate) = line.strip_prefix("  Candidate: ") {
        package.candidate = Some(candidate.to_owned());
        return;
    }
    let Some(rest) = line.strip_prefix(" *** ").or(line.strip_prefix("     ")) else { return };
    let Some((first, others)) = rest.trim_start().split_once(' ') else { return };
    if rest.starts_with(' ') {
        let source = Some(others.to_owned()).filter(|source| source.ends_with(" Packages"));
        package.versions.last_mut().into_iter().for_each(|version| version.sources.extend(source.clone()));
    } else if let Some(priority) = others.split(' ').next().and_then(|priority| priority.parse().ok()) {
        package.versions.push(ListedVersion {
            version: first.to_owned(),
            priority,
            is_installed: line.starts_with(" *** "),
            is_phased: others.contains("(phased"),
            sources: Vec::new(),
        });
    }
}

/// The errors of `apt-get update`.
pub(super) fn refresh_problems(output: &str) -> Vec<String> {
    let errors = output.lines().filter_map(|line| line.strip_prefix("E: "));
    let mut problems: Vec<String> =
        errors.filter(|error| !error.starts_with("Some index files")).map(str::to_owned).collect();
    // After a source without a Release file, apt ends before it repeats the other failures as errors.
    let mut lines = output.lines().peekable();
    while let Some(line) = lines.next() {
        let Some((number, item)) = line.strip_prefix("Err:").and_then(|it| it.split_once(' ')) else { continue };
        let cause = lines.next_if(|next| next.starts_with(' ')).unwrap_or_default().trim();
        // A local source fails for each compression that it lacks, and then delivers the file or does without it.
        let later_answers = ["Get", "Hit", "Ign"].map(|answer| format!("{answer}:{number} "));
        let is_last = !lines.clone().any(|later| later_answers.iter().any(|answer| later.starts_with(answer)));
        if is_last && !problems.iter().any(|problem| Source::of_item(item).is_named_in(problem)) {
            problems.push(format!("Failed to fetch {item}  {cause}"));
        }
    }
    // Only the first try at a server names the cause.
    for problem in &mut problems {
        let Some((_, server)) = problem.split_once("Unable to connect to ") else { continue };
        let first_try = format!("Could not connect to {}", server.trim_end().trim_end_matches(':'));
        let cause = output.lines().find_map(|line| Some(line.split_once(&first_try)?.1.split_once("connect (")?.1));
        problem.extend(cause.and_then(|cause| cause.split_once(')')).map(|(cause, _)| format!(" {cause}")));
    }
    problems
}

/// The start of the paths of a source's files. `target` is the path of one list, and its name in the Release file.
pub(super) fn list_prefix(target: &str) -> Option<&str> {
    let (path, key) = target.rsplit_once(' ')?;
    path.strip_suffix(&key.replace('/', "_"))
}

/// Reads lines of `SITE SUITE ORIGIN DESCRIPTION`, with tabs between them.
pub(super) fn sources(table: &str) -> Vec<Source> {
    let source = |line: &str| {
        let [site, suite, origin, description] = line.split('\t').collect::<Vec<_>>()[..] else { return None };
        Some(Source {
            site: site.trim_end_matches('/').to_owned(),
            suite: suite.to_owned(),
            // apt leaves the placeholder of a value that it lacks.
            origin: Some(origin.to_owned()).filter(|origin| !origin.is_empty() && !origin.starts_with("$(")),
            description: description.to_owned(),
        })
    };
    table.lines().filter_map(source).collect()
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.site, self.suite)
    }
}

impl Source {
    /// The source of a file that apt calls `SITE SUITE FILE`, or `SITE SUITE/COMPONENT ARCHITECTURE FILE`.
    fn of_item(item: &str) -> Self {
        let words: Vec<&str> = item.split(' ').collect();
        let (site, suite) = match words[..] {
            [site, list, _, _, ..] => (site, list.rsplit_once('/').map_or(list, |(suite, _)| suite)),
            [site, suite, ..] => (site, suite),
            _ => (item, ""),
        };
        Self { site: site.to_owned(), suite: suite.to_owned(), origin: None, description: item.to_owned() }
    }

    pub fn site(&self) -> &str {
        &self.site
    }

    /// Whether a message of apt is about this source.
    pub fn is_named_in(&self, message: &str) -> bool {
        let Self { site, suite, .. } = self;
        let message = message.replace("/./", "/");
        let mut forms = vec![format!("{site} {suite} "), format!("{site} {suite}/"), format!("{site}/dists/{suite}/")];
        if suite.ends_with('/') || suite.is_empty() {
            let folder = suite.trim_start_matches("./").trim_start_matches('/');
            forms.extend(["InRelease", "Release", "Packages"].map(|file| format!("{site}/{folder}{file}")));
        }
        forms.iter().any(|form| message.contains(form))
    }

    /// Whether a message is about the security archive of this source's suite, on whatever site.
    pub fn has_security_archive_in(&self, message: &str) -> bool {
        let archive = format!("{}-security", self.suite.trim_end_matches("-updates"));
        message.contains(&format!(" {archive} ")) || message.contains(&format!("/dists/{archive}/"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn later_try_at_a_server_gets_the_cause_of_the_first() {
        let output = "Err:1 http://down:81 ./ InRelease\n  Could not connect to down:81 (10.0.0.9). - connect (111: Connection refused)\n\
                      E: Failed to fetch http://down:81/./InRelease  Unable to connect to down:81:\n";
        assert!(refresh_problems(output)[0].ends_with("Unable to connect to down:81: 111: Connection refused"));
    }

    #[test]
    fn source_that_only_an_err_line_names_is_a_problem_too() {
        let output = "Err:1 http://down/apt stable InRelease\n  Could not connect to down:80\n\
                      Err:2 http://bare/apt stable Release\n  404  Not Found\n\
                      Err:3 http://cut/apt stable/main amd64 Packages\n  Hash Sum mismatch\n\
                      E: The repository 'http://bare/apt stable Release' does not have a Release file.\n";
        let problems = refresh_problems(output);
        assert_eq!(problems.len(), 3, "{problems:?}");
        for (site, cause) in [("bare", "Release file"), ("down", "Could not connect"), ("cut", "Hash Sum")] {
            let source = &sources(&format!("http://{site}/apt\tstable\t\t"))[0];
            assert!(problems.iter().any(|problem| source.is_named_in(problem) && problem.contains(cause)), "{site}");
        }
    }

    const NAME: &str = "[a-z0-9][a-z0-9+.-]{1,12}(:i386)?";
    const VERSION: &str = "([1-9]:)?[0-9][a-zA-Z0-9.+~-]{0,12}";

    fn changes() -> impl Strategy<Value = Vec<Change>> {
        let versions = (prop::option::of(VERSION), prop::option::of(VERSION));
        prop::collection::btree_map(NAME, versions, 0..8).prop_map(|changes| {
            let changes = changes.into_iter().map(|(name, (from, to))| Change { name, from, to });
            changes.filter(|change| change.from.is_some() || change.to.is_some()).collect()
        })
    }

    fn listed_version() -> impl Strategy<Value = ListedVersion> {
        let sources = prop::collection::vec("(http://m/d s/main amd64|file:/srv \\./) Packages", 0..3);
        (VERSION, -1..1002, any::<[bool; 2]>(), sources).prop_map(
            |(version, priority, [is_installed, is_phased], sources)| ListedVersion {
                version,
                priority,
                is_installed,
                is_phased,
                sources,
            },
        )
    }

    fn print_policy(name: &str, package: &Listed) -> String {
        let candidate = package.candidate.as_deref().unwrap_or_default();
        let mut text = format!("{name}:\n  Installed: (none)\n  Candidate: {candidate}\n  Version table:\n");
        for ListedVersion { version, priority, is_installed, is_phased, sources } in &package.versions {
            let mark = if *is_installed { "***" } else { "" };
            let phase = if *is_phased { " (phased 30%)" } else { "" };
            text += &format!(" {mark:3} {version} {priority}{phase}\n");
            for source in sources.iter().map(String::as_str).chain(is_installed.then_some("/var/lib/dpkg/status")) {
                text += &format!("       {priority:4} {source}\n");
            }
        }
        text
    }

    proptest! {
        #[test]
        fn a_simulation_gives_its_changes(changes in changes(), broken in "( \\[[a-z]{2,5}:amd64 \\]| \\[\\])?") {
            let mut output = "Reading package lists...\nThe following packages will be REMOVED:\n  Inst\n".to_owned();
            for Change { name, from, to } in &changes {
                let old = from.as_ref().map(|from| format!(" [{from}]")).unwrap_or_default();
                output += &match to {
                    Some(to) => format!("Inst {name}{old} ({to} Debian:12/stable [amd64]){broken}\nConf {name} ({to} x [all])\n"),
                    None => format!("Remv {name}{old}{broken}\n"),
                };
            }
            prop_assert_eq!(simulation(&output, "amd64"), changes);
        }

        #[test]
        fn a_policy_gives_its_versions(
            packages in prop::collection::btree_map(NAME, (VERSION, prop::collection::vec(listed_version(), 0..5)), 0..4),
        ) {
            let listed = |(name, (candidate, versions))| (name, Listed { candidate: Some(candidate), versions });
            let packages: BTreeMap<String, Listed> = packages.into_iter().map(listed).collect();
            let output: String = packages.iter().map(|(name, package)| print_policy(name, package)).collect();
            prop_assert_eq!(policy(&output), packages);
        }

        #[test]
        fn only_packages_with_files_are_installed(
            name in "[a-z][a-z0-9+.-]{1,12}",
            version in VERSION,
            architecture in "amd64|all|i386",
            status in "installed|triggers-pending|half-configured|unpacked|config-files|not-installed",
        ) {
            let found = installed(&format!("{status} hold {name} {architecture} {version} source\n"), "amd64");
            let key = if architecture == "i386" { format!("{name}:i386") } else { name };
            let expected = match status.as_str() {
                "installed" | "triggers-pending" => Some((&version, true)),
                "half-configured" | "unpacked" => Some((&version, false)),
                _ => None,
            };
            prop_assert_eq!(found.0.get(&key).map(|package| (&package.version, package.is_complete)), expected);
        }

        #[test]
        fn no_output_makes_a_parser_panic(output in "((Inst |Remv | \\*\\*\\* |     |E: |[a-z]+:)?[\\PC\t]{0,30}\n){0,8}") {
            simulation(&output, "amd64");
            policy(&output);
            installed(&output, "amd64");
            refresh_problems(&output);
            for source in sources(&output) {
                source.is_named_in(&output);
            }
        }
    }

    #[test]
    fn failed_try_at_a_live_local_source_is_no_problem() {
        let output = "Err:8 file:/srv/apt ./ Translation-en\n  File not found - /srv/apt/./en.xz\n\
                      Ign:8 file:/srv/apt ./ Translation-en\nIgn:6 copy:/vendor ./ Packages\n\
                      Err:6 copy:/vendor ./ Packages\n  Failed to stat\n";
        assert_eq!(refresh_problems(output), ["Failed to fetch copy:/vendor ./ Packages  Failed to stat"]);
    }
}
