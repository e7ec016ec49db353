//! Reads and changes the tables in `docs/results/benchmarks.md`.

use std::fs;

use anyhow::{Context, Result};

use crate::report::Row;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/results/benchmarks.md");

/// The first two lines of the table after this heading.
pub(crate) fn table_header(heading: &str) -> Result<String> {
    let page = read()?;
    let (_, section, _) = split(&page, heading)?;
    let lines = section.lines().filter(|line| line.starts_with('|'));
    Ok(Vec::from_iter(lines.take(2)).join("\n"))
}

/// Returns the page with these rows in place of those that have the same labels.
pub(crate) fn with_rows(heading: &str, rows: &[Row]) -> Result<String> {
    let mut page = read()?;
    for row in rows {
        page = replace_row(&page, heading, row)?;
    }
    Ok(page)
}

pub(crate) fn write(page: &str) -> Result<()> {
    fs::write(PAGE, page).with_context(|| format!("can't write {PAGE}"))
}

fn read() -> Result<String> {
    fs::read_to_string(PAGE).with_context(|| format!("can't read {PAGE}"))
}

fn replace_row(page: &str, heading: &str, row: &Row) -> Result<String> {
    let (before, section, after) = split(page, heading)?;
    let start = format!("| {} |", row.label);
    let old = section.lines().find(|line| line.starts_with(&start));
    let old = old.with_context(|| format!("{PAGE} has no row {start:?} under {heading:?}"))?;
    Ok(format!("{before}{}{after}", section.replacen(old, &row.to_string(), 1)))
}

/// Returns the text before a section, the section, and the text after it.
fn split<'a>(page: &'a str, heading: &str) -> Result<(&'a str, &'a str, &'a str)> {
    let start = page.find(&format!("### {heading}\n"));
    let start = start.with_context(|| format!("{PAGE} has no heading {heading:?}"))?;
    let (before, rest) = page.split_at(start);
    let (section, after) = rest.split_at(rest.find("\n#").unwrap_or(rest.len()));
    Ok((before, section, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_replaced_only_in_its_section() {
        let page = "### A\n| x | 1 |\n### B\n| xy | 2 |\n| x | 3 |\n### C\n| z | 4 |\n";
        let replace = |label: &str| replace_row(page, "B", &Row::new(label, ["new".to_owned()]));

        assert_eq!(replace("x").unwrap(), page.replace('3', "new"));
        assert!(replace("z").is_err());
    }
}
