//! Test helpers that start a sandbox, and load honest and attacking handlers. The sandbox starts
//! this test program again for each worker, so that a test can hand a worker over to the attacker
//! in `escaped.rs`.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use pumphouse_contract::isolation::WorkerFailure::{Cpu, Deadline, Unresponsive};
use pumphouse_contract::ports::{Handler as _, Invocation};
use pumphouse_contract::{CallReport, Outcome, TenantStatus};
use pumphouse_sandbox::{
    Grants, HandlerSpec, HttpGrant, HttpRule, Limits, LoadedHandler, Sandbox, SandboxSettings,
    WorkerProgram,
};
use tokio::time::{sleep, timeout};

use super::common::{
    component, description, eventually, handler_with, invocation, no_deadline, read_wat,
    within_a_minute,
};
use super::{compiler, escaped};

/// The most memory that this process, the host, may use for all tests together. Each attack on
/// memory tries to make it use more.
const MAX_HOST_MIB: u64 = 128;
/// How long a test waits for the host to react. This is generous, to allow for a busy machine. The
/// unit tests of the host's watchdog check the exact times.
pub(super) const MAX_DELAY: Duration = Duration::from_secs(20);

pub(super) struct Host {
    pub(super) sandbox: Sandbox,
}

/// Settings for a sandbox whose workers run as if a container refused these system calls.
pub(super) fn settings(refused_calls: &[i64]) -> SandboxSettings {
    let mut workers = WorkerProgram::this_program(escaped::ARGUMENT);
    workers.arguments.push(serde_json::to_string(refused_calls).unwrap().into());
    SandboxSettings {
        workers: Some(workers),
        compile_worker: Some(WorkerProgram::this_program(compiler::ARGUMENT).into()),
        guest_threads: Some(2),
        max_instances: 32,
        max_heavy_instances: 32,
        read_variable: |_| None,
        ..SandboxSettings::default()
    }
}

impl Host {
    pub(super) fn new() -> Self {
        Self::with(settings(&[]))
    }

    pub(super) fn with(settings: SandboxSettings) -> Self {
        Self { sandbox: pumphouse_sandbox::start(settings).unwrap() }
    }

    pub(super) async fn load(&self, name: &str, text: &str, limits: Limits) -> Handler {
        self.load_with(name, text, limits, Grants::default()).await
    }

    pub(super) async fn load_with(
        &self,
        name: &str,
        text: &str,
        limits: Limits,
        grants: Grants,
    ) -> Handler {
        let file = component(text);
        let limits = Limits { memory: 2 << 20, ..limits };
        self.load_spec(HandlerSpec { limits, grants, ..HandlerSpec::new(name, &*file) }).await
    }

    pub(super) async fn load_spec(&self, spec: HandlerSpec) -> Handler {
        Handler {
            tenant: spec.name.split_once('/').unwrap().0.to_owned(),
            loaded: self.sandbox.load(spec).await.unwrap(),
            sandbox: self.sandbox.clone(),
        }
    }

    /// Loads a handler that acknowledges everything, and starts its worker.
    pub(super) async fn honest(&self, tenant: &str, limits: Limits, rules: &[HttpRule]) -> Handler {
        let http = Some(HttpGrant { rules: rules.to_vec() });
        let text = handler_with(&read_wat("handlers/ack.wat"));
        let grants = Grants { http, ..Grants::default() };
        let handler = self.load_with(&format!("{tenant}/ack"), &text, limits, grants).await;
        handler.expect_ack().await;
        handler
    }

    pub(super) async fn neighbour(&self) -> Handler {
        self.honest("neighbour", no_deadline(), &[]).await
    }

    pub(super) async fn attacker(&self, limits: Limits, rules: &[HttpRule]) -> Handler {
        self.honest("attacker", limits, rules).await.escape().await
    }
}

pub(super) struct Handler {
    pub(super) loaded: Arc<LoadedHandler>,
    sandbox: Sandbox,
    tenant: String,
}

