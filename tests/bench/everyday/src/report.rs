//! Turns the benchmark's measurements into Markdown tables.
//!
//! In the tables, *now* is the program under test. A *target* is the result that we aim for.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Context, Result};

use crate::rows::{Entrant, Target};
use crate::throughput::{Figures, Outcome, Round, median};

/// The target for the processor time of a kind of request, as a multiple of a plain POST's.
const MAX_REQUEST_COST: f64 = 1.15;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Table {
    Workers,
    Comparisons,
    Delays,
    NewHost,
    Backlogs,
    Details,
    BaselineThroughput,
    BaselineOthers,
    Targets,
}

impl Table {
    fn heading(self) -> &'static str {
        match self {
            Self::Workers => {
                "Pumphouse/worker | messages/s | result | CPU, ms | broker's CPU, ms | packets to broker | MiB"
            }
            Self::Comparisons => "| Pumphouse | comparison | result",
            Self::Delays => "from publishing to the handler's request | median | 99th percentile",
            Self::NewHost => "a new host | CPU | first served | all served",
            Self::Backlogs => {
                "10,000 → 1,000,000 messages | host's CPU | broker's CPU | both | host's peak memory"
            }
            Self::Details => {
                "| messages/s | CPU, ms | broker's CPU, ms | packets to broker | MiB | concurrent requests | connections"
            }
            Self::BaselineThroughput => {
                "now ÷ baseline | messages/s | CPU | broker's CPU | packets to broker | memory"
            }
            Self::BaselineOthers => "| now | baseline | now ÷ baseline",
            Self::Targets => "| target",
        }
    }

    /// Whether the rows for this table come with an extra last cell that says if the target was
    /// met.
    fn has_targets(self) -> bool {
        matches!(self, Self::Workers | Self::Comparisons | Self::Backlogs)
    }
}

#[derive(Default)]
pub(crate) struct Report {
    tables: BTreeMap<Table, Vec<Line>>,
}

impl Report {
    /// Adds a row. Its target goes to a separate table, because the published page shows no
    /// targets.
    pub(crate) fn add(&mut self, table: Table, label: &str, mut cells: Result<Cells>) {
        if table.has_targets()
            && let Ok(cells) = &mut cells
            && let Some(target) = cells.pop()
            && !target.is_empty()
        {
            self.add(Table::Targets, label, Ok(vec![target]));
        }
        self.tables.entry(table).or_default().push(Line::new(label.to_owned(), cells));
    }

    pub(crate) fn add_changes(&mut self, label: &str, changes: &[Change]) {
        for Change { name, now, baseline, ratio } in changes {
            let cells = vec![format!("{now:.1}"), format!("{baseline:.1}"), format!("{ratio:.2}")];
            self.add(Table::BaselineOthers, &format!("{label}: {name}"), Ok(cells));
        }
    }

    /// Adds each contestant's details, and its comparison with the baseline.
    pub(crate) fn add_contestants(&mut self, outcomes: &[Outcome]) {
        for &(entrant, _) in outcomes {
            let label = entrant.to_string();
            self.add(Table::Details, &label, find(outcomes, entrant).map(details));
            if let Some(baseline) = measured_baseline(outcomes, entrant) {
                self.add(Table::BaselineThroughput, &label, ratios(outcomes, entrant, baseline));
            }
        }
    }

    /// The rows for the published page. They exclude the details, the targets and the comparisons
    /// with the baseline.
    pub(crate) fn lines_for_page(&self) -> impl Iterator<Item = &Line> {
        self.tables.range(..Table::Details).flat_map(|(_, lines)| lines)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.tables.values().flatten().any(|line| line.cells.is_none())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (table, lines) in &self.tables {
            let heading = table.heading();
            writeln!(f, "\n| {heading} |\n|{}", "---|".repeat(heading.split('|').count()))?;
            lines.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        }
        Ok(())
    }
}

/// One figure, measured with the program under test and with the baseline.
pub(crate) struct Change {
    name: &'static str,
    now: f64,
    baseline: f64,
    ratio: f64,
}

