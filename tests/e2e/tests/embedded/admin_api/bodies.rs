//! Checks that a request's body can't make the admin API use much memory. The tests read the routes
//! and their fields from the host's OpenAPI description, so they also cover routes that are added
//! later.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, get, post, run};
use serde_json::{Value, json};

use crate::tenants::tokens::create_token;

pumphouse_e2e::tests! {
    no_route_reads_a_body_before_it_has_checked_the_caller,
    every_route_limits_the_size_of_its_body,
    on_linux_no_field_of_any_route_expands_in_memory_or_in_the_answer,
    the_largest_requests_still_fit,
    a_command_with_a_large_body_learns_why_it_was_refused,
}

const CONFIG: &str = r#"
[tenants.acme.handlers.work]
[tenants.other.handlers.work]

[subscriptions.work]
source.embedded.queue = "work"
handler = "acme/work"
"#;

const CONTINUE: &str = "HTTP/1.1 100 Continue\r\n\r\n";

fn start() -> (TestEnv, Host) {
    let env = TestEnv::new(CONFIG);
    let host = env.spawn();
    host.wait_for_line("pumphouse started");
    (env, host)
}

#[derive(Debug)]
struct Route {
    /// The method and the path.
    line: String,
    is_public: bool,
    has_body: bool,
    /// One JSON body for each field of the route's schema, with `@` in place of that field's value.
    /// A test replaces the `@` with an attack. Empty if the route takes no JSON.
    templates: Vec<String>,
}

fn routes(env: &TestEnv) -> Vec<Route> {
    let api = get(&(env.admin() + "/openapi.json")).unwrap().json();
    let mut routes = Vec::new();
    for (template, operations) in api["paths"].as_object().unwrap() {
        let path = template.replace("{tenant}", "acme");
        let parts = path.split('/').map(|part| if part.starts_with('{') { "work" } else { part });
        let path = Vec::from_iter(parts).join("/");

        for (method, operation) in operations.as_object().unwrap() {
            let mut line = format!("{} {path}", method.to_uppercase());
            if operation["operationId"] == "deploy" {
                line += &format!("?digest={}", "0".repeat(64));
            }
            let schema = operation["requestBody"]["content"]["application/json"].get("schema");
            routes.push(Route {
                line,
                is_public: operation.get("security").is_some(),
                has_body: operation.get("requestBody").is_some(),
                templates: schema.map(|schema| templates(&api, schema)).unwrap_or_default(),
            });
        }
    }

    let is_nested = |template: &String| template == r#"{"filter":{"ids":@}}"#;
    assert!(routes.iter().flat_map(|route| &route.templates).any(is_nested));
    routes
}

