//! Replaces single rows of the tables in `docs/results/benchmarks.md`.

use std::fs;

use anyhow::{Context, Result};

use crate::report::Line;
use crate::setup::repository;

const PAGE: &str = "docs/results/benchmarks.md";

pub(crate) fn write<'a>(lines: impl Iterator<Item = &'a Line>) -> Result<()> {
    let path = repository().join(PAGE);
    let mut page = fs::read_to_string(&path).with_context(|| format!("can't read {PAGE}"))?;
    for line in lines {
        page = replace_row(&page, line)?;
    }
    fs::write(path, page).with_context(|| format!("can't write {PAGE}"))
}

/// Finds the row by its first cell.
fn replace_row(page: &str, line: &Line) -> Result<String> {
    let (before, rest) = page
        .split_once(&format!("\n| {} |", line.label))
        .with_context(|| format!("{PAGE} has no row that starts with {:?}", line.label))?;
    let (_, after) = rest.split_once('\n').unwrap_or_default();
    Ok(format!("{before}\n{line}\n{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::ROWS;

    #[test]
    fn each_result_replaces_one_row_of_the_page() {
        let page = fs::read_to_string(repository().join(PAGE)).unwrap();

        for label in ROWS.iter().map(|row| row.label) {
            assert_eq!(page.matches(&format!("| {label} |")).count(), 1, "{label}");
            let line = Line::new(label.to_owned(), Ok(vec!["new".to_owned()]));
            let new = replace_row(&page, &line).unwrap();
            let changed = new.lines().zip(page.lines()).filter(|(new, old)| new != old);
            assert_eq!(Vec::from_iter(changed.map(|(new, _)| new)), [line.to_string()]);
        }
    }
}
