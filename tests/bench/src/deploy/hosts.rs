//! Runs three hosts in this process for the deployment benchmark. They share a PostgreSQL store and
//! an SQS queue. Each has its own state folder, sandbox and compiler.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use pumphouse_runtime::Host;
use pumphouse_sandbox::WorkerProgram;
use pumphouse_test_brokers::Postgres;
use tempfile::TempDir;

use super::tenant::Api;
use super::timed_source::{TimedSource, Timer};
use super::{HANDLER, QUEUE};
use crate::host::WORKER;
use crate::sqs::Server;

const HOSTS: usize = 3;

pub(super) struct Hosts {
    running: Vec<(Host, Api)>,
    _disks: TempDir,
    _postgres: Postgres,
}

impl Hosts {
    pub(super) async fn start(sqs: &Server, timer: &Timer) -> Result<Self> {
        let postgres = Postgres::start_with_fsync().await?;
        let (url, disks) = (postgres.create_database().await?, tempfile::tempdir()?);

        let mut running = Vec::new();
        for number in 0..HOSTS {
            let folder = disks.path().join(number.to_string());
            running.push(start_host(&folder, sqs, url.clone(), timer.clone()).await?);
        }
        Ok(Self { running, _disks: disks, _postgres: postgres })
    }

    pub(super) fn apis(&self) -> Vec<Api> {
        self.running.iter().map(|(_, api)| api.clone()).collect()
    }
}

async fn start_host(
    folder: &Path,
    sqs: &Server,
    database_url: String,
    timer: Timer,
) -> Result<(Host, Api)> {
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    let settings = sqs.settings();
    let text = format!(
        r#"
        host = {{ state = "state", admin.listen = "{address}" }}
        {settings}
        tenants.bench.handlers.deploy = {{}}
        subscriptions.deploy = {{ source.sqs.queue = "{QUEUE}", handler = "{HANDLER}" }}
        "#
    );

    let brokers = Server::brokers();
    fs::create_dir(folder)?;
    let config = pumphouse_config::parse(&text, &folder.join("pumphouse.toml"), &brokers)?;

    let host = Host::builder(config.config)
        .store(pumphouse_postgres::open(move || Ok(database_url.clone())).await?)
        .worker_program(WorkerProgram::this_program(WORKER))
        .customize(move |subscription| {
            let source = TimedSource::new(subscription.source.clone(), timer.clone());
            subscription.source = Arc::new(source);
        })
        .start()
        .await?;

    let token = fs::read_to_string(folder.join("state/admin.token"))?;
    let authorization = format!("Bearer {}", token.trim());
    Ok((host, Api { url: format!("http://{address}"), authorization }))
}
