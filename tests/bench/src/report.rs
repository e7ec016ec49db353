//! Formats results as rows of Markdown tables.

use std::fmt;

use crate::measure::{Metric, Series};

#[derive(Debug)]
pub(crate) struct Row {
    /// The first cell.
    pub(crate) label: String,
    cells: Vec<String>,
}

impl Row {
    pub(crate) fn new(label: impl Into<String>, cells: impl Into<Vec<String>>) -> Self {
        Self { label: label.into(), cells: cells.into() }
    }

    /// Compares two results that were measured once.
    pub(crate) fn pair(label: &str, unit: &str, measured: f64, baseline: f64) -> Self {
        let ratio = format!("{:.2}", measured / baseline);
        Self::new(label, [figure(measured, unit), figure(baseline, unit), ratio])
    }

    /// Compares two sides that were measured in several rounds. Shows both medians, and their ratio
    /// with its range.
    pub(crate) fn versus(
        label: String,
        unit: &str,
        (series, baseline): (&Series, &Series),
        metric: Metric,
    ) -> Self {
        let (min, max) = series.ratio_range(baseline, metric);
        let ratio = format!("{:.2} ({min:.2}–{max:.2})", series.ratio(baseline, metric));
        let median = |side: &Series| figure(side.median(metric), unit);
        Self::new(label, [median(series), median(baseline), ratio])
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "| {} | {} |", self.label, self.cells.join(" | "))
    }
}

/// Rounds a number, and adds its unit, which may be empty.
pub(crate) fn figure(value: f64, unit: &str) -> String {
    let decimals: usize = match value {
        ..0.1 => 3,
        0.1..10.0 => 2,
        10.0..100.0 => 1,
        _ => 0,
    };
    format!("{value:.decimals$} {unit}").trim_end().to_owned()
}
