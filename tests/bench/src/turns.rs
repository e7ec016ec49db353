//! Alternates between the two sides of a comparison: the host, and the consumer that it is compared
//! with. A *round* consists of one `Turn` for each side.

use std::fmt;

use anyhow::{Context, Result};

use crate::measure::{CPU, RATE, Sample, Series};
use crate::options::Options;
use crate::report::Row;

pub(crate) const ROUNDS: usize = 5;

/// Number of warm-up rounds. It must be even, because the order of the turns repeats every two
/// rounds.
const WARM_UP_ROUNDS: usize = 2;

/// One side's part of a round.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Turn(usize);

impl Turn {
    /// Whether this is the host's turn. The order alternates between rounds (A B, B A), so that
    /// neither side always runs first.
    pub(crate) fn is_host(self) -> bool {
        matches!(self.0 % 4, 1 | 2)
    }

    /// Whether the turn counts. The first rounds don't, because servers written in Java are still
    /// warming up then.
    pub(crate) fn is_measured(self) -> bool {
        self.0 >= WARM_UP_ROUNDS * 2
    }
}

impl fmt::Display for Turn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Returns the turns of all rounds, two per round. A quick run has no warm-up.
pub(crate) fn turns(options: &Options) -> impl Iterator<Item = Turn> + use<> {
    let first = options.choose(0, WARM_UP_ROUNDS);
    let end = WARM_UP_ROUNDS + options.scaled(ROUNDS);
    (first * 2..end * 2).map(Turn)
}

/// Runs all turns, and compares the sides' rates and processor times.
pub(crate) async fn take_turns(
    name: &str,
    options: &Options,
    run_turn: impl AsyncFn(Turn) -> Result<Sample>,
) -> Result<Vec<Row>> {
    let (mut ours, mut plain) = (Series::default(), Series::default());
    for turn in turns(options) {
        let sample = run_turn(turn).await.with_context(|| format!("{name}, turn {turn}"))?;
        if turn.is_measured() {
            let side = if turn.is_host() { &mut ours } else { &mut plain };
            side.add(sample);
        }
    }

    Ok(vec![
        Row::versus(format!("{name}: messages"), "/s", (&ours, &plain), RATE),
        Row::versus(format!("{name}: CPU"), "µs", (&ours, &plain), CPU),
    ])
}
