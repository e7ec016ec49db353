//! A host in this process, with one subscription and the default settings.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use pumphouse_runtime::{Brokers, Host};
use pumphouse_sandbox::WorkerProgram;

use super::queue::{Queue, Route};
use super::turn_source::{Progress, TurnSource};
use crate::compile::WORKER;
use crate::measure::{Sample, Stopwatch};
use crate::{children, guests};

pub(super) struct HostSpec<'a, Q> {
    /// The hosts use it one after another, so they share compiled components.
    pub(super) folder: &'a Path,
    pub(super) brokers: Brokers,
    pub(super) component: &'static str,
    pub(super) route: Route<Q>,
    pub(super) concurrency: usize,
    /// More lines for the configuration, with their full keys.
    pub(super) settings: String,
}

pub(super) struct RunningHost<Q> {
    pub(super) route: Route<Q>,
    host: Host,
    progress: Arc<Progress>,
}

impl<Q: Queue> HostSpec<'_, Q> {
    pub(super) async fn start(self) -> Result<RunningHost<Q>> {
        let Self { folder, brokers, component, route, concurrency, settings } = self;
        let component = guests::component(component)?;
        let text = format!(
            r#"
            host = {{ state = "state", admin.listen = "off" }}
            tenants.bench.handlers.effects.component = {component:?}
            tenants.bench.handlers.effects.grants.publish.events = {output}
            subscriptions.effects.source = {input}
            subscriptions.effects.handler = "bench/effects"
            subscriptions.effects.concurrency = {concurrency}
            {settings}
            "#,
            input = route.input.endpoint(),
            output = route.output.endpoint(),
        );
        let config = pumphouse_config::parse(&text, &folder.join("pumphouse.toml"), &brokers)?;

        let progress = Arc::new(Progress::new());
        let for_source = progress.clone();
        let host = Host::builder(config.config)
            .worker_program(WorkerProgram::this_program(WORKER))
            .databases(pumphouse_sql::databases(None))
            .customize(move |subscription| {
                let (inner, progress) = (subscription.source.clone(), for_source.clone());
                subscription.source = Arc::new(TurnSource { inner, progress });
            })
            .start()
            .await?;
        Ok(RunningHost { route, host, progress })
    }
}

impl<Q: Queue> RunningHost<Q> {
    /// Handles this number of messages. Returns the cost per message, including the worker's.
    pub(super) async fn consume(&self, messages: usize) -> Result<Sample> {
        let before = children::worker_times();
        let watch = Stopwatch::start();
        self.progress.run_turn(messages).await?;
        let sample = watch.stop(messages);

        // A worker that has had a message stays for much longer than this.
        let used = |(thread, now): (i32, f64)| now - before.get(&thread).unwrap_or(&0.0);
        let worker_cpu: f64 = children::worker_times().into_iter().map(used).sum();
        Ok(Sample { cpu: sample.cpu + worker_cpu / messages as f64, ..sample })
    }

    pub(super) async fn stop(&self) -> Result<()> {
        ensure!(self.host.stop().await.clean, "the host did not stop cleanly");
        Ok(())
    }
}
