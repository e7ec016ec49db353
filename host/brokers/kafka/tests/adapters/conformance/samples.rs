//! Sends and reads sample messages with Kafka's Java client. The conformance suite compares what
//! was sent with what comes back after a redrive.

use anyhow::Result;
use pumphouse_conformance::Sample;
use pumphouse_test_brokers::Kafka;
use serde_json::json;

/// Bytes as a string in which each character stands for one byte. `None` is Kafka's null.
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

/// Reads the redriven records. The topic still has the `count` originals before them, so those are
/// skipped.
pub(super) async fn read(server: &Kafka, topic: &str, count: usize) -> Result<Vec<Sample>> {
    let records: Vec<Record> = server.call(json!({ "do": "read-bytes", "topic": topic })).await?;
    Ok(records.into_iter().skip(count).map(describe).collect())
}
