//! Tables. One that is too wide loses whole columns, so that headers, names and idents are never broken.

use comfy_table::{Attribute, Color, Table};
use console::{measure_text_width, truncate_str};
use rollcall_ident::escape_controls;

use super::page::trim_lines;
use super::{Page, Tone, wrap};

const COLUMN_GAP: u16 = 2;
/// Free text shrinks to this width before columns are dropped.
const MIN_TEXT_WIDTH: usize = 24;

/// The columns that only `-o wide` and a pipe show.
const INTERNAL_COLUMNS: [&str; 6] = ["HOLDS", "LEVEL", "BATCH", "DIGEST", "FENCE", "REVISION"];

/// One cell of a table.
pub struct Cell {
    text: String,
    tone: Tone,
}

/// Makes a cell. Control characters are escaped.
pub fn cell(text: impl ToString, tone: Tone) -> Cell {
    Cell { text: escape_controls(&text.to_string()).into_owned(), tone }
}

/// Lays out rows under a header.
///
/// While the table is too wide, the columns in `drop_first` are dropped in that order, then the others from the right.
/// The last column is free text unless `drop_first` names it: a terminal wraps it, and other output cuts it.
pub fn table<const N: usize>(
    page: &Page,
    header: [&str; N],
    drop_first: &[&str],
    rows: impl IntoIterator<Item = [Cell; N]>,
) -> String {
    table_with_optional(page, header, &[], drop_first, rows)
}

/// Like [`table`], but leaves out each column in `optional` whose cells are all empty.
pub fn table_with_optional<const N: usize>(
    page: &Page,
    header: [&str; N],
    optional: &[&str],
    drop_first: &[&str],
    rows: impl IntoIterator<Item = [Cell; N]>,
) -> String {
    let mut cells = Vec::new();
    for row in rows {
        cells.extend(row);
    }
    lay_out(page, &header, optional, drop_first, &cells)
}

/// `cells` has one row after the other. This function is not generic, so all tables share its code.
fn lay_out(page: &Page, header: &[&str], optional: &[&str], drop_first: &[&str], cells: &[Cell]) -> String {
    debug_assert!(drop_first.iter().all(|name| header.contains(name)), "{drop_first:?} are not all in {header:?}");
    let rows: Vec<&[Cell]> = cells.chunks(header.len()).collect();
    let mut widths: Vec<usize> = header.iter().map(|title| measure_text_width(title)).collect();
    for (width, column) in widths.iter_mut().zip(0..) {
        *width = rows.iter().map(|row| measure_text_width(&row[column].text)).fold(*width, usize::max);
    }
    let last = header.len() - 1;
    if !drop_first.contains(&header[last]) {
        widths[last] = widths[last].min(MIN_TEXT_WIDTH);
    }
    let drop_first = drop_first.iter().filter_map(|name| header.iter().position(|title| title == name));
    let is_used =
        |column: &usize| !optional.contains(&header[*column]) || rows.iter().any(|row| !row[*column].text.is_empty());
    let is_internal = |column: &usize| page.is_brief() && INTERNAL_COLUMNS.contains(&header[*column]);
    let used: Vec<_> = (0..header.len()).filter(is_used).filter(|column| !is_internal(column)).collect();
    let shown = columns_that_fit(&widths, used.clone(), drop_first.chain((1..header.len()).rev()), page.width);
    let text_width = page.width.saturating_sub(total_width(&widths, &shown)).saturating_add(widths[last]);

    let mut table = Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table.set_header(shown.iter().map(|column| comfy_table::Cell::new(header[*column]).add_attribute(Attribute::Bold)));
    if page.colour {
        table.enforce_styling();
    } else {
        table.force_no_tty();
    }
    for row in &rows {
        table.add_row(shown.iter().map(|column| match &row[*column] {
            Cell { text, tone } if *column == last => styled(&fit(text, text_width, page), *tone),
            // An empty cell would shift the fields for awk and cut.
            Cell { text, .. } if text.is_empty() => styled("-", Tone::Dim),
            Cell { text, tone } => styled(text, *tone),
        }));
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, if index + 1 == shown.len() { 0 } else { COLUMN_GAP }));
    }
    let mut text = trim_lines(&table.to_string());
    if page.is_terminal && shown.len() < used.len() {
        text.push_str(&format!("\n{}", Tone::Dim.paint("(-o wide shows more columns)")));
    }
    text
}

/// Drops columns until the rest fits, then restores those that still have room.
fn columns_that_fit(
    widths: &[usize],
    mut shown: Vec<usize>,
    drop_order: impl Iterator<Item = usize>,
    room: usize,
) -> Vec<usize> {
    let mut dropped = Vec::new();
    for column in drop_order {
        if total_width(widths, &shown) > room {
            dropped.extend(shown.extract_if(.., |other| *other == column));
        }
    }
    for column in dropped.into_iter().rev() {
        shown.push(column);
        if total_width(widths, &shown) > room {
            shown.pop();
        }
    }
    shown.sort_unstable();
    shown
}

fn total_width(widths: &[usize], shown: &[usize]) -> usize {
    shown.iter().map(|column| widths[*column]).sum::<usize>() + (shown.len() - 1) * usize::from(COLUMN_GAP)
}

fn fit(text: &str, width: usize, page: &Page) -> String {
    let cut = |line: &str| {
        if measure_text_width(line) > width { truncate_str(line, width, "…").into_owned() } else { line.to_owned() }
    };
    if page.is_terminal {
        wrap(text, width).iter().map(|line| cut(line)).collect::<Vec<_>>().join("\n")
    } else {
        cut(text)
    }
}

fn styled(text: &str, tone: Tone) -> comfy_table::Cell {
    let cell = comfy_table::Cell::new(text);
    match tone {
        Tone::Good => cell.fg(Color::DarkGreen),
        Tone::Busy => cell.fg(Color::DarkCyan),
        Tone::Warning => cell.fg(Color::DarkYellow),
        Tone::Bad => cell.fg(Color::DarkRed),
        Tone::Dim => cell.add_attribute(Attribute::Dim),
        Tone::Plain => cell,
    }
}
