//! Runs one host for a whole comparison with the hand-written consumer. The two take turns, and the
//! host receives messages only during its own turns.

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
    /// Starts a host whose handler may publish to the route's output queue.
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

    /// Lets the host handle this number of messages. Returns the cost per message, including the
    /// processor time of its worker process.
    pub(super) async fn consume(&self, messages: usize) -> Result<Sample> {
        time_with_workers(messages, self.progress.run_turn(messages)).await
    }

    pub(super) async fn stop(&self) -> Result<()> {
        ensure!(self.host.stop().await.clean, "the host did not stop cleanly");
        Ok(())
    }
}
