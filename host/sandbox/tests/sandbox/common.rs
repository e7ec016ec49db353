//! Creates components, sandboxes and messages for the tests. The test handlers are in the folder
//! `guests`. Many of them report their result by rejecting the message, with the result as the
//! description.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::time::Duration;

use pumphouse_contract::isolation::Isolation;
use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{CallReport, Count, Fault, Message, Outcome};
use pumphouse_sandbox::{
    DeployError, Grants, HandlerSpec, Limits, LoadedHandler, Sandbox, SandboxSettings,
    WorkerProgram,
};
#[allow(unused_imports, reason = "each test program uses a part of this file")]
pub(crate) use pumphouse_test_support::{eventually, within_a_minute};
use tempfile::{NamedTempFile, TempPath};

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the path of a guest in `guests`. Builds all guests if it is missing.
pub(crate) fn guest(name: &str) -> PathBuf {
    static BUILT: OnceLock<()> = OnceLock::new();
    let path = root().join("guests/target/wasm32-wasip2/release").join(format!("{name}.wasm"));
    if !path.exists() {
        BUILT.get_or_init(|| {
            let mut cargo = Command::new("cargo");
            cargo.args(["build", "--release", "--target", "wasm32-wasip2"]);
            let status = cargo.current_dir(root().join("guests")).status().expect("cargo runs");
            assert!(status.success(), "the guests do not build");
        });
    }
    assert!(path.exists(), "{} is not among the guests", path.display());
    path
}

/// Builds a component from its text format.
pub(crate) fn component(text: &str) -> TempPath {
    let bytes = wat::parse_str(text).expect("a component in text");
    file(&bytes)
}

/// Creates a file that is removed at the end of the test.
pub(crate) fn file(bytes: &[u8]) -> TempPath {
    let mut file = NamedTempFile::with_suffix(".wasm").expect("a temporary file");
    file.write_all(bytes).expect("a written file");
    file.into_temp_path()
}

/// Returns a handler in WebAssembly's text format: the common parts in `handler.wat`, with `fields`
/// inserted. See `guests/testing/hostile/wat/README.md`.
pub(crate) fn handler_with(fields: &str) -> String {
    let frame = std::fs::read_to_string(root().join("guests/testing/hostile/wat/handler.wat"));
    frame.expect("the frame of handlers").replace(";; FIELDS", fields)
}

/// Creates a component that rejects each message, with its version as the description.
pub(crate) fn version(number: u32) -> Vec<u8> {
    let text = handler_with(&format!(
        r#"(core module $guest
          (memory (export "memory") 1)
          (data (i32.const 24) "\02\00\00\00\00\00\00\00" "\00\00\00\00" "\40\00\00\00" "\04\00\00\00")
          (data (i32.const 64) "{number:04}")
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param i32) (result i32) (i32.const 16))
          (func (export "post") (param i32)))"#
    ));
    wat::parse_str(text).expect("a component in text")
}

/// The digest of a version with these bytes.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    use sha2::Digest;
    sha2::Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Creates a component that runs these instructions when it starts.
pub(crate) fn starting_with(instructions: &str) -> Vec<u8> {
    let start = format!("(func $start {instructions}) (start $start) (memory");
    let fields = read_wat("handlers/ack.wat").replacen("(memory", &start, 1);
    wat::parse_str(handler_with(&fields)).expect("a component in text")
}

/// Reads a file in `guests/testing/hostile/wat`.
pub(crate) fn read_wat(name: &str) -> String {
    let text = std::fs::read_to_string(root().join("guests/testing/hostile/wat").join(name));
    text.unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Settings that run each tenant in a separate worker process, and use the cache of compiled code
/// that all test programs share.
pub(crate) fn settings() -> SandboxSettings {
    SandboxSettings {
        cache: Some(pumphouse_test_support::compile_cache()),
        cleanup_interval: Duration::from_millis(50),
        // Pretends to have plenty of memory. Until the host has measured a call, it must estimate
        // how much memory each call needs. Some tests start hundreds of small calls before that,
        // and the estimates must all fit.
        machine_memory: Some(64 << 30),
        workers: workers(),
        compile_worker: workers().map(Into::into),
        ..SandboxSettings::default()
    }
}

/// The program for worker processes. `None` if workers are unsupported or turned off, and in the
/// tests of other crates, which share this file but have no such program.
fn workers() -> Option<WorkerProgram> {
    let path = option_env!("CARGO_BIN_EXE_pumphouse-test-worker")?;
    let is_on = Isolation::IS_SUPPORTED && std::env::var_os("PUMPHOUSE_TEST_NO_WORKERS").is_none();
    is_on.then(|| WorkerProgram { path: path.into(), arguments: Vec::new() })
}

/// The sandbox that most tests share.
pub(crate) fn shared() -> &'static Sandbox {
    static SHARED: LazyLock<Sandbox> =
        LazyLock::new(|| pumphouse_sandbox::start(settings()).expect("a sandbox"));
    &SHARED
}

