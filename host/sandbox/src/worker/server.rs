//! Executes the host's commands, and holds the objects that they create.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pumphouse_http::{HttpClients, HttpSettings};
use rustix::process::{Resource, getrlimit};
use tokio_util::task::AbortOnDropHandle;

use super::call::{CallObjects, Calls, InstanceCell};
use super::connection::{Input, receive_reply, send};
use super::proxies::DialerProxy;
use crate::errors::SandboxError;
use crate::executor::{Artifact, Code, Executor, LoadError};
use crate::files::Bundle;
use crate::guest::Services;
use crate::protocol::{CallData, Command, Event, Id, Object, Reply, Setup, VersionData};
use crate::resources::build_runtime;
use crate::role::RoleKeys;
use crate::schedule::ComputingCalls;
use crate::settings::HandlerSpec;
use crate::util::spawn_thread;

/// How often an idle loading thread closes expired connections.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// Empty until the loading thread has created the object.
type ObjectCell<T> = Arc<OnceLock<Arc<T>>>;

pub(super) struct Server {
    executor: Arc<Executor>,
    http_clients: Arc<HttpClients>,
    calls: Arc<Calls>,
    /// Runs work on the loading thread.
    loader: Sender<Box<dyn FnOnce() + Send>>,
    components: HashMap<Id, ObjectCell<Code>>,
    versions: HashMap<Id, ObjectCell<Services>>,
    /// By the id of their version.
    roles: HashMap<Id, Arc<RoleKeys>>,
    /// For each version, the task that reports its [`ComputingCalls`] to the host.
    reporters: HashMap<Id, AbortOnDropHandle<()>>,
    instances: HashMap<Id, Arc<InstanceCell>>,
}

impl Server {
    /// Starts all of the worker's threads. They run until the process exits.
    pub(super) fn start(setup: Setup) -> Result<Self, SandboxError> {
        let runtime = Box::leak(Box::new(build_runtime(setup.threads, || {})?));
        let calls = Calls::new(&setup, runtime.handle().clone());
        let http = HttpSettings {
            admin_addresses: setup.admin_addresses,
            max_open_files: getrlimit(Resource::Nofile).current,
            ..HttpSettings::default()
        };
        let http_clients = Arc::new(HttpClients::new(http, |_| None));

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
            executor: Executor::new(setup.pools)?,
            http_clients,
            calls,
            loader,
            components: HashMap::new(),
            versions: HashMap::new(),
            roles: HashMap::new(),
            reporters: HashMap::new(),
            instances: HashMap::new(),
        })
    }

    pub(super) fn execute(&mut self, command: Command, input: &mut Input) -> io::Result<()> {
        match command {
            Command::Create(id, Object::Component { profile, max_memory }) => {
                let artifact = Artifact::File(input.take_file()?.into());
                let executor = self.executor.clone();
                let cell = self.create(id, move || executor.load(artifact, profile, max_memory));
                self.components.insert(id, cell);
            }
            Command::Create(id, Object::Version(data)) => {
                let archive = if data.bundle.is_some() { Some(input.take_file()?) } else { None };
                self.create_version(id, *data, archive.map(File::from));
            }
            Command::Release(id) => {
                self.components.remove(&id);
                self.versions.remove(&id);
                self.roles.remove(&id);
                self.reporters.remove(&id);
                self.instances.remove(&id);
            }
            Command::SetKeys(version, keys) => {
                if let Some(role) = self.roles.get(&version) {
                    role.set(keys);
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
                let socket = if has_socket { Some(input.take_file()?) } else { None };
                receive_reply(id, reply, socket);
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

    fn create_version(&mut self, id: Id, data: VersionData, archive: Option<File>) {
        let VersionData { spec, digest, bundle, roots, role } = data;
        let role = role.map(|(token, keys)| {
            let role = Arc::new(RoleKeys::with_token(token));
            role.set(keys);
            self.roles.insert(id, role.clone());
            role
        });

        let computing = Arc::new(ComputingCalls::default());
        self.reporters.insert(id, self.calls.report_computing(id, computing.clone()));

        let clients = self.http_clients.clone();
        let cell = self.create(id, move || {
            let spec = Arc::new(HandlerSpec::from(spec));
            let bundle = match bundle.zip(archive) {
                Some((index, archive)) => Arc::new(Bundle::import(index, archive)),
                None => Bundle::empty(),
            };

            clients.set_roots(roots);
            let http = clients.create(&spec.name, &spec.grants.http.clone().unwrap_or_default());
            let http = http.map_err(|error| LoadError::Host(error.into()))?;
            let http = http.with_dialer(DialerProxy { version: id });
            Ok(Services { computing, ..Services::new(spec, digest.into(), bundle, role, http) })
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
        let target = cell.clone();
        let job = move || {
            let result = catch_unwind(AssertUnwindSafe(create));
            let result =
                result.unwrap_or_else(|_| Err(LoadError::Host("the worker panicked".into())));
            send(&Event::Created(id, result.map(|object| drop(target.set(Arc::new(object))))));
        };

        // The thread runs as long as the server exists.
        drop(self.loader.send(Box::new(job)));
        cell
    }
}
