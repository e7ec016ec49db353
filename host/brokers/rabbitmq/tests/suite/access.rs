//! Passwords, permissions and TLS.

use pumphouse_contract::ports::ReceiveError;
use pumphouse_test_brokers::{Certificate, RabbitMq, unique};
use pumphouse_test_support::{body, outgoing};
use serde_json::json;

use crate::common::{CLASSIC, Setup, assert_says, next, poll, server};
use crate::policies::read_policies;

/// Adds a user with all permissions and the password `secret`.
async fn add_user(server: &RabbitMq, user: &str) {
    let add = format!("rabbit_auth_backend_internal:add_user(<<{user:?}>>, <<\"secret\">>, <<>>)");
    server.eval(&format!("ok = {add}")).await.unwrap();
    permit(server, user, [".*"; 3]).await;
}

/// Sets a user's three permissions. Each is a pattern for the names that it applies to.
pub(crate) async fn permit(server: &RabbitMq, user: &str, [configure, write, read]: [&str; 3]) {
    let arguments = [user, "/", configure, write, read, "test"].map(|text| format!("<<{text:?}>>"));
    let set =
        format!("ok = rabbit_auth_backend_internal:set_permissions({})", arguments.join(", "));
    server.eval(&set).await.unwrap();
}

/// Adds a new user, and makes `setup` sign in as that user. Returns the user's name and the file
/// with its password.
pub(crate) async fn sign_in(
    server: &RabbitMq,
    setup: &mut Setup,
) -> (String, tempfile::NamedTempFile) {
    let (user, file) = (unique("user"), tempfile::NamedTempFile::new().unwrap());
    add_user(server, &user).await;
    std::fs::write(&file, "secret\n").unwrap();
    setup.section = format!("username = '{user}'\npassword.file = {:?}", file.path());
    (user, file)
}

#[tokio::test]
async fn a_wrong_password_is_reported_until_its_file_is_corrected() {
    let server = server().await;
    let mut setup = Setup::new(&server, "");
    let (user, file) = sign_in(&server, &mut setup).await;
    std::fs::write(&file, "outdated").unwrap();
    let host = setup.connect().await;

    let error = host.source_error().await;
    assert_says(&error, &format!("is denied: the server refused the password of {user}"));
    assert!(!error.message.contains("outdated"));

    std::fs::write(&file, "secret").unwrap();
    host.source().await;
}

#[tokio::test]
async fn a_missing_permission_hits_only_the_source_or_sink_that_needs_it() {
    let server = server().await;
    let mut setup = Setup::new(&server, CLASSIC);
    let (user, _file) = sign_in(&server, &mut setup).await;
    let host = setup.connect().await;

    permit(&server, &user, ["", ".*", ".*"]).await;
    assert_says(&host.source_error().await, "creating it is denied: configure access to queue");
    permit(&server, &user, [".*", "", ".*"]).await;
    let source = host.source().await;
    assert_says(&poll(&*source, 1).await.unwrap_err(), "write access to exchange 'amq.default'");
    permit(&server, &user, [".*", ".*", ""]).await;
    assert!(matches!(poll(&*source, 1).await, Err(ReceiveError::Denied(..))));

    permit(&server, &user, ["", "amq.default", &setup.queue]).await;
    host.send(&["a"]).await;
    let delivery = next(&*source).await;
    assert_says(&host.event_sink().await.err().unwrap(), "write access to exchange");
    pumphouse_test_support::ack(&*source, &delivery).await;
}

#[tokio::test]
async fn permissions_that_only_an_incident_needs_are_checked_at_the_start() {
    let server = server().await;
    let mut setup = Setup::with_default_limit(&server, "max_deliveries = 3").await;
    let (user, _file) = sign_in(&server, &mut setup).await;
    let host = setup.connect().await;

    permit(&server, &user, [".*", "", ".*"]).await;
    assert_says(&host.source_warnings().await, "write access to exchange");
    assert_says(&poll(&*host.source().await, 1).await.unwrap_err(), "connecting to republish");
    permit(&server, &user, [".*", ".*", ".*"]).await;
    host.dead_letter_sink().await.unwrap();
    permit(&server, &user, [".*", ".*", ""]).await;
    assert_says(&host.dead_letter_warnings().await, "read access to queue");
}

#[tokio::test]
async fn a_virtual_host_has_its_own_queues() {
    let server = server().await;
    let setup = Setup::new(&server, "");
    setup.connect().await.source().await;

    let section = "virtual_host = 'other'".to_owned();
    let host = Setup { section, provision: "validate", ..setup }.connect().await;
    assert_says(&host.source_error().await, "check that virtual host other exists");

    let add = r#"ok = rabbit_vhost:add(<<"other">>, <<>>), rabbit_auth_backend_internal:set_permissions(
        <<"guest">>, <<"other">>, <<".*">>, <<".*">>, <<".*">>, <<>>)"#;
    server.eval(add).await.unwrap();
    assert_says(&host.source_error().await, "does not exist: create it");
}

#[tokio::test]
async fn tls_checks_the_server_and_signs_in_with_the_certificate() {
    let server = server().await;
    add_user(&server, RabbitMq::CERTIFICATE_USER).await;
    let folder = tempfile::tempdir().unwrap();
    let stranger = Certificate::make(folder.path(), "stranger").unwrap().certificate;

    let file = |name| server.certificates().join(name);
    let client =
        format!("cert_file = {:?}, key_file = {:?}", file("client.pem"), file("client.key"));
    let trusting = format!("ca_file = {:?}", file("ca.pem"));
    let connect = async |section: String| {
        let addresses = vec![server.tls_address()];
        Setup { section, addresses, ..Setup::new(&server, "") }.connect().await
    };

    let host = connect(format!("tls = {{ {trusting}, {client} }}")).await;
    let source = host.source().await;
    let large = "x".repeat(1 << 20);
    host.sink().await.publish(outgoing(&large)).await.unwrap();
    assert!(body(&next(&*source).await) == large);

    for (section, text) in [
        (format!("tls = {{ ca_file = {stranger:?}, {client} }}"), "invalid peer certificate"),
        (format!("tls = {{ {trusting} }}"), "CertificateRequired"),
        (String::new(), "needs `tls`"),
    ] {
        assert_says(&connect(section).await.source_error().await, text);
    }
}

#[tokio::test]
async fn tls_also_applies_to_the_management_api() {
    let server = server().await;
    let mut setup = Setup { addresses: vec![server.tls_address()], ..Setup::new(&server, "") };
    let _password = read_policies(&server, &mut setup).await;
    for (key, name) in [("ca", "ca.pem"), ("cert", "client.pem"), ("key", "client.key")] {
        setup.section += &format!("\ntls.{key}_file = {:?}", server.certificates().join(name));
    }
    server.set_policy(&setup.queue, &json!({ "delivery-limit": 5 })).await.unwrap();
    assert_says(&setup.connect().await.source_error().await, "can't read the policy");

    let (plain, tls) = (server.management_port().unwrap(), server.management_tls_port());
    setup.section = setup.section.replace(&format!("= {plain}"), &format!("= {tls}"));
    assert_says(&setup.connect().await.source_error().await, "after 6 deliveries");
}
