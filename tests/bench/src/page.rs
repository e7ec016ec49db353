//! Replaces one table in `docs/results/benchmarks.md`.

use std::fs;

use anyhow::{Context, Result};

use crate::report::Line;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/results/benchmarks.md");
const HEADER: &str = "| | Pumphouse | comparison | ratio |\n|---|---|---|---|\n";

/// Replaces the first table after the heading, and leaves the rest of the page as it is.
pub(crate) fn write_table(heading: &str, lines: &[Line]) -> Result<()> {
    let page = fs::read_to_string(PAGE).with_context(|| format!("can't read {PAGE}"))?;
    let page = replace_table(&page, heading, lines)
        .with_context(|| format!("{PAGE} has no table after {heading:?}"))?;
    fs::write(PAGE, page).with_context(|| format!("can't write {PAGE}"))
}

fn replace_table(page: &str, heading: &str, lines: &[Line]) -> Option<String> {
    let (before, section) = page.split_once(&format!("\n{heading}\n"))?;
    let (introduction, rows) = section.split_once(HEADER)?;

    let table: String = lines.iter().map(|line| line.markdown() + "\n").collect();
    let after: String = rows.split_inclusive('\n').skip_while(|row| row.starts_with('|')).collect();
    Some(format!("{before}\n{heading}\n{introduction}{HEADER}{table}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Target;
    use crate::{deploy, effects, store};

    #[test]
    fn each_group_replaces_the_table_in_its_section_without_targets() {
        let page = fs::read_to_string(PAGE).unwrap();
        let lines = [Line::single("x", "ms", 3.0).with_baseline(2.0).target(Target::AtMost(1.0))];
        let table = format!("{HEADER}| x | 3.00 ms | 2.00 ms | 1.50 |\n\n");

        for heading in [deploy::HEADING, effects::HEADING, store::HEADING] {
            let new = replace_table(&page, heading, &lines).unwrap();
            let (before, _) = new.split_once(&table).unwrap();
            assert_eq!(before.lines().rfind(|line| line.starts_with('#')), Some(heading));
        }
    }
}
