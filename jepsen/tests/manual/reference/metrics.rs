//! The reference of metrics. It reads the source, because a scrape shows only the metrics that have a value at that moment.

use super::comments::Entry;
use super::section;
use crate::tree;

#[test]
fn metrics_are_current() {
    let peer = section("Peer", "", &metrics_in("coordinator/server/src"));
    let agent = section("Agent", "", &metrics_in("node/agent/src"));
    super::keep("metrics", "Metrics", &(peer + &agent));
}

fn metrics_in(folder: &str) -> Vec<Entry> {
    let mut entries = Vec::new();
    for path in tree::files(folder).iter().filter(|path| path.contains("metrics")) {
        let source = tree::read(path);
        entries.extend(source.match_indices("\"rollcall_").map(|(start, _)| metric_at(&source, start + 1)));
    }
    entries.sort_by(|left, right| left.name.cmp(&right.name));
    entries
}

/// A metric's help follows its name, or is in the last `let help` above it.
fn metric_at(source: &str, start: usize) -> Entry {
    let (name, rest) = source[start..].split_once("\",").unwrap();
    let argument = rest.trim_start().trim_start_matches("help: ");
    let help = argument.strip_prefix('"').unwrap_or_else(|| source[..start].rsplit_once("let help = \"").unwrap().1);
    let help = help.split('"').next().unwrap();
    let kind = kind_of(source, rest.split(";\n").next().unwrap());
    // The exporter appends this to the name of a counter.
    let suffix = if kind == "counter" { "_total" } else { "" };
    Entry { name: format!("{name}{suffix}"), text: format!("{help}. Type: {kind}.") }
}

/// The statement that registers a metric names its type, or clones a field that has it.
fn kind_of(source: &str, statement: &str) -> &'static str {
    let field = statement.split_once(".clone()").and_then(|(head, _)| head.rsplit([' ', '.']).next());
    let declaration = field.and_then(|field| source.lines().find(|line| line.contains(&format!(" {field}: "))));
    let names = |kind| {
        statement.contains(&format!("MetricType::{kind}")) || declaration.is_some_and(|line| line.contains(kind))
    };
    if names("Counter") {
        "counter"
    } else if names("Histogram") {
        "histogram"
    } else {
        "gauge"
    }
}
