//! Preparing a version, and replacing the one in use.

use std::sync::Arc;

use futures_util::future::select_all;
use pumphouse_contract::ports::Handler;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{ComponentError, HandlerSpec, Limits};

use crate::common::{
    self, call, deploy, description, file, invocation, sha256, starting_with, uploads, version,
};

#[tokio::test]
async fn a_prepared_version_is_used_only_after_it_is_activated() {
    let handler = common::shared().load(uploads("uploaded")).await.unwrap();
    let upload = file(&version(1));
    let prepared = handler.prepare(&upload).await.unwrap();
    assert_eq!(prepared.digest(), sha256(&version(1)));
    assert!(!handler.is_callable());

    let reloaded = common::shared().create(uploads("uploaded"));
    assert!(!reloaded.activate(prepared.clone()).unwrap_err().is_permanent());

    handler.set_problem(Some("the store is unavailable".into()));
    handler.activate(prepared).unwrap();
    assert_eq!(description(&call(&handler, "").await), "0001");
    assert_eq!(handler.status().problem, None);
}

#[tokio::test]
async fn a_component_that_does_not_start_is_refused() {
    let cpu = Some(std::time::Duration::from_millis(20));
    let spec = HandlerSpec { limits: Limits { cpu, ..common::no_deadline() }, ..uploads("start") };
    let handler = common::shared().load(spec).await.unwrap();

    for (start, kind) in [("unreachable", FaultKind::Trap), ("(loop (br 0))", FaultKind::Cpu)] {
        let error = handler.prepare(&file(&starting_with(start))).await.unwrap_err();
        assert!(error.is_permanent(), "{error}");
        assert!(matches!(&error, ComponentError::NotStarted(it) if it.kind == kind), "{error}");
    }
}

/// The loader is an export that the host calls to check that a new version starts. The loader here
/// has version 1.1.0 of that interface, which is newer than the host's, but compatible.
#[tokio::test]
async fn a_component_whose_loader_returns_an_error_is_refused() {
    let loader = r#"(core module $loader
          (memory (export "memory") 1)
          (data (i32.const 0) "\01\00\00\00" "\0c\00\00\00" "\08\00\00\00" "no model")
          (func (export "load") (result i32) (i32.const 0)))
        (core instance $loader (instantiate $loader))
        (func $load (result (result (error string)))
          (canon lift (core func $loader "load") (memory (core memory $loader "memory"))))
        (instance $loader (export "load" (func $load)))
        (export "pumphouse:load/loader@1.1.0" (instance $loader))"#;
    let text = common::handler_with(&(common::read_wat("handlers/ack.wat") + loader));

    let handler = common::shared().load(uploads("loader")).await.unwrap();
    let error = handler.prepare(&common::component(&text)).await.unwrap_err().to_string();
    assert!(error.contains("does not start") && error.contains("no model"), "{error}");
}

#[tokio::test]
async fn a_component_is_not_blamed_for_secrets_that_the_host_cannot_read() {
    let mut spec = uploads("no-secrets");
    spec.grants.blocked_by = Some("the secret's file is missing".into());
    let handler = common::shared().load(spec).await.unwrap();

    let error = handler.prepare(&file(&starting_with("unreachable"))).await.unwrap_err();
    assert!(!error.is_permanent() && error.to_string().contains("secret's file"), "{error}");
}

/// Reads of component files wait in a queue, and advance only while they are polled. This test
/// stops polling the busy tenant's reads. So the other tenant's deployment would never end if it
/// queued behind them.
#[tokio::test]
async fn a_tenant_with_many_deployments_does_not_delay_the_reads_of_others() {
    let (sandbox, upload) = (common::small(), file(&version(1)));
    let busy = sandbox.create(HandlerSpec::new("busy/handler", &*upload));
    let other = sandbox.create(HandlerSpec::new("other/handler", &*upload));

    let reads = (0..100).map(|_| Box::pin(busy.read_digest(&upload)));
    let (_, _, _waiting) = select_all(reads).await;
    common::within_a_minute(deploy(&other, &upload)).await;
}

/// Every call that starts after the replacement must use the new version, and none may fail.
#[tokio::test(flavor = "multi_thread")]
async fn a_swap_under_load_neither_mixes_versions_nor_fails_calls() {
    let (old, new) = (file(&version(1)), file(&version(2)));
    let handler = common::small().load(common::spec("under-load", &old)).await.unwrap();
    let mut workers = tokio::task::JoinSet::new();
    let started = Arc::new(tokio::sync::Barrier::new(5));
    for _ in 0..4 {
        let (handler, started) = (handler.clone(), started.clone());
        workers.spawn(async move {
            let mut seen = Vec::new();
            while seen.last().is_none_or(|last| last != "0002") || seen.len() < 200 {
                let current = handler.version();
                let digest = current.digest().to_owned();
                let report = current.call(invocation("m", "")).await;
                assert!(matches!(report.result, Ok(Outcome::Reject(_))), "{report:?}");
                seen.push(description(&report).to_owned());
                if seen.len() == 1 {
                    started.wait().await;
                }
                let number = if seen.last().unwrap() == "0001" { 1 } else { 2 };
                assert_eq!(
                    digest,
                    sha256(&version(number)),
                    "the digest names the version that ran"
                );
            }
            seen
        });
    }
    common::within_a_minute(started.wait()).await;
    deploy(&handler, &new).await;
    while let Some(seen) = workers.join_next().await {
        let seen = seen.unwrap();
        assert!(seen.is_sorted(), "v1…v1 v2…v2");
        assert_eq!(
            (seen.first().unwrap().as_str(), seen.last().unwrap().as_str()),
            ("0001", "0002")
        );
    }
}

#[tokio::test]
async fn a_call_that_began_before_a_swap_ends_in_its_own_version() {
    let (old, new) = (file(&version(1)), file(&version(2)));
    let handler = common::shared().load(common::spec("running", &old)).await.unwrap();
    let began = handler.version().ready().await.unwrap();

    common::within_a_minute(deploy(&handler, &new)).await;
    assert_eq!(description(&call(&handler, "").await), "0002");
    assert_eq!(description(&began.run(invocation("m", "")).await), "0001");
}
