//! Checks that the commands read text as people save it, and pass it on unchanged.

use std::fs::{self, File};

use pumphouse_e2e::script::reject;
use pumphouse_e2e::{TIMEOUT, TestEnv, guest, run};
use serde_json::json;

use crate::support::common::work;

pumphouse_e2e::tests! {
    what_powershell_writes_is_read_as_text_but_a_body_keeps_its_bytes,
    a_test_case_with_an_unquoted_date_gets_advice,
    a_handlers_line_is_in_the_json_log_as_it_was_written,
    git_does_not_see_saved_dead_letters,
}

fn utf_16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn what_powershell_writes_is_read_as_text_but_a_body_keeps_its_bytes() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    fs::write(env.config(), utf_16(&fs::read_to_string(env.config()).unwrap())).unwrap();
    let _ = env.command("pause", &["work"]).ok();
    host.wait_for_line("subscription paused");

    let publish = |arguments: &[&str], input: &[u8]| {
        fs::write(env.path("input"), input).unwrap();
        let mut command = env.pumphouse(&["publish", "work"]);
        command.args(arguments).stdin(File::open(env.path("input")).unwrap());
        String::from_utf8(command.output().unwrap().stderr).unwrap()
    };
    assert_eq!(publish(&["--lines"], &utf_16("Ċ one\r\ntwo\r\n")), "");
    assert_eq!(publish(&["--message", "input"], &utf_16(r#"{"body": "three"}"#)), "");
    assert_eq!(publish(&["--file", "input"], "\u{feff}four".as_bytes()), "");
    let error = publish(&["--lines"], b"five\ngr\xf6\xdfer\n");
    assert!(error.contains("after 1 message") && error.contains("line 2 isn't UTF-8"), "{error}");

    let bodies = Vec::from_iter(env.peek("work").into_iter().map(|it| it["body"].clone()));
    assert_eq!(bodies, ["Ċ one", "two", "three", "\u{feff}four", "five"]);
}

fn a_test_case_with_an_unquoted_date_gets_advice() {
    let env = TestEnv::new("");
    fs::create_dir(env.path("test-cases")).unwrap();
    let case = "message.published_at = 2026-12-24T18:00:00Z";
    fs::write(env.path("test-cases/date.toml"), utf_16(case)).unwrap();

    let output = run(env.pumphouse(&["test", "--component"]).arg(guest("greeter")), "");
    assert!(output.stderr.contains("date.toml:1:24"), "{output:#?}");
    assert!(output.stderr.contains("put a date, a duration or any other text in quotes"));
}

fn a_handlers_line_is_in_the_json_log_as_it_was_written() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let line = "{\n\t\"user\": \"👩\u{200d}💻 می\u{200c}روم\"\n}";
    env.publish("work", &json!({ "do": "log", "text": line }));
    host.wait_until(TIMEOUT, "the line", || env.lines().iter().any(|it| it.field("text") == line));
}

fn git_does_not_see_saved_dead_letters() {
    let env = TestEnv::new(&work("dead_letter.embedded.queue = 'dead'"));
    fs::write(env.path(".gitignore"), "").unwrap();
    let host = env.start();
    env.publish("work", &reject());
    host.wait_until(TIMEOUT, "the dead letter", || env.peek("dead").len() == 1);

    let _ = env.dead_letters(&["discard", "--all", "--save", "customers.json"]).ok();
    assert_eq!(fs::read_to_string(env.path(".gitignore")).unwrap(), "/customers.json\n");
    // The build recognizes such a file by this field.
    let saved = fs::read_to_string(env.path("customers.json")).unwrap();
    assert!(saved.contains(r#""dead_letter_id":"#), "{saved}");
}
