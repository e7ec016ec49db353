//! Measures hosts that have no `concurrency`, on a stub of SQS that is 10 ms away: how fast they are,
//! and how well they protect a service. `docs/results/benchmarks.md` describes the method.

mod commands;
mod protection;
mod speed;
mod spin;
mod stage;

use anyhow::{Result, ensure};

use crate::setup::Setup;

/// Prints a row of the results for each figure. `names` selects parts, and then rows within them.
pub(crate) fn run(names: &[String], is_quick: bool) -> Result<()> {
    let setup = Setup::new(is_quick)?;
    let all: [(&str, fn(&Setup, &[String]) -> Result<()>); _] = [
        ("speed", speed::measure),
        ("spin", spin::measure),
        ("protection", protection::measure),
        ("commands", commands::measure),
    ];
    let (part, rows) = names.split_first().unzip();
    ensure!(part.is_none_or(|part| all.iter().any(|it| it.0 == part)), "unknown part {part:?}");

    for (name, measure) in all {
        if part.is_none_or(|part| part == name) {
            measure(&setup, rows.unwrap_or_default())?;
        }
    }
    pumphouse_e2e::remove_binary_link();
    Ok(())
}

/// Whether a row's label contains one of the names, or there are none.
fn is_selected(label: &str, names: &[String]) -> bool {
    names.is_empty() || names.iter().any(|name| label.contains(name))
}
