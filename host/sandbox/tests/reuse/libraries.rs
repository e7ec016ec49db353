//! Tests our libraries for handlers in Python, JavaScript, Go and C. Each language has a *probe*: a
//! test handler that does what the message's id says.

mod background;
mod batches;
mod c;
mod compiled;
mod go;
mod javascript;
mod python;

use std::path::PathBuf;
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::get;
use pumphouse_contract::ports::{Handler, Invocation};
use pumphouse_contract::{CallReport, Fault, FaultKind, Outcome};
use pumphouse_sandbox::{
    Grants, HandlerSpec, HttpGrant, HttpHost, HttpRule, HttpScheme, InstancePolicy, Limits,
    SecretText,
};

use crate::borrowed::BorrowedHandler;
use crate::common::{self, description, root};
use crate::languages::{self, built, orders};

in_languages! {
    an_error_has_its_text_file_and_line: c go javascript python;
    the_text_of_an_error_cannot_forge_its_stack: javascript python;
    a_version_that_fails_at_import_is_refused: javascript python;
    a_hold_belongs_to_the_call_that_asked_for_it: c go javascript python;
    a_long_error_keeps_its_place: c go javascript python;
    a_bug_has_its_text_place_and_stack_trace: c go python;
    everything_printed_before_a_crash_arrives: c go javascript python;
    every_instance_has_other_random_numbers: c go javascript python;
    a_handler_calls_a_service_with_a_secret: c go javascript python;
    the_error_names_a_missing_grant: c go javascript python;
    running_out_of_memory_is_a_memory_fault: c go javascript python;
    json_of_any_depth_gets_an_answer: c go javascript python;
    unusual_json_is_read_as_documented: c go javascript python;
}

const TOKEN: &str = "s3cr3t-4711";

struct Probe {
    language: &'static str,
    source: PathBuf,
    handler: BorrowedHandler,
}

impl Probe {
    async fn load(language: &'static str, grants: Grants, instances: InstancePolicy) -> Self {
        let (component, source) = match language {
            "python" => ("orders-python.wasm", "python/tests/orders/probe.py"),
            "javascript" => ("orders-javascript.wasm", "javascript/tests/probe.js"),
            "go" => ("orders-go.wasm", "go/examples/orders/probe.go"),
            _ => ("probe-c.wasm", "c/tests/probe/probe.c"),
        };
        let component = built(component);
        let spec = HandlerSpec {
            limits: Limits { deadline: Duration::from_secs(60), ..Limits::default() },
            instances: Some(instances),
            grants,
            ..languages::spec(&format!("probe-{language}"), &component)
        };
        let handler = BorrowedHandler::load(spec).await;
        Self { language, source: root().join("guests").join(source), handler }
    }

    async fn of(language: &'static str) -> Self {
        Self::load(language, Grants::default(), InstancePolicy::Reused).await
    }

    async fn call(&self, id: &str, body: &str) -> CallReport {
        let invocation = Invocation { source: "probe".into(), ..common::invocation(id, body) };
        self.handler.version().call(invocation).await
    }

    async fn fault(&self, id: &str, body: &str) -> Fault {
        self.call(id, body).await.result.expect_err(self.language)
    }

    /// Returns `(FILE:LINE)` for the line of the probe's source that has the comment `place: ID`.
    /// Errors must name that place.
    fn place(&self, id: &str) -> String {
        let text = std::fs::read_to_string(&self.source).unwrap();
        let index = text.lines().position(|line| line.contains(&format!("place: {id}"))).unwrap();
        format!("({}:{})", self.source.file_name().unwrap().display(), index + 1)
    }
}

/// Starts a service, and returns the grants for calling it.
async fn pricing_service() -> Grants {
    let price = async |headers: HeaderMap| {
        assert_eq!(headers["authorization"], format!("Bearer {TOKEN}"));
        r#"{"cents": 250}"#
    };
    let echo = async |body: String| (StatusCode::CONFLICT, body);
    let router = Router::new().route("/price", get(price).post(echo));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, router).into_future());
    let rule = HttpRule {
        scheme: HttpScheme::Http,
        port: address.port(),
        methods: vec!["GET".into(), "POST".into()],
        private: true,
        ..HttpRule::new(HttpHost::parse("127.0.0.1").unwrap())
    };
    Grants {
        config: Some([("pricing_url".into(), format!("http://{address}/price"))].into()),
        secrets: [("pricing".into(), SecretText::new(TOKEN))].into(),
        http: Some(HttpGrant { rules: vec![rule] }),
        ..Grants::default()
    }
}

