//! Tenants: their limits, the grants of their handlers, and the errors.

use std::time::Duration;

use pumphouse_config::{Code, Config, Secret, Setting};
use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::settings::{Rate, TenantLimits};

use crate::common::{
    diagnostics, errors, parse_valid, single_error, try_parse, warnings, with_handler,
};

const SECONDS: fn(u64) -> Duration = Duration::from_secs;

#[test]
fn a_tenant_without_limits_has_the_defaults() {
    let config = parse_valid(&with_handler(""));
    let limits = TenantLimits {
        weight: 100,
        max_running: 4,
        log_bytes_per_second: 256 << 10,
        instances: None,
    };
    assert_eq!(config.tenants["acme"].messages_rate, None);
    assert_eq!(config.tenants["acme"].limits, limits);
    assert_eq!(config.tenants["acme"].storage, 1 << 30);
    let handler = &config.handlers["acme/orders"];
    assert_eq!((handler.limits.cpu, handler.reuse_instances), (None, None));
    let pumphouse_config::Grants {
        logging,
        config,
        secrets,
        http,
        tcp,
        publish,
        database,
        aws_role,
        google_service_account,
    } = &handler.grants;
    assert!(google_service_account.is_none());
    assert!(aws_role.is_none() && publish.is_empty() && database.is_none() && tcp.is_empty());
    assert!(*logging && config.is_empty() && secrets.is_empty() && http.is_empty());
}

const EVERYTHING: &str = r#"
[tenants.acme.limits]
weight = 300
max_running = 2
log_rate = "64KiB"
storage = "2GiB"
messages_rate = 50
monthly = { calls = 1_000_000, cpu = "1h", requests = 7, sent = "1GiB", published = "2KiB" }
cpu = "1s"

[tenants.acme.handlers.orders]
component = "orders.wasm"
reuse_instances = true
lambda_trigger = "sns"

[tenants.acme.handlers.orders.grants]
logging = true
aws_role = "arn:aws:iam::123456789012:role/team/orders"
settings = { currency = "EUR", "api.key" = { env = "API_KEY" } }
secrets = { token = { env = "TOKEN" }, "signing key" = { file = "keys/sign" } }
http = [
  { host = "API.example.com", methods = ["GET", "POST"] },
  { host = "http://*.internal.example:8080", private = true },
]
"#;

#[test]
fn every_key_of_tenants_is_read() {
    let config = parse_valid(EVERYTHING);
    let limits =
        TenantLimits { weight: 300, max_running: 2, log_bytes_per_second: 65_536, instances: None };
    assert_eq!(config.tenants["acme"].messages_rate, Some(Rate::PerSecond(50)));
    assert_eq!(config.tenants["acme"].storage, 2 << 30);
    let monthly = config.tenants["acme"].monthly.to_array();
    assert_eq!(monthly, [1_000_000, 3_600_000_000, 7, 1 << 30, 2_048]);
    assert_eq!(config.tenants["acme"].limits, limits);
    let handler = &config.handlers["acme/orders"];
    assert_eq!((handler.limits.cpu, handler.reuse_instances), (Some(SECONDS(1)), Some(true)));
    assert_eq!(handler.lambda_trigger, LambdaTrigger::Sns);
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
    assert_eq!(
        handler.grants.aws_role.as_deref(),
        Some("arn:aws:iam::123456789012:role/team/orders")
    );
}

/// `check` and the admin API show limits and the names of grants, but no values.
#[test]
fn effective_settings_show_no_granted_values() {
    let config = parse_valid(EVERYTHING);
    let tenant = config.effective_tenant("acme").expect("a tenant");
    let handler = config.effective_handler("acme/orders").expect("a handler");
    let reported = format!("{tenant}{handler}");
    assert!(
        !reported.contains("EUR") && !reported.contains("TOKEN") && !reported.contains("keys/sign"),
        "{reported}"
    );
    insta::assert_snapshot!(reported);
    assert_eq!((config.effective_tenant("acm"), config.effective_handler("acme")), (None, None));
    let bare = parse_valid(&with_handler("[tenants.acme2]\n"));
    assert_eq!(
        bare.effective_tenant("acme").map(|it| it.handlers),
        Some(1),
        "acme2 is another tenant"
    );
    assert_eq!(bare.effective_tenant("acme2").map(|it| it.handlers), Some(0));
    assert!(bare.effective_handler("acme/orders").expect("a handler").to_string().contains("none"));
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
    let report = diagnostics(text);
    insta::assert_snapshot!(report.render(false));
    let reported = errors(text);
    for (key, code) in [
        ("limits.weight", Code::WrongValue),
        ("limits.max_running", Code::WrongValue),
        ("limits.messages_rate", Code::WrongValue),
        ("limits.log_rate", Code::WrongValue),
        ("handlers.a.limits.cpu", Code::Contradiction),
        ("handlers.b.grants.publish", Code::WrongType),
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
        assert!(
            reported.contains(&(format!("tenants.acme.{key}"), code)),
            "{key} {code} in {report}"
        );
    }
    let output = format!("{}{report:?}", report.render(true));
    assert!(!output.contains("hunter2"), "a secret is not repeated");
}

