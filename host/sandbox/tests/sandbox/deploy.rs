//! Tests which components the host refuses to deploy, and how it uses its cache of artifacts.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Handler, Handlers};
use pumphouse_sandbox::{ComponentError, Grants, HandlerSpec, Limits, SandboxSettings};

use crate::common::{self, call, component, file, guest, handler_with};

/// Returns the error from loading a component with these grants.
async fn load_error(path: &Path, grants: Grants) -> String {
    let spec = HandlerSpec { grants, ..common::spec("refused", path) };
    match common::shared().load(spec).await {
        Ok(_) => panic!("{} was accepted: {}", path.display(), fs::metadata(path).unwrap().len()),
        Err(error) => error.to_string(),
    }
}

/// Each error must name the file, the problem and the solution.
#[tokio::test]
async fn incompatible_components_are_rejected_with_the_reason() {
    let ack = common::read_wat("handlers/ack.wat");
    let with_ack = |fields: &str| handler_with(&format!("{fields} {ack}"));
    let http = with_ack(r#"(import "wasi:http/types@0.2.4" (instance (export "go" (func))))"#);
    for (text, parts) in [
        (
            common::read_wat("incompatible/core-module.wat"),
            &["is not a WebAssembly component", "core module", "wasm32-wasip2"][..],
        ),
        (common::read_wat("incompatible/empty.wat"), &["does not export", "it exports nothing"]),
        (
            common::read_wat("incompatible/no-export.wat"),
            &["pumphouse:handler/incoming-handler@1.0.0", "it exports run"],
        ),
        (
            common::read_wat("incompatible/version-2.wat"),
            &["pumphouse:handler/incoming-handler@2.0.0", "supports", "@1.0.0"],
        ),
        (common::read_wat("incompatible/shape.wat"), &["type mismatch", "handle"]),
        (http, &["wasi:http/types@0.2.4", "`go`"]),
        (
            handler_with(&common::read_wat("handlers/import-unknown.wat")),
            &["it imports acme:payments/charge@1.0.0"],
        ),
        (
            with_ack(
                r#"(import "pumphouse:handler/incoming-handler@1.0.0" (instance (export "handle" (func))))"#,
            ),
            &["it is middleware", "compose it"],
        ),
        (
            with_ack(
                r#"(instance $empty) (export "pumphouse:later/hook@1.0.0" (instance $empty))"#,
            ),
            &["it exports pumphouse:later/hook@1.0.0"],
        ),
        (
            with_ack(
                r#"(instance $empty) (export "pumphouse:load/loader@1.0.0" (instance $empty))"#,
            ),
            &["pumphouse:load/loader@1.0.0", "no function `load`"],
        ),
    ] {
        let path = component(&text);
        let error = load_error(&path, Grants::default()).await;
        for part in parts.iter().chain([&path.to_str().unwrap(), &"docs/guides/components.md"]) {
            assert!(error.contains(part), "{part:?} in {error:?}");
        }
    }
}

#[tokio::test]
async fn initial_memory_above_every_limit_is_rejected() {
    let path = component(&handler_with(&common::read_wat("handlers/initial-memory.wat")));
    let error = load_error(&path, Grants::default()).await;
    for part in ["1024MiB", "`limits.memory`", path.to_str().unwrap()] {
        assert!(error.contains(part), "{part:?} in {error:?}");
    }
}

/// A component may be small enough for the sandbox, but still exceed its handler's own limits.
#[tokio::test]
async fn initial_memory_above_the_handlers_limit_is_rejected() {
    let large = handler_with(
        r#"(core module $guest
          (memory (export "memory") 32)
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param i32) (result i32) (i32.const 16))
          (func (export "post") (param i32)))"#,
    );
    let limits = Limits { memory: 1 << 20, ..Limits::default() };
    let large = component(&large);

    let checked = pumphouse_sandbox::check_component(&large, limits.memory).unwrap_err();
    let loaded = common::load("start", &large, limits).await.unwrap_err();
    for error in [checked.to_string(), loaded.to_string()] {
        assert!(error.contains("2MiB of memory to start, but `limits.memory` is 1MiB"), "{error}");
    }
}

