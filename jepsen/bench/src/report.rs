//! Formats the results for the terminal and for report files.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use serde::Serialize;

use crate::comparison::Comparison;
use crate::conditions::Conditions;
use crate::machine_info::MachineInfo;
use crate::row::{Figure, Guard, Row, Verdict, number};
use crate::summary::Summary;

/// The results of one or more benchmarks.
#[derive(Debug, Default)]
pub struct Findings {
    pub rows: Vec<Row>,
}

impl Findings {
    /// Appends the results of another benchmark.
    pub fn add(&mut self, other: Self) {
        self.rows.extend(other.rows);
    }
}

/// The format of `report.json`, which other programs read.
#[derive(Debug, Serialize)]
struct Report<'a> {
    machine: &'a MachineInfo,
    #[serde(flatten)]
    conditions: Conditions,
    rows: Vec<JudgedRow<'a>>,
    /// The benchmarks that failed, with their errors.
    failed: &'a [String],
    summary: Summary<'a>,
}

#[derive(Debug, Serialize)]
struct JudgedRow<'a> {
    #[serde(flatten)]
    figure: &'a Figure,
    guard: String,
    guard_kind: &'static str,
    #[serde(flatten)]
    comparison: Option<&'a Comparison>,
    verdict: Verdict,
}

impl<'a> JudgedRow<'a> {
    fn of(row: &'a Row, conditions: Conditions) -> Self {
        let (guard_kind, comparison) = match &row.guard {
            Guard::Correctness(_) => ("correctness", None),
            Guard::Relative(comparison) => ("relative", Some(comparison)),
            Guard::Advisory(_) => ("advisory", None),
        };
        Self {
            figure: &row.figure,
            guard: row.describe_guard(),
            guard_kind,
            comparison,
            verdict: row.verdict(conditions),
        }
    }

    /// The cells below [`HEADER`].
    fn cells(self) -> [String; HEADER.len()] {
        let Self { figure, guard, verdict, .. } = self;
        let what =
            if figure.note.is_empty() { figure.what.clone() } else { format!("{} ({})", figure.what, figure.note) };
        let goal_mark = match figure.met {
            Some(true) => "met",
            Some(false) => "MISSED",
            None => "",
        };
        let guard_mark = match verdict {
            Verdict::Held => "held",
            Verdict::Broken => "BROKEN",
            Verdict::NotJudged => "not judged",
            Verdict::WithinNoise => "within noise",
            Verdict::OutsideAdvisory => "outside, advisory",
        };
        [
            figure.id.clone(),
            what,
            number(figure.value),
            figure.unit.to_owned(),
            figure.beside.map(number).unwrap_or_default(),
            figure.ratio.map(|ratio| format!("{} ×", number(ratio))).unwrap_or_default(),
            figure.goal.clone(),
            goal_mark.to_owned(),
            guard,
            guard_mark.to_owned(),
        ]
    }
}

const HEADER: [&str; 10] = ["", "measured", "value", "", "beside", "ratio", "goal", "", "guard", ""];

/// Writes `report.json` and `report.md` to `folder`.
pub fn write(
    folder: &Path,
    machine: &MachineInfo,
    conditions: Conditions,
    rows: &[Row],
    failed: &[String],
) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("can't make {}", folder.display()))?;
    let judged = rows.iter().map(|row| JudgedRow::of(row, conditions)).collect();
    let report = Report { machine, conditions, rows: judged, failed, summary: Summary::of(rows, conditions) };
    fs::write(folder.join("report.json"), serde_json::to_string_pretty(&report)? + "\n")?;
    fs::write(folder.join("report.md"), markdown(rows, conditions))?;
    Ok(())
}

/// Formats the rows as a Markdown table.
fn markdown(rows: &[Row], conditions: Conditions) -> String {
    let mut text = format!("| {} |\n", HEADER.join(" | "));
    text += "| --- | --- | ---: | --- | ---: | ---: | ---: | --- | ---: | --- |\n";
    for row in rows {
        text += &format!("| {} |\n", JudgedRow::of(row, conditions).cells().join(" | "));
    }
    text
}

/// Formats the rows for a terminal.
pub fn table(rows: &[Row], conditions: Conditions) -> String {
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY).set_content_arrangement(ContentArrangement::Dynamic);
    table.force_no_tty().set_width(160);
    table.set_header(HEADER);
    for column in [2, 4, 5, 6, 8] {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    for row in rows {
        table.add_row(JudgedRow::of(row, conditions).cells());
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::comparison::{Baseline, Ratio};
    use crate::limit::Limit::AtLeastTimes;

    const STANDARD: Conditions = Conditions { quick: false, release: true };

    fn writes(value: f64) -> Row {
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtLeast(1.0), &[value], &[10.0]);
        Figure::new("P1", "writes", value, "/s").beside(10.0).goal(AtLeastTimes(3.0)).guard(comparison)
    }

    #[test]
    fn report_lists_rows_verdicts_and_failures() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &MachineInfo::detect(), STANDARD, &[writes(20.0)], &["P2: no".to_owned()]).unwrap();
        let text = fs::read_to_string(folder.path().join("report.json")).unwrap();
        let mut read: Value = serde_json::from_str(&text).unwrap();
        assert!(read["machine"].take()["cores"].as_u64() > Some(0));
        let expected = json!({
            "machine": null,
            "quick": false,
            "release": true,
            "rows": [{
                "id": "P1", "what": "writes", "value": 20.0, "unit": "/s", "beside": 10.0, "ratio": 2.0, "note": "",
                "goal": "≥ 3 ×", "met": false, "guard": "≥ 1 ×", "verdict": "held",
                "guard_kind": "relative", "baseline": "etcd", "round_ratios": [2.0],
            }],
            "failed": ["P2: no"],
            "summary": {
                "held": ["P1"], "broken": [], "not_judged": [], "missed_goals": ["P1"],
                "within_noise": [], "outside_advisory": [],
            },
        });
        assert_eq!(read, expected);
    }

    #[test]
    fn verdicts_that_do_not_decide_have_one_name_in_the_report() {
        for verdict in [Verdict::NotJudged, Verdict::WithinNoise, Verdict::OutsideAdvisory] {
            assert_eq!(json!(verdict), "not_judged");
        }
    }

    #[test]
    fn table_marks_the_goal_and_the_guard() {
        let quick = Conditions { quick: true, ..STANDARD };
        for (value, conditions, marks) in [
            (30.0, STANDARD, "≥ 3 × met ≥ 1 × held"),
            (20.0, STANDARD, "≥ 3 × MISSED ≥ 1 × held"),
            (5.0, STANDARD, "≥ 3 × MISSED ≥ 1 × BROKEN"),
            (30.0, quick, "≥ 3 × met ≥ 1 × not judged"),
        ] {
            let text = table(&[writes(value)], conditions);
            assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(marks), "{text}");
        }
    }
}