/// Creates a separate sandbox, for tests that keep it busy.
pub(crate) fn small() -> Sandbox {
    let settings = SandboxSettings { max_instances: 32, ..settings() };
    pumphouse_sandbox::start(settings).expect("a sandbox")
}

/// Describes a handler that may use the log and settings.
pub(crate) fn spec(name: &str, component: &Path) -> HandlerSpec {
    HandlerSpec {
        grants: Grants {
            config: Some([("greeting".into(), "Hi".into())].into()),
            ..Grants::default()
        },
        ..HandlerSpec::new(format!("test/{name}"), component)
    }
}

/// Describes a handler without a component file. Its versions are deployed later.
pub(crate) fn uploads(name: &str) -> HandlerSpec {
    HandlerSpec { component: None, ..spec(name, Path::new("")) }
}

/// Loads a handler into the shared sandbox.
pub(crate) async fn load(
    name: &str,
    component: &Path,
    limits: Limits,
) -> Result<Arc<LoadedHandler>, DeployError> {
    shared().load(HandlerSpec { limits, ..spec(name, component) }).await
}

/// The first delivery of a message.
pub(crate) fn invocation(id: &str, body: &str) -> Invocation {
    let message =
        Message { id: id.into(), body: body.to_owned().into_bytes().into(), ..Message::default() };
    Invocation {
        message: Arc::new(message),
        source: "orders".into(),
        subscription: "orders".into(),
        count: Count(0),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    }
}

/// Replaces the handler's version with the component in a file.
pub(crate) async fn deploy(handler: &LoadedHandler, file: &Path) {
    handler.activate(handler.prepare(file).await.unwrap()).unwrap();
}

/// Calls the handler's current version.
pub(crate) async fn call(handler: &LoadedHandler, body: &str) -> CallReport {
    handler.version().call(invocation("m-1", body)).await
}

/// Calls the handler and expects a fault.
pub(crate) async fn fault(handler: &LoadedHandler, body: &str) -> Fault {
    let report = call(handler, body).await;
    report.result.expect_err("a fault")
}

/// The default limits with a deadline that no test reaches.
pub(crate) fn no_deadline() -> Limits {
    deadline_ms(3_600_000)
}

/// The default limits with a deadline of `millis` milliseconds.
pub(crate) fn deadline_ms(millis: u64) -> Limits {
    Limits { deadline: Duration::from_millis(millis), ..Limits::default() }
}

/// Returns the description of a rejection.
pub(crate) fn description(report: &CallReport) -> &str {
    match &report.result {
        Ok(Outcome::Reject(rejection)) => &rejection.description,
        other => panic!("no rejection: {other:?}"),
    }
}

/// Returns the log of this process, with one JSON object per line. The first call installs it.
pub(crate) fn log() -> &'static Log {
    static LOG: LazyLock<Log> = LazyLock::new(|| {
        let log = Log(Arc::default());
        let writer = log.clone();
        tracing_subscriber::fmt()
            .json()
            .with_max_level(tracing::Level::DEBUG)
            .with_writer(move || writer.clone())
            .init();
        log
    });
    &LOG
}

#[derive(Clone)]
pub(crate) struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    /// Returns the lines that contain `text`.
    pub(crate) fn lines_with(&self, text: &str) -> Vec<String> {
        let bytes = self.0.lock().unwrap();
        let all = String::from_utf8(bytes.clone()).unwrap();
        all.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
    }
}

impl std::io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