#[tokio::test]
async fn a_compatible_minor_version_runs() {
    let text = handler_with(&common::read_wat("handlers/ack.wat")).replace("@1.0.0", "@1.7.2");
    let handler = common::load("minor", &component(&text), Limits::default()).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
async fn files_that_are_not_components_are_rejected() {
    let whole = fs::read(guest("bench")).unwrap();
    for (bytes, part) in [
        (&b""[..], "the file is empty"),
        (b"#!/bin/sh", "no WebAssembly header"),
        (b"\0asm\x07\0\x01\0", "unknown version of the binary format"),
        (&whole[..whole.len() / 2], "does not compile"),
    ] {
        let error = load_error(&file(bytes), Grants::default()).await;
        assert!(error.contains(part), "{part:?} in {error:?}");
    }
    let missing = load_error(Path::new("/nowhere/orders.wasm"), Grants::default()).await;
    assert!(missing.contains("/nowhere/orders.wasm can't be read"), "{missing}");
}

/// Parsing a component needs memory for each level of nesting, so the depth is limited.
#[tokio::test]
async fn deeply_nested_components_are_rejected() {
    const HEADER: &[u8] = b"\0asm\x0d\0\x01\0";
    let nested = (0..100).fold(HEADER.to_vec(), |inner, _| {
        let [low, high] =
            [inner.len() % 128, inner.len() / 128].map(|it| u8::try_from(it).unwrap());
        [HEADER, &[4, low | 0x80, high], &inner].concat()
    });

    let error = load_error(&file(&nested), Grants::default()).await;
    assert!(error.contains("nested more than 100 deep"), "{error}");
}

#[tokio::test]
async fn the_compilers_error_has_no_control_characters() {
    let export_section = b"\x0b\x0a\x01\0\x04\x1b[2J\x05\0\0".to_vec();
    let ack = component(&handler_with(&common::read_wat("handlers/ack.wat")));
    let bytes = [fs::read(&ack).unwrap(), export_section].concat();

    let error = load_error(&file(&bytes), Grants::default()).await;
    assert!(error.contains("does not compile") && error.contains(r"\u{1b}[2J"), "{error:?}");
    assert!(!error.contains(char::is_control), "{error:?}");
}

/// The maximum size of an instance must not depend on the limits that were configured when the
/// sandbox started. Otherwise, adding a tenant with a higher limit would need a restart.
#[tokio::test]
async fn a_running_sandbox_accepts_a_memory_limit_above_all_earlier_ones() {
    let limits = Limits { memory: 100 << 20, ..Limits::default() };
    let spec = HandlerSpec { limits, ..common::spec("large", &guest("hostile")) };
    let report = call(&common::shared().load(spec).await.unwrap(), "memory").await;
    assert!(report.usage.memory_peak > 64 << 20, "{report:?}");
}

#[tokio::test]
async fn handlers_are_listed_by_name_with_their_version() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 2, ..common::settings() })
            .unwrap();
    let b = sandbox.load(common::spec("b", &guest("bench"))).await.unwrap();
    let a = sandbox.load(common::spec("a", &guest("version_one"))).await.unwrap();
    let list = sandbox.list();
    let names: Vec<_> = list.iter().map(|status| status.name.as_str()).collect();
    assert_eq!(names, ["test/a", "test/b"]);
    assert_eq!(list[1].digest, b.version().digest());
    assert_eq!(list[1].digest.len(), 64);
    assert_eq!(list[1].problem, None);
    assert!(list[1].component.ends_with("bench.wasm"));
    // Loading and dropping a second handler with the same name must not affect the first.
    let again = sandbox.load(common::spec("a", &guest("version_two"))).await.unwrap();
    assert_eq!(sandbox.list()[0].digest, again.version().digest());
    drop(again);
    assert_eq!(sandbox.list()[0].digest, a.version().digest());
    a.unload();
    assert_eq!(sandbox.list().len(), 1);
    drop(b);
    assert_eq!(sandbox.list().len(), 0);
}

