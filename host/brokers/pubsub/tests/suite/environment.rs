//! Tests that the host finds its endpoint, project and credentials where Google's tools do.
//!
//! A process can't safely change its own environment, so each test runs itself again in a child
//! process. Calls with credentials need TLS, and there is no test server with TLS. The tests
//! therefore show that credentials are found, not that they are accepted.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{GoogleIam as _, GoogleTokenKind};
use pumphouse_pubsub::{
    IamClient, Provision, ProvisionError, Pubsub, PubsubError, PubsubSettings, SinkSpec,
};
use pumphouse_pump::SystemClock;
use pumphouse_test_support::within_a_minute;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::common::{
    ack, connect, emulator, open, outgoing, receive_one, settings, sink, spec, unique,
};
use crate::provisioning::{RawAdmin, UNREACHABLE};
use crate::rest_proxy::RestProxy;

/// Set only in child processes, to the expected result.
const CHILD: &str = "PUMPHOUSE_TEST_EXPECTED";

/// The expected result if there is no project.
const NONE: &str = "none";

const USER: &str = r#"{"type":"authorized_user","client_id":"i","client_secret":"s","refresh_token":"r","quota_project_id":"payer"}"#;

/// Runs a test of this binary again in a child process, with only these variables.
async fn run_in_child(test: &str, expected: &str, variables: &[(&str, &str)]) {
    let binary = std::env::current_exe().expect("this binary");
    let mut child = Command::new(binary);
    child.args(["--exact", &format!("environment::{test}"), "--nocapture"]).env_clear();
    child.env("PATH", std::env::var_os("PATH").unwrap_or_default()).env(CHILD, expected);
    // By default, no metadata server is reachable.
    child.env("GCE_METADATA_HOST", "127.0.0.1:9").envs(variables.iter().copied());
    let ran = tokio::task::spawn_blocking(move || child.output());
    let output = ran.await.expect("a thread").expect("the child ran");
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{variables:?}: {text}{errors}");
}

fn expected() -> Option<String> {
    std::env::var(CHILD).ok()
}

fn from_environment() -> PubsubSettings {
    PubsubSettings { project: None, endpoint: None, ..settings("http://unused") }
}

/// Checks which project a topic gets if it is given only by its id. Doesn't call Pub/Sub.
async fn has_project(settings: PubsubSettings, expected: &str) {
    let pubsub =
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    let sink = pubsub.sink(SinkSpec::new("orders", Provision::Assume)).await;
    if expected == NONE {
        let error = sink.err().expect("no project");
        let ProvisionError::Invalid { problem, .. } = error else { panic!("{error}") };
        assert_eq!(problem, PubsubError::NoProject.to_string());
        let full = SinkSpec::new("projects/p/topics/orders", Provision::Assume);
        assert!(pubsub.sink(full).await.is_ok(), "a full name needs none");
    } else {
        assert!(sink.is_ok());
        let shown = format!("{pubsub:?}");
        assert!(shown.contains(&format!("Some({expected:?})")), "{shown}");
    }
}

fn folder(stem: &str) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("pumphouse-{stem}-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn file(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
    std::fs::write(&path, text).expect("a file");
    path.display().to_string()
}

#[tokio::test]
async fn the_usual_variables_are_enough_for_the_emulator() {
    if expected().is_some() {
        let pubsub = Pubsub::connect(from_environment(), Arc::new(SystemClock::new()))
            .await
            .expect("a connection");
        let name = unique("usual");
        let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
        sink.publish(outgoing("hello")).await.expect("published");
        return ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    }
    let endpoint = emulator().await;
    let host = endpoint.trim_start_matches("http://").to_owned();
    for host in [host.as_str(), endpoint.as_str()] {
        let variables = [("PUBSUB_EMULATOR_HOST", host), ("PUBSUB_PROJECT_ID", "usual")];
        run_in_child("the_usual_variables_are_enough_for_the_emulator", "usual", &variables).await;
    }
}

/// Starts a proxy that sends everything to the emulator: gRPC through a tunnel, and REST as plain
/// requests. Returns its URL.
async fn start_proxy(emulator: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let (emulator, rest) = (emulator.to_owned(), RestProxy::start(emulator).await);
    let connect = async |url: &str| {
        TcpStream::connect(url.trim_start_matches("http://")).await.expect("the server")
    };
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(client.read_u8().await.expect("a request"));
            }
            let is_tunnel = head.starts_with(b"CONNECT ");
            let mut server = connect(if is_tunnel { &emulator } else { rest.endpoint() }).await;
            if is_tunnel {
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.expect("a response");
            } else {
                server.write_all(&head).await.expect("a request");
            }
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    url
}

