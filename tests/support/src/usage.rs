//! Finds a host's workers, and measures the processor time and memory of a process together with
//! its children.

use std::fs;

/// The unit of times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// The process ids of a tenant's workers.
#[must_use]
pub fn workers_of(host: u32, tenant: &str) -> Vec<u32> {
    let arguments = format!("\0tenant\0{tenant}\0");
    children(host).filter(|child| read(*child, "cmdline").ends_with(&arguments)).collect()
}

/// The processor time of a process and its children, including those that have ended.
#[must_use]
pub fn cpu_seconds(process: u32) -> Option<f64> {
    loop {
        let (own, ended) = ticks(process)?;
        let running: u64 =
            children(process).filter_map(ticks).map(|(own, ended)| own + ended).sum();
        // A child that ends between the two readings above may be in neither `ended` nor `running`.
        // Such an end changes the time of ended children, so measure again if that time has
        // changed.
        if ticks(process)?.1 == ended {
            return Some((own + ended + running) as f64 / TICKS_PER_SECOND);
        }
    }
}

/// The proportional set size of a process and its children: a page that several processes share
/// counts in part for each.
#[must_use]
pub fn proportional_bytes(process: u32) -> Option<u64> {
    let size = |process| bytes(process, "smaps_rollup", "Pss:");
    Some(size(process)? + children(process).filter_map(size).sum::<u64>())
}

/// The resident memory of a host, plus the private memory of its children. Unlike
/// [`proportional_bytes`], the result doesn't change when other hosts run and share the program's
/// pages.
#[must_use]
pub fn resident_bytes(host: u32) -> u64 {
    let private = children(host).filter_map(|child| bytes(child, "status", "RssAnon:"));
    bytes(host, "status", "VmRSS:").expect("a running process") + private.sum::<u64>()
}

/// The most resident memory that a process has had, without its children.
#[must_use]
pub fn peak_bytes(process: u32) -> Option<u64> {
    bytes(process, "status", "VmHWM:")
}

fn children(process: u32) -> impl Iterator<Item = u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    threads.flat_map(|thread| {
        let ids = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        Vec::from_iter(ids.split_whitespace().filter_map(|id| id.parse::<u32>().ok()))
    })
}

/// The processor time in ticks: first of the process itself, then of its children that have ended
/// and that it has waited for.
fn ticks(process: u32) -> Option<(u64, u64)> {
    let stat = read(process, "stat");
    // The name in parentheses may contain spaces. The times are the fields 14 to 17.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
    let mut next = || fields.next()?.parse::<u64>().ok();
    Some((next()? + next()?, next()? + next()?))
}

fn bytes(process: u32, file: &str, field: &str) -> Option<u64> {
    let text = read(process, file);
    let value = text.lines().find_map(|line| line.strip_prefix(field))?;
    Some(value.trim_end_matches("kB").trim().parse::<u64>().ok()? << 10)
}

/// Reads one of the process's files in `/proc`. Empty if the process has ended.
fn read(process: u32, file: &str) -> String {
    fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default()
}
