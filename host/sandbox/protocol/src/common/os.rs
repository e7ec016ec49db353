//! Threads and open files.

use std::io;
use std::thread::{self, JoinHandle};

/// The folder with one entry for each file that this process has open.
pub const OPEN_FILES: &str = if cfg!(target_os = "linux") { "/proc/self/fd" } else { "/dev/fd" };

/// The nice value of background work, which then gets about a tenth of the normal share of a busy
/// processor. The priority is no lower, because starting a host on a busy machine would then take
/// minutes.
const LOW_PRIORITY: i32 = 10;

/// The operating system couldn't start the thread with this name.
#[derive(Debug, thiserror::Error)]
#[error("can't start thread {0}: {1}")]
pub struct ThreadError(pub &'static str, pub io::Error);

/// Starts a thread with a name.
///
/// # Errors
/// The process has run out of threads or memory.
pub fn spawn_thread(
    name: &'static str,
    run: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, ThreadError> {
    let builder = thread::Builder::new().name(name.to_owned());
    builder.spawn(run).map_err(|error| ThreadError(name, error))
}

/// Lowers the priority of this thread. If that isn't possible, the thread keeps its priority.
pub fn lower_thread_priority() {
    // On Linux this affects only the calling thread. Elsewhere it would slow the whole host down.
    if cfg!(target_os = "linux") {
        let _ = rustix::process::setpriority_process(None, LOW_PRIORITY);
    }
}

/// Turns Linux's policy `SCHED_BATCH` on or off for this thread. With it, a thread that wakes up
/// waits for a free processor instead of interrupting another thread. New threads and child
/// processes inherit the policy.
///
/// Does nothing if the operator has chosen a policy that is neither `SCHED_BATCH` nor the default.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "no safe function sets the scheduling policy")]
pub fn set_batch_scheduling(is_on: bool) {
    use libc::{SCHED_BATCH, SCHED_OTHER, SYS_sched_getscheduler, SYS_sched_setscheduler};

    let (from, to) = if is_on { (SCHED_OTHER, SCHED_BATCH) } else { (SCHED_BATCH, SCHED_OTHER) };
    let priority: libc::c_int = 0;
    // SAFETY: the kernel only reads the priority. musl has no working functions for these calls.
    unsafe {
        if libc::syscall(SYS_sched_getscheduler, 0) == libc::c_long::from(from) {
            libc::syscall(SYS_sched_setscheduler, 0, to, &raw const priority);
        }
    }
}

/// Does nothing, because only Linux has the policy `SCHED_BATCH`.
#[cfg(not(target_os = "linux"))]
pub fn set_batch_scheduling(_is_on: bool) {}
