//! The main loop of a worker. It executes the supervisor's commands, and holds the objects that
//! they create: components, versions and instances.
//!
//! One thread reads the commands and runs no handler, so replies always reach the threads that wait
//! for them. The threads that run handlers write to the socket themselves, and block if the
//! supervisor reads slowly. Objects are created on a separate loading thread.

mod call;
mod connection;
mod guest_threads;
mod proxies;

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pumphouse_contract::isolation::MissingPart;
use pumphouse_outbound::{HttpClients, HttpMock, HttpSettings};
use pumphouse_protocol::common::{ThreadError, spawn_thread};
use pumphouse_protocol::{
    Bounded, CallData, Command, Event, Id, LoadError, Object, Reply, Setup, VersionData, read_frame,
};
use rustix::process::{Resource, getrlimit};
use tokio_util::task::AbortOnDropHandle;

use crate::executor::{Code, Executor};
use crate::files::Bundle;
use crate::guest::{Identity, Services};
use crate::schedule::ComputingCalls;
use call::{CallObjects, Calls, InstanceCell};
use connection::SupervisorConnection;
use proxies::{DialerProxy, TokenProxy};

pub(crate) use connection::Input;
pub(crate) use guest_threads::GuestThreads;

/// How often an idle loading thread closes expired connections.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// Empty until the loading thread has created the object.
type ObjectCell<T> = Arc<OnceLock<Arc<T>>>;

/// Serves the supervisor's commands for one tenant. Dropping the server aborts its calls.
pub(crate) struct Server {
    input: Input,
    connection: Arc<SupervisorConnection>,
    executor: Arc<Executor>,
    http_clients: Arc<HttpClients>,
    calls: Arc<Calls>,
    /// Runs work on the loading thread.
    loader: Sender<Box<dyn FnOnce() + Send>>,
    components: HashMap<Id, ObjectCell<Code>>,
    versions: HashMap<Id, ObjectCell<Services>>,
    /// The cloud credentials of the versions that have any, by the version's id.
    identities: HashMap<Id, Arc<Identity>>,
    /// For each version, the task that reports its [`ComputingCalls`] to the host.
    reporters: HashMap<Id, AbortOnDropHandle<()>>,
    instances: HashMap<Id, Arc<InstanceCell>>,
}

