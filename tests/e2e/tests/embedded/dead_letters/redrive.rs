//! Tests redriving, exporting and discarding dead letters, and pausing subscriptions: through the
//! commands and the HTTP API, and with signals, crashes and a full disk.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Write, stderr};
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::time::{Duration, Instant};

use pumphouse_e2e::script::{done, done_after, reject, reject_until_redriven};
use pumphouse_e2e::{
    Host, Signal, SmallDisk, TIMEOUT, TestEnv, get, post, publish_to, root, run, run_within,
};
use rustix::process::{Pid, kill_process};
use serde_json::{Value, json};

use crate::support::common::{set, work};

pumphouse_e2e::tests! {
    d_8_the_description_the_documentation_and_the_api_agree,
    ctrl_c_stops_a_redrive_and_a_repeat_finishes_it,
    a_rate_allows_no_burst_at_the_start,
    an_unknown_name_is_an_error_unless_it_has_dead_letters,
    a_body_can_be_corrected_and_a_discard_needs_confirmation,
    dead_letters_can_be_saved_redriven_and_discarded_on_a_full_disk: namespaces,
    a_discard_repairs_and_locks_its_file,
    a_stop_says_that_a_redriven_message_may_have_been_handled,
    a_pause_lasts_across_reloads_and_restarts,
    the_configuration_pauses_a_subscription_without_costing_a_delivery,
    an_export_fails_if_dead_letters_are_hidden_behind_others,
    a_discard_saves_each_message_first_while_rejections_go_on,
    a_discard_removes_no_hidden_dead_letters_unless_it_saves_them,
    a_discard_that_saves_goes_on_after_a_blocked_removal,
    each_command_fails_while_another_reader_holds_dead_letters,
    a_dead_letter_that_the_broker_has_lost_can_be_redriven_from_the_index,
    an_empty_filter_selects_nothing,
    d_1_a_redrive_never_leads_to_a_discarded_message,
    a_redrive_goes_ahead_of_a_paused_message_with_the_same_key,
    a_message_of_an_unknown_tenant_is_redriven_only_by_its_id,
    // Runs alone.
    [kills_during_a_redrive_lose_no_dead_letter],
}

pub(crate) const DEAD_LETTER: &str = "dead_letter = { embedded.queue = \"dead\" }";

/// Publishes messages, waits until they are the only dead letters, and returns their ids.
pub(crate) fn poison(env: &TestEnv, host: &Host, bodies: &[Value]) -> Vec<String> {
    let ids = bodies.chunks(500).flat_map(|bodies| env.publish_all("work", &[], bodies)).collect();
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], bodies.len());
    host.wait_until_settled(TIMEOUT);
    ids
}

fn kills_during_a_redrive_lose_no_dead_letter() {
    const KILLS: usize = 10;
    const COUNT: usize = 200 * KILLS;
    let config = work(DEAD_LETTER).replace(r#"deadline = "2s""#, r#"log_rate = "64MiB""#);
    let env = TestEnv::new(&config);
    let mut host = env.start();
    let bodies =
        (0..COUNT).map(|n| reject_until_redriven(&json!({ "do": "log", "text": n.to_string() })));
    poison(&env, &host, &Vec::from_iter(bodies));
    let redrive = || env.pumphouse(&["dead-letters", "redrive", "--all"]);
    for _ in 0..KILLS {
        // Limit the rate, so that the early rounds don't redrive all dead letters before the last
        // kill.
        let mut command = redrive();
        command.args(["--rate", "200"]).stdout(Stdio::null()).stderr(Stdio::null());
        let mut command = command.spawn().unwrap();
        host.wait_until(TIMEOUT, "the first entry", || {
            host.log.text().contains(r#""result":"started""#)
        });
        std::thread::sleep(Duration::from_millis(rand::random_range(0..200)));
        host.kill();
        assert_eq!(command.wait().unwrap().code(), Some(1));
        host = env.start();
    }
    let _ = run_within(5 * TIMEOUT, &mut redrive(), "").ok();
    assert!(env.peek("dead").is_empty());
    let lines = env.lines().into_iter().filter(|line| line.is_from_guest());
    let handled: Vec<usize> = lines.filter_map(|line| line.field("text").parse().ok()).collect();
    assert_eq!(BTreeSet::from_iter(&handled).len(), COUNT);
    let repeated = handled.len() - COUNT;
    assert!(repeated <= KILLS * 16, "{repeated} is more than were in progress");
    let _ = writeln!(stderr(), "{repeated} of {COUNT} dead letters were handled again");
}

fn ctrl_c_stops_a_redrive_and_a_repeat_finishes_it() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    poison(&env, &host, &vec![reject_until_redriven(&done()); 60]);
    let mut command = env.pumphouse(&["dead-letters", "redrive", "--all", "--rate", "1"]);
    let command = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    host.wait_until(TIMEOUT, "two calls", || env.done_ids().len() >= 2);
    kill_process(Pid::from_child(&command), Signal::INT).unwrap();
    let output = command.wait_with_output().unwrap();
    let (stdout, handled) = (String::from_utf8(output.stdout).unwrap(), env.done_ids().len());
    assert_eq!(output.status.code(), Some(1));
    assert!(stdout.ends_with(&format!("\n{handled} handled\n")), "{stdout}");
    let repeat = env.dead_letters(&["redrive", "--all"]).ok();
    assert!(repeat.stdout.ends_with(&format!("\n{} handled\n", 60 - handled)), "{repeat:?}");
    assert_eq!((env.done_ids().len(), set(&env.done_ids()).len()), (60, 60));
}

fn a_rate_allows_no_burst_at_the_start() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    poison(&env, &host, &vec![reject_until_redriven(&done()); 5]);

    let start = Instant::now();
    let _ = post(&(env.admin() + "/v1/dead-letters/redrive"), &json!({ "all": true, "rate": 20 }));
    host.wait_until(TIMEOUT, "five calls", || env.done_ids().len() == 5);
    assert!(start.elapsed() >= Duration::from_millis(200), "{:?}", start.elapsed());
}

