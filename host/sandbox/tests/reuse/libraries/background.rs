//! Tests background work, which goes on after a handler has answered its message. An instance runs
//! only during calls, so it does such work during later messages, or in its last call.
//!
//! These tests cover where a handler must behave differently from an ordinary Node, Python or Go
//! program. The cases named `lifecycle` in `tests/runtimes` cover where it must behave the same.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::routing::{get, post};
use pumphouse_contract::ports::{Handler as _, Invocation};
use pumphouse_contract::{CallReport, Outcome};
use pumphouse_sandbox::{Grants, HandlerSpec, HttpGrant, HttpRule, LoadedHandler, TcpRule};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::time::sleep;

use crate::common::{self, eventually};
use crate::languages::{self, built};

in_languages! {
    an_ack_waits_for_a_request_but_not_for_a_timer: go javascript python;
    the_last_call_fires_timers_and_then_runs_the_exit_hooks: go javascript python;
    the_exit_hooks_run_after_a_failure_with_a_socket: go javascript python;
    a_distant_timer_fires_after_a_failure_with_a_socket: javascript;
    an_exit_hook_that_cannot_run_is_reported: go javascript python;
    background_work_cannot_publish: go javascript python;
    an_error_of_background_work_is_reported_and_fails_no_message: javascript python;
    an_uncaught_error_replaces_the_instance_after_its_last_call: javascript;
    a_task_that_is_cut_off_is_reported: python;
    a_silent_server_fails_only_the_message_that_has_called_it: go javascript python;
    a_worker_loop_can_finish_after_sigterm: javascript python;
    the_requests_of_an_interval_do_not_fail_the_message_that_started_it: javascript;
    only_one_call_waits_for_a_long_poll: go javascript python;
    an_ack_waits_for_the_whole_of_a_slow_reply: go javascript python;
    the_last_call_waits_for_a_slow_reply: go javascript python;
    a_failed_task_is_reported_although_the_handler_keeps_it: python;
    no_message_is_acknowledged_after_a_worker_thread_has_died: python;
}

/// Numbers the handlers. The host records failures by the handler's name, so each test needs a
/// different name.
static LOADED: AtomicUsize = AtomicUsize::new(0);

/// The delay of a slow reply. If a call can't tell whether a server will reply, it waits only
/// briefly. This delay is longer than that wait.
const SLOW: Duration = Duration::from_millis(1500);

/// A test handler that does what a message's body says, and posts notes to a server to show which
/// work has run.
struct Probe {
    handler: Arc<LoadedHandler>,
    grants: Grants,
    notes: Arc<Mutex<Vec<String>>>,
}

impl Probe {
    async fn load(language: &str) -> Self {
        let notes = Arc::<Mutex<Vec<String>>>::default();
        let recorded = notes.clone();
        let polls = Arc::new(AtomicUsize::new(0));
        let poll = async move || match polls.fetch_add(1, Relaxed) {
            0 => std::future::pending().await,
            _ => sleep(SLOW).await,
        };
        let router = Router::new()
            .route("/poll", get(poll))
            .route("/note", post(async move |note: String| recorded.lock().unwrap().push(note)))
            .route("/slow", post(pause))
            .route("/never", post(std::future::pending::<()>));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, router).into_future());

        let rule = HttpRule {
            methods: vec!["GET".into(), "POST".into()],
            private: true,
            ..HttpRule::parse(&url).unwrap()
        };
        let port = start_slow_server().await;
        let slow = TcpRule::parse(&format!("127.0.0.1:{port}")).unwrap();
        let grants = Grants {
            config: Some(
                [("NOTES_URL".into(), url), ("SLOW_PORT".into(), port.to_string())].into(),
            ),
            tcp: vec![TcpRule { private: true, ..slow }],
            http: Some(HttpGrant { rules: vec![rule] }),
            ..Grants::default()
        };
        let file = if language == "go" { "probes" } else { "orders" };
        let name = format!("background-work-{}", LOADED.fetch_add(1, Relaxed));
        let spec = HandlerSpec {
            limits: common::deadline_ms(10_000),
            grants: grants.clone(),
            ..languages::spec(&name, &built(&format!("{file}-{language}.wasm")))
        };
        Self { handler: common::shared().load(spec).await.unwrap(), grants, notes }
    }

    async fn call(&self, action: &str) -> CallReport {
        let invocation =
            Invocation { source: "probe".into(), ..common::invocation("background", action) };
        self.handler.version().call(invocation).await
    }

    async fn ack(&self, action: &str) {
        let report = self.call(action).await;
        assert_eq!(report.result, Ok(Outcome::Ack), "{action}");
    }

    /// Makes a call fail in an instance that has a TCP connection.
    async fn fail_with_socket(&self, language: &str) {
        self.ack("command").await;
        // An unknown action throws an exception, but it would crash Go's probe.
        let id = if language == "go" { "retry" } else { "background" };
        let invocation = Invocation { source: "probe".into(), ..common::invocation(id, "unknown") };
        let report = self.handler.version().call(invocation).await;
        assert!(report.result.as_ref().map_or(true, Outcome::is_deferral), "{report:?}");
    }

    /// Changes a setting. That creates a new version of the handler, and so ends the old version's
    /// instance.
    fn replace_version(&self) {
        let mut grants = self.grants.clone();
        grants.config.as_mut().unwrap().insert("VERSION".into(), "2".into());
        self.handler.switch(None, grants).unwrap();
    }

    fn notes(&self) -> Vec<String> {
        self.notes.lock().unwrap().clone()
    }

    fn failures(&self) -> Vec<String> {
        let details = self.handler.version().failed_requests().into_iter().map(|it| it.detail);
        details.filter(|detail| detail.starts_with("background")).collect()
    }
}

