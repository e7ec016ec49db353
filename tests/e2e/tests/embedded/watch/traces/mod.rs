//! Checks the spans that a host exports through OpenTelemetry.

mod receiver;

use std::net::TcpListener;

use opentelemetry_proto::tonic::trace::v1::Span;
use pumphouse_e2e::script::{done, publish, reject, sql};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use self::receiver::{EXPORT_PATH, Receiver, attribute, hex};
use crate::develop::effects::publishing;
use crate::support::common::header;

pumphouse_e2e::tests! {
    sql_http_and_publishing_in_two_stages_are_one_trace: postgres,
    spans_are_limited_and_show_how_a_delivery_ended,
    a_batch_has_a_span_that_is_linked_with_those_of_its_messages,
    messages_flow_while_the_collector_hangs,
}

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const SENDER: &str = "00f067aa0ba902b7";
/// The test puts this text into bodies, SQL statements, URLs and headers. No span may contain it.
const PRIVATE: &str = "confidential";

/// Two handlers in a row: `work` publishes to `notify`, which sends HTTP requests and then always
/// rejects.
const PIPELINE: &str = r#"
[tenants.acme.handlers.work]
component = "{guests}/conformance.wasm"
limits.deadline = "60s"
grants.publish.next = { embedded.queue = "next" }
grants.database.url = { env = "URL" }

[tenants.acme.handlers.notify]
component = "{guests}/http.wasm"
limits.deadline = "60s"
grants.secrets.token = { env = "TOKEN" }
grants.http = [{ host = "http://{server}", private = true }]

[subscriptions.work]
source.embedded.queue = "work"
handler = "acme/work"

[subscriptions.notify]
source.embedded.queue = "next"
dead_letter.embedded.queue = "dead"
handler = "acme/notify"
"#;

/// Creates a role, and a function whose first call fails with a serialization conflict, so that the
/// host repeats the handler's call.
const SCHEMA: &str = "
    CREATE ROLE traced LOGIN PASSWORD 'traced' IN ROLE pg_write_all_data;
    CREATE SEQUENCE calls;
    CREATE FUNCTION conflict_once(text, text) RETURNS void LANGUAGE plpgsql AS $$
    BEGIN IF nextval('calls') = 1 THEN RAISE serialization_failure; END IF; END $$";

fn traced(mut env: TestEnv, collector: &str) -> TestEnv {
    env.set_var("OTEL_EXPORTER_OTLP_ENDPOINT", &format!("http://{collector}"));
    env
}

/// Shows a span and its descendants, each with its kind and how it ended.
fn tree(spans: &[Span], span: &Span, indent: &str) -> String {
    let kind = span.kind().as_str_name().trim_start_matches("SPAN_KIND_");
    let keys = ["pumphouse.outcome", "http.response.status_code", "error.type"];
    let results = keys.map(|key| attribute(&span.attributes, key));
    let results = results.iter().filter(|text| !text.is_empty()).map(|text| format!(", {text}"));

    let children = spans.iter().filter(|child| child.parent_span_id == span.span_id);
    let children = children.map(|child| {
        assert_eq!(child.trace_id, span.trace_id);
        tree(spans, child, &format!("{indent}  "))
    });
    let rest: String = results.chain(children).collect();
    format!("\n{indent}{}: {kind}{rest}", span.name)
}

fn named<'a>(spans: &'a [Span], name: &str) -> Vec<&'a Span> {
    spans.iter().filter(|span| span.name == name).collect()
}

fn links(span: &Span) -> Vec<String> {
    span.links.iter().map(|link| hex(&link.span_id)).collect()
}

fn traceparent(span: &Span) -> String {
    format!("00-{}-{}-01", hex(&span.trace_id), hex(&span.span_id))
}

fn wait_for_count(host: &Host, subscription: &str, counter: &str, expected: usize) {
    let count = || host.status_of("subscriptions", subscription)[counter].clone();
    host.wait_until(TIMEOUT, counter, || count() == expected);
}

