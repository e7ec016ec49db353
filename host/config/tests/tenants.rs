//! Tenants: their limits, the grants of their handlers, and the errors.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod common;

use std::time::Duration;

use common::{errors, found, read, refused, sound, with_handler};
use pumphouse_config::{Code, Config, Diagnostic, Secret, Setting, Share};
use pumphouse_contract::Severity;

const S: fn(u64) -> Duration = Duration::from_secs;

#[test]
fn a_tenant_without_limits_has_the_defaults() {
    let config = sound(&with_handler(""));
    let share = Share {
        weight: 100,
        max_running: 4,
        log_bytes_per_second: 256 << 10,
        messages_per_second: None,
    };
    assert_eq!(config.tenants["acme"].share, share);
    let handler = &config.handlers["acme/orders"];
    assert_eq!((handler.limits.cpu, handler.reuse_instances), (None, None));
    assert_eq!(handler.grants, pumphouse_config::Grants::default(), "nothing is granted");
}

const EVERYTHING: &str = r#"
[tenants.acme.limits]
weight = 300
max_running = 2
log_rate = "64KiB"
messages_rate = 50
cpu = "1s"

[tenants.acme.handlers.orders]
component = "orders.wasm"
reuse_instances = true

[tenants.acme.handlers.orders.grants]
logging = true
config = { currency = "EUR", "api.key" = { env = "API_KEY" } }
secrets = { token = { env = "TOKEN" }, "signing key" = { file = "keys/sign" } }
http = [
  { host = "API.example.com", methods = ["GET", "POST"] },
  { host = "http://*.internal.example:8080", private = true },
]
"#;

#[test]
fn every_key_of_tenants_is_read() {
    let config = sound(EVERYTHING);
    let share = Share {
        weight: 300,
        max_running: 2,
        log_bytes_per_second: 65_536,
        messages_per_second: Some(50),
    };
    assert_eq!(config.tenants["acme"].share, share);
    let handler = &config.handlers["acme/orders"];
    assert_eq!((handler.limits.cpu, handler.reuse_instances), (Some(S(1)), Some(true)));
    let secrets = &handler.grants.secrets;
    assert_eq!(secrets["token"], Secret::Env("TOKEN".into()));
    assert_eq!(secrets["signing key"], Secret::File("conf/keys/sign".into()));
    assert_eq!(handler.grants.config["api.key"], Setting::Secret(Secret::Env("API_KEY".into())));
    let http: Vec<String> = handler.grants.http.iter().map(ToString::to_string).collect();
    let expected = [
        "GET, POST https://api.example.com",
        "GET, HEAD http://*.internal.example:8080 (private addresses too)",
    ];
    assert_eq!(http, expected);
}

/// `check` and the admin API show limits and the names of grants, but no values.
#[test]
fn what_is_in_force_is_said_and_no_value_of_it() {
    let config = sound(EVERYTHING);
    let tenant = config.tenant_terms("acme").expect("a tenant");
    let handler = config.handler_terms("acme/orders").expect("a handler");
    let said = format!("{tenant}{handler}");
    assert!(
        !said.contains("EUR") && !said.contains("TOKEN") && !said.contains("keys/sign"),
        "{said}"
    );
    insta::assert_snapshot!(said);
    assert_eq!((config.tenant_terms("acm"), config.handler_terms("acme")), (None, None));
    let bare = sound(&with_handler("[tenants.acme2]\n"));
    assert_eq!(bare.tenant_terms("acme").map(|one| one.handlers), Some(1), "not of another's name");
    assert_eq!(bare.tenant_terms("acme2").map(|one| one.handlers), Some(0));
    assert!(bare.handler_terms("acme/orders").expect("a handler").to_string().contains("none"));
}