#[tokio::test]
async fn provisioning_publishing_and_receiving_work_through_a_proxy() {
    if let Some(name) = expected() {
        let pubsub = connect(UNREACHABLE).await;
        let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
        sink.publish(outgoing("hello")).await.expect("published");
        return ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    }

    let (endpoint, name) = (emulator().await, unique("proxy"));
    let proxy = start_proxy(&endpoint).await;
    let test = "provisioning_publishing_and_receiving_work_through_a_proxy";
    run_in_child(test, &name, &[("HTTP_PROXY", &proxy)]).await;
    assert!(RawAdmin::connect(&endpoint).await.has_topic(&name).await);
}

/// A configured project wins over all variables. The values `first` to `fourth` show which variable
/// wins over which.
#[tokio::test]
async fn a_project_is_configured_or_in_a_variable() {
    if let Some(expected) = expected() {
        let mut settings = from_environment();
        settings.project = (expected == "configured").then(|| expected.clone());
        return has_project(settings, &expected).await;
    }
    let test = "a_project_is_configured_or_in_a_variable";
    let emulator = ("PUBSUB_EMULATOR_HOST", "127.0.0.1:9");
    let all = [
        emulator,
        ("PUBSUB_PROJECT_ID", "first"),
        ("GOOGLE_CLOUD_PROJECT", "second"),
        ("GCLOUD_PROJECT", "third"),
    ];
    run_in_child(test, "configured", &all).await;
    run_in_child(test, "first", &all).await;
    run_in_child(test, "second", &[emulator, ("PUBSUB_PROJECT_ID", ""), all[2], all[3]]).await;
    run_in_child(test, "third", &[emulator, all[3]]).await;
    run_in_child(test, "fourth", &[emulator, ("CLOUDSDK_CORE_PROJECT", "fourth\n")]).await;
    run_in_child(test, NONE, &[emulator]).await;
}

#[tokio::test]
async fn a_project_is_in_the_credentials() {
    if let Some(expected) = expected() {
        let mut settings = from_environment();
        settings.credentials_file = std::env::var_os("PUMPHOUSE_TEST_FILE").map(PathBuf::from);
        return has_project(settings, &expected).await;
    }
    let (test, folder) = ("a_project_is_in_the_credentials", folder("credentials"));
    let home = folder.display().to_string();
    file(&folder, ".config/gcloud/application_default_credentials.json", USER);
    let named = file(&folder, "named.json", &USER.replace("payer", "named"));
    run_in_child(test, "payer", &[("HOME", home.as_str())]).await;
    run_in_child(test, "payer", &[("CLOUDSDK_CONFIG", &format!("{home}/.config/gcloud"))]).await;
    let both = [("HOME", home.as_str()), ("GOOGLE_APPLICATION_CREDENTIALS", named.as_str())];
    run_in_child(test, "named", &both).await;
    let given = file(&folder, "given.json", &USER.replace("payer", "given"));
    run_in_child(test, "given", &[both[0], both[1], ("PUMPHOUSE_TEST_FILE", &given)]).await;
    std::fs::remove_dir_all(&folder).expect("removed");
}

/// Writes credentials that request their tokens from a new local server. The returned task is that
/// server: it refuses the first request and ends, which shows that these credentials were used.
async fn write_credentials(path: &str) -> tokio::task::JoinHandle<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}/token", listener.local_addr().expect("an address"));
    let text = USER.replace('}', &format!(r#","token_uri":"{url}"}}"#));
    // With a byte order mark, as Notepad saves it.
    std::fs::write(path, format!("\u{feff}{text}")).expect("a file");
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a connection");
        let _ = stream.read(&mut [0; 4_096]).await;
        let refusal = "HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n";
        stream.write_all(refusal.as_bytes()).await.expect("a response");
    })
}

#[tokio::test]
async fn a_rotated_credentials_file_takes_effect() {
    let Some(path) = expected() else {
        let folder = folder("rotated");
        let path = file(&folder, "key.json", "");
        let variables = [("GOOGLE_APPLICATION_CREDENTIALS", path.as_str())];
        run_in_child("a_rotated_credentials_file_takes_effect", &path, &variables).await;
        return std::fs::remove_dir_all(&folder).expect("removed");
    };

    assert_rotation(&path, from_environment()).await;
}

#[tokio::test]
async fn a_configured_credentials_file_is_used_and_can_be_rotated() {
    let folder = folder("configured");
    let path = file(&folder, "key.json", "");

    let settings = PubsubSettings { credentials_file: Some((&path).into()), ..from_environment() };
    assert_rotation(&path, settings).await;
    std::fs::remove_dir_all(&folder).expect("removed");
}

