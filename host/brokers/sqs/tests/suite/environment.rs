//! Tests that the host finds its region, endpoint and credentials where AWS's tools do.
//!
//! A process can't safely change its own environment, so each test runs itself again in a child
//! process.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Credentials, Provision, SinkSpec, SourceSpec, Sqs, SqsError, SqsSettings};
use pumphouse_test_brokers::Certificate;
use pumphouse_test_brokers::sqs::SqsProxy;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;

use crate::common::{LEASE, ack, outgoing, receive_one, settings, unique};
use crate::fixture;

/// Set only in child processes, to the name of the queue.
pub(crate) const CHILD: &str = "PUMPHOUSE_TEST_QUEUE";

/// Runs a test of this binary again in a child process, with only these variables.
fn run_in_child(test: &str, variables: &[(&str, &str)]) {
    run_path_in_child(&format!("environment::{test}"), variables);
}

/// Like `run_in_child`, but takes the test's full path, so that other modules can use it.
pub(crate) fn run_path_in_child(path: &str, variables: &[(&str, &str)]) {
    let binary = std::env::current_exe().expect("this binary");
    let mut child = Command::new(binary);
    child.args(["--exact", path, "--nocapture"]).env_clear();
    child.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    // No test may ask an instance metadata service for a region or credentials.
    child.env("AWS_EC2_METADATA_DISABLED", "true").env(CHILD, unique("environment"));
    let output = child.envs(variables.iter().copied()).output().expect("the child ran");
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}{errors}");
}

pub(crate) fn from_environment() -> SqsSettings {
    SqsSettings { region: None, endpoint: None, credentials: None, ..settings("http://unused") }
}

async fn round_trip(sqs: &Sqs, queue: &str) {
    let sink = sqs.sink(SinkSpec::new(queue, Provision::Create)).await.expect("a sink");
    let source = sqs.source(SourceSpec::new(queue, Provision::Create)).await.expect("a source");
    sink.publish(outgoing("hello")).await.expect("published");
    ack(source.as_ref(), &receive_one(source.as_ref(), LEASE).await).await;
}

#[tokio::test]
async fn the_usual_variables_are_enough() {
    if let Ok(queue) = std::env::var(CHILD) {
        let sqs = Sqs::connect(from_environment(), Arc::new(SystemClock::new()))
            .await
            .expect("a connection");
        return round_trip(&sqs, &queue).await;
    }
    let endpoint = fixture::fauxqs().await;
    for variable in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_SQS"] {
        let variables = [
            (variable, endpoint.as_str()),
            ("AWS_REGION", "eu-west-1"),
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
        ];
        run_in_child("the_usual_variables_are_enough", &variables);
    }
}

#[tokio::test]
async fn the_configuration_comes_before_the_environment() {
    if let Ok(queue) = std::env::var(CHILD) {
        let endpoint = std::env::var("PUMPHOUSE_TEST_ENDPOINT").expect("an endpoint");
        let sqs = Sqs::connect(settings(&endpoint), Arc::new(SystemClock::new()))
            .await
            .expect("a connection");
        return round_trip(&sqs, &queue).await;
    }
    let endpoint = fixture::fauxqs().await;
    let variables = [
        ("PUMPHOUSE_TEST_ENDPOINT", endpoint.as_str()),
        ("AWS_ENDPOINT_URL", "http://127.0.0.1:9"),
        ("AWS_ENDPOINT_URL_SQS", "http://127.0.0.1:9"),
    ];
    run_in_child("the_configuration_comes_before_the_environment", &variables);
}

