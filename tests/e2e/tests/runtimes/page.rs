//! Reads and writes `docs/results/runtimes.md`. That page is also the list of known differences, so
//! the test compares its verdicts with the page.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use parking_lot::Mutex;
use pumphouse_e2e::root;

use crate::project::{Language, Project, Suite};
use crate::verdict::{Comparison, Verdict};

const INTRODUCTION: &str = "\
# Handlers and the real runtimes

Look up where a handler behaves differently from Node 22, CPython 3.14 or Go. Each case is a small
function that ran on both sides. We compared its result, and the effects that a server recorded.

A clear error is a build, a start or a call that fails. **Silently different** means that the message
was acknowledged, but the result or the effects differ. Some cases aim at weak spots that we knew, so the figures aren't
the share of ordinary code that works.

`cargo xtask runtimes --write` writes this page. [The cases](../../tests/runtimes/README.md) are in the repository.
";

const SECTIONS: [&str; 6] = [
    "JavaScript",
    "Python",
    "Go",
    "Popular packages from npm",
    "Popular packages from PyPI",
    "Reported faults with packages",
];

/// The longest text in a cell of the table, in characters.
const MAX_CELL_LENGTH: usize = 160;
/// How many equal characters a cell keeps before the first difference.
const CONTEXT_LENGTH: usize = 30;

/// Trials run concurrently, and each updates the page.
static PAGE: Mutex<()> = Mutex::new(());

struct Row {
    verdict: Verdict,
    /// The last two cells: what the real runtime did, and what the handler did.
    cells: String,
}

/// The rows by their section's title and their first cell.
type Rows = BTreeMap<(String, String), Row>;

fn path() -> PathBuf {
    root().join("docs/results/runtimes.md")
}

fn section_of(project: &Project) -> &'static str {
    match (project.suite, project.language) {
        (Suite::Cases, Language::JavaScript) => SECTIONS[0],
        (Suite::Cases, Language::Python) => SECTIONS[1],
        (Suite::Cases, Language::Go) => SECTIONS[2],
        (Suite::Npm, _) => SECTIONS[3],
        (Suite::Pypi, _) => SECTIONS[4],
        (Suite::Reported, _) => SECTIONS[5],
        (Suite::Transactions, _) => panic!("the page has no verdicts about transactions"),
    }
}

/// The text that comes before the case's name in a row's first cell, such as `ajv: `.
fn prefix_of(project: &Project) -> String {
    if project.suite == Suite::Cases { String::new() } else { format!("{}: ", project.name) }
}

fn key_of(project: &Project, case: &str) -> (String, String) {
    (section_of(project).to_owned(), prefix_of(project) + case)
}

fn belongs_to(project: &Project, (section, name): &(String, String)) -> bool {
    section == section_of(project) && name.starts_with(&prefix_of(project))
}

/// Describes each case whose verdict isn't the one on the page. Empty if there is none.
pub(crate) fn describe_changes(project: &Project, comparisons: &[Comparison]) -> String {
    let mut rows = {
        let _guard = PAGE.lock();
        read()
    };

    let mut changes = String::new();
    for comparison in comparisons {
        let (case, verdict) = (&comparison.case, comparison.verdict());
        let known = rows.remove(&key_of(project, case)).map(|row| row.verdict);
        if known == Some(verdict) {
            continue;
        }

        let known = known.map_or("not on the page", Verdict::text);
        let _ = writeln!(changes, "{case}: {} (before: {known})", verdict.text());
        for (side, text) in ["real:   ", "handler:"].into_iter().zip(comparison.differences()) {
            if !text.is_empty() {
                let _ = writeln!(changes, "  {side} {text}");
            }
        }
    }
    for (_, name) in rows.keys().filter(|key| belongs_to(project, key)) {
        let _ = writeln!(changes, "{name}: only the page has this case");
    }
    changes
}

/// Replaces the project's rows, and removes those of projects that no longer exist.
pub(crate) fn update(project: &Project, comparisons: &[Comparison]) {
    let _guard = PAGE.lock();
    let (mut rows, projects) = (read(), Project::list());
    rows.retain(|key, _| {
        !belongs_to(project, key) && projects.iter().any(|it| belongs_to(it, key))
    });

    for comparison in comparisons {
        let row = Row { verdict: comparison.verdict(), cells: cells(comparison.differences()) };
        rows.insert(key_of(project, &comparison.case), row);
    }
    fs::write(path(), render(&rows)).expect("a written page");
}

/// Shortens both texts to the part around their first difference.
fn cells([real, handler]: [String; 2]) -> String {
    let equal = real.chars().zip(handler.chars()).take_while(|(left, right)| left == right).count();
    let is_long = [&real, &handler].iter().any(|text| text.chars().count() > MAX_CELL_LENGTH);
    let skipped = if is_long { equal.saturating_sub(CONTEXT_LENGTH) } else { 0 };

    let cell = |text: &str| {
        if text.is_empty() {
            return String::new();
        }
        let part: String = text.chars().skip(skipped).take(MAX_CELL_LENGTH).collect();
        let start = if skipped > 0 { "…" } else { "" };
        let end = if text.chars().count() > skipped + MAX_CELL_LENGTH { "…" } else { "" };
        let part = part.replace('`', "'").replace('|', "\\|").replace(char::is_control, " ");
        format!("`{start}{}{end}`", part.trim())
    };
    format!("{} | {}", cell(&real), cell(&handler))
}

fn read() -> Rows {
    let (mut rows, mut section) = (Rows::new(), String::new());
    for line in fs::read_to_string(path()).unwrap_or_default().lines() {
        if let Some(title) = line.strip_prefix("## ") {
            title.clone_into(&mut section);
        } else if let Some((name, row)) = parse_row(line) {
            rows.insert((section.clone(), name.to_owned()), row);
        }
    }
    rows
}

fn parse_row(line: &str) -> Option<(&str, Row)> {
    let (name, rest) = line.strip_prefix("| ")?.strip_suffix(" |")?.split_once(" | ")?;
    let (verdict, cells) = rest.split_once(" | ")?;
    let verdict = Verdict::ALL.into_iter().find(|it| it.text() == verdict)?;
    Some((name, Row { verdict, cells: cells.to_owned() }))
}

fn render(rows: &Rows) -> String {
    let mut figures = "| | cases | same | clear error | silently different |\n".to_owned();
    figures += "|---|--:|--:|--:|--:|\n";
    let mut sections = String::new();

    for title in SECTIONS {
        let mut own = Vec::from_iter(rows.iter().filter(|((section, _), _)| section == title));
        own.sort_by_key(|(_, row)| row.verdict);

        let count = |verdict| own.iter().filter(|(_, row)| row.verdict == verdict).count();
        let counts = Verdict::ALL.map(|verdict| count(verdict).to_string()).join(" | ");
        let _ = writeln!(figures, "| {title} | {} | {counts} |", own.len());

        let _ = writeln!(sections, "\n## {title}\n");
        sections += "| case | verdict | real runtime | handler |\n|---|---|---|---|\n";
        for ((_, name), row) in own {
            let _ = writeln!(sections, "| {name} | {} | {} |", row.verdict.text(), row.cells);
        }
    }
    format!("{INTRODUCTION}\n{figures}{sections}")
}
