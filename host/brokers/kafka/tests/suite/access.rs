//! Passwords, tokens, certificates and permissions.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use pumphouse_contract::ports::ReceiveError;
use pumphouse_test_brokers::{Certificate, unique};
use pumphouse_test_support::{ack, body, eventually_some, outgoing};
use serde_json::json;
use tempfile::NamedTempFile;
use tokio::time::sleep;

use crate::common::{Host, PROTOCOLS, Setup, assert_says, depth, next, server, wait_for_error};

/// Makes the setup sign in with SASL, and writes `secret` to a file, which it also returns. `keys`
/// are the keys of the table `sasl`, in which `FILE` stands for that file.
pub(crate) async fn sign_in(setup: Setup, keys: &str, secret: &str) -> (Setup, NamedTempFile) {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, secret).unwrap();
    let section = format!(
        "sasl = {{ {} }}",
        keys.replace("FILE", &format!("{{ file = {:?} }}", file.path()))
    );
    (Setup { section, addresses: vec![server().await.sasl_address()], ..setup }, file)
}

pub(crate) const ALICE: &str = "mechanism = 'PLAIN', username = 'alice', password = FILE";

/// Publishes, receives, asks for the depth and reads a dead letter, so that each kind of client
/// signs in.
async fn assert_works(host: &Host) {
    let (source, sink) = (host.source().await, host.sink().await);
    sink.publish(outgoing("a")).await.unwrap();
    ack(&*source, &next(&*source).await).await;
    assert_eq!(depth(&*sink).await, 0);

    host.dead_letter_sink().await.unwrap().publish(outgoing("b")).await.unwrap();
    let reader = host.dead_letter_reader().await;
    ack(&*reader, &next(&*reader).await).await;
}

#[tokio::test]
async fn scram_signs_in() {
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let user = unique("user");
        server()
            .await
            .run(json!({ "do": "user", "name": user, "mechanism": mechanism }))
            .await
            .unwrap();
        let keys = format!("mechanism = '{mechanism}', username = '{user}', password = FILE");
        let (setup, _file) = sign_in(Setup::new(server().await), &keys, "secret").await;
        assert_works(&setup.connect().await).await;
    }
}

#[tokio::test]
async fn a_wrong_password_is_reported_until_its_file_is_corrected() {
    let (setup, file) = sign_in(Setup::with_partitions(1).await, ALICE, "outdated").await;
    let validating = setup.connect().await;
    let host = Setup { provision: "assume", ..setup }.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);

    let cause = "Invalid username or password";
    let (opened, received, published) = tokio::join!(
        validating.try_source(),
        wait_for_error(&*source, cause),
        sink.publish(outgoing("a"))
    );
    assert!(matches!(received, ReceiveError::Denied(..)));
    for error in [opened.err().unwrap().message, published.unwrap_err().to_string()] {
        assert!(error.contains(cause) && !error.contains("outdated"), "{error}");
    }

    fs::write(&file, "secret").unwrap();
    sink.publish(outgoing("b")).await.unwrap();
    assert_eq!(body(&next(&*source).await), "b");
}

fn token(lifetime: Duration) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let claims = json!({ "sub": "alice", "iat": now.as_secs(), "exp": (now + lifetime).as_secs() });
    let [header, claims] =
        [json!({ "alg": "none" }), claims].map(|it| BASE64_URL_SAFE_NO_PAD.encode(it.to_string()));
    format!("{header}.{claims}.")
}

/// The server makes each connection sign in again every few seconds.
#[tokio::test]
async fn a_token_is_read_again_before_it_expires() {
    let keys = "mechanism = 'OAUTHBEARER', token = FILE";
    let (setup, file) =
        sign_in(Setup::with_partitions(1).await, keys, &token(Duration::from_hours(1))).await;
    assert_works(&setup.connect().await).await;

    let lifetime = Duration::from_secs(15);
    fs::write(&file, token(lifetime)).unwrap();
    let expired = sleep(lifetime + Duration::from_secs(1));
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    sink.publish(outgoing("long")).await.unwrap();
    let call = next(&*source).await;
    fs::write(&file, token(Duration::from_hours(1))).unwrap();

    expired.await;
    sink.publish(outgoing("later")).await.unwrap();
    ack(&*source, &call).await;
}