impl Handler {
    /// Gives the worker to the attacker. From then on, each message names an attack in `escaped`.
    pub(super) async fn escape(self) -> Self {
        let pid = self.pid();
        // The signal handler never returns, so the worker must hold no lock when the signal
        // arrives. A worker also reports its number of running calls to the host, 5 ms after a call
        // ends. So wait for that report too.
        eventually("an idle worker", || is_asleep(pid)).await;
        sleep(Duration::from_millis(20)).await;
        eventually("an idle worker", || is_asleep(pid)).await;

        self.signal(escaped::SIGNAL);
        eventually("the escape", || status_field(pid, "Name").unwrap() == escaped::NAME).await;
        self
    }

    /// Signals the worker's main thread.
    pub(super) fn signal(&self, signal: i32) {
        // SAFETY: this takes no pointers.
        assert_eq!(unsafe { libc::syscall(libc::SYS_tgkill, self.pid(), self.pid(), signal) }, 0);
    }

    /// Calls the handler with a message whose id and body are both `body`.
    pub(super) async fn call(&self, body: &str) -> CallReport {
        self.call_with(invocation(body, body)).await
    }

    pub(super) async fn call_with(&self, invocation: Invocation) -> CallReport {
        within_a_minute(self.loaded.version().call(invocation)).await
    }

    /// Runs the attack that `body` names, and returns the attacker's report.
    pub(super) async fn attack(&self, body: &str) -> String {
        description(&self.call(body).await).to_owned()
    }

    pub(super) async fn expect_ack(&self) {
        // On a busy machine, even an empty call can miss a short deadline.
        within_a_minute(async { while self.call("honest").await.result != Ok(Outcome::Ack) {} })
            .await;
    }

    /// Checks that the last worker was killed for missing a deadline. This also accepts
    /// `Unresponsive`, because on a busy machine a worker that computes may get so little time that
    /// it looks frozen.
    pub(super) fn expect_overrun(&self) {
        let (failure, _) = self.status().workers.last_failure.unwrap();
        assert!(matches!(failure, Deadline | Cpu | Unresponsive), "it {failure}");
    }

    /// Calls this handler again and again until the attack ends.
    pub(super) async fn stays_unharmed_during<T>(&self, attack: impl Future<Output = T>) -> T {
        let mut attack = pin!(attack);
        loop {
            let result = timeout(Duration::from_millis(50), &mut attack).await;
            timeout(MAX_DELAY, self.expect_unharmed()).await.expect("an answer of the neighbour");
            if let Ok(result) = result {
                return result;
            }
        }
    }

    /// Checks that the tenant's worker has never failed, and that the host hasn't grown.
    async fn expect_unharmed(&self) {
        assert_eq!(self.call("honest").await.result, Ok(Outcome::Ack));
        assert_eq!(self.status().workers.failures, []);
        let kib: u64 = status_field(std::process::id(), "RssAnon").unwrap().parse().unwrap();
        assert!(kib < MAX_HOST_MIB * 1024, "the host has grown to {kib} KiB");
    }

    pub(super) fn status(&self) -> TenantStatus {
        self.sandbox.tenants().into_iter().find(|status| status.name == self.tenant).unwrap()
    }

    pub(super) fn pid(&self) -> u32 {
        self.status().workers.processes[0]
    }
}

/// Allows a port of this machine.
pub(super) fn local_rule(port: u16) -> HttpRule {
    HttpRule { private: true, ..HttpRule::parse(&format!("http://127.0.0.1:{port}")).unwrap() }
}

/// Returns a port that accepts connections as long as the listener exists.
pub(super) async fn listen() -> (tokio::net::TcpListener, u16) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

pub(super) fn is_gone(pid: u32) -> bool {
    !status_field(pid, "State").is_ok_and(|state| state != "Z")
}

fn is_asleep(pid: u32) -> bool {
    fs::read_dir(format!("/proc/{pid}/task")).unwrap().all(|thread| {
        let id = thread.unwrap().file_name().to_str().unwrap().parse().unwrap();
        status_field(id, "State").unwrap() == "S"
    })
}

/// The first word of a line in `/proc/PID/status`.
fn status_field(pid: u32, name: &str) -> io::Result<String> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let value = status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1));
    Ok(value.unwrap().to_owned())
}
