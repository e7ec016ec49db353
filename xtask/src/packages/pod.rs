//! Does a kubelet's work with Docker: starts, probes and stops the container of a pod's template.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::docker::{self, IMAGE, NETWORK, POSTGRES, PROJECT, docker, inspect};
use super::wait::wait_for;
use crate::run::{check, output};

const PROBES: [&str; 3] = ["startupProbe", "livenessProbe", "readinessProbe"];

/// The keys of a container's manifest that we translate into Docker's options, or that make no
/// difference here.
const CONTAINER_KEYS: &str = "name image imagePullPolicy ports startupProbe livenessProbe \
    readinessProbe lifecycle resources securityContext volumeMounts terminationMessagePath \
    terminationMessagePolicy";

pub(super) struct Pod<'a> {
    name: String,
    spec: &'a Value,
    container: &'a Value,
}

impl<'a> Pod<'a> {
    /// Starts a pod with new volumes, and waits for its probes. `sources` has a folder for each
    /// Secret and ConfigMap. Other containers reach the pod as `hostname`.
    pub(super) fn start(
        name: &str,
        spec: &'a Value,
        sources: &Path,
        hostname: &str,
    ) -> Result<Self> {
        let container = field(spec, "/containers/0")?;
        ensure_known_keys(container, CONTAINER_KEYS)?;
        let pod = Self { name: format!("{PROJECT}-{name}"), spec, container };

        let mut run = docker(&["run", "--detach", "--name", &pod.name]);
        run.args(["--network", NETWORK, "--network-alias", hostname]);
        run.args(pod.security_options()?);
        // Kubernetes writes `Gi` for Docker's `GiB`.
        run.arg(format!("--memory={}B", text(container, "/resources/limits/memory")?));
        for port in list(container, "/ports")? {
            run.arg(format!("--publish=127.0.0.1::{}", number(port, "/containerPort")?));
        }
        for mount in list(container, "/volumeMounts")? {
            run.arg(pod.create_volume(mount, sources)?);
        }
        check(run.arg(IMAGE))?;

        for probe in PROBES {
            wait_for(probe, || pod.probe(probe))?;
        }
        Ok(pod)
    }

    fn security_options(&self) -> Result<Vec<String>> {
        let pod = field(self.spec, "/securityContext")?;
        let container = field(self.container, "/securityContext")?;
        ensure_known_keys(pod, "runAsNonRoot runAsUser runAsGroup fsGroup seccompProfile")?;
        ensure_known_keys(
            container,
            "allowPrivilegeEscalation readOnlyRootFilesystem capabilities",
        )?;
        let profile = text(pod, "/seccompProfile/type")?;
        ensure!(profile == "RuntimeDefault", "can't test the seccomp profile {profile}");

        let mut options = vec![
            format!("--user={}:{}", number(pod, "/runAsUser")?, number(pod, "/runAsGroup")?),
            format!("--group-add={}", number(pod, "/fsGroup")?),
            format!("--read-only={}", field(container, "/readOnlyRootFilesystem")?),
        ];
        if container["allowPrivilegeEscalation"] == false {
            options.push("--security-opt=no-new-privileges".to_owned());
        }
        for capability in list(container, "/capabilities/drop")? {
            options.push(format!("--cap-drop={}", text(capability, "")?));
        }
        Ok(options)
    }

    /// Creates and fills a volume, with the owner and the modes that a kubelet would set. Returns
    /// Docker's option that mounts the volume.
    fn create_volume(&self, mount: &Value, sources: &Path) -> Result<String> {
        ensure_known_keys(mount, "name mountPath readOnly")?;
        let name = text(mount, "/name")?;
        let volume = find_named(list(self.spec, "/volumes")?, name)?;
        let group = number(self.spec, "/securityContext/fsGroup")?;

        let mut script = vec![format!("chgrp {group} /to; chmod 2777 /to")];
        if let Some(source) = volume.get("secret").or(volume.get("configMap")) {
            let folder = text(source, "/secretName").or_else(|_| text(source, "/name"))?;
            let mode = number(source, "/defaultMode")?;
            script.push(format!("cp /from/{folder}/* /to; chmod {mode:o} /to/*"));
        } else {
            ensure_known_keys(volume, "name emptyDir")?;
        }
        let volume = format!("{}-{name}", self.name);
        let from = format!("--volume={}:/from:ro", sources.display());
        run_shell(&[&from, &format!("--volume={volume}:/to")], &script.join("\n"))?;

        let access = if mount["readOnly"] == true { "ro" } else { "rw" };
        Ok(format!("--volume={volume}:{}:{access},nocopy", text(mount, "/mountPath")?))
    }

