//! Prints a line for each result, with its baseline and its target.

use std::fmt;

use serde_json::{Value, json};

use crate::machine::{self, Machine};
use crate::measure::{Metric, Series, WALL};

/// Tolerance for targets that say "about".
const TOLERANCE: f64 = 1.1;

/// The target of a result.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Target {
    /// Maximum ratio to the baseline.
    RatioAtMost(f64),
    RatioAtLeast(f64),
    /// Minimum of the result itself.
    AtLeast(f64),
    AtMost(f64),
    /// Expected difference from the baseline. It may be exceeded by a tenth.
    OverheadAbout(f64),
    /// Maximum difference from the baseline.
    OverheadAtMost(f64),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Line {
    name: String,
    unit: &'static str,
    measured: f64,
    baseline: Option<f64>,
    ratio: Option<f64>,
    interval: Option<(f64, f64)>,
    difference: Option<f64>,
    target: Option<Target>,
}

impl Line {
    /// The median of a series, without a baseline.
    pub(crate) fn median(
        name: impl Into<String>,
        unit: &'static str,
        series: &Series,
        metric: Metric,
    ) -> Self {
        Self {
            name: name.into(),
            unit,
            measured: series.median(metric),
            baseline: None,
            ratio: None,
            interval: None,
            difference: None,
            target: None,
        }
    }

    /// A count divided by the number of messages.
    pub(crate) fn per_message(name: impl Into<String>, count: usize, messages: usize) -> Self {
        let measured = count as f64 / messages as f64;
        Self { measured, ..Self::median(name, "", &Series::default(), WALL) }
    }

    /// A result that was measured once.
    pub(crate) fn single(name: impl Into<String>, unit: &'static str, measured: f64) -> Self {
        Self { measured, ..Self::median(name, unit, &Series::default(), WALL) }
    }

    /// Adds a baseline that was measured once.
    pub(crate) fn with_baseline(self, baseline: f64) -> Self {
        Self {
            baseline: Some(baseline),
            ratio: Some(self.measured / baseline),
            difference: Some(self.measured - baseline),
            ..self
        }
    }

    /// A result with its baseline.
    pub(crate) fn versus(
        name: impl Into<String>,
        unit: &'static str,
        (series, baseline): (&Series, &Series),
        metric: Metric,
    ) -> Self {
        Self {
            baseline: Some(baseline.median(metric)),
            ratio: Some(series.ratio(baseline, metric)),
            interval: Some(series.interval(baseline, metric)),
            difference: Some(series.difference(baseline, metric)),
            ..Self::median(name, unit, series, metric)
        }
    }

    pub(crate) fn target(self, target: Target) -> Self {
        Self { target: Some(target), ..self }
    }

    /// Whether the target is met, or `None` if there is no target.
    fn met(&self) -> Option<bool> {
        Some(match self.target? {
            Target::RatioAtMost(max) => self.ratio.is_some_and(|ratio| ratio <= max),
            Target::RatioAtLeast(min) => self.ratio.is_some_and(|ratio| ratio >= min),
            Target::AtLeast(min) => self.measured >= min,
            Target::AtMost(max) => self.measured <= max,
            Target::OverheadAbout(max) => {
                self.difference.is_some_and(|difference| difference <= max * TOLERANCE)
            }
            Target::OverheadAtMost(max) => {
                self.difference.is_some_and(|difference| difference <= max)
            }
        })
    }

    fn target_text(&self) -> String {
        match self.target {
            None => String::new(),
            Some(Target::RatioAtMost(max)) => format!("≤ {max} ×"),
            Some(Target::RatioAtLeast(min)) => format!("≥ {min} ×"),
            Some(Target::AtLeast(min)) => format!("≥ {min} {}", self.unit),
            Some(Target::AtMost(max)) => format!("≤ {max} {}", self.unit),
            Some(Target::OverheadAtMost(max)) => {
                let difference = self.difference.unwrap_or(f64::NAN);
                format!("≤ {max} {} over, is {difference:.0}", self.unit)
            }
            Some(Target::OverheadAbout(max)) => {
                let difference = self.difference.unwrap_or(f64::NAN);
                format!("about {max} {} over, is {difference:.1}", self.unit)
            }
        }
    }

    fn ratio_text(&self) -> String {
        let ratio = self.ratio.map(|ratio| format!("{ratio:.2}"));
        let interval = self.interval.map(|(low, high)| format!(" ({low:.2}–{high:.2})"));
        ratio.into_iter().chain(interval).collect()
    }

    pub(crate) fn heading() -> String {
        row("name", "measured", "baseline", "ratio (95 %)", "target", "met?")
    }

