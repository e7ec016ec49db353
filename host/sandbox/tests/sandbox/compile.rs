//! Tests the process that compiles a handler's component: its results, its failures, and its
//! fairness among tenants. In this file, "worker" always means that process.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_sandbox::{
    CompileWorker, CompilerFailure, ComponentError, DeployError, HandlerSpec, LoadedHandler,
    Sandbox, SandboxSettings, WorkerProgram,
};
use rustix::process::{Pid, getpriority_process};
use tempfile::{TempDir, TempPath};

use crate::common::{self, call, component, eventually, guest, handler_with};

const MIB: u64 = 1024 * 1024;

fn worker() -> CompileWorker {
    program(env!("CARGO_BIN_EXE_pumphouse-test-worker"), &[])
}

fn program(path: &str, arguments: &[&str]) -> CompileWorker {
    WorkerProgram { path: path.into(), arguments: arguments.iter().map(Into::into).collect() }
        .into()
}

/// Runs a shell command as the worker. It gets the worker's arguments: `$4` is the component's
/// size, `$7` is 1 if the worker should only inspect the component, and `$8` is the number of
/// threads.
fn shell(line: &str) -> CompileWorker {
    program("/bin/sh", &["-c", line, "worker"])
}

/// Creates a sandbox without a cache, so that it compiles every component.
fn sandbox(worker: CompileWorker) -> Sandbox {
    let compile_worker = Some(worker);
    let settings =
        SandboxSettings { max_instances: 8, cache: None, compile_worker, ..common::settings() };
    pumphouse_sandbox::start(settings).unwrap()
}

fn ack() -> TempPath {
    component(&handler_with(&common::read_wat("handlers/ack.wat")))
}

/// Creates a component with one large function. It is expensive to compile, because the compiler
/// holds a whole function in memory.
///
/// The function is in binary, because a debug build takes long to parse megabytes of text.
fn heavy(additions: usize) -> TempPath {
    // (local.set 1 (i32.add (i32.mul (local.get 1) (local.get 0)) (i32.const 7)))
    let addition: [u8; 10] = [0x20, 1, 0x20, 0, 0x6c, 0x41, 7, 0x6a, 0x21, 1];
    // (local i32) ADDITIONS (local.get 1)
    let body = [vec![1, 1, 0x7f], addition.repeat(additions), vec![0x20, 1, 0x0b]].concat();
    // The sections for types, functions and code, with one (func (param i32) (result i32)).
    let module = [
        b"\0asm\x01\0\0\0".to_vec(),
        with_length(1, &[1, 0x60, 1, 0x7f, 1, 0x7f]),
        with_length(3, &[1, 0]),
        with_length(10, &with_length(1, &body)),
    ];
    // The engine compiles every module of a component, even an unused one.
    common::file(&[fs::read(ack()).unwrap(), with_length(1, &module.concat())].concat())
}

/// Encodes a section or a list: its id or count, the content's length in LEB128, and the content.
fn with_length(first: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![first], content.len());
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    bytes.push(length as u8);
    bytes.extend_from_slice(content);
    bytes
}

async fn compiler_failure(sandbox: &Sandbox, path: &Path) -> CompilerFailure {
    match sandbox.load(common::spec("ended", path)).await {
        Err(DeployError { cause: ComponentError::Compiler(failure), path: reported }) => {
            assert_eq!(reported, path);
            failure
        }
        other => panic!("{other:?}"),
    }
}

/// The worker compiles without Wasmtime's pooling allocator, but its artifacts must run in an
/// engine that has one.
#[tokio::test]
async fn the_workers_artifacts_run_in_the_pool() {
    let sandbox = sandbox(worker());
    let (bench, ack) = (guest("bench"), ack());
    for component in [&*bench, &*ack] {
        let handler = sandbox.load(common::spec("worker", component)).await.unwrap();
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack), "{}", component.display());
    }
}

