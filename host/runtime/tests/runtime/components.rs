//! Tests replacing a component's file while its handler runs. `version(n)` builds a component that
//! answers with its number. `starting_with(code)` builds one that runs this WebAssembly code at its
//! start, so `"unreachable"` makes the start fail.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{Handler, HandlerStatus, Handlers};
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host};
use pumphouse_sandbox::{Sandbox, SandboxSettings};
use tempfile::TempDir;

use sha2 as _; // for `common`, whose file is in another crate

use crate::common::{self, description, eventually, invocation, sha256, starting_with, version};

const SCAN_INTERVAL: Duration = Duration::from_millis(50);

/// A host in a separate sandbox, whose only handler runs `handler.wasm`.
struct Fixture {
    dir: TempDir,
    name: String,
    sandbox: Sandbox,
    host: Host,
    /// The handler of the latest pump.
    handler: Arc<Mutex<Option<Arc<dyn Handler>>>>,
}

/// Writes the configuration, and returns its path. `keys` belong to the handler.
fn configure(dir: &Path, name: &str, keys: &str) -> PathBuf {
    let text = format!(
        r#"
        host.admin.listen = "off"
        subscriptions.work = {{ source.embedded.queue = "work", handler = "test/{name}" }}
        [tenants.test.handlers.{name}]
        component = "handler.wasm"
        {keys}
        "#
    );
    fs::write(dir.join("pumphouse.toml"), text).unwrap();
    dir.join("pumphouse.toml")
}

impl Fixture {
    async fn new(name: &str, prepare: impl FnOnce(&Path)) -> Self {
        let settings = SandboxSettings { max_instances: 8, cache: None, ..common::settings() };
        let fixture = Self::start(name, settings, prepare).await;
        let has_tried = || !fixture.status().digest.is_empty() || fixture.problem().is_some();
        eventually("the first attempt", has_tried).await;
        fixture
    }

    async fn start(name: &str, settings: SandboxSettings, prepare: impl FnOnce(&Path)) -> Self {
        let dir = tempfile::tempdir().unwrap();
        prepare(dir.path());
        let path = configure(dir.path(), name, "grants.settings.first = '1'");
        let brokers = Brokers::new().with(EmbeddedBroker::default());
        let config = pumphouse_config::load(&path, &brokers).unwrap().config;

        let sandbox = pumphouse_sandbox::start(settings).unwrap();
        let handler = Arc::new(Mutex::new(None));
        let latest = handler.clone();
        let builder = Host::builder(config).sandbox(sandbox.clone()).scan_interval(SCAN_INTERVAL);
        let builder =
            builder.customize(move |it| *latest.lock() = Some(it.bindings[0].handler.clone()));
        Self { host: builder.start().await.unwrap(), dir, name: name.to_owned(), sandbox, handler }
    }

    async fn reload(&self, keys: &str) {
        self.host.reload(&configure(self.dir.path(), &self.name, keys)).await.unwrap();
    }

