//! Tests that the host uses the sessions of `aws login` and `aws sso login`.

use std::path::{Path, PathBuf};

use pumphouse_sqs::{Provision, SourceSpec, SqsSettings};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::environment::{CHILD, Recorded, from_environment, run_path_in_child};

const PROFILES: &str = "\
[profile console]
region = eu-west-1
login_session = arn:aws:iam::1:user/ann

[profile company]
region = eu-west-1
sso_session = company
sso_account_id = 1
sso_role_name = developer

[sso-session company]
sso_region = eu-west-1
sso_start_url = https://company.invalid/start
";

/// The AWS CLI names its files after a hash of the session's name.
const LOGIN_FILE: &str =
    "login/cache/429756750eb589f374f4ec73f6d954aa2c9998b0cd0b45a3555e8fdc95322547.json";
const SSO_FILE: &str = "sso/cache/71b21161ffa1e6516bcc072aaf5ef38cbe85b511.json";

fn login_session() -> Value {
    json!({
        "accessToken": {
            "accessKeyId": "login-key",
            "secretAccessKey": "s",
            "sessionToken": "t",
            "accountId": "1",
            "expiresAt": "2099-01-01T00:00:00Z",
        },
        "tokenType": "aws_sigv4",
        "refreshToken": "unused",
        "clientId": "unused",
        "dpopKey": "unused",
    })
}

fn sso_session() -> Value {
    json!({ "accessToken": "sso-token", "expiresAt": "2099-01-01T00:00:00Z" })
}

/// Exchanges the session's token for keys, as IAM Identity Center does.
async fn serve_portal(listener: TcpListener) {
    let keys = json!({ "roleCredentials": {
        "accessKeyId": "sso-key",
        "secretAccessKey": "s",
        "sessionToken": "t",
        "expiration": 4_070_908_800_000_u64,
    }});
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (mut lines, mut has_token) = (BufReader::new(&mut stream).lines(), false);
        while let Some(line) = lines.next_line().await.unwrap().filter(|it| !it.is_empty()) {
            has_token |= line == "x-amz-sso_bearer_token: sso-token";
        }
        assert!(has_token);
        let response = format!("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{keys}");
        stream.write_all(response.as_bytes()).await.unwrap();
    }
}

fn save(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

async fn sign_in_while_connected(settings: SqsSettings, profile: &str) {
    let (file, session, key) = match profile {
        "console" => (LOGIN_FILE, login_session(), "login-key"),
        _ => (SSO_FILE, sso_session(), "sso-key"),
    };
    let path = PathBuf::from(std::env::var("HOME").unwrap()).join(".aws").join(file);
    let recorded = Recorded::connect_with(settings).await;

    let result = recorded.sqs.source(SourceSpec::new("orders", Provision::Validate)).await;
    let error = result.err().expect("no session").to_string();
    assert!(error.contains("sign in again"), "{error}");

    save(&path, &session.to_string());
    assert_eq!(recorded.signer("orders").await, [key, "eu-west-1"]);
    std::fs::remove_file(path).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_session_gets_advice_and_a_new_one_needs_no_restart() {
    if std::env::var_os(CHILD).is_some() {
        let profile = std::env::var("AWS_PROFILE").unwrap();
        let configured = SqsSettings { profile: Some(profile.clone()), ..from_environment() };
        sign_in_while_connected(from_environment(), &profile).await;
        return sign_in_while_connected(configured, &profile).await;
    }

    let home = tempfile::tempdir().unwrap();
    save(&home.path().join(".aws/config"), PROFILES);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let portal = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(serve_portal(listener));

    for profile in ["console", "company"] {
        let variables = [
            ("HOME", home.path().to_str().unwrap()),
            ("AWS_PROFILE", profile),
            ("AWS_ENDPOINT_URL", &portal),
        ];
        let test = "sign_ins::a_missing_session_gets_advice_and_a_new_one_needs_no_restart";
        run_path_in_child(test, &variables);
    }
}
