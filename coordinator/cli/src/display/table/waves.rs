//! The waves of a plan: one row for each step, or for a large plan one row for each run of similar waves.

use std::collections::BTreeSet;

use crate::display::output::{Cell, Page, Tone, cell, table_with_optional};
use crate::display::table::or_none;
use crate::display::view::{PlannedRoundView, SetsView, short_release};

/// BOUND: the rows of the table, except with `-o wide`.
const MAX_ROWS: usize = 50;

/// BOUND: the nodes or domains that a row of a large plan names.
const MAX_NAMED: usize = 3;

pub fn waves_table(page: &Page, waves: &[PlannedRoundView]) -> String {
    if page.is_wide || step_count(waves) <= MAX_ROWS {
        steps_table(page, waves)
    } else {
        format!("{}\n\n`-o wide` lists every step", runs_table(page, waves))
    }
}

/// `30 members in 4 waves of up to 10`.
pub fn waves_text(waves: &[PlannedRoundView]) -> String {
    let (steps, largest) = (step_count(waves), waves.iter().map(|wave| wave.steps.len()).max().unwrap_or(0));
    match (steps, waves.len()) {
        (1, _) => "1 member".to_owned(),
        (_, 1) => format!("{steps} members in 1 wave"),
        _ if largest == 1 => format!("{steps} members, one at a time"),
        (_, count) => format!("{steps} members in {count} waves of up to {largest}"),
    }
}

fn step_count(waves: &[PlannedRoundView]) -> usize {
    waves.iter().map(|wave| wave.steps.len()).sum()
}

fn steps_table(page: &Page, waves: &[PlannedRoundView]) -> String {
    let rows = waves.iter().zip(1..).flat_map(|(wave, number): (_, usize)| {
        wave.steps.iter().map(move |step| {
            [
                cell(number, Tone::Plain),
                batch_cell(wave, wave),
                cell(&step.node_name, Tone::Plain),
                cell(step.domain.as_deref().unwrap_or_default(), Tone::Plain),
                cell(SetsView::short_text(step.sets.as_ref()), Tone::Plain),
                cell(short_release(or_none(step.from.as_deref())), Tone::Dim),
                cell(step.placed_by.replace('_', " "), Tone::Dim),
            ]
        })
    });
    let header = ["WAVE", "BATCH", "NODE", "DOMAIN", "SETS", "FROM", "PLACED BY"];
    table_with_optional(page, header, &["DOMAIN", "SETS"], &["FROM", "PLACED BY", "BATCH"], rows)
}

fn runs_table(page: &Page, waves: &[PlannedRoundView]) -> String {
    let is_similar = |wave: &PlannedRoundView, next: &PlannedRoundView| {
        !next.awaits_promotion && wave.steps.len() == next.steps.len() && domains([wave]) == domains([next])
    };
    let mut runs: Vec<_> = waves.chunk_by(is_similar).collect();
    if runs.len() > MAX_ROWS {
        runs.truncate(MAX_ROWS - 1);
        runs.push(&waves[runs.iter().map(|run| run.len()).sum()..]);
    }
    let mut done = 0;
    let rows = runs.into_iter().map(|run| {
        let first = done + 1;
        done += run.len();
        let nodes: Vec<_> = run.iter().flat_map(|wave| &wave.steps).map(|step| step.node_name.as_str()).collect();
        [
            cell(range(first, done), Tone::Plain),
            batch_cell(&run[0], &run[run.len() - 1]),
            cell(first_few(&Vec::from_iter(domains(run)), ","), Tone::Plain),
            cell(nodes.len(), Tone::Plain),
            cell(first_few(&nodes, " "), Tone::Plain),
        ]
    });
    table_with_optional(page, ["WAVE", "BATCH", "DOMAIN", "MEMBERS", "NODES"], &["DOMAIN"], &["BATCH"], rows)
}

fn domains<'a>(waves: impl IntoIterator<Item = &'a PlannedRoundView>) -> BTreeSet<&'a str> {
    waves.into_iter().flat_map(|wave| &wave.steps).filter_map(|step| step.domain.as_deref()).collect()
}

fn batch_cell(first: &PlannedRoundView, last: &PlannedRoundView) -> Cell {
    let promotion = if first.awaits_promotion { ", once promoted" } else { "" };
    cell(range(first.batch, last.batch) + promotion, Tone::Plain)
}

fn range<T: PartialEq + std::fmt::Display + Copy>(first: T, last: T) -> String {
    if first == last { first.to_string() } else { format!("{first}-{last}") }
}

fn first_few(names: &[&str], separator: &str) -> String {
    if names.len() > MAX_NAMED {
        format!("{}{separator}…", names[..MAX_NAMED].join(separator))
    } else {
        names.join(separator)
    }
}
