//! Reads the processor time of the benchmark's child processes from `/proc`. They are the servers,
//! such as brokers, and the worker processes in which hosts run a tenant's handlers.

use std::collections::HashMap;
use std::fs;

use rustix::process::getpid;

/// The threads of all direct and indirect child processes, except workers.
pub(crate) fn server_threads() -> impl Iterator<Item = i32> {
    descendants().filter(|process| !is_worker(*process)).flat_map(threads)
}

/// The processor time of each thread of the tenants' workers, in microseconds.
pub(crate) fn worker_times() -> HashMap<i32, f64> {
    let ids = descendants().filter(|process| is_worker(*process)).flat_map(threads);
    ids.filter_map(|id| Some((id, processor_time(id)?))).collect()
}

/// The processor time of a thread, in microseconds. `None` if the thread has ended.
pub(crate) fn processor_time(thread: i32) -> Option<f64> {
    let text = fs::read_to_string(format!("/proc/{thread}/schedstat")).ok()?;
    let nanos: f64 = text.split(' ').next()?.parse().ok()?;
    Some(nanos / 1e3)
}

fn descendants() -> impl Iterator<Item = i32> {
    let bench = getpid().as_raw_nonzero().get();
    list_ids("/proc").filter(move |process| is_descendant(*process, bench))
}

fn is_worker(process: i32) -> bool {
    let command = fs::read(format!("/proc/{process}/cmdline")).unwrap_or_default();
    command.starts_with(b"pumphouse\0worker\0tenant\0")
}

fn threads(process: i32) -> impl Iterator<Item = i32> {
    list_ids(&format!("/proc/{process}/task"))
}

fn list_ids(folder: &str) -> impl Iterator<Item = i32> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Whether a process is a direct or indirect child of another.
fn is_descendant(process: i32, ancestor: i32) -> bool {
    std::iter::successors(parent(process), |pid| parent(*pid)).any(|pid| pid == ancestor)
}

fn parent(process: i32) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The process's name is in parentheses, and can contain anything. So split at the last `)`. The
    // state and the parent's id follow it.
    let (_, fields) = stat.rsplit_once(')')?;
    fields.split_whitespace().nth(1)?.parse().ok().filter(|pid| *pid > 0)
}