/// Returns the files in the cache with this extension.
fn cached(folder: &Path, extension: &str) -> Vec<std::path::PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

/// The host must use a cached artifact, but detect, recompile and replace a changed one.
#[tokio::test]
async fn a_cached_artifact_is_reused_and_a_changed_one_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let settings = || SandboxSettings {
        cache: Some(dir.path().join("compiled")),
        max_instances: 2,
        ..SandboxSettings::default()
    };
    let component = component(&handler_with(&common::read_wat("handlers/ack.wat")));
    let run = async || {
        let sandbox = pumphouse_sandbox::start(settings()).unwrap();
        let handler = sandbox.load(common::spec("cached", &component)).await.unwrap();
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
    };
    run().await;
    let artifacts = cached(&dir.path().join("compiled"), "cwasm");
    let [artifact] = artifacts.as_slice() else { panic!("{artifacts:?}") };
    let good = fs::read(artifact).unwrap();
    let written = fs::metadata(artifact).unwrap().modified().unwrap();
    run().await;
    assert_eq!(fs::metadata(artifact).unwrap().modified().unwrap(), written, "compiled twice");
    let mut poisoned = good.clone();
    let middle = poisoned.len() / 2;
    poisoned[middle] ^= 0xff;
    for bytes in [&poisoned[..], &good[..good.len() / 2], b""] {
        // Artifacts are read-only.
        fs::set_permissions(artifact, fs::Permissions::from_mode(0o600)).unwrap();
        fs::write(artifact, bytes).unwrap();
        run().await;
        assert!(fs::read(artifact).unwrap().len() == good.len(), "it was not replaced");
    }
}

#[tokio::test]
async fn a_link_to_a_folder_that_others_can_write_stops_the_start() {
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o777)).unwrap();
    let link = dir.path().join("link");
    std::os::unix::fs::symlink(dir.path(), &link).unwrap();
    let settings = SandboxSettings { cache: Some(link), ..common::settings() };
    let error = pumphouse_sandbox::start(settings).unwrap_err().to_string();
    assert!(error.contains("chmod 700"), "{error}");
}

const MIB: usize = 1 << 20;

/// Components up to the maximum size must work. Larger ones must be refused before they are read,
/// with an error that names the limit.
#[tokio::test]
async fn the_size_of_a_component_is_limited() {
    let settings = SandboxSettings {
        max_component_bytes: 21 * MIB as u64,
        max_instances: 2,
        ..common::settings()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    for size in [1, 3, 20].map(|size| size * MIB) {
        let path = file(&padded(size));
        let handler = sandbox.load(common::spec("padded", &path)).await.unwrap();
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack), "{size} bytes");
    }
    let path = file(&padded(22 * MIB));
    let error = sandbox.load(common::spec("padded", &path)).await.unwrap_err();
    assert!(matches!(error.cause, ComponentError::TooLarge { .. }), "{error}");
    assert!(error.to_string().contains("MiB, limit 21MiB;"), "{error}");
}

/// Creates an honest handler with a section of `size` bytes, so the file is slightly larger.
fn padded(size: usize) -> Vec<u8> {
    let mut bytes = wat::parse_str(handler_with(&common::read_wat("handlers/ack.wat"))).unwrap();
    let name = b"padding";
    let mut length = size + 1 + name.len();
    bytes.push(0);
    while length > 0x7f {
        bytes.push(u8::try_from(length & 0x7f).unwrap() | 0x80);
        length >>= 7;
    }
    bytes.push(u8::try_from(length).unwrap());
    bytes.push(u8::try_from(name.len()).unwrap());
    bytes.extend_from_slice(name);
    bytes.resize(bytes.len() + size, 0);
    bytes
}

#[test]
fn a_pool_that_is_too_large_names_the_setting_to_lower() {
    let settings = SandboxSettings { max_instances: 60_000, ..SandboxSettings::default() };
    let error = pumphouse_sandbox::start(settings).unwrap_err().to_string();
    assert!(
        error.contains("60000 instances") && error.contains("lower `host.max_instances`"),
        "{error}"
    );
}
