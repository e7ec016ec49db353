//! Tests publishing, and the environment variables and files that the standard libraries of Go and
//! C reach through a WASI adapter.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::ports::{BoxFuture, Effects, Handler, Invocation, Outbox, OutboxError};
use pumphouse_contract::{Outcome, Outgoing};
use pumphouse_sandbox::{Grants, InstancePolicy, SecretText};

use super::Probe;
use crate::common::{self, description};

in_languages! {
    settings_and_secrets_are_variables: c go;
    an_asset_can_be_copied_to_the_temporary_folder: c go;
    a_source_file_is_not_bundled_and_the_error_says_what_is: c go;
    a_message_is_published_with_all_its_parts: c go;
    a_header_may_be_a_number_or_a_list_but_no_object: javascript;
}

async fn settings_and_secrets_are_variables(language: &'static str) {
    let grants = Grants {
        config: Some([("pricing_url".into(), "https://pricing.test".into())].into()),
        secrets: [("pricing".into(), SecretText::new(super::TOKEN))].into(),
        ..Grants::default()
    };
    let probe = Probe::load(language, grants, InstancePolicy::Reused).await;
    let report = probe.call("variable", "").await;
    assert_eq!(description(&report), "https://pricing.test [secret pricing]");
}

async fn an_asset_can_be_copied_to_the_temporary_folder(language: &'static str) {
    let report = Probe::of(language).await.call("copy", "").await;
    assert_eq!(description(&report).trim(), "hello");
}

async fn a_source_file_is_not_bundled_and_the_error_says_what_is(language: &'static str) {
    let fault = Probe::of(language).await.fault("file", "").await;
    assert!(fault.detail.contains("the project's folder `assets`"), "{fault:?}");
}

#[derive(Default)]
pub(super) struct Published(pub(super) Mutex<Vec<(String, Outgoing)>>);

impl Outbox for Published {
    fn add<'a>(
        &'a self,
        destination: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<(), OutboxError>> {
        self.0.lock().unwrap().push((destination.to_owned(), message));
        Box::pin(async { Ok(()) })
    }
}

async fn a_message_is_published_with_all_its_parts(language: &'static str) {
    let probe = Probe::of(language).await;
    let fault = probe.fault("publish", "").await;
    assert!(fault.detail.contains("add `grants.publish.NAME`"), "{fault:?}");

    let body = "\0é".repeat(100_000);
    let published = Arc::new(Published::default());
    let invocation = Invocation {
        source: "probe".into(),
        effects: Effects { outbox: Some(published.clone()), ..Effects::default() },
        ..common::invocation("publish", &body)
    };
    assert_eq!(probe.handler.version().call(invocation).await.result, Ok(Outcome::Ack));

    let headers = [("city", "Zürich"), ("empty", "")];
    let full = Outgoing {
        headers: headers
            .into_iter()
            .map(|(name, text)| (name.to_owned(), text.to_owned()))
            .collect(),
        content_type: Some("text/plain".into()),
        ordering_key: Some("customer-7".into()),
        delay: Some(Duration::from_secs(90)),
        body: body.into(),
        ..Outgoing::default()
    };
    let expected = [("audit".to_owned(), Outgoing::default()), ("shipping".to_owned(), full)];
    assert_eq!(*published.0.lock().unwrap(), expected);
}

async fn a_header_may_be_a_number_or_a_list_but_no_object(language: &'static str) {
    let probe = Probe::of(language).await;
    let published = Arc::new(Published::default());
    let invocation = Invocation {
        effects: Effects { outbox: Some(published.clone()), ..Effects::default() },
        ..common::invocation("typed-headers", r#"{"price": 250, "tags": ["gift"], "id": "7"}"#)
    };
    assert_eq!(probe.handler.version().call(invocation).await.result, Ok(Outcome::Ack));

    let types = ("pumphouse-new-types", r#"{"price":"Number","tags":"String.Array"}"#);
    let expected = [("price", "250"), ("tags", r#"["gift"]"#), ("id", "7"), types];
    assert_eq!(published.0.lock().unwrap()[0].1.headers, expected.into_iter().collect());

    let fault = probe.fault("typed-headers", r#"{"address": {}}"#).await;
    assert!(fault.detail.contains(r#""address" must be text, a number or a list"#), "{fault:?}");
}
