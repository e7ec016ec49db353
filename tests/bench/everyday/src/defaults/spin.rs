//! Compares Pumphouse with Spin's SQS trigger. Both run the same component with their defaults.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result};
use serde_json::json;

use super::is_selected;
use super::stage::{FINDING_TIME, Job, Stage, Turn};
use crate::contestant::SECRETS;
use crate::process::Process;
use crate::rows::Runner;
use crate::setup::Setup;
use crate::throughput::median;

/// The path of the program `trigger-sqs`.
const PROGRAM_VARIABLE: &str = "PUMPHOUSE_SPIN";

/// The label, the component's variant, and the service's delay in milliseconds.
const JOBS: [(&str, &str, u32); 3] = [
    ("Spin's component parses 2 KB", "parsing", 0),
    ("Spin's component makes a request of 20 ms", "request", 20),
    ("Spin's component makes a request of 500 ms", "request", 500),
];

pub(super) fn measure(setup: &Setup, names: &[String]) -> Result<()> {
    let Some(program) = env::var_os(PROGRAM_VARIABLE).map(PathBuf::from) else {
        eprintln!("to compare with Spin, set {PROGRAM_VARIABLE} to the path of its `trigger-sqs`");
        return Ok(());
    };

    let mut stage = Stage::new(setup)?;
    for (label, variant, delay) in JOBS {
        if !is_selected(label, names) {
            continue;
        }

        let job = Job { component: pumphouse_e2e::guest("bench_spin"), variant };
        let mut rounds = Vec::new();
        for _ in 0..setup.rounds {
            let host = |stage: &Stage<'_>| stage.spawn(Runner::Pumphouse, &job, None, 0);
            let spin = |stage: &Stage<'_>| spawn_spin(setup, stage, &program, &job);
            let round = [
                stage.take_turn(host, delay, FINDING_TIME)?,
                stage.take_turn(spin, delay, FINDING_TIME)?,
            ];
            eprintln!("{label}: {round:.0?}");
            rounds.push(round);
        }
        print_row(label, &rounds)?;
    }
    Ok(())
}

/// Starts the trigger as `spin up` does, with the locked form of an application's manifest.
fn spawn_spin(setup: &Setup, stage: &Stage<'_>, program: &Path, job: &Job) -> Result<Process> {
    let (sqs, service) = (&stage.broker.endpoint, &stage.service.endpoint);
    let [(token_name, token), ..] = SECRETS;
    let application = json!({
        "spin_lock_version": 0,
        "metadata": { "name": "shop" },
        "triggers": [{
            "id": "orders",
            "trigger_type": "sqs",
            "trigger_config": {
                "component": "orders",
                "queue_url": format!("{sqs}/000000000000/orders"),
            },
        }],
        "components": [{
            "id": "orders",
            "metadata": { "allowed_outbound_hosts": [service] },
            "source": { "content_type": "application/wasm", "source": file_url(&job.component) },
            "env": { "SERVICE_URL": service, "VARIANT": job.variant, token_name: token },
        }],
    });
    let manifest = setup.folder.join("spin.lock");
    fs::write(&manifest, application.to_string())?;

    let text = format!(
        r#"[[client_tls]]
        component_ids = ["orders"]
        hosts = [{host:?}]
        ca_roots_file = {certificate:?}"#,
        host = service.split(['/', ':']).nth(3).context("the service has no host")?,
        certificate = setup.certificate.certificate,
    );
    let config = setup.folder.join("spin.toml");
    fs::write(&config, text)?;

    let mut command = Command::new(program);
    command.arg("--runtime-config-file").arg(config).env_clear().envs(SECRETS);
    command.envs([("AWS_REGION", "us-east-1"), ("AWS_ENDPOINT_URL", sqs)]);
    command.envs(["HOME", "SPIN_WORKING_DIR"].map(|name| (name, &setup.folder)));
    Process::start(command.env("SPIN_LOCKED_URL", file_url(&manifest)), &setup.log("spin"))
}

fn file_url(path: &Path) -> String {
    format!("file://{}", path.display())
}

/// Each round has our turn, and then Spin's.
fn print_row(label: &str, rounds: &[[Turn; 2]]) -> Result<()> {
    let both = |figure: fn(&Turn) -> f64| {
        let ours = median(rounds.iter().map(|[ours, _]| figure(ours)))?;
        let theirs = median(rounds.iter().map(|[_, theirs]| figure(theirs)))?;
        Some(format!("{ours:.0}/{theirs:.0}"))
    };
    let ratio = median(rounds.iter().map(|[ours, theirs]| ours.per_second / theirs.per_second));
    println!(
        "| {label} | {} | {:.2} × | {} | {} |",
        both(|it| it.per_second).context("no round")?,
        ratio.context("no round")?,
        both(|it| it.cpu_micros).context("no round")?,
        both(|it| it.memory_mib).context("no round")?,
    );
    Ok(())
}
