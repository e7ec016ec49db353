//! Runs the rule against simulated servers, with an endless backlog.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

const MAX: usize = 384;
const SEEDS: u64 = 2;

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Clone, Copy)]
struct Job {
    hosts: usize,
    /// The time of a request to the broker.
    broker: Duration,
    /// The server's delay when idle, at this second of the run.
    delay: fn(u64) -> Duration,
    varies: bool,
    /// Further requests wait in the server's queue.
    workers: usize,
    /// Whether that queue is the one for the host's processors.
    computes: bool,
    /// Further requests get `refusal` immediately.
    capacity: usize,
    refusal: Trouble,
    /// The share of requests that fail at any load, at this second of the run.
    errors: fn(u64) -> f64,
}

const JOB: Job = Job {
    hosts: 1,
    broker: ms(10),
    delay: |_| ms(20),
    varies: false,
    workers: 10_000,
    computes: false,
    capacity: usize::MAX,
    refusal: Trouble::Throttling,
    errors: |_| 0.0,
};

/// The figures from the tenth second on.
#[derive(Debug, Default)]
struct Figures {
    /// The rate, divided by that with the best fixed limit.
    efficiency: f64,
    /// The server's delay, divided by its delay when idle.
    slowdown: f64,
    failure_share: f64,
    highest_limit: usize,
    held_by: Option<HeldBy>,
}

enum Event {
    Start,
    Arrive { requested_at: Duration },
    Answer(Turn),
    Settle(Turn),
}

fn run(job: Job, seconds: u64, seed: u64) -> Figures {
    let mut random = StdRng::seed_from_u64(seed);
    let began = ms(1_800_000_000_000 + random.random_range(0..30_000));
    let mut hosts = Vec::from_iter((0..job.hosts).map(|_| (Rule::new(began), 0)));
    let mut free_at = BinaryHeap::from(vec![Reverse(began); job.workers]);
    let (mut open, mut figures) = (0, Figures::default());
    let (mut answers, mut failures, mut possible) = (0.0, 0.0, 0.0);

    // The hosts start a second apart. The number in a key keeps simultaneous events apart.
    let starts = (0..job.hosts).map(|it| ((began + ms(1_000) * it as u32, it), (it, Event::Start)));
    let (mut events, mut number) = (BTreeMap::from_iter(starts), job.hosts);

    while let Some(((now, _), (host, event))) = events.pop_first()
        && let second = (now - began).as_secs()
        && second < seconds
    {
        let mut schedule = |after: Duration, event: Event| {
            number += 1;
            events.insert((now + after, number), (host, event));
        };
        let (rule, taken) = &mut hosts[host];
        match event {
            Event::Start => {}
            Event::Arrive { requested_at } => {
                let mut turn = Turn { requested_at, has_backlog: true, ..Turn::default() };
                if open >= job.capacity {
                    turn.has_failed = true;
                    if job.refusal == Trouble::Throttling {
                        rule.record_throttling(requested_at, Duration::ZERO, now);
                    }
                } else if random.random_bool((job.errors)(second)) {
                    turn.has_failed = true;
                } else {
                    let spread = if job.varies { -random.random::<f64>().ln() } else { 1.0 };
                    let work = (job.delay)(second).mul_f64(spread);
                    let queued = free_at.pop().unwrap().0.saturating_sub(now);
                    free_at.push(Reverse(now + queued + work));
                    turn.waited = if job.computes { queued } else { Duration::ZERO };
                    turn.call = queued + work - turn.waited;
                    open += 1;
                }
                schedule(turn.waited + turn.call, Event::Answer(turn));
            }
            Event::Answer(turn) => {
                let took = turn.waited + turn.call;
                open -= usize::from(!turn.has_failed);
                *taken -= 1;
                if second >= 10 && turn.has_failed {
                    failures += 1.0;
                } else if second >= 10 {
                    answers += 1.0;
                    figures.slowdown += took.div_duration_f64((job.delay)(second));
                }
                schedule(job.broker, Event::Settle(Turn { duration: took + job.broker, ..turn }));
            }
            Event::Settle(turn) => rule.record(&turn, MAX, now),
        }

        figures.highest_limit = figures.highest_limit.max(rule.limit());
        while *taken < rule.limit() {
            *taken += 1;
            let delay = job.broker.mul_f64(random.random_range(0.8..1.2));
            schedule(delay, Event::Arrive { requested_at: now });
        }
    }

    for delay in (10..seconds).map(job.delay) {
        let of_hosts = (MAX * job.hosts) as f64 / (delay + job.broker).as_secs_f64();
        possible += of_hosts.min(job.workers.min(job.capacity) as f64 / delay.as_secs_f64());
    }
    Figures {
        efficiency: answers / possible,
        slowdown: figures.slowdown / answers,
        failure_share: failures / (answers + failures),
        held_by: hosts[0].0.found().held_by,
        ..figures
    }
}

