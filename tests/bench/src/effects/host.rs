//! A host that runs for all turns of a comparison.

use std::fmt::Write;
use std::sync::Arc;

use anyhow::{Result, ensure};
use pumphouse_runtime::Host;

use super::queue::{Queue, Route};
use super::turn_source::{Progress, TurnSource};
use crate::host::{HostSpec, time_with_workers};
use crate::measure::Sample;

pub(super) struct RunningHost<Q> {
    pub(super) route: Route<Q>,
    host: Host,
    progress: Arc<Progress>,
}

impl<Q: Queue> RunningHost<Q> {
    /// Lets the handler publish to the route's output.
    pub(super) async fn start(
        mut spec: HostSpec<'_>,
        component: &str,
        route: Route<Q>,
    ) -> Result<Self> {
        let output = route.output.endpoint();
        write!(spec.settings, "\ntenants.bench.handlers.work.grants.publish.events = {output}")?;

        let progress = Arc::new(Progress::new());
        let for_source = progress.clone();
        let host = spec
            .builder(component)?
            .databases(pumphouse_sql::databases(None))
            .customize(move |subscription| {
                let (inner, progress) = (subscription.source.clone(), for_source.clone());
                subscription.source = Arc::new(TurnSource { inner, progress });
            })
            .start()
            .await?;
        Ok(Self { route, host, progress })
    }

    /// Handles this number of messages. Returns the cost per message, including the worker's.
    pub(super) async fn consume(&self, messages: usize) -> Result<Sample> {
        time_with_workers(messages, self.progress.run_turn(messages)).await
    }

    pub(super) async fn stop(&self) -> Result<()> {
        ensure!(self.host.stop().await.clean, "the host did not stop cleanly");
        Ok(())
    }
}
