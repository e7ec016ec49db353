//! Checks who can use the admin API and read the host's files.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use pumphouse_e2e::{TIMEOUT, TestEnv, get, get_with_token, run};
use serde_json::json;

use crate::support::common::work;

pumphouse_e2e::tests! {
    commands_find_the_generated_token_and_send_it_only_to_its_host,
    wrong_tokens_are_logged_without_a_flood,
    a_sender_can_not_forge_an_address_or_a_token_in_the_audit_log,
    a_configured_token_is_checked_and_can_be_replaced,
    files_are_private_in_a_public_state_directory,
    errors_in_the_configuration_quote_no_lines_of_it,
    a_host_is_not_ready_while_its_state_store_fails,
}

fn status_with(env: &TestEnv, token: &str) -> u16 {
    get_with_token(&(env.admin() + "/status"), token).unwrap().status
}

fn commands_find_the_generated_token_and_send_it_only_to_its_host() {
    let mut env = TestEnv::new("");
    let host = env.start();
    let first_token = env.token();
    assert_eq!([status_with(&env, ""), status_with(&env, &first_token)], [401, 200]);

    // A command that has no configuration, only the host's address, finds the token in the user's
    // state folder.
    let by_address = ["status", "--url", &format!("localhost:{}", env.port())];
    let _ = run(env.pumphouse(&by_address).current_dir("/"), "").ok();

    // Without a home folder, a command can find the token only through the configuration.
    assert_eq!(host.stop(), 0);
    env.set_var("XDG_STATE_HOME", "");
    env.set_var("HOME", "/dev/null");
    let _host = env.start();
    assert_eq!(status_with(&env, &first_token), 401);
    let _ = run(&mut env.pumphouse(&["status"]), "").ok();
    let _ = run(&mut env.pumphouse(&by_address), "").ok();
    let refused = run(env.pumphouse(&by_address).current_dir("/"), "");
    assert!(refused.stderr.contains("PUMPHOUSE_TOKEN"), "{refused:#?}");

    // A stranger listens at an address that the command line or a changed configuration names. The
    // command must not send the token there.
    let stranger = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = stranger.local_addr().unwrap().to_string();
    let moved = format!("host.admin.listen = \"{address}\"");
    fs::write(env.path("moved.toml"), moved).unwrap();
    for arguments in [["status", "--url", &address], ["status", "--config", "moved.toml"]] {
        let mut command = env.pumphouse(&arguments);
        let command = std::thread::spawn(move || run(&mut command, ""));
        let lines = BufReader::new(stranger.accept().unwrap().0).lines().map(Result::unwrap);
        let request: String = lines.take_while(|line| !line.is_empty()).collect();
        assert!(request.starts_with("GET") && !request.contains("Bearer"), "{request}");
        assert_eq!(command.join().unwrap().code, 1);
    }
}

fn wrong_tokens_are_logged_without_a_flood() {
    let env = TestEnv::new("");
    let host = env.spawn();
    host.wait_for_line("pumphouse started");
    for _ in 0..100 {
        assert_eq!(status_with(&env, "a-guess"), 401);
    }

    let lines = || host.log.with_message("admin token missing or wrong");
    host.wait_until(TIMEOUT, "all requests in the log", || {
        lines().iter().filter_map(|line| line.number("requests")).sum::<u64>() == 100
    });
    assert!(lines().len() < 10, "{:#?}", lines());
    assert_eq!(lines()[0].field("last_address"), "127.0.0.1");
    assert!(!host.log.text().contains("a-guess"));
}

fn a_sender_can_not_forge_an_address_or_a_token_in_the_audit_log() {
    let env = TestEnv::new("[tenants.acme.handlers.orders]");
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);

    let body = r#"{"value":"eu"}"#;
    let request = format!(
        "PUT /v1/handlers/acme/orders/settings/REGION HTTP/1.1\r\nauthorization: Bearer {}\r\n\
         from: eve from 10.0.0.1 with token acme/ci\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        env.token(),
        body.len()
    );
    let mut stream = TcpStream::connect(("127.0.0.1", env.port())).unwrap();
    stream.write_all(request.as_bytes()).unwrap();

    host.wait_for_line("value set");
    assert_eq!(
        host.log.with_message("value set")[0].field("caller"),
        "eve_from_10.0.0.1_with_token_acme/ci from 127.0.0.1 with token operator"
    );
}