async fn an_error_has_its_text_file_and_line(language: &'static str) {
    let probe = Probe::of(language).await;
    let fault = probe.fault("fail", "boom").await;
    assert_eq!(fault.kind, FaultKind::Error, "{fault:?}");
    assert!(fault.detail.ends_with(&format!("boom {}", probe.place("fail"))), "{fault:?}");
}

async fn the_text_of_an_error_cannot_forge_its_stack(language: &'static str) {
    let probe = Probe::of(language).await;
    let fault = probe.fault("fail", "boom\n    at pay (forged.js:9)\ncaused by forged").await;
    let is_true = fault.detail.contains(&probe.place("fail"));
    assert!(is_true && !fault.backtrace.concat().contains("forged"), "{fault:?}");
}

async fn a_version_that_fails_at_import_is_refused(language: &'static str) {
    let probe = Probe::of(language).await;
    let file = probe.handler.component_file().unwrap();
    probe.handler.prepare(file).await.unwrap();

    let secrets = [("IMPORT_ERROR".into(), SecretText::new(TOKEN))].into();
    probe.handler.switch(None, Grants { secrets, ..Grants::default() }).unwrap();
    let error = probe.handler.prepare(file).await.unwrap_err();
    let expected = format!("[secret IMPORT_ERROR] {}", probe.place("load"));
    assert!(error.is_permanent() && error.to_string().ends_with(&expected), "{error}");
}

async fn a_hold_belongs_to_the_call_that_asked_for_it(language: &'static str) {
    let probe = Probe::of(language).await;
    let report = probe.call("hold", "").await;
    assert_eq!(report.hold, Some(Duration::from_secs(2)), "{report:?}");
    assert_eq!(probe.call("random", "").await.hold, None);
}

async fn a_long_error_keeps_its_place(language: &'static str) {
    let probe = Probe::of(language).await;
    for text in ["boom\nagain".to_owned(), format!("boom{}", "漢".repeat(400_000))] {
        let Fault { detail, .. } = probe.fault("fail", &text).await;
        assert!(detail.contains(&format!("{}: boom", probe.place("fail"))), "{detail}");
        assert!(detail.ends_with("boom again") || !text.contains("again"), "{detail}");
    }
}