impl Change {
    pub(crate) fn new(name: &'static str, now: f64, baseline: f64) -> Self {
        Self { name, now, baseline, ratio: now / baseline }
    }

    /// Compares the medians of a figure over all rounds. `None` if the baseline wasn't measured.
    pub(crate) fn of_rounds<T>(
        name: &'static str,
        now: &[T],
        baseline: &[T],
        figure: fn(&T) -> f64,
    ) -> Option<Self> {
        Some(Self {
            name,
            now: median(now.iter().map(figure))?,
            baseline: median(baseline.iter().map(figure))?,
            ratio: ratio(now, baseline, figure),
        })
    }
}

/// Divides our figure by theirs in each round, and returns the median of those ratios.
fn ratio<T>(ours: &[T], theirs: &[T], figure: fn(&T) -> f64) -> f64 {
    let ratios = ours.iter().zip(theirs).map(|(ours, theirs)| figure(ours) / figure(theirs));
    median(ratios).unwrap_or(f64::NAN)
}

/// The columns after the rate, each with its number of decimals.
const COSTS: [(fn(&Round) -> f64, usize); 4] = [
    (|round| round.cpu_millis, 2),
    (|round| round.broker_cpu_millis, 2),
    (|round| round.packets, 3),
    (|round| round.memory_mib, 0),
];

/// The cells of a row, after its label.
pub(crate) type Cells = Vec<String>;

/// A row of a table.
pub(crate) struct Line {
    pub(crate) label: String,
    /// `None` if the measurement failed.
    cells: Option<Cells>,
}

impl Line {
    /// If the measurement has failed, prints the error now, because it is too long for a table.
    pub(crate) fn new(label: String, cells: Result<Cells>) -> Self {
        let cells = cells.inspect_err(|error| eprintln!("FAILED: {label}: {error:#}")).ok();
        Self { label, cells }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cells = self.cells.as_ref().map_or("failed".to_owned(), |cells| cells.join(" | "));
        write!(f, "| {} | {cells} |", self.label)
    }
}

pub(crate) fn verdict(target: &str, is_met: bool) -> String {
    format!("{target}, {}", if is_met { "met" } else { "missed" })
}

fn find(outcomes: &[Outcome], entrant: Entrant) -> Result<&Figures> {
    let outcome = outcomes.iter().find(|(other, _)| *other == entrant);
    outcome.and_then(|it| it.1.as_ref()).with_context(|| format!("no figures of {entrant}"))
}

fn measured_baseline(outcomes: &[Outcome], entrant: Entrant) -> Option<Entrant> {
    entrant.baseline().filter(|baseline| outcomes.iter().any(|(other, _)| other == baseline))
}

/// The cells for [`Table::Workers`] if the other side is a worker, else for [`Table::Comparisons`].
pub(crate) fn compare(
    outcomes: &[Outcome],
    ours: Entrant,
    theirs: Entrant,
    target: Target,
) -> Result<Cells> {
    let is_worker = theirs.runner.is_worker();
    let possible_rate = ours.load.possible_rate();
    let (ours, theirs) = (find(outcomes, ours)?, find(outcomes, theirs)?);

    let rate = |figures: &Figures| figures.median(|round| round.per_second);
    let cpu = |figures: &Figures| figures.median(|round| round.cpu_millis);
    let ratio = ratio(&ours.rounds, &theirs.rounds, |round| round.per_second);

    let times = format!("{ratio:.2} ×");
    let (result, target) = match target {
        Target::None => (times, String::new()),
        Target::Ratio(min) => (times, verdict(&format!("{min} ×"), ratio >= min)),
        Target::RatioWithLessCpu(min) => {
            let is_met = ratio >= min && cpu(ours) < cpu(theirs);
            (times, verdict(&format!("{min} × with less CPU"), is_met))
        }
        Target::PercentOfPossible(min) => {
            let percent = 100.0 * rate(ours) / possible_rate;
            let result = format!("{percent:.1} % of the possible {possible_rate}/s");
            (result, verdict(&format!("{min} %"), percent >= min))
        }
    };

    if !is_worker {
        let summary = |figures| format!("{:.0}/s, {:.2} ms CPU", rate(figures), cpu(figures));
        return Ok(vec![summary(ours), summary(theirs), result, target]);
    }

    let mut cells = vec![format!("{:.0}/{:.0}", rate(ours), rate(theirs)), result];
    for (cost, decimals) in COSTS {
        cells.push(format!("{:.decimals$}/{:.decimals$}", ours.median(cost), theirs.median(cost)));
    }
    cells.push(target);
    Ok(cells)
}

