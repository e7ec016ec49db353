//! Lets the WebAssembly engine load a component's file in a process that may not open files.
//!
//! The engine opens the file by its path, and reads its size with `statx`. Both system calls take a
//! path, which seccomp can't inspect. So the kernel never runs them, and raises `SIGSYS` instead.
//! The signal handler here answers them with a file that is open already. See
//! [`with_path`](crate::confine::with_path).
//!
//! A bug here can't weaken the confinement, because this code only uses descriptors that the
//! process already has.

#![expect(unsafe_code, reason = "a signal handler changes the registers of its thread")]

use std::ffi::{c_int, c_void};
use std::os::fd::BorrowedFd;
use std::{io, mem, ptr};

use rustix::fs::Statx;

use crate::confine::NEXT_FILE;

pub(super) const CALLS: &[i64] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_open,
    libc::SYS_openat,
    libc::SYS_statx,
];

pub(super) fn install_handler() -> io::Result<()> {
    // SAFETY: zero is valid for all fields, and the handler has the signature for `SA_SIGINFO`.
    let result = unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        action.sa_sigaction = handle as *const () as usize;
        action.sa_flags = libc::SA_SIGINFO;
        libc::sigaction(libc::SIGSYS, &action, ptr::null_mut())
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

extern "C" fn handle(_signal: c_int, _info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: the kernel passes the context of the interrupted thread.
    let machine = unsafe { &mut (*context.cast::<libc::ucontext_t>()).uc_mcontext };

    #[cfg(target_arch = "x86_64")]
    {
        // `rax` has the system call's number, and takes its result.
        let [r8, _, _, _, _, _, _, _, rdi, _, _, _, _, rax, ..] = &mut machine.gregs;
        *rax = emulate(*rax, *rdi as c_int, *r8 as *mut Statx);
    }
    #[cfg(target_arch = "aarch64")]
    {
        // `x8` has the system call's number, and `x0` takes its result.
        let [x0, _, _, _, x4, _, _, _, x8, ..] = &mut machine.regs;
        *x0 = emulate(*x8 as i64, *x0 as c_int, *x4 as *mut Statx) as u64;
    }
}

/// Answers a system call, and returns its result. `file` and `output` are its first and fifth
/// arguments, which only `statx` uses. An attempt to open a file gets the descriptor in
/// `NEXT_FILE`.
fn emulate(call: i64, file: c_int, output: *mut Statx) -> i64 {
    let result = match call {
        libc::SYS_statx => write_size(file, output).map(|()| 0),
        _ => NEXT_FILE.take(),
    };
    result.unwrap_or(-libc::EACCES).into()
}

fn write_size(file: c_int, output: *mut Statx) -> Option<()> {
    if file < 0 || output.is_null() {
        return None;
    }

    // SAFETY: the caller of `statx` has passed its own descriptor, and room for the result.
    unsafe {
        let size = rustix::fs::fstat(BorrowedFd::borrow_raw(file)).ok()?.st_size;
        output.write_bytes(0, 1);
        (*output).stx_size = size.cast_unsigned();
    }
    Some(())
}
