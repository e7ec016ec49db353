//! Measures the cost of a call while many run concurrently.

use std::sync::Arc;

use anyhow::Result;
use tokio::runtime::Handle;

use super::latency::{spawn_bare, spawn_product};
use super::{LoadedGuest, MAX_RATIO_TO_BARE, Runtimes};
use crate::measure::{CPU, RATE, Sample, Series, time_callers};
use crate::message;
use crate::options::Options;
use crate::report::{Line, Target};

const ROUNDS: usize = 30;
const CALLERS: usize = 64;
const CALLS: usize = 100;

pub(super) fn run(
    runtimes: &Runtimes,
    loaded: &Arc<LoadedGuest>,
    options: &Options,
) -> Result<Vec<Line>> {
    let guests = runtimes.guests.handle().clone();
    let rounds = options.scaled(ROUNDS);
    let measured = runtimes.io.spawn(measure(loaded.clone(), guests, rounds));
    let (bare, product) = runtimes.io.block_on(measured)??;
    let pair = (&product, &bare);
    Ok(vec![
        Line::versus(loaded.name("saturated, CPU per message"), "µs", pair, CPU)
            .target(Target::RatioAtMost(MAX_RATIO_TO_BARE)),
        Line::versus(loaded.name("saturated, messages"), "/s", pair, RATE),
    ])
}

async fn measure(
    loaded: Arc<LoadedGuest>,
    guests: Handle,
    rounds: usize,
) -> Result<(Series, Series)> {
    let (mut bare, mut product) = (Series::default(), Series::default());
    for _ in 0..rounds {
        bare.add(bare_round(&loaded, &guests).await?);
        product.add(product_round(&loaded).await?);
    }
    Ok((bare, product))
}

async fn bare_round(loaded: &Arc<LoadedGuest>, guests: &Handle) -> Result<Sample> {
    let callers = (0..CALLERS).map(|_| {
        let (loaded, guests) = (loaded.clone(), guests.clone());
        async move {
            let invocation = message::invocation();
            for _ in 0..CALLS {
                spawn_bare(&loaded, &guests, &invocation).await?;
            }
            anyhow::Ok(())
        }
    });
    time_callers(callers, CALLERS * CALLS).await
}

async fn product_round(loaded: &Arc<LoadedGuest>) -> Result<Sample> {
    let callers = (0..CALLERS).map(|_| {
        let loaded = loaded.clone();
        async move {
            let invocation = message::invocation();
            for _ in 0..CALLS {
                spawn_product(&loaded, &invocation).await?;
            }
            anyhow::Ok(())
        }
    });
    time_callers(callers, CALLERS * CALLS).await
}