fn sql_http_and_publishing_in_two_stages_are_one_trace() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    runtime.block_on(database.batch_execute(SCHEMA)).unwrap();

    let receiver = Receiver::start();
    let config = PIPELINE.replace("{server}", &receiver.address);
    let mut env = traced(TestEnv::new(&config), &receiver.address);
    env.set_var("OTEL_BSP_SCHEDULE_DELAY", "50");
    env.set_var("URL", &url.replace("postgres@", "traced:traced@"));
    env.set_var("TOKEN", PRIVATE);
    env.set_var("OTEL_EXPORTER_OTLP_HEADERS", "api-key=open%20sesame");
    env.set_var("OTEL_RESOURCE_ATTRIBUTES", "service.instance.id=one");
    let host = env.start();

    let path = format!("/api/{PRIVATE}?{PRIVATE}");
    let requests = json!({ "requests": [
        { "authority": receiver.address, "path": path, "headers": [["key", PRIVATE]] },
        { "authority": format!("{PRIVATE}.example.com"), "method": PRIVATE },
    ]});
    let context = format!("00-{TRACE}-{SENDER}-01");
    let mut forward = publish("next", &requests, &done());
    forward["headers"] = json!({ "traceparent": context });
    let script = sql(&format!("select conflict_once('{PRIVATE}', $1)"), &[PRIVATE], &forward);
    let id = env.publish_with("work", &["--header", &format!("traceparent={context}")], &script);

    wait_for_count(&host, "notify", "rejected", 1);
    let copy = env.peek("dead").remove(0);
    let _ = env.dead_letters(&["redrive", "--all"]);
    let spans = host.wait_for(TIMEOUT, "the redrive's span", || {
        Some(receiver.spans()).filter(|spans| named(spans, "process next").len() == 2)
    });

    let first = named(&spans, "process work")[0];
    let expected = "
process work: CONSUMER, ack
  SELECT: CLIENT, 40001
  SELECT: CLIENT
  COMMIT: CLIENT
  send next: PRODUCER
    process next: CONSUMER, reject, rejected
      GET: CLIENT, 200
      HTTP: CLIENT, denied
      send dead: PRODUCER";
    assert_eq!(tree(&spans, first, ""), expected);
    assert_eq!([hex(&first.trace_id), hex(&first.parent_span_id)], [TRACE, SENDER]);
    assert_eq!(links(first), [SENDER]);
    assert_eq!(attribute(&first.events[0].attributes, "pumphouse.retry.cause"), "conflict");
    assert_attributes(first, &id);

    let send = named(&spans, "send next")[0];
    assert_eq!(attribute(&send.attributes, "messaging.system"), "pumphouse");
    assert_eq!(header(&copy, "traceparent"), traceparent(send));

    let redrive = named(&spans, "process next")[1];
    assert!(redrive.parent_span_id.is_empty() && redrive.trace_id != first.trace_id);
    assert_eq!(links(redrive), [hex(&send.span_id)]);

    let received =
        receiver.requests("/api").into_iter().map(|it| it.headers["traceparent"].clone());
    let sent: Vec<_> = named(&spans, "GET").into_iter().map(traceparent).collect();
    assert_eq!((received.collect::<Vec<_>>(), sent.len()), (sent.clone(), 2));
    assert_exports(&receiver);
}

fn assert_attributes(process: &Span, message_id: &str) {
    let digest = pumphouse_e2e::digest(&pumphouse_e2e::guest("conformance"));
    for (key, value) in [
        ("messaging.system", "pumphouse"),
        ("messaging.operation.name", "process"),
        ("messaging.destination.name", "work"),
        ("messaging.message.id", message_id),
        ("messaging.pumphouse.delivery_count", "0"),
        ("pumphouse.tenant", "acme"),
        ("pumphouse.handler", "acme/work"),
        ("pumphouse.handler.version", &digest[..12]),
    ] {
        assert_eq!(attribute(&process.attributes, key), value, "{key}");
    }
}

fn assert_exports(receiver: &Receiver) {
    for export in receiver.requests(EXPORT_PATH) {
        assert_eq!(export.headers["api-key"], "open sesame");
        assert!(!String::from_utf8_lossy(&export.body).contains(PRIVATE));
    }

    let resource = receiver.resources().remove(0).resource.unwrap();
    assert_eq!(attribute(&resource.attributes, "service.name"), "pumphouse");
    assert_eq!(attribute(&resource.attributes, "service.instance.id"), "one");
}