    /// Starts with version 1.
    async fn plain(name: &str) -> Self {
        Self::new(name, |dir| fs::write(dir.join("handler.wasm"), version(1)).unwrap()).await
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn status(&self) -> HandlerStatus {
        self.sandbox.list().remove(0)
    }

    fn problem(&self) -> Option<String> {
        self.status().problem
    }

    async fn runs_version(&self, number: u32) -> bool {
        eventually("the pump starts", || self.handler.lock().is_some()).await;
        let version = self.handler.lock().as_ref().unwrap().version();
        description(&version.call(invocation("m-1", "")).await) == format!("{number:04}")
    }

    async fn wait_for_version(&self, number: u32) {
        let digest = sha256(&version(number));
        eventually(&format!("version {number}"), || self.sandbox.list()[0].digest == digest).await;
        assert!(self.runs_version(number).await);
    }

    /// Waits for several scans.
    async fn wait_for_scans(&self) {
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
}

/// As Kubernetes does, replaces the `..data` link on the path of the file, and removes the old
/// folder.
#[tokio::test]
async fn symlink_swaps_are_seen_ten_times_in_a_row() {
    let log = common::log();
    let fixture = Fixture::new("symlinks", |dir| {
        fs::create_dir(dir.join("..v1")).unwrap();
        fs::write(dir.join("..v1/handler.wasm"), version(1)).unwrap();
        symlink("..v1", dir.join("..data")).unwrap();
        symlink("..data/handler.wasm", dir.join("handler.wasm")).unwrap();
    })
    .await;
    for round in 2..12 {
        let folder = format!("..v{round}");
        fs::create_dir(fixture.path(&folder)).unwrap();
        fs::write(fixture.path(&folder).join("handler.wasm"), version(round)).unwrap();
        symlink(&folder, fixture.path("..data_tmp")).unwrap();
        fs::rename(fixture.path("..data_tmp"), fixture.path("..data")).unwrap();
        fs::remove_dir_all(fixture.path(&format!("..v{}", round - 1))).unwrap();
        fixture.wait_for_version(round).await;
    }
    let swaps = log.lines_with("handler replaced");
    assert_eq!(swaps.iter().filter(|line| line.contains("test/symlinks")).count(), 10);
}

/// Saves the file in four ways, twice each.
#[tokio::test]
async fn every_way_to_save_is_seen_twice() {
    let fixture = Fixture::plain("saving").await;
    let path = fixture.path("handler.wasm");
    let mut number = 1;
    for _ in 0..2 {
        number += 1;
        fs::write(fixture.path("new"), version(number)).unwrap();
        fs::rename(fixture.path("new"), &path).unwrap();
        fixture.wait_for_version(number).await;

        number += 1;
        fs::rename(&path, fixture.path("old")).unwrap();
        fs::write(&path, version(number)).unwrap();
        fixture.wait_for_version(number).await;

        number += 1;
        fs::write(&path, version(number)).unwrap();
        fixture.wait_for_version(number).await;

        number += 1;
        fs::remove_file(&path).unwrap();
        fixture.wait_for_scans().await;
        assert!(fixture.runs_version(number - 1).await, "the old version stays in use");
        assert!(fixture.problem().unwrap().contains("can't be read"));
        fs::write(&path, version(number)).unwrap();
        fixture.wait_for_version(number).await;
        assert_eq!(fixture.problem(), None);
    }
}

/// Writes the file in 20 pieces. The host must not use it before it is complete, and may warn only
/// once.
#[tokio::test]
async fn a_half_written_file_is_not_used() {
    let log = common::log();
    let fixture = Fixture::plain("half-written").await;
    let bytes = version(2);
    let mut file = fs::File::create(fixture.path("handler.wasm")).unwrap();
    for piece in bytes.chunks(bytes.len().div_ceil(20)) {
        file.write_all(piece).unwrap();
        // This is longer than a scan interval, so some scans find an unchanged, incomplete file and
        // reject it.
        tokio::time::sleep(Duration::from_millis(75)).await;
        assert!(
            fixture.runs_version(1).await || fixture.sandbox.list()[0].digest == sha256(&bytes)
        );
    }
    fixture.wait_for_version(2).await;
    assert_eq!(fixture.problem(), None);
    let rejections = log.lines_with("new handler version rejected");
    assert!(rejections.iter().filter(|line| line.contains("test/half-written")).count() <= 1);
}

/// The old version stays in use. The status and one warning name the problem, until the next good
/// version.
#[tokio::test]
async fn an_incompatible_file_keeps_the_old_version() {
    let log = common::log();
    let fixture = Fixture::plain("incompatible").await;
    let incompatible = wat::parse_str(common::read_wat("incompatible/version-2.wat")).unwrap();
    fs::write(fixture.path("handler.wasm"), incompatible).unwrap();
    eventually("a problem", || fixture.problem().is_some()).await;
    assert!(fixture.problem().unwrap().contains("incoming-handler@2.0.0"));
    assert!(fixture.runs_version(1).await);
    fixture.wait_for_scans().await;
    let warnings = || {
        let rejections = log.lines_with("new handler version rejected");
        rejections.iter().filter(|line| line.contains("test/incompatible")).count()
    };
    assert_eq!(warnings(), 1);
    fs::write(fixture.path("handler.wasm"), version(3)).unwrap();
    fixture.wait_for_version(3).await;
    assert_eq!(fixture.problem(), None);
}

/// Saving the same content again must not create a new version.
#[tokio::test]
async fn saving_the_same_content_creates_no_version() {
    let log = common::log();
    let fixture = Fixture::plain("same").await;
    fs::write(fixture.path("handler.wasm"), b"broken").unwrap();
    eventually("a problem", || fixture.problem().is_some()).await;
    fs::write(fixture.path("handler.wasm"), version(1)).unwrap();
    eventually("no problem", || fixture.problem().is_none()).await;
    let swaps = log.lines_with("handler replaced");
    assert!(!swaps.iter().any(|line| line.contains("test/same")));
}

#[tokio::test]
async fn a_file_whose_time_keeps_changing_is_loaded() {
    let fixture = Fixture::plain("restless").await;
    let mut file = fs::File::create(fixture.path("handler.wasm")).unwrap();
    file.write_all(&version(2)).unwrap();
    let touch = async {
        while file.set_modified(std::time::SystemTime::now()).is_ok() {
            tokio::time::sleep(Duration::from_millis(3)).await;
        }
    };
    tokio::select! {
        () = touch => panic!("can't touch the file"),
        () = fixture.wait_for_version(2) => {}
    }
}

/// The old version also stays after a reload, which tries the rejected file again.
#[tokio::test]
async fn a_file_that_does_not_start_keeps_the_old_version_unless_that_loses_a_grant() {
    let fixture = Fixture::plain("not-started").await;
    fs::rename(common::file(&starting_with("unreachable")), fixture.path("handler.wasm")).unwrap();
    let wait_for_status = async |digest: &str| {
        let is_refused = || fixture.problem().is_some_and(|it| it.contains("does not start"));
        eventually("the problem", is_refused).await;
        assert_eq!(fixture.status().digest, digest);
    };
    wait_for_status(&sha256(&version(1))).await;

    fixture
        .reload("grants.settings = { first = '1', second = '2' }\nlimits.deadline = '20s'")
        .await;
    wait_for_status(&sha256(&version(1))).await;

    fixture.reload("grants.settings = { first = '1', second = 'other' }").await;
    wait_for_status("").await;

    // The last reload changed the setting `second`, so the old version was stopped. Restoring the
    // setting brings it back. Adding or widening a grant doesn't stop it.
    for methods in ["'GET'", "'GET', 'POST'"] {
        let http = format!("grants.http = [{{ host = 'example.com', methods = [{methods}] }}]");
        fixture.reload(&format!("grants.settings = {{ first = '1', second = '2' }}\n{http}")).await;
        wait_for_status(&sha256(&version(1))).await;
    }
}

#[tokio::test]
async fn a_first_file_that_does_not_start_is_not_used() {
    let write =
        |dir: &Path| fs::write(dir.join("handler.wasm"), starting_with("unreachable")).unwrap();
    let fixture = Fixture::new("first", write).await;
    assert_eq!(fixture.status().digest, "");
    assert!(fixture.problem().unwrap().contains("does not start"));

    fs::write(fixture.path("handler.wasm"), version(2)).unwrap();
    fixture.wait_for_version(2).await;
}

#[tokio::test]
async fn a_reload_does_not_keep_a_version_that_no_longer_starts() {
    let needs_memory = starting_with(
        "(if (i32.lt_s (memory.grow (i32.const 100)) (i32.const 0)) (then unreachable))",
    );
    let write = |dir: &Path| fs::write(dir.join("handler.wasm"), &needs_memory).unwrap();
    let fixture = Fixture::new("no-longer", write).await;
    assert_eq!(fixture.status().digest, sha256(&needs_memory));

    fixture.reload("limits.memory = '1MiB'").await;
    eventually("the problem", || fixture.problem().is_some_and(|it| it.contains("does not start")))
        .await;
    assert_eq!(fixture.status().digest, "");
}

#[tokio::test]
async fn replacing_the_file_cancels_its_compilation() {
    let compile_worker = Some(crate::endless_compiler().into());
    let settings =
        SandboxSettings { max_instances: 8, compile_worker, ..SandboxSettings::default() };
    let write = |dir: &Path| fs::write(dir.join("handler.wasm"), version(1)).unwrap();
    let fixture = Fixture::start("outdated", settings, write).await;

    let is_compiling = |number| fixture.status().compiling == Some(sha256(&version(number)));
    eventually("the first version is compiled", || is_compiling(1)).await;
    fs::rename(common::file(&version(2)), fixture.path("handler.wasm")).unwrap();
    eventually("the second version is compiled", || is_compiling(2)).await;
    assert_eq!(fixture.problem(), None);
    fixture.sandbox.shutdown();
}

#[tokio::test]
async fn the_handlers_of_a_dropped_host_are_not_kept_alive_by_their_tasks() {
    let Fixture { sandbox, host, handler, .. } = Fixture::plain("dropped").await;
    drop((host, handler));
    eventually("it is no longer listed", || sandbox.list().is_empty()).await;
}

#[tokio::test]
async fn a_reload_never_keeps_a_file_for_a_handler_that_takes_uploads() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("pumphouse.toml");
    let configure = |handler: &str| {
        let text = format!(
            r#"
            host.admin.listen = "off"
            tenants.shop.handlers.orders = {{ {handler} }}
            subscriptions.orders = {{ source.embedded.queue = "orders", handler = "shop/orders" }}
            "#
        );
        fs::write(&path, text).unwrap();
    };
    fs::write(dir.path().join("orders.wasm"), version(1)).unwrap();
    configure(r#"component = "orders.wasm""#);

    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let config = pumphouse_config::load(&path, &brokers).unwrap().config;
    let sandbox = common::small();
    let host = Host::builder(config).sandbox(sandbox.clone()).start().await.unwrap();
    eventually("the file is loaded", || !sandbox.list()[0].digest.is_empty()).await;

    configure("");
    host.reload(&path).await.unwrap();
    assert_eq!(sandbox.list()[0].digest, "");
    let condition = || host.subscriptions().list()[0].condition.label();
    eventually("the messages wait", || condition() == "undeployed").await;
    host.stop().await;
}
