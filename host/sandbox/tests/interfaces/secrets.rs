//! Handlers can read their secrets, and the host never shows them.

use std::sync::Arc;

use pumphouse_contract::ports::Handler as _;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{Grants, HandlerSpec, LoadedHandler, SecretText};

use crate::common::{self, call, description, fault, guest};

const TOKEN: &str = "s3cr3t-4711-token";

async fn load(name: &str) -> Arc<LoadedHandler> {
    let url = format!("postgres://app:{name}-hunter2@db");
    let grants = Grants {
        config: Some([("url".to_owned(), url)].into()),
        config_references: ["url".to_owned()].into(),
        secrets: [("token".to_owned(), SecretText::new(TOKEN))].into(),
        ..Grants::default()
    };
    let spec = HandlerSpec { grants, ..common::spec(name, &guest("secrets")) };
    common::shared().load(spec).await.unwrap()
}

#[tokio::test]
async fn a_handler_reads_its_own_secrets_and_no_other() {
    let handler = load("secret-read").await;
    assert_eq!(description(&call(&handler, "length").await), TOKEN.len().to_string());
    assert_eq!(description(&call(&handler, "other").await), "none");
}

/// Two tenants with the same component must not see each other's secrets.
#[tokio::test]
async fn tenants_cannot_read_each_others_secrets() {
    let load_with = async |tenant: &str, secrets: &[(&str, &str)]| {
        let secrets = secrets.iter();
        let secrets = secrets.map(|(name, value)| ((*name).to_owned(), SecretText::new(*value)));
        let config = Some(Default::default());
        let grants = Grants { config, secrets: secrets.collect(), ..Grants::default() };
        let spec = HandlerSpec {
            grants,
            ..HandlerSpec::new(format!("{tenant}/secrets"), guest("secrets"))
        };
        common::shared().load(spec).await.unwrap()
    };
    let acme = load_with("acme", &[("token", "acme-token"), ("other", "of-acme-alone")]).await;
    let evil = load_with("evil", &[("token", "evil-tokens")]).await;
    assert_eq!(description(&call(&acme, "other").await), "[secret other]");
    assert_eq!(description(&call(&evil, "other").await), "none");
    assert_eq!(description(&call(&acme, "length").await), "10");
    assert_eq!(description(&call(&evil, "length").await), "11");
}

#[tokio::test]
async fn a_missing_grant_is_denied_and_logged_once() {
    let log = common::log();
    let load = async |name| {
        let spec =
            HandlerSpec { grants: Grants::default(), ..common::spec("no-grants", &guest(name)) };
        common::shared().load(spec).await.unwrap()
    };
    let (secrets, greeter) = (load("secrets").await, load("greeter").await);
    for _ in 0..2 {
        let detail = fault(&secrets, "length").await.detail;
        assert!(detail.contains(r#"no secret "token" (testing/secrets/src/lib.rs:"#), "{detail}");
        let line = r#"add `grants.secrets.token = { env = "VARIABLE" }`"#;
        assert!(detail.contains(line), "{detail}");
        assert_eq!(call(&greeter, "Ada").await.result, Ok(Outcome::Ack));
    }
    // A missing secret or setting may be optional. So it must not be listed among the handler's
    // failed requests, because an entry there would make the subscription unhealthy.
    assert_eq!([secrets, greeter].map(|it| it.version().failed_requests()), [[], []]);
    let lines = log.lines_with("test/no-grants").concat();
    for grant in ["`grants.secrets.token = ", "`grants.settings.greeting = "] {
        assert_eq!(lines.matches(grant).count(), 1, "{lines}");
    }
}

#[tokio::test]
async fn missing_grants_cannot_fill_the_log() {
    let log = common::log();
    assert_eq!(call(&*load("secret-guess").await, "guess").await.result, Ok(Outcome::Ack));
    assert_eq!(log.lines_with(r#"grants.secrets.\"guess."#).len(), 16);
}

/// However a handler reveals a secret, the host must write its name instead of its value.
#[tokio::test]
async fn secrets_are_removed_from_logs_rejections_and_faults() {
    let log = common::log();
    let handler = load("secret-leak").await;
    for way in ["log", "context", "setting", "print", "long"] {
        assert_eq!(call(&handler, way).await.result, Ok(Outcome::Ack), "{way}");
    }
    let rejected = call(&handler, "reject").await;
    assert_eq!(description(&rejected), "rejected with [secret token]");
    let panicked = fault(&handler, "panic").await;
    assert_eq!(panicked.kind, FaultKind::Trap);
    assert!(panicked.detail.contains("panicked with [secret token]"), "{panicked:?}");
    let failed = fault(&handler, "error").await;
    assert_eq!(failed.kind, FaultKind::Error);
    assert!(
        failed.detail.starts_with("failed with [secret token] (testing/secrets/src/lib.rs:"),
        "{failed:?}"
    );
    assert!(failed.detail.ends_with("x[secret token]"), "{failed:?}");
    let exited = fault(&handler, "exit").await;
    assert_eq!(exited.last_logs, ["left with [secret token]"]);
    let output = format!("{rejected:?} {panicked:?} {exited:?}");
    assert!(!output.contains(TOKEN), "{output}");
    let lines = log.lines_with("test/secret-leak");
    assert!(lines.iter().any(|line| line.contains("the token is [secret token]!")), "{lines:?}");
    assert!(lines.iter().any(|line| line.contains("the url is [secret url]!")), "{lines:?}");
    assert!(lines.iter().any(|line| line.contains("printed [secret token]")), "{lines:?}");
    // A truncated line must not end with the beginning of a secret.
    let truncated = lines.iter().find(|line| line.contains("xxxxxxxxxx")).unwrap();
    assert!(!truncated.contains("s3cr3"), "{truncated}");
    assert!(lines.iter().all(|line| !line.contains(TOKEN) && !line.contains("hunter2")));
}

#[tokio::test]
async fn a_secret_that_is_too_short_causes_a_warning() {
    let log = common::log();
    let grants = Grants {
        config: Some(Default::default()),
        secrets: [("token".to_owned(), SecretText::new("zqz"))].into(),
        ..Grants::default()
    };
    let spec = HandlerSpec { grants, ..common::spec("secret-short", &guest("secrets")) };
    let handler = common::shared().load(spec).await.unwrap();
    assert_eq!(description(&call(&handler, "length").await), "3");
    let lines = log.lines_with("secrets too short to be removed from logs");
    assert!(lines.iter().any(|line| line.contains("test/secret-short")), "{lines:?}");
    assert!(lines.iter().all(|line| !line.contains("zqz")), "{lines:?}");
}