/// Starts a TCP server that answers one command late, and returns its port. The command is "1" or
/// "2", for the number of parts in which the reply is sent.
async fn start_slow_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let (mut client, _) = listener.accept().await?;
        let is_split = client.read_u8().await? == b'2';
        sleep(SLOW).await;
        let (first, second) = b"reply\n".split_at(if is_split { 2 } else { 0 });
        client.write_all(first).await?;
        sleep(Duration::from_millis(50)).await;
        client.write_all(second).await?;
        client.read_u8().await
    });
    port
}

/// Waits until the probes' short timers are due.
async fn pause() {
    sleep(Duration::from_millis(300)).await;
}

async fn an_ack_waits_for_a_request_but_not_for_a_timer(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("request").await;
    assert_eq!(probe.notes(), ["request"]);

    probe.ack("distant-timer").await;
    assert_eq!((probe.notes().len(), probe.failures()), (1, vec![]));
}

async fn the_last_call_fires_timers_and_then_runs_the_exit_hooks(language: &'static str) {
    let probe = Probe::load(language).await;
    for action in ["heartbeat", "distant-timer", "exit-hook", "timer"] {
        probe.ack(action).await;
    }
    probe.replace_version();
    eventually("both notes", || probe.notes().len() == 2).await;
    assert_eq!(probe.notes(), ["timer", "exit"]);

    // Let the last call end, because only then would a failure be reported.
    pause().await;
    assert_eq!(probe.failures(), [""; 0]);
}

async fn the_exit_hooks_run_after_a_failure_with_a_socket(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("exit-hook").await;
    probe.fail_with_socket(language).await;
    eventually("the exit hook", || probe.notes() == ["reply\n", "exit"]).await;
}

async fn a_distant_timer_fires_after_a_failure_with_a_socket(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("flush-timer").await;
    probe.fail_with_socket(language).await;
    eventually("the timer", || probe.notes() == ["reply\n", "flushed"]).await;
}

async fn an_exit_hook_that_cannot_run_is_reported(language: &'static str) {
    // Go's probe listens for SIGTERM from its start.
    for (action, reports) in [("request", usize::from(language == "go")), ("exit-hook", 1)] {
        let probe = Probe::load(language).await;
        probe.ack(action).await;
        probe.handler.cancel_last_calls();
        probe.replace_version();
        assert_eq!(probe.failures().len(), reports, "{action}: {:?}", probe.failures());
    }
}

async fn background_work_cannot_publish(language: &'static str) {
    let probe = super::Probe::of(language).await;
    assert_eq!(probe.call("publish-later", "").await.result, Ok(Outcome::Ack));
    let report = probe.call("resume", "").await;
    assert!(common::description(&report).contains("in background work"), "{report:?}");
}

async fn an_error_of_background_work_is_reported_and_fails_no_message(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("fail-later").await;
    pause().await;
    probe.ack("request").await;
    assert!(probe.failures()[0].contains("Error: too late ("), "{:?}", probe.failures());
}

async fn an_uncaught_error_replaces_the_instance_after_its_last_call(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("exit-hook").await;
    probe.ack("fail-later").await;
    pause().await;
    probe.ack("request").await;
    eventually("the exit hook", || probe.notes() == ["request", "exit"]).await;
}

async fn a_task_that_is_cut_off_is_reported(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("distant-task").await;
    probe.replace_version();
    eventually("the report", || !probe.failures().is_empty()).await;
    assert!(probe.failures()[0].contains("distant_task was cut off"), "{:?}", probe.failures());
}

async fn a_silent_server_fails_only_the_message_that_has_called_it(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("hang-later").await;
    pause().await;
    probe.ack("request").await;
    assert!(probe.failures()[0].contains("was cut off"), "{:?}", probe.failures());

    let fault = probe.call("hang").await.result.unwrap_err();
    assert!(fault.detail.contains("didn't finish before the deadline"), "{fault:?}");
}

async fn a_worker_loop_can_finish_after_sigterm(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("worker-loop").await;
    probe.replace_version();
    eventually("the flush", || probe.notes() == ["flushed"]).await;
}

async fn the_requests_of_an_interval_do_not_fail_the_message_that_started_it(
    language: &'static str,
) {
    Probe::load(language).await.ack("busy-interval").await;
}

async fn only_one_call_waits_for_a_long_poll(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("poll-later").await;
    pause().await;
    probe.ack("request").await;

    // The server would answer a second poll after a delay. This call must not wait for that answer.
    probe.ack("request").await;
    assert_eq!(probe.notes(), ["request", "request"]);
    assert!(probe.failures()[0].contains("was cut off"), "{:?}", probe.failures());
}

async fn an_ack_waits_for_the_whole_of_a_slow_reply(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("command").await;
    assert_eq!(probe.notes(), ["reply\n"]);
}

async fn the_last_call_waits_for_a_slow_reply(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("command-later").await;
    probe.replace_version();
    eventually("the reply", || !probe.notes().is_empty() || !probe.failures().is_empty()).await;
    assert_eq!((probe.notes(), probe.failures()), (vec!["reply\n".to_owned()], vec![]));
}

async fn a_failed_task_is_reported_although_the_handler_keeps_it(language: &'static str) {
    let probe = Probe::load(language).await;
    probe.ack("fail-in-task").await;
    assert!(probe.failures()[0].contains("Error: too late ("), "{:?}", probe.failures());
}

async fn no_message_is_acknowledged_after_a_worker_thread_has_died(language: &'static str) {
    let probe = Probe::load(language).await;
    for _ in 0..2 {
        let fault = probe.call("use-worker-thread").await.result.unwrap_err();
        assert!(fault.detail.contains("deadlock"), "{fault:?}");
    }
}
