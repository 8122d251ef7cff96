//! Pins the work for each entry, because a constant cost that grows is flat at every size.
//!
//! `pins.txt` has a column for each workload. `entries` is for each member, and the other rows are means for an entry: its
//! size in the log, and the work of `apply`, of finding the changed orders, and of the planner with its trial.
//!
//! If a change needs more work, replace the file with the table that the test prints, and say why in the commit.

use super::meter::Means;
use super::workloads;

/// The counts are deterministic. This margin allows for the allocations of another compiler or standard library.
const MAX_RISE: f64 = 1.02;

/// A pin that is further above its count would hide a later regression.
const MAX_FALL: f64 = 0.95;

/// The size is the same in every kind of test run, and large enough for maps with inner nodes.
const MEMBER_COUNT: u128 = 30;

#[test]
fn work_for_each_entry_matches_its_pins() {
    let measured = table(&[
        ("tick", workloads::tick(MEMBER_COUNT)),
        ("health", workloads::health(MEMBER_COUNT)),
        ("rollout", workloads::rollout(MEMBER_COUNT)),
        ("shards", workloads::shards(MEMBER_COUNT)),
        ("many_sets", workloads::many_sets(MEMBER_COUNT)),
        ("patch", workloads::patch(MEMBER_COUNT)),
    ]);
    let found = deviations(include_str!("pins.txt"), &measured);
    assert!(found.is_empty(), "{}\n\nThe measured table for scale_test/pins.txt:\n{measured}", found.join("\n"));
}

#[test]
fn rise_fails_and_so_does_a_large_fall() {
    let with = |reads: &str| deviations("count tick\nreads 100\n", &format!("count tick\nreads {reads}\n"));
    assert!(with("101").is_empty() && with("96").is_empty());
    assert_eq!(with("103"), ["tick reads rises from 100 to 103"]);
    assert_eq!(with("94"), ["tick reads falls from 100 to 94: lower the pin"]);
    assert_eq!(deviations("count tick\n", "count tick\nreads 1\n"), ["the table has other rows or columns"]);
}

/// Formats the means as in `pins.txt`.
fn table(workloads: &[(&str, Means)]) -> String {
    let line = |name: &str, cells: Vec<String>| format!("{name:<18}{}\n", cells.concat());
    let mut text = line("count", workloads.iter().map(|(workload, _)| format!(" {workload:>10}")).collect());
    for (row, (name, _)) in workloads[0].1.iter().enumerate() {
        text += &line(name, workloads.iter().map(|(_, means)| format!(" {:>10.1}", means[row].1)).collect());
    }
    text
}

/// The numbers of a table, each named after its column and its row.
fn cells(table: &str) -> (Vec<String>, Vec<f64>) {
    let mut lines = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let header = lines.next().unwrap_or_default();
    let cells_of = |row: Vec<&str>| -> Vec<(String, f64)> {
        let cell = |(workload, number): (&&str, &&str)| (format!("{workload} {}", row[0]), number.parse().unwrap());
        header.iter().zip(&row).skip(1).map(cell).collect()
    };
    lines.flat_map(cells_of).unzip()
}

fn deviations(pinned: &str, measured: &str) -> Vec<String> {
    let (pinned_names, pins) = cells(pinned);
    let (names, counts) = cells(measured);
    if names != pinned_names {
        return vec!["the table has other rows or columns".to_owned()];
    }
    let mut found = Vec::new();
    for ((name, pin), count) in names.iter().zip(pins).zip(counts) {
        if count > pin * MAX_RISE {
            found.push(format!("{name} rises from {pin} to {count}"));
        } else if count < pin * MAX_FALL {
            found.push(format!("{name} falls from {pin} to {count}: lower the pin"));
        }
    }
    found
}
