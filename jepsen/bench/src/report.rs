//! Formats the results for the terminal and for report files.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use serde::Serialize;

use crate::machine_info::MachineInfo;
use crate::row::{Row, number};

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

    /// Whether every goal was met.
    pub fn meets_goals(&self) -> bool {
        self.rows.iter().all(Row::meets_goal)
    }
}

/// The format of `report.json`, which other programs read.
#[derive(Debug, Serialize)]
struct Report<'a> {
    machine: &'a MachineInfo,
    /// Whether `--quick` was set.
    quick: bool,
    rows: &'a [Row],
    /// The benchmarks that failed, with their errors.
    failed: &'a [String],
}

/// Writes `report.json` and `report.md` to `folder`.
pub fn write(folder: &Path, machine: &MachineInfo, quick: bool, found: &Findings, failed: &[String]) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("can't make {}", folder.display()))?;
    let report = Report { machine, quick, rows: &found.rows, failed };
    fs::write(folder.join("report.json"), serde_json::to_string_pretty(&report)? + "\n")?;
    fs::write(folder.join("report.md"), markdown(&found.rows))?;
    Ok(())
}

/// Formats the cells of a row.
fn cells(row: &Row) -> [String; 8] {
    let what = if row.note.is_empty() { row.what.clone() } else { format!("{} ({})", row.what, row.note) };
    let mark = match row.met {
        Some(true) => "met",
        Some(false) => "MISSED",
        None => "",
    };
    [
        row.id.clone(),
        what,
        number(row.value),
        row.unit.to_owned(),
        row.beside.map(number).unwrap_or_default(),
        row.ratio.map(|ratio| format!("{} ×", number(ratio))).unwrap_or_default(),
        row.goal.clone(),
        mark.to_owned(),
    ]
}

/// Formats the rows as a Markdown table.
fn markdown(rows: &[Row]) -> String {
    let mut text = format!("| {} |\n| --- | --- | ---: | --- | ---: | ---: | ---: | --- |\n", HEADER.join(" | "));
    for row in rows {
        text += &format!("| {} |\n", cells(row).join(" | "));
    }
    text
}

const HEADER: [&str; 8] = ["", "measured", "value", "", "beside", "ratio", "goal", ""];

/// Formats the rows for a terminal.
pub fn table(rows: &[Row]) -> String {
    let mut table = Table::new();
    table.load_style(presets::UTF8_BORDERS_ONLY).set_content_arrangement(ContentArrangement::Dynamic);
    table.force_no_tty().set_width(128);
    table.set_header(HEADER);
    for column in [2, 4, 5, 6] {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    for row in rows {
        table.add_row(cells(row));
    }
    table.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_lists_rows_and_failures() {
        let folder = tempfile::tempdir().unwrap();
        let row = Row::new("P1.unary.64", "writes", 30.0, "/s").beside(10.0).at_least_times(2.0);
        let found = Findings { rows: vec![row] };
        write(folder.path(), &MachineInfo::detect(), true, &found, &["P2: no".to_owned()]).unwrap();
        let text = fs::read_to_string(folder.path().join("report.json")).unwrap();
        let read: serde_json::Value = serde_json::from_str(&text).unwrap();
        let row = &read["rows"][0];
        assert_eq!((row["id"].as_str(), row["met"].as_bool()), (Some("P1.unary.64"), Some(true)));
        assert_eq!((row["value"].as_f64(), row["ratio"].as_f64()), (Some(30.0), Some(3.0)));
        assert!(read["machine"]["cores"].as_u64() > Some(0));
        assert_eq!(read["failed"][0], "P2: no");
    }

    #[test]
    fn table_marks_a_missed_goal() {
        let text = table(&[Row::new("P2", "reads", 1.0, "/s").beside(1.0).at_least_times(3.0)]);
        assert!(text.contains("MISSED") && text.contains("≥ 3 ×"), "{text}");
    }
}
