//! The event of Cloud Run functions for Pub/Sub. See docs/adr/0104.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::ports::Invocation;
use serde_json::{Value, json};
use wasmtime::component::Linker;

use super::lambda::record::{message_attributes, published_at};
use super::{Capability, Versions};
use crate::guest::Guest;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:google/events"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link,
};

fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    linker.instance("pumphouse:google/events@1.0.0")?.func_wrap(
        "cloud-event",
        |mut store, (): ()| {
            let guest = store.data_mut().count_host_call();
            Ok((cloud_event(&guest.invocation).to_string(),))
        },
    )
}

fn cloud_event(call: &Invocation) -> Value {
    let message = &call.message;
    let time = published_at(message).rfc3339();
    let attributes: BTreeMap<_, _> =
        message_attributes(call).into_iter().map(|(name, it)| (name, it.value)).collect();

    let mut fields = json!({
        "messageId": message.id,
        "message_id": message.id,
        "publishTime": time,
        "publish_time": time,
    });
    if !message.body.is_empty() {
        fields["data"] = json!(BASE64.encode(&message.body));
    }
    if !attributes.is_empty() {
        fields["attributes"] = json!(attributes);
    }

    json!({
        "specversion": "1.0",
        "type": "google.cloud.pubsub.topic.v1.messagePublished",
        "source": format!("//pubsub.googleapis.com/projects/pumphouse/topics/{}", call.source),
        "id": message.id,
        "time": time,
        "datacontenttype": "application/json",
        "data": {
            "message": fields,
            "subscription": format!("projects/pumphouse/subscriptions/{}", call.source),
        },
    })
}
