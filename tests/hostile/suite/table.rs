//! Writes and checks the table in `docs/results/hostile.md`, which has one row for each attack.
//! Every full run compares its results with the table. The table's measurements aren't compared,
//! and are those of the last `cargo xtask hostile`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::measure::Figures;
use crate::row::{Expected, Row};
use crate::rows::root;

const HEADER: &str = include_str!("texts/head.md");

/// Number of columns with measurements, at the end of each line. Runs don't compare them.
const MEASURED_COLUMNS: usize = 2;

/// Measurements by the row's name. `None` means that the row can't be measured.
pub(crate) type Measured = BTreeMap<&'static str, Option<Figures>>;

/// The path of the committed table.
pub(crate) fn path() -> PathBuf {
    root().join("docs/results/hostile.md")
}

/// Formats the table. Rows without new measurements keep the committed ones.
pub(crate) fn render(rows: &[Arc<Row>], figures: &Measured) -> String {
    let documented = std::fs::read_to_string(path()).unwrap_or_default();
    let mut text = HEADER.to_owned();
    for row in rows {
        let cells = match figures.get(row.name) {
            Some(figures) => format_figures(figures.as_ref()),
            None => documented_figures(&documented, row),
        };
        // Writing to a string can't fail.
        let _ = writeln!(text, "{} {cells}", format_row(row));
    }
    text
}

/// Whether the committed table has no measurements for this row.
pub(crate) fn lacks_figures(row: &Row) -> bool {
    let documented = std::fs::read_to_string(path()).unwrap_or_default();
    documented_figures(&documented, row) == format_figures(None)
}

fn documented_figures(table: &str, row: &Row) -> String {
    let prefix = format!("| {} |", row.name);
    let line = table.lines().find(|line| line.starts_with(&prefix));
    line.map_or_else(|| format_figures(None), last_cells)
}

/// The columns with measurements.
fn last_cells(line: &str) -> String {
    let cells: Vec<&str> = line.trim_end_matches('|').split(" | ").collect();
    let from = cells.len().saturating_sub(MEASURED_COLUMNS);
    format!("{} |", cells.get(from..).unwrap_or_default().join(" | ").trim_end())
}

/// Prints a row's measurements immediately, because a full run takes long.
pub(crate) fn show(row: &Row, figures: Option<&Figures>) {
    let _ = writeln!(std::io::stderr(), "{}: {}", row.name, format_figures(figures));
}

/// Compares the committed table with the results of this run.
pub(crate) fn compare(rows: &[Arc<Row>]) -> Result<()> {
    let path = path();
    let text =
        std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let documented: Vec<String> = text
        .lines()
        .skip_while(|line| !line.starts_with("| ---"))
        .skip(1)
        .map(without_measurements)
        .collect();
    let actual: Vec<String> = rows.iter().map(|row| format_row(row)).collect();
    let differs = actual.iter().zip(&documented).find(|(actual, documented)| actual != documented);
    ensure!(
        differs.is_none() && actual.len() == documented.len() && text.starts_with(HEADER),
        "docs/results/hostile.md differs from the results of this run; write it with `cargo xtask hostile`\n  \
         {differs:?}"
    );
    Ok(())
}

/// The line without its measurements.
fn without_measurements(line: &str) -> String {
    let cells: Vec<&str> = line.trim_end_matches('|').split(" | ").collect();
    let count = cells.len().saturating_sub(MEASURED_COLUMNS);
    let mut text = cells.into_iter().take(count).collect::<Vec<_>>().join(" | ");
    text.push_str(" |");
    text
}

/// The line of a row without its measurements.
fn format_row(row: &Row) -> String {
    let result = match &row.expected {
        Expected::Fault(kind) => format!("fault `{kind}`"),
        Expected::FailedBatch(kind) => format!("fault `{kind}`; each message then runs alone"),
        Expected::Refused(words) => format!("refused: “… {} …”", words.join(" … ")),
        Expected::Recompiled => "the host notices and compiles it again".to_owned(),
        Expected::Harmless(summary, _) | Expected::Contained(summary, _) => (*summary).to_owned(),
        Expected::AcceptedOrRefused => "runs, or is refused".to_owned(),
    };
    format!("| {} | {} | {result} |", row.name, row.description)
}

fn format_figures(figures: Option<&Figures>) -> String {
    let Some(Figures { max_duration, ratio }) = figures else { return "– | – |".into() };
    format!("{} | {ratio:.2} |", format_time(*max_duration))
}

fn format_time(time: Duration) -> String {
    let micros = time.as_micros();
    match micros {
        0..10_000 => format!("{:.1} ms", time.as_secs_f64() * 1e3),
        10_000..1_000_000 => format!("{:.0} ms", time.as_secs_f64() * 1e3),
        _ => format!("{:.2} s", time.as_secs_f64()),
    }
}
