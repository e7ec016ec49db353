//! Checks that the TLS libraries of all brokers work together.

use std::io::Read;
use std::net::TcpListener;
use std::time::Duration;

use pumphouse_e2e::script::handler;
use pumphouse_e2e::{TIMEOUT, TestEnv};
use serde_json::json;

pumphouse_e2e::tests! {
    every_client_speaks_tls_in_one_process,
}

/// The program contains two implementations of TLS's cryptography, and a client that doesn't choose
/// one panics. So this test checks that each broker's client gets as far as starting a handshake.
fn every_client_speaks_tls_in_one_process() {
    const HANDSHAKE: u8 = 0x16;
    let mut env = TestEnv::new("");
    let servers = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [sqs, pubsub, rocketmq] =
        servers.each_ref().map(|server| server.local_addr().unwrap().port());
    let credentials = json!({
        "type": "authorized_user", "client_id": "a", "client_secret": "b", "refresh_token": "c",
        "token_uri": format!("https://127.0.0.1:{pubsub}/token"),
    });
    std::fs::write(env.path("google.json"), credentials.to_string()).unwrap();
    let google = env.path("google.json").display().to_string();
    for (name, value) in [
        ("GOOGLE_APPLICATION_CREDENTIALS", google.as_str()),
        ("AWS_ACCESS_KEY_ID", "key"),
        ("AWS_SECRET_ACCESS_KEY", "key"),
    ] {
        env.set_var(name, value);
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
    env.configure(&(handler("2s") + &sections + &subscriptions.concat()));
    let host = env.spawn();
    for server in &servers {
        server.set_nonblocking(true).unwrap();
        let mut first = [0];
        host.wait_until(TIMEOUT, "a client's first byte", || {
            let Ok((mut connection, _)) = server.accept() else { return false };
            connection.set_nonblocking(false).unwrap();
            connection.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
            connection.read_exact(&mut first).is_ok()
        });
        assert_eq!(first, [HANDSHAKE]);
    }
    host.kill();
}
