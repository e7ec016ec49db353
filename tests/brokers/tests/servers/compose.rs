//! Checks that `docker-compose.yaml` starts the servers that the tests use, as our guides say.

use std::fs;
use std::path::Path;

const COMPOSE: &str = include_str!("../../../../docker-compose.yaml");

/// Finds `anchor`, then the next `marker`, and returns the text from there up to `end`.
fn value<'a>(text: &'a str, anchor: &str, marker: &str, end: char) -> &'a str {
    let value = text.split_once(anchor).and_then(|(_, rest)| rest.split_once(marker));
    value.and_then(|(_, rest)| rest.split(end).next()).unwrap_or("(not found)")
}

#[test]
fn the_images_have_the_versions_that_the_tests_use() {
    let maven = |pom| value(pom, "<dependency>", "<version>", '<');
    let elasticmq = maven(include_str!("../../elasticmq/pom.xml"));
    let rocketmq = maven(include_str!("../../rocketmq/pom.xml"));
    let rabbitmq = value(include_str!("../../rabbitmq/packages.txt"), "rabbitmq-server", "=", '\n');
    let kafka = value(include_str!("../../kafka/pom.xml"), "<properties>", "<kafka.version>", '<');
    let fauxqs = value(include_str!("../../fauxqs/package.json"), "\"fauxqs\":", "\"", '"');
    let gcloud = value(include_str!("../../pubsub/curl.conf"), "# Version", "gcloud ", ' ');

    let images: Vec<&str> =
        COMPOSE.lines().filter_map(|line| line.trim().strip_prefix("image: ")).collect();

    let mut expected = vec![
        // The tests don't pin a version of PostgreSQL, so expect the one that Debian 12 has.
        "postgres:15".to_owned(),
        format!("softwaremill/elasticmq-native:{elasticmq}"),
        format!("kibertoad/fauxqs:{fauxqs}"),
        format!("gcr.io/google.com/cloudsdktool/google-cloud-cli:{gcloud}-emulators"),
        format!("apache/rocketmq:{rocketmq}"),
        format!("apache/rocketmq:{rocketmq}"),
        format!("rabbitmq:{rabbitmq}"),
        format!("apache/kafka:{kafka}"),
    ];
    expected.extend(images_of_broker_folders(&images));
    assert_eq!(images, expected);
}

/// Returns the expected image of each server that is defined in a broker's crate. The first line of
/// the server's `packages.txt` gives the version.
fn images_of_broker_folders(images: &[&str]) -> Vec<String> {
    let brokers = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../host/brokers");
    let with_tested_version = |image: &&str| {
        let (name, _) = image.split_once(':')?;
        let server = name.rsplit('/').next()?;
        let file = brokers.join(server).join("tests/servers").join(server).join("packages.txt");
        Some(format!("{name}:{}", value(&fs::read_to_string(file).ok()?, "", "=", '\n')))
    };
    images.iter().filter_map(with_tested_version).collect()
}

#[test]
fn the_url_in_the_comment_leads_to_postgres() {
    let setting = |name| value(COMPOSE, "  postgres:\n", name, '\n');
    let (user, password) = (setting("POSTGRES_USER: "), setting("POSTGRES_PASSWORD: "));
    let address = value(COMPOSE, "  postgres:\n", "- \"", '"');
    let address = address.strip_suffix(":5432").unwrap();

    let url = format!("=postgres://{user}:{password}@{address}/{} ", setting("POSTGRES_DB: "));
    assert!(COMPOSE.contains(&url), "{url} is missing");
}

#[test]
fn rocketmq_creates_no_topics_and_groups_automatically() {
    for setting in ["autoCreateTopicEnable=false", "autoCreateSubscriptionGroup=false"] {
        assert!(COMPOSE.lines().any(|line| line.trim() == setting), "{setting} is missing");
    }
}
