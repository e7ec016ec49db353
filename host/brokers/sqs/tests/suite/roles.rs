//! Tests assuming IAM roles against moto, an emulator of AWS that checks signatures and the
//! external id. Each test runs itself again in a child process, to give it environment variables.

use std::time::{Duration, Instant, SystemTime};

use pumphouse_contract::ports::{AwsRole, Sts, StsError};
use pumphouse_sqs::StsClient;
use pumphouse_test_brokers::Moto;

use crate::environment::{CHILD, run_path_in_child};

const ARN: &str = "arn:aws:iam::123456789012:role/orders";

#[tokio::test]
async fn a_role_that_trusts_one_tenant_is_assumed_only_for_that_tenant() {
    if std::env::var(CHILD).is_err() {
        let moto = Moto::start().await.expect("moto");
        moto.create_role("orders", "acme").expect("a role");
        let variables = moto.variables();
        return run_path_in_child(
            "roles::a_role_that_trusts_one_tenant_is_assumed_only_for_that_tenant",
            &variables.each_ref().map(|(name, value)| (*name, value.as_str())),
        );
    }

    let sts = StsClient::default();
    let keys = sts.assume_role(&AwsRole::new(ARN, "acme/orders")).await.expect("keys");
    assert_ne!(keys.access_key_id, std::env::var("AWS_ACCESS_KEY_ID").unwrap());
    assert!(keys.expires > SystemTime::now() + Duration::from_secs(1_800));
    assert_eq!(keys.region, "us-east-1");

    let error = sts.assume_role(&AwsRole::new(ARN, "evil/orders")).await.unwrap_err();
    assert!(matches!(error, StsError::Denied(_)), "{error:?}");
    assert!(error.to_string().starts_with("STS answered 403"), "{error}");
}

#[tokio::test]
async fn the_hosts_rotated_key_takes_effect() {
    if std::env::var(CHILD).is_err() {
        let moto = Moto::start().await.expect("moto");
        moto.create_role("orders", "acme").expect("a role");
        let [endpoint, region, _, (_, key_id), (_, secret)] = moto.variables();
        let profile = |secret| {
            format!("[default]\naws_access_key_id={key_id}\naws_secret_access_key={secret}")
        };

        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, profile("revoked")).expect("a profile");
        let variables = [
            (endpoint.0, endpoint.1.as_str()),
            (region.0, &region.1),
            ("AWS_SHARED_CREDENTIALS_FILE", file.path().to_str().expect("a path")),
            ("PUMPHOUSE_TEST_PROFILE", &profile(&secret)),
        ];
        return run_path_in_child("roles::the_hosts_rotated_key_takes_effect", &variables);
    }

    let (sts, role) = (StsClient::default(), AwsRole::new(ARN, "acme/orders"));
    let error = sts.assume_role(&role).await.unwrap_err().to_string();
    assert!(error.starts_with("STS answered 403"), "{error}");

    let variable = |name| std::env::var(name).expect("a variable");
    std::fs::write(variable("AWS_SHARED_CREDENTIALS_FILE"), variable("PUMPHOUSE_TEST_PROFILE"))
        .expect("a profile");
    let start = Instant::now();
    while let Err(error) = sts.assume_role(&role).await {
        assert!(start.elapsed() < Duration::from_secs(60), "{error}");
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

#[tokio::test]
async fn a_host_without_a_region_says_what_to_set() {
    if std::env::var(CHILD).is_err() {
        let variables = [("AWS_CONFIG_FILE", "/dev/null")];
        return run_path_in_child("roles::a_host_without_a_region_says_what_to_set", &variables);
    }

    let role = AwsRole::new(ARN, "acme/orders");
    let error = StsClient::default().assume_role(&role).await.unwrap_err().to_string();
    assert!(error.contains("set AWS_REGION"), "{error}");
}