impl Server {
    /// Creates the server, and starts its loading thread. That is the last thread that the worker
    /// needs, so the process can be fully confined afterwards.
    pub(crate) fn start(
        setup: Setup,
        input: Input,
        threads: &GuestThreads,
        mock: Option<Arc<dyn HttpMock>>,
    ) -> Result<Self, ThreadError> {
        let connection = SupervisorConnection::new(&input);
        let calls = Calls::new(&setup, threads.runtime.handle().clone(), connection.clone());
        let http = HttpSettings {
            admin_addresses: setup.admin_addresses,
            max_open_files: getrlimit(Resource::Nofile).current,
            mock,
        };
        let http_clients = Arc::new(HttpClients::new(http));

        let (loader, jobs) = channel::<Box<dyn FnOnce() + Send>>();
        let clients = http_clients.clone();
        spawn_thread("pumphouse-load", move || {
            loop {
                match jobs.recv_timeout(CLEANUP_INTERVAL) {
                    Ok(job) => job(),
                    Err(RecvTimeoutError::Timeout) => clients.close_expired(),
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        })?;

        Ok(Self {
            input,
            connection,
            executor: threads.executor.clone(),
            http_clients,
            calls,
            loader,
            components: HashMap::new(),
            versions: HashMap::new(),
            identities: HashMap::new(),
            reporters: HashMap::new(),
            instances: HashMap::new(),
        })
    }

    /// Reports that the worker is ready, and which parts of its confinement are `missing`. Then
    /// executes commands until that fails, and returns the error.
    pub(crate) fn run(&mut self, missing: Vec<MissingPart>) -> io::Error {
        self.connection.send(&Event::Ready(Bounded::truncated(missing)));
        loop {
            if let Err(error) =
                read_frame(&mut self.input).and_then(|command| self.execute(command))
            {
                return error;
            }
        }
    }

    fn execute(&mut self, command: Command) -> io::Result<()> {
        match command {
            Command::Create(id, Object::Component { profile, max_memory }) => {
                let artifact = self.input.take_file().map(File::from);
                let executor = self.executor.clone();
                let cell = self.create(id, move || executor.load(artifact?, profile, max_memory));
                self.components.insert(id, cell);
            }
            Command::Create(id, Object::Version(data)) => {
                self.create_version(id, *data);
            }
            Command::Release(id) => {
                self.components.remove(&id);
                self.versions.remove(&id);
                self.identities.remove(&id);
                self.reporters.remove(&id);
                self.instances.remove(&id);
            }
            Command::SetIdentity(version, data) => {
                if let Some(identity) = self.identities.get(&version) {
                    identity.set(&data);
                }
            }
            Command::Call(id, data) => {
                let objects = self.find_objects(&data);
                let objects =
                    objects.ok_or_else(|| io::Error::other("a call names an unknown object"))?;
                self.calls.start(id, *data, objects);
            }
            Command::Cancel(id) => self.calls.cancel(id),
            Command::CloseIdleConnections => {
                let clients = self.http_clients.clone();
                drop(self.loader.send(Box::new(move || clients.close_idle())));
            }
            Command::Reply(id, reply) => {
                let has_socket = matches!(reply, Reply::Connected { .. });
                let socket = if has_socket { self.input.take_file().ok() } else { None };
                self.connection.receive_reply(id, reply, socket);
            }
        }
        Ok(())
    }

    fn find_objects(&mut self, call: &CallData) -> Option<CallObjects> {
        let instance = call.instance.map(|id| self.instances.entry(id).or_default().clone());
        Some(CallObjects {
            code: self.components.get(&call.component)?.get()?.clone(),
            services: self.versions.get(&call.version)?.get()?.clone(),
            instance: instance.unwrap_or_default(),
        })
    }

    fn create_version(&mut self, id: Id, data: VersionData) {
        let VersionData { spec, digest, has_bundle, has_middleware, roots, identity } = data;
        let bundle = has_bundle.then(|| self.input.take_file());
        let identity = identity.map(|data| {
            let tokens = TokenProxy { connection: self.connection.clone(), version: id };
            let identity = Arc::new(Identity::new(&data, &spec.grants, Box::new(tokens)));
            self.identities.insert(id, identity.clone());
            identity
        });

        let computing = Arc::new(ComputingCalls::default());
        self.reporters.insert(id, self.calls.report_computing(id, computing.clone()));

        let clients = self.http_clients.clone();
        let dialer = DialerProxy { connection: self.connection.clone(), version: id };
        let cell = self.create(id, move || {
            let bundle = match bundle {
                Some(file) => Bundle::read(file?.into())
                    .map_err(|error| LoadError::Host(error.to_string()))?,
                None => Bundle::empty(),
            };

            clients.set_roots(roots);
            let http = clients.create(&spec.grants.http, dialer);
            let http = http.map_err(|error| LoadError::Host(error.into()))?;
            let tcp = clients.create_tcp(&spec.grants.tcp);
            Ok(Services {
                computing,
                has_middleware,
                ..Services::new(spec, digest.into(), bundle, identity, http, tcp)
            })
        });
        self.versions.insert(id, cell);
    }

    /// Creates an object on the loading thread, and reports the result to the host.
    fn create<T: Send + Sync + 'static>(
        &self,
        id: Id,
        create: impl FnOnce() -> Result<T, LoadError> + Send + 'static,
    ) -> ObjectCell<T> {
        let cell = ObjectCell::default();
        let (target, connection) = (cell.clone(), self.connection.clone());
        let job = move || {
            let result = catch_unwind(AssertUnwindSafe(create));
            let result =
                result.unwrap_or_else(|_| Err(LoadError::Host("the worker panicked".into())));
            connection
                .send(&Event::Created(id, result.map(|object| drop(target.set(Arc::new(object))))));
        };

        // Sending can't fail, because the loading thread runs as long as the server exists.
        drop(self.loader.send(Box::new(job)));
        cell
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.connection.close();
        self.calls.cancel_all();
    }
}