async fn assert_rotation(path: &str, settings: PubsubSettings) {
    let old = write_credentials(path).await;
    let settings = PubsubSettings { endpoint: Some("https://127.0.0.1:9".into()), ..settings };
    let pubsub =
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    let sink = pubsub.sink(SinkSpec::new("orders", Provision::Assume)).await.expect("a sink");
    sink.publish(outgoing("hello")).await.expect_err("no token");
    old.await.expect("a request with the old credentials");

    let (new, start) = (write_credentials(path).await, Instant::now());
    while !new.is_finished() {
        assert!(start.elapsed() < Duration::from_secs(60), "the old credentials are still in use");
        sink.publish(outgoing("hello")).await.expect_err("no token");
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

const UNKNOWN: &str = "HTTP/1.1 404 Not Found\r\nmetadata-flavor: Google\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

/// Starts a metadata server that gives this answer to every request for the project. Returns its
/// address and those requests. Google's library also sends other requests, which get a 404.
async fn metadata_server(response: &'static str) -> (String, tokio::sync::mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let host = listener.local_addr().expect("an address").to_string();
    let (sender, requests) = tokio::sync::mpsc::channel(16);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let sender = sender.clone();
            tokio::spawn(async move {
                let mut request = vec![0; 4_096];
                let size = stream.read(&mut request).await.unwrap_or(0);
                let request = String::from_utf8_lossy(&request[..size]).to_ascii_lowercase();
                let for_project = request.contains("/project/project-id ");
                let response = if for_project { response } else { UNKNOWN };
                let _ = stream.write_all(response.as_bytes()).await;
                if for_project {
                    let _ = sender.try_send(request);
                }
            });
        }
    });
    (host, requests)
}

#[tokio::test]
async fn the_metadata_server_provides_the_project() {
    if let Some(expected) = expected() {
        within_a_minute(has_project(from_environment(), &expected)).await;
        return;
    }
    let test = "the_metadata_server_provides_the_project";
    let good = "HTTP/1.1 200 OK\r\nmetadata-flavor: Google\r\ncontent-length: 5\r\nconnection: close\r\n\r\nthere";
    let (host, mut requests) = metadata_server(good).await;
    run_in_child(test, "there", &[("GCE_METADATA_HOST", host.as_str())]).await;
    let request = requests.recv().await.expect("a request");
    assert!(request.starts_with("get /computemetadata/v1/project/project-id "), "{request}");
    assert!(request.contains("metadata-flavor: google"), "{request}");
    // There is no project if the server isn't Google's, knows none, never answers, or doesn't
    // exist.
    for response in
        ["HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nwrong", UNKNOWN]
    {
        let (host, _requests) = metadata_server(response).await;
        run_in_child(test, NONE, &[("GCE_METADATA_HOST", host.as_str())]).await;
    }
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let host = silent.local_addr().expect("an address").to_string();
    run_in_child(test, NONE, &[("GCE_METADATA_HOST", host.as_str())]).await;
    run_in_child(test, NONE, &[]).await;
}

#[tokio::test]
async fn invalid_settings_are_errors() {
    let connect = |settings: PubsubSettings| async {
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect_err("refused")
    };
    for endpoint in ["pubsub.googleapis.com", "ftp://pubsub", "http://"] {
        let error = connect(settings(endpoint)).await;
        assert_eq!(error, PubsubError::Endpoint(endpoint.trim_end_matches('/').to_owned()));
    }
    let folder = folder("invalid");
    for json in ["", "not json", "{}", r#"{"type":"unheard-of"}"#, r#"{"type":"service_account"}"#]
    {
        let mut settings = settings("https://pubsub.googleapis.com");
        settings.credentials_file = Some(file(&folder, "key.json", json).into());
        let error = connect(settings).await;
        assert!(matches!(error, PubsubError::Credentials(_)), "{json}: {error}");
    }
    std::fs::remove_dir_all(&folder).expect("removed");
}

#[tokio::test]
async fn a_secret_is_never_shown() {
    let (mut settings, folder) = (settings("https://unused"), folder("shown"));
    let json = USER.replace(r#""s""#, r#""very secret""#);
    settings.credentials_file = Some(file(&folder, "key.json", &json).into());
    let shown = format!("{settings:?}");
    assert!(shown.contains("https://unused") && !shown.contains("secret"), "{shown}");
    let pubsub =
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    assert!(!format!("{pubsub:?}").contains("secret"));
    std::fs::remove_dir_all(&folder).expect("removed");
}

#[tokio::test]
async fn the_account_of_the_hosts_machine_is_never_impersonated() {
    if let Some(account) = expected() {
        let result = IamClient::default().generate_token(&account, &GoogleTokenKind::cloud()).await;
        let error = result.unwrap_err().to_string();
        assert!(error.contains("the host's own account"), "{error}");
        return;
    }

    let account = "host@shop.iam.gserviceaccount.com";
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    tokio::spawn(async move {
        let response = format!("HTTP/1.0 200 OK\r\nMetadata-Flavor: Google\r\n\r\n{account}");
        while let Ok((mut client, _)) = listener.accept().await {
            if client.read_buf(&mut Vec::<u8>::with_capacity(4096)).await.is_ok() {
                let _ = client.write_all(response.as_bytes()).await;
            }
        }
    });
    let test = "the_account_of_the_hosts_machine_is_never_impersonated";
    run_in_child(test, account, &[("GCE_METADATA_HOST", &address)]).await;
}