fn a_configured_token_is_checked_and_can_be_replaced() {
    let mut env = TestEnv::with_host("admin.token = { file = \"admin.token\" }", "");
    // Mount the token as Kubernetes does, which updates a secret by writing a new directory and
    // switching a link to it.
    symlink("data/token", env.path("admin.token")).unwrap();
    let mount = |env: &TestEnv, token: &str| {
        fs::create_dir(env.path(token)).unwrap();
        fs::write(env.path(token).join("token"), format!("{token}\n")).unwrap();
        symlink(token, env.path("data.new")).unwrap();
        fs::rename(env.path("data.new"), env.path("data")).unwrap();
    };
    let (first, second) = ("the-first-of-the-tokens", "the-second-of-the-tokens");

    mount(&env, "x");
    let (started, checked) = (env.command("run", &[]), env.command("check", &[]));
    assert!(started.code == 1 && started.stderr.contains("16 to"), "{started:#?}");
    assert_eq!(checked.code, 78, "{checked:#?}");

    mount(&env, first);
    let host = env.start();
    mount(&env, "y");
    host.wait_for_line("admin token not replaced; the earlier one stays valid");
    assert_eq!([status_with(&env, first), status_with(&env, "y")], [200, 401]);

    mount(&env, second);
    host.wait_for_line("admin token replaced");
    assert_eq!([status_with(&env, first), status_with(&env, second)], [401, 200]);
    let _ = env.command("status", &[]).ok();

    env.set_var("PUMPHOUSE_TOKEN", &format!("{second}\r\n"));
    let by_address = ["status", "--url", &env.admin()];
    let _ = run(env.pumphouse(&by_address).current_dir("/"), "").ok();
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect()
}

fn files_are_private_in_a_public_state_directory() {
    let env = TestEnv::new(&work("dead_letter.embedded.queue = \"dead\""));
    let state = env.path("state");
    let make_public =
        |path: &Path| fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    let start = || {
        let mut host = env.spawn_through(&["sh", "-c", "umask 022 && exec \"$@\"", "sh"]);
        host.wait_ready();
        host
    };
    let assert_private = || {
        for path in entries(&state) {
            let mode = fs::metadata(&path).unwrap().permissions().mode();
            assert_eq!(mode & 0o077, 0, "{path:?} has the mode {mode:o}");
        }
    };

    make_public(&state);
    let host = start();
    env.publish("work", &json!({ "do": "reject" }));
    host.wait_until(TIMEOUT, "the index", || {
        get(&(env.admin() + "/v1/dead-letters")).unwrap().json()["entries"][0].is_object()
    });
    let _ = run(&mut env.pumphouse(&["pause", "work"]), "").ok();
    assert_private();

    // Make all files public, as restoring a backup might. The next start must make them private
    // again. Skip the link to the compile cache, which all tests share.
    host.kill();
    entries(&state).iter().filter(|path| !path.is_symlink()).for_each(|path| make_public(path));
    let _host = start();
    assert_private();
}

fn errors_in_the_configuration_quote_no_lines_of_it() {
    let env = TestEnv::new("");
    let host = env.start();
    let unknown_keys: String = (0..300).map(|n| format!("key_{n} = 1\n")).collect();
    env.configure(&format!(
        "[tenants.a.handlers.b]\ngrants.settings.password = \"hunter2\"\n{unknown_keys}"
    ));
    let line = host.wait_for_line("configuration rejected");
    assert!(line.field("problem").contains("key_0") && line.text.len() < 16_000, "{line:?}");

    let readiness = get_with_token(&(env.admin() + "/readyz"), "").unwrap();
    assert_eq!((readiness.status, readiness.json()), (200, json!({ "status": "ready" })));
    for command in [&["status"][..], &["pause", "work"], &["dead-letters"]] {
        let output = run(&mut env.pumphouse(command), "");
        assert!(output.code == 78 && output.stderr.contains("--url ADDRESS"), "{output:#?}");
    }
    let status = run(&mut env.pumphouse(&["status", "--url", &env.admin()]), "").ok().stdout;
    for text in [status, host.log.text(), env.command("run", &[]).stderr] {
        assert!(text.contains("key_0") && !text.contains("hunter2"), "{text}");
    }
}

fn a_host_is_not_ready_while_its_state_store_fails() {
    let env = TestEnv::new("");
    fs::write(env.path("state/state.db"), "not a database".repeat(1_000)).unwrap();
    let host = env.start();
    host.wait_until(TIMEOUT, "the failed check", || host.readiness() == 503);

    fs::remove_file(env.path("state/state.db")).unwrap();
    host.wait_until(TIMEOUT, "the recovery", || host.readiness() == 200);
}
