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

/// The packages of the handlers that the tour shows.
const HANDLERS: &[&str] = &[
    "orders",
    "checkout",
    "shipping",
    "retries",
    "version-one",
    "version-two",
    "faulty",
    "intruder",
];

pub(crate) fn tour() -> Result<()> {
    build(HANDLERS)?;

    let started = Instant::now();
    let mut host = prepare("quickstart", CONFIGURATION, HANDLERS)?;
    host.deploy("version_one.wasm", "greeter.wasm")?;
    std::fs::write(host.path(steps::SECRET_FILE), "sk-live-12345678")?;
    steps::all(&mut host)?;
    host.stop()?;
    println!("\nEverything above was as expected; the tour took {:.0?}.", started.elapsed());
    println!("{}", what_next(&host));
    Ok(())
}

/// Builds the host and the handlers concurrently, because each build leaves processors idle.
fn build(handlers: &[&str]) -> Result<()> {
    println!("Building Pumphouse with its embedded broker, and the handlers of the tour.");
    println!("The first time, this takes 4 to 20 minutes on two cores.");
    guests::ensure_target()?;

    thread::scope(|scope| {
        let handlers = scope.spawn(|| guests::build_some(handlers));
        let host = run(&mut cargo(&["build", "-p", "pumphouse", "--no-default-features"]));
        host.and(join(handlers))
    })
}

/// Creates a host in a folder with this name, and deletes the folder of the last run.
fn prepare(name: &str, configuration: &str, handlers: &[&str]) -> Result<Host> {
    let folder = target().join(name);
    if folder.exists() {
        std::fs::remove_dir_all(&folder)
            .with_context(|| format!("can't remove {}", folder.display()))?;
    }
    std::fs::create_dir_all(folder.join("handlers"))?;
    Host::prepare(folder, configuration, handlers)
}

fn what_next(host: &Host) -> String {
    let configuration = host.configuration();
    let configuration = configuration.display();
    let binary = host.binary();
    let folder = binary.parent().unwrap_or(&binary).display();
    format!(
        "
The configuration of the tour is in {configuration}.
To see the web UI with live messages:

  cargo xtask quickstart --ui

Next, write your own handler. Put `pumphouse` on your PATH in each terminal that you use:

  export PATH=\"{folder}:$PATH\"

Then follow the tutorial: docs/tutorial.md"
    )
}