#[test]
fn every_error_about_tenants_is_reported() {
    let text = r#"
[tenants.acme.limits]
weight = 0
max_running = 0
messages_rate = "10"
log_rate = "0B"

[tenants.acme.handlers.a]
component = "a.wasm"
limits = { cpu = "3s", deadline = "2s" }

[tenants.acme.handlers.b]
component = "b.wasm"

[tenants.acme.handlers.b.grants]
publish = ["orders"]
key-value = true
loging = true
secrets = { token = "hunter2", other = { env = "A", file = "B" } }
http = [
  { hots = "a.example.com" },
  { host = "https://a.example.com/x", methods = ["get"] },
  { host = "a.example.com", methods = ["GET", "GET"] },
  { host = "a.example.com", methods = [] },
  7,
]
"#;
    let all = found(text);
    insta::assert_snapshot!(all.render(false));
    let said = errors(text);
    for (key, code) in [
        ("limits.weight", Code::WrongValue),
        ("limits.max_running", Code::WrongValue),
        ("limits.messages_rate", Code::WrongType),
        ("limits.log_rate", Code::WrongValue),
        ("handlers.a.limits.cpu", Code::Contradiction),
        ("handlers.b.grants.publish", Code::Unsupported),
        ("handlers.b.grants.key-value", Code::Unsupported),
        ("handlers.b.grants.loging", Code::UnknownKey),
        ("handlers.b.grants.secrets.token", Code::LiteralSecret),
        ("handlers.b.grants.secrets.other", Code::WrongValue),
        ("handlers.b.grants.http[0].hots", Code::UnknownKey),
        ("handlers.b.grants.http[0].host", Code::Missing),
        ("handlers.b.grants.http[1].host", Code::WrongValue),
        ("handlers.b.grants.http[1].methods", Code::WrongValue),
        ("handlers.b.grants.http[2].methods", Code::WrongValue),
        ("handlers.b.grants.http[3].methods", Code::WrongValue),
        ("handlers.b.grants.http[4]", Code::WrongType),
    ] {
        assert!(said.contains(&(format!("tenants.acme.{key}"), code)), "{key} {code} in {all}");
    }
    let shown = format!("{}{all:?}", all.render(true));
    assert!(!shown.contains("hunter2"), "a secret is not repeated");
}

fn one(text: &str) -> Diagnostic {
    let all = refused(text);
    let errors: Vec<&Diagnostic> =
        all.iter().filter(|one| one.severity == Severity::Error).collect();
    assert_eq!(errors.len(), 1, "{all}");
    errors[0].clone()
}

fn granted(grants: &str) -> String {
    with_handler(&format!("[tenants.acme.handlers.orders.grants]\n{grants}\n"))
}

#[test]
fn a_grant_that_is_to_come_is_refused_by_name() {
    for (key, name) in
        [("publish", "publish"), ("key_value", "key_value"), ("key-value", "key_value")]
    {
        let found = one(&granted(&format!("{key} = true")));
        assert_eq!(found.code, Code::Unsupported, "{key}");
        assert!(
            found.message.contains(&format!("`grants.{name}` doesn't exist yet")),
            "{}",
            found.message
        );
    }
}

#[test]
fn the_same_host_twice_is_a_contradiction() {
    let twice = "http = [{ host = \"a.example.com\" }, { host = \"https://A.example.com:443\", methods = [\"PUT\"] }]";
    let found = one(&granted(twice));
    assert_eq!(found.code, Code::Contradiction);
    assert_eq!(found.key, "tenants.acme.handlers.orders.grants.http");
    let ports = "http = [{ host = \"a.example.com\" }, { host = \"a.example.com:8443\" }]";
    assert!(read(&granted(ports)).is_ok());
}

/// A handler inherits its tenant's `cpu`. The error is shown at the tenant or the handler, whichever causes it.
#[test]
fn a_limit_on_processor_time_is_met_within_the_deadline() {
    let cpu = |tenant: &str, handler: &str| {
        errors(&format!(
            "[tenants.acme.limits]\n{tenant}\n[tenants.acme.handlers.orders]\ncomponent = \"o.wasm\"\n[tenants.acme.handlers.orders.limits]\n{handler}\n"
        ))
    };
    assert_eq!(cpu("cpu = \"5s\"\ndeadline = \"10s\"", ""), []);
    let tenants = ("tenants.acme.limits.cpu".to_owned(), Code::Contradiction);
    assert_eq!(cpu("cpu = \"5s\"\ndeadline = \"1s\"", ""), [tenants]);
    let handlers = ("tenants.acme.handlers.orders.limits.deadline".to_owned(), Code::Contradiction);
    assert_eq!(cpu("cpu = \"5s\"\ndeadline = \"10s\"", "deadline = \"1s\""), [handlers]);
}

#[test]
fn ten_thousand_handlers_are_read_in_a_moment() {
    let mut text = String::new();
    for tenant in 0..100 {
        for handler in 0..100 {
            text.push_str(&format!(
                "[tenants.t{tenant}.handlers.h{handler}]\ncomponent = \"x.wasm\"\n"
            ));
        }
    }
    let began = std::time::Instant::now();
    let config: Config = sound(&text);
    assert_eq!(config.handlers.len(), 10_000);
    let took = began.elapsed();
    assert!(took < S(20), "{took:?}");
}