/// The cells that compare the processor time of `ours` with that of a POST without a timeout. If
/// there is a baseline, the POST is the baseline's.
pub(crate) fn request_cost(outcomes: &[Outcome], ours: Entrant, plain: Entrant) -> Result<Cells> {
    let (plain, note) = match measured_baseline(outcomes, plain) {
        Some(baseline) => (baseline, " (baseline)"),
        None => (plain, ""),
    };
    let (ours, plain) = (find(outcomes, ours)?, find(outcomes, plain)?);
    let cpu = |round: &Round| round.cpu_millis;
    let ratio = ratio(&ours.rounds, &plain.rounds, cpu);
    Ok(vec![
        format!("{:.2} ms", ours.median(cpu)),
        format!("{:.2} ms{note}", plain.median(cpu)),
        format!("{ratio:.2} ×"),
        verdict(&format!("at most {MAX_REQUEST_COST} ×"), ratio <= MAX_REQUEST_COST),
    ])
}

fn ratios(outcomes: &[Outcome], now: Entrant, baseline: Entrant) -> Result<Cells> {
    let (now, baseline) = (&find(outcomes, now)?.rounds, &find(outcomes, baseline)?.rounds);
    let mut ratios = vec![ratio(now, baseline, |round| round.per_second)];
    ratios.extend(COSTS.map(|(cost, _)| ratio(now, baseline, cost)));
    Ok(ratios.iter().map(|ratio| format!("{ratio:.2}")).collect())
}

fn details(figures: &Figures) -> Cells {
    let rates = || figures.rounds.iter().map(|round| round.per_second);
    let (min, max) = (rates().fold(f64::INFINITY, f64::min), rates().fold(0.0, f64::max));
    let mut cells =
        vec![format!("{:.0} ({min:.0}–{max:.0})", figures.median(|round| round.per_second))];
    cells.extend(COSTS.map(|(cost, decimals)| format!("{:.decimals$}", figures.median(cost))));
    cells.push(figures.median(|round| round.max_open).to_string());
    cells.push(format!("{} for {} messages", figures.connections, figures.messages));
    cells
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::{FAST, JS_FETCH, Runner};

    fn outcome(runner: Runner, scale: f64) -> Outcome {
        let round = Round {
            per_second: 800.0 / scale,
            cpu_millis: scale,
            broker_cpu_millis: scale * scale,
            packets: 0.2,
            memory_mib: 100.0,
            max_open: 50.0,
        };
        let figures = Figures { rounds: vec![round], ..Figures::default() };
        (Entrant { runner, handler: JS_FETCH, load: FAST }, Some(figures))
    }

    #[test]
    fn pumphouse_is_compared_with_the_worker_and_with_the_baseline() {
        let outcomes = [
            outcome(Runner::Pumphouse, 1.0),
            outcome(Runner::Worker, 0.5),
            outcome(Runner::Baseline, 2.0),
        ];
        let mut report = Report::default();
        let cells = compare(&outcomes, outcomes[0].0, outcomes[1].0, Target::Ratio(1.0));
        report.add(Table::Workers, "job", cells);
        report.add_contestants(&outcomes);

        let text = report.to_string();
        for line in [
            "| job | 800/1600 | 0.50 × | 1.00/0.50 | 1.00/0.25 | 0.200/0.200 | 100/100 |",
            "| Pumphouse, JavaScript, `fetch`, 20 ms | 2.00 | 0.50 | 0.25 | 1.00 | 1.00 |",
            "| job | 1 ×, missed |",
        ] {
            assert!(text.lines().any(|it| it == line), "{text}");
        }
    }
}
