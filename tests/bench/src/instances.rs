//! Compares the time of a call in a new instance of the component with the time in a reused one,
//! for the same handler in several languages.

use std::path::Path;

use anyhow::Result;
use pumphouse_contract::ports::Handler;
use pumphouse_sandbox::{HandlerSpec, InstancePolicy, LoadedHandler, Sandbox};

use crate::measure::{Sample, Series, Stopwatch, WALL, ensure_ack};
use crate::options::Options;
use crate::report::{Row, figure};
use crate::turns::ROUNDS;
use crate::{host, message, runtime};

const CALLS: usize = 100;

/// An order that all handlers acknowledge.
const ORDER: &str =
    r#"{"id":"A-1","quantity":2,"note":"what a message of some length would have besides"}"#;

/// Each language and its component in `guests/target`. The handlers are small, because a fresh instance
/// of JavaScript or Python loads all of its handler's code.
const LANGUAGES: [(&str, &str); 5] = [
    ("Rust", "wasm32-wasip2/release/orders.wasm"),
    ("C", "small/c.wasm"),
    ("Go", "small/go.wasm"),
    ("TypeScript", "small/typescript.wasm"),
    ("Python", "small/python.wasm"),
];

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    let folder = host::create_folder()?;
    let sandbox = host::start_sandbox(folder.path())?;
    let rows = runtime::block_on(measure(&sandbox, options));
    sandbox.shutdown();
    rows
}

async fn measure(sandbox: &Sandbox, options: &Options) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for (language, file) in LANGUAGES {
        let component =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../../guests/target").join(file);
        rows.push(compare(sandbox, language, &component, options).await?);
    }
    Ok(rows)
}

async fn compare(
    sandbox: &Sandbox,
    language: &str,
    component: &Path,
    options: &Options,
) -> Result<Row> {
    let spec = |name: &str, instances| HandlerSpec {
        instances: Some(instances),
        ..HandlerSpec::new(format!("{}/{name}", language.to_lowercase()), component)
    };
    let with_fresh = sandbox.load(spec("fresh", InstancePolicy::Fresh)).await?;
    let with_reused = sandbox.load(spec("reused", InstancePolicy::Reused)).await?;

    let (mut fresh, mut reused) = (Series::default(), Series::default());
    for _ in 0..options.scaled(ROUNDS) {
        fresh.add(round(&with_fresh).await?);
        reused.add(round(&with_reused).await?);
    }
    Ok(Row::new(language, [fresh, reused].map(|series| figure(series.median(WALL), "µs"))))
}

async fn round(handler: &LoadedHandler) -> Result<Sample> {
    let version = handler.version();
    let invocation = message::with_body(ORDER);
    let watch = Stopwatch::start();
    for _ in 0..CALLS {
        ensure_ack(&version.call(invocation.clone()).await.result)?;
    }
    Ok(watch.stop(CALLS))
}
