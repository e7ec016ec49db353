//! Checks the alert rules in `docs/alerts` against the metrics that a host really has (S-7).

use std::path::Path;

use crate::scrape::{Scrape, encode_all_metrics};

/// Keywords and functions of the query language that the rules use.
const KEYWORDS: &str = "absent and by delta for group_left histogram_quantile ignoring increase max min offset on or rate sum unless";

struct Alert {
    name: String,
    lines: Vec<String>,
}

impl Alert {
    /// The value of a key, including its quotation marks.
    fn value(&self, key: &str) -> &str {
        let prefix = format!("{key}: ");
        let found = self.lines.iter().find_map(|line| line.strip_prefix(&*prefix));
        found.unwrap_or_else(|| panic!("{} has no {key}", self.name))
    }

    /// The identifiers in the query, without strings, numbers and durations.
    fn identifiers(&self) -> Vec<&str> {
        self.value("expr")
            .split('"')
            .step_by(2)
            .flat_map(|unquoted| unquoted.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
            .filter(|word| word.starts_with(|c: char| c.is_ascii_lowercase()))
            .filter(|word| !KEYWORDS.split(' ').any(|keyword| keyword == *word))
            .collect()
    }

    fn metrics(&self) -> Vec<&str> {
        let is_metric =
            |word: &&str| word.starts_with("pumphouse_") || word.starts_with("messaging_");
        self.identifiers().into_iter().filter(is_metric).collect()
    }

    /// The labels that the outermost aggregation groups by.
    fn groups(&self) -> Vec<&str> {
        let expr = self.value("expr");
        let by = expr.split_once(" by (").map(|(_, rest)| rest.split_once(')').unwrap().0);
        by.map(|labels| labels.split(", ").collect()).unwrap_or_default()
    }

    /// The labels that the alert's texts use.
    fn labels_in_texts(&self) -> Vec<String> {
        let text = format!("{} {}", self.value("summary"), self.value("description"));
        let labels = text.split("$labels.").skip(1);
        labels
            .map(|rest| rest.chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect())
            .collect()
    }
}

fn alerts() -> Vec<Alert> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/alerts/pumphouse.rules.yml");
    let text = std::fs::read_to_string(path).unwrap();
    let mut alerts: Vec<Alert> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        if let Some(name) = line.strip_prefix("- alert: ") {
            alerts.push(Alert { name: name.into(), lines: Vec::new() });
        } else if let Some(alert) = alerts.last_mut() {
            alert.lines.push(line.into());
        }
    }
    alerts
}

#[test]
fn alerts_use_only_metrics_that_exist() {
    let scrape = Scrape::parse(&encode_all_metrics());
    for alert in alerts() {
        assert!(!alert.metrics().is_empty(), "{} uses none of our metrics", alert.name);
        for metric in alert.metrics() {
            assert!(scrape.labels(metric).is_some(), "{} uses {metric}", alert.name);
        }
    }
}

#[test]
fn alerts_use_only_labels_that_exist() {
    let scrape = Scrape::parse(&encode_all_metrics());
    for alert in alerts() {
        let words = alert.identifiers();
        let metrics = alert.metrics();
        for label in words.iter().filter(|word| !metrics.contains(word)) {
            let has =
                |metric: &&str| scrape.labels(metric).is_some_and(|l| l.iter().any(|l| l == label));
            assert!(metrics.iter().any(has), "{}: no metric has {label}", alert.name);
        }
        for label in alert.labels_in_texts() {
            assert!(alert.groups().contains(&&*label), "{} shows {label}", alert.name);
        }
    }
}

#[test]
fn each_alert_has_a_severity_and_a_unique_name() {
    let alerts = alerts();
    let mut seen: Vec<&str> = Vec::new();
    for alert in &alerts {
        assert!(["warning", "critical"].contains(&alert.value("severity")), "{}", alert.name);
        assert!(!seen.contains(&&*alert.name), "{} is defined twice", alert.name);
        seen.push(&alert.name);
    }
    assert!(seen.len() >= 10, "{seen:?}");
}

#[test]
fn troubleshooting_has_one_entry_for_each_alert() {
    let page = include_str!("../../../../docs/guides/troubleshooting.md");
    let is_alert = |word: &&str| word.starts_with("Pumphouse") && *word != "Pumphouse";
    let mut names: Vec<String> = alerts().into_iter().map(|alert| alert.name).collect();
    names.sort_unstable();

    let headings = page.lines().filter_map(|line| line.strip_prefix("### "));
    let mut entries: Vec<&str> = headings.filter(is_alert).collect();
    entries.sort_unstable();
    assert_eq!(entries, names, "troubleshooting.md needs each alert's name as a heading");

    for word in page.split(|c: char| !c.is_alphanumeric()).filter(is_alert) {
        assert!(names.iter().any(|name| name == word), "{word} is not an alert");
    }
}

/// There must be alerts on the depth, age and rate of dead letters, and on faults of the host that
/// lose or duplicate messages. That is rule S-7 in `docs/how-it-works/rules.md`.
#[test]
fn s_7_rejections_and_failures_have_alerts() {
    let alerts = alerts();
    for name in [
        "pumphouse_dead_letter_depth",
        "pumphouse_dead_letter_oldest_age_seconds",
        "pumphouse_dead_letter_messages_total",
        "pumphouse_dead_letter_publish_failures_total",
        "pumphouse_subscription_healthy",
        "pumphouse_redrive_messages_total",
        "pumphouse_subscription_paused",
        "pumphouse_lease_lost_total",
        "pumphouse_faults_total",
        "pumphouse_config_rejected",
    ] {
        let is_used = alerts.iter().any(|alert| alert.metrics().contains(&name));
        assert!(is_used, "no alert uses {name}");
    }
}
