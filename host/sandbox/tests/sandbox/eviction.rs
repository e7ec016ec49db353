//! Tests a host with more handlers than fit in memory. It then evicts the least recently used
//! component, and later loads its artifact from the cache again.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::FutureExt as _;
use pumphouse_contract::ports::Handler;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings};
use tempfile::TempDir;

use crate::common::{self, call, description, fault, invocation, version};

/// A folder for components and for a cache that several sandboxes use in turn.
struct Fixture {
    dir: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { dir }
    }

    fn sandbox(&self, max_loaded: usize) -> Sandbox {
        let settings = SandboxSettings {
            max_instances: 32,
            cache: Some(self.dir.path().join("cache")),
            max_loaded,
            ..common::settings()
        };
        pumphouse_sandbox::start(settings).unwrap()
    }

    /// Creates a component that answers with its number.
    fn component(&self, number: u32) -> PathBuf {
        let path = self.dir.path().join(format!("{number}.wasm"));
        if !path.exists() {
            fs::write(&path, version(number)).unwrap();
        }
        path
    }

    async fn load(&self, sandbox: &Sandbox, number: u32) -> Arc<LoadedHandler> {
        let spec = common::spec(&number.to_string(), &self.component(number));
        sandbox.load(spec).await.unwrap()
    }

    fn artifacts(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.dir.path().join("cache")).unwrap();
        let paths = entries.map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|found| found == "cwasm")).collect()
    }
}

async fn ask_number(handler: &LoadedHandler) -> u32 {
    description(&call(handler, "").await).parse().unwrap()
}

/// Pseudo-random numbers, the same in every run.
fn random_numbers(seed: u64) -> impl Iterator<Item = u64> {
    let step =
        |n: &u64| Some(n.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040));
    std::iter::successors(Some(seed), step).map(|n| n >> 33)
}

/// Calls 80 handlers in random order while only 16 fit in memory and some are replaced. The right
/// component must answer every call.
#[tokio::test(flavor = "multi_thread")]
async fn more_handlers_than_fit_in_memory_answer_in_any_order() {
    const HANDLERS: u32 = 80;
    const SWAPPED: u32 = 10;
    const CALLS: usize = 100;
    let fixture = Fixture::new();
    let sandbox = fixture.sandbox(16);
    let mut handlers = Vec::new();
    for number in 0..HANDLERS {
        let spec = common::spec(&number.to_string(), &fixture.component(number));
        handlers.push(sandbox.load(spec).await.unwrap());
    }
    assert!(sandbox.loaded_components() <= 16, "{}", sandbox.loaded_components());
    let handlers = Arc::new(handlers);
    let mut tasks = tokio::task::JoinSet::new();
    for task in 0..4 {
        let handlers = handlers.clone();
        tasks.spawn(async move {
            for n in random_numbers(task).take(CALLS) {
                let number = u32::try_from(n).unwrap() % HANDLERS;
                let answer = ask_number(&handlers[number as usize]).await;
                let swapped = number < SWAPPED && answer == number + HANDLERS;
                assert!(answer == number || swapped, "{number} answered {answer}");
            }
        });
    }
    for number in 0..SWAPPED {
        fs::write(fixture.dir.path().join("new"), version(number + HANDLERS)).unwrap();
        fs::rename(fixture.dir.path().join("new"), fixture.component(number)).unwrap();
        common::deploy(&handlers[number as usize], &fixture.component(number)).await;
    }
    tasks.join_all().await;
    for number in 0..SWAPPED {
        let handler = &handlers[number as usize];
        assert_eq!(ask_number(handler).await, number + HANDLERS);
    }
    assert!(sandbox.loaded_components() <= 16, "{}", sandbox.loaded_components());
}

/// One sandbox fills the cache with 20 components. Another then gets the same handlers, but has
/// room for only five components. It must load any of the others at its first call.
#[tokio::test]
async fn a_handler_from_the_cache_is_loaded_by_its_first_call() {
    let fixture = Fixture::new();
    let first = fixture.sandbox(100);
    for number in 0..20 {
        fixture.load(&first, number).await;
    }
    drop(first);
    let sandbox = fixture.sandbox(5);
    let mut handlers = Vec::new();
    for number in 0..20 {
        handlers.push(fixture.load(&sandbox, number).await);
    }
    assert_eq!(sandbox.loaded_components(), 5);
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..50 {
        let handler = handlers[7].clone();
        calls.spawn(async move { ask_number(&handler).await });
    }
    let answer = calls.join_all().await;
    assert!(answer.iter().all(|number| *number == 7), "{answer:?}");
    assert!(sandbox.loaded_components() <= 5, "{}", sandbox.loaded_components());
}

