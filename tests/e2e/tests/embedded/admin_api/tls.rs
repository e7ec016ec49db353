//! Tests the admin API with TLS, and the separate listener for metrics.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use pumphouse_e2e::{Output, Port, TIMEOUT, TestEnv, get_with_token, run};
use rustix::net::{AddressFamily, SocketType, bind, connect, socket};

use crate::support::common::work;

pumphouse_e2e::tests! {
    commands_verify_the_certificate_and_it_can_be_renewed,
    on_linux_only_the_same_machine_may_use_plain_http,
    a_key_of_another_certificate_prevents_the_start,
    the_metrics_listener_needs_no_token_and_has_nothing_else,
}

pub(crate) const TLS: &str = r#"admin.tls = { cert_file = "cert.pem", key_file = "key.pem" }"#;

/// Writes `cert.pem` and `key.pem`.
pub(crate) fn write_certificate(env: &TestEnv) {
    let generated = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(env.path("cert.pem"), generated.cert.pem()).unwrap();
    fs::write(env.path("key.pem"), generated.signing_key.serialize_pem()).unwrap();
}

fn with_tls() -> TestEnv {
    let env = TestEnv::with_host(TLS, &work(""));
    write_certificate(&env);
    env
}

/// Runs `status` without a configuration file, and trusts only the certificate in `trusted`.
fn remote_status(env: &TestEnv, trusted: &str) -> Output {
    let mut command = env.pumphouse(&["status"]);
    command.current_dir("/").env("SSL_CERT_FILE", env.path(trusted)).env_remove("SSL_CERT_DIR");
    command.env("PUMPHOUSE_URL", format!("https://localhost:{}", env.port()));
    run(command.env("PUMPHOUSE_TOKEN", env.token()), "")
}

fn commands_verify_the_certificate_and_it_can_be_renewed() {
    let env = with_tls();
    let host = env.start();
    assert!(remote_status(&env, "cert.pem").ok().stdout.contains("acme/work"));

    fs::rename(env.path("cert.pem"), env.path("old.pem")).unwrap();
    host.wait_for_line("admin certificate not replaced; the earlier one stays");
    let _ = remote_status(&env, "old.pem").ok();

    write_certificate(&env);
    host.wait_for_line("admin certificate replaced");
    let _ = remote_status(&env, "cert.pem").ok();
    let refused = remote_status(&env, "old.pem");
    assert!(refused.code == 1 && refused.stderr.contains("SSL_CERT_FILE"), "{refused:#?}");
}

fn on_linux_only_the_same_machine_may_use_plain_http() {
    let env = with_tls();
    let _host = env.start();
    let _ = env.command("status", &[]).ok();

    // Connect from 127.0.0.2 to 127.0.0.1. The two addresses differ, so the host treats the client
    // as another machine.
    let client = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    bind(&client, &SocketAddr::from(([127, 0, 0, 2], 0))).unwrap();
    connect(&client, &SocketAddr::from(([127, 0, 0, 1], env.port()))).unwrap();
    let mut stream = TcpStream::from(client);
    stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();

    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    assert!(answer.starts_with("HTTP/1.1 400") && answer.contains("https://"), "{answer}");
}

fn a_key_of_another_certificate_prevents_the_start() {
    let env = with_tls();
    let old_key = fs::read(env.path("key.pem")).unwrap();
    write_certificate(&env);
    fs::write(env.path("key.pem"), old_key).unwrap();

    let mut host = env.spawn();
    assert_eq!(host.wait_exit(TIMEOUT), 1);
    assert!(host.log.text().contains("key.pem isn't a usable key"), "{}", host.log.text());
}

fn the_metrics_listener_needs_no_token_and_has_nothing_else() {
    let port = Port::reserve();
    let address = format!("127.0.0.1:{}", port.number);
    let env = TestEnv::with_host(&format!("admin.metrics_listen = \"{address}\""), &work(""));
    let _host = env.start();

    let get = |path: &str, token: &str| get_with_token(&format!("http://{address}{path}"), token);
    assert!(get("/metrics", "").unwrap().text.contains("acme/work"));
    assert_eq!(["/healthz", "/readyz"].map(|path| get(path, "").unwrap().status), [200, 200]);
    assert_eq!(["/status", "/"].map(|path| get(path, &env.token()).unwrap().status), [404, 404]);
}
