//! Runs the conformance suite.

use std::io::{Write, stdout};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use libtest_mimic::{Arguments, Completion, Failed, Trial};
use parking_lot::Mutex;
use tokio::runtime::Runtime;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::backend::Backend;
use crate::cases::{self, Case, Verdict};
use crate::cloud::CloudRun;
use crate::configuration::{Configuration, Dispatch};
use crate::fixture::Fixture;
use crate::logs;
use crate::results::{Mark, Results};
use crate::retry::Attempt;
use crate::shared::Shared;

/// The name of the case that starts first, because it gets slower later in a run. The Pub/Sub
/// emulator redelivers a stream's unacknowledged messages after about 40 s while it has few
/// subscriptions. With the subscriptions of a whole run, it needs more than two minutes.
const SLOWEST_CASE: &str = "at least once";

/// Number of concurrent trials. They mostly wait, but this many keep two cores busy. More would
/// only make the brokers stall.
const CONCURRENCY: usize = 20;

/// A trial that takes longer is stuck.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(180);

/// A trial's time limit grows by [`Backend::depth_delay`] times this number.
const MAX_DEPTH_DELAYS: u32 = 30;

type Test = fn() -> LocalBoxFuture<'static, Result<()>>;

type Connect = dyn Fn() -> LocalBoxFuture<'static, Result<Box<dyn Backend>>> + Send + Sync;

/// Given the title of a case and a configuration, returns the name of the configuration's group.
/// See [`Suite::sample`].
type GroupOf = dyn Fn(&str, Configuration) -> Option<String>;

/// A configuration on one server.
struct Target {
    configuration: Configuration,
    server: Option<&'static str>,
    connect: Box<Connect>,
}