/// The most recently called handlers stay in memory, and evicted ones still work.
#[tokio::test]
async fn the_least_recently_used_component_is_evicted() {
    let fixture = Fixture::new();
    let sandbox = fixture.sandbox(2);
    // This test counts log lines by the component's digest, and all tests write to one log. So no
    // other test may use the numbers 900 to 902.
    let handlers = [
        fixture.load(&sandbox, 900).await,
        fixture.load(&sandbox, 901).await,
        fixture.load(&sandbox, 902).await,
    ];
    let log = common::log();
    let loads = |index: usize| {
        let lines = log.lines_with("component loaded");
        let version = handlers[index].version();
        lines.iter().filter(|line| line.contains(&version.digest()[..12])).count()
    };
    assert_eq!(sandbox.loaded_components(), 2);
    assert_eq!([ask_number(&handlers[1]).await, ask_number(&handlers[2]).await], [901, 902]);
    assert_eq!([loads(0), loads(1), loads(2)], [0; 3]);
    assert_eq!([ask_number(&handlers[0]).await, ask_number(&handlers[2]).await], [900, 902]);
    assert_eq!([loads(0), loads(1), loads(2)], [1, 0, 0]);
    assert_eq!(ask_number(&handlers[1]).await, 901);
    assert_eq!([loads(0), loads(1), loads(2)], [1, 1, 0]);
    assert_eq!(sandbox.loaded_components(), 2);
}

/// A running call continues in its component after that was evicted.
#[tokio::test(flavor = "multi_thread")]
async fn a_running_call_survives_the_eviction_of_its_component() {
    let fixture = Fixture::new();
    let sandbox = fixture.sandbox(1);
    let spec = common::spec("slow", &common::guest("conformance"));
    let slow = sandbox
        .load(pumphouse_sandbox::HandlerSpec { limits: common::no_deadline(), ..spec })
        .await
        .unwrap();

    // On a busy machine, the call may end before the eviction. The test then tries again with a
    // longer call.
    for (round, millis) in [(0, 2_000), (1, 10_000), (2, 60_000)] {
        let body = format!(
            r#"{{"do":"sleep","ms":{millis},"then":{{"do":"reject","text":"still here"}}}}"#
        );
        let version = slow.version();
        let running = tokio::spawn(async move { version.call(invocation("m", &body)).await });
        let has_started = || sandbox.tenants()[0].usage.instances > 0 || running.is_finished();
        common::eventually("the call starts", has_started).await;

        for number in 3 * round..3 * (round + 1) {
            let handler = fixture.load(&sandbox, number).await;
            assert_eq!(ask_number(&handler).await, number);
        }
        let was_running = !running.is_finished();
        assert_eq!(description(&running.await.unwrap()), "still here");
        if was_running {
            return;
        }
    }
    panic!("every call ended before the eviction");
}

/// Components with a missing or changed artifact are compiled again if their file still exists.
#[tokio::test]
async fn a_missing_or_changed_artifact_is_compiled_again() {
    let log = common::log();
    let fixture = Fixture::new();
    drop(fixture.load(&fixture.sandbox(1), 7).await);
    let sandbox = fixture.sandbox(1);
    let handler = fixture.load(&sandbox, 7).await;
    let other = fixture.load(&sandbox, 8).await;
    let [seven] = fixture.older_artifact();
    let good = fs::read(&seven).unwrap();
    let size = good.len() as u64;
    let poison: [&dyn Fn(); 3] = [
        &|| fs::remove_file(&seven).unwrap(),
        &|| overwrite(&seven, &[&good[..], b"!"].concat()),
        &|| overwrite(&seven, b""),
    ];
    for poison in poison {
        assert_eq!(ask_number(&other).await, 8);
        poison();
        assert_eq!(ask_number(&handler).await, 7);
        // Compiling twice may give different bytes, but of the same length. None of the changed
        // artifacts has that length.
        assert_eq!(fs::metadata(&seven).unwrap().len(), size);
    }
    let name = seven.file_name().unwrap().to_str().unwrap();
    let warnings = log.lines_with("cached component not usable");
    assert_eq!(warnings.iter().filter(|line| line.contains(name)).count(), 2);
}

