//! Compares the reference tables of the manual with the programs.

use std::collections::BTreeSet;

use prost::Message as _;
use prost_types::FileDescriptorSet;
use toml::Table;

use crate::page::Page;
use crate::shell::Shell;
use crate::{runner, tree};

/// Fails unless the first columns of the tables below `headings` list exactly the names in `real`.
fn assert_lists(path: &str, headings: &[&str], real: impl IntoIterator<Item = impl Into<String>>) {
    let page = Page::load(path);
    let rows = headings.iter().flat_map(|heading| page.rows(heading));
    let listed: BTreeSet<String> = rows.flat_map(|row| row[0].split(", ")).map(str::to_owned).collect();
    let real: BTreeSet<String> = real.into_iter().map(Into::into).collect();
    assert!(listed == real, "{path}, {headings:?}: missing {:?}, unknown {:?}", &real - &listed, &listed - &real);
}

fn sources(folder: &str, path_part: &str) -> String {
    tree::files(folder).iter().filter(|path| path.contains(path_part)).map(|path| tree::read(path)).collect()
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[test]
#[ignore = "needs root and the manual's tools"]
fn policy_table_has_every_key_with_its_default_and_a_working_example() {
    let page = Page::load("docs/groups.md");
    let column = |index: usize| -> Table {
        let lines: Vec<_> = page.rows("Policy keys").iter().map(|row| format!("{} = {}", row[0], row[index])).collect();
        lines.join("\n").parse().unwrap()
    };
    let (defaults, examples) = (column(1), column(2));
    let mut shell = Shell::start();
    runner::set_up(&mut shell, &Page::load("jepsen/tests/manual/clusters/open.md")).unwrap();
    let mut stored_after_applying = |policy: &Table| {
        shell.write("new.toml", &format!("[group]\nname = 'new.default'\npackage = 'demo/new'\n[policy]\n{policy}"));
        shell.output_of("rollcall group apply -f new.toml", 0);
        let file: Table = shell.output_of("rollcall group get new.default --as-file", 0).parse().unwrap();
        file["policy"].as_table().unwrap().clone()
    };
    for (applied, shown) in [(&Table::new(), &defaults), (&examples, &examples)] {
        // The CLI prints a count that could also be a percentage in quotes.
        let lines =
            |table: &Table| table.to_string().lines().map(|line| line.replace('"', "")).collect::<BTreeSet<_>>();
        let (stored, shown) = (lines(&stored_after_applying(applied)), lines(shown));
        assert!(stored == shown, "the cluster has {:?}, the page {:?}", &stored - &shown, &shown - &stored);
    }
    assert!(defaults.iter().all(|(key, default)| examples[key] != *default), "an example repeats the default");
}

/// Each program lists the keys that it accepts when it rejects an unknown one.
#[test]
#[ignore = "needs root and the manual's tools"]
fn key_tables_list_the_keys_that_the_programs_accept() {
    let mut shell = Shell::start();
    shell.output_of("mkdir probe && cd probe", 0);
    for (page, heading, command, table) in [
        ("docs/configuration.md", "Peer", "rollcall-coordinator --config rollcall.toml", ""),
        ("docs/configuration.md", "Agent", "rollcall-node --config rollcall.toml", ""),
        ("docs/configuration.md", "Services", "rollcall-node --config rollcall.toml", "[[service]]"),
        ("docs/configuration.md", "CLI", "rollcall node list --config rollcall.toml", ""),
        ("docs/downloads.md", "Download keys", "rollcall-node --config rollcall.toml", "[download]"),
        ("docs/groups.md", "Group keys", "rollcall group apply -f rollcall.toml", "[group]"),
        ("docs/groups.md", "Members", "rollcall group apply -f rollcall.toml", "[members]"),
        ("docs/groups.md", "Maintenance windows", "rollcall group apply -f rollcall.toml", "[[window]]"),
        ("docs/hooks.md", "The manifest", "rollcall-node check .", ""),
        ("docs/hooks.md", "Service settings", "rollcall-node check .", "[service]"),
        ("docs/hooks.md", "Hook settings", "rollcall-node check .", "[hooks.install]"),
    ] {
        shell.write("rollcall.toml", &format!("{table}\nzzzzzz = 1\n"));
        assert_ne!(shell.run(command).unwrap(), 0, "`{command}` accepts an unknown key");
        let message = shell.output();
        let (_, keys) = message.split_once("one of").unwrap_or_else(|| panic!("`{command}` lists no keys: {message}"));
        let keys = keys.lines().next().unwrap().split(|c| !is_name_character(c)).filter(|key| !key.is_empty());
        assert_lists(page, &[heading], keys);
    }
}

/// Reads the source, because a scrape shows only the metrics that have a value at that moment.
#[test]
fn metric_tables_list_every_metric() {
    let page = Page::load("coordinator/monitoring/README.md");
    for (folder, heading) in [("coordinator/server/src", "Peer metrics"), ("node/agent/src", "Agent metrics")] {
        let source = sources(folder, "metrics");
        let names =
            source.split('"').filter(|text| text.starts_with("rollcall_") && text.chars().all(is_name_character));
        // The exporter appends `_total` to the name of a counter.
        let exported = names.map(|name| {
            let total = format!("{name}_total");
            let is_counter = page.rows(heading).iter().any(|row| row[0] == total && row[1] == "counter");
            if is_counter { total } else { name.to_owned() }
        });
        assert_lists(&page.path, &[heading], exported);
    }
}

#[test]
fn doctor_tables_list_every_check() {
    let source = sources("coordinator", "/doctor/");
    let lists = source.split("const CHECKS: [").skip(1).map(|rest| rest.split_once("];").unwrap().0);
    let entries = lists.flat_map(|list| list.lines().skip(1));
    let names = entries.filter_map(|entry| entry.split(|c| !is_name_character(c)).find(|word| !word.is_empty()));
    // One function makes all findings about releases, so it has no list. The same holds for receivers and alerts.
    let releases = tree::read("coordinator/server/src/duties/doctor/releases.rs");
    let of_releases = releases.split("finding(Severity::").skip(1).filter_map(|call| call.split('"').nth(1));
    let receivers = sources("coordinator/server/src/duties/doctor", "receivers")
        + &sources("coordinator/server/src/duties/doctor", "alerts");
    let of_receivers = receivers.split("check: \"").skip(1).filter_map(|rest| rest.split('"').next());
    let names = names.chain(of_releases).chain(of_receivers);
    assert_lists("docs/monitoring.md", &["Checks of groups and nodes", "Checks of peers"], names);
}

#[test]
fn troubleshooting_lists_every_failure_of_a_task() {
    let source = tree::read("node/steps/src/task/report.rs");
    let arms = source.split_once("impl TaskFault {").unwrap().1.split_once("\n}").unwrap().0;
    let of_agent = arms.split('"').skip(1).step_by(2);
    let failures = of_agent.chain(["retry_expired", "too_many_turns", "until_passed"]);
    assert_lists("docs/troubleshooting.md", &["Failures of patches and runs"], failures);
}

#[test]
fn api_tables_list_every_rpc_with_its_request_fields() {
    let page = Page::load("proto/README.md");
    let mut files = FileDescriptorSet::decode(rollcall_proto::DESCRIPTOR_SET).unwrap().file;
    files.retain(|file| file.package() == "rollcall.v1");
    assert!(!files.is_empty());
    for service in files.iter().flat_map(|file| &file.service) {
        assert_lists(&page.path, &[service.name()], service.method.iter().map(|method| method.name()));
        let rows = page.rows(service.name());
        let requests = files.iter().flat_map(|file| &file.message_type);
        for request in requests {
            // Several RPCs may share a request type. Each row lists the fields that its RPC uses.
            let users = service.method.iter().filter(|rpc| rpc.input_type().rsplit('.').next() == Some(request.name()));
            let cells: Vec<_> = users.map(|rpc| &rows.iter().find(|row| row[0] == rpc.name()).unwrap()[1]).collect();
            let listed: BTreeSet<&str> = cells.iter().flat_map(|cell| cell.split_terminator(", ")).collect();
            let fields: BTreeSet<&str> = request.field.iter().map(|field| field.name()).collect();
            assert!(cells.is_empty() || listed == fields, "{} has {fields:?}, not {listed:?}", request.name());
        }
    }
}
