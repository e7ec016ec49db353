//! A minimal client of AMQP 0-9-1. The module `repair` uses it to read a message that RabbitMQ
//! can't deliver over AMQP 1.0, and to replace that message with a corrected copy.

use std::time::Duration;

use bytes::BufMut;
use pumphouse_broker_common::with_timeout;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::amqp::{Error, Stream, io_error};
use crate::client::Client;

/// A class id and a method id. A response has its request's method id plus 1.
type Method = [u8; 4];

const START: Method = [0, 10, 0, 10];
const START_OK: Method = [0, 10, 0, 11];
const TUNE: Method = [0, 10, 0, 30];
const TUNE_OK: Method = [0, 10, 0, 31];
const OPEN: Method = [0, 10, 0, 40];
const CLOSE: Method = [0, 10, 0, 50];
const OPEN_CHANNEL: Method = [0, 20, 0, 10];
const CLOSE_CHANNEL: Method = [0, 20, 0, 40];
const PUBLISH: Method = [0, 60, 0, 40];
const GET: Method = [0, 60, 0, 70];
const GET_EMPTY: Method = [0, 60, 0, 72];
const ACK: Method = [0, 60, 0, 80];
const NACK: Method = [0, 60, 0, 120];
const SELECT_CONFIRMS: Method = [0, 85, 0, 10];

// The types of frames.
const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;

/// Every server accepts frames of 4,096 bytes, of which 8 are overhead.
const BODY_FRAME_BYTES: usize = 4_088;
const MAX_FRAME_BYTES: usize = 32 << 20;

/// A message that we have read, and not acknowledged.
pub(crate) struct Message {
    tag: u64,
    pub(super) is_redelivered: bool,
    pub(super) exchange: Vec<u8>,
    pub(super) routing_key: Vec<u8>,
    pub(crate) properties: Vec<u8>,
    pub(crate) body: Vec<u8>,
}

/// A connection with one channel. Closing it requeues all messages that weren't replaced.
pub(super) struct Channel {
    stream: Box<dyn Stream>,
    timeout: Duration,
    /// The frames to send before the next read.
    output: Vec<u8>,
}

impl Channel {
    pub(super) async fn open(client: &Client) -> Result<Self, Error> {
        let timeout = client.timeouts.admin;
        let (stream, login) = with_timeout(timeout, client.connect_stream()).await?;
        let mut channel = Self { stream, timeout, output: b"AMQP\0\0\x09\x01".to_vec() };
        channel.expect(START).await?;

        let (mechanism, response) = login.to_sasl();
        let (properties, locale) = (long(b""), short(b"en_US"));
        let login = [properties, short(mechanism.as_bytes()), long(response.as_bytes()), locale];
        channel.send(START_OK, &login.concat());

        // Accept the server's channel and frame limits, and turn heartbeats off.
        let limits = channel.expect(TUNE).await?;
        channel.send(TUNE_OK, &[limits.get(..6).ok_or_else(invalid)?, &[0, 0]].concat());

        channel.call(OPEN, &[short(client.virtual_host().as_bytes()), vec![0, 0]].concat()).await?;
        channel.call(OPEN_CHANNEL, &[0]).await?;
        channel.call(SELECT_CONFIRMS, &[0]).await?;

        // Reading a message counts as a delivery, and is wasted if we then can't publish its copy.
        // So test publishing first, to find a missing permission, or a server that is short of
        // memory or disk space. The test message has an empty routing key, and reaches no queue.
        channel.publish("", &[0, 0], b"").await?;
        Ok(channel)
    }

    /// Reads the queue's next message, without acknowledging it. `None` if no message waits.
    pub(super) async fn get(&mut self, queue: &str) -> Result<Option<Message>, Error> {
        self.send(GET, &[vec![0, 0], short(queue.as_bytes()), vec![0]].concat());
        let answer = self.read().await?;
        if answer.starts_with(&GET_EMPTY) {
            return Ok(None);
        }
        let arguments = arguments_of(answer_to(GET), &answer)?;

        let header = self.read().await?;
        let (mut message, size) = parse_message(arguments, &header).ok_or_else(invalid)?;
        while (message.body.len() as u64) < size {
            message.body.extend(self.read().await?);
        }
        Ok(Some(message))
    }

    /// Publishes a copy straight to the queue, and removes the original when the copy is confirmed.
    pub(super) async fn replace(
        &mut self,
        original: &Message,
        queue: &str,
        properties: &[u8],
    ) -> Result<(), Error> {
        self.publish(queue, properties, &original.body).await?;
        self.send(ACK, &[&original.tag.to_be_bytes()[..], &[0]].concat());
        Ok(())
    }

