//! The entry point: starts and stops jobs, and forwards queries.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_contract::Clock;
use pumphouse_contract::dead_letters::{
    DeadLetter, DeadLetters, Filter, IndexResult, JobRequest, JobStatus, Owner, Page, Summary,
    tenant_of_job,
};
use pumphouse_contract::store::{Cluster, Store};
use pumphouse_contract::tokens::tenant_of;
use tokio_util::task::TaskTracker;

use crate::catalog::Catalog;
use crate::context::{Context, MAX_CONCURRENT_DESTINATIONS};
use crate::job::{CANCELLED, Job};
use crate::plan::Plan;
use crate::{pass, query, sharing};

/// The maximum number of the operator's jobs. A new job replaces the oldest one that has ended.
const MAX_JOBS: usize = 16;
/// The same for each tenant, so that none can use up the jobs of the others.
const MAX_TENANT_JOBS: usize = 4;

/// The dead letters of a host. Use it through the trait [`DeadLetters`].
pub struct DeadLetterService {
    context: Arc<Context>,
    /// `None` unless the store is shared.
    cluster: Option<Arc<dyn Cluster>>,
    /// The jobs that this host has started.
    jobs: Mutex<VecDeque<Arc<Job>>>,
    tasks: TaskTracker,
}

impl DeadLetterService {
    /// Creates the service. It does nothing until it's called.
    #[must_use]
    pub fn new(store: &Store, catalog: Arc<dyn Catalog>, clock: Arc<dyn Clock>) -> Self {
        Self {
            context: Arc::new(Context::new(store, catalog, clock)),
            cluster: store.cluster.clone(),
            jobs: Mutex::default(),
            tasks: TaskTracker::new(),
        }
    }

    /// Stops all jobs. Waits until they have finished the dead letters that they began, and
    /// released the others.
    pub async fn stop(&self) {
        self.cancel_all();
        self.tasks.wait().await;
    }

    /// Like [`stop`](Self::stop), without waiting.
    pub fn cancel_all(&self) {
        self.tasks.close();
        for job in self.jobs.lock().iter() {
            job.stop("the host is stopping");
        }
    }

    /// Runs a job and returns its id, unless too many are running or the host is stopping.
    fn spawn(&self, job: Arc<Job>) -> Option<String> {
        let mut jobs = self.jobs.lock();
        if self.tasks.is_closed() {
            return None;
        }
        let tenant = tenant_of_job(&job.id);
        let is_own = |other: &Job| tenant_of_job(&other.id) == tenant;
        let max_jobs = if tenant.is_some() { MAX_TENANT_JOBS } else { MAX_JOBS };
        if jobs.iter().filter(|other| is_own(other)).count() >= max_jobs {
            let oldest = jobs.iter().position(|other| is_own(other) && other.has_ended())?;
            jobs.remove(oldest);
        }

        self.tasks.spawn(run(self.context.clone(), job.clone()));
        if let Some(cluster) = self.cluster.clone() {
            self.tasks.spawn(sharing::keep_saving(cluster, job.clone(), self.tasks.clone()));
        }

        let id = job.id.clone();
        jobs.push_back(job);
        Some(id)
    }

    fn job(&self, id: &str) -> Option<Arc<Job>> {
        self.jobs.lock().iter().find(|job| job.id == id).cloned()
    }
}

impl DeadLetters for DeadLetterService {
    fn owner(&self, tenant: &str) -> Owner {
        let catalog = &self.context.catalog;
        let is_own = |subscription: &String| {
            catalog.target(subscription).is_some_and(|it| tenant_of(&it.handler) == tenant)
        };

        let mut destinations = catalog.destinations();
        destinations.retain(|it| !it.has_several_tenants && it.subscriptions.iter().any(is_own));
        let destinations = destinations.into_iter().map(|it| it.name).collect();
        Owner { tenant: tenant.to_owned(), destinations }
    }

    fn summary(&self, filter: Filter) -> IndexResult<'_, Summary> {
        Box::pin(async move { query::summarize(&self.context, &filter).await })
    }

    fn list(&self, filter: Filter, after: Option<String>, limit: usize) -> IndexResult<'_, Page> {
        Box::pin(async move { query::list(&self.context, &filter, after, limit).await })
    }

    fn get(&self, id: String) -> IndexResult<'_, Option<DeadLetter>> {
        Box::pin(async {
            let in_memory = self.context.overflow.lock().get(&id).cloned();
            if in_memory.is_some() { Ok(in_memory) } else { self.context.index.get(id).await }
        })
    }

    fn start(&self, request: JobRequest) -> IndexResult<'_, Option<String>> {
        Box::pin(async {
            let job = Arc::new(Job::new(request, self.context.clock.wall()));
            // The next request for the job may reach another host.
            if let Some(cluster) = &self.cluster {
                cluster.jobs().save(&job.status(0)).await?;
            }
            Ok(self.spawn(job))
        })
    }

    fn wait<'a>(
        &'a self,
        job: &'a str,
        skip: usize,
        wait: Duration,
    ) -> IndexResult<'a, Option<JobStatus>> {
        Box::pin(async move {
            match (self.job(job), &self.cluster) {
                (Some(job), _) => Ok(Some(job.wait(skip, wait).await)),
                (None, Some(cluster)) => sharing::wait(cluster.jobs(), job, skip, wait).await,
                (None, None) => Ok(None),
            }
        })
    }

    fn cancel<'a>(&'a self, job: &'a str) -> IndexResult<'a, bool> {
        Box::pin(async move {
            match (self.job(job), &self.cluster) {
                (Some(job), _) => {
                    job.stop(CANCELLED);
                    Ok(true)
                }
                (None, Some(cluster)) => cluster.jobs().cancel(job).await,
                (None, None) => Ok(false),
            }
        })
    }
}

/// Runs a job: one pass over each destination that may have selected dead letters.
async fn run(context: Arc<Context>, job: Arc<Job>) {
    job.log_start();

    match Plan::new(&context, &job).await {
        Ok(Plan { selection, destinations }) => {
            let passes: Vec<_> = destinations
                .iter()
                .map(|destination| pass::run(&context, &job, &selection, destination))
                .collect();
            stream::iter(passes).buffer_unordered(MAX_CONCURRENT_DESTINATIONS).count().await;
        }
        Err(error) => job.add_error(error.to_string()),
    }

    if let Err(error) = context.index.erase_deleted().await {
        job.add_error(format!("removed messages may still be on the disk: {error}"));
    }
    job.end();
}
