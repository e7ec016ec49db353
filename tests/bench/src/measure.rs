//! Measures wall time and processor time per message, and compares many rounds.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use pumphouse_contract::{Fault, Outcome};
use rustix::time::{ClockId, clock_gettime};

/// Longer than any round takes.
pub(crate) const ROUND_TIMEOUT: Duration = Duration::from_secs(120);

/// The mean cost of a message in one round, in microseconds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Sample {
    /// Wall time.
    pub(crate) wall: f64,
    /// Processor time of all threads of this process.
    pub(crate) cpu: f64,
}

#[derive(Debug)]
pub(crate) struct Stopwatch {
    start: Instant,
    cpu: Duration,
}

impl Stopwatch {
    pub(crate) fn start() -> Self {
        Self { cpu: processor_time(), start: Instant::now() }
    }

    pub(crate) fn stop(self, messages: usize) -> Sample {
        let (wall, cpu) = (self.start.elapsed(), processor_time().saturating_sub(self.cpu));
        Sample { wall: micros(wall, messages), cpu: micros(cpu, messages) }
    }
}

/// Runs each caller in a separate task, and measures until all have ended. `calls` is their total
/// number of calls.
pub(crate) async fn time_callers<F>(
    callers: impl Iterator<Item = F>,
    calls: usize,
) -> Result<Sample>
where
    F: Future<Output = Result<()>> + Send + 'static,
{
    let watch = Stopwatch::start();
    try_join_all(callers.map(tokio::spawn)).await?.into_iter().collect::<Result<()>>()?;
    Ok(watch.stop(calls))
}

/// Fails if the handler didn't acknowledge, because the measurement would be wrong.
pub(crate) fn ensure_ack(result: &Result<Outcome, Fault>) -> Result<()> {
    ensure!(matches!(result, Ok(Outcome::Ack)), "expected an acknowledgement, got {result:?}");
    Ok(())
}

/// Returns a percentile in microseconds. `rank` is between 0 and 1.
pub(crate) fn percentile(took: &mut [Duration], rank: f64) -> f64 {
    took.sort_unstable();
    let at = (took.len().saturating_sub(1) as f64 * rank) as usize;
    took.get(at).map_or(f64::NAN, |took| took.as_secs_f64() * 1e6)
}

/// The user and system time of this process.
fn processor_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}

fn micros(time: Duration, messages: usize) -> f64 {
    time.as_secs_f64() * 1e6 / messages.max(1) as f64
}

/// The samples of one side of a comparison. The sides take turns, so their samples with the same
/// index were measured one right after the other.
#[derive(Debug, Clone, Default)]
pub(crate) struct Series(Vec<Sample>);

/// Selects a value of a sample.
pub(crate) type Metric = fn(&Sample) -> f64;

pub(crate) const WALL: Metric = |sample| sample.wall;
pub(crate) const CPU: Metric = |sample| sample.cpu;
/// Messages per second.
pub(crate) const RATE: Metric = |sample| 1e6 / sample.wall;

impl Series {
    pub(crate) fn add(&mut self, sample: Sample) {
        self.0.push(sample);
    }

    pub(crate) fn median(&self, metric: Metric) -> f64 {
        median(self.0.iter().map(metric).collect())
    }

    /// The median of the ratios of paired samples. Load that slows both samples of a pair cancels
    /// out.
    pub(crate) fn ratio(&self, baseline: &Self, metric: Metric) -> f64 {
        median(self.ratios(baseline, metric))
    }

    /// The lowest and the highest ratio of paired samples.
    pub(crate) fn ratio_range(&self, baseline: &Self, metric: Metric) -> (f64, f64) {
        let ratios = self.ratios(baseline, metric).into_iter();
        (ratios.clone().fold(f64::NAN, f64::min), ratios.fold(f64::NAN, f64::max))
    }

    fn ratios(&self, baseline: &Self, metric: Metric) -> Vec<f64> {
        let pairs = self.0.iter().zip(&baseline.0);
        pairs.map(|(ours, theirs)| metric(ours) / metric(theirs)).collect()
    }
}

/// Returns the median, or NaN if there are no values. For an even number of values, it is the mean
/// of the two in the middle, so that neither side has an advantage.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    let at = |rank: usize| values.get(rank).copied().unwrap_or(f64::NAN);
    f64::midpoint(at(values.len().saturating_sub(1) / 2), at(values.len() / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(walls: &[f64]) -> Series {
        Series(walls.iter().map(|wall| Sample { wall: *wall, cpu: 1.0 }).collect())
    }

    #[test]
    fn load_that_slows_both_sides_does_not_change_their_ratio() {
        let (ours, theirs) = (series(&[2.0, 20.0, 3.0]), series(&[1.0, 10.0, 1.0]));
        assert!((ours.ratio(&theirs, WALL) - 2.0).abs() < 1e-9);
        assert_eq!(ours.ratio_range(&theirs, WALL), (2.0, 3.0));
        assert!((ours.median(RATE) - 1e6 / 3.0).abs() < 1e-6);
    }

    #[test]
    fn the_median_of_an_even_number_of_values_is_a_mean() {
        let (ours, theirs) = (series(&[1.0, 2.0, 4.0, 9.0]), series(&[1.0; 4]));
        assert!((ours.ratio(&theirs, WALL) - 3.0).abs() < 1e-9);
    }
}
