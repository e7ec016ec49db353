//! Formats tables for the terminal.

/// A column heading and its alignment.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Column {
    /// Left-aligned, for text.
    Left(&'static str),
    /// Right-aligned, for numbers.
    Right(&'static str),
}

impl Column {
    fn heading(self) -> &'static str {
        match self {
            Self::Left(heading) | Self::Right(heading) => heading,
        }
    }
}

/// `format!` panics with a larger width. A longer cell is still shown completely.
const MAX_PADDED_WIDTH: usize = u16::MAX as usize;

/// Formats the headings and rows, one per line.
pub(crate) fn table(columns: &[Column], rows: &[Vec<String>]) -> String {
    let headings: Vec<String> = columns.iter().map(|one| one.heading().to_owned()).collect();
    let all: Vec<&Vec<String>> = std::iter::once(&headings).chain(rows).collect();
    let width = |index: usize| {
        let cells = all.iter().filter_map(|row| row.get(index));
        cells.map(|cell| cell.chars().count()).max().unwrap_or_default().min(MAX_PADDED_WIDTH)
    };

    let widths: Vec<usize> = (0..columns.len()).map(width).collect();
    let line = |row: &&Vec<String>| {
        let cells =
            row.iter().zip(columns).zip(&widths).map(|((cell, column), width)| match column {
                Column::Left(_) => format!("{cell:<width$}"),
                Column::Right(_) => format!("{cell:>width$}"),
            });
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    all.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_aligned_under_their_headings() {
        let rows = [vec!["acme".to_owned(), "12".to_owned(), String::new()]];
        let columns = [Column::Left("TENANT"), Column::Right("CALLS"), Column::Left("NOTES")];
        assert_eq!(table(&columns, &rows), "TENANT  CALLS  NOTES\nacme       12");
    }

    #[test]
    fn a_very_long_cell_is_shown() {
        let cell = "x".repeat(100_000);
        assert!(table(&[Column::Left("PROBLEM")], &[vec![cell.clone()]]).ends_with(&cell));
    }
}
