//! The table in `docs/hostile.md`. Every run compares its results with the table. The measurements are those of the
//! last `cargo xtask hostile`.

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

const HEAD: &str = include_str!("texts/head.md");

/// Number of columns with measurements, at the end of each line. Runs don't compare them.
const MEASURED: usize = 2;

/// Measurements by the row's name. `None` means that the row can't be measured.
pub(crate) type Measured = BTreeMap<&'static str, Option<Figures>>;

/// The path of the committed table.
pub(crate) fn committed() -> PathBuf {
    root().join("docs/hostile.md")
}

/// Formats the table. Rows without new measurements keep the committed ones.
pub(crate) fn with(rows: &[Arc<Row>], figures: &Measured) -> String {
    let known = std::fs::read_to_string(committed()).unwrap_or_default();
    let mut text = HEAD.to_owned();
    for row in rows {
        let begin = format!("| {} |", row.name);
        let line = known.lines().find(|line| line.starts_with(&begin));
        let cells = match figures.get(row.name) {
            Some(figures) => measured(figures.as_ref()),
            None => line.map_or_else(|| measured(None), last_cells),
        };
        // Writing to a string can't fail.
        let _ = writeln!(text, "{} {cells}", shown(row));
    }
    text
}

/// The columns with measurements.
fn last_cells(line: &str) -> String {
    let cells: Vec<&str> = line.trim_end_matches('|').split(" | ").collect();
    let from = cells.len().saturating_sub(MEASURED);
    format!("{} |", cells.get(from..).unwrap_or_default().join(" | ").trim_end())
}

/// Prints a row's measurements immediately, because a full run takes long.
pub(crate) fn show(row: &Row, figures: Option<&Figures>) {
    let _ = writeln!(std::io::stderr(), "{}: {}", row.name, measured(figures));
}

/// Compares the committed table with the results of this run.
pub(crate) fn compare(rows: &[Arc<Row>]) -> Result<()> {
    let path = committed();
    let text =
        std::fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let known: Vec<String> =
        text.lines().skip_while(|line| !line.starts_with("| ---")).skip(1).map(lasting).collect();
    let seen: Vec<String> = rows.iter().map(|row| shown(row)).collect();
    let differs = seen.iter().zip(&known).find(|(seen, known)| seen != known);
    ensure!(
        differs.is_none() && seen.len() == known.len() && text.starts_with(HEAD),
        "docs/hostile.md differs from what this run showed; write it with `cargo xtask hostile`\n  \
         {differs:?}"
    );
    Ok(())
}

/// The line without its measurements.
fn lasting(line: &str) -> String {
    let cells: Vec<&str> = line.trim_end_matches('|').split(" | ").collect();
    let kept = cells.len().saturating_sub(MEASURED);
    let mut text = cells.into_iter().take(kept).collect::<Vec<_>>().join(" | ");
    text.push_str(" |");
    text
}

/// The line of a row without its measurements.
fn shown(row: &Row) -> String {
    let result = match &row.expected {
        Expected::Fault(kind) => format!("fault `{kind}`"),
        Expected::Refused(words) => format!("refused: “… {} …”", words.join(" … ")),
        Expected::Harmless(says, _) | Expected::Own(says, _) => (*says).to_owned(),
        Expected::Either => "runs, or is refused".to_owned(),
    };
    format!("| {} | {} | {result} |", row.name, row.does)
}

fn measured(figures: Option<&Figures>) -> String {
    let Some(Figures { contained, ratio }) = figures else { return "– | – |".into() };
    format!("{} | {ratio:.2} |", time(*contained))
}

fn time(time: Duration) -> String {
    let micros = time.as_micros();
    match micros {
        0..10_000 => format!("{:.1} ms", time.as_secs_f64() * 1e3),
        10_000..1_000_000 => format!("{:.0} ms", time.as_secs_f64() * 1e3),
        _ => format!("{:.2} s", time.as_secs_f64()),
    }
}
