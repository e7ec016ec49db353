//! One budget for the memory of the host, its workers, its compilers and its uploads. See
//! docs/adr/0111.
//!
//! Each tenant with work has an equal *share* of the memory. It may borrow more while memory is
//! free. When memory is full, the tenants above their share must *pay*: their idle instances are
//! evicted, and their calls or compilers are aborted. An instance's *allowance* is the memory that
//! is reserved for it.
//!
//! Everything that uses memory for a tenant has a `Reservation`: an `instance`, one of the
//! `compilers`, or a `buffer` in the host. The module `accounts` has the rules, `tenant` makes work
//! wait for memory, and `shared` aborts work if memory is full. `shortage` waits for threads and
//! open files. If the measured memory gets too high anyway, `workers/reclaim.rs` ends processes.

mod accounts;
mod buffer;
mod compilers;
mod instance;
mod shared;
mod shortage;
mod tenant;
mod unnamed_file;

pub(crate) use buffer::CallBuffer;
pub(crate) use compilers::CompilerPermit;
pub(crate) use instance::{InstanceReservation, VersionBudget};
pub(crate) use shared::{Budget, IdleInstances};
pub(crate) use shortage::shortage_in;
pub use tenant::Reservation;
pub(crate) use tenant::TenantBudget;
pub(crate) use unnamed_file::UnnamedFile;