fn an_unknown_name_is_an_error_unless_it_has_dead_letters() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    let _ = env.dead_letters(&["list", "--subscription", "work"]).ok();
    let ids = poison(&env, &host, &[reject()]);
    for command in [&[][..], &["list"], &["show"], &["export"], &["redrive"], &["discard", "-y"]] {
        for filter in ["--subscription", "--handler", "--group"] {
            let output = env.dead_letters(&[command, &[filter, "wrok"]].concat());
            assert!(output.code == 1 && output.stderr.contains("wrok"), "{output:#?}");
        }
    }
    assert!(env.dead_letters(&["export", "--handler", "work"]).ok().stdout.contains(&ids[0]));
    let _ = env.dead_letters(&["--handler", "acme/*"]).ok();

    env.configure(&work(DEAD_LETTER).replace(".work]", ".new]").replace("acme/work", "acme/new"));
    host.wait_until(TIMEOUT, "the reload", || {
        env.command("status", &["--subscription", "work"]).code == 1
    });
    for (filter, name) in [("--subscription", "work"), ("--handler", "acme/work")] {
        let exported = env.dead_letters(&["export", filter, name]).ok().stdout;
        assert!(exported.contains(&ids[0]), "{exported}");
    }
}

fn a_body_can_be_corrected_and_a_discard_needs_confirmation() {
    let mut env = TestEnv::with_host("log.level = \"error\"", &work(DEAD_LETTER));
    env.set_var("SUDO_USER", "alice");
    let host = env.start();
    let ids = poison(&env, &host, &[reject(), reject()]);
    fs::write(env.path("body"), "{}").unwrap();
    assert_eq!(env.dead_letters(&["redrive", "--all", "--with-body", "body"]).code, 1);
    let _ = env.dead_letters(&["redrive", &ids[0], "--with-body", "body"]).ok();
    let repeated = env.dead_letters(&["redrive", &ids[0]]);
    assert!(repeated.stdout.contains("already have been redriven or discarded"), "{repeated:#?}");
    let audit = host.wait_for_line("dead-letter job started");
    assert_eq!(audit.field("caller"), "alice from 127.0.0.1 with token operator");
    assert!(audit.text.contains(r#""replaces_body":true"#), "{audit:?}");

    assert_eq!(env.dead_letters(&["discard", "--yes"]).code, 64);
    assert!(env.dead_letters(&["discard", "--all"]).stderr.contains("--unsaved"));
    assert_eq!(env.dead_letters(&["discard", "--all", "--yes"]).code, 64);
    let url = env.admin() + "/v1/dead-letters/discard";
    assert_eq!(post(&url, &json!({ "all": true })).status, 400);
    let _ = env.dead_letters(&["discard", "--unsaved", "--duplicates"]).ok();
    let _ = env.dead_letters(&["discard", "--unsaved", "--until", "1h"]).ok();
    assert_eq!(
        env.dead_letters(&["export", "--text", "on purpose"]).ok().stdout.lines().count(),
        1
    );
    let _ = env.dead_letters(&["discard", "--unsaved", "--since", "1h"]).ok();
    assert!(env.peek("dead").is_empty());
}

fn dead_letters_can_be_saved_redriven_and_discarded_on_a_full_disk() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let disk = SmallDisk::mount(&env.path("state"), "40m");
    let compiled = fs::read_link(env.path("state/cache")).unwrap();
    std::os::unix::fs::symlink(compiled, disk.path().join("cache")).unwrap();
    let mut host = env.spawn_through(&disk.nsenter());
    host.wait_ready();
    let mut body = reject_until_redriven(&done());
    body["padding"] = "x".repeat(200_000).into();
    let ids = poison(&env, &host, &vec![body; 3]);
    // These two go straight into the dead-letter queue, so the host's index doesn't know them.
    let unknown = [(); 2].map(|()| publish_to(&env.admin(), "dead", &done()));
    for command in [
        &["export", "--all"][..],
        &["discard", &ids[0], &unknown[0], "--save", "saved.json"],
        &["redrive", &ids[1], &unknown[1], "--to", "work"],
        &["discard", "--all", "--unsaved"],
    ] {
        disk.fill();
        std::thread::scope(|scope| {
            let running = scope.spawn(|| env.dead_letters(command).ok());
            // Simulate another program, which keeps trying to write a small file to the full disk.
            while !running.is_finished() {
                let _ = fs::write(disk.path().join("other"), "x");
                std::thread::sleep(Duration::from_millis(1));
                let _ = fs::remove_file(disk.path().join("other"));
            }
        });
    }
    assert_eq!((saved(&env).len(), env.done_ids().len(), env.peek("dead").len()), (2, 2, 0));
}

fn a_discard_repairs_and_locks_its_file() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    poison(&env, &host, &vec![reject(); 20]);
    assert_eq!(env.dead_letters(&["discard", "--all", "--save", "-"]).code, 64);
    fs::write(env.path("saved.json"), "{\"body\":\"whole\"}\n{\"body\":\"cu").unwrap();
    let commands = [(); 2].map(|()| {
        let mut command = env.pumphouse(&["dead-letters", "discard", "--all"]);
        command.args(["--save", "saved.json"]).stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().unwrap()
    });
    assert_eq!(commands.map(|mut command| command.wait().unwrap().code()), [Some(0); 2]);
    assert_eq!(saved(&env).len(), 21);
}