fn a_batch_has_a_span_that_is_linked_with_those_of_its_messages() {
    let receiver = Receiver::start();
    let config = publishing() + "batch = { size = 2, wait = \"1m\" }\n";
    let env = traced(TestEnv::new(&config), &receiver.address);
    let host = env.start();
    env.publish_all("work", &[], &[publish("next", &json!("any"), &done()), done()]);
    wait_for_count(&host, "work", "handled", 2);
    host.stop();

    let spans = receiver.spans();
    let is_batch =
        |span: &&Span| attribute(&span.attributes, "messaging.batch.message_count") == "2";
    let (batches, messages): (Vec<_>, Vec<_>) =
        named(&spans, "process work").into_iter().partition(is_batch);
    let [batch] = *batches else { panic!("{batches:?}") };
    for message in &messages {
        assert_eq!(links(message), [hex(&batch.span_id)]);
        assert!(links(batch).contains(&hex(&message.span_id)));
    }

    let mut trees = Vec::from_iter(messages.iter().map(|span| tree(&spans, span, "")));
    trees.sort();
    assert_eq!(
        trees,
        ["\nprocess work: CONSUMER, ack", "\nprocess work: CONSUMER, ack\n  send next: PRODUCER"]
    );
}

fn spans_are_limited_and_show_how_a_delivery_ended() {
    let receiver = Receiver::start();
    let config = publishing() + "deduplicate.key = \"header:key\"\nconcurrency = 1\n";
    let env = traced(TestEnv::with_host("shutdown_timeout = \"1s\"", &config), &receiver.address);
    let host = env.start();

    let mut flood = publish("next", &json!("any"), &done());
    flood["times"] = 130.into();
    let mut ids = env.publish_all("work", &["--header", "key=same"], &[flood, done()]);

    let unsampled = format!("traceparent=00-{TRACE}-{SENDER}-00");
    ids.push(env.publish_with("work", &["--header", &unsampled], &reject()));

    let endless = json!({ "do": "sleep", "ms": 600_000 });
    ids.extend(env.publish_all("work", &[], &[json!({ "do": "trap" }), endless]));
    host.wait_for_calls(&ids[3..]);
    host.stop();

    let spans = receiver.spans();
    let processes = named(&spans, "process work");
    let process_of = |id: &String| {
        processes.iter().find(|span| attribute(&span.attributes, "messaging.message.id") == *id)
    };
    let trees: Vec<_> = ids.iter().map(|id| Some(tree(&spans, process_of(id)?, ""))).collect();
    let expected = [
        Some("\nprocess work: CONSUMER, ack".to_owned() + &"\n  send next: PRODUCER".repeat(100)),
        Some("\nprocess work: CONSUMER, duplicate".to_owned()),
        None,
        Some("\nprocess work: CONSUMER, defer, trap".to_owned()),
        Some("\nprocess work: CONSUMER, released, aborted".to_owned()),
    ];
    assert_eq!(trees, expected);
    assert_eq!(attribute(&processes[0].attributes, "pumphouse.dropped_spans"), "30");

    // The message had no `traceparent`, so the host started a trace. The log lines must have that
    // trace's id.
    let lines = env.lines();
    let trace = hex(&process_of(&ids[3]).unwrap().trace_id);
    let in_trace: Vec<_> = lines.iter().filter(|line| line.field("trace_id") == trace).collect();
    assert!(in_trace.iter().any(|line| line.is_from_guest()));
    assert!(in_trace.iter().any(|line| line.field("message") == "handler failed"));
}

fn messages_flow_while_the_collector_hangs() {
    const MESSAGES: usize = 50;

    // This collector never answers, and the export's timeout is much longer than the test's.
    let collector = TcpListener::bind("127.0.0.1:0").unwrap();
    collector.set_nonblocking(true).unwrap();
    let address = collector.local_addr().unwrap().to_string();
    let mut env = traced(TestEnv::new(&publishing()), &address);
    env.set_var("OTEL_EXPORTER_OTLP_TIMEOUT", "1000000");
    env.set_var("OTEL_BSP_MAX_QUEUE_SIZE", "8");
    env.set_var("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1");
    let host = env.start();

    env.publish("work", &done());
    let _export = host.wait_for(TIMEOUT, "an export", || collector.accept().ok());
    env.publish_all("work", &[], &vec![done(); MESSAGES]);
    wait_for_count(&host, "work", "handled", MESSAGES + 1);
    assert_eq!(host.stop(), 0);

    let lines = env.lines();
    let count =
        |text: &str| lines.iter().filter(|it| it.field("message").starts_with(text)).count();
    assert!((1..=2).contains(&count("spans dropped")), "one line a minute");
    assert_eq!(count("last spans not exported"), 1);
}
