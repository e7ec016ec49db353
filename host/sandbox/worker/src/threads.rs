//! Runs tenants' handlers on threads of the host, instead of in confined worker processes. Only the
//! WebAssembly engine then separates the handlers from the host.

use std::io;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_outbound::HttpMock;
use pumphouse_protocol::compile::Task;
use pumphouse_protocol::{LinkedWorker, PoolSizes, Profile, Setup, read_frame};

use crate::server::{GuestThreads, Input, Server};
use crate::{compiler, engine};

/// Runs the workers of all tenants of one sandbox inside the host's process.
pub struct ThreadWorkers {
    http_mock: Option<Arc<dyn HttpMock>>,
    /// The threads and instance pools, which the first worker starts. All workers share them,
    /// because separate pools for many tenants wouldn't fit into one address space.
    threads: Mutex<Option<GuestThreads>>,
}

impl ThreadWorkers {
    /// Starts no thread yet. A mock answers the guests' HTTP requests in place of the network.
    #[must_use]
    pub fn new(http_mock: Option<Arc<dyn HttpMock>>) -> Self {
        Self { http_mock, threads: Mutex::default() }
    }

    fn start_server(&self, socket: Arc<UnixStream>) -> io::Result<Server> {
        let mut input = Input::new(socket);
        let setup: Setup = read_frame(&mut input)?;

        let mut threads = self.threads.lock();
        let threads = match &mut *threads {
            Some(threads) => threads,
            none => none.insert(GuestThreads::start(&setup).map_err(io::Error::other)?),
        };
        Server::start(setup, input, threads, self.http_mock.clone()).map_err(io::Error::other)
    }
}

impl LinkedWorker for ThreadWorkers {
    fn engine_hash(&self) -> u64 {
        engine::compatibility_hash()
    }

    fn try_pool(&self, profile: Profile, sizes: PoolSizes) -> Result<(), String> {
        engine::with_pool(profile, sizes).map(drop)
    }

    fn has_http_mock(&self) -> bool {
        self.http_mock.is_some()
    }

    fn serve(&self, socket: Arc<UnixStream>) -> io::Error {
        match self.start_server(socket) {
            Ok(mut server) => server.run(Vec::new()),
            Err(error) => error,
        }
    }

    fn compile(&self, socket: &UnixStream, task: Task, component_bytes: u64) -> io::Result<()> {
        compiler::run(socket, socket, task, component_bytes)
    }
}

impl Drop for ThreadWorkers {
    fn drop(&mut self) {
        if let Some(threads) = self.threads.get_mut().take() {
            threads.stop();
        }
    }
}
