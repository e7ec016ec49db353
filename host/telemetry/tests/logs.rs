//! Tests the log of a whole process on its standard error.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::{Command, Output};

use pumphouse_telemetry::{LogError, LogFormat, LogSettings, MAX_LINE_BYTES, init_logs};

/// Passes the log filter to the child process.
const CHILD: &str = "PUMPHOUSE_TEST_LOGS";

/// Runs a test of this file in a separate process.
fn run_child(test: &str, filter: &str, rust_log: Option<&str>) -> Output {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([test, "--exact", "--nocapture"]).env(CHILD, filter).env_remove("RUST_LOG");
    if let Some(rust_log) = rust_log {
        command.env("RUST_LOG", rust_log);
    }
    command.output().unwrap()
}

/// Runs in the child process.
fn log(filter: String) -> Result<(), LogError> {
    let settings = LogSettings { format: LogFormat::Auto, filter, ..LogSettings::default() };
    init_logs(&settings)?;
    tracing::debug!(attempt = 1, "detail");
    tracing::info!(attempt = 2, "lifecycle");
    assert!(matches!(init_logs(&settings), Err(LogError::AlreadyInitialized(_))));
    Ok(())
}

/// The messages of a child's log lines. They are JSON because standard error isn't a terminal.
fn messages(output: &Output) -> Vec<String> {
    let text = String::from_utf8(output.stderr.clone()).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    lines.map(|line| line.get("message").unwrap().as_str().unwrap().to_owned()).collect()
}

#[test]
fn rust_log_overrides_the_settings() {
    if let Ok(filter) = std::env::var(CHILD) {
        return log(filter).unwrap();
    }
    let logged = |filter, rust_log| {
        let output = run_child("rust_log_overrides_the_settings", filter, rust_log);
        assert!(output.status.success(), "{output:?}");
        messages(&output)
    };
    assert_eq!(logged("info", None), ["lifecycle"]);
    assert_eq!(logged("info", Some("")), ["lifecycle"]);
    assert_eq!(logged("info", Some("debug")), ["detail", "lifecycle"]);
    assert_eq!(logged("debug", Some("warn")), [""; 0]);
}

#[test]
fn an_invalid_filter_is_reported_with_its_origin() {
    if let Ok(filter) = std::env::var(CHILD) {
        let error = log(filter).unwrap_err().to_string();
        return eprintln!("{error}");
    }
    let test = "an_invalid_filter_is_reported_with_its_origin";
    for (filter, rust_log, expected) in [
        ("info,x=loud", None, r#"log filter "info,x=loud" from the configuration is not valid"#),
        ("info", Some("x=loud"), r#"log filter "x=loud" from RUST_LOG is not valid"#),
    ] {
        let output = run_child(test, filter, rust_log);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8(output.stderr).unwrap().trim_end(), expected);
    }
}

#[test]
fn a_long_panic_message_is_shortened() {
    if let Ok(filter) = std::env::var(CHILD) {
        log(filter).unwrap();
        panic!("{}", "x".repeat(100_000));
    }

    let output = run_child("a_long_panic_message_is_shortened", "info", None);
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("panicked at") && text.contains("xxx"), "{text}");
    assert!(text.lines().all(|line| line.len() < MAX_LINE_BYTES));
}
