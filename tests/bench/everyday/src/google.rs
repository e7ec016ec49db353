//! Runs our example of a Cloud Run function in a host and in plain Python, and compares their
//! processor time and memory.
//!
//! Both receive from Pub/Sub's emulator, and call Storage and BigQuery over HTTPS. Plain Python
//! publishes with gRPC and without TLS, as its library does for an emulator. We don't compare
//! messages per second, because our stand-in for Google's services would be the bottleneck.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use pumphouse_test_brokers::{Google, PubsubEmulator, raw};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::contestant::POLL_INTERVAL;
use crate::process::Process;
use crate::report::Cells;
use crate::rows::Runner;
use crate::setup::Setup;
use crate::throughput::median;

const MESSAGES: usize = 500;
const QUICK_MESSAGES: usize = 20;
/// The host gets as many concurrent calls as Google's subscriber has threads.
const CONCURRENCY: usize = 10;
/// Long, because the host compiles the function during its first turn.
const TURN_TIMEOUT: Duration = Duration::from_mins(5);

/// `{"bucket":"orders","name":"input.txt"}` in base64.
const ORDER: &str = "eyJidWNrZXQiOiJvcmRlcnMiLCJuYW1lIjoiaW5wdXQudHh0In0=";

#[derive(Debug)]
struct Round {
    cpu_millis: f64,
    memory_mib: f64,
}

pub(crate) fn measure(setup: &Setup) -> Result<Cells> {
    let (component, mut worker) = setup.google_example()?;
    worker.arg(full_name("subscriptions/worker"));
    let config = setup.folder.join("google.toml");
    fs::write(&config, configuration(&setup.folder.join("state/google"), &component))?;
    let mut host = Command::new(&setup.program(Runner::Pumphouse).path);
    host.args(["run", "--config"]).arg(config);

    let cloud = Cloud::start()?;
    let mut host = cloud.spawn(setup, "host", host)?;
    let mut worker = cloud.spawn(setup, "worker", worker)?;

    let messages = if setup.is_quick { QUICK_MESSAGES } else { MESSAGES };
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..setup.rounds {
        ours.push(cloud.take_turn("host", &mut host, messages)?);
        theirs.push(cloud.take_turn("worker", &mut worker, messages)?);
    }

    let (ours, theirs) = (medians(&ours), medians(&theirs));
    let cell = |it: &Round| format!("{:.1} ms CPU, {:.0} MiB", it.cpu_millis, it.memory_mib);
    let (cpu, memory) = (ours.cpu_millis / theirs.cpu_millis, ours.memory_mib / theirs.memory_mib);
    Ok(vec![cell(&ours), cell(&theirs), format!("{cpu:.2} ×, {memory:.2} ×"), String::new()])
}

fn medians(rounds: &[Round]) -> Round {
    Round {
        cpu_millis: median(rounds.iter().map(|it| it.cpu_millis)).unwrap_or(f64::NAN),
        memory_mib: median(rounds.iter().map(|it| it.memory_mib)).unwrap_or(f64::NAN),
    }
}

/// The stand-ins for Google's services. The host and the plain worker each have a topic and a
/// subscription, named `host` and `worker`.
struct Cloud {
    runtime: Runtime,
    pubsub: PubsubEmulator,
    google: Google,
}

impl Cloud {
    fn start() -> Result<Self> {
        let runtime = Runtime::new()?;
        let pubsub = runtime.block_on(PubsubEmulator::start())?;
        let google = runtime.block_on(Google::start(&[("pubsub", pubsub.endpoint())]))?;
        let cloud = Self { runtime, pubsub, google };
        cloud.subscribe("results")?;
        Ok(cloud)
    }

    fn spawn(&self, setup: &Setup, name: &str, mut command: Command) -> Result<Process> {
        self.call("PUT", &format!("topics/{name}"), &Value::Null)?;
        self.subscribe(name)?;

        command.env_clear().envs(self.google.variables());
        command.env("PUBSUB_EMULATOR_HOST", self.pubsub.endpoint().trim_start_matches("http://"));
        command.env("GOOGLE_CLOUD_PROJECT", Google::PROJECT);
        Process::start(&mut command, &setup.log(&format!("google-{name}")))
    }

    fn take_turn(&self, name: &str, process: &mut Process, messages: usize) -> Result<Round> {
        // Warm up first, because idle instances and connections may have ended since the last turn.
        self.send_and_wait(name, process, messages / 2)?;

        let before = process.cpu_seconds()?;
        self.send_and_wait(name, process, messages)?;
        let cpu_millis = (process.cpu_seconds()? - before) * 1_000.0 / messages as f64;
        let round = Round { cpu_millis, memory_mib: process.memory_mib()? };
        eprintln!("the example for Google, {name}: {round:.1?}");
        Ok(round)
    }

    /// Publishes orders, and waits until the function has published a result for each.
    fn send_and_wait(&self, name: &str, process: &mut Process, messages: usize) -> Result<()> {
        let orders = json!({ "messages": vec![json!({ "data": ORDER }); messages] });
        let response = self.call("POST", &format!("topics/{name}:publish"), &orders)?;
        let mut waiting = BTreeSet::from_iter(items(&response, "messageIds").map(Value::to_string));

        let started = Instant::now();
        while !waiting.is_empty() {
            process.ensure_running()?;
            if process.log().contains("handler failed") || started.elapsed() > TURN_TIMEOUT {
                return Err(process.error("it didn't handle all messages"));
            }
            sleep(POLL_INTERVAL);

            let pull = json!({ "maxMessages": messages, "returnImmediately": true });
            let response = self.call("POST", "subscriptions/results:pull", &pull)?;
            for result in items(&response, "receivedMessages") {
                if let Some(id) = result.pointer("/message/attributes/order") {
                    waiting.remove(&id.to_string());
                }
            }
        }
        Ok(())
    }

    fn subscribe(&self, name: &str) -> Result<()> {
        let topic = full_name(&format!("topics/{name}"));
        let settings = json!({ "topic": topic, "ackDeadlineSeconds": 600 });
        self.call("PUT", &format!("subscriptions/{name}"), &settings).map(drop)
    }

    fn call(&self, method: &str, path: &str, input: &Value) -> Result<Value> {
        let (endpoint, path) = (self.pubsub.endpoint(), full_name(path));
        let response = self.runtime.block_on(raw::pubsub(&endpoint, method, &path, input))?;
        ensure!(response.status == 200, "{method} {path} failed: {}", response.body);
        Ok(response.body)
    }
}

fn items<'a>(object: &'a Value, key: &str) -> impl Iterator<Item = &'a Value> {
    object.get(key).and_then(Value::as_array).into_iter().flatten()
}

fn full_name(path: &str) -> String {
    format!("projects/{}/{path}", Google::PROJECT)
}

fn configuration(state: &Path, component: &Path) -> String {
    format!(
        r#"[host]
state = {state:?}
admin.listen = "off"

[tenants.acme.handlers.archive]
component = {component:?}
limits.memory = "256MiB"
grants.google_service_account = "archive@acme-shop.iam.gserviceaccount.com"
grants.http = [{{ host = "*.googleapis.com", methods = ["*"] }}]

[subscriptions.archive]
source.pubsub = {{ subscription = "host", mode = "pull" }}
handler = "acme/archive"
concurrency = {CONCURRENCY}
"#
    )
}
