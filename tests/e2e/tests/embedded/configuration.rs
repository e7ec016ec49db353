//! Checks which configurations the host rejects, and what `check` prints.

use std::io::Read;
use std::net::TcpListener;
use std::time::Duration;

use pumphouse_e2e::{LONG, Ran, Scene};
use serde_json::{Value, json};

use crate::common::{WORK, work};

pumphouse_e2e::tests! {
    a_loop_of_destinations_ends_the_start,
    unknown_keys_end_the_start_at_their_line,
    check_says_what_is_in_force_and_what_is_unwise,
    every_client_speaks_tls_in_one_process,
}

fn subscription(name: &str, queue: &str, dead: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource = {{ embedded.queue = \"{queue}\" }}\nhandler = \"acme/work\"\ndead_letter = {{ embedded.queue = \"{dead}\" }}\n"
    )
}

/// Checks that `check` and `run` reject the configuration. Returns the output of `run`.
fn refused(scene: &Scene, text: &str) -> Ran {
    scene.configure(text);
    let check = scene.command("check", &[]);
    assert_eq!(check.code, 78, "{check:#?}");
    let run = scene.command("run", &[]);
    assert_eq!(run.code, 78, "{run:#?}");
    // The host creates this file when it starts.
    assert!(!scene.path("state/host.lock").exists());
    run
}

fn a_loop_of_destinations_ends_the_start() {
    let scene = Scene::new(&work(""));
    let own = subscription("self", "a", "a");
    let two = subscription("first", "a", "b") + &subscription("second", "b", "a");
    let three = subscription("first", "a", "b")
        + &subscription("second", "b", "c")
        + &subscription("third", "c", "a");
    // The same loop with other TOML syntax and with `invalid_message` instead of `dead_letter`.
    let spelled = subscription("first", "a", "b")
        + "[subscriptions.second]\nhandler = \"acme/work\"\nsource.embedded.queue = \"b\"\n[subscriptions.second.invalid_message.embedded]\nqueue = 'a'\n";
    for (text, names) in [
        (own, &["self"][..]),
        (two, &["first", "second"]),
        (three, &["first", "second", "third"]),
        (spelled, &["first", "second"]),
    ] {
        let ran = refused(&scene, &(WORK.to_owned() + &text));
        assert!(ran.stderr.contains("F-5"), "{ran:#?}");
        for name in names {
            assert!(ran.stderr.contains(name), "{name} in {ran:#?}");
        }
    }
}

/// The error names the file, the line and the key, and suggests a similar key if there is one.
fn unknown_keys_end_the_start_at_their_line() {
    let scene = Scene::new(&work(""));
    let rest = "max_deliveries = 3\n";
    for (mistake, key, hint) in [
        ("[tennants.acme]\n", "tennants", "did you mean `tenants`?"),
        (
            "[subscriptions.work]\nmax_delivery = 3\n",
            "subscriptions.work.max_delivery",
            "did you mean `max_deliveries`?",
        ),
        (
            "[tenants.acme.handlers.other]\ngrants.loging = true\n",
            "tenants.acme.handlers.other.grants.loging",
            "did you mean `logging`?",
        ),
        ("[[subscriptions]]\n", "subscriptions", ""),
        (
            "[subscriptions.work]\nsource.embedded.topic = \"t\"\n",
            "subscriptions.work.source.embedded.topic",
            "",
        ),
        (
            "[subscriptions.work]\nmax_deliveries = 1\nmax_deliveries = 2\n",
            "subscriptions.work.max_deliveries",
            "",
        ),
    ] {
        let text = format!(
            "{WORK}\n{mistake}{}",
            if mistake.contains("[subscriptions.work]") { "" } else { rest }
        );
        let ran = refused(&scene, &text);
        let line = 1 + scene
            .text(&text)
            .lines()
            .position(|line| line == mistake.lines().last().unwrap())
            .unwrap();
        let place = format!("pumphouse.toml:{line}:");
        assert!(ran.stderr.contains(&place), "{place} in {ran:#?}");
        assert!(ran.stderr.contains(key), "{key} in {ran:#?}");
        assert!(ran.stderr.contains(hint), "{hint} in {ran:#?}");
    }
}

/// S-1, F-4, F-5, F-6: `check` prints warnings but still succeeds.
fn check_says_what_is_in_force_and_what_is_unwise() {
    let text = work("max_deliveries = 3\nretry = { backoff = \"0s\" }\nordering = \"key\"");
    let scene = Scene::new(&(text + &subscription("endless", "e", "e-dead")));
    let said = scene.command("check", &[]).ok().stdout;
    for part in ["F-4", "F-5", "F-6", "endless: embedded e → acme/work", "0 errors, 3 warnings"] {
        assert!(said.contains(part), "{part} in {said}");
    }
    let all = scene.command("check", &["--verbose"]).ok().stdout;
    assert!(all.contains("at least once") && !said.contains("at least once"), "{all}");
    let json: Value =
        serde_json::from_str(&scene.command("check", &["--json"]).ok().stdout).unwrap();
    assert_eq!(json["findings"].as_array().unwrap().len(), 3, "{json:#}");
    let subscriptions = json["subscriptions"].as_array().unwrap();
    let work = subscriptions.iter().find(|one| one["subscription"] == "work").unwrap();
    // The deadline of 2 s and a margin.
    assert_eq!(work["lease"], "12s", "{work:#}");
    // `check` doesn't start the host.
    assert!(!scene.path("state/host.lock").exists());
}

/// The program contains two implementations of TLS's cryptography, and a client that doesn't choose one panics. Each
/// client starts a handshake with its server here.
fn every_client_speaks_tls_in_one_process() {
    const HANDSHAKE: u8 = 0x16;
    let mut scene = Scene::new("");
    let servers = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [sqs, pubsub, rocketmq] =
        servers.each_ref().map(|server| server.local_addr().unwrap().port());
    let credentials = json!({
        "type": "authorized_user", "client_id": "a", "client_secret": "b", "refresh_token": "c",
        "token_uri": format!("https://127.0.0.1:{pubsub}/token"),
    });
    std::fs::write(scene.path("google.json"), credentials.to_string()).unwrap();
    let google = scene.path("google.json").display().to_string();
    for (name, value) in [
        ("GOOGLE_APPLICATION_CREDENTIALS", google.as_str()),
        ("AWS_ACCESS_KEY_ID", "key"),
        ("AWS_SECRET_ACCESS_KEY", "key"),
    ] {
        scene.set(name, value);
    }
    let sections = format!(
        "[sqs]\nregion = \"eu-west-1\"\nendpoint = \"https://127.0.0.1:{sqs}\"\n\
         [pubsub]\nproject = \"demo\"\nendpoint = \"https://127.0.0.1:{pubsub}\"\n\
         [rocketmq]\nname_servers = [\"127.0.0.1:{rocketmq}\"]\ntls = {{}}\n"
    );
    let subscriptions = [
        ("a", "sqs.queue = \"orders\""),
        ("b", "pubsub = { subscription = \"orders\", topic = \"orders\" }"),
        ("c", "rocketmq = { topic = \"orders\", group = \"orders\" }"),
    ]
    .map(|(name, source)| {
        format!("[subscriptions.{name}]\nsource = {{ {source} }}\nhandler = \"acme/work\"\n")
    });
    scene.configure(&format!("{WORK}\n{sections}{}", subscriptions.concat()));
    let host = scene.spawn();
    for server in &servers {
        server.set_nonblocking(true).unwrap();
        let mut first = [0];
        host.until(LONG, "a client's first byte", || {
            let Ok((mut connection, _)) = server.accept() else { return false };
            connection.set_nonblocking(false).unwrap();
            connection.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
            connection.read_exact(&mut first).is_ok()
        });
        assert_eq!(first, [HANDSHAKE]);
    }
    host.kill();
}
