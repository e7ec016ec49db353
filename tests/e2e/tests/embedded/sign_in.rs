//! `pumphouse ui`, and the codes in its links.

use pumphouse_e2e::{TIMEOUT, TestEnv, get_with_token, run, sign_in};
use serde_json::json;

use crate::common::work;
use crate::tokens::create_token;

pumphouse_e2e::tests! {
    a_link_signs_in_once_with_the_token_of_the_command,
    the_link_of_a_revoked_token_is_useless,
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