#[tokio::test]
async fn requests_go_through_the_proxy_unless_no_proxy_names_the_host() {
    if let Ok(queue) = std::env::var(CHILD) {
        let endpoint = std::env::var("PUMPHOUSE_TEST_ENDPOINT").expect("an endpoint");
        let sqs = Sqs::connect(settings(&endpoint), Arc::new(SystemClock::new())).await;
        return round_trip(&sqs.expect("a connection"), &queue).await;
    }
    let test = "requests_go_through_the_proxy_unless_no_proxy_names_the_host";
    let (server, closed) = (fixture::fauxqs().await, "http://127.0.0.1:9");
    // The emulator can act as the proxy, because it accepts requests for any host. The first run
    // works only if it uses the proxy, and the second only if it doesn't.
    run_in_child(test, &[("PUMPHOUSE_TEST_ENDPOINT", closed), ("HTTP_PROXY", &server)]);
    run_in_child(
        test,
        &[("PUMPHOUSE_TEST_ENDPOINT", &server), ("HTTP_PROXY", closed), ("NO_PROXY", "127.0.0.1")],
    );
}

#[tokio::test]
async fn a_missing_region_is_an_error() {
    if std::env::var_os(CHILD).is_some() {
        let error = Sqs::connect(from_environment(), Arc::new(SystemClock::new()))
            .await
            .expect_err("no region");
        assert_eq!(error, SqsError::NoRegion);
        return;
    }
    run_in_child("a_missing_region_is_an_error", &[]);
}

/// The credentials come from a program in the profile, which adds a line to a file each time.
#[tokio::test]
async fn credentials_are_renewed_before_they_expire_or_when_aws_says_that_they_have() {
    if let Ok(queue) = std::env::var(CHILD) {
        let folder = PathBuf::from(std::env::var("FOLDER").unwrap());
        let calls = || std::fs::read_to_string(folder.join("calls")).unwrap().lines().count();
        let lasts = |seconds: &str| std::fs::write(folder.join("seconds"), seconds).unwrap();
        let proxy = SqsProxy::start(&std::env::var("SERVER").unwrap()).await.unwrap();
        let settings = SqsSettings { endpoint: Some(proxy.endpoint()), ..from_environment() };
        let sqs = Sqs::connect(settings, Arc::new(SystemClock::new())).await.unwrap();

        lasts("3600");
        round_trip(&sqs, &queue).await;
        assert_eq!(calls(), 1);

        lasts("4");
        proxy.on("GetQueueUrl").times(1).error(403, "ExpiredToken", "too old");
        assert!(sqs.source(SourceSpec::new(&queue, Provision::Create)).await.is_err());
        round_trip(&sqs, &queue).await;
        assert!(calls() > 1);

        let before = calls();
        tokio::time::sleep(Duration::from_secs(2)).await;
        round_trip(&sqs, &queue).await;
        return assert!(calls() > before);
    }

    let folder = tempfile::tempdir().unwrap();
    let script = r#"echo called >> "$FOLDER/calls"
ends=$(date -u -d "+$(cat "$FOLDER/seconds") seconds" +%Y-%m-%dT%H:%M:%SZ)
echo "{\"Version\": 1, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"s\", \"Expiration\": \"$ends\"}"
"#;
    let (program, profile) = (folder.path().join("program.sh"), folder.path().join("config"));
    let text =
        format!("[default]\nregion = eu-west-1\ncredential_process = sh {}\n", program.display());
    std::fs::write(&program, script).unwrap();
    std::fs::write(&profile, text).unwrap();
    let variables = [
        ("SERVER", &*fixture::fauxqs().await),
        ("FOLDER", folder.path().to_str().unwrap()),
        ("AWS_CONFIG_FILE", profile.to_str().unwrap()),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
    ];
    run_in_child(
        "credentials_are_renewed_before_they_expire_or_when_aws_says_that_they_have",
        &variables,
    );
}

/// A connection with settings from the environment, and the port that gets its requests.
pub(crate) struct Recorded {
    pub(crate) sqs: Sqs,
    listener: TcpListener,
}

impl Recorded {
    async fn connect() -> Self {
        Self::connect_with(from_environment()).await
    }

