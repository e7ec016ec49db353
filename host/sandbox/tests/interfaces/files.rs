//! Tests the files and environment variables that a handler sees through WASI. The test handler
//! `files` runs one command for each line of its message, and reports the results.

use std::path::Path;
use std::sync::Arc;

use pumphouse_contract::ports::Handler;
use pumphouse_sandbox::{
    FILES_SECTION, Grants, HandlerSpec, InstancePolicy, Limits, LoadedHandler, SandboxSettings,
    SecretText,
};

use crate::common::{self, call, description, guest};

/// Returns the guest `files` with these bundled files.
fn with_files(files: &[(&str, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        archive.append_data(&mut header, path, text.as_bytes()).unwrap();
    }

    let bytes = archive.into_inner().unwrap();
    let escaped: String = bytes.iter().map(|byte| format!("\\{byte:02x}")).collect();
    let section = wat::parse_str(format!(r#"(component (@custom "{FILES_SECTION}" "{escaped}"))"#));
    // Appends only the custom section, without the 8-byte header of the component around it.
    [std::fs::read(guest("files")).unwrap(), section.unwrap()[8..].to_vec()].concat()
}

fn spec(name: &str, component: &Path) -> HandlerSpec {
    let limits = Limits { memory: 8 << 20, ..Limits::default() };
    HandlerSpec { limits, instances: Some(InstancePolicy::Reused), ..common::spec(name, component) }
}

async fn load(name: &str, files: &[(&str, &str)]) -> Arc<LoadedHandler> {
    common::shared().load(spec(name, &common::file(&with_files(files)))).await.unwrap()
}

/// Runs commands in one call, and checks the result of each.
async fn check(handler: &LoadedHandler, steps: &[(&str, &str)]) {
    let commands: Vec<_> = steps.iter().map(|(command, _)| *command).collect();
    let report = call(handler, &commands.join("\n")).await;
    let results: Vec<_> = commands.into_iter().zip(description(&report).split('\n')).collect();
    assert_eq!(results, steps);
}

#[tokio::test]
async fn bundled_files_can_be_read_but_not_changed() {
    let large = "x".repeat(200_000) + "end";
    let handler = load("bundled", &[("a", "first"), ("data/b", "second"), ("large", &large)]).await;
    let steps = [
        ("list /", "a data large tmp"),
        ("read data/../data/b", "second"),
        ("read /large 199999", "xend"),
        ("size /large", "200003"),
        ("read /data", "IsADirectory"),
        ("read /a/b", "NotADirectory"),
        ("read /../../etc/passwd", "NotFound"),
        ("write /a other", "ReadOnlyFilesystem"),
        ("append /a more", "ReadOnlyFilesystem"),
        ("write /new text", "ReadOnlyFilesystem"),
        ("remove /a", "ReadOnlyFilesystem"),
        ("rename /a /tmp/a", "ReadOnlyFilesystem"),
        ("rename /tmp /tmp/inside", "ReadOnlyFilesystem"),
        ("link /a /tmp/a", "Unsupported"),
        ("read /a", "first"),
    ];
    check(&handler, &steps).await;
}

#[tokio::test]
async fn temporary_files_stay_with_their_instance() {
    let handler = load("temporary", &[("a", "first")]).await;
    let steps = [
        ("create-all /tmp/x/y", "ok"),
        ("copy /a /tmp/x/y/a", "ok"),
        ("append /tmp/x/y/a +more", "ok"),
        ("rename /tmp/x /tmp/z", "ok"),
    ];
    check(&handler, &steps).await;

    let other = load("temporary-other", &[("a", "first")]).await;
    check(&other, &[("list /tmp", "")]).await;

    let steps = [("read /tmp/z/y/a", "first+more"), ("remove-all /tmp/z", "ok"), ("list /tmp", "")];
    check(&handler, &steps).await;
}

#[tokio::test]
async fn temporary_files_count_towards_the_memory_limit() {
    let handler = load("temporary-limit", &[]).await;
    let report = call(&handler, "fill /tmp/a 5").await;
    assert!(report.usage.memory_peak > 5 << 20, "{report:?}");

    // Rust's C library reports every failed write as a general I/O error.
    let steps =
        [("fill /tmp/b 5", "Uncategorized"), ("remove /tmp/a", "ok"), ("fill /tmp/b 5", "ok")];
    check(&handler, &steps).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_changes_only_files_is_not_compiled() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("cache");
    let settings =
        SandboxSettings { cache: Some(cache.clone()), max_instances: 4, ..common::settings() };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let path = folder.path().join("handler.wasm");
    std::fs::write(&path, with_files(&[("a", "first")])).unwrap();
    let handler = sandbox.load(spec("edited", &path)).await.unwrap();
    let (first, compiled) = (handler.version(), file_sizes(&cache));

    std::fs::write(&path, with_files(&[("a", "second")])).unwrap();
    common::deploy(&handler, &path).await;
    check(&handler, &[("read /a", "second")]).await;
    assert_eq!(file_sizes(&cache), compiled);

    let report = first.call(common::invocation("m-1", "read /a")).await;
    assert_eq!(description(&report), "first", "the old version keeps its files");
}

fn file_sizes(folder: &Path) -> u64 {
    let size = |path: &Path| {
        if path.is_dir() { file_sizes(path) } else { path.metadata().unwrap().len() }
    };
    std::fs::read_dir(folder).unwrap().map(|entry| size(&entry.unwrap().path())).sum()
}

#[tokio::test]
async fn the_variables_are_the_current_settings_and_secrets() {
    let log = common::log();
    let grants = |token: &str| {
        let settings = [("MODE", "fast"), ("TOKEN", "hidden"), ("A=B", "c"), ("ZERO", "a\0b")];
        Grants {
            config: Some(settings.map(|(name, value)| (name.into(), value.into())).into()),
            secrets: [("TOKEN".to_owned(), SecretText::new(token))].into(),
            ..Grants::default()
        }
    };
    let spec = HandlerSpec { grants: grants("abc"), ..spec("variables", &guest("files")) };
    let handler = common::shared().load(spec).await.unwrap();
    check(&handler, &[("variables", "MODE=fast TOKEN=abc")]).await;
    let warnings = log.lines_with("left out of the environment");
    let count = |name| warnings.iter().filter(|line| line.contains(name)).count();
    assert_eq!(["A=B", "ZERO", "MODE"].map(count), [1, 1, 0], "{warnings:?}");

    handler.switch(None, grants("a-long-token")).unwrap();
    check(&handler, &[("variables", "MODE=fast TOKEN=[secret TOKEN]")]).await;
}
