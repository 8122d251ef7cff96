//! The commands that users of kubectl, systemctl, Nomad and Docker would try first.

use self::Expected::{Hints, NoHint, Runs};
use crate::fake::dead_endpoint;
use crate::{code, rollcall, run, stderr};

enum Expected {
    /// It is a command, and calls the cluster.
    Runs,
    /// The error names these commands and no others.
    Hints(&'static [&'static str]),
    /// Rollcall has nothing like it.
    NoHint,
}

const GUESSES: &[(&str, Expected)] = &[
    // kubectl
    ("get nodes", Hints(&["node list"])),
    ("get groups", Hints(&["group list"])),
    ("get rollouts", Hints(&["rollout list"])),
    ("get events", Hints(&["events", "group get", "node get"])),
    ("get node redis-1", Hints(&["node get"])),
    ("describe node redis-1", Hints(&["node get"])),
    ("describe group/redis", Hints(&["group get", "node get"])),
    ("delete node redis-1", Hints(&["node remove"])),
    ("apply -f redis.toml", Hints(&["group apply"])),
    ("diff redis", Hints(&["rollout plan"])),
    ("cordon redis-1", Hints(&["node hold"])),
    ("uncordon redis-1", Hints(&["node release"])),
    ("cluster-info", Hints(&["cluster status"])),
    ("config use-context prod", Hints(&["context use"])),
    ("rollout restart redis", Runs),
    ("rollout undo redis", Runs),
    ("abort redis", Hints(&["rollout abort"])),
    ("undo redis", Hints(&["rollout undo"])),
    ("pause redis", Hints(&["rollout pause"])),
    ("promote redis", Hints(&["rollout promote", "package promote"])),
    ("top", NoHint),
    ("scale redis", NoHint),
    ("exec redis-1", Hints(&["run"])),
    ("drain redis-1", Hints(&["node drain"])),
    ("node taint redis-1", NoHint),
    // systemctl
    ("restart redis", Runs),
    ("start redis", Hints(&["rollout start", "schedule start"])),
    ("stop redis", Hints(&["rollout stop"])),
    ("reboot redis", Hints(&["rollout reboot"])),
    ("show redis", Hints(&["group get", "node get"])),
    ("list-groups", Hints(&["group list"])),
    ("cancel r42", Hints(&["rollout abort"])),
    ("reload redis", NoHint),
    // Nomad
    ("plan redis", Hints(&["rollout plan"])),
    ("job history redis", Hints(&["rollout history"])),
    ("job revert redis", Hints(&["rollout undo"])),
    ("deployment resume r42", Hints(&["rollout resume"])),
    ("server members", Hints(&["cluster status"])),
    ("operator snapshot save", Hints(&["snapshot --help"])),
    ("node drain redis-1", Runs),
    ("node undrain redis-1", Hints(&["node in"])),
    // Docker
    ("rollback redis", Runs),
    ("node ls", Runs),
    ("node inspect redis-1", Runs),
    ("node rm redis-1", Runs),
    ("context ls", Runs),
    ("nodes", Hints(&["node list"])),
    ("info", Hints(&["cluster status"])),
    ("service rollback redis", Hints(&["rollback"])),
    ("rollout rollback redis", Hints(&["rollback"])),
    ("group restart redis", Hints(&["restart", "rollout restart"])),
    // Other ways to type a command
    ("-o json APPROVE r42", Hints(&["rollout approve"])),
    ("help retry", Hints(&["rollout retry"])),
    ("update", Hints(&["patch", "upgrade"])),
    ("upgarde redis", Hints(&["upgrade"])),
    ("rollout -o json puase r42", Hints(&["rollout pause"])),
];

/// The commands that an error names, without their placeholders.
fn hints_in(error: &str) -> Vec<String> {
    let usages = error.lines().filter_map(|line| line.strip_prefix("  rollcall ")?.split("  ").next());
    let words = |usage: &str| {
        usage.split(' ').take_while(|word| !word.starts_with(char::is_uppercase)).collect::<Vec<_>>().join(" ")
    };
    usages.map(words).collect()
}

#[test]
fn guess_runs_or_names_the_right_command() {
    let endpoint = dead_endpoint();
    let mut wrong = Vec::new();
    for (line, expected) in GUESSES {
        let output = run(&endpoint, line);
        let error = stderr(&output);
        let is_explained = code(&output) == 2 && error.contains("there is no command") && error.contains("--help`");
        let is_right = match expected {
            Runs => matches!(code(&output), 0 | 3),
            Hints(commands) => is_explained && sorted(hints_in(&error)) == sorted(commands.to_vec()),
            NoHint => is_explained && hints_in(&error).is_empty(),
        };
        if !is_right {
            wrong.push(format!("{line}\n{error}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn sorted<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    items.sort();
    items
}

#[test]
fn every_verb_at_the_top_level_names_its_command() {
    let folder = tempfile::tempdir().unwrap();
    rollcall().arg("man").arg("--dir").arg(folder.path()).assert().success();
    let pages = std::fs::read_dir(folder.path()).unwrap().map(|page| page.unwrap().file_name().into_string().unwrap());
    let names: Vec<String> =
        pages.filter_map(|page| Some(page.strip_prefix("rollcall-")?.strip_suffix(".1")?.to_owned())).collect();
    let verbs: Vec<_> = names.iter().filter_map(|name| name.split_once('-')).collect();
    assert!(verbs.len() >= 70, "{verbs:?}");
    for (family, verb) in verbs.into_iter().filter(|(_, verb)| !names.iter().any(|name| name == verb)) {
        let error = stderr(&rollcall().arg(verb).output().unwrap());
        assert!(hints_in(&error).contains(&format!("{family} {verb}")), "{family} {verb}: {error}");
    }
}
