//! A short fuzzing run for the ordinary tests. It tries each fuzz target with its saved inputs (the
//! *corpus*), and then with mutations of them from fixed seeds.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_FUZZ_SECONDS` | time for each target's mutations; 3 by default |
//!
//! A failing input is saved in `target/tmp/fuzz/TARGET`. Add it to `fuzz/corpus/TARGET` to test it
//! in every run.
#![allow(
    missing_docs,
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "a test fails by panicking, and prints its progress"
)]

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use pumphouse_fuzzing::mutation::{Rng, mutate};
use pumphouse_fuzzing::{TARGETS, Target};

fn run(name: &str) {
    let target = TARGETS.iter().find(|target| target.name == name).unwrap();
    let corpus = read_corpus(target);
    for input in &corpus {
        run_input(target, input);
    }
    let (start, limit) = (Instant::now(), time_limit());
    let mut seeds = 0..;
    let tried = seeds.by_ref().take_while(|seed: &u64| {
        run_input(target, &mutate(&corpus, &mut Rng::new(*seed), target.max_len));
        start.elapsed() < limit
    });
    eprintln!("{name}: {} inputs of the corpus, {} mutations", corpus.len(), tried.count());
}

fn read_corpus(target: &Target) -> Vec<Vec<u8>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fuzz/corpus").join(target.name);
    let mut paths: Vec<PathBuf> = std::fs::read_dir(&folder)
        .unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    let corpus: Vec<_> = paths.iter().map(|path| std::fs::read(path).unwrap()).collect();
    assert!(!corpus.is_empty(), "{} is empty", folder.display());
    corpus
}

fn time_limit() -> Duration {
    let value = std::env::var("PUMPHOUSE_FUZZ_SECONDS").ok();
    Duration::from_secs(value.map_or(3, |text| text.parse().unwrap()))
}

fn run_input(target: &Target, input: &[u8]) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| (target.run)(input))) {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("fuzz").join(target.name);
        std::fs::create_dir_all(&folder).unwrap();
        let path = folder.join("failing");
        std::fs::write(&path, input).unwrap();
        eprintln!("saved the failing input in {}", path.display());
        resume_unwind(panic);
    }
}

macro_rules! targets {
    ($($name:ident)*) => { $( #[test] fn $name() { run(stringify!($name)); } )* };
}

targets! { config guest component artefact worker }
#[cfg(feature = "sqs")]
targets! { sqs }
#[cfg(feature = "pubsub")]
targets! { pubsub }
#[cfg(feature = "rocketmq")]
targets! { rocketmq }
#[cfg(feature = "rabbitmq")]
targets! { amqp_1_0 amqp_0_9_1 }

/// A change of the workers' protocol could make the saved inputs undecodable. The target `worker`
/// would then pass without checking anything.
#[test]
fn the_corpus_of_worker_has_valid_events() {
    for input in read_corpus(TARGETS.iter().find(|target| target.name == "worker").unwrap()) {
        assert!(pumphouse_sandbox::protocol::decode_event(&input).is_some(), "{input:?}");
    }
}
