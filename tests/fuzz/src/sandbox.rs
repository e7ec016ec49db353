//! The fuzz targets for loading a handler: arbitrary bytes as a component, and arbitrary bytes in
//! the cache of compiled code.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{Count, FaultKind, Message, Outcome};
use pumphouse_sandbox::{HandlerSpec, Sandbox, SandboxSettings};
use tokio::runtime::Runtime;

use crate::guest::{assemble, runtime, write_temp_file};
use crate::mutation::corrupt;

static FIXTURE: LazyLock<(Runtime, Sandbox)> = LazyLock::new(|| {
    let settings = SandboxSettings { max_instances: 4, ..SandboxSettings::default() };
    (runtime(), pumphouse_sandbox::start(settings).unwrap())
});

static ACK_HANDLER: LazyLock<Vec<u8>> = LazyLock::new(|| assemble("ack"));

/// Deploys arbitrary bytes. If the sandbox accepts them as a handler, calls it.
///
/// # Panics
/// If the compiler has an internal error, or the call ends with a host fault.
pub fn component(data: &[u8]) {
    let (runtime, sandbox) = &*FIXTURE;
    let file = write_temp_file(data);
    let mut spec = HandlerSpec::new("fuzzed/component", &*file);
    spec.limits.deadline = Duration::from_millis(100);
    runtime.block_on(async {
        match sandbox.load(spec).await {
            Ok(handler) => {
                let report = handler.version().call(invocation()).await;
                let kind = report.result.err().map(|fault| fault.kind);
                assert_ne!(kind, Some(FaultKind::Host));
            }
            Err(error) => assert!(!error.to_string().contains("please report"), "{error}"),
        }
    });
}

/// Compiles a handler, damages its files in the cache, and loads it again. The host must never run
/// the damaged files. See [`corrupt`] for the meaning of the input.
///
/// # Panics
/// If the handler doesn't answer as before.
pub fn artefact(data: &[u8]) {
    let directory = tempfile::tempdir().unwrap();
    let cache = directory.path().join("compiled");
    let handler = write_temp_file(&ACK_HANDLER);
    assert_acks(&cache, &handler);
    for path in list_files(&cache) {
        let original = std::fs::read(&path).unwrap();
        // Replaces the file instead of writing into it. The host may have mapped the old file into
        // memory, and isn't meant to defend against changes to its own memory.
        let new_file = path.with_extension("fuzzed");
        std::fs::write(&new_file, corrupt(&original, data)).unwrap();
        std::fs::rename(&new_file, &path).unwrap();
    }
    assert_acks(&cache, &handler);
}

fn assert_acks(cache: &Path, component: &Path) {
    let settings = SandboxSettings {
        cache: Some(cache.to_owned()),
        max_instances: 1,
        guest_threads: Some(1),
        ..SandboxSettings::default()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let spec = HandlerSpec::new("fuzzed/artefact", component);
    let report = FIXTURE.0.block_on(async {
        let handler = sandbox.load(spec).await.unwrap();
        handler.version().call(invocation()).await
    });
    assert_eq!(report.result, Ok(Outcome::Ack));
    sandbox.shutdown();
}

fn list_files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { list_files(&path) } else { vec![path] }).collect()
}

fn invocation() -> Invocation {
    Invocation {
        message: Message::default().into(),
        source: "fuzzed".into(),
        subscription: "fuzzed".into(),
        count: Count(0),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    }
}
