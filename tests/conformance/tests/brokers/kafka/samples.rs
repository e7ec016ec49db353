//! Sends and reads with Kafka's Java client.

use anyhow::Result;
use pumphouse_conformance::Sample;
use pumphouse_test_brokers::Kafka;
use serde_json::json;

/// Each character is one byte.
type Bytes = Option<String>;
/// The key, the value and the headers.
type Record = (Bytes, Bytes, Vec<(String, Bytes)>);

fn describe((key, value, headers): Record) -> Sample {
    let parts = [("(key)".to_owned(), key), ("(body)".to_owned(), value)];
    parts.into_iter().chain(headers).map(|(name, bytes)| (name, format!("{bytes:?}"))).collect()
}

pub(super) async fn send(server: &Kafka, topic: &str) -> Result<Vec<Sample>> {
    let headers = json!([
        ["größe", "text"],
        ["bytes", "\0\u{ff}"],
        ["empty", ""],
        ["null", null],
        ["", "no name"],
        ["repeated", "b"],
        ["repeated", ""],
        ["repeated", null],
        ["repeated", "a"],
        ["content-type", "a/b"],
        ["content-type", "c/d"],
    ]);
    let records = json!([
        ["\0\0\u{ff}", String::from_iter('\0'..='\u{ff}'), headers],
        ["base64:AA==", null, [["content-type", null]]],
        ["", "", []],
        [null, "no key", []],
    ]);
    server.run(json!({ "do": "send-bytes", "topic": topic, "records": records })).await?;
    Ok(serde_json::from_value::<Vec<Record>>(records)?.into_iter().map(describe).collect())
}

/// Skips the `count` originals.
pub(super) async fn read(server: &Kafka, topic: &str, count: usize) -> Result<Vec<Sample>> {
    let records: Vec<Record> = server.call(json!({ "do": "read-bytes", "topic": topic })).await?;
    Ok(records.into_iter().skip(count).map(describe).collect())
}
