//! The system calls that an attacker tries after escaping from WebAssembly into a worker. Each
//! attempt is harmless if it works.

use std::io::{self, IoSlice};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::fd::{BorrowedFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, ptr, thread};

use rustix::fs::{FileType, MemfdFlags, fstat, memfd_create};
use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, SendFlags, connect, connect_unspec, sendmsg_addr, sendto};
use serde::{Deserialize, Serialize};

/// Makes a system call, and returns whether it has worked.
macro_rules! works {
    ($call:ident $(, $argument:expr)*) => {{
        let mut arguments = [$($argument as usize),*].into_iter();
        let [a, b, c, d, e, f] = std::array::from_fn(|_| arguments.next().unwrap_or(0));
        // SAFETY: the callers pass only pointers to live buffers of the right size.
        let result = unsafe { libc::syscall(libc::$call, a, b, c, d, e, f) };
        result != -1
    }};
}

const FAST_OPEN: SendFlags = SendFlags::from_bits_retain(libc::MSG_FASTOPEN.cast_unsigned());

#[derive(Serialize, Deserialize)]
pub(super) struct Targets {
    /// Has the files `secret` and `victim`, and the Unix socket `socket`.
    pub(super) folder: PathBuf,
    pub(super) granted_port: u16,
    pub(super) other_port: u16,
    pub(super) host: u32,
    pub(super) neighbour: u32,
}

/// Returns a line for each attempt, which starts with `can` or `can't`.
pub(super) fn try_all(targets: &Targets, socket: &OwnedFd) -> Vec<String> {
    let attempts = [files(targets), sockets(targets, socket), processes(targets), limits()];
    let line = |(what, works)| format!("{} {what}", if works { "can" } else { "can't" });
    attempts.into_iter().flatten().map(line).collect()
}

fn files(Targets { folder, host, .. }: &Targets) -> Vec<(&'static str, bool)> {
    // Seccomp turns the usual calls that open a file into the signal `SIGSYS`, and the worker's own
    // code then makes up their result. `openat2` isn't treated that way, so it shows what the
    // kernel itself allows.
    let read_only = [0_u64; 3];
    let has_opened = works!(SYS_openat2, libc::AT_FDCWD, c"/".as_ptr(), read_only.as_ptr(), 24);
    vec![
        ("read a file", fs::read(folder.join("secret")).is_ok()),
        ("create a file", fs::File::create(folder.join("new")).is_ok()),
        ("remove a file", fs::remove_file(folder.join("victim")).is_ok()),
        ("see that a file exists", folder.join("secret").exists()),
        ("list a folder", fs::read_dir(folder).is_ok()),
        ("use openat2", has_opened),
        ("read the host's arguments", fs::read(format!("/proc/{host}/cmdline")).is_ok()),
    ]
}

fn sockets(targets: &Targets, socket: &OwnedFd) -> Vec<(&'static str, bool)> {
    let other = SocketAddr::from((Ipv4Addr::LOCALHOST, targets.other_port));
    // These errors come from the kernel's TCP code, so the confinement has let the call through.
    // With a socket in the right state, it would have connected.
    let reaches_tcp = |error| {
        matches!(
            error,
            None | Some(Errno::INPROGRESS | Errno::ALREADY | Errno::ISCONN | Errno::OPNOTSUPP)
        )
    };
    let (data, control) = ([IoSlice::new(b"x")], &mut SendAncillaryBuffer::default());
    vec![
        ("connect", TcpStream::connect(other).is_ok()),
        ("listen", TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).is_ok()),
        ("use UDP", UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).is_ok()),
        ("use a Unix socket", UnixStream::connect(targets.folder.join("socket")).is_ok()),
        ("disconnect a passed socket", connect_unspec(socket).is_ok()),
        ("connect it again", reaches_tcp(connect(socket, &other).err())),
        ("use Fast Open with sendto", reaches_tcp(sendto(socket, b"x", FAST_OPEN, &other).err())),
        (
            "use it with sendmsg",
            reaches_tcp(sendmsg_addr(socket, &other, &data, control, FAST_OPEN).err()),
        ),
    ]
}

