//! Writes the results as the tables in `docs/results/conformance.md`.

use std::collections::HashMap;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_conformance::{Configuration, Dispatch, Mark, Results};

use crate::embedded;

const HEAD: &str = include_str!("texts/head.md");
const CALLS: &str = include_str!("texts/calls.md");
const TAIL: &str = include_str!("texts/tail.md");
const COMMITS: &str = include_str!("texts/commits.md");

const OPERATIONS: [&str; 5] =
    ["delivery", "release", "acknowledgement", "rejection", "rejection whose publish fails"];

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/results/conformance.md");

/// Stands for a result that the run doesn't have.
const NOT_RUN: &str = "–";

/// Which of all trials a run has.
pub(crate) struct Coverage {
    /// The columns of this build, including those of brokers that didn't run.
    pub(crate) columns: Vec<Configuration>,
    pub(crate) has_all_features: bool,
}

/// The committed tables: their cells by the title of the row and the heading of the column.
#[derive(Default)]
pub(crate) struct Committed(HashMap<(String, String), String>);

impl Committed {
    pub(crate) fn read() -> Result<Self> {
        let page = read_page()?;
        let to_entry = |cell: Cell<'_>| ((cell.row.into(), cell.column.into()), cell.text.into());
        Ok(Self(cells(&page).into_iter().map(to_entry).collect()))
    }

    pub(crate) fn cell(&self, row: &str, configuration: Configuration) -> &str {
        self.text(row, configuration.name)
    }

    fn text(&self, row: &str, column: &str) -> &str {
        self.0.get(&(row.to_owned(), column.to_owned())).map_or(NOT_RUN, String::as_str)
    }
}

/// Writes the run's page. If all trials passed, also compares it with the committed page, or
/// replaces that if there is a `commit`.
pub(crate) fn write_and_compare(
    results: &Results,
    coverage: &Coverage,
    commit: Option<&str>,
) -> Result<()> {
    let page = render(results, &coverage.columns, &Committed::default());
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("../conformance.md");
    std::fs::write(&output, page).with_context(|| format!("writing {}", output.display()))?;
    if !results.has_passed() {
        return Ok(());
    }

    // Trials that didn't run keep their committed results.
    let fallback = Committed::read()?;
    let page = render(results, &coverage.columns, &fallback);
    if let Some(commit) = commit {
        let page = page + COMMITS + &commit_rows(results, &coverage.columns, commit, &fallback);
        return std::fs::write(PAGE, page).context("writing docs/results/conformance.md");
    }

    let committed = read_page()?;
    let committed = committed.split_once(COMMITS).map_or(&*committed, |(results, _)| results);
    if coverage.has_all_features {
        return compare(committed, &page);
    }
    for configuration in &coverage.columns {
        compare(&column(committed, configuration.name), &column(&page, configuration.name))?;
    }
    Ok(())
}

/// Names the commit of the working tree, and says if files other than results differ from it.
pub(crate) fn current_commit() -> Result<String> {
    let commit = git(&["rev-parse", "--short=8", "HEAD"])?;
    let changes = git(&["diff", "--name-only", "HEAD", "--", ":/", ":/!docs/results"])?;
    let note = if changes.is_empty() { "" } else { " with uncommitted changes" };
    Ok(format!("`{commit}`{note}"))
}

fn git(arguments: &[&str]) -> Result<String> {
    let output =
        Command::new("git").args(arguments).current_dir(env!("CARGO_MANIFEST_DIR")).output();
    let output = output.context("running git to find the commit for the table")?;
    ensure!(output.status.success(), "git failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

fn commit_rows(
    results: &Results,
    configurations: &[Configuration],
    commit: &str,
    fallback: &Committed,
) -> String {
    let cases = results.rows();
    let to_row = |&it: &Configuration| {
        let has_run =
            cases.iter().all(|case| results.mark(case, it, Dispatch::Sequential).is_some());
        let commit = if has_run { commit } else { fallback.text(it.name, "commit") };
        format!("| {} | {commit} |\n", it.name)
    };
    configurations.iter().map(to_row).collect()
}

fn read_page() -> Result<String> {
    std::fs::read_to_string(PAGE).context("reading docs/results/conformance.md")
}

/// `fallback` supplies the results that the run doesn't have.
fn render(results: &Results, configurations: &[Configuration], fallback: &Committed) -> String {
    let rules = rules_table(results, configurations, fallback);
    let calls = calls_table(results, configurations, fallback);
    [HEAD, &rules, CALLS, &calls, TAIL].concat()
}

fn rules_table(
    results: &Results,
    configurations: &[Configuration],
    fallback: &Committed,
) -> String {
    let mut table = row("rule | statement", configurations, |it| it.name.to_owned());
    table += &row("--- | ---", configurations, |_| ":-:".to_owned());
    for case in results.rows() {
        let exemption = case.exemption.map(|why| format!(" (° {why})")).unwrap_or_default();
        let start = format!("{} | {}{exemption}", case.title, case.statement);
        table += &row(&start, configurations, |it| {
            let mut fallbacks = fallback.cell(&case.title, it).split(' ');
            let symbols = Dispatch::BOTH.map(|dispatch| {
                let fallback = fallbacks.next().unwrap_or(NOT_RUN);
                results.mark(&case, it, dispatch).map(symbol).unwrap_or(fallback)
            });
            symbols.join(" ")
        });
    }
    table
}

fn symbol(mark: Mark) -> &'static str {
    match mark {
        Mark::Holds => "✓",
        Mark::NotApplicable => "✓°",
        Mark::Failed => "✗",
    }
}

fn calls_table(
    results: &Results,
    configurations: &[Configuration],
    fallback: &Committed,
) -> String {
    let mut table = row("operation", configurations, |it| it.name.to_owned());
    table += &row("---", configurations, |_| "---".to_owned());
    for operation in OPERATIONS {
        table += &row(operation, configurations, |it| {
            if embedded::CONFIGURATIONS.contains(&it) {
                return "none".to_owned();
            }
            results.calls(operation, it).unwrap_or_else(|| fallback.cell(operation, it).to_owned())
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

struct Cell<'a> {
    /// The first cell of its row.
    row: &'a str,
    /// The first cell of its column.
    column: &'a str,
    text: &'a str,
}

/// The cells of all tables of a page.
fn cells(page: &str) -> Vec<Cell<'_>> {
    let mut cells = Vec::new();
    let mut headings = None;
    for line in page.lines() {
        if !line.starts_with('|') {
            headings = None;
            continue;
        }

        let texts: Vec<&str> = line.trim_matches('|').split(" | ").map(str::trim).collect();
        let row = texts.first().copied().unwrap_or_default();
        let columns = headings.get_or_insert_with(|| texts.clone()).iter().copied();
        cells.extend(columns.zip(texts).map(|(column, text)| Cell { row, column, text }));
    }
    cells
}

/// The cells of one configuration, one on each line.
fn column(page: &str, configuration: &str) -> String {
    let cells = cells(page).into_iter().filter(|cell| cell.column == configuration);
    let lines = cells.map(|Cell { row, column, text }| format!("{row}, {column}: {text}"));
    Vec::from_iter(lines).join("\n")
}

fn compare(committed: &str, actual: &str) -> Result<()> {
    if committed == actual {
        return Ok(());
    }
    let difference = committed.lines().zip(actual.lines()).find(|(old, new)| old != new);
    let (committed, actual) = difference.unwrap_or(("other rows", "more or fewer rows"));
    bail!(
        "docs/results/conformance.md differs from this run's results; update it with `cargo xtask conformance`\n  committed: {committed}\n  this run:  {actual}"
    )
}
