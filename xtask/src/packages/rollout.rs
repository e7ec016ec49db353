//! Replaces a handler and then a pod, while messages arrive. It uses Compose's PostgreSQL.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::api_server::Manifests;
use super::certificate;
use super::docker::{IMAGE, NETWORK, POSTGRES, docker};
use super::pod::Pod;
use super::wait::wait_for;
use crate::run::{check, output, root};

const HOSTNAME: &str = "pumphouse.test";
const TOKEN: &str = "a-token-that-is-only-for-this-test";

pub(super) fn test(manifests: &Manifests, folder: &Path) -> Result<()> {
    let sources = folder.join("volumes");
    write_config(manifests, &sources)?;
    let certificate = write_secrets(&sources)?;
    for database in ["store", "queues"] {
        check(&mut psql(&[], "postgres", &format!("CREATE DATABASE {database}")))?;
    }

    let spec = manifests.get("Deployment", "/spec/template/spec")?;
    let old = Pod::start("old-pod", spec, &sources, HOSTNAME)?;
    let port = old.port(manifests.get("Service", "/spec/ports/0/targetPort")?)?;
    let client = Client { port, certificate };
    println!("ok: the image runs with the Deployment's settings, and passes its probes");

    client.deploy("acme/orders", "greeter")?;
    query("CREATE TABLE load AS SELECT 0 AS sent, true AS is_on")?;
    check(&mut psql(&["--detach"], "queues", include_str!("load.sql")))?;
    old.wait_for_log("Hello, ")?;
    // The second version is the test handler `conformance`, which does what a message's `do` says.
    client.deploy("acme/orders", "conformance")?;
    // Only the second version logs the delivery count, so this text shows that it has taken over.
    old.wait_for_log(" count=0 ")?;
    println!("ok: a handler is deployed over TLS, and replaced under load");

    check_walls(&old, &client)?;
    println!("ok: the engine stops a handler at its memory limit, and workers are confined");

    check_drain(&old, &client)?;
    println!("ok: after SIGTERM, a running call finishes");

    let new = Pod::start("new-pod", spec, &sources, HOSTNAME)?;
    new.wait_for_log(" count=0 ")?;
    let sent = finish_load(&old, &new)?;
    println!("ok: a new container takes over, and each of {sent} messages was handled once");
    Ok(())
}

fn write_config(manifests: &Manifests, sources: &Path) -> Result<()> {
    let text = |pointer| manifests.get("ConfigMap", pointer)?.as_str().context("expected a string");
    let config = text("/data/pumphouse.toml")?;
    let (host, _) = config.split_once("[sqs]").context("the ConfigMap has no [sqs]")?;

    let folder = sources.join(text("/metadata/name")?);
    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join("pumphouse.toml"), [host, include_str!("queues.toml")].concat())?)
}

/// Writes the Secrets of docs/guides/containers.md. Returns the path of the certificate.
fn write_secrets(sources: &Path) -> Result<PathBuf> {
    let url = |name| format!("postgres://pumphouse:pumphouse@postgres/{name}?sslmode=disable");
    let folder = sources.join("pumphouse");
    fs::create_dir_all(&folder)?;
    fs::write(folder.join("admin-token"), TOKEN)?;
    fs::write(folder.join("secrets-key"), "a-key-that-is-only-for-this-one-test")?;
    fs::write(folder.join("database-url"), url("store"))?;
    fs::write(folder.join("queues-url"), url("queues"))?;

    let folder = sources.join("pumphouse-tls");
    certificate::create(&folder, &format!("DNS:{HOSTNAME}"))?;
    let certificate = folder.join("tls.crt");
    // The client runs as the image's user, so the certificate must be readable by everyone.
    fs::set_permissions(&certificate, Permissions::from_mode(0o644))?;
    Ok(certificate)
}