    pub(crate) async fn connect_with(settings: SqsSettings) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let endpoint = Some(format!("http://{}", listener.local_addr().expect("an address")));
        let settings = SqsSettings { endpoint, ..settings };
        let sqs = Sqs::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
        Self { sqs, listener }
    }

    /// The key id and the region with which a request about this queue is signed.
    pub(crate) async fn signer(&self, queue: &str) -> [String; 2] {
        let read = async {
            let (stream, _) = self.listener.accept().await.expect("a connection");
            let mut lines = BufReader::new(stream).lines();
            loop {
                let line = lines.next_line().await.expect("a line").expect("a signature");
                if let Some((_, scope)) = line.split_once("Credential=") {
                    let parts: Vec<_> = scope.split('/').collect();
                    return [parts[0].to_owned(), parts[2].to_owned()];
                }
            }
        };
        tokio::select! {
            biased;
            signer = read => signer,
            result = self.sqs.source(SourceSpec::new(queue, Provision::Validate)) => {
                panic!("no request: {:?}", result.err())
            }
        }
    }
}

#[tokio::test]
async fn keys_and_region_are_trimmed_and_a_queue_can_name_its_own_region() {
    if std::env::var_os(CHILD).is_some() {
        let recorded = Recorded::connect().await;
        assert_eq!(recorded.signer("orders").await, ["key", "eu-west-1"]);
        for queue in
            ["https://sqs.us-east-1.amazonaws.com/1/orders", "arn:aws:sqs:us-east-1:1:orders"]
        {
            assert_eq!(recorded.signer(queue).await, ["key", "us-east-1"]);
        }
        return;
    }
    let variables = [
        ("AWS_REGION", "eu-west-1\n"),
        ("AWS_ACCESS_KEY_ID", "key\r\n"),
        ("AWS_SECRET_ACCESS_KEY", "secret\n"),
        ("AWS_SESSION_TOKEN", "token\n"),
    ];
    run_in_child("keys_and_region_are_trimmed_and_a_queue_can_name_its_own_region", &variables);
}

#[tokio::test]
async fn a_configured_profile_comes_before_the_keys_in_the_environment() {
    if std::env::var_os(CHILD).is_some() {
        let settings = SqsSettings { profile: Some("us".into()), ..from_environment() };
        let with_profile = Recorded::connect_with(settings).await;
        assert_eq!(with_profile.signer("orders").await, ["profile-key", "us-east-1"]);
        assert_eq!(Recorded::connect().await.signer("orders").await, ["variable-key", "eu-west-1"]);
        return;
    }

    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("config").display().to_string();
    let profiles = "[default]\nregion = eu-west-1\n[profile us]\nregion = us-east-1\n\
                    aws_access_key_id = profile-key\naws_secret_access_key = s\n";
    std::fs::write(&path, profiles).expect("a file");
    let variables = [
        ("AWS_CONFIG_FILE", path.as_str()),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
        ("AWS_ACCESS_KEY_ID", "variable-key"),
        ("AWS_SECRET_ACCESS_KEY", "s"),
    ];
    run_in_child("a_configured_profile_comes_before_the_keys_in_the_environment", &variables);
}

#[tokio::test]
async fn each_attempt_names_a_missing_profile() {
    if std::env::var_os(CHILD).is_some() {
        let settings = SqsSettings { profile: Some("typo".into()), ..from_environment() };
        let recorded = Recorded::connect_with(settings).await;
        for _ in 0..2 {
            let result = recorded.sqs.source(SourceSpec::new("orders", Provision::Validate)).await;
            let error = result.err().expect("no credentials").to_string();
            assert!(error.contains("`typo`"), "{error}");
        }
        return;
    }

    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("config").display().to_string();
    std::fs::write(&path, "[profile us]\nregion = us-east-1\n").expect("a file");
    let variables = [
        ("AWS_REGION", "eu-west-1"),
        ("AWS_CONFIG_FILE", path.as_str()),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
    ];
    run_in_child("each_attempt_names_a_missing_profile", &variables);
}

