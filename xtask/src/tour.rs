//! The tour of `cargo xtask quickstart`. It runs the real host with the embedded broker, and shows
//! what can happen to a message.
//!
//! Each step prints what it does and the result. It fails if the result is not the expected one.
#![expect(clippy::indexing_slicing, reason = "a JSON value that is indexed answers null")]

mod host;
pub(crate) mod live;
mod steps;

use std::thread;
use std::time::Instant;

use anyhow::{Context, Result};

use crate::guests;
use crate::run::{cargo, join, run, target};
use host::Host;

const CONFIGURATION: &str = include_str!("tour/tour.toml");

/// The components of the tour: package and file name.
const COMPONENTS: [(&str, &str); 8] = [
    ("orders", "orders.wasm"),
    ("checkout", "checkout.wasm"),
    ("shipping", "shipping.wasm"),
    ("billing", "billing.wasm"),
    ("retries", "retries.wasm"),
    ("version-one", "version_one.wasm"),
    ("version-two", "version_two.wasm"),
    ("hostile", "hostile.wasm"),
];

pub(crate) fn tour() -> Result<()> {
    build()?;

    let started = Instant::now();
    let mut host = prepare("quickstart", CONFIGURATION)?;
    host.deploy("version_one.wasm", "greeter.wasm")?;
    steps::all(&mut host)?;
    host.stop()?;
    println!("\nEverything above was as expected; the tour took {:.0?}.", started.elapsed());
    println!("{}", what_next(&host));
    Ok(())
}

/// Builds the host and the handlers concurrently, because each build leaves processors idle.
fn build() -> Result<()> {
    guests::ensure_target()?;

    println!("building the host without the cloud brokers, and the handlers of the tour");
    println!("(the host contains the WebAssembly engine, which takes some minutes the first time)");
    thread::scope(|scope| {
        let handlers = scope.spawn(|| guests::build_some(&COMPONENTS.map(|(package, _)| package)));
        let mut host = cargo(&["build", "-p", "pumphouse", "--no-default-features"]);
        // Incremental compilation makes a first build slower.
        let host = run(host.env("CARGO_INCREMENTAL", "0"));
        host.and(join(handlers))
    })
}

/// Creates a host in a folder with this name, and deletes the folder of the last run.
fn prepare(name: &str, configuration: &str) -> Result<Host> {
    let folder = target().join(name);
    if folder.exists() {
        std::fs::remove_dir_all(&folder)
            .with_context(|| format!("can't remove {}", folder.display()))?;
    }
    std::fs::create_dir_all(folder.join("handlers"))?;
    Host::prepare(folder, configuration, &COMPONENTS.map(|(_, file)| file))
}

fn what_next(host: &Host) -> String {
    let folder = host.folder().display();
    let binary = host.binary();
    let binary = binary.display();
    format!(
        "
What to try next, with the configuration of the tour:

  {binary} check -C {folder}
  {binary} run -C {folder}
  {binary} publish -C {folder} orders --body '{{\"id\":\"A-1\",\"quantity\":2}}'
  {binary} new my-handler          # your own handler; see README.md

To see the web UI with live messages:

  cargo xtask quickstart --ui"
    )
}