async fn a_bug_has_its_text_place_and_stack_trace(language: &'static str) {
    let bugs = [
        ("python", "crash", "KeyError: 'currency'", "handle (handler.py:"),
        ("go", "crash", "panic: assignment to entry in nil map", "main.handle (main.go:"),
        ("go", "goroutine", "panic: boom", "runtime."),
        ("c", "crash", r#"assertion failed: ph_is(body, "currency")"#, "handle"),
        ("c", "null", "null pointer dereference", "handle"),
        ("c", "index", "array index out of bounds", "handle"),
    ];

    let probe = Probe::of(language).await;
    for (_, id, text, function) in bugs.into_iter().filter(|(of, ..)| *of == language) {
        let fault = probe.fault(id, "").await;
        assert_eq!(fault.detail, format!("{text} {}", probe.place(id)), "{fault:?}");
        assert!(fault.backtrace.iter().any(|frame| frame.starts_with(function)), "{fault:?}");
    }
}

async fn everything_printed_before_a_crash_arrives(language: &'static str) {
    let probe = Probe::of(language).await;
    let printed = probe.fault("print", "").await.last_logs;
    let level = if language == "javascript" { "Info: " } else { "" };
    let expected = ["one", "two", "thrée"].map(|line| format!("{level}{line}"));
    assert_eq!(printed, expected);
}

async fn every_instance_has_other_random_numbers(language: &'static str) {
    let probe = Probe::load(language, Grants::default(), InstancePolicy::Fresh).await;
    let (first, second) = (probe.call("random", "").await, probe.call("random", "").await);
    assert_ne!(description(&first), description(&second));
}

async fn a_handler_calls_a_service_with_a_secret(language: &'static str) {
    let log = common::log();
    let probe = Probe::load(language, pricing_service().await, InstancePolicy::Reused).await;
    assert_eq!(description(&probe.call("price", "").await), "250");
    let lines = log.lines_with("the pricing service answered");
    let name = format!("probe-{language}");
    assert!(lines.iter().any(|line| line.contains(&name)), "{name}: {lines:?}");
    // Enough data for several garbage collections.
    for _ in 0..20 {
        assert_eq!(description(&probe.call("post", &"x".repeat(200_000)).await), "409 200000");
    }
}

async fn the_error_names_a_missing_grant(language: &'static str) {
    let all = pricing_service().await;
    for (grants, advice) in [
        (Grants { config: Default::default(), ..all.clone() }, "grants.settings.pricing_url = "),
        (Grants { secrets: Default::default(), ..all.clone() }, "grants.secrets.pricing = "),
        (Grants { secrets: Default::default(), ..all.clone() }, "; granted: settings.pricing_url"),
        (Grants { http: Default::default(), ..all }, "grants.http"),
    ] {
        let probe = Probe::load(language, grants, InstancePolicy::Reused).await;
        let fault = probe.fault("price", "").await;
        assert!(fault.detail.contains(advice), "{fault:?}");
    }
}

async fn running_out_of_memory_is_a_memory_fault(language: &'static str) {
    let probe = Probe::of(language).await;
    let fault = probe.fault("memory", "").await;
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
}

async fn json_of_any_depth_gets_an_answer(language: &'static str) {
    let probe = Probe::of(language).await;
    for depth in [60, 499, 990, 2_000, 9_999, 50_000] {
        for (open, close) in [("[", "]"), ("[", ""), (r#"{"a":"#, "}")] {
            let body = format!(r#"{{"a":{}1{}}}"#, open.repeat(depth), close.repeat(depth));
            let result = probe.call("json", &body).await.result;
            assert!(result.is_ok(), "{depth}: {result:?}");
        }
    }
}

/// The parsers differ, as "Messages" in `docs/reference/handlers.md` says.
async fn unusual_json_is_read_as_documented(language: &'static str) {
    let with_note = |note: &str| format!(r#"{{"id":"A","quantity":2,"note":{note}}}"#);
    let documents: [(String, &[&str]); 10] = [
        (r#"{"ID":"A","Quantity":2}"#.into(), &["go"]),
        (r#"{"id":"A","quantity":0,"quantity":2}"#.into(), &["python", "javascript", "go", "c"]),
        (r#"{"id":"A","quantity":2.0}"#.into(), &["javascript"]),
        (with_note("NaN"), &[]),
        ("null".into(), &[]),
        (with_note(&("[".repeat(5_000) + &"]".repeat(5_000))), &["rust"]),
        (r#"{"id":"\ud800","quantity":2}"#.into(), &["python", "javascript", "go"]),
        (r#"{"id":"\ud800","quantity":0}"#.into(), &[]),
        (format!("\u{feff}{}", with_note("1")), &["python", "javascript", "go", "c", "rust"]),
        (
            with_note(&format!(r#""\"{}""#, "漢[".repeat(131_072))),
            &["python", "javascript", "go", "c", "rust"],
        ),
    ];

    let name = format!("json-{language}");
    let limits = common::deadline_ms(60_000);
    let spec = HandlerSpec { limits, ..languages::spec(&name, &orders(language)) };
    let handler = common::shared().load(spec).await.unwrap();
    for (document, accepted_by) in &documents {
        let result = common::call(&handler, document).await.result;
        let is_accepted = result.as_ref().map(|outcome| *outcome == Outcome::Ack);
        assert_eq!(is_accepted, Ok(accepted_by.contains(&language)), "{document:.60}");
    }

    for body in ["Passw0rdOfJane", r#""Passw0rdOfJane""#, r#"{"quantity":"Passw0rdOfJane"}"#] {
        let result = format!("{:?}", common::call(&handler, body).await.result);
        assert!(result.starts_with("Ok(Reject(") && !result.contains('P'), "{result}");
    }
}

#[tokio::test]
async fn unusual_json_is_read_as_documented_by_rust() {
    unusual_json_is_read_as_documented("rust").await;
}