/// The configurations to test.
#[derive(Default)]
pub struct Suite {
    targets: Vec<Arc<Target>>,
    tests: Vec<(&'static str, Test)>,
    /// `None` if all trials run.
    sample: Option<Sample>,
}

struct Sample {
    seed: usize,
    group_of: Box<GroupOf>,
}

impl Suite {
    /// A suite without configurations.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a configuration. Each run of a trial calls `connect` once.
    pub fn add<F>(
        &mut self,
        configuration: Configuration,
        connect: impl Fn() -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Box<dyn Backend>>> + 'static,
    {
        self.push(configuration, None, Box::new(move || Box::pin(connect())));
    }

    /// Like [`add`](Self::add), and names the server. A configuration can have several servers, and
    /// must pass on all.
    pub fn add_on<F>(
        &mut self,
        configuration: Configuration,
        server: &'static str,
        connect: impl Fn() -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Result<Box<dyn Backend>>> + 'static,
    {
        self.push(configuration, Some(server), Box::new(move || Box::pin(connect())));
    }

    /// Adds a test that isn't a case. It runs even if the suite runs only a sample.
    pub fn add_test(&mut self, name: &'static str, test: Test) {
        self.tests.push((name, test));
    }

    /// Runs only a sample of the trials. Consecutive seeds rotate through all trials.
    ///
    /// `group_of` gets the title of a case and a configuration, and names a group of configurations
    /// that behave alike in this case. The case then runs once for each group: on one configuration
    /// and server, in one dispatch mode. If it returns `None`, all trials of the configuration run.
    pub fn sample(
        &mut self,
        seed: usize,
        group_of: impl Fn(&str, Configuration) -> Option<String> + 'static,
    ) {
        self.sample = Some(Sample { seed, group_of: Box::new(group_of) });
    }

    fn push(
        &mut self,
        configuration: Configuration,
        server: Option<&'static str>,
        connect: Box<Connect>,
    ) {
        self.targets.push(Arc::new(Target { configuration, server, connect }));
    }

    /// Runs the trials that the command line selects, and prints their results. Call it once.
    ///
    /// # Errors
    /// The async runtime can't start, or the program already captures its logs.
    pub fn run(self) -> Result<Arc<Results>> {
        self.run_with(Arguments::from_args(), None)
    }

    /// Like [`run`](Self::run), but the names of queues are unique across runs, and backends are
    /// also closed after a signal. `arguments` replace the command line.
    ///
    /// # Errors
    /// As for `run`. Also fails if the run was stopped, or has left resources behind.
    pub fn run_in_cloud(self, run: &Arc<CloudRun>, arguments: &[String]) -> Result<Arc<Results>> {
        let arguments = std::iter::once("conformance").chain(arguments.iter().map(String::as_str));
        let results = self.run_with(Arguments::from_iter(arguments), Some(run.clone()))?;
        run.ensure_complete()?;
        Ok(results)
    }

    fn run_with(
        self,
        mut arguments: Arguments,
        cloud: Option<Arc<CloudRun>>,
    ) -> Result<Arc<Results>> {
        arguments.test_threads = arguments.test_threads.or(Some(CONCURRENCY));
        logs::capture()?;

        let mut results = Results::default();
        results.is_filtered =
            arguments.filter.is_some() || !arguments.skip.is_empty() || arguments.list;
        let runner = Arc::new(Runner {
            runtime: tokio::runtime::Builder::new_multi_thread().enable_all().build()?,
            shared: OnceCell::new(),
            results: Arc::new(results),
            retried: Mutex::default(),
            cloud,
        });
        if let Some(cloud) = &runner.cloud {
            let _context = runner.runtime.enter();
            cloud.stop_on_signals()?;
        }

        let conclusion = libtest_mimic::run(&arguments, self.trials(&runner));
        runner.results.has_failed.store(conclusion.has_failed(), Ordering::SeqCst);
        for trial in runner.retried.lock().iter() {
            writeln!(stdout(), "retried: {trial}")?;
        }
        Ok(runner.results.clone())
    }

    fn trials(&self, runner: &Arc<Runner>) -> Vec<Trial> {
        let mut cases = cases::all();
        cases.sort_by_key(|case| case.name != SLOWEST_CASE);

        let mut trials = Vec::new();
        for case in cases {
            for target in &self.targets {
                for dispatch in Dispatch::BOTH {
                    if !self.is_selected(case, target, dispatch) {
                        continue;
                    }
                    let spec =
                        TrialSpec { case, target: target.clone(), dispatch, number: trials.len() };
                    let runner = runner.clone();
                    trials.push(Trial::ignorable_test(spec.name(), move || runner.run(&spec)));
                }
            }
        }
        for &(name, test) in &self.tests {
            let runner = runner.clone();
            trials.push(Trial::test(name, move || {
                let result =
                    runner.runtime.block_on(async { timeout(TRIAL_TIMEOUT, test()).await })?;
                result.map_err(|error| format!("{error:#}").into())
            }));
        }
        trials
    }

    fn is_selected(&self, case: Case, target: &Arc<Target>, dispatch: Dispatch) -> bool {
        let Some(Sample { seed, group_of }) = &self.sample else { return true };
        let title = case.title();
        let Some(name) = group_of(&title, target.configuration) else { return true };
        let is_member =
            |other: &&Arc<Target>| group_of(&title, other.configuration).as_ref() == Some(&name);
        let members = self.targets.iter().filter(is_member);
        let trials = Vec::from_iter(members.flat_map(|it| Dispatch::BOTH.map(|mode| (it, mode))));

        // The group's trials take turns as the seed grows. The starting point depends on the case's
        // title rather than its position, so a new case doesn't change the choice for the others.
        // It also depends on the group's name, so that brokers don't all run in the same dispatch
        // mode.
        let first = title.bytes().chain(name.bytes()).map(usize::from).sum::<usize>();
        let chosen = trials.get((first + seed) % trials.len());
        chosen.is_some_and(|(member, mode)| Arc::ptr_eq(member, target) && *mode == dispatch)
    }
}

struct TrialSpec {
    case: Case,
    target: Arc<Target>,
    dispatch: Dispatch,
    /// A number that makes the names of this trial's queues unique.
    number: usize,
}

impl TrialSpec {
    fn name(&self) -> String {
        let Target { configuration, server, .. } = &*self.target;
        let name = format!("{}/{}/{}", self.case.title(), configuration.name, self.dispatch.name());
        match server {
            Some(server) => format!("{name}/{server}"),
            None => name,
        }
    }
}

struct Runner {
    runtime: Runtime,
    shared: OnceCell<Arc<Shared>>,
    results: Arc<Results>,
    /// The name of each trial that ran twice, and the reason.
    retried: Mutex<Vec<String>>,
    cloud: Option<Arc<CloudRun>>,
}

impl Runner {
    fn run(&self, trial: &TrialSpec) -> Result<Completion, Failed> {
        if let Some(cloud) = &self.cloud
            && let Some(reason) = cloud.reason_to_skip(&trial.case.title())
        {
            return Ok(Completion::ignored_with(reason));
        }

        let run = AssertUnwindSafe(|| self.runtime.block_on(self.run_case(trial)));
        let outcome = catch_unwind(run).unwrap_or_else(|_| bail!("the trial panicked"));

        if let Err(error) = &outcome {
            // Prints the cause now. The harness explains failures only at the end of a run, and the
            // run may never get there.
            let _ = writeln!(stdout(), "{}: {}", trial.name(), error.root_cause());
        }

        let mark = match outcome {
            Ok(Verdict::Holds) => Mark::Holds,
            Ok(Verdict::NotApplicable) => Mark::NotApplicable,
            Err(_) => Mark::Failed,
        };
        self.results.record(trial.case.title(), trial.target.configuration, trial.dispatch, mark);
        match outcome {
            // Reports the trial as ignored, because a run in a cloud writes no table that would
            // show that the case doesn't apply.
            Ok(Verdict::NotApplicable) if self.cloud.is_some() => {
                Ok(Completion::Ignored { reason: trial.case.exemption.map(str::to_owned) })
            }
            Ok(_) => Ok(Completion::Completed),
            Err(error) => Err(format!("{}: {error:#}", trial.case.statement).into()),
        }
    }

    async fn run_case(&self, trial: &TrialSpec) -> Result<Verdict> {
        let fixture = self.new_fixture(trial, format!("t{}", trial.number)).await?;
        let attempt = run_once(trial.case, fixture, self.cloud.as_deref()).await;
        let Some(reason) = attempt.reason_to_retry() else { return attempt.into_result() };
        self.retried.lock().push(format!("{}: after a stall, {reason}", trial.name()));

        let fixture = self.new_fixture(trial, format!("r{}", trial.number)).await?;
        run_once(trial.case, fixture, self.cloud.as_deref()).await.into_result()
    }

    async fn new_fixture(&self, trial: &TrialSpec, id: String) -> Result<Fixture> {
        let Some(cloud) = &self.cloud else { return self.connect(trial, id).await };
        let connect = self.connect(trial, format!("{}{id}", cloud.prefix()));
        // If connecting fails, stop the run. All other trials would fail for the same reason, such
        // as missing credentials.
        cloud.until_stopped(connect).await.inspect_err(|_| cloud.stop())
    }

    /// Connects to the trial's broker, and returns a fixture whose queue names start with `prefix`.
    async fn connect(&self, trial: &TrialSpec, prefix: String) -> Result<Fixture> {
        let TrialSpec { target, dispatch, .. } = trial;
        let shared = self.shared.get_or_try_init(|| Shared::new(self.results.clone())).await?;
        let backend = (target.connect)().await?;
        Ok(Fixture::new(shared.clone(), backend, target.configuration, *dispatch, prefix))
    }
}

async fn run_once(case: Case, fixture: Fixture, cloud: Option<&CloudRun>) -> Attempt<Verdict> {
    let outcome = match cloud {
        Some(cloud) => cloud.until_stopped(run_checks(case, &fixture)).await,
        None => run_checks(case, &fixture).await,
    };
    let attempt = Attempt {
        outcome: outcome.map_err(|error| error.context(fixture.history())),
        high_count: fixture.high_count(),
        has_stalled: fixture.stalls().has_occurred(),
    };
    fixture.close().await;
    attempt
}

async fn run_checks(case: Case, fixture: &Fixture) -> Result<Verdict> {
    let limit = TRIAL_TIMEOUT + fixture.backend().depth_delay() * MAX_DEPTH_DELAYS;
    // Catches a panic, so that the caller still closes the fixture.
    let checks = AssertUnwindSafe((case.run)(fixture.clone())).catch_unwind();
    let verdict = match timeout(limit, checks).await {
        Ok(Ok(result)) => result?,
        Ok(Err(_)) => bail!("the trial panicked"),
        Err(_) => bail!("timed out after {} s", limit.as_secs()),
    };
    fixture.ensure_confined()?;

    if verdict == Verdict::NotApplicable && case.exemption.is_none() {
        bail!("the case doesn't apply, but doesn't say why; add `unless` to it");
    }
    Ok(verdict)
}