fn overwrite(path: &Path, bytes: &[u8]) {
    fs::remove_file(path).unwrap();
    fs::write(path, bytes).unwrap();
}

impl Fixture {
    /// Returns the older one of two artifacts.
    fn older_artifact(&self) -> [PathBuf; 1] {
        let mut all = self.artifacts();
        all.sort_by_key(|path| fs::metadata(path).unwrap().modified().unwrap());
        assert_eq!(all.len(), 2);
        all.truncate(1);
        all.try_into().unwrap()
    }
}

/// If the artifact is gone, and the component's file now has other content, the host can't load the
/// evicted component again. Calls must fail with a fault that says so.
#[tokio::test]
async fn a_component_without_artifact_and_file_causes_a_host_fault() {
    let fixture = Fixture::new();
    drop(fixture.load(&fixture.sandbox(1), 7).await);
    let sandbox = fixture.sandbox(1);
    let handler = fixture.load(&sandbox, 7).await;
    // Evicts the first handler, because only one fits in memory.
    drop(fixture.load(&sandbox, 8).await);
    fs::remove_dir_all(fixture.dir.path().join("cache")).unwrap();
    fs::write(fixture.component(7), version(8)).unwrap();
    for _ in 0..2 {
        let fault = fault(&handler, "").await;
        assert_eq!(fault.kind, FaultKind::Host, "{fault:?}");
        assert!(fault.detail.contains("could not be loaded again"), "{fault:?}");
        assert!(fault.detail.contains("7.wasm"), "{fault:?}");
    }
}

/// A component that is compatible with one handler may exceed another one's limits.
#[tokio::test]
async fn compatibility_is_checked_for_each_handler() {
    let fixture = Fixture::new();
    let component = common::guest("greeter");
    let granted = || common::spec("granted", &component);
    drop(fixture.sandbox(10).load(granted()).await.unwrap());
    let sandbox = fixture.sandbox(10);
    let handler = sandbox.load(granted()).await.unwrap();
    assert_eq!(sandbox.loaded_components(), 1);
    for _ in 0..2 {
        let mut small = granted();
        small.limits.memory = 64 * 1024;
        let error = sandbox.load(small).await.unwrap_err().to_string();
        assert!(error.contains("`limits.memory`"), "{error}");
    }
    assert!(matches!(call(&handler, "{}").await.result, Ok(Outcome::Ack | Outcome::Reject(_))));
}

#[tokio::test]
async fn only_handlers_of_the_same_tenant_share_an_artifact() {
    let fixture = Fixture::new();
    let sandbox = fixture.sandbox(10);
    for (name, artifacts) in [("a/one", 1), ("a/two", 1), ("b/one", 2)] {
        sandbox.load(HandlerSpec::new(name, fixture.component(77))).await.unwrap();
        assert_eq!(fixture.artifacts().len(), artifacts, "{name}");
    }
}

/// Resetting a tenant deletes its compiled code, so the host must compile the component's file
/// again. While that file has other content, no messages may be received. A subscription awaits
/// `wait_for_room` before it receives, so that future must stay pending until the file is restored.
#[tokio::test(flavor = "multi_thread")]
async fn after_a_reset_messages_wait_while_the_component_is_missing() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { cache: None, ..common::settings() }).unwrap();
    let file = common::file(&common::version(1));
    let handler = sandbox.load(common::spec("reset", &file)).await.unwrap();

    std::fs::write(&file, "something else").unwrap();
    sandbox.reset_tenant("test", 1);
    assert!(common::fault(&handler, "").await.kind.is_host_fault());
    assert!(handler.wait_for_room().now_or_never().is_none());

    std::fs::write(&file, common::version(1)).unwrap();
    common::within_a_minute(handler.wait_for_room()).await;
    assert_eq!(common::description(&call(&handler, "").await), "0001");
}
