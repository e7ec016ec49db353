//! Writes the results as the tables in `docs/results/conformance.md`.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_conformance::{Configuration, Dispatch, Mark, Results};

use crate::embedded;

const HEAD: &str = include_str!("texts/head.md");
const CALLS: &str = include_str!("texts/calls.md");
const TAIL: &str = include_str!("texts/tail.md");

const OPERATIONS: [&str; 5] =
    ["delivery", "release", "acknowledgement", "rejection", "rejection whose publish fails"];

/// Writes the run's page. If all trials passed, also compares it with the committed page.
/// `is_complete` says whether all configurations were tested.
pub(crate) fn write_and_compare(
    results: &Results,
    tested: &[Configuration],
    is_complete: bool,
) -> Result<()> {
    let page =
        [HEAD, &rules_table(results, tested), CALLS, &calls_table(results, tested), TAIL].concat();
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../conformance.md");
    std::fs::write(&output, &page).with_context(|| format!("writing {}", output.display()))?;
    if !results.has_passed() {
        return Ok(());
    }

    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/results/conformance.md");
    if std::env::var_os("PUMPHOUSE_WRITE_CONFORMANCE").is_some_and(|value| value == "1") {
        ensure!(is_complete, "PUMPHOUSE_WRITE_CONFORMANCE needs a run of every configuration");
        std::fs::write(&path, &page).context("writing docs/results/conformance.md")?;
    }

    let committed =
        std::fs::read_to_string(&path).context("reading docs/results/conformance.md")?;
    if is_complete {
        return compare(&committed, &page);
    }
    for configuration in tested {
        compare(&column(&committed, configuration.name), &column(&page, configuration.name))?;
    }
    Ok(())
}

fn rules_table(results: &Results, configurations: &[Configuration]) -> String {
    let mut table = row("rule | statement", configurations, |it| it.name.to_owned());
    table += &row("--- | ---", configurations, |_| ":-:".to_owned());
    for case in results.rows() {
        table += &row(&format!("{} | {}", case.title, case.statement), configurations, |it| {
            Dispatch::BOTH.map(|dispatch| symbol(results.mark(&case, it, dispatch))).join(" ")
        });
    }
    table
}

fn symbol(mark: Option<Mark>) -> &'static str {
    match mark {
        Some(Mark::Holds) => "✓",
        Some(Mark::NotApplicable) => "✓°",
        Some(Mark::Failed) => "✗",
        None => "–",
    }
}

fn calls_table(results: &Results, configurations: &[Configuration]) -> String {
    let mut table = row("operation", configurations, |it| it.name.to_owned());
    table += &row("---", configurations, |_| "---".to_owned());
    for operation in OPERATIONS {
        table += &row(operation, configurations, |it| {
            if embedded::CONFIGURATIONS.contains(&it) {
                return "none".to_owned();
            }
            results.calls(operation, it).unwrap_or_else(|| "–".to_owned())
        });
    }
    table
}

fn row(
    start: &str,
    configurations: &[Configuration],
    cell: impl Fn(Configuration) -> String,
) -> String {
    let cells: Vec<String> = configurations.iter().copied().map(cell).collect();
    format!("| {start} | {} |\n", cells.join(" | "))
}

/// The cells of one configuration in all tables of a page, each with the first cell of its row.
fn column(page: &str, configuration: &str) -> String {
    let mut lines = Vec::new();
    let mut position = None;
    for line in page.lines() {
        let cells: Vec<&str> = line.trim_matches('|').split(" | ").map(str::trim).collect();
        if !line.starts_with('|') {
            position = None;
        } else if position.is_none() {
            position = cells.iter().position(|cell| *cell == configuration);
        }

        if let Some(title) = cells.first()
            && let Some(cell) = position.and_then(|position| cells.get(position))
        {
            lines.push(format!("{title}, {configuration}: {cell}"));
        }
    }
    lines.join("\n")
}

fn compare(committed: &str, actual: &str) -> Result<()> {
    if committed == actual {
        return Ok(());
    }
    let difference = committed.lines().zip(actual.lines()).find(|(old, new)| old != new);
    let (committed, actual) = difference.unwrap_or(("other rows", "more or fewer rows"));
    bail!(
        "docs/results/conformance.md differs from this run's results; update it with PUMPHOUSE_WRITE_CONFORMANCE=1\n  committed: {committed}\n  this run:  {actual}"
    )
}