fn a_stop_says_that_a_redriven_message_may_have_been_handled() {
    let config = work(DEAD_LETTER).replace(r#"deadline = "2s""#, r#"deadline = "10m""#);
    let env = TestEnv::with_host("shutdown_timeout = \"4s\"", &config);
    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done_after(600_000))]);
    let mut command = env.pumphouse(&["dead-letters", "redrive", "--all"]);
    let command = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    host.wait_until(TIMEOUT, "the second call", || env.calls().len() == 2);
    let _ = host.stop();
    let stdout = String::from_utf8(command.wait_with_output().unwrap().stdout).unwrap();
    assert!(
        stdout.contains("unknown: ") && stdout.contains("it may have done its work"),
        "{stdout}"
    );
}

/// Of the dead letters with one ordering key, the queue shows only the first. So the export is
/// complete with one dead letter, but must fail once there is a second.
fn an_export_fails_if_dead_letters_are_hidden_behind_others() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let _host = env.start();
    for exit_code in [0, 1] {
        let _ = post(&(env.admin() + "/v1/queues/dead/messages"), &json!({ "ordering_key": "k" }));
        let output = env.dead_letters(&["export", "--all"]);
        assert_eq!((output.code, output.stdout.lines().count()), (exit_code, 1), "{output:?}");
    }
}

