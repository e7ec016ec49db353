use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::Outgoing;
use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{Kind, Provision, ProvisionError, Rocketmq, Tls};
use pumphouse_test_brokers::{Certificate, RocketMq, Setup};

use super::common::*;

async fn connect_over_tls(server: &RocketMq, tls: Tls) -> Rocketmq {
    let mut settings = settings(&server.namesrv());
    settings.timeouts.admin = Duration::from_secs(10);
    settings.tls = Some(tls);
    Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection")
}

fn is_connect_timeout(error: &ProvisionError) -> bool {
    error.is_retryable() && error.to_string().contains("transport.connection.timeout")
}

/// Creates a topic over TLS and publishes to it.
async fn publish_over_tls(server: &RocketMq, tls: Tls) -> Result<String, ProvisionError> {
    let rocketmq = connect_over_tls(server, tls).await;
    let until = Instant::now() + Duration::from_secs(60);
    let sink = loop {
        match rocketmq.sink(destination("secret", Kind::Normal, Provision::Create)).await {
            // The client allows 3 s for a handshake. A new JVM on a busy machine can need more for
            // its first one, and a host would try again too.
            Err(error) if is_connect_timeout(&error) && Instant::now() < until => {}
            result => break result,
        }
    };
    let message = Outgoing { body: "body".into(), ..Outgoing::default() };
    let result = match sink {
        Ok(sink) => Ok(sink.publish(message).await.expect("published")),
        Err(error) => Err(error),
    };
    rocketmq.close().await;
    result
}

async fn assert_replaced_files_are_used(server: &RocketMq, old: &Certificate, new: &Certificate) {
    let tls = Tls {
        ca_file: Some(old.certificate.clone()),
        cert_file: Some(old.certificate.clone()),
        key_file: Some(old.key.clone()),
    };
    let rocketmq = connect_over_tls(server, tls).await;
    let open = || rocketmq.sink(destination("secret", Kind::Normal, Provision::Validate));
    assert!(open().await.is_err());

    std::fs::copy(&new.certificate, &old.certificate).expect("replaced");
    std::fs::copy(&new.key, &old.key).expect("replaced");
    let until = Instant::now() + Duration::from_secs(60);
    while let Err(error) = open().await {
        assert!(Instant::now() < until, "{error}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    rocketmq.close().await;
}

/// The client and the servers check each other's certificates. If the client's certificate files
/// are replaced, it uses the new ones without a restart.
#[tokio::test]
async fn mutual_tls_verifies_both_sides() {
    let folder = tempfile::tempdir().expect("a folder");
    let created = |name| Certificate::make(folder.path(), name).expect("a certificate");
    let (server_certificate, other) = (created("theirs"), created("other"));
    let server = start_server(Setup::default().mutual_tls(&server_certificate)).await;
    let known = Tls {
        ca_file: Some(server_certificate.certificate.clone()),
        cert_file: Some(server_certificate.certificate.clone()),
        key_file: Some(server_certificate.key.clone()),
    };
    publish_over_tls(&server, known.clone()).await.expect("trusted both ways");
    assert_replaced_files_are_used(&server, &created("old"), &server_certificate).await;
    let distrusting = Tls { ca_file: Some(other.certificate.clone()), ..known.clone() };
    let system = Tls { ca_file: None, ..known.clone() };
    for tls in [distrusting, system] {
        let error = publish_over_tls(&server, tls).await.expect_err("not trusted");
        assert!(error.to_string().contains("invalid peer certificate"), "{error}");
        assert!(error.is_retryable(), "{error}");
    }
    let unauthorized =
        Tls { cert_file: Some(other.certificate), key_file: Some(other.key), ..known.clone() };
    let without_certificate = Tls { cert_file: None, key_file: None, ..known };
    for tls in [unauthorized, without_certificate] {
        let error = publish_over_tls(&server, tls).await.expect_err("client not trusted");
        assert!(matches!(error, ProvisionError::Unavailable { .. }), "{error}");
    }
}
