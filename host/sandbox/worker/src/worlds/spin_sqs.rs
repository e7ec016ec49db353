//! Runs components that were built for Spin's SQS trigger.

use pumphouse_contract::ports::Invocation;
use pumphouse_contract::{HeaderValue, Outcome, Reason, Rejection};
use wasmtime::Store;
use wasmtime::component::Func;

use crate::guest::Guest;

pub(crate) use bindings::fermyon::spin_sqs::sqs_types as types;

#[allow(missing_docs, unreachable_pub, reason = "generated")]
mod bindings {
    wasmtime::component::bindgen!({
        path: "../../../wit/other-hosts/spin-sqs",
        world: "spin-sqs",
        imports: { default: trappable },
        exports: { default: async },
    });
}

pub(super) type Input = types::Message;
pub(super) type Output = Result<types::MessageAction, types::Error>;

/// Passes one message to the guest and returns its answer, or the text of its error.
pub(crate) async fn call(
    function: Func,
    store: &mut Store<Guest>,
    invocation: &Invocation,
) -> wasmtime::Result<Result<Outcome, String>> {
    let Ok(body) = str::from_utf8(&invocation.message.body) else {
        // Spin's interface has only text bodies. Reject the message instead of passing it without
        // its body, because the guest could take it for an empty one and delete it.
        let description = "the body is not UTF-8, but the handler accepts only text".to_owned();
        return Ok(Ok(Outcome::Reject(Rejection { reason: Reason::Unacceptable, description })));
    };

    let message = types::Message {
        id: Some(invocation.message.id.clone()),
        message_attributes: attributes(invocation),
        body: Some(body.to_owned()),
    };

    let function = function.typed::<(Input,), (Output,)>(&*store)?;
    let (answer,) = function.call_async(store, (message,)).await?;
    Ok(match answer {
        Ok(types::MessageAction::Delete) => Ok(Outcome::Ack),
        Ok(types::MessageAction::Leave) => Ok(Outcome::Defer(None)),
        Err(types::Error::Other(text)) => Err(text),
    })
}

/// The message's attributes: first those that SQS would add, named as in Spin, and then the
/// sender's.
fn attributes(invocation: &Invocation) -> Vec<types::MessageAttribute> {
    let message = &*invocation.message;
    let system = [
        ("ApproximateReceiveCount", Some(u64::from(invocation.count.0) + 1)),
        ("SentTimestamp", message.published_at.map(|time| time.0)),
    ];

    let system = system.into_iter().filter_map(|(name, value)| Some((name, value?.to_string())));
    let group = message.ordering_key.clone().map(|key| ("MessageGroupId", key));
    let system = system
        .chain(group)
        .map(|(name, text)| (name.to_owned(), types::MessageAttributeValue::Str(text)));
    let custom = message.headers.iter().map(|(name, value)| (name.to_owned(), attribute(value)));
    let all = system.chain(custom);
    all.map(|(name, value)| types::MessageAttribute { name, data_type: None, value }).collect()
}

fn attribute(value: &HeaderValue) -> types::MessageAttributeValue {
    match value {
        HeaderValue::Binary(bytes) => types::MessageAttributeValue::Binary(bytes.to_vec()),
        HeaderValue::Text(text) | HeaderValue::Number(text) => {
            types::MessageAttributeValue::Str(text.to_string())
        }
    }
}