/// The lines of a file that `discard --save` or `export` wrote.
fn saved(env: &TestEnv) -> Vec<Value> {
    let text = fs::read_to_string(env.path("saved.json")).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn a_discard_saves_each_message_first_while_rejections_go_on() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    let mut ids = poison(&env, &host, &vec![reject(); 5]);
    for unwritable in ["/dev/null", "no/such/directory"] {
        assert_eq!(env.dead_letters(&["discard", "--all", "--save", unwritable]).code, 1);
    }
    assert_eq!(env.peek("dead").len(), 5);

    ids.extend(env.publish_all(
        "work",
        &[],
        &vec![json!({ "do": "sleep", "ms": 100, "then": reject() }); 60],
    ));
    for _ in 0..3 {
        let _ = env.dead_letters(&["discard", "--all", "--save", "saved.json"]).ok();
    }
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], ids.len());
    let saved = saved(&env);
    let mut found: Vec<_> = (saved.iter().chain(&env.peek("dead")))
        .map(|message| message["headers"]["originalMessageId"].as_str().unwrap().to_owned())
        .collect();
    found.sort();
    ids.sort();
    assert_eq!(found, ids);

    assert_eq!(fs::metadata(env.path("saved.json")).unwrap().permissions().mode() & 0o777, 0o600);
    let audit = host.wait_for_line("dead letter read");
    assert_eq!(saved[0]["dead_letter_id"], audit.field("entry"));
    host.wait_for_line("queue read");
}

fn a_discard_removes_no_hidden_dead_letters_unless_it_saves_them() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let _host = env.start();
    for number in 0..10 {
        let message = json!({ "ordering_key": "k", "body": number.to_string() });
        let _ = post(&(env.admin() + "/v1/queues/dead/messages"), &message);
    }
    for (option, totals) in [("--dry-run", "\n1 planned\n"), ("--unsaved", "\n1 discarded\n")] {
        let output = env.dead_letters(&["discard", "--all", option]);
        assert!(output.code == 1 && output.stdout.ends_with(totals), "{output:?}");
    }
    let _ = env.dead_letters(&["discard", "--all", "--save", "saved.json"]).ok();
    let bodies: String = saved(&env).iter().map(|it| it["body"].as_str().unwrap()).collect();
    assert_eq!((&*bodies, env.peek("dead").len()), ("123456789", 0));
}

fn a_discard_that_saves_goes_on_after_a_blocked_removal() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    // Add two dead letters with the same ordering key, as another host would. The queue hides the
    // second behind the first, and this host's own dead letter waits behind both.
    for _ in 0..2 {
        let _ = post(&(env.admin() + "/v1/queues/dead/messages"), &json!({ "ordering_key": "k" }));
    }
    env.publish_with("work", &["--key", "k"], &reject());
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);

    let output = env.dead_letters(&["discard", "--all", "--save", "saved.json"]).ok();

    assert!(output.stdout.ends_with("\n3 discarded\n"), "{output:?}");
    assert_eq!((saved(&env).len(), env.peek("dead").len()), (3, 0));
}

/// A subscription that reads the dead letters, like another program would.
const OTHER_READER: &str = r#"
[subscriptions.reader]
source = { embedded.queue = "dead" }
handler = "acme/work"
"#;

fn each_command_fails_while_another_reader_holds_dead_letters() {
    let config = work(DEAD_LETTER).replace(r#"deadline = "2s""#, r#"deadline = "10m""#);
    let env = TestEnv::new(&(config + OTHER_READER));
    let host = env.start();
    host.wait_for_calls(&[publish_to(&env.admin(), "dead", &done_after(600_000))]);
    for command in [
        "--json",
        "list",
        "list --scan",
        "show --all",
        "export --all",
        "redrive --all",
        "discard --all --dry-run",
        "discard --all --unsaved",
        "discard --all --save saved.json",
    ] {
        let output = env.dead_letters(&Vec::from_iter(command.split(' ')));
        assert!(
            output.code == 1 && output.stderr.contains("error: embedded dead"),
            "{command}: {output:?}"
        );
    }
    host.kill();
}

fn a_dead_letter_that_the_broker_has_lost_can_be_redriven_from_the_index() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done()), reject()]);
    assert_eq!(host.stop(), 0);
    fs::remove_dir_all(env.path("state/broker")).unwrap();
    let _host = env.start();

    let output = env.dead_letters(&["redrive", "--all"]);
    assert!(output.code == 1 && output.stdout.ends_with("2 not-found\n"), "{output:?}");
    assert!(env.dead_letters(&[]).ok().stderr.contains("--missing"));
    let output = env.dead_letters(&["redrive", "--all", "--missing"]);
    assert!(output.stdout.ends_with("1 handled, 1 failed\n"), "{output:?}");
    let _ = env.dead_letters(&["discard", "--all", "--missing", "--save", "saved.json"]).ok();
    assert_eq!(saved(&env).len(), 1);
    assert_eq!(env.dead_letters(&[]).ok().stderr, "");
}