fn templates(api: &Value, schema: &Value) -> Vec<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        return templates(api, api.pointer(&reference[1..]).unwrap());
    }

    let mut all = vec!["@".to_owned()];
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        all.extend(templates(api, field).iter().map(|inner| format!(r#"{{"{name}":{inner}}}"#)));
    }
    if let Some(items) = schema.get("items") {
        all.extend(templates(api, items).iter().map(|inner| format!("[{inner}]")));
    }
    for variant in schema["oneOf"].as_array().into_iter().flatten() {
        all.extend(templates(api, variant).into_iter().skip(1));
    }
    all
}

#[derive(Debug)]
struct Answer {
    has_read_body: bool,
    status: u16,
    bytes: usize,
}

impl Route {
    fn send(&self, env: &TestEnv, token: &str, body: &str) -> Answer {
        self.send_with(env, token, &format!("content-length: {}", body.len()), body)
    }

    /// Sends the request with `expect: 100-continue`, and sends the body only if the host asks for
    /// it. The host asks only when it begins to read the body, which is how the test learns
    /// `has_read_body`.
    fn send_with(&self, env: &TestEnv, token: &str, header: &str, body: &str) -> Answer {
        let mut stream = TcpStream::connect(("127.0.0.1", env.port())).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let head = format!(
            "{} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n{header}\r\n\
             content-type: application/json\r\nexpect: 100-continue\r\n\r\n",
            self.line
        );
        stream.write_all(head.as_bytes()).unwrap();

        let mut answer = vec![0; CONTINUE.len()];
        stream.read_exact(&mut answer).unwrap();
        let has_read_body = answer == CONTINUE.as_bytes();
        // Writing and reading end with an error if the host refuses the rest of the body.
        if has_read_body {
            answer.clear();
            let _ = stream.write_all(body.as_bytes());
        }
        let _ = stream.read_to_end(&mut answer);

        let status = String::from_utf8_lossy(&answer).split(' ').nth(1).unwrap().parse().unwrap();
        Answer { has_read_body, status, bytes: answer.len() }
    }
}

fn no_route_reads_a_body_before_it_has_checked_the_caller() {
    let (env, _host) = start();
    let [reader, deployer, stranger] =
        [("acme/a", "read"), ("acme/b", "deploy"), ("other/c", "operate")]
            .map(|(name, role)| create_token(&env, name, role));

    for route in routes(&env) {
        let is_for_deploying =
            [" /v1/handlers/", " /v1/subscriptions/"].iter().any(|path| route.line.contains(path));
        let is_job = route.line.contains(" /v1/dead-letters/");
        for (who, token, is_allowed) in [
            ("nobody", "", false),
            ("reader", &reader, false),
            ("deployer", &deployer, is_for_deploying),
            ("stranger", &stranger, is_job),
            ("operator", &env.token(), true),
        ] {
            let answer = route.send(&env, token, "?");
            let should_read = route.has_body && (is_allowed || route.is_public);
            assert_eq!(answer.has_read_body, should_read, "{who}: {}: {answer:?}", route.line);
        }
    }
}

fn every_route_limits_the_size_of_its_body() {
    let (env, _host) = start();
    let chunked = format!("{:x}\r\n{}\r\n0\r\n\r\n", 7 << 20, " ".repeat(7 << 20));

    for route in routes(&env).iter().filter(|route| route.has_body) {
        let answer = route.send_with(&env, &env.token(), "content-length: 1000000000", "");
        assert_eq!((answer.status, answer.has_read_body), (413, false), "{}", route.line);

        let answer = route.send_with(&env, &env.token(), "transfer-encoding: chunked", &chunked);
        assert!(matches!(answer.status, 411 | 413), "{}: {answer:?}", route.line);
    }
}

fn peak_mebibytes(host: &Host) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", host.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim_end_matches("kB").trim().parse::<u64>().unwrap() >> 10
}

fn on_linux_no_field_of_any_route_expands_in_memory_or_in_the_answer() {
    let (env, host) = start();
    let list = |item: &str, count| format!("[{}{item}]", format!("{item},").repeat(count));
    let nested = format!("{}0{}", r#"{"":"#.repeat(100), "}".repeat(100));
    let attacks = [
        // This stays below the host's limit on JSON items, but would take 60 MiB if the host parsed
        // it into a generic JSON value.
        ("nested objects", list(&nested, 980)),
        ("short texts", list(r#""\"""#, 1_200_000)),
        ("pairs", list(r#"["a","a"]"#, 600_000)),
        // An error that quoted this text would escape each character with six bytes.
        ("a text to escape", format!("\"{}\"", "\u{7f}".repeat(15_000))),
    ];

    for route in routes(&env) {
        for template in &route.templates {
            for (name, attack) in &attacks {
                let before = peak_mebibytes(&host);
                let answer = route.send(&env, &env.token(), &template.replace('@', attack));
                let growth = peak_mebibytes(&host).saturating_sub(before);
                assert!(
                    growth < 32 && answer.bytes < 50_000,
                    "{}, {name} in {template}: {growth} MiB, {answer:?}",
                    route.line
                );
            }
        }
    }
}

fn the_largest_requests_still_fit() {
    let (env, _host) = start();

    let ids = Vec::from_iter((0..100_000).map(|id| format!("{id:016}")));
    let url = env.admin() + "/v1/dead-letters/scan?wait_ms=0";
    let scan = post(&url, &json!({ "filter": { "ids": ids } }));
    assert!(scan.status < 300, "{scan:?}");

    // The host limits the number of JSON items in a body. Brackets and commas inside a string must
    // not count towards that limit.
    let message = json!({ "body": "\"[{,".repeat(1 << 20) });
    let published = post(&(env.admin() + "/v1/queues/work/messages"), &message);
    assert_eq!(published.status, 201, "{published:?}");
}

fn a_command_with_a_large_body_learns_why_it_was_refused() {
    let (env, _host) = start();
    let token = create_token(&env, "acme/ci", "read");

    let mut redrive = env.pumphouse(&["dead-letters", "redrive", "1", "--with-body", "-"]);
    let refused = run(redrive.env("PUMPHOUSE_TOKEN", token), &"x".repeat(4 << 20));
    assert!(refused.stderr.contains("needs the role operate"), "{refused:#?}");
}
