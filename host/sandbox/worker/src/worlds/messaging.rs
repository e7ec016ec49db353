//! Runs components that export the handler of `wasi:messaging`.

use bytes::Bytes;
use pumphouse_contract::Outcome;
use pumphouse_contract::copy::names::WASI_MESSAGING;
use pumphouse_contract::ports::Invocation;
use wasmtime::Store;
use wasmtime::component::{Func, Resource};

use super::handler::headers_as_text;
use crate::guest::Guest;

pub(super) type Handle = Resource<MessageResource>;
pub(super) type Output = Result<(), types::Error>;
type Metadata = Vec<(String, String)>;

pub(crate) use bindings::wasi::messaging::types;

#[allow(missing_docs, unreachable_pub, reason = "generated")]
mod bindings {
    wasmtime::component::bindgen!({
        path: "../../../wit/other-hosts/messaging",
        world: "messaging",
        with: {
            "wasi:messaging/types.message": crate::worlds::messaging::MessageResource,
            "wasi:messaging/types.client": crate::worlds::messaging::Client,
        },
        imports: { default: trappable },
        exports: { default: async },
    });
}

/// Maximum total size of the messages that a guest creates, in bytes.
const MAX_TOTAL_BYTES: usize = 16 * 1024 * 1024;

const NO_CLIENT: &str = "handlers can't connect to a broker";

/// The guest's messages exceed the maximum size.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the handler held messages of more than 16MiB")]
pub(crate) struct MessagesTooLarge;

/// A message that the guest holds.
#[derive(Debug, Default)]
#[allow(unreachable_pub, reason = "the bindings re-export it")]
pub struct MessageResource {
    topic: Option<String>,
    content_type: Option<String>,
    data: Bytes,
    metadata: Metadata,
    /// The size of the data from the host, which doesn't count towards the guest's limit.
    initial_bytes: usize,
}

impl MessageResource {
    fn from_invocation(invocation: &Invocation) -> Self {
        let message = Self {
            topic: Some(invocation.source.to_string()),
            content_type: invocation.message.content_type.clone(),
            data: invocation.message.body.clone(),
            metadata: metadata(invocation),
            initial_bytes: 0,
        };
        Self { initial_bytes: message.added_bytes(), ..message }
    }

    /// The size of the data that the guest has added to the message, in bytes.
    fn added_bytes(&self) -> usize {
        let pairs = self
            .metadata
            .iter()
            .map(|(name, value)| size_of::<(String, String)>() + name.len() + value.len());
        let content_type = self.content_type.as_ref().map_or(0, String::len);
        (self.data.len() + pairs.sum::<usize>() + content_type).saturating_sub(self.initial_bytes)
    }
}

/// A connection to a broker. Handlers can't open any, so this type has no values.
#[derive(Debug)]
#[allow(unreachable_pub, reason = "the bindings re-export it")]
pub enum Client {}

fn metadata(invocation: &Invocation) -> Metadata {
    let message = &*invocation.message;
    let from_sender =
        headers_as_text(&message.headers).filter(|(name, _)| !WASI_MESSAGING.contains(name));
    let from_sender = from_sender.map(|(name, text)| (name.to_owned(), text.into_owned()));
    let values = [
        Some(message.id.clone()),
        Some(invocation.count.0.to_string()),
        message.ordering_key.clone(),
        message.published_at.map(|time| time.0.to_string()),
    ];

    let from_host = WASI_MESSAGING.into_iter().zip(values);
    let from_host = from_host.filter_map(|(name, value)| Some((name.to_owned(), value?)));
    from_sender.chain(from_host).collect()
}

/// Passes one message to the guest and returns its answer, or the text of its error.
pub(crate) async fn call(
    function: Func,
    store: &mut Store<Guest>,
    invocation: &Invocation,
) -> wasmtime::Result<Result<Outcome, String>> {
    let message = store.data_mut().add_message(MessageResource::from_invocation(invocation))?;
    let function = function.typed::<(Handle,), (Output,)>(&*store)?;
    let (answer,) = function.call_async(store, (message,)).await?;

    Ok(match answer {
        Ok(()) => Ok(Outcome::Ack),
        Err(types::Error::Timeout) => Err("timeout".to_owned()),
        Err(types::Error::Connection(text)) => Err(format!("connection: {text}")),
        Err(types::Error::PermissionDenied(text)) => Err(format!("permission denied: {text}")),
        Err(types::Error::Other(text)) => Err(text),
    })
}

impl Guest {
    fn add_message(&mut self, message: MessageResource) -> wasmtime::Result<Handle> {
        self.update_total_size(0, message.added_bytes())?;
        Ok(self.table.push(message)?)
    }

