//! `cargo xtask test`: builds and installs what the selected groups need, and runs their tests.

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use anyhow::Result;

use crate::builds::Build;
use crate::groups::{self, FEATURES, Group, QUICK};
use crate::job::Job;
use crate::programs::{self, Program};
use crate::run::{cargo, join, root, target};
use crate::schedule::{self, Schedule};
use crate::summary::{Report, Summary};
use crate::{guests, tools};

const WHAT_ALL_ADDS: &str = "
`cargo xtask test --all` adds the other brokers, PostgreSQL, handlers in Python, JavaScript, Go
and C, the web UI and the lints. It installs servers, and takes about an hour on two cores.
`cargo xtask test kafka` runs one group. tests/README.md lists the groups, and what they need.";

pub(crate) fn test(arguments: &[&str]) -> Result<()> {
    let started = Instant::now();
    let selected = groups::select(arguments)?;
    let has_quick = selected.iter().any(|group| group.name == QUICK);
    let others = Vec::from_iter(selected.into_iter().filter(|group| group.name != QUICK));

    println!("== Building the tests, and the handlers in Rust");
    let minimal = thread::scope(|scope| {
        let guests = scope.spawn(guests::build);
        let minimal = programs::build(Build::Minimal, false);
        join(guests).and(minimal)
    })?;

    let mut summary = Summary::default();
    let result = if others.is_empty() {
        run_quick(&minimal, &mut summary)
    } else {
        run_with_full_build(&minimal, has_quick, &others, &mut summary)
    };

    print!("\n== Summary after {} s\n{summary}", started.elapsed().as_secs());
    if others.is_empty() {
        println!("{WHAT_ALL_ADDS}");
    }
    result.and(summary.verdict())
}

fn run_with_full_build(
    minimal: &[Program],
    has_quick: bool,
    others: &[&Group],
    summary: &mut Summary,
) -> Result<()> {
    println!("\n== Building with all features, in the background");
    let full = thread::scope(|scope| {
        // The build uses the processor time that the quick tests leave.
        let is_low_priority = has_quick;
        let full = scope.spawn(move || programs::build(Build::Full, is_low_priority));
        summary.missing = tools::install(groups::tools(others));
        if has_quick {
            run_quick(minimal, summary)?;
        }
        join(full)
    })?;

    let is_ready = |group: &&Group| !summary.missing.iter().any(|it| group.needs(it.tool));
    let (ready, skipped): (Vec<_>, Vec<_>) = others.iter().copied().partition(is_ready);
    summary.skipped_groups = groups::names(skipped);
    summary.reports.extend(run_others(minimal, &full, &groups::names(ready))?);
    Ok(())
}

fn run_quick(minimal: &[Program], summary: &mut Summary) -> Result<()> {
    let mut jobs = programs::jobs(minimal, &[], &[QUICK])?;
    jobs.push(Job::new("documentation", Build::Minimal.cargo(&["test", "--doc"])));
    summary.reports.extend(run_jobs("quick", &schedule::QUICK, jobs));
    Ok(())
}

fn run_others(minimal: &[Program], full: &[Program], groups: &[&str]) -> Result<Vec<Report>> {
    let mut jobs = programs::jobs(minimal, full, groups)?;
    if groups.contains(&FEATURES) {
        jobs.push(Job::new("documentation", Build::Full.cargo(&["test", "--doc"])));
    }
    if groups.contains(&"rust") {
        let mut test = cargo(&["test"]);
        test.current_dir(root().join("guests"));
        jobs.push(Job::new("guests", test));
    }
    if groups.contains(&"lint") {
        let mut xtask = Command::new(target().join("debug/xtask"));
        xtask.arg("lint");
        jobs.push(Job::new("lint", xtask));
    }
    Ok(run_jobs("other", &schedule::OTHERS, jobs))
}

/// Prints a line when a job ends.
fn run_jobs(kind: &str, schedule: &Schedule, jobs: Vec<Job>) -> Vec<Report> {
    let logs = target().join("tests").join(kind);
    println!("\n== Running the {kind} tests, with logs in {}", logs.display());

    let (finished, total) = (AtomicUsize::new(0), jobs.len());
    schedule.run(jobs, |job| {
        let report = job.run(&logs);
        println!("[{:>2}/{total}] {report}", finished.fetch_add(1, Ordering::Relaxed) + 1);
        report
    })
}