    /// Resolves the name or number of a port.
    pub(super) fn port(&self, port: &Value) -> Result<u64> {
        match port.as_str() {
            Some(name) => {
                number(find_named(list(self.container, "/ports")?, name)?, "/containerPort")
            }
            None => number(port, ""),
        }
    }

    /// Runs one of the container's HTTP probes once. Returns `false` if it hasn't succeeded yet but
    /// still may, and an error if it has failed.
    fn probe(&self, name: &str) -> Result<bool> {
        self.ensure_running()?;
        let request = field(self.container, &format!("/{name}/httpGet"))?;
        let port = self.port(field(request, "/port")?)?.to_string();
        let address = output(&mut docker(&["port", &self.name, &port]))?;
        let path = text(request, "/path")?;

        let mut curl = Command::new("curl");
        curl.args(["--insecure", "--noproxy", "*", "--max-time", "5"]);
        curl.args(["--output", "/dev/null", "--write-out", "%{http_code}"]);
        curl.arg(format!("{}://{}{path}", text(request, "/scheme")?, address.trim()));
        let answer = curl.output().context("curl could not be started")?;
        match String::from_utf8_lossy(&answer.stdout).as_ref() {
            "200" => Ok(true),
            "000" | "503" => Ok(false),
            status => bail!("the {name} failed: {path} on port {port} answered {status}"),
        }
    }

    fn ensure_running(&self) -> Result<()> {
        ensure!(inspect(&self.name, ".State.Running")? == "true", "{} has stopped", self.name);
        Ok(())
    }

    pub(super) fn log(&self) -> Result<String> {
        docker::log(&self.name)
    }

    pub(super) fn wait_for_log(&self, text: &str) -> Result<()> {
        wait_for(&format!("`{text}` in the log of {}", self.name), || {
            self.ensure_running()?;
            Ok(self.log()?.contains(text))
        })
    }

    /// Runs a script that sees the pod's processes.
    pub(super) fn debug(&self, script: &str) -> Result<String> {
        run_shell(&[&format!("--pid=container:{}", self.name)], script)
    }

    /// Sends SIGTERM, and fails unless the host exits cleanly within the rest of the grace period.
    pub(super) fn stop(&self) -> Result<()> {
        let grace_period = number(self.spec, "/terminationGracePeriodSeconds")?;
        let pre_stop = number(self.container, "/lifecycle/preStop/sleep/seconds")?;
        let seconds = grace_period.saturating_sub(pre_stop).to_string();
        check(&mut docker(&["stop", "-t", &seconds, &self.name]))?;

        let code = inspect(&self.name, ".State.ExitCode")?;
        ensure!(code == "0", "{} exited with code {code} after SIGTERM", self.name);
        Ok(())
    }
}

/// Runs a shell script in a temporary container. It uses PostgreSQL's image, because ours has no
/// shell.
fn run_shell(options: &[&str], script: &str) -> Result<String> {
    let image = inspect(POSTGRES, ".Image")?;
    let mut run = docker(&["run", "--rm", "--user=0", "--network=none", "--entrypoint=sh"]);
    output(run.args(options).args([&image, "-ec", script]))
}

/// Fails if the object has a key that isn't in `known`. Otherwise a setting that somebody adds to
/// the manifest would be ignored, and the test would still pass.
fn ensure_known_keys(object: &Value, known: &str) -> Result<()> {
    for key in object.as_object().context("expected an object")?.keys() {
        let is_known = known.split(' ').any(|name| name == key);
        ensure!(is_known, "can't translate the manifest's `{key}`; add it to {}", file!());
    }
    Ok(())
}

fn find_named<'a>(items: &'a [Value], name: &str) -> Result<&'a Value> {
    let item = items.iter().find(|item| item["name"] == name);
    item.with_context(|| format!("the pod has no port or volume `{name}`"))
}

fn field<'a>(value: &'a Value, pointer: &str) -> Result<&'a Value> {
    value.pointer(pointer).with_context(|| format!("the pod has no {pointer}"))
}

fn text<'a>(value: &'a Value, pointer: &str) -> Result<&'a str> {
    field(value, pointer)?.as_str().with_context(|| format!("{pointer} is not a string"))
}

fn number(value: &Value, pointer: &str) -> Result<u64> {
    field(value, pointer)?.as_u64().with_context(|| format!("{pointer} is not a number"))
}

fn list<'a>(value: &'a Value, pointer: &str) -> Result<&'a Vec<Value>> {
    field(value, pointer)?.as_array().with_context(|| format!("{pointer} is not a list"))
}
