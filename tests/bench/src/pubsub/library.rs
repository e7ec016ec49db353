//! The subscriber of Google's own library, used as in its documentation.

use anyhow::{Context, Result};
use google_cloud_auth::credentials::anonymous;
use google_cloud_pubsub::client::Subscriber;
use google_cloud_pubsub::model::Message;
use google_cloud_pubsub::subscriber::MessageStream;
use pumphouse_contract::Outcome;
use tokio::time::timeout;

use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};

pub(super) async fn client(endpoint: &str) -> Result<Subscriber> {
    let credentials = anonymous::Builder::new().build();
    let builder = Subscriber::builder().with_endpoint(endpoint).with_credentials(credentials);
    Ok(builder.build().await?)
}

/// Handles and acknowledges all messages. Returns the cost per message. The measurement includes
/// the subscriber's shutdown, because only that tells us that the server has got all
/// acknowledgements.
pub(super) async fn consume(
    client: &Subscriber,
    subscription: &str,
    messages: usize,
) -> Result<Sample> {
    let watch = Stopwatch::start();
    let mut stream = client.subscribe(subscription).build();
    let consumed = async {
        take(&mut stream, messages).await?;
        stream.shutdown_token().shutdown().await;
        anyhow::Ok(())
    };
    timeout(ROUND_TIMEOUT, consumed).await.context("the library's subscriber timed out")??;
    Ok(watch.stop(messages))
}

async fn take(stream: &mut MessageStream, messages: usize) -> Result<()> {
    for _ in 0..messages {
        let (message, handler) = stream.next().await.context("stream ended")??;
        if handle(&message) == Outcome::Ack {
            handler.ack();
        }
    }
    Ok(())
}

/// Copies the message for a fair comparison, because the host copies it into the sandbox too.
fn handle(message: &Message) -> Outcome {
    let copies = (message.message_id.clone(), message.attributes.clone(), message.data.to_vec());
    std::hint::black_box(copies);
    Outcome::Ack
}
