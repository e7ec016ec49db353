//! Runs hosts and commands in a folder with a configuration.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use serde_json::Value;
use tempfile::TempDir;

use crate::admin::{set_token_files, token};
use crate::build::{binary, guests};
use crate::cli::{Output, run, run_within};
use crate::host::Host;
use crate::log::{Call, Line, Log};
use crate::port::Port;
use crate::wait::TIMEOUT;

/// A folder with `pumphouse.toml` and the state directory `state`, and a port for the admin API.
#[derive(Debug)]
pub struct TestEnv {
    folder: TempDir,
    port: Port,
    host: String,
    environment: Vec<(String, String)>,
    logs: Mutex<Vec<Log>>,
}

impl TestEnv {
    /// Creates an environment whose configuration is a generated table `[host]`, followed by
    /// `text`. In `text`, `{guests}` stands for the folder of the built test handlers, and `{here}`
    /// for the test's folder.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self::with_host("shutdown_timeout = \"10s\"", text)
    }

    /// Like [`TestEnv::new`], with these lines in the table `[host]`.
    #[must_use]
    pub fn with_host(host: &str, text: &str) -> Self {
        // Resolves symbolic links, because tests compare paths, and on macOS the temporary folder's
        // path contains a link.
        let parent = std::env::temp_dir().canonicalize().expect("a temporary folder");
        let folder =
            tempfile::Builder::new().prefix("pumphouse-e2e-").tempdir_in(parent).expect("a folder");
        let env = Self {
            folder,
            port: Port::reserve(),
            host: host.to_owned(),
            environment: Vec::new(),
            logs: Mutex::default(),
        };
        let link = format!("user-state/pumphouse/hosts/{}/admin.token", env.port());
        let token_files = ["admin.token", "state/admin.token", &link].map(|name| env.path(name));
        set_token_files(env.admin(), token_files.into());
        // Tests share compiled guests, because compiling takes long.
        env.link_compile_cache(pumphouse_test_support::compile_cache());
        env.configure(text);
        env
    }

    /// Deletes the state directory, as if the machine was replaced. The link to the cache of
    /// compiled guests is restored, unless the test had already removed it.
    pub fn wipe_state(&self) {
        let compiled = fs::read_link(self.path("state/cache"));
        fs::remove_dir_all(self.path("state")).expect("a state folder");
        if let Ok(compiled) = compiled {
            self.link_compile_cache(compiled);
        }
    }

    /// Gives this test a private cache of compiled code. Call it before starting a host that
    /// deletes compiled code, because other tests need the shared cache.
    pub fn use_separate_compile_cache(&self) {
        fs::remove_file(self.path("state/cache")).expect("a link");
        self.link_compile_cache(self.path("compile-cache"));
    }

    fn link_compile_cache(&self, compiled: PathBuf) {
        let state = self.path("state");
        for folder in [&state, &compiled] {
            fs::create_dir_all(folder).expect("a folder");
            fs::set_permissions(folder, fs::Permissions::from_mode(0o700)).expect("permissions");
        }
        symlink(compiled, state.join("cache")).expect("a link");
    }

    /// Replaces the configuration atomically.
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
    pub fn set_var(&mut self, name: &str, value: &str) {
        self.environment.push((name.to_owned(), value.to_owned()));
    }

    /// Sets several variables, like [`TestEnv::set_var`].
    pub fn set_vars(&mut self, variables: &[(&str, String)]) {
        for (name, value) in variables {
            self.set_var(name, value);
        }
    }

    /// A path in the test's folder.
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

    /// The host's admin token, which the host usually generates. A test that configures a token
    /// instead must write it to `admin.token` in the test's folder.
    #[must_use]
    pub fn token(&self) -> String {
        token(&(self.admin() + "/"))
    }

    /// The port of the admin API.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port.number
    }

    /// A `pumphouse` command. It doesn't inherit `RUST_LOG` or any variable that configures a
    /// broker's client or traces.
    #[must_use]
    pub fn pumphouse<S: AsRef<std::ffi::OsStr>>(&self, arguments: &[S]) -> Command {
        let mut command = Command::new(binary());
        command.args(arguments).current_dir(self.folder.path());
        self.set_environment(&mut command);
        command
    }

    fn set_environment(&self, command: &mut Command) {
        command.env("XDG_CACHE_HOME", self.path("user-cache"));
        command.env("XDG_STATE_HOME", self.path("user-state"));
        command.env_remove("PUMPHOUSE_URL").env_remove("PUMPHOUSE_TOKEN");
        let prefixes = ["AWS_", "PUBSUB_", "GOOGLE_", "CLOUDSDK_", "ROCKETMQ_", "OTEL_"];
        let is_hidden = |name: &str| {
            name == "RUST_LOG" || prefixes.iter().any(|prefix| name.starts_with(prefix))
        };
        for (name, _) in std::env::vars_os() {
            if name.to_str().is_some_and(is_hidden) {
                command.env_remove(name);
            }
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
    }

    /// Runs `pumphouse COMMAND -c CONFIG …` to its end.
    #[must_use]
    pub fn command(&self, name: &str, extra: &[&str]) -> Output {
        let config = self.config();
        let config = config.to_str().expect("a UTF-8 path");
        let mut command = self.pumphouse(&[&[name, "-c", config], extra].concat());
        run(&mut command, "")
    }

    /// Runs a command about one handler, such as `deploy`, to its end.
    #[must_use]
    pub fn for_handler(&self, handler: &str, arguments: &[&str]) -> Output {
        // A host compiles at low priority, which is slow on a busy machine.
        run_within(3 * TIMEOUT, self.pumphouse(arguments).args(["--handler", handler]), "")
    }

    /// Runs `pumphouse dead-letters …` to its end.
    #[must_use]
    pub fn dead_letters(&self, arguments: &[&str]) -> Output {
        // An earlier redrive or discard may still have leases on the dead letters. The command then
        // waits up to a minute for those leases to expire.
        run_within(3 * TIMEOUT, self.pumphouse(&["dead-letters"]).args(arguments), "")
    }

    /// Starts a host and waits until it is ready.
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
        let host = self.pumphouse(&["run".as_ref(), "-c".as_ref(), self.config().as_os_str()]);
        let Some((first, extra)) = program.split_first() else { return self.spawn_command(&host) };
        let mut command = Command::new(first);
        command.args(extra).arg(host.get_program()).args(host.get_args());
        command.current_dir(self.folder.path());
        self.set_environment(&mut command);
        self.spawn_command(&command)
    }

    /// Starts a command that runs a host.
    #[must_use]
    pub fn spawn_command(&self, command: &Command) -> Host {
        let mut logs = self.logs.lock().expect("the logs");
        let log = Log::new(self.path(&format!("host-{}.log", logs.len() + 1)));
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

    /// The ids of the messages for which the conformance guest logged "done", on all hosts.
    #[must_use]
    pub fn done_ids(&self) -> Vec<String> {
        self.logs().iter().flat_map(Log::done_ids).collect()
    }

    /// The delivery counts of a message's calls on all hosts, in order.
    #[must_use]
    pub fn delivery_counts(&self, id: &str) -> Vec<u32> {
        self.calls().iter().filter(|call| call.id == id).map(|call| call.count).collect()
    }

    /// Publishes a message and returns its id.
    pub fn publish(&self, subscription: &str, body: &Value) -> String {
        self.publish_with(subscription, &[], body)
    }

    /// Publishes a message with additional arguments and returns its id.
    pub fn publish_with(&self, subscription: &str, arguments: &[&str], body: &Value) -> String {
        let mut ids = self.publish_all(subscription, arguments, std::slice::from_ref(body));
        ids.pop().expect("an id")
    }

    /// Publishes messages one after another and returns their ids.
    pub fn publish_all(&self, subscription: &str, extra: &[&str], bodies: &[Value]) -> Vec<String> {
        let output = self.try_publish(subscription, extra, bodies).ok();
        let ids = output.published_ids();
        assert_eq!(ids.len(), bodies.len(), "{output:#?}");
        ids
    }

    /// Like [`TestEnv::publish_all`], but returns the command's output, even if the command failed.
    pub fn try_publish(&self, subscription: &str, extra: &[&str], bodies: &[Value]) -> Output {
        let config = self.config();
        let config = config.to_str().expect("a UTF-8 path");
        let first = ["publish", "-c", config, subscription, "--lines", "--json"];
        let lines: String = bodies.iter().map(|body| format!("{}\n", text_of(body))).collect();
        run(&mut self.pumphouse(&[&first, extra].concat()), &lines)
    }

    /// The messages waiting in an embedded queue, at most 100.
    #[must_use]
    pub fn peek(&self, queue: &str) -> Vec<Value> {
        let output = self.command("peek", &[queue, "--max", "100", "--json"]).ok();
        let response: Value = serde_json::from_str(&output.stdout).expect("JSON");
        response["messages"].as_array().expect("messages").clone()
    }

    /// Copies a component into the test's folder atomically.
    pub fn deploy(&self, name: &str, component: &Path) {
        let new = self.path(&format!("{name}.new"));
        fs::copy(component, &new).expect("a copy");
        fs::rename(new, self.path(name)).expect("a renamed component");
    }
}

fn text_of(body: &Value) -> String {
    body.as_str().map_or_else(|| body.to_string(), str::to_owned)
}