#[track_caller]
fn check(job: Job, seconds: u64, is_right: impl Fn(&Figures) -> bool) {
    for seed in 0..SEEDS {
        let figures = run(job, seconds, seed);
        assert!(is_right(&figures), "seed {seed}: {figures:?}");
    }
}

#[test]
fn c_22_a_handler_that_waits_reaches_the_highest_limit() {
    let slow = Job { delay: |_| ms(500), ..JOB };
    for (job, seconds) in [(JOB, 12), (slow, 40), (Job { varies: true, ..JOB }, 12)] {
        check(job, seconds, |it| it.efficiency > 0.85 && it.highest_limit == MAX);
    }
    check(slow, 20, |it| it.held_by == Some(HeldBy::Limit));
}

#[test]
fn c_22_a_handler_that_only_computes_stays_at_the_start() {
    let job = Job { computes: true, workers: 2, ..JOB };
    check(job, 70, |it| it.highest_limit == START && it.held_by == Some(HeldBy::Processors));
}

#[test]
fn c_22_short_calls_fill_the_processors_in_spite_of_a_distant_broker() {
    let job = Job { computes: true, workers: 2, delay: |_| ms(1), broker: ms(40), ..JOB };
    check(job, 40, |it| it.efficiency > 0.9);
}

#[test]
fn c_22_a_server_with_a_queue_is_kept_busy_without_doubling_its_delay() {
    let delays: [fn(u64) -> Duration; 3] = [
        |_| ms(100),
        |second| ms(if second < 25 { 40 } else { 200 }),
        |second| ms(if second < 25 { 200 } else { 40 }),
    ];
    for (hosts, workers) in [(1, 20), (3, 100)] {
        for delay in delays {
            for (varies, broker) in [(false, ms(10)), (true, ms(10)), (false, ms(200))] {
                let job = Job { hosts, workers, delay, varies, broker, ..JOB };
                check(job, 45, |it| it.slowdown < 2.0 && it.efficiency > 0.6);
            }
        }
    }
}

#[test]
fn c_22_a_server_that_refuses_has_to_do_so_rarely() {
    let delays: [fn(u64) -> Duration; 2] = [|_| ms(50), |_| ms(150)];
    for (hosts, capacity) in [(1, 50), (3, 150)] {
        // A few other failures are tolerated, because they needn't come from the load.
        for (refusal, max_share) in [(Trouble::Throttling, 0.02), (Trouble::Failure, 0.04)] {
            for (delay, varies) in delays.into_iter().flat_map(|it| [(it, false), (it, true)]) {
                let job = Job { hosts, capacity, refusal, delay, varies, ..JOB };
                check(job, 45, |it| it.failure_share < max_share && it.efficiency > 0.5);
            }
        }
    }
}

#[test]
fn c_22_errors_that_the_load_does_not_cause_leave_the_limit_high() {
    check(Job { delay: |_| ms(200), errors: |_| 0.03, ..JOB }, 40, |it| it.efficiency > 0.8);
}

#[test]
fn c_22_an_outage_lowers_the_limit_to_the_start() {
    let errors = |second| if second < 9 { 0.0 } else { 1.0 };
    let job = Job { delay: |_| ms(200), errors, ..JOB };
    let held_by = Some(HeldBy::Trouble(Trouble::Failure));
    check(job, 12, |it| it.highest_limit == MAX && it.held_by == held_by);
}