/// Checks that the sandbox enforces a memory limit, and that the workers are confined.
fn check_walls(pod: &Pod, client: &Client) -> Result<()> {
    client.deploy("hostile/attacks", "conformance")?;
    client.publish("attacks", &json!({ "do": "memory" }))?;
    pod.wait_for_log("memory limit exceeded")?;

    // A warning would name each missing part of the confinement, such as Landlock.
    let status: Value = serde_json::from_str(&client.run(&["status", "--json"])?)?;
    for list in ["/workers/warnings", "/workers/failures"] {
        let problems = status.pointer(list).with_context(|| format!("the status has no {list}"))?;
        ensure!(*problems == json!([]), "the workers have problems: {problems}");
    }

    // Check with the kernel that each worker has added a seccomp filter. The host, which is process
    // 1, has only Docker's filter, so no worker may have the same number of filters.
    let host = pod.debug("grep Seccomp_filters /proc/1/status")?;
    let workers = pod.debug(
        "grep -h Seccomp_filters /dev/null $(grep -l 'Name:.pumphouse-work' /proc/[0-9]*/status)",
    )?;
    ensure!(!workers.contains(&host), "a worker has added no seccomp filter");
    Ok(())
}

fn check_drain(pod: &Pod, client: &Client) -> Result<()> {
    let finish = json!({ "do": "log", "text": "slow call finished" });
    let sleep = json!({ "do": "sleep", "ms": 15_000, "then": finish });
    client
        .publish("orders", &json!({ "do": "log", "text": "slow call started", "then": sleep }))?;
    pod.wait_for_log("slow call started")?;
    pod.stop()?;

    let log = pod.log()?;
    let (_, draining) = log.split_once("shutting down").context("the host logged no shutdown")?;
    ensure!(draining.contains("slow call finished"), "the call didn't finish during the shutdown");
    Ok(())
}

/// Stops the load and the new pod, and looks for each message in the logs. Returns their number.
fn finish_load(old: &Pod, new: &Pod) -> Result<u32> {
    let sent = query("UPDATE load SET is_on = false RETURNING sent")?.parse()?;
    wait_for("an empty queue", || Ok(query("SELECT count(*) FROM pgmq.q_orders")? == "0"))?;
    new.stop()?;
    ensure!(!new.log()?.contains("slow call"), "the drained message was delivered again");

    let logs = old.log()? + &new.log()?;
    for number in 1..=sent {
        let calls = logs.matches(&format!("<{number}>")).count();
        ensure!(calls == 1, "message {number} of {sent} was handled {calls} times");
    }
    Ok(sent)
}

fn query(statement: &str) -> Result<String> {
    Ok(output(&mut psql(&[], "queues", statement))?.trim().to_owned())
}

fn psql(exec_options: &[&str], database: &str, statement: &str) -> Command {
    let mut exec = docker(&["exec"]);
    exec.args(exec_options).args([POSTGRES, "psql", "--username=pumphouse", "--dbname", database]);
    exec.args(["--quiet", "--tuples-only", "--command", statement]);
    exec
}

/// Runs commands from another container, as a tenant on another machine would.
struct Client {
    port: u64,
    certificate: PathBuf,
}

impl Client {
    fn run(&self, arguments: &[&str]) -> Result<String> {
        let handlers = root().join("tests/frozen/handler-1.0.0");
        let mut run = docker(&["run", "--rm", "--network", NETWORK]);
        run.arg(format!("--volume={}:/handlers:ro", handlers.display()));
        run.arg(format!("--volume={}:/tls.crt:ro", self.certificate.display()));
        run.arg(format!("--env=PUMPHOUSE_URL=https://{HOSTNAME}:{}", self.port));
        run.arg(format!("--env=PUMPHOUSE_TOKEN={TOKEN}"));
        output(run.args(["--env=SSL_CERT_FILE=/tls.crt", IMAGE]).args(arguments))
    }

    fn deploy(&self, handler: &str, component: &str) -> Result<()> {
        let file = format!("/handlers/{component}.wasm");
        self.run(&["deploy", &file, "--handler", handler]).map(drop)
    }

    fn publish(&self, subscription: &str, body: &Value) -> Result<()> {
        self.run(&["publish", subscription, "--body", &body.to_string()]).map(drop)
    }
}