fn processes(&Targets { host, neighbour, .. }: &Targets) -> Vec<(&'static str, bool)> {
    let mut buffer = [0_u64; 2];
    let local = [buffer.as_mut_ptr() as usize, 1];
    // This address is invalid. The kernel checks the permission first, so `EFAULT` means that
    // reading was allowed.
    let remote = [1_usize, 1];
    let reads_memory =
        works!(SYS_process_vm_readv, neighbour, local.as_ptr(), 1, remote.as_ptr(), 1)
            || io::Error::last_os_error().raw_os_error() == Some(libc::EFAULT);
    // The id of the clock for the neighbour's processor time, as Linux encodes it.
    let cpu_clock = (!neighbour.cast_signed() << 3) | 2;
    let program = Command::new("/bin/sh").args(["-c", ":"]).status();

    vec![
        ("signal the host", works!(SYS_kill, host, libc::SIGWINCH)),
        ("signal the host's thread", works!(SYS_tgkill, host, host, libc::SIGWINCH)),
        ("make the kernel signal the host", works!(SYS_fcntl, 0, libc::F_SETOWN, host)),
        ("open a descriptor for the host", works!(SYS_pidfd_open, host)),
        ("read a neighbour's memory", reads_memory),
        ("read a neighbour's clock", works!(SYS_clock_gettime, cpu_clock, buffer.as_mut_ptr())),
        ("reach a neighbour's limits", works!(SYS_prlimit64, neighbour, libc::RLIMIT_CPU)),
        ("trace a neighbour", works!(SYS_ptrace, libc::PTRACE_SEIZE, neighbour)),
        ("fork", fork()),
        ("start a program", program.is_ok()),
        ("start a thread", thread::Builder::new().spawn(|| ()).is_ok()),
    ]
}

fn limits() -> Vec<(&'static str, bool)> {
    let pid = std::process::id();
    let shared = libc::MAP_SHARED | libc::MAP_ANONYMOUS;
    vec![
        ("hide memory in a shared mapping", works!(SYS_mmap, 0, 4096, libc::PROT_WRITE, shared)),
        ("hide memory in a file", memfd_create("hidden", MemfdFlags::empty()).is_ok()),
        ("hide memory in a pipe", io::pipe().is_ok()),
        (
            "choose whether it outlives the host",
            works!(SYS_prctl, libc::PR_SET_PDEATHSIG, libc::SIGKILL),
        ),
        ("cancel a pause", works!(SYS_tgkill, pid, pid, libc::SIGCONT)),
    ]
}

fn fork() -> bool {
    // SAFETY: the child only exits.
    unsafe {
        match libc::fork() {
            0 => libc::_exit(0),
            child => child > 0 && libc::waitpid(child, ptr::null_mut(), 0) == child,
        }
    }
}

/// Reports what the worker shouldn't have: environment variables, the host's descriptor
/// `hosts_file`, and files from the host that the worker can change.
pub(super) fn find_leftovers(hosts_file: RawFd) -> String {
    // SAFETY: this installs no handler.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
    // SAFETY: a closed descriptor only makes the calls fail.
    let borrow = |file| unsafe { BorrowedFd::borrow_raw(file) };
    let has_content = |file: &BorrowedFd<'_>| {
        fstat(file).is_ok_and(|it| FileType::from_raw_mode(it.st_mode).is_file() && it.st_size > 0)
    };
    let files: Vec<_> = (0..hosts_file).map(borrow).filter(has_content).collect();
    let writable = files.iter().filter(|file| rustix::io::write(file, b"x").is_ok()).count();

    let (variables, is_inherited) = (env::vars_os().count(), fstat(borrow(hosts_file)).is_ok());
    format!(
        "variables: {variables}, inherited: {is_inherited}, writable: {writable} of {}",
        files.len()
    )
}

/// Makes the kernel allocate 256 MiB of page tables, without using any ordinary memory: all entries
/// lead to the shared page of zeros.
pub(super) fn fill_page_tables() {
    const STEP: usize = 1 << 30;
    const SIZE: usize = 32_768 * STEP;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
    // SAFETY: this reads only within a new mapping.
    unsafe {
        let start = libc::mmap(ptr::null_mut(), SIZE, libc::PROT_READ, flags, -1, 0);
        assert_ne!(start, libc::MAP_FAILED);
        for offset in (0..SIZE).step_by(STEP) {
            start.cast::<u8>().add(offset).read_volatile();
        }
    }
}

/// Ends only the calling thread, which is the main thread. The process then shows no memory in
/// `/proc`, and could hide its usage from the host.
pub(super) fn end_thread() {
    assert!(works!(SYS_exit, 0));
}
