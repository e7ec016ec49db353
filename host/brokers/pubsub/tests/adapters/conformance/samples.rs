//! Sends and reads sample messages with Google's client, which the host doesn't use. The
//! conformance suite compares what was sent with what comes back after a redrive.

use std::time::Duration;

use anyhow::{Context, Result};
use google_cloud_auth::credentials::anonymous;
use google_cloud_pubsub::client::{Publisher, Subscriber};
use google_cloud_pubsub::model::Message;
use pumphouse_conformance::Sample;
use tokio::time::timeout;

use super::rest::full_name;

const TIMEOUT: Duration = Duration::from_mins(1);

fn messages() -> [Message; 3] {
    let long = "é".repeat(512);
    let attributes = [
        ("text", " blå\n"),
        ("Text", "another"),
        ("größe in m", "1.50"),
        ("empty", ""),
        ("long", &long),
        ("content-type", "a/b"),
        ("googclient_traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
        ("googclient_tracestate", "a=b"),
    ];
    // Pub/Sub allows 100 attributes, and a redrive adds five.
    let many = (0..95).map(|number| (format!("a{number}"), "v"));
    [
        Message::new()
            .set_data(Vec::from_iter(0..=u8::MAX))
            .set_attributes(attributes)
            .set_ordering_key("a kéy"),
        Message::new().set_attributes(many).set_ordering_key("another key"),
        // Only one message may lack an ordering key. With two such messages on an ordered
        // subscription, the emulator delivers the second twice if it is leased when the first one's
        // delay ends.
        Message::new().set_data("only a body"),
    ]
}

fn describe(message: Message) -> Sample {
    let parts =
        [("(body)".into(), format!("{:?}", message.data)), ("(key)".into(), message.ordering_key)];
    parts.into_iter().chain(message.attributes).collect()
}

pub(super) async fn send(endpoint: &str, queue: &str) -> Result<Vec<Sample>> {
    let builder = Publisher::builder(full_name(&format!("topics/{queue}"))).with_endpoint(endpoint);
    let publisher = builder.with_credentials(anonymous::Builder::new().build()).build().await?;
    for message in messages() {
        timeout(TIMEOUT, publisher.publish(message)).await??;
    }
    Ok(messages().map(describe).into())
}

pub(super) async fn read(endpoint: &str, queue: &str, count: usize) -> Result<Vec<Sample>> {
    let builder = Subscriber::builder().with_endpoint(endpoint);
    let subscriber = builder.with_credentials(anonymous::Builder::new().build()).build().await?;
    let mut stream = subscriber.subscribe(full_name(&format!("subscriptions/{queue}"))).build();

    let mut samples = Vec::new();
    for _ in 0..count {
        let (mut message, handler) =
            timeout(TIMEOUT, stream.next()).await?.context("the stream ended")??;
        handler.ack();
        // Ignores these two headers, which the host adds as standard names for Google's
        // `googclient_` trace attributes.
        message.attributes.retain(|name, _| name != "traceparent" && name != "tracestate");
        samples.push(describe(message));
    }
    Ok(samples)
}
