//! Runs hosts and commands in a folder with a configuration.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use serde_json::Value;
use tempfile::TempDir;

use crate::build::{binary, guests, shared_folder};
use crate::cli::{Ran, run};
use crate::host::Host;
use crate::log::{Call, Line, Log};
use crate::port::Port;

/// A folder with `pumphouse.toml` and the state directory `state`, and a port for the admin API.
#[derive(Debug)]
pub struct Scene {
    folder: TempDir,
    port: Port,
    host: String,
    environment: Vec<(String, String)>,
    logs: Mutex<Vec<Log>>,
}

impl Scene {
    /// Creates a scene with this configuration, which follows the table `[host]`. `{guests}` stands for the folder of
    /// the built guests, `{here}` for the scene's folder.
    ///
    /// # Panics
    /// Panics if the scene can't be created.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self::with_host("shutdown_timeout = \"10s\"", text)
    }

    /// Like [`Scene::new`], with these lines in the table `[host]`.
    ///
    /// # Panics
    /// Panics if the scene can't be created.
    #[must_use]
    pub fn with_host(host: &str, text: &str) -> Self {
        let folder = tempfile::Builder::new().prefix("pumphouse-e2e-").tempdir().expect("a folder");
        let scene = Self {
            folder,
            port: Port::reserve(),
            host: host.to_owned(),
            environment: Vec::new(),
            logs: Mutex::default(),
        };
        scene.keep_compiled();
        scene.configure(text);
        scene
    }

    /// Shares compiled guests between tests, because compiling takes long.
    fn keep_compiled(&self) {
        let state = self.path("state");
        let compiled = shared_folder(binary()).join("compiled");
        for folder in [&state, &compiled] {
            fs::create_dir_all(folder).expect("a folder");
            fs::set_permissions(folder, fs::Permissions::from_mode(0o700)).expect("ours alone");
        }
        symlink(compiled, state.join("cache")).expect("a link");
        // A host rejects artifacts that were compiled under another key.
        let key = state.join("cache.key");
        fs::write(&key, [7; 64]).expect("a key");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("ours alone");
    }

    /// Replaces the configuration atomically.
    ///
    /// # Panics
    /// Panics if the file can't be written.
    pub fn configure(&self, text: &str) {
        let new = self.path("pumphouse.toml.new");
        fs::write(&new, self.text(text)).expect("a configuration");
        fs::rename(new, self.config()).expect("a configuration");
    }

    /// The complete configuration: adds the table `[host]` and replaces the placeholders.
    #[must_use]
    pub fn text(&self, text: &str) -> String {
        let head = format!(
            "[host]\nstate = \"{{here}}/state\"\nadmin.listen = \"127.0.0.1:{}\"\nmax_instances = 64\n{}\n\n",
            self.port.number, self.host
        );
        (head + text)
            .replace("{guests}", &guests().display().to_string())
            .replace("{here}", &self.folder.path().display().to_string())
    }

    /// Sets an environment variable for later commands and hosts.
    pub fn set(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// A path in the scene's folder.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The path of the configuration.
    #[must_use]
    pub fn config(&self) -> PathBuf {
        self.path("pumphouse.toml")
    }

    /// The URL of the admin API.
    #[must_use]
    pub fn admin(&self) -> String {
        format!("http://127.0.0.1:{}", self.port.number)
    }

    /// The port of the admin API.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port.number
    }

    /// A `pumphouse` command. It doesn't inherit `RUST_LOG` or any variable that configures a broker's client.
    #[must_use]
    pub fn pumphouse<S: AsRef<std::ffi::OsStr>>(&self, arguments: &[S]) -> Command {
        let mut command = Command::new(binary());
        command.args(arguments).current_dir(self.folder.path());
        self.clean(&mut command);
        command
    }

    fn clean(&self, command: &mut Command) {
        let clouds = ["AWS_", "PUBSUB_", "GOOGLE_", "CLOUDSDK_", "ROCKETMQ_"];
        let ours =
            |name: &str| name == "RUST_LOG" || clouds.iter().any(|prefix| name.starts_with(prefix));
        for (name, _) in std::env::vars_os() {
            if name.to_str().is_some_and(ours) {
                command.env_remove(name);
            }
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
    }

    /// Runs `pumphouse COMMAND CONFIG …` to its end.
    ///
    /// # Panics
    /// Panics if the command doesn't end in time.
    #[must_use]
    pub fn command(&self, name: &str, rest: &[&str]) -> Ran {
        let config = self.config();
        let config = config.to_str().expect("a path in text");
        let mut command = self.pumphouse(&[&[name, config], rest].concat());
        run(&mut command, "")
    }

    /// Starts a host and waits until it is ready.
    ///
    /// # Panics
    /// Panics if the host isn't ready in time.
    #[must_use]
    pub fn start(&self) -> Host {
        let mut host = self.spawn();
        host.wait_ready();
        host
    }

    /// Starts a host without waiting until it is ready.
    #[must_use]
    pub fn spawn(&self) -> Host {
        self.spawn_through::<&str>(&[])
    }

    /// Starts a host through another program, as in `nsenter … pumphouse run …`.
    #[must_use]
    pub fn spawn_through<S: AsRef<std::ffi::OsStr>>(&self, program: &[S]) -> Host {
        let own = self.pumphouse(&["run".as_ref(), self.config().as_os_str()]);
        let Some((first, rest)) = program.split_first() else { return self.spawn_as(&own) };
        let mut command = Command::new(first);
        command.args(rest).arg(own.get_program()).args(own.get_args());
        command.current_dir(self.folder.path());
        self.clean(&mut command);
        self.spawn_as(&command)
    }

    /// Starts a command that runs a host.
    #[must_use]
    pub fn spawn_as(&self, command: &Command) -> Host {
        let mut logs = self.logs.lock().expect("the logs");
        let log = Log::at(self.path(&format!("host-{}.log", logs.len() + 1)));
        logs.push(log.clone());
        Host::start(command, log, self.admin())
    }

    /// The logs of all hosts, in the order in which they started.
    #[must_use]
    pub fn logs(&self) -> Vec<Log> {
        self.logs.lock().expect("the logs").clone()
    }

    /// The log lines of all hosts.
    #[must_use]
    pub fn lines(&self) -> Vec<Line> {
        self.logs().iter().flat_map(Log::lines).collect()
    }

    /// The calls that the conformance guest logged, on all hosts.
    #[must_use]
    pub fn calls(&self) -> Vec<Call> {
        self.logs().iter().flat_map(Log::calls).collect()
    }

    /// The ids of the messages for which a guest logged exactly this text, on all hosts.
    #[must_use]
    pub fn guest_said(&self, text: &str) -> Vec<String> {
        self.logs().iter().flat_map(|log| log.guest_said(text)).collect()
    }

    /// Publishes a message and returns its id.
    ///
    /// # Panics
    /// Panics if the host refuses the message.
    pub fn publish(&self, subscription: &str, body: &Value) -> String {
        self.publish_keyed(subscription, &[], body)
    }

    /// Publishes a message with additional arguments and returns its id.
    ///
    /// # Panics
    /// Panics if the host refuses the message.
    pub fn publish_keyed(&self, subscription: &str, arguments: &[&str], body: &Value) -> String {
        let mut ids = self.publish_all(subscription, arguments, std::slice::from_ref(body));
        ids.pop().expect("an id")
    }

    /// Publishes messages one after another and returns their ids.
    ///
    /// # Panics
    /// Panics if the host refuses a message.
    pub fn publish_all(&self, subscription: &str, rest: &[&str], bodies: &[Value]) -> Vec<String> {
        let ran = self.try_publish(subscription, rest, bodies).ok();
        let ids = published(&ran);
        assert_eq!(ids.len(), bodies.len(), "{ran:#?}");
        ids
    }

    /// Like [`Scene::publish_all`], but accepts a failure.
    pub fn try_publish(&self, subscription: &str, rest: &[&str], bodies: &[Value]) -> Ran {
        let config = self.config();
        let config = config.to_str().expect("a path in text");
        let first = ["publish", config, subscription, "--lines", "--json"];
        let lines: String = bodies.iter().map(|body| format!("{}\n", text_of(body))).collect();
        run(&mut self.pumphouse(&[&first, rest].concat()), &lines)
    }

    /// The messages waiting in an embedded queue, at most 100.
    ///
    /// # Panics
    /// Panics if the host doesn't answer.
    #[must_use]
    pub fn peek(&self, queue: &str) -> Vec<Value> {
        let ran = self.command("peek", &[queue, "--max", "100", "--json"]).ok();
        let answer: Value = serde_json::from_str(&ran.stdout).expect("JSON");
        answer["messages"].as_array().expect("messages").clone()
    }

    /// Copies a component into the scene's folder atomically.
    ///
    /// # Panics
    /// Panics if the component can't be copied.
    pub fn deploy(&self, name: &str, component: &Path) {
        let new = self.path(&format!("{name}.new"));
        fs::copy(component, &new).expect("a copy");
        fs::rename(new, self.path(name)).expect("a component in its place");
    }
}

/// The ids in the output of `publish --json`.
#[must_use]
pub(crate) fn published(ran: &Ran) -> Vec<String> {
    let lines = ran.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.filter_map(|line| line["id"].as_str().map(str::to_owned)).collect()
}

fn text_of(body: &Value) -> String {
    body.as_str().map_or_else(|| body.to_string(), str::to_owned)
}