#[tokio::test]
async fn a_token_with_an_invalid_character_is_not_quoted() {
    let setup = Setup { provision: "assume", ..Setup::with_partitions(1).await };
    let keys = "mechanism = 'OAUTHBEARER', token = FILE";
    let (setup, _file) = sign_in(setup, keys, "ö-hunter2").await;

    let error = wait_for_error(&*setup.source().await, "printable ASCII").await.to_string();
    assert!(!error.contains("hunter2"), "{error}");
}

#[tokio::test]
async fn d_1_other_readers_are_unknown_if_groups_are_hidden() {
    let (setup, _file) = sign_in(Setup::with_partitions(1).await, ALICE, "secret").await;
    let deny = json!({ "do": "deny", "type": "GROUP", "name": "any-other-group", "operation": "DESCRIBE" });
    server().await.run(deny).await.unwrap();

    let host = setup.connect().await;
    eventually_some("a refusal", async || {
        let error = host.connection.other_reader(&host.subscription.source).await.err()?;
        error.to_string().contains("group authorization failed").then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_missing_permission_is_reported_until_it_is_granted() {
    let test = async |protocol, kind: &str, text: &str| {
        let setup = Setup { protocol, ..Setup::with_partitions(1).await };
        let (setup, _file) = sign_in(setup, ALICE, "secret").await;
        let mut deny =
            json!({ "do": "deny", "type": kind, "name": setup.topic, "operation": "READ" });
        server().await.run(deny.clone()).await.unwrap();
        let source = setup.source().await;
        assert!(matches!(wait_for_error(&*source, text).await, ReceiveError::Denied(..)));

        deny.as_object_mut().unwrap().remove("operation");
        server().await.run(deny).await.unwrap();
        setup.send(&[("", "a")]).await;
        assert_eq!(body(&next(&*source).await), "a");
    };
    let both = async |it| {
        tokio::join!(
            test(it, "TOPIC", "opic authorization failed"),
            test(it, "GROUP", "roup authorization failed")
        )
    };
    tokio::join!(both(PROTOCOLS[0]), both(PROTOCOLS[1]));
}

#[tokio::test]
async fn a_topic_that_may_not_be_written_stops_no_other() {
    let (setup, _file) = sign_in(Setup::with_partitions(1).await, ALICE, "secret").await;
    let host = setup.connect().await;
    let events = host.event_sink().await.unwrap();
    let deny =
        json!({ "do": "deny", "type": "TOPIC", "name": events.name(), "operation": "WRITE" });
    server().await.run(deny).await.unwrap();

    let error =
        eventually_some("a refusal", async || events.publish(outgoing("a")).await.err()).await;
    assert_says(&error, "topic authorization failed");
    host.sink().await.publish(outgoing("b")).await.unwrap();
}

#[tokio::test]
async fn tls_checks_the_server_and_signs_in_with_the_certificate() {
    let server = server().await;
    let folder = tempfile::tempdir().unwrap();
    let stranger = Certificate::make(folder.path(), "stranger").unwrap().certificate;

    let file = |name| server.certificates().join(name);
    let client =
        format!("cert_file = {:?}, key_file = {:?}", file("client.pem"), file("client.key"));
    let trusting = format!("ca_file = {:?}", file("ca.pem"));
    let setup =
        |section| Setup { section, addresses: vec![server.tls_address()], ..Setup::new(server) };
    assert_works(&setup(format!("tls = {{ {trusting}, {client} }}")).connect().await).await;

    let assert_fails = async |section, text: &str| {
        let host = setup(section).connect().await;
        let error = host.connection.open_source(&host.subscription.source).await.err().unwrap();
        assert_says(&error, text);
    };
    tokio::join!(
        assert_fails(
            format!("tls = {{ ca_file = {stranger:?}, {client} }}"),
            "certificate verify failed"
        ),
        assert_fails(format!("tls = {{ {trusting} }}"), "certificate"),
        assert_fails(String::new(), "may require TLS"),
    );

    let not_a_key = format!("tls = {{ cert_file = {stranger:?}, key_file = {stranger:?} }}");
    assert_says(&setup(not_a_key).try_connect().await.err().unwrap(), "ssl.key.pem");
}