#[tokio::test]
async fn an_unusable_variable_is_refused_by_its_name() {
    if let Ok(name) = std::env::var("PUMPHOUSE_TEST_VARIABLE") {
        let result = Sqs::connect(from_environment(), Arc::new(SystemClock::new())).await;
        let error = result.expect_err("refused").to_string();
        return assert!(error.contains(&name), "{error}");
    }
    for variable in [("AWS_ENDPOINT_URL", "http://127.0.0.1:9\n"), ("AWS_CA_BUNDLE", "/dev/null")] {
        let variables = [variable, ("PUMPHOUSE_TEST_VARIABLE", variable.0)];
        run_in_child("an_unusable_variable_is_refused_by_its_name", &variables);
    }
}

#[tokio::test]
async fn a_rotated_credentials_file_takes_effect() {
    if let Ok(path) = std::env::var("PUMPHOUSE_TEST_FILE") {
        let write = |key: &str| {
            let text = format!("[work]\naws_access_key_id = {key}\naws_secret_access_key = s\n");
            std::fs::write(&path, text).expect("a file");
        };
        write("old");
        let recorded = Recorded::connect().await;
        assert_eq!(recorded.signer("orders").await[0], "old");

        write("new");
        let start = Instant::now();
        while recorded.signer("orders").await[0] != "new" {
            assert!(start.elapsed() < Duration::from_secs(60), "the old key is still in use");
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("credentials").display().to_string();
    let variables = [
        ("AWS_REGION", "eu-west-1"),
        ("AWS_DEFAULT_PROFILE", "work"),
        ("AWS_SHARED_CREDENTIALS_FILE", &path),
        ("PUMPHOUSE_TEST_FILE", &path),
    ];
    run_in_child("a_rotated_credentials_file_takes_effect", &variables);
}

/// Whether a client with settings from the environment completes a handshake with a server that has
/// this certificate.
async fn trusts(certificate: &str, key: &str) -> bool {
    let certificate = CertificateDer::from_pem_file(certificate).expect("a certificate");
    let key = PrivateKeyDer::from_pem_file(key).expect("a key");
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .and_then(|config| config.with_no_client_auth().with_single_cert(vec![certificate], key))
        .expect("a configuration");
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let mut settings = settings(&format!("https://{}", listener.local_addr().expect("an address")));
    settings.timeouts.connect = Duration::from_secs(60);
    settings.timeouts.admin = Duration::from_secs(60);
    let server = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a connection");
        let mut connection = rustls::ServerConnection::new(Arc::new(config)).expect("a session");
        connection.complete_io(&mut stream).is_ok()
    });

    let sqs = Sqs::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    assert!(sqs.source(SourceSpec::new("orders", Provision::Assume)).await.is_err());
    server.join().expect("a handshake")
}

#[tokio::test]
async fn only_the_certificates_in_the_ca_bundle_are_trusted() {
    if let Ok(folder) = std::env::var("PUMPHOUSE_TEST_FOLDER") {
        for (name, expected) in [("own", true), ("other", false)] {
            let (certificate, key) =
                (format!("{folder}/{name}.pem"), format!("{folder}/{name}.key"));
            assert_eq!(trusts(&certificate, &key).await, expected, "{name}");
        }
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let [own, _] =
        ["own", "other"].map(|name| Certificate::make(folder.path(), name).expect("made"));
    let folder = folder.path().display().to_string();
    let profile = format!("{folder}/config");
    std::fs::write(&profile, format!("[default]\nca_bundle = {}\n", own.certificate))
        .expect("a file");
    for variable in [("AWS_CA_BUNDLE", own.certificate.as_str()), ("AWS_CONFIG_FILE", &profile)] {
        let variables = [variable, ("PUMPHOUSE_TEST_FOLDER", &folder)];
        run_in_child("only_the_certificates_in_the_ca_bundle_are_trusted", &variables);
    }
}

#[test]
fn a_secret_is_never_shown() {
    let credentials =
        Credentials::new("AKID", "very secret", Some("also secret".into()), None, "test");
    let settings = SqsSettings { credentials: Some(credentials), ..settings("http://unused") };
    let shown = format!("{settings:?}");
    assert!(
        shown.contains("AKID") && !shown.contains("very") && !shown.contains("also"),
        "{shown}"
    );
}