fn with_grants(grants: &str) -> String {
    with_handler(&format!("[tenants.acme.handlers.orders.grants]\n{grants}\n"))
}

#[test]
fn the_same_host_twice_is_a_contradiction() {
    let twice = "http = [{ host = \"a.example.com\" }, { host = \"https://A.example.com:443\", methods = [\"PUT\"] }]";
    let error = single_error(&with_grants(twice));
    assert_eq!(error.code, Code::Contradiction);
    assert_eq!(error.key, "tenants.acme.handlers.orders.grants.http");
    let ports = "http = [{ host = \"a.example.com\" }, { host = \"a.example.com:8443\" }]";
    assert!(try_parse(&with_grants(ports)).is_ok());
}

#[test]
fn a_star_grants_any_public_host_or_all_methods() {
    let config = parse_valid(&with_grants(r#"http = [{ host = "*", methods = ["*"] }]"#));
    let rule = config.handlers["acme/orders"].grants.http[0].to_string();
    assert_eq!(rule, "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS https://*");

    let error = single_error(&with_grants(r#"http = [{ host = "*", private = true }]"#));
    assert_eq!(error.code, Code::Contradiction);
    assert_eq!(error.key, "tenants.acme.handlers.orders.grants.http[0].private");
}

#[test]
fn an_aws_role_is_the_arn_of_a_role() {
    for arn in [
        "orders",
        "arn:aws:iam::123456789012:user/orders",
        "arn:aws:iam::1234:role/orders",
        "arn:aws:iam::123456789012:role/",
        "arn:aws:iam::123456789012:role/orders ",
        "arn:aws:sts::123456789012:assumed-role/orders/session",
    ] {
        let error = single_error(&with_grants(&format!("aws_role = {arn:?}")));
        assert_eq!(error.code, Code::WrongValue, "{arn}");
    }
}

#[test]
fn a_service_account_has_one_spelling() {
    let grant = |account: &str| with_grants(&format!("google_service_account = {account:?}"));
    for account in ["a@shop.iam.gserviceaccount.com", "1-compute@developer.gserviceaccount.com"] {
        let config = parse_valid(&grant(account));
        let grants = &config.handlers["acme/orders"].grants;
        assert_eq!(grants.google_service_account.as_deref(), Some(account));
    }
    for account in [
        "112233445566778899000",
        "orders@example.com",
        "@shop.iam.gserviceaccount.com",
        "Orders@shop.iam.gserviceaccount.com",
        "a/../host@shop.iam.gserviceaccount.com",
    ] {
        assert_eq!(single_error(&grant(account)).code, Code::WrongValue, "{account}");
    }
}

#[test]
fn a_cloud_identity_of_two_tenants_gets_a_warning() {
    for (key, identity) in [
        ("grants.google_service_account", "orders@shop.iam.gserviceaccount.com"),
        ("grants.aws_role", "arn:aws:iam::123456789012:role/orders"),
    ] {
        let grant = format!("{key} = '{identity}'");
        for (tenant, is_shared) in [("acme", false), ("globex", true)] {
            let other = format!("tenants.{tenant}.handlers.other");
            let found = warnings(&with_handler(&format!("{grant}\n[{other}]\n{grant}\n")));
            let warning = (format!("{other}.{key}"), Code::Grant);
            assert_eq!(found.contains(&warning), is_shared, "{found:?}");
        }
    }
}

#[test]
fn a_wildcard_with_private_addresses_gets_a_warning() {
    for key in ["http", "tcp"] {
        for (host, private, is_exposed) in [
            ("*.example.com", true, true),
            ("*.example.com", false, false),
            ("a.example.com", true, false),
        ] {
            let grant = format!("grants.{key} = [{{ host = '{host}:81', private = {private} }}]");
            let found = warnings(&with_handler(&grant));
            assert_eq!(found.iter().any(|(_, code)| *code == Code::Exposed), is_exposed, "{grant}");
        }
    }
}

/// A handler inherits its tenant's `cpu`. The error is shown at the tenant or the handler,
/// whichever causes it.
#[test]
fn the_cpu_limit_cannot_exceed_the_deadline() {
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

/// Guards against quadratic running time. Normally, the test takes a few seconds.
#[test]
fn twenty_thousand_handlers_are_read_within_a_minute() {
    let mut text = String::new();
    for tenant in 0..200 {
        for handler in 0..100 {
            text.push_str(&format!(
                "[tenants.t{tenant}.handlers.h{handler}]\ncomponent = \"x.wasm\"\n"
            ));
        }
    }
    let started = std::time::Instant::now();
    let config: Config = parse_valid(&text);
    assert_eq!(config.handlers.len(), 20_000);
    let elapsed = started.elapsed();
    assert!(elapsed < SECONDS(60), "{elapsed:?}");
}

#[test]
fn check_finds_grants_that_are_missing_or_cannot_work() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("p.toml");
    // The component only has to exist, so the configuration names itself. The closures below stand
    // in for the check of the component, and return the grants that it uses.
    let text = r#"[tenants.a.handlers.b]
        component = "p.toml"
        grants.secrets.token.env = "PUMPHOUSE_TEST_UNSET"
        grants.http = [{ host = "localhost" }, { host = "10.0.0.1", private = true }, { host = "169.254.169.254" }]"#;
    std::fs::write(&path, text).expect("a file");
    let build = crate::brokers();
    let loaded = pumphouse_config::check(&path, &build, None, |_| Ok(["settings", "http"].into()));
    let warnings: Vec<_> =
        loaded.expect("no errors").warnings.iter().map(ToString::to_string).collect();
    assert_eq!(warnings.len(), 5, "{warnings:#?}");
    for part in [
        "no `grants.settings`",
        "PUMPHOUSE_TEST_UNSET",
        "localhost will be denied",
        "metadata service; remove the rule",
        "no subscriptions",
    ] {
        assert!(warnings.concat().contains(part), "{part}: {warnings:#?}");
    }
    assert!(pumphouse_config::check(&path, &build, None, |_| Err("unusable".into())).is_err());
}

#[test]
fn a_rate_is_per_second_or_per_minute() {
    let with = |rate: &str| crate::common::with_subscription(&format!("messages_rate = {rate}\n"));
    for (text, rate) in [
        ("10", Rate::PerSecond(10)),
        ("\"10/s\"", Rate::PerSecond(10)),
        ("\"100/m\"", Rate::PerMinute(100)),
    ] {
        assert_eq!(parse_valid(&with(text)).subscriptions[0].messages_rate, Some(rate));
    }
    for text in ["0", "\"0/m\"", "\"10/d\"", "\"1.5/s\"", "\"/m\""] {
        assert_eq!(crate::common::single_error(&with(text)).code, Code::WrongValue, "{text}");
    }
}

#[test]
fn every_key_of_a_tcp_rule_is_read() {
    let rules =
        r#"tcp = [{ host = "DB:3306", private = true, max_connections = 8 }, { host = "*:25" }]"#;
    let config = parse_valid(&with_grants(rules));
    let rules = config.handlers["acme/orders"].grants.tcp.iter().map(ToString::to_string);
    assert_eq!(
        rules.collect::<Vec<_>>(),
        [
            "db:3306 (up to 8 connections from each host, private addresses too)",
            "*:25 (up to 48 connections from each host)"
        ]
    );
}

#[test]
fn errors_in_tcp_rules_say_what_to_write() {
    for (rules, expected) in [
        (r#"{ host = "redis.internal" }"#, "the port is missing"),
        (r#"{ host = "redis://db:6379" }"#, "not a URL"),
        (r#"{ host = "db:0" }"#, "invalid port"),
        (r#"{ host = "*:25", private = true }"#, "only public hosts"),
        (r#"{ host = "db:1" }, { host = "DB:1" }"#, "granted twice"),
    ] {
        let message = single_error(&with_grants(&format!("tcp = [{rules}]"))).message;
        assert!(message.contains(expected), "{rules}: {message}");
    }
}

#[test]
fn a_tcp_rule_that_is_useless_or_bypasses_an_http_rule_gets_a_warning() {
    for (host, expected) in [
        ("localhost:6379", true),
        ("169.254.169.254:80", true),
        ("*.example.com:443", true),
        ("api.example.com:25", false),
    ] {
        let grants =
            format!("http = [{{ host = \"api.example.com\" }}]\ntcp = [{{ host = {host:?} }}]");
        let found = warnings(&with_grants(&grants));
        assert_eq!(found.iter().any(|(key, _)| key.ends_with("grants.tcp")), expected, "{host}");
    }
}
