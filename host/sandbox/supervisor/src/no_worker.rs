//! A stand-in for the code that compiles and runs components, for unit tests that need neither.

use std::io;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use pumphouse_protocol::compile::Task;
use pumphouse_protocol::{LinkedWorker, PoolSizes, Profile};

pub(crate) struct NoWorker;

impl LinkedWorker for NoWorker {
    fn engine_hash(&self) -> u64 {
        0
    }

    fn try_pool(&self, _: Profile, _: PoolSizes) -> Result<(), String> {
        Ok(())
    }

    fn has_http_mock(&self) -> bool {
        false
    }

    fn serve(&self, _: Arc<UnixStream>) -> io::Error {
        io::ErrorKind::Unsupported.into()
    }

    fn compile(&self, _: &UnixStream, _: Task, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