fn an_empty_filter_selects_nothing() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    poison(&env, &host, &[reject_until_redriven(&done())]);
    let mut bodies = vec![json!({}), json!([{}, true]), json!({ "all": false })];
    let mut filters =
        vec![json!([]), json!({}), Value::Null, json!({ "id": "1" }), json!({ "missing": true })];
    for name in ["ids", "group", "subscription", "handler", "reason", "text", "since", "until"] {
        for empty in [Value::Null, json!(""), json!([])] {
            bodies.push(json!({ "filter": { name: empty }, "all": true }));
            filters.push(json!({ name: empty }));
        }
    }
    bodies.extend(filters.into_iter().map(|filter| json!({ "filter": filter })));
    for body in bodies {
        for operation in ["discard", "redrive"] {
            let mut body = body.clone();
            if operation == "discard" && body.is_object() {
                body["unsaved"] = true.into();
            }
            let response = post(&format!("{}/v1/dead-letters/{operation}", env.admin()), &body);
            assert_eq!(response.status, 400, "{operation} {body}");
        }
    }
    assert_eq!(env.peek("dead").len(), 1);
    let _ =
        post(&(env.admin() + "/v1/dead-letters/discard"), &json!({ "all": true, "unsaved": true }));
    host.wait_until(TIMEOUT, "the discard", || env.peek("dead").is_empty());
}

fn d_1_a_redrive_never_leads_to_a_discarded_message() {
    let env =
        TestEnv::new(&work("invalid_message.embedded.queue = 'dead'\ndead_letter = 'discard'"));
    let host = env.start();
    let mut body = reject_until_redriven(&reject());
    body["reason"] = "unacceptable".into();
    env.publish_with("work", &["--key", "k"], &body);
    host.wait_until(TIMEOUT, "the rejection", || env.peek("dead").len() == 1);

    let output = env.dead_letters(&["redrive", "--all", "--via", "source"]);
    assert!(
        output.code == 1 && output.stdout.contains("another rejection could lose it"),
        "{output:?}"
    );
    let tail = |query: &str| get(&format!("{}/v1/deliveries{query}", env.admin())).unwrap().json();
    let cursor = tail("")["next"].clone();
    let output = env.dead_letters(&["redrive", "--all"]);
    assert!(output.code == 1 && output.stdout.contains("handler rejected it"), "{output:?}");
    assert_eq!(env.peek("dead").len(), 1);
    assert_eq!(tail(&format!("?after={cursor}"))["deliveries"][0]["outcome"], "reject");
}

fn a_redrive_goes_ahead_of_a_paused_message_with_the_same_key() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    env.publish_with("work", &["--key", "k"], &reject_until_redriven(&done()));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    let _ = run(&mut env.pumphouse(&["pause", "work"]), "").ok();
    let later = env.publish_with("work", &["--key", "k"], &done());
    let _ = env.dead_letters(&["redrive", "--all", "--via", "handler"]).ok();
    assert_eq!(env.done_ids().len(), 1);
    let _ = run(&mut env.pumphouse(&["resume", "work"]), "").ok();
    host.wait_until_done(TIMEOUT, &[later]);
}

fn a_message_of_an_unknown_tenant_is_redriven_only_by_its_id() {
    let other = work(DEAD_LETTER).replace("acme", "globex").replace("work", "other");
    let env = TestEnv::new(&(work(DEAD_LETTER) + &other));
    let _host = env.start();
    let id = publish_to(&env.admin(), "dead", &done());
    let refused = env.dead_letters(&["redrive", "--all", "--to", "work"]);
    assert!(refused.stdout.contains("may belong to another tenant"), "{refused:?}");
    let _ = env.dead_letters(&["redrive", &id, "--to", "work"]).ok();
}

fn the_configuration_pauses_a_subscription_without_costing_a_delivery() {
    let env = TestEnv::new(&work("paused = true"));
    let host = env.start();
    host.wait_for_metric("pumphouse_subscription_paused", &[], 1);
    let first = env.publish("work", &done());
    assert_eq!(env.calls(), []);
    env.configure(&work("paused = false"));
    host.wait_until_done(TIMEOUT, &[first]);

    // This time the pause comes while the host's request for messages is already waiting. That
    // request must not take the next message.
    let _ = run(&mut env.pumphouse(&["pause", "work"]), "").ok();
    let second = env.publish("work", &done());
    let _ = run(&mut env.pumphouse(&["resume", "work"]), "").ok();
    host.wait_until_done(TIMEOUT, &[second]);
    assert!(env.calls().iter().all(|call| call.count == 0));
}

