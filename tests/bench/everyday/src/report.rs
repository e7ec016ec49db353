//! Turns figures into the rows of two Markdown tables.

use std::fmt;

use anyhow::{Context, Result};

use crate::rows::{Entrant, Target};
use crate::throughput::{Figures, Outcome, median};

pub(crate) const RESULTS: &str =
    "| | Pumphouse | comparison | result | target |\n|---|---|---|---|---|";
pub(crate) const BACKLOGS: &str = "| 10,000 → 1,000,000 messages | host's CPU | broker's CPU | both | host's peak memory | target |\n|---|---|---|---|---|---|";
pub(crate) const DETAILS: &str = "| | messages per second | CPU | memory | concurrent requests | TLS connections |\n|---|---|---|---|---|---|";

/// The cells of a row, after its label.
pub(crate) type Cells = Vec<String>;

/// A row of a table.
pub(crate) struct Line {
    pub(crate) label: String,
    /// `None` if the measurement failed.
    cells: Option<Cells>,
}

impl Line {
    /// Prints the error, which is too long for a table.
    pub(crate) fn new(label: String, cells: Result<Cells>) -> Self {
        let cells = cells.inspect_err(|error| eprintln!("FAILED: {label}: {error:#}")).ok();
        Self { label, cells }
    }

    /// Removes the last cell of a result. The page is for users, and has no targets.
    pub(crate) fn without_target(mut self) -> Self {
        if let Some(cells) = &mut self.cells {
            cells.pop();
        }
        self
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.cells.is_none()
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

/// The cells for the table of results.
pub(crate) fn compare(
    outcomes: &[Outcome],
    ours: Entrant,
    theirs: Entrant,
    target: Target,
) -> Result<Cells> {
    let find = |entrant: Entrant| {
        let outcome = outcomes.iter().find(|(other, _)| *other == entrant);
        outcome.and_then(|it| it.1.as_ref()).with_context(|| format!("no figures of {entrant}"))
    };
    let possible_rate = ours.load.possible_rate();
    let (ours, theirs) = (find(ours)?, find(theirs)?);

    let rate = |figures: &Figures| figures.median(|round| round.per_second);
    let cpu = |figures: &Figures| figures.median(|round| round.cpu_millis);
    let rounds = ours.rounds.iter().zip(&theirs.rounds);
    let ratio = median(rounds.map(|(ours, theirs)| ours.per_second / theirs.per_second));
    let ratio = ratio.context("there were no rounds")?;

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

    let summary = |figures| format!("{:.0}/s, {:.2} ms CPU", rate(figures), cpu(figures));
    Ok(vec![summary(ours), summary(theirs), result, target])
}

/// A contestant's row in the table of details.
pub(crate) fn details((entrant, figures): &Outcome) -> Line {
    let cells = figures.as_ref().map(|figures| {
        let rates = || figures.rounds.iter().map(|round| round.per_second);
        let (min, max) = (rates().fold(f64::INFINITY, f64::min), rates().fold(0.0, f64::max));
        vec![
            format!("{:.0} ({min:.0}–{max:.0})", figures.median(|round| round.per_second)),
            format!("{:.2} ms", figures.median(|round| round.cpu_millis)),
            format!("{:.0} MiB", figures.median(|round| round.memory_mib)),
            format!("{}", figures.median(|round| round.max_open)),
            format!("{} for {} messages", figures.connections, figures.messages),
        ]
    });
    Line { label: entrant.to_string(), cells }
}
