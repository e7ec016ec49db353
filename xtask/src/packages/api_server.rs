//! Applies the manifests to a temporary Kubernetes API server, which has no nodes.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::certificate;
use super::wait::wait_for;
use crate::cache::cache;
use crate::run::{check, output, root, run};

const VERSION: &str = "1.34";

/// The objects as the server has stored them, with its defaults.
pub(super) struct Manifests(Value);

impl Manifests {
    /// A part of the only object of this kind.
    pub(super) fn get(&self, kind: &str, pointer: &str) -> Result<&Value> {
        let objects = self.0.get("items").and_then(Value::as_array).context("no manifests")?;
        let object = objects.iter().find(|object| object["kind"] == kind);
        let part = object.and_then(|object| object.pointer(pointer));
        part.with_context(|| format!("the manifests have no {kind} with {pointer}"))
    }
}

pub(super) fn apply_manifests(folder: &Path) -> Result<Manifests> {
    let programs = install()?;
    let folder = folder.join("kubernetes");
    certificate::create(&folder, "IP:127.0.0.1")?;
    fs::write(folder.join("tokens.csv"), "test,test,test,system:masters")?;
    // With this empty file, kubectl knows nothing about the user's clusters.
    fs::write(folder.join("kubeconfig"), "")?;
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();

    let mut servers = [start_etcd(&programs, &folder)?, start_api(&programs, &folder, port)?];
    let kubectl = |arguments: &[&str]| {
        let mut command = Command::new(programs.join("kubectl"));
        command.args(arguments).arg(format!("--server=https://127.0.0.1:{port}"));
        command.args(["--kubeconfig=kubeconfig", "--cache-dir=cache", "--request-timeout=1m"]);
        command.args(["--token=test", "--certificate-authority=tls.crt"]).current_dir(&folder);
        command
    };
    wait_for("the API server", || {
        servers.iter_mut().try_for_each(Server::ensure_running)?;
        Ok(check(&mut kubectl(&["get", "--raw=/readyz"])).is_ok())
    })?;

    // Check the manifests against Kubernetes' security policy `restricted`. We use the mode `warn`
    // and fail on warnings, because the mode `enforce` checks only pods, not a Deployment's
    // template.
    let policy = "pod-security.kubernetes.io/warn=restricted";
    check(&mut kubectl(&["create", "namespace", "test"]))?;
    check(&mut kubectl(&["label", "namespace", "test", policy]))?;

    let apply = |kind_of_input: &str, input: &Path| {
        let mut apply = kubectl(&["apply", "--validate=strict", "--warnings-as-errors"]);
        output(apply.args(["--namespace=test", "--output=json", kind_of_input]).arg(input))
    };
    apply("--filename", &save_cron_job(&folder)?)?;
    Ok(Manifests(serde_json::from_str(&apply("--kustomize", &root().join("deploy/kubernetes"))?)?))
}

/// Copies the `CronJob` from the guide to scheduled work into a file, and returns its path.
fn save_cron_job(folder: &Path) -> Result<PathBuf> {
    let guide = fs::read_to_string(root().join("docs/guides/scheduled-work.md"))?;
    let manifest = guide.split("```").find_map(|block| block.strip_prefix("yaml\n# cronjob.yaml"));
    let file = folder.join("cronjob.yaml");
    fs::write(&file, manifest.context("the guide has no cronjob.yaml")?)?;
    Ok(file)
}

/// Returns the folder of the programs.
fn install() -> Result<PathBuf> {
    let prefix = cache().join(format!("kubernetes-{VERSION}"));
    let programs = prefix.join("bin");
    if !["etcd", "kube-apiserver", "kubectl"].iter().all(|name| programs.join(name).exists()) {
        let mut create = Command::new("micromamba");
        create.args(["create", "--yes", "--quiet", "--channel=conda-forge", "--prefix"]);
        create.arg(&prefix).arg("etcd");
        create.args(["server", "client"].map(|part| format!("kubernetes-{part}={VERSION}")));
        run(&mut create).context("can't install Kubernetes, which needs micromamba")?;
    }
    Ok(programs)
}

fn start_etcd(programs: &Path, folder: &Path) -> Result<Server> {
    // These are sockets in the folder. etcd wants their names to look like addresses.
    let mut etcd = Command::new(programs.join("etcd"));
    etcd.args(["--listen-client-urls=unix://etcd:0", "--advertise-client-urls=unix://etcd:0"]);
    etcd.arg("--listen-peer-urls=unix://peer:0");
    Server::start(etcd.current_dir(folder), folder.join("etcd.log"))
}

fn start_api(programs: &Path, folder: &Path, port: u16) -> Result<Server> {
    let mut server = Command::new(programs.join("kube-apiserver"));
    server.arg(format!("--secure-port={port}")).args([
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--etcd-servers=unix://etcd:0",
        "--tls-cert-file=tls.crt",
        "--tls-private-key-file=tls.key",
        "--token-auth-file=tokens.csv",
        "--service-account-issuer=test",
        "--service-account-key-file=tls.key",
        "--service-account-signing-key-file=tls.key",
    ]);
    Server::start(server.current_dir(folder), folder.join("kube-apiserver.log"))
}

/// A process that is killed on drop.
struct Server {
    child: Child,
    log: PathBuf,
}

impl Server {
    fn start(command: &mut Command, log: PathBuf) -> Result<Self> {
        let file = File::create(&log)?;
        Ok(Self { child: command.stdout(file.try_clone()?).stderr(file).spawn()?, log })
    }

    fn ensure_running(&mut self) -> Result<()> {
        ensure!(self.child.try_wait()?.is_none(), "a server stopped; see {}", self.log.display());
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Both fail only if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