    /// A row of a table in `docs/results/benchmarks.md`. That page is for users, and has no targets.
    pub(crate) fn markdown(&self) -> String {
        let measured = self.with_unit(self.measured);
        let baseline = self.baseline.map(|value| self.with_unit(value)).unwrap_or_default();
        format!("| {} | {measured} | {baseline} | {} |", self.name, self.ratio_text())
    }

    fn with_unit(&self, value: f64) -> String {
        format!("{} {}", format_number(value), self.unit).trim_end().to_owned()
    }

    fn json(&self) -> Value {
        json!({
            "name": self.name,
            "unit": self.unit,
            "measured": self.measured,
            "baseline": self.baseline,
            "ratio": self.ratio,
            "interval": self.interval,
            "over": self.difference,
            "target": self.target.map(|_| self.target_text()),
            "met": self.met(),
        })
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let met = self.met().map_or("", |met| if met { "yes" } else { "NO" });
        f.write_str(&row(
            &self.name,
            &self.with_unit(self.measured),
            &self.baseline.map(|value| self.with_unit(value)).unwrap_or_default(),
            &self.ratio_text(),
            &self.target_text(),
            met,
        ))
    }
}

fn format_number(value: f64) -> String {
    match value {
        0.0 | 100.0.. => format!("{value:.0}"),
        ..0.1 => format!("{value:.3}"),
        _ => format!("{value:.2}"),
    }
}

fn row(name: &str, measured: &str, baseline: &str, ratio: &str, target: &str, met: &str) -> String {
    format!("{name:<56} | {measured:>12} | {baseline:>12} | {ratio:<16} | {target:<28} | {met}")
}

/// The results of a run.
#[derive(Debug)]
pub(crate) struct Report {
    machine: Machine,
    lines: Vec<Line>,
    load_after: String,
}

impl Report {
    pub(crate) fn new(machine: Machine) -> Self {
        Self { machine, lines: Vec::new(), load_after: String::new() }
    }

    pub(crate) fn machine(&self) -> &Machine {
        &self.machine
    }

    pub(crate) fn add(&mut self, line: Line) {
        self.lines.push(line);
    }

    pub(crate) fn end(&mut self) {
        self.load_after = machine::load();
    }

    /// Whether any target is missed.
    pub(crate) fn has_missed_target(&self) -> bool {
        self.lines.iter().any(|line| line.met() == Some(false))
    }

    pub(crate) fn summary(&self) -> String {
        let met = |met| self.lines.iter().filter(|line| line.met() == Some(met)).count();
        let (met, missed) = (met(true), met(false));
        format!("{met} targets met, {missed} missed; load after {}", self.load_after)
    }

    pub(crate) fn json(&self) -> Value {
        json!({
            "machine": self.machine.json(),
            "load_after": self.load_after,
            "lines": self.lines.iter().map(Line::json).collect::<Vec<_>>(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::Sample;

    fn line(ours: f64, theirs: f64, target: Target) -> Line {
        let series = |wall| {
            let mut series = Series::default();
            series.add(Sample { wall, cpu: wall });
            series
        };
        Line::versus("x", "µs", (&series(ours), &series(theirs)), WALL).target(target)
    }

    #[test]
    fn each_kind_of_target_is_checked() {
        assert_eq!(line(5.0, 4.0, Target::RatioAtMost(1.25)).met(), Some(true));
        assert_eq!(line(5.1, 4.0, Target::RatioAtMost(1.25)).met(), Some(false));
        assert_eq!(line(5.0, 4.0, Target::RatioAtLeast(1.3)).met(), Some(false));
        assert_eq!(line(5.0, 4.0, Target::AtLeast(5.0)).met(), Some(true));
        assert_eq!(line(5.0, 4.0, Target::AtMost(4.0)).met(), Some(false));
        assert_eq!(line(15.0, 1.0, Target::OverheadAbout(13.0)).met(), Some(true));
        assert_eq!(line(16.0, 1.0, Target::OverheadAbout(13.0)).met(), Some(false));
        let value = Line::single("x", "µs", 5.0).with_baseline(4.0);
        assert_eq!(value.clone().target(Target::OverheadAtMost(1.0)).met(), Some(true));
        assert_eq!(value.target(Target::RatioAtMost(1.2)).met(), Some(false));
    }

    #[test]
    fn one_missed_target_fails_the_run() {
        let mut report = Report::new(Machine::now());
        report.add(line(1.0, 1.0, Target::RatioAtMost(1.0)));
        assert!(!report.has_missed_target());
        report.add(line(2.0, 1.0, Target::RatioAtMost(1.0)));
        assert!(report.has_missed_target());
        assert_eq!(report.json()["lines"][1]["met"], false);
    }
}