    async fn publish(&mut self, queue: &str, properties: &[u8], body: &[u8]) -> Result<(), Error> {
        let (exchange, is_mandatory) = (short(b""), vec![u8::from(!queue.is_empty())]);
        self.send(PUBLISH, &[vec![0, 0], exchange, short(queue.as_bytes()), is_mandatory].concat());
        let (class_and_weight, size) = ([0, 60, 0, 0], (body.len() as u64).to_be_bytes());
        self.write(HEADER, 1, &[&class_and_weight[..], &size, properties].concat());
        body.chunks(BODY_FRAME_BYTES).for_each(|part| self.write(BODY, 1, part));
        self.expect(ACK).await.map(drop)
    }

    pub(super) async fn close(mut self) -> Result<(), Error> {
        // Requeue the remaining messages explicitly. Closing the channel would requeue them too,
        // but as failed deliveries, which count towards `max_deliveries`.
        let (no_tag, requeue_all) = ([0; 8], [0b11]);
        self.send(NACK, &[&no_tag[..], &requeue_all].concat());

        let no_error = [0, 200, 0, 0, 0, 0, 0];
        self.call(CLOSE_CHANNEL, &no_error).await?;
        self.call(CLOSE, &no_error).await
    }

    async fn call(&mut self, method: Method, arguments: &[u8]) -> Result<(), Error> {
        self.send(method, arguments);
        self.expect(answer_to(method)).await.map(drop)
    }

    /// Reads the next frame, which must be this method, and returns its arguments.
    async fn expect(&mut self, method: Method) -> Result<Vec<u8>, Error> {
        arguments_of(method, &self.read().await?).map(<[u8]>::to_vec)
    }

    fn send(&mut self, method: Method, arguments: &[u8]) {
        let is_for_connection = matches!(method, [0, 10, ..]);
        self.write(METHOD, (!is_for_connection).into(), &[&method, arguments].concat());
    }

    fn write(&mut self, frame_type: u8, channel: u16, payload: &[u8]) {
        self.output.put_u8(frame_type);
        self.output.put_u16(channel);
        self.output.extend(long(payload));
        self.output.put_u8(0xce);
    }

    /// Sends the output, and returns the payload of the next frame.
    async fn read(&mut self) -> Result<Vec<u8>, Error> {
        let Self { stream, timeout, output } = self;
        let exchange = async {
            stream.write_all(&std::mem::take(output)).await?;
            stream.flush().await?;

            let _type_and_channel = stream.read_exact(&mut [0; 3]).await?;
            let size = stream.read_u32().await? as usize;
            if size > MAX_FRAME_BYTES {
                return Err(std::io::ErrorKind::InvalidData.into());
            }
            let mut payload = vec![0; size];
            stream.read_exact(&mut payload).await?;
            stream.read_u8().await.map(|_end| payload)
        };
        with_timeout(*timeout, async { exchange.await.map_err(io_error) }).await
    }
}

fn answer_to([a, b, c, method]: Method) -> Method {
    [a, b, c, method + 1]
}

fn arguments_of(method: Method, frame: &[u8]) -> Result<&[u8], Error> {
    frame.strip_prefix(&method).ok_or_else(|| {
        let reason: Option<&[u8]> = match frame.split_first_chunk() {
            Some((&(CLOSE | CLOSE_CHANNEL), [_, _, rest @ ..])) => take_short(&mut &*rest),
            Some((&NACK, _)) => Some(b"the queue refused the copy, and may be full"),
            _ => None,
        };
        reason.map_or_else(invalid, |reason| Error::unavailable(String::from_utf8_lossy(reason)))
    })
}

/// Returns the message with an empty body, and the size of the body that follows.
pub(crate) fn parse_message(mut arguments: &[u8], header: &[u8]) -> Option<(Message, u64)> {
    let (size, properties) = header.get(4..)?.split_first_chunk()?;
    let message = Message {
        tag: u64::from_be_bytes(arguments.split_off(..8)?.try_into().ok()?),
        is_redelivered: *arguments.split_off_first()? != 0,
        exchange: take_short(&mut arguments)?.to_vec(),
        routing_key: take_short(&mut arguments)?.to_vec(),
        properties: properties.to_vec(),
        body: Vec::new(),
    };
    Some((message, u64::from_be_bytes(*size)))
}

pub(super) fn invalid() -> Error {
    Error::unavailable("the server sent an invalid message")
}

/// Encodes a string with a one-byte length in front. Cuts the string off after 255 bytes.
pub(super) fn short(bytes: &[u8]) -> Vec<u8> {
    let bytes = bytes.get(..u8::MAX.into()).unwrap_or(bytes);
    [&[bytes.len() as u8], bytes].concat()
}

/// Encodes a string, a table or an array with a four-byte length in front.
pub(super) fn long(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

pub(super) fn take_short<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = *input.split_off_first()?;
    input.split_off(..length.into())
}

pub(super) fn take_long<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u32::from_be_bytes(input.split_off(..4)?.try_into().ok()?);
    input.split_off(..length as usize)
}
