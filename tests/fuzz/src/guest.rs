//! The fuzz target for a handler's answer. A hostile guest returns arbitrary bytes at an arbitrary
//! address, and the host must survive that.

use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{Count, FaultKind, Message};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings};
use tokio::runtime::Runtime;

struct Fixture {
    runtime: Runtime,
    handler: Arc<LoadedHandler>,
    /// Kept only so that the sandbox keeps running.
    _sandbox: Sandbox,
    _file: tempfile::TempPath,
}

static FIXTURE: LazyLock<Fixture> = LazyLock::new(|| {
    let runtime = runtime();
    let settings = SandboxSettings { max_instances: 4, ..SandboxSettings::default() };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let file = write_temp_file(&assemble("answer-arbitrary"));
    let mut spec = HandlerSpec::new("fuzzed/guest", &*file);
    spec.limits.deadline = Duration::from_secs(20);
    let handler = runtime.block_on(sandbox.load(spec)).unwrap();
    Fixture { runtime, handler, _sandbox: sandbox, _file: file }
});

/// Sends these bytes to the guest as a message's body. The guest builds its answer from them.
///
/// # Panics
/// If the call ends with a fault that the guest didn't cause.
pub fn guest(data: &[u8]) {
    let body = data.to_vec().into();
    let message = Message { id: "m".into(), body, ..Message::default() };
    let call = Invocation {
        message: message.into(),
        source: "fuzzed".into(),
        subscription: "fuzzed".into(),
        count: Count(0),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    };
    let report = FIXTURE.runtime.block_on(async { FIXTURE.handler.version().call(call).await });
    if let Err(fault) = report.result {
        let guest_faults =
            [FaultKind::Error, FaultKind::InvalidResult, FaultKind::ResultSize, FaultKind::Trap];
        assert!(guest_faults.contains(&fault.kind), "{fault:?}");
    }
}

/// Creates a runtime with a single thread, because fuzzing runs many processes concurrently.
pub(crate) fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// Assembles a handler from `guests/testing/hostile/wat/handlers`.
pub(crate) fn assemble(name: &str) -> Vec<u8> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../guests/testing/hostile/wat");
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    let fields = read(folder.join("handlers").join(name).with_extension("wat"));
    let text = read(folder.join("handler.wat")).replace(";; FIELDS", &fields);
    wat::parse_str(text).unwrap()
}

/// Writes a temporary file, which is deleted when the returned path is dropped.
pub(crate) fn write_temp_file(bytes: &[u8]) -> tempfile::TempPath {
    let path = tempfile::Builder::new().suffix(".wasm").tempfile().unwrap().into_temp_path();
    std::fs::write(&path, bytes).unwrap();
    path
}