fn a_pause_lasts_across_reloads_and_restarts() {
    let env = TestEnv::new(&work(""));
    let command = |arguments: &[&str]| run(&mut env.pumphouse(arguments), "");
    let assert_paused = |host: &Host| {
        host.wait_for_metric("pumphouse_subscription_paused", &[], 1);
        assert_eq!((host.readiness(), env.calls()), (200, vec![]));
    };
    let host = env.spawn_command(&env.pumphouse(&["run", "--paused"]));
    assert_paused(&host);
    assert_eq!(command(&["pause", "typo"]).code, 1);
    let _ = command(&["pause", "work"]).ok();
    let id = env.publish("work", &done());
    host.kill();
    let host = env.start();
    env.configure(&work("concurrency = 2"));
    host.wait_for_line("configuration reloaded");
    assert_paused(&host);
    let _ = command(&["resume", "work"]).ok();
    host.wait_until_done(TIMEOUT, &[id]);
    host.kill();
    assert_eq!(env.start().status_of("subscriptions", "work")["condition"], "running");
}

fn d_8_the_description_the_documentation_and_the_api_agree() {
    let env = TestEnv::new(&work(DEAD_LETTER));
    let host = env.start();
    let url = |path: &str| env.admin() + path;
    let (api, file) =
        (get(&url("/openapi.json")).unwrap().json(), root().join("docs/openapi.json"));
    if std::env::var_os("PUMPHOUSE_WRITE_OPENAPI").is_some() {
        fs::write(&file, format!("{api:#}\n")).unwrap();
    }
    let committed: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    assert!(api == committed, "update docs/openapi.json with PUMPHOUSE_WRITE_OPENAPI=1");
    assert_documented(&api);

    let ids = poison(&env, &host, &[reject_until_redriven(&done()), reject()]);
    let first = get(&url("/v1/dead-letters?limit=1")).unwrap().json();
    let second = get(&url(&format!("/v1/dead-letters?after={}", first["next"].as_str().unwrap())));
    let second = second.unwrap().json();
    assert_eq!((second["entries"].as_array().unwrap().len(), &second["next"]), (1, &Value::Null));
    for (id, status, result) in
        [(&ids[0], 200, "handled"), (&ids[1], 207, "failed"), (&ids[0], 207, "not-found")]
    {
        let mut response =
            post(&url("/v1/dead-letters/redrive"), &json!({ "filter": { "ids": [id] } }));
        while response.status == 202 {
            response = get(&url(&format!("/v1/jobs/{}", response.json()["id"].as_str().unwrap())))
                .unwrap();
        }
        assert_eq!(
            (response.status, &response.json()["results"][0]["result"]),
            (status, &json!(result))
        );
    }
    assert_eq!(env.peek("dead").len(), 1);
}

/// Compares the documentation's tables of requests and results with the OpenAPI description.
fn assert_documented(api: &Value) {
    let [guide, page] = ["docs/guides/dead-letters.md", "docs/reference/admin-api.md"]
        .map(|path| fs::read_to_string(root().join(path)).unwrap());
    let first_column = |page: &str, heading: &str| -> BTreeSet<String> {
        let rows = page.split_once(heading).unwrap().1.lines().skip(2);
        rows.map_while(|row| Some(row.split('`').nth(1)?.to_owned())).collect()
    };
    let results = api["components"]["schemas"]["DeadLetterResult"]["enum"].clone();
    assert_eq!(first_column(&guide, "| result |"), serde_json::from_value(results).unwrap());
    let mut requests = BTreeSet::new();
    for (path, methods) in api["paths"].as_object().unwrap() {
        if ["dead-letters", "jobs", "pause"].iter().any(|part| path.contains(part)) {
            let methods = methods.as_object().unwrap().keys();
            requests.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
        }
    }
    assert_eq!(first_column(&page, "| request |"), requests);
    let promise = api["paths"]["/v1/dead-letters/redrive"]["post"]["description"].as_str();
    assert!(page.contains(promise.unwrap()), "{promise:?}");
    for reference in api.to_string().split("\"$ref\":\"#").skip(1) {
        assert!(api.pointer(reference.split('"').next().unwrap()).is_some(), "{reference:.60}");
    }
}
