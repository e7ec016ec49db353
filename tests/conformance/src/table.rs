//! Compares a run's results with the tables in `docs/results/conformance.md`, or writes them there.
//!
//! Several test programs share that page. Each owns the columns of its configurations, and leaves
//! the others as they are.

use std::collections::HashMap;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result, bail, ensure};

use crate::{Configuration, Dispatch, Mark, Results, Suite, cases};

const HEAD: &str = include_str!("texts/head.md");
const CALLS: &str = include_str!("texts/calls.md");
const TAIL: &str = include_str!("texts/tail.md");
const COMMITS: &str = include_str!("texts/commits.md");

const OPERATIONS: [&str; 5] =
    ["delivery", "release", "acknowledgement", "rejection", "rejection whose publish fails"];

const SEED_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-seed");
const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/results/conformance.md");

/// Stands for a result that the run doesn't have.
const NOT_RUN: &str = "–";

/// The prefix of the names of the embedded broker's configurations. They are the last columns.
const EMBEDDED: &str = "embedded";

/// Whether the tests of this group should run. By default, all groups run. `PUMPHOUSE_TEST_GROUPS`
/// limits them to a list, such as `quick,sqs`.
#[must_use]
pub fn is_selected(group: &str) -> bool {
    let groups = std::env::var("PUMPHOUSE_TEST_GROUPS").ok();
    groups.is_none_or(|groups| groups.split(',').any(|name| name.trim() == group))
}

/// Runs the suite for brokers of this repository. A run without a filter fails if its results differ
/// from the page. Each element of `brokers` has the configurations of one broker.
///
/// | variable | effect |
/// |---|---|
/// | `PUMPHOUSE_SAMPLE=1` | runs each case on each broker, but in one dispatch mode, and not on all configurations; the embedded broker runs all its trials |
/// | `PUMPHOUSE_WRITE_CONFORMANCE=1` | writes the page; trials that didn't run keep their results |
///
/// The number in `tests/conformance/sample-seed` selects the sample. Increase it by one with each
/// issue that you work on, so that all trials get their turn over time.
///
/// # Errors
/// The suite can't run, or the page differs from its results.
pub fn run_with_table(mut suite: Suite, brokers: &[&'static [Configuration]]) -> Result<ExitCode> {
    let (is_sample, is_writing) =
        (is_set("PUMPHOUSE_SAMPLE"), is_set("PUMPHOUSE_WRITE_CONFORMANCE"));
    ensure!(!(is_writing && is_sample), "a sample can't write the table; unset PUMPHOUSE_SAMPLE");
    if is_sample {
        let (committed, brokers) = (Committed::read()?, brokers.to_vec());
        suite.sample(read_seed()?, move |case, it| sample_group(&committed, &brokers, case, it));
    }
    // Reads the commit before the run, because `HEAD` may move during a long one.
    let commit = is_writing.then(current_commit).transpose()?;

    let results = suite.run()?;
    if results.has_passed() && (is_writing || !results.is_filtered()) {
        write_or_compare(&results, &brokers.concat(), commit.as_deref())?;
    }
    Ok(results.exit_code())
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| value == "1")
}

fn read_seed() -> Result<usize> {
    let text =
        std::fs::read_to_string(SEED_FILE).with_context(|| format!("reading {SEED_FILE}"))?;
    text.trim().parse().with_context(|| format!("{SEED_FILE} must contain a number"))
}

/// Returns the name of a configuration's group for one case. A sample runs only one member of each
/// group. Returns `None` for the embedded broker, so that all its trials run.
///
/// Configurations are in the same group if they have the same broker and the same result in the
/// committed table. If the broker alone decided, a rule about order might be tested only on an
/// unordered queue.
fn sample_group(
    committed: &Committed,
    brokers: &[&[Configuration]],
    case: &str,
    configuration: Configuration,
) -> Option<String> {
    if configuration.name.starts_with(EMBEDDED) {
        return None;
    }
    let first = brokers.iter().find(|broker| broker.contains(&configuration))?.first()?;
    Some(format!("{} {}", first.name, committed.text(case, configuration.name)))
}

/// The committed tables.
struct Committed {
    /// The names of the configurations.
    columns: Vec<String>,
    /// The text of each cell, by the title of its row and the heading of its column.
    cells: HashMap<(String, String), String>,
}

