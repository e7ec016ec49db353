//! The crate's entry point, which the admin API calls. It starts and stops the jobs that scan,
//! redrive or discard dead letters, and forwards queries.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_contract::Clock;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::Store;
use pumphouse_store::cluster::Cluster;
use pumphouse_store::dead_letters::{
    DeadLetter, DeadLetters, Filter, JobRequest, JobStatus, Owner, Page, Summary,
};
use tokio_util::task::TaskTracker;

use crate::catalog::Catalog;
use crate::context::{Context, MAX_CONCURRENT_DESTINATIONS};
use crate::job::Job;
use crate::job_registry::JobRegistry;
use crate::plan::Plan;
use crate::progress::Progress;
use crate::{access, pass, query, sharing};

/// The dead letters of a host. Use it through the trait [`DeadLetters`].
pub struct DeadLetterService {
    context: Arc<Context>,
    /// The other hosts. `None` unless they share a store with this one.
    cluster: Option<Arc<dyn Cluster>>,
    jobs: Arc<Mutex<JobRegistry>>,
    tasks: TaskTracker,
}

impl DeadLetterService {
    /// Creates the service. It does nothing until it's called. `host_memory` is the number of bytes
    /// that the host's container or machine has.
    #[must_use]
    pub fn new(
        store: &Store,
        catalog: Arc<dyn Catalog>,
        clock: Arc<dyn Clock>,
        host_memory: u64,
    ) -> Self {
        Self {
            context: Arc::new(Context::new(store, catalog, clock, host_memory)),
            cluster: store.cluster.clone(),
            jobs: Arc::default(),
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
        for job in self.jobs.lock().running() {
            job.stop("the host is stopping");
        }
    }

    /// Runs a job, unless too many are running or the host is stopping. Returns whether it runs.
    fn spawn(&self, job: Job) -> bool {
        let mut jobs = self.jobs.lock();
        if self.tasks.is_closed() || !jobs.try_add(&job.progress) {
            return false;
        }

        if let Some(cluster) = self.cluster.clone() {
            let progress = job.progress.clone();
            self.tasks.spawn(sharing::keep_saving(cluster, progress, self.tasks.clone()));
        }

        let (context, cluster) = (self.context.clone(), self.cluster.clone());
        let jobs = self.jobs.clone();
        self.tasks.spawn(async move {
            run(&context, &job).await;
            let forgotten = jobs.lock().finish(&job.progress);
            sharing::forget(cluster.as_deref(), &forgotten).await;
        });
        true
    }

    fn job(&self, id: &str) -> Option<Arc<Progress>> {
        self.jobs.lock().get(id)
    }
}

impl DeadLetters for DeadLetterService {
    fn owner(&self, tenant: &str) -> Owner {
        self.context.owner(tenant)
    }

    fn summary(&self, filter: Filter) -> StoreResult<'_, Summary> {
        Box::pin(async move {
            self.context.prepare(&filter).await?;
            query::summarize(&self.context, &filter).await
        })
    }

    fn list(&self, filter: Filter, after: Option<String>, limit: usize) -> StoreResult<'_, Page> {
        Box::pin(async move {
            self.context.prepare(&filter).await?;
            query::list(&self.context, &filter, after, limit).await
        })
    }

    fn get(&self, id: String) -> StoreResult<'_, Option<DeadLetter>> {
        Box::pin(async {
            let in_memory = self.context.overflow.lock().get(&id).cloned();
            if in_memory.is_some() { Ok(in_memory) } else { self.context.index.get(id).await }
        })
    }

    fn get_first(
        &self,
        ids: Vec<String>,
        max_bytes: usize,
    ) -> StoreResult<'_, Vec<Option<DeadLetter>>> {
        Box::pin(async move {
            let sizes = self.context.index.message_sizes(ids.clone()).await?;
            let mut bytes = 0;
            let fitting = sizes.into_iter().take_while(|size| {
                // An unknown size may be that of a message in memory, or belong to a message's id.
                bytes += if *size == 0 { max_bytes } else { *size };
                bytes <= max_bytes
            });
            let ids = Vec::from_iter(ids.into_iter().take(fitting.count().max(1)));
            // Only a message whose size is unknown can be in memory, and that comes alone.
            if let [id] = &*ids {
                return Ok(vec![self.get(id.clone()).await?]);
            }
            self.context.index.get_each(ids).await
        })
    }

    fn start(&self, request: JobRequest) -> StoreResult<'_, Option<String>> {
        Box::pin(async {
            self.context.prepare(&request.filter).await?;
            let job = Job::new(request, self.context.clock.wall());
            let id = job.progress.id.clone();
            // Save the job before returning its id, because the client's next request about it may
            // reach another host.
            if let Some(cluster) = &self.cluster {
                cluster.jobs().save(&job.progress.summary()).await?;
            }

            if self.spawn(job) {
                return Ok(Some(id));
            }
            sharing::forget(self.cluster.as_deref(), &[id]).await;
            Ok(None)
        })
    }

    fn running_jobs(&self) -> StoreResult<'_, Vec<JobStatus>> {
        Box::pin(async {
            let mut running = match &self.cluster {
                Some(cluster) => cluster.jobs().running().await?,
                None => Vec::new(),
            };

            // For this host's own jobs, the store lags behind. Replace them with their current
            // status.
            let own = self.jobs.lock();
            running.retain(|job| own.get(&job.id).is_none());
            running.extend(own.running().map(|job| job.summary()));
            running.sort_by(|one, other| one.id.cmp(&other.id));
            Ok(running)
        })
    }

    fn wait<'a>(
        &'a self,
        job: &'a str,
        skip: usize,
        wait: Duration,
    ) -> StoreResult<'a, Option<JobStatus>> {
        Box::pin(async move {
            match (self.job(job), &self.cluster) {
                (Some(job), _) => Ok(Some(job.wait(skip, wait).await)),
                (None, Some(cluster)) => sharing::wait(cluster.jobs(), job, skip, wait).await,
                (None, None) => Ok(None),
            }
        })
    }

    fn cancel<'a>(&'a self, job: &'a str) -> StoreResult<'a, bool> {
        Box::pin(async move {
            match (self.job(job), &self.cluster) {
                (Some(job), _) => {
                    job.cancel();
                    Ok(true)
                }
                (None, Some(cluster)) => cluster.jobs().cancel(job).await,
                (None, None) => Ok(false),
            }
        })
    }
}

/// Runs a job: reads through each dead-letter queue that may have dead letters for it.
async fn run(context: &Context, job: &Job) {
    job.log_start();

    match Plan::new(context, job).await {
        Ok(Plan { selection, destinations }) => {
            let passes: Vec<_> = destinations
                .iter()
                .map(|destination| async {
                    match context.catalog.wake(&destination.name).await {
                        Ok(_awake) => pass::run(context, job, &selection, destination).await,
                        Err(error) => job.progress.add_error(error.to_string()),
                    }
                })
                .collect();
            let passes = stream::iter(passes).buffer_unordered(MAX_CONCURRENT_DESTINATIONS);
            let watch = access::watch(context, job, &destinations).then(|()| pending::<()>());
            // `watch` never completes, even after it has told the job to stop. If it did, `select!`
            // would drop the passes before they have finished the dead letters that they have
            // begun.
            tokio::select! {
                _ = passes.count() => {}
                () = watch => {}
            }
        }
        Err(error) => job.progress.add_error(error.to_string()),
    }

    if let Err(error) = context.index.erase_deleted().await {
        job.progress.add_error(format!("removed messages may still be on the disk: {error}"));
    }
    job.end();
}
