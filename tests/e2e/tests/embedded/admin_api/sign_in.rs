//! Tests `pumphouse ui`. It prints a link with a one-time code, which the web UI exchanges for a
//! token.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::SystemTime;

use pumphouse_e2e::{TIMEOUT, TestEnv, binary, get_with_token, run, sign_in, wait_until};
use serde_json::json;

use crate::support::common::work;
use crate::tenants::tokens::create_token;

pumphouse_e2e::tests! {
    a_link_signs_in_once_with_the_token_of_the_command,
    the_link_of_a_revoked_token_is_useless,
    the_browser_gets_a_private_file_instead_of_the_link,
}

fn create_link(env: &TestEnv, token: &str) -> String {
    run(env.pumphouse(&["ui"]).env("PUMPHOUSE_TOKEN", token), "").ok().stdout.trim().to_owned()
}

fn a_link_signs_in_once_with_the_token_of_the_command() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let tenant_token = create_token(&env, "acme/laptop", "read");

    for (token, caller) in [
        (env.token(), json!({ "name": "operator", "tenant": null, "role": "operate" })),
        (tenant_token, json!({ "name": "acme/laptop", "tenant": "acme", "role": "read" })),
    ] {
        let link = create_link(&env, &token);
        assert_eq!(sign_in(&link).json(), json!({ "token": token }));
        assert_eq!(sign_in(&link).status, 401);
        assert_eq!(get_with_token(&(env.admin() + "/v1/caller"), &token).unwrap().json(), caller);

        let name = caller["name"].as_str().unwrap();
        let is_logged = || {
            let lines = host.log.with_message("signed in");
            lines.iter().any(|line| line.field("caller").ends_with(name))
        };
        host.wait_until(TIMEOUT, "the audit log", is_logged);

        let (log, code) = (host.log.text(), link.rsplit('=').next().unwrap());
        assert!(!log.contains(code) && !log.contains(&token) && !link.contains(&token));
    }
}

fn the_link_of_a_revoked_token_is_useless() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    let token = create_token(&env, "acme/laptop", "read");
    let link = create_link(&env, &token);

    let _ = run(&mut env.pumphouse(&["tokens", "revoke", "acme/laptop"]), "").ok();
    host.wait_until(TIMEOUT, "the revocation", || {
        get_with_token(&(env.admin() + "/v1/caller"), &token).unwrap().status == 401
    });
    assert_eq!(sign_in(&link).status, 401);
}

fn the_browser_gets_a_private_file_instead_of_the_link() {
    let env = TestEnv::new(&work(""));
    let _host = env.start();
    fs::write(env.path("browser"), "#!/bin/sh\necho \"$@\" > new && mv new arguments").unwrap();
    fs::set_permissions(env.path("browser"), Permissions::from_mode(0o700)).unwrap();

    let (link, first) = open_in_browser(&env);
    assert_eq!(fs::metadata(&first).unwrap().permissions().mode() & 0o077, 0);
    assert!(fs::read_to_string(&first).unwrap().contains(&format!("content=\"0;url={link}\"")));
    assert!(!first.to_str().unwrap().contains(link.rsplit('=').next().unwrap()));

    let (_, second) = open_in_browser(&env);
    let unrelated = env.path("browser");
    for path in [&first, &unrelated] {
        File::open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
    open_in_browser(&env);
    assert!(!first.exists() && second.exists() && unrelated.exists());
}

/// Runs `pumphouse ui` in a terminal. Returns the printed link, and the browser's arguments.
fn open_in_browser(env: &TestEnv) -> (String, PathBuf) {
    let mut terminal = Command::new("script");
    if cfg!(target_os = "macos") {
        terminal.args(["-q", "/dev/null"]).arg(binary()).arg("ui");
    } else {
        terminal.args(["-qec", "\"$PROGRAM\" ui", "/dev/null"]).env("PROGRAM", binary());
    }
    terminal.current_dir(env.path("")).env("TMPDIR", env.path(""));
    terminal.env("PUMPHOUSE_URL", env.admin()).env("PUMPHOUSE_TOKEN", env.token());

    let output = run(terminal.env("BROWSER", env.path("browser")), "").ok().stdout;
    let link = output[output.find("http://").unwrap()..].lines().next().unwrap().to_owned();

    wait_until(TIMEOUT, "the browser", || env.path("arguments").exists());
    let arguments = fs::read_to_string(env.path("arguments")).unwrap();
    fs::remove_file(env.path("arguments")).unwrap();
    (link, arguments.trim().into())
}