impl Committed {
    fn read() -> Result<Self> {
        let page = read_page()?;
        let cells = cells(&page);
        // The first two columns have the rule and its statement.
        let headings = cells.iter().filter(|cell| cell.row == "rule").skip(2);
        let to_entry = |cell: &Cell<'_>| ((cell.row.into(), cell.column.into()), cell.text.into());
        Ok(Self {
            columns: headings.map(|cell| cell.text.to_owned()).collect(),
            cells: cells.iter().map(to_entry).collect(),
        })
    }

    fn text(&self, row: &str, column: &str) -> &str {
        self.cells.get(&(row.to_owned(), column.to_owned())).map_or(NOT_RUN, String::as_str)
    }
}

/// If `commit` is given, writes the results to the page, and names that commit there. Otherwise
/// compares the results with the page.
fn write_or_compare(results: &Results, own: &[Configuration], commit: Option<&str>) -> Result<()> {
    // Trials that didn't run keep their committed results.
    let fallback = Committed::read()?;
    let mut columns = Vec::from_iter(fallback.columns.iter().map(String::as_str));
    columns.extend(
        own.iter().map(|it| it.name).filter(|name| !fallback.columns.iter().any(|it| it == name)),
    );
    columns.sort_by_key(|name| name.starts_with(EMBEDDED));

    let page = render(results, &columns, &fallback);
    if let Some(commit) = commit {
        let page = page + COMMITS + &commit_rows(results, &columns, commit, &fallback);
        return std::fs::write(PAGE, page).context("writing docs/results/conformance.md");
    }

    let committed = read_page()?;
    compare(committed.split_once(COMMITS).map_or(&*committed, |(results, _)| results), &page)
}

/// Names the commit of the working tree, and says if files other than results differ from it.
fn current_commit() -> Result<String> {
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
    configurations: &[&str],
    commit: &str,
    fallback: &Committed,
) -> String {
    let cases = cases::all();
    let to_row = |it: &&str| {
        let has_run = cases
            .iter()
            .all(|case| results.mark(&case.title(), it, Dispatch::Sequential).is_some());
        let commit = if has_run { commit } else { fallback.text(it, "commit") };
        format!("| {it} | {commit} |\n")
    };
    configurations.iter().map(to_row).collect()
}

fn read_page() -> Result<String> {
    std::fs::read_to_string(PAGE).context("reading docs/results/conformance.md")
}

/// Renders the page. `fallback` supplies the results of the trials that didn't run.
fn render(results: &Results, configurations: &[&str], fallback: &Committed) -> String {
    let rules = rules_table(results, configurations, fallback);
    let calls = calls_table(results, configurations, fallback);
    [HEAD, &rules, CALLS, &calls, TAIL].concat()
}

fn rules_table(results: &Results, configurations: &[&str], fallback: &Committed) -> String {
    let mut table = row("rule | statement", configurations, str::to_owned);
    table += &row("--- | ---", configurations, |_| ":-:".to_owned());
    for case in cases::all() {
        let title = case.title();
        let exemption = case.exemption.map(|why| format!(" (° {why})")).unwrap_or_default();
        let start = format!("{title} | {}{exemption}", case.statement);
        table += &row(&start, configurations, |it| {
            let mut fallbacks = fallback.text(&title, it).split(' ');
            let symbols = Dispatch::BOTH.map(|dispatch| {
                let fallback = fallbacks.next().unwrap_or(NOT_RUN);
                results.mark(&title, it, dispatch).map(symbol).unwrap_or(fallback)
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

fn calls_table(results: &Results, configurations: &[&str], fallback: &Committed) -> String {
    let mut table = row("operation", configurations, str::to_owned);
    table += &row("---", configurations, |_| "---".to_owned());
    for operation in OPERATIONS {
        table += &row(operation, configurations, |it| {
            if it.starts_with(EMBEDDED) {
                return "none".to_owned();
            }
            results.calls(operation, it).unwrap_or_else(|| fallback.text(operation, it).to_owned())
        });
    }
    table
}

fn row(start: &str, configurations: &[&str], cell: impl Fn(&str) -> String) -> String {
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