#[tokio::test]
async fn the_worker_reports_an_invalid_component() {
    // Only the compiler notices a function that returns nothing although it should.
    let fields =
        common::read_wat("handlers/ack.wat").replace("(memory", "(func (result i32)) (memory");
    let invalid = component(&handler_with(&fields));
    let error = sandbox(worker()).load(common::spec("invalid", &invalid)).await.unwrap_err();
    assert!(matches!(error.cause, ComponentError::Invalid(_)), "{error}");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_a_compiler_that_lacks_memory_tries_again_on_one_thread() {
    let compiler = env!("CARGO_BIN_EXE_pumphouse-test-worker");
    let fails_with_threads = format!(
        r#"[ "$8" = 1 ] && exec {compiler} "$@"; echo "memory allocation of 9 bytes failed" >&2"#
    );
    let worker =
        CompileWorker { threads: 2, ..program("/bin/sh", &["-c", &fails_with_threads, "sh"]) };

    let component = ack();
    let handler = sandbox(worker).load(common::spec("retried", &component)).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

/// If a component needs too much memory, only its own deployment fails.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_the_workers_memory_is_limited() {
    let sandbox = sandbox(CompileWorker { max_memory: 128 * MIB, ..worker() });
    let heavy = heavy(50_000);
    assert_eq!(compiler_failure(&sandbox, &heavy).await, CompilerFailure::MemoryLimit(128 * MIB));
    let next = ack();
    let handler = sandbox.load(common::spec("next", &next)).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
async fn the_workers_processor_time_is_limited() {
    let second = Duration::from_secs(1);
    let sandbox = sandbox(CompileWorker { max_cpu_time: second, ..worker() });
    let heavy = heavy(300_000);
    assert_eq!(compiler_failure(&sandbox, &heavy).await, CompilerFailure::CpuLimit(second));
    let next = ack();
    let handler = sandbox.load(common::spec("next", &next)).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

/// A worker that waits forever uses no processor time, so only the wall-clock limit can end it.
#[tokio::test]
async fn a_worker_that_never_answers_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let pid = dir.path().join("pid");
    let limit = Duration::from_secs(4);
    let worker = shell(&format!("echo $$ > {}; exec sleep 600", pid.display()));
    let sandbox = sandbox(CompileWorker { timeout: limit, ..worker });
    let component = ack();
    assert_eq!(compiler_failure(&sandbox, &component).await, CompilerFailure::Timeout(limit));
    let pid = fs::read_to_string(pid).unwrap();
    assert!(is_gone(pid.trim()), "it was left behind");
}

#[tokio::test]
async fn a_broken_worker_fails_the_deployment() {
    for (line, part) in [
        ("kill -SEGV $$", "signal 11"),
        ("cat > /dev/null; echo garbage of some length", "malformed response"),
        ("cat > /dev/null", "the compiler crashed"),
        ("echo 'thread panicked' >&2; exit 101", "thread panicked"),
        (
            "echo 'memory allocation of 8 bytes failed' >&2; kill -ABRT $$",
            "the compiler needed more than",
        ),
    ] {
        let component = ack();
        let failure = compiler_failure(&sandbox(shell(line)), &component).await.to_string();
        assert!(failure.contains(part), "{line}: {failure}");
    }
    let none = program("/nowhere/worker", &[]);
    let component = ack();
    let error = sandbox(none).load(common::spec("none", &component)).await.unwrap_err();
    assert!(error.to_string().contains("can't start a compile worker"), "{error}");
}

/// The file has no WebAssembly header, and the worker always crashes. If the host parsed the file
/// itself, the error would be about the header instead of the crash.
#[tokio::test]
async fn only_the_worker_looks_at_a_file() {
    let file = common::file(b"not a component");
    let failure = compiler_failure(&sandbox(shell("kill -SEGV $$")), &file).await;
    assert!(matches!(failure, CompilerFailure::Crashed(_)), "{failure}");
}

/// The worker must not see the host's environment variables or open files.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_a_worker_inherits_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let secret = dir.path().join("secret");
    let _open = fs::File::create(&secret).unwrap();
    let inherited = dir.path().join("seen");
    let line = format!(
        "cat /proc/$$/environ > {0}; ls -l /proc/$$/fd >> {0}; exit 1",
        inherited.display()
    );
    let component = ack();
    compiler_failure(&sandbox(shell(&line)), &component).await;
    let inherited = fs::read_to_string(inherited).unwrap();
    assert!(!inherited.contains("secret") && !inherited.contains('='), "{inherited}");
    assert!(inherited.contains("pipe:"), "{inherited}");
}

/// The worker must end when its host dies, and do nothing if the host is already dead.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_a_worker_does_not_outlive_its_host() {
    let program = env!("CARGO_BIN_EXE_pumphouse-test-worker");
    // The first argument is the host's process id. Process 1 isn't this worker's parent, so the
    // host counts as dead. `CompilerArgs` describes the other arguments.
    let orphan = Command::new(program)
        .args(["1", "4294967296", "60", "9", "1", "0", "0", "1"])
        .output()
        .unwrap();
    assert_eq!(orphan.status.code(), Some(64));
    let stderr = String::from_utf8(orphan.stderr).unwrap();
    assert!(stderr.contains("is gone"), "{stderr}");

    // A shell gives background commands an empty input, unless it is redirected explicitly.
    let line = format!("exec 3<&0; {program} $$ 4294967296 60 9 1 0 0 1 <&3 & echo $!; wait");
    let mut host = Command::new("/bin/sh");
    let host = host.args(["-c", &line]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut host = host.spawn().unwrap();
    let mut pid = String::new();
    BufReader::new(host.stdout.take().unwrap()).read_line(&mut pid).unwrap();
    let pid = pid.trim().to_owned();
    eventually("it is confined", || limits_of(&pid).contains("4294967296")).await;
    assert!(!is_gone(&pid));
    let niceness = |pid| getpriority_process(pid).unwrap();
    assert_eq!(niceness(Pid::from_raw(pid.parse().unwrap())), (niceness(None) + 5).min(19));
    host.kill().unwrap();
    eventually("it is gone", || is_gone(&pid)).await;
    host.wait().unwrap();
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn on_linux_a_compiler_confines_all_its_threads() {
    let mut compiler = Command::new(env!("CARGO_BIN_EXE_pumphouse-test-worker"));
    // The last argument asks for three threads. `CompilerArgs` describes the others.
    compiler.arg(std::process::id().to_string()).args([
        "4294967296",
        "60",
        "9",
        "0",
        "1",
        "0",
        "3",
    ]);
    let mut compiler = compiler.stdin(Stdio::piped()).spawn().unwrap();
    let tasks = format!("/proc/{}/task", compiler.id());
    let threads = || {
        let names = fs::read_dir(&tasks).unwrap().map(|entry| entry.unwrap().file_name());
        Vec::<u32>::from_iter(names.map(|name| name.to_str().unwrap().parse().unwrap()))
    };

    // Counts seccomp filters. In a container, every process already has one. The compiler adds two.
    let filters = |status_file: &str| -> u32 {
        let status = fs::read_to_string(status_file).unwrap();
        let count = status.lines().find_map(|line| line.strip_prefix("Seccomp_filters:"));
        count.unwrap().trim().parse().unwrap()
    };
    let inherited = filters("/proc/self/status");
    let is_confined = |id: &u32| filters(&format!("{tasks}/{id}/status")) == inherited + 2;
    eventually("all its threads are confined", || threads().iter().all(is_confined)).await;

    assert_eq!(threads().len(), 3);
    for helper in threads().into_iter().filter(|id| *id != compiler.id()) {
        assert!(getpriority_process(Pid::from_raw(helper.cast_signed())).unwrap() >= 10);
    }
    compiler.kill().unwrap();
    compiler.wait().unwrap();
}

fn limits_of(pid: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/limits")).unwrap_or_default()
}

/// A zombie also counts as gone.
fn is_gone(pid: &str) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    status.is_empty() || status.contains("State:\tZ")
}

/// Creates a handler, and deploys its file in the background.
fn start_deploying(sandbox: &Sandbox, spec: HandlerSpec) -> Arc<LoadedHandler> {
    let handler = sandbox.create(spec);
    let task = handler.clone();
    tokio::spawn(async move { task.activate(task.prepare(task.component_file().unwrap()).await?) });
    handler
}

/// A sandbox whose workers wait for [`Paused::resume`] before they compile a component from
/// [`heavy`].
struct Paused {
    sandbox: Sandbox,
    dir: TempDir,
}

impl Paused {
    fn new() -> Self {
        let (dir, program) = (tempfile::tempdir().unwrap(), worker().program.path);
        let pause =
            format!("cd {:?}; echo $$ >> pids; while [ -e pause ]; do sleep 0.1; done", dir.path());
        fs::write(dir.path().join("pause"), "").unwrap();
        let line =
            format!(r#"if [ $4 -gt 4000 -a $7 = 0 ]; then {pause}; fi; exec {program:?} "$@""#);
        let settings = SandboxSettings {
            max_instances: 8,
            cache: Some(dir.path().join("cache")),
            compile_worker: Some(shell(&line)),
            ..common::settings()
        };
        Self { sandbox: pumphouse_sandbox::start(settings).unwrap(), dir }
    }

    async fn start_loading(&self, name: &str, path: &Path) -> Arc<LoadedHandler> {
        let handler = start_deploying(&self.sandbox, HandlerSpec::new(name, path));
        eventually("it is queued", || handler.status().compiling.is_some()).await;
        handler
    }

    /// The process ids of the workers that were paused.
    fn workers(&self) -> Vec<String> {
        let pids = fs::read_to_string(self.dir.path().join("pids")).unwrap_or_default();
        pids.lines().map(str::to_owned).collect()
    }

    fn resume(&self) {
        fs::remove_file(self.dir.path().join("pause")).unwrap();
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        self.sandbox.shutdown();
    }
}

#[tokio::test]
async fn a_tenant_with_many_components_does_not_delay_others() {
    let (paused, slow, quick) = (Paused::new(), [500, 501, 502, 503].map(heavy), ack());
    for (n, path) in slow.iter().enumerate() {
        paused.start_loading(&format!("many/{n}"), path).await;
    }
    eventually("two workers", || paused.workers().len() == 2).await;
    let load = paused.sandbox.load(HandlerSpec::new("one/handler", &*quick));
    tokio::time::timeout(Duration::from_secs(60), load).await.unwrap().unwrap();
}

#[tokio::test]
async fn cancelling_a_preparation_kills_its_worker() {
    let (paused, path) = (Paused::new(), heavy(500));
    let handler = paused.sandbox.create(common::spec("outdated", &path));
    tokio::select! {
        result = handler.prepare(&path) => panic!("{result:?}"),
        () = eventually("a worker", || paused.workers().len() == 1) => {}
    }
    assert_eq!(handler.status().compiling, None);
    eventually("the worker is gone", || is_gone(&paused.workers()[0])).await;
}

#[tokio::test]
async fn a_rollback_is_not_compiled_again() {
    let (paused, [old, new]) = (Paused::new(), [500, 501].map(heavy));
    paused.resume();
    let handler = paused.sandbox.load(common::uploads("rolled-back")).await.unwrap();
    for file in [&old, &new, &old] {
        common::deploy(&handler, file).await;
    }
    assert_eq!(paused.workers().len(), 2);
}

#[tokio::test]
async fn a_reload_repeats_neither_a_compilation_nor_its_log_lines() {
    let (log, paused, path) = (common::log(), Paused::new(), heavy(500));
    let count = |text| log.lines_with("test/reloaded").concat().matches(text).count();
    let old = paused.start_loading("test/reloaded", &path).await;
    eventually("a worker", || paused.workers().len() == 1).await;
    let new = paused.start_loading("test/reloaded", &path).await;
    old.unload();
    // The line "compiling" appears only after a delay. To wait out that delay, start another
    // tenant's compilation, and wait for its line. Any line for `new` would have appeared by then.
    paused.start_loading("later/logged", &path).await;
    eventually("a later line", || log.lines_with("later/logged").concat().contains("compiling"))
        .await;
    paused.resume();
    eventually("both are loaded", || old.current().and(new.current()).is_some()).await;
    eventually("it is logged", || count("handler loaded") > 0).await;
    assert_eq!((count("compiling"), count("handler loaded")), (1, 1));
    assert_eq!(paused.workers().len(), 2, "one for each tenant");
}

#[tokio::test]
async fn calls_continue_while_components_are_compiled() {
    let sandbox = sandbox(worker());
    let honest = ack();
    let handler = sandbox.load(common::spec("calls", &honest)).await.unwrap();
    let (slow, component) = (sandbox.clone(), heavy(20_000));
    let spec = common::spec("slow", &component);
    let load = tokio::spawn(async move { slow.load(spec).await.map(drop) });
    let mut answered = 0;
    while !load.is_finished() {
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
        answered += 1;
    }
    load.await.unwrap().unwrap();
    assert!(answered > 20, "{answered}");
}

#[tokio::test]
async fn a_shutdown_kills_the_worker() {
    let dir = tempfile::tempdir().unwrap();
    let pid = dir.path().join("pid");
    let worker = shell(&format!("echo $$ > {}; exec sleep 600", pid.display()));
    let sandbox = sandbox(worker);
    let component = ack();
    let (loading, spec) = (sandbox.clone(), common::spec("cut-off", &component));
    let load = tokio::spawn(async move { loading.load(spec).await.map(drop) });
    eventually("it runs", || fs::read_to_string(&pid).is_ok_and(|pid| pid.ends_with('\n'))).await;
    sandbox.shutdown();
    let error = load.await.unwrap().unwrap_err();
    assert!(error.to_string().contains("shut down"), "{error}");
    let pid = fs::read_to_string(pid).unwrap();
    eventually("it is gone", || is_gone(pid.trim())).await;
}

#[tokio::test]
async fn a_slow_compilation_is_visible_and_does_not_delay_others() {
    let (log, program) = (common::log(), worker().program.path);
    let sandbox = sandbox(shell(&format!(
        r#"[ $4 -gt 20000 -a $7 = 0 ] && exec sleep 600; exec {program:?} "$@""#
    )));
    let (slow, quick) = (heavy(3_000), ack());
    let handler = start_deploying(&sandbox, common::spec("stuck", &slow));
    eventually("it is logged", || log.lines_with("test/stuck").concat().contains("compiling"))
        .await;
    sandbox.load(common::spec("quick", &quick)).await.unwrap();
    assert!(handler.status().compiling.is_some());

    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(10)).await;
    tokio::time::resume();
    eventually("progress", || log.lines_with("test/stuck").concat().contains("in progress")).await;
    sandbox.shutdown();
}

/// The host appends the compiled functions of an earlier version to the worker's input, so that
/// they needn't be compiled again. So an input that is longer than the component contains them.
#[tokio::test]
async fn only_the_next_version_of_the_same_tenant_gets_the_compiled_functions() {
    let (dir, program) = (tempfile::tempdir().unwrap(), worker().program.path);
    let [path, input, cache] = ["handler.wasm", "input", "cache"].map(|name| dir.path().join(name));
    let compile_worker =
        Some(shell(&format!(r#"cat > {input:?}; exec {program:?} "$@" < {input:?}"#)));
    let settings = SandboxSettings {
        max_instances: 8,
        cache: Some(cache),
        compile_worker,
        ..common::settings()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    for (number, name, gets_functions) in [(1, "a/h", false), (2, "a/h", true), (3, "b/h", false)] {
        // Add a custom section of 1 MiB, because the host keeps no functions of smaller components.
        let bytes = [common::version(number), vec![0, 0x80, 0x80, 0x40], vec![0; 1 << 20]].concat();
        fs::write(&path, &bytes).unwrap();
        let mut spec = common::spec("versions", &path);
        spec.name = name.to_owned();
        let handler = sandbox.load(spec).await.unwrap();
        assert_eq!(common::description(&call(&handler, "").await), format!("{number:04}"));
        assert_eq!(
            fs::read(&input).unwrap().len() > bytes.len(),
            gets_functions,
            "version {number}"
        );
    }
}

/// Creates a component that looks to the host as if it contained an interpreter. Two such
/// components differ only in the constant `address`. Likewise, the interpreters in two real
/// handlers have the same code, except for addresses in their saved memory.
fn with_interpreter(address: u32) -> TempPath {
    let text = handler_with(&format!(
        r#"(core module $interpreter
          (memory (export "memory") 1)
          (func (export "load") (result i32) i32.const {address} drop {} i32.const 0))
        (core instance $started (instantiate $interpreter))
        (func $load (result (result (error string)))
          (canon lift (core func $started "load") (memory (core memory $started "memory"))))
        (instance $loader (export "load" (func $load)))
        (export "pumphouse:load/loader@1.0.0" (instance $loader))
        {}"#,
        "nop ".repeat(500),
        common::read_wat("handlers/ack.wat")
    ));
    let custom_section = with_length(0, &vec![0; 1 << 20]);
    common::file(&[wat::parse_str(text).unwrap(), custom_section].concat())
}

#[tokio::test]
async fn handlers_that_load_concurrently_compile_their_interpreter_once_for_each_tenant() {
    let (dir, program) = (tempfile::tempdir().unwrap(), worker().program.path);
    let line = format!(
        r#"cd {:?}; cat > $$
        if [ $(wc -c < $$) -eq $4 -a $7 = 0 ]; then echo $$ >> without-functions; fi
        exec {program:?} "$@" < $$"#,
        dir.path()
    );
    let settings = SandboxSettings {
        max_instances: 8,
        cache: Some(dir.path().join("cache")),
        compile_worker: Some(shell(&line)),
        ..common::settings()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let compile = async |name: &str, path: &Path| {
        let handler = sandbox.create(HandlerSpec::new(name, path));
        handler.prepare_without_start(path).await.unwrap();
    };

    let [one, two, three] = [1, 2, 3].map(with_interpreter);
    tokio::join!(compile("a/one", &one), compile("a/two", &two), compile("a/three", &three));
    compile("b/one", &one).await;

    let compilers = fs::read_to_string(dir.path().join("without-functions")).unwrap();
    assert_eq!(compilers.lines().count(), 2);
}

#[tokio::test]
async fn imports_are_checked_before_compiling() {
    let import = r#"(import "acme:payments/api" (instance $api (export "pay" (func)))) (alias export $api "pay" (func))"#;
    let does_not_compile = "(core module (func (result i32)))";
    let unknown = component(&handler_with(&format!(
        "{import} {does_not_compile} {}",
        common::read_wat("handlers/ack.wat")
    )));
    let deployed = sandbox(worker()).load(common::spec("early", &unknown)).await.unwrap_err();
    for error in [deployed, pumphouse_sandbox::check_component(&unknown, u64::MAX).unwrap_err()] {
        assert!(error.to_string().contains("it imports acme:payments/api"), "{error}");
    }
    assert_eq!(
        pumphouse_sandbox::check_component(&guest("greeter"), u64::MAX).unwrap(),
        ["settings"].into()
    );
}
