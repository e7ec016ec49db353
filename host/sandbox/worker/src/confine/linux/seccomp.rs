//! The system calls that a confined process may use. All others fail with `ENOSYS`, except those
//! that `emulate` answers.
//!
//! None of them opens a file or a socket, or starts a thread or a process. Nor can they map
//! anonymous memory in a way that the host's measurement of this process would miss.

use std::collections::BTreeMap;
use std::io;

use seccompiler::SeccompCmpOp::{Eq, Lt, MaskedEq};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};

use super::emulate;

type Rules = BTreeMap<i64, Vec<SeccompRule>>;

const ALWAYS_ALLOWED: &[i64] = &[
    // Use descriptors that the process already has.
    libc::SYS_read,
    libc::SYS_readv,
    libc::SYS_pread64,
    libc::SYS_recvfrom,
    libc::SYS_recvmsg,
    libc::SYS_write,
    libc::SYS_writev,
    libc::SYS_fstat,
    libc::SYS_shutdown,
    libc::SYS_close,
    libc::SYS_epoll_ctl,
    libc::SYS_epoll_pwait,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_epoll_wait,
    // Manage the process's own memory.
    libc::SYS_brk,
    libc::SYS_mprotect,
    libc::SYS_mremap,
    libc::SYS_munmap,
    #[cfg(target_arch = "aarch64")]
    libc::SYS_membarrier,
    // The engine catches a guest's traps as signals.
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_rt_sigreturn,
    libc::SYS_sigaltstack,
    // Run and end the process's threads. Some of them may still be starting when the filter is
    // applied.
    libc::SYS_rseq,
    libc::SYS_set_robust_list,
    libc::SYS_sched_yield,
    libc::SYS_nanosleep,
    libc::SYS_restart_syscall,
    libc::SYS_getpid,
    libc::SYS_gettid,
    libc::SYS_getrandom,
    libc::SYS_exit,
    libc::SYS_exit_group,
];

/// The `ioctl` with which the engine finds the memory pages that an instance has changed.
const PAGEMAP_SCAN: i32 = 0xC060_6610_u32.cast_signed();

/// Only clock ids below this are allowed. The clocks of other processes have negative ids, which
/// the filter sees as very large numbers.
const MAX_CLOCKS: i32 = 16;

/// The system calls that are allowed only with certain values of one argument. Each entry has the
/// system call, the argument's index, the comparison, and the values to compare with.
fn conditions() -> Vec<(i64, u8, SeccompCmpOp, Vec<i32>)> {
    // Shared and huge pages would not count as the process's memory.
    let special_pages = (libc::MAP_SHARED | libc::MAP_HUGETLB | libc::MAP_LOCKED) as u64;
    let futex_operation = !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME) as u64;
    let plain_futexes = vec![libc::FUTEX_WAIT, libc::FUTEX_WAIT_BITSET, libc::FUTEX_WAKE];
    // Other flags include TCP Fast Open, which would connect the socket to a new address.
    let other_send_flags = !libc::MSG_NOSIGNAL as u64;

    vec![
        (libc::SYS_mmap, 3, MaskedEq(special_pages), vec![0]),
        (
            libc::SYS_madvise,
            2,
            Eq,
            vec![libc::MADV_DONTNEED, libc::MADV_FREE, libc::MADV_NOHUGEPAGE],
        ),
        (libc::SYS_futex, 1, MaskedEq(futex_operation), plain_futexes),
        (libc::SYS_sendto, 3, MaskedEq(other_send_flags), vec![0]),
        (libc::SYS_fcntl, 1, Eq, vec![libc::F_GETFD, libc::F_GETFL]),
        (libc::SYS_ioctl, 1, Eq, vec![PAGEMAP_SCAN]),
        (libc::SYS_prctl, 0, Eq, vec![libc::PR_SET_NAME]),
        (libc::SYS_clock_gettime, 0, Lt, vec![MAX_CLOCKS]),
        (libc::SYS_clock_getres, 0, Lt, vec![MAX_CLOCKS]),
        (libc::SYS_clock_nanosleep, 0, Lt, vec![MAX_CLOCKS]),
    ]
}

pub(super) fn apply() -> io::Result<()> {
    emulate::install_handler()?;
    apply_filters().map_err(io::Error::other)
}

fn apply_filters() -> seccompiler::Result<()> {
    let mut allowed = without_conditions(ALWAYS_ALLOWED);
    for (call, argument, comparison, values) in conditions() {
        for value in values {
            let condition = compare(argument, comparison.clone(), value)?;
            allowed.entry(call).or_default().push(SeccompRule::new(vec![condition])?);
        }
    }

    // Allow `tgkill` only to send `SIGABRT` to this process, as `abort` does. With `SIGCONT`, a
    // worker could cancel the signal with which the host pauses it.
    let to_itself = compare(0, Eq, std::process::id().cast_signed())?;
    let abort = SeccompRule::new(vec![to_itself, compare(2, Eq, libc::SIGABRT)?])?;
    allowed.insert(libc::SYS_tgkill, vec![abort]);

    // The first filter traps the emulated calls. The second refuses everything that isn't in
    // `allowed`, including those calls, but the kernel prefers a trap to an error. The second
    // filter must come last, because it also forbids adding filters.
    add_filter(without_conditions(emulate::CALLS), SeccompAction::Trap, SeccompAction::Allow)?;
    add_filter(allowed, SeccompAction::Allow, SeccompAction::Errno(libc::ENOSYS.cast_unsigned()))
}

fn compare(
    argument: u8,
    comparison: SeccompCmpOp,
    value: i32,
) -> seccompiler::Result<SeccompCondition> {
    let value = value.cast_unsigned().into();
    Ok(SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value)?)
}

fn without_conditions(calls: &[i64]) -> Rules {
    calls.iter().map(|call| (*call, Vec::new())).collect()
}

fn add_filter(
    rules: Rules,
    on_match: SeccompAction,
    otherwise: SeccompAction,
) -> seccompiler::Result<()> {
    let filter =
        SeccompFilter::new(rules, otherwise, on_match, std::env::consts::ARCH.try_into()?)?;
    seccompiler::apply_filter_all_threads(&BpfProgram::try_from(filter)?)
}
