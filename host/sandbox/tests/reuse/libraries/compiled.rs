//! Environment variables and files in Go and C, whose standard libraries reach them through an
//! adapter.

use pumphouse_sandbox::{Grants, InstancePolicy, SecretText};

use super::Probe;
use crate::common::description;

in_languages! {
    settings_and_secrets_are_variables: in_c in_go;
    an_asset_can_be_copied_to_the_temporary_folder: in_c in_go;
    a_source_file_is_not_bundled_and_the_error_says_what_is: in_c in_go;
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
