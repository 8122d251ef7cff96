//! Runs the commands of each page, and checks the commands that the text mentions.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use rollcall_harness::binaries::Binaries;

use crate::page::{Action, Page, without_comment};
use crate::runner::{self, NOT_RUN};
use crate::shell::Shell;
use crate::tree;

/// Declares one test per page, so that pages run in parallel. A page after `then` runs in the same session, and uses
/// the files that the first has written.
macro_rules! pages {
    ($($test:ident: $path:literal $(then $next:literal)?,)+) => {
        const PAGES: &[&str] = &[$($path, $($next,)?)+];
        $(#[test] #[ignore = "needs root and the manual's tools"] fn $test() { run_pages(&[$path $(, $next)?]); })+
    };
}

pages! {
    access_page_works: "docs/guides/access.md",
    api_page_works: "docs/extend/api.md",
    budgets_page_works: "docs/how-it-works/budgets.md",
    locks_section_works: "docs/guides/change.md#take-a-turn-from-the-machine",
    monitoring_page_works: "docs/guides/monitoring.md",
    own_packs_page_works: "docs/extend/own-packs.md",
    restarts_section_works: "docs/guides/change.md#restart-or-reboot",
    rollouts_page_works: "docs/how-it-works/rollouts.md",
    run_section_works: "docs/guides/change.md#run-a-command",
    security_page_works: "docs/how-it-works/security.md",
    troubleshooting_page_works: "docs/guides/troubleshooting.md",
    readme_works: "README.md",
    open_cluster_starts_and_is_retired: "jepsen/tests/manual/clusters/open.md",
    secure_cluster_starts_and_can_be_provisioned_again: "jepsen/tests/manual/clusters/secure.md",
    grpcurl_and_curl_reach_every_service: "jepsen/tests/manual/loopback/api.md",
    cluster_is_recovered_and_restored: "jepsen/tests/manual/loopback/backup.md",
    programs_start_from_config_files: "jepsen/tests/manual/loopback/configuration.md",
    agents_download_from_an_https_depot: "jepsen/tests/manual/loopback/downloads.md",
    group_files_change_policy_windows_and_configuration: "jepsen/tests/manual/loopback/groups.md",
    rollouts_are_stopped_taken_back_and_held: "jepsen/tests/manual/loopback/rollouts.md",
    events_logs_and_the_audit_trail_are_read: "jepsen/tests/manual/loopback/history.md",
    keys_manage_releases_and_stay_within_their_groups: "jepsen/tests/manual/loopback/teams.md",
    node_list_shows_version_and_drift: "jepsen/tests/manual/loopback/facts.md",
    hand_written_hooks_update_redis: "docs/extend/hooks.md" then "jepsen/tests/manual/loopback/hooks.md",
    peers_and_nodes_are_added_replaced_and_removed: "jepsen/tests/manual/loopback/machines.md",
    open_cluster_is_secured_without_a_restart: "jepsen/tests/manual/loopback/securing.md",
    peers_restart_and_a_rollout_replaces_an_agent: "jepsen/tests/manual/loopback/upgrade.md",
}

pub fn run_page(path: &str) {
    run_pages(&[path]);
}

fn run_pages(paths: &[&str]) {
    let mut shell = Shell::start();
    if let Err(error) = paths.iter().try_for_each(|path| runner::run(&mut shell, &Page::load(path))) {
        println!("{}", shell.log_tails());
        panic!("{error:#}");
    }
}

/// The test-only pages that operate a cluster on loopback or on light machines.
fn scenarios() -> Vec<Page> {
    let folders = ["jepsen/tests/manual/clusters", "jepsen/tests/manual/loopback"];
    folders.into_iter().flat_map(tree::files).map(|path| Page::load(&path)).collect()
}

#[test]
fn every_example_has_a_test() {
    let pages: Vec<Page> = Page::manual().into_iter().chain(scenarios()).collect();
    let mut tested: Vec<&str> = PAGES.iter().chain(crate::machine_pages::PAGES).copied().collect();
    tested.extend(pages.iter().flat_map(|page| &page.actions).filter_map(|(_, action)| match action {
        Action::Continue(path) => Some(path.as_str()),
        _ => None,
    }));
    let places =
        |page: &Page| page.actions.iter().map(|(line, _)| format!("{}:{line}", page.path)).collect::<BTreeSet<_>>();
    let mut untested: BTreeSet<String> = pages.iter().flat_map(places).collect();
    for path in tested {
        let run = places(&Page::load(path));
        assert!(!run.is_empty(), "{path} has no example");
        untested = &untested - &run;
    }
    assert!(untested.is_empty(), "no test runs {untested:#?}");
}

#[test]
fn manual_never_operates_the_test_cluster() {
    for page in Page::manual() {
        for command in page.commands() {
            let found =
                [".pid", "127.0.0.1:74", "start_peer", "start_node"].iter().find(|text| command.contains(*text));
            assert_eq!(found, None, "{}: `{command}` works only on the cluster of the tests", page.path);
        }
    }
}

#[test]
fn every_exemption_is_used() {
    let pages = Page::manual();
    let commands: BTreeSet<&str> = pages.iter().flat_map(Page::commands).map(without_comment).collect();
    for (command, _) in NOT_RUN {
        assert!(commands.contains(command), "no page has `{command}`");
    }
}

#[test]
fn every_subcommand_is_run() {
    let (manual, scenarios) = (Page::manual(), scenarios());
    let examples = manual.iter().chain(&scenarios).flat_map(Page::commands).collect::<Vec<_>>().join("\n");
    let names: Vec<String> = help_texts("rollcall").into_keys().collect();
    let not_run: Vec<_> = names.iter().filter(|name| !examples.contains(*name)).collect();
    assert!(not_run.is_empty(), "no page runs {not_run:?}");
}

/// Commands in sentences and tables have placeholders such as `ID`, so they can't run.
#[test]
fn commands_in_the_text_use_existing_subcommands_and_options() {
    let programs = ["rollcall", "rollcall-node", "rollcall-coordinator"];
    let help: BTreeMap<String, String> = programs.into_iter().flat_map(help_texts).collect();
    let mut wrong = Vec::new();
    let others = tree::files("docs/reference").into_iter().chain(["CHANGELOG.md".to_owned()]);
    for page in Page::manual().into_iter().chain(others.map(|path| Page::load(&path))) {
        for code in &page.inline_code {
            let mut words = code.trim_start_matches("sudo ").split_whitespace().peekable();
            let Some(mut name) = words.next_if(|word| programs.contains(word)).map(str::to_owned) else { continue };
            while help.get(&name).is_some_and(|text| !subcommands(text).is_empty())
                && let Some(word) = words.next_if(|word| word.starts_with(char::is_lowercase))
            {
                name = format!("{name} {word}");
            }
            // `help` is clap's own command, and has no help.
            if name == "rollcall help" {
                continue;
            }
            let mut options = words.filter(|word| word.starts_with('-'));
            let has = |text: &str, option| text.split([' ', ',', '[', '\n']).any(|word| word == option);
            if !help.get(&name).is_some_and(|text| options.all(|option| has(text, option))) {
                wrong.push(format!("{}: {code}", page.path));
            }
        }
    }
    assert!(wrong.is_empty(), "unknown subcommand or option: {wrong:#?}");
}

/// The `--help` text of `command` and of all commands below it, by full name.
fn help_texts(command: &str) -> BTreeMap<String, String> {
    let mut words = command.split(' ');
    let program = Binaries::find().unwrap().other(words.next().unwrap()).unwrap();
    let all = (command == "rollcall").then_some("--all");
    let output = Command::new(program).args(words).arg("--help").args(all).env_clear().output().unwrap();
    assert!(output.status.success(), "`{command} --help` failed");
    let text = String::from_utf8(output.stdout).unwrap();
    let mut texts: BTreeMap<_, _> =
        subcommands(&text).iter().flat_map(|name| help_texts(&format!("{command} {name}"))).collect();
    texts.insert(command.to_owned(), text);
    texts
}

fn subcommands(help: &str) -> Vec<&str> {
    let lists = help.split("\n\n").filter(|section| section.lines().next().is_some_and(|it| it.ends_with("ommands:")));
    let lines = lists.flat_map(str::lines);
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    names.filter(|name| !name.is_empty() && *name != "help").collect()
}