    /// Changes a message and updates the total size.
    fn update_message(
        &mut self,
        handle: &Handle,
        change: impl FnOnce(&mut MessageResource),
    ) -> wasmtime::Result<()> {
        let message = self.table.get_mut(handle)?;
        let before = message.added_bytes();
        change(message);
        let after = message.added_bytes();
        self.update_total_size(before, after)
    }

    fn update_total_size(&mut self, before: usize, after: usize) -> wasmtime::Result<()> {
        self.message_bytes = self.message_bytes.saturating_sub(before).saturating_add(after);
        if self.message_bytes > MAX_TOTAL_BYTES { Err(MessagesTooLarge.into()) } else { Ok(()) }
    }
}

impl types::Host for Guest {}

impl types::HostClient for Guest {
    fn connect(
        &mut self,
        _name: String,
    ) -> wasmtime::Result<Result<Resource<Client>, types::Error>> {
        Ok(Err(types::Error::PermissionDenied(NO_CLIENT.to_owned())))
    }

    fn disconnect(&mut self, _: Resource<Client>) -> wasmtime::Result<Result<(), types::Error>> {
        Ok(Ok(()))
    }

    fn drop(&mut self, client: Resource<Client>) -> wasmtime::Result<()> {
        self.table.delete(client)?;
        Ok(())
    }
}

impl types::HostMessage for Guest {
    fn new(&mut self, data: Vec<u8>) -> wasmtime::Result<Handle> {
        self.add_message(MessageResource { data: data.into(), ..MessageResource::default() })
    }

    fn topic(&mut self, handle: Handle) -> wasmtime::Result<Option<String>> {
        Ok(self.table.get(&handle)?.topic.clone())
    }

    fn content_type(&mut self, handle: Handle) -> wasmtime::Result<Option<String>> {
        Ok(self.table.get(&handle)?.content_type.clone())
    }

    fn set_content_type(&mut self, handle: Handle, text: String) -> wasmtime::Result<()> {
        self.update_message(&handle, |message| message.content_type = Some(text))
    }

    fn data(&mut self, handle: Handle) -> wasmtime::Result<Vec<u8>> {
        Ok(self.table.get(&handle)?.data.to_vec())
    }

    fn set_data(&mut self, handle: Handle, data: Vec<u8>) -> wasmtime::Result<()> {
        self.update_message(&handle, |message| message.data = data.into())
    }

    fn metadata(&mut self, handle: Handle) -> wasmtime::Result<Option<Metadata>> {
        let pairs = &self.table.get(&handle)?.metadata;
        Ok((!pairs.is_empty()).then(|| pairs.clone()))
    }

    fn add_metadata(
        &mut self,
        handle: Handle,
        name: String,
        value: String,
    ) -> wasmtime::Result<()> {
        self.update_message(&handle, |message| {
            message.metadata.retain(|(other, _)| *other != name);
            message.metadata.push((name, value));
        })
    }

    fn set_metadata(&mut self, handle: Handle, pairs: Metadata) -> wasmtime::Result<()> {
        self.update_message(&handle, |message| message.metadata = pairs)
    }

    fn remove_metadata(&mut self, handle: Handle, name: String) -> wasmtime::Result<()> {
        self.update_message(&handle, |message| message.metadata.retain(|(other, _)| *other != name))
    }

    fn drop(&mut self, handle: Handle) -> wasmtime::Result<()> {
        let message = self.table.delete(handle)?;
        self.update_total_size(message.added_bytes(), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    use pumphouse_contract::{Count, HeaderValue, Headers, Message};

    #[test]
    fn the_hosts_metadata_cannot_be_forged_by_a_sender() {
        let headers: Headers = [
            ("type", HeaderValue::from("order")),
            ("pumphouse-id", HeaderValue::from("forged")),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"\xff\xfe"))),
        ]
        .into_iter()
        .collect();
        let message = Message { id: "m-1".into(), headers, ..Message::default() };
        let invocation = Invocation {
            message: Arc::new(message),
            source: "orders".into(),
            subscription: "orders".into(),
            count: Count(2),
            event_source: None,
            lambda_metadata: None,
            may_start_late: true,
            effects: pumphouse_contract::ports::Effects::default(),
        };
        let pairs = metadata(&invocation);
        let pairs: Vec<_> = pairs.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
        let added = [("pumphouse-id", "m-1"), ("pumphouse-delivery-count", "2")];
        assert_eq!(pairs, [[("type", "order"), ("raw", "//4=")], added].concat());
    }
}
