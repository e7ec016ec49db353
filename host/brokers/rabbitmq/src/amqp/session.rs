//! An AMQP session on its own connection to RabbitMQ, and the task that runs it.
//!
//! Callers change the shared [`State`], which appends frames to its output buffer. The session's
//! background task writes those frames to the socket. It also reads RabbitMQ's frames, applies them
//! to the state, and wakes the callers. All methods are cancel-safe.

use std::convert::Infallible;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

use super::Field::{Bool, Described, List, Map, Null, Symbol, Text, Ubyte, Uint};
use super::frame::{
    self, ATTACH, BEGIN, CLOSE, DETACH, DISPOSITION, END, FLOW, INCOMING_WINDOW, OUTGOING_WINDOW,
    Output, TRANSFER,
};
use super::handshake::{io_error, performative, read_frame, read_more};
use super::receiver::{self, Receiver};
use super::sender::{self, Sender};
use super::{DeliveryState, Error, Transfer, Transport, Value};

/// How long a closing connection waits for RabbitMQ's answer.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

// The descriptors of a link's two ends.
const SOURCE: u64 = 0x28;
const TARGET: u64 = 0x29;

/// The links of a session, with their addresses.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Links<'a> {
    Sender(&'a str),
    Receiver(&'a str),
    /// One link for management requests, and one for their responses. Neither side confirms the
    /// messages on these links.
    Pair(&'a str),
}

/// The tasks of several sessions.
#[derive(Default)]
pub(crate) struct Tasks {
    tracker: TaskTracker,
    closing: CancellationToken,
}

impl Tasks {
    /// Closes all sessions. RabbitMQ logs a warning for each connection that just disappears.
    pub(crate) async fn close(&self) {
        self.closing.cancel();
        self.tracker.close();
        self.tracker.wait().await;
    }
}

/// Dropping a session closes its connection.
pub(crate) struct Session {
    shared: Arc<Shared>,
    _close_on_drop: DropGuard,
}

struct Shared {
    state: Mutex<State>,
    has_output: Notify,
    /// Signals that frames have arrived, or that the session has ended.
    changed: Notify,
    ended: CancellationToken,
}

#[derive(Default)]
struct State {
    output: Output,
    unattached_links: usize,
    is_pair: bool,
    /// When we began to wait for an answer from RabbitMQ. Any frame except a heartbeat restarts
    /// this time. `None` if we expect no answer.
    waiting_since: Option<Instant>,
    sender: Sender,
    receiver: Receiver,
    /// Why the session has ended.
    error: Option<Error>,
}

impl Session {
    /// Begins a session, and waits until RabbitMQ has accepted its links.
    pub(crate) async fn begin(
        transport: Transport,
        links: Links<'_>,
        tasks: &Tasks,
    ) -> Result<Self, Error> {
        let mut state = State::default();
        state.sender.max_frame_bytes = transport.max_frame_bytes;
        state.output.write(BEGIN, &[Null, Uint(0), Uint(INCOMING_WINDOW), Uint(OUTGOING_WINDOW)]);
        state.unattached_links = write_attaches(&mut state.output, links);
        state.is_pair = matches!(links, Links::Pair(_));

        let shared = Arc::new(Shared {
            state: Mutex::new(state),
            has_output: Notify::new(),
            changed: Notify::new(),
            ended: tasks.closing.child_token(),
        });
        tasks.tracker.spawn(shared.clone().run(transport));

        let session = Self { _close_on_drop: shared.ended.clone().drop_guard(), shared };
        session.wait(|state| (state.unattached_links == 0).then_some(())).await?;
        Ok(session)
    }

    /// A token that is cancelled when the session ends. Cancelling the token closes the session.
    pub(crate) fn ended(&self) -> &CancellationToken {
        &self.shared.ended
    }

    /// Waits until the session ends, and returns why.
    pub(crate) async fn wait_for_end(&self) -> Error {
        let Err(error) = self.wait(|_| None::<Infallible>).await;
        error
    }

    pub(crate) fn max_message_bytes(&self) -> Option<usize> {
        self.shared.state.lock().sender.max_message_bytes
    }

    /// Whether RabbitMQ accepts no messages on this connection, as during a memory or disk alarm.
    pub(crate) fn is_blocked(&self) -> bool {
        !self.shared.state.lock().output.may_transfer()
    }

    /// Sends a message, and waits until all its queues have stored it.
    pub(crate) async fn publish(&self, payload: Bytes) -> Result<(), Error> {
        if let Some(max) = self.max_message_bytes().filter(|max| payload.len() > *max) {
            let text = format!("it has {} bytes, but the limit is {max}", payload.len());
            return Err(Error::new(ErrorKind::Refused, text));
        }

        let (confirmation, answer) = oneshot::channel();
        self.shared.update(|state| state.sender.push(payload, Some(confirmation)))?;
        match answer.await {
            Ok(result) => result,
            // `confirmation` was dropped without an answer, which happens only when the session
            // ends.
            Err(_) => Err(self.wait_for_end().await),
        }
    }

    /// Sends a request on a pair of links, and waits for the response.
    pub(crate) async fn request(&self, payload: Bytes) -> Result<Transfer, Error> {
        // RabbitMQ must have the credit for the response before it gets the request. We can grant
        // credit only when RabbitMQ has answered our previous flow frame, so wait for that.
        self.wait(|state| (!state.receiver.is_flow_in_flight).then_some(())).await?;
        let mut demand = Demand::new(&self.shared, 1)?;
        self.shared.update(|state| state.sender.push(payload, None))?;
        self.wait(|state| demand.take(state)?.pop()).await
    }

    /// Waits for up to `max` messages. If `deadline` comes first, returns what the queue has now.
    pub(crate) async fn receive(
        &self,
        max: usize,
        deadline: impl Future<Output = ()>,
    ) -> Result<Vec<Transfer>, Error> {
        let mut demand = Demand::new(&self.shared, max)?;
        tokio::select! {
            biased;
            transfers = self.wait(|state| demand.take(state)) => return transfers,
            () = deadline => {}
        }

        let drain = self.shared.update(|state| {
            demand.withdraw(state);
            state.receiver.request_drain(max)
        })?;
        self.wait(|state| match demand.take(state) {
            None if state.receiver.drains_done >= drain => Some(Vec::new()),
            taken => taken,
        })
        .await
    }

    /// Takes back the unused credit, and returns the buffered messages that no receive is waiting
    /// for. The flag is false if RabbitMQ may have more messages for us that didn't fit into the
    /// inbox. The caller must then call this method again.
    pub(crate) async fn take_surplus(&self) -> Result<(Vec<Transfer>, bool), Error> {
        let drain = self.shared.update(|state| state.receiver.request_drain(0))?;
        self.wait(|State { receiver, .. }| {
            let needed = receiver.demand.min(receiver.inbox.len());
            let is_complete = receiver.drains_done >= drain;
            let frees_room =
                receiver.is_full() && receiver.inbox.range(needed..).any(|it| !it.is_local);
            (is_complete || frees_room)
                .then(|| (receiver.inbox.split_off(needed).into(), is_complete))
        })
        .await
    }

    /// Puts an unsettled delivery back into the inbox with this payload, so that a receive gets it
    /// again. RabbitMQ isn't involved.
    pub(crate) fn redeliver(&self, id: u32, payload: Bytes) {
        let transfer = Transfer { id, payload, is_local: true };
        self.shared.state.lock().receiver.inbox.push_back(transfer);
        self.shared.changed.notify_waiters();
    }

    /// The number of messages that no receive has taken yet.
    pub(crate) fn buffered(&self) -> usize {
        self.shared.state.lock().receiver.inbox.len()
    }

    /// Settles deliveries, and waits until RabbitMQ has passed the outcomes on to the queue.
    pub(crate) async fn settle(
        &self,
        mut outcomes: Vec<(u32, DeliveryState)>,
    ) -> Result<(), Error> {
        outcomes.sort_by_key(|(id, _)| *id);
        let last =
            self.shared.update(|state| state.receiver.settle(&outcomes, &mut state.output))?;
        self.wait(|state| (state.receiver.dispositions_done >= last).then_some(())).await
    }

    /// Calls `check` after each change, until it returns something or the session ends.
    async fn wait<T>(&self, mut check: impl FnMut(&mut State) -> Option<T>) -> Result<T, Error> {
        loop {
            let changed = self.shared.changed.notified(); // before the check, so none is missed
            if let Some(result) = self.shared.update(&mut check)? {
                return Ok(result);
            }
            changed.await;
        }
    }
}

/// Adds a waiting receive's `max` to the receiver's `demand`, which decides how much credit we
/// grant. Subtracts it again when the receive gets messages or is dropped.
struct Demand<'a> {
    shared: &'a Shared,
    max: usize,
    is_counted: bool,
}

impl<'a> Demand<'a> {
    fn new(shared: &'a Shared, max: usize) -> Result<Self, Error> {
        shared.update(|state| state.receiver.demand += max)?;
        Ok(Self { shared, max, is_counted: true })
    }

    /// Takes up to `max` messages from the inbox, and withdraws the demand under the same lock.
    /// Otherwise, the receiver would see a demand without messages for it, and grant credit again.
    fn take(&mut self, state: &mut State) -> Option<Vec<Transfer>> {
        let count = state.receiver.inbox.len().min(self.max);
        (count > 0).then(|| {
            self.withdraw(state);
            state.receiver.inbox.drain(..count).collect()
        })
    }

    fn withdraw(&mut self, state: &mut State) {
        if mem::take(&mut self.is_counted) {
            state.receiver.demand -= self.max;
        }
    }
}

impl Drop for Demand<'_> {
    fn drop(&mut self) {
        if self.is_counted {
            // This fails only if the session has ended.
            let shared = self.shared;
            let _ = shared.update(|state| self.withdraw(state));
        }
    }
}

/// Writes an attach frame for each link, which asks RabbitMQ to open it. Returns the number of
/// links.
fn write_attaches(output: &mut Output, links: Links<'_>) -> usize {
    let (Links::Sender(address) | Links::Receiver(address) | Links::Pair(address)) = links;
    let (handles, is_pair): (&[u32], _) = match links {
        Links::Sender(_) => (&[sender::HANDLE], false),
        Links::Receiver(_) => (&[receiver::HANDLE], false),
        Links::Pair(_) => (&[sender::HANDLE, receiver::HANDLE], true),
    };
    let (theirs, ours) = (List(&[Text(address)]), List(&[]));
    let properties = if is_pair { Map(&[(Symbol("paired"), Bool(true))]) } else { Null };

    for &handle in handles {
        let is_receiver = handle == receiver::HANDLE;
        let (source, target) = if is_receiver { (&theirs, &ours) } else { (&ours, &theirs) };
        let fields = [
            Text("pumphouse"),
            Uint(handle),
            Bool(is_receiver),
            Ubyte(is_pair.into()), // whether messages need no confirmation
            Null,
            Described(SOURCE, source),
            Described(TARGET, target),
            Null,
            Null,
            Uint(0), // the first delivery count
            Null,
            Null,
            Null,
            properties,
        ];
        output.write(ATTACH, &fields);
    }
    handles.len()
}

impl Shared {
    /// Changes the state, and then queues the frames that the new state calls for: a renewed
    /// window, more credit, or messages that can now be sent.
    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> Result<T, Error> {
        let state = &mut *self.state.lock();
        if let Some(error) = &state.error {
            return Err(error.clone());
        }

        let result = change(state);
        state.receiver.renew_window(&mut state.output);
        state.receiver.send_flow(&mut state.output);
        state.sender.send(&mut state.output);
        state.waiting_since =
            state.is_waiting().then(|| state.waiting_since.unwrap_or_else(Instant::now));
        if !state.output.bytes.is_empty() {
            self.has_output.notify_one();
        }
        Ok(result)
    }

    async fn run(self: Arc<Self>, transport: Transport) {
        let Transport { node, stream, mut input, heartbeat, max_silence, .. } = transport;
        let (mut reader, mut writer) = tokio::io::split(stream);
        let mut unwritten = Bytes::new();

        let error = tokio::select! {
            Err(error) = self.read(&mut reader, &mut input, max_silence) => error,
            Err(error) = self.write(&mut writer, &mut unwritten, heartbeat) => error,
            () = self.ended.cancelled() => Error::unavailable("the host closed the connection"),
        };

        // Replacing the state drops the inbox and all pending confirmations, which wakes the
        // callers of `publish`.
        let ended = State { error: Some(error), ..State::default() };
        let State { mut output, waiting_since, .. } = mem::replace(&mut *self.state.lock(), ended);
        // If the node has left us waiting for an answer, it may be cut off from its cluster. Such a
        // node may still accept logins, so make new connections try another node first. Count even
        // a quarter of `max_silence` as too long, because a caller usually times out and drops the
        // session before `max_silence` is over.
        if waiting_since.is_some_and(|since| since.elapsed() > max_silence / 4) {
            node.avoid();
        }
        self.ended.cancel();
        self.changed.notify_waiters();

        output.write(CLOSE, &[]);
        let close = async {
            // A frame may be half written. Finish it first, or RabbitMQ would read our next bytes
            // as the rest of that frame, and they could end up in a message.
            write_all(&mut writer, &mut unwritten).await?;
            write_all(&mut writer, &mut output.bytes.into()).await?;
            while performative(&read_frame(&mut reader, &mut input).await?)?.descriptor
                != Some(CLOSE)
            {}
            Ok::<_, Error>(())
        };
        let _ = timeout(CLOSE_TIMEOUT, close).await;
    }

    async fn read(
        &self,
        reader: &mut (impl AsyncRead + Unpin),
        input: &mut BytesMut,
        max_silence: Duration,
    ) -> Result<Infallible, Error> {
        loop {
            let read = timeout(max_silence, read_more(reader, input)).await;
            read.map_err(|_| Error::timed_out(max_silence))??;

            self.update(|state| {
                while let Some(frame) = frame::take(input)? {
                    state.apply(&frame)?;
                }
                // A node that is cut off from its cluster still sends heartbeats, so the read above
                // doesn't time out. Limit the wait for an answer separately.
                if state.waiting_since.is_some_and(|since| since.elapsed() > max_silence) {
                    let text = "the queue doesn't answer; check that most of its nodes are running";
                    return Err(Error::unavailable(text));
                }
                Ok(())
            })??;
            self.changed.notify_waiters();
        }
    }

    async fn write(
        &self,
        writer: &mut (impl AsyncWrite + Unpin),
        unwritten: &mut Bytes,
        heartbeat: Duration,
    ) -> Result<Infallible, Error> {
        loop {
            *unwritten = mem::take(&mut self.state.lock().output.bytes).into();
            write_all(writer, unwritten).await?;

            if timeout(heartbeat, self.has_output.notified()).await.is_err() {
                frame::write_heartbeat(&mut self.state.lock().output.bytes);
            }
        }
    }
}

/// If this is cancelled, `bytes` keeps what wasn't written.
async fn write_all(writer: &mut (impl AsyncWrite + Unpin), bytes: &mut Bytes) -> Result<(), Error> {
    writer.write_all_buf(bytes).await.map_err(io_error)?;
    writer.flush().await.map_err(io_error)
}

impl State {
    /// Whether RabbitMQ owes us an answer.
    fn is_waiting(&self) -> bool {
        // During a memory or disk alarm, the node is healthy but takes no messages, so a missing
        // confirmation doesn't count then.
        let awaits_confirmation = !self.sender.unconfirmed.is_empty() && self.output.may_transfer();
        let awaits_response = self.is_pair && self.receiver.credit > 0;
        // RabbitMQ answers a flow frame only after the messages that it has assigned to us. While
        // our inbox is full, it can't send those messages, so the delay isn't its fault.
        let awaits_flow = self.receiver.is_flow_in_flight && !self.receiver.is_full();
        self.unattached_links > 0 || awaits_flow || awaits_confirmation || awaits_response
    }

    /// Applies one of RabbitMQ's frames. An error ends the session.
    fn apply(&mut self, mut frame: &[u8]) -> Result<(), Error> {
        if frame.is_empty() {
            return Ok(());
        }
        let performative = Value::take(&mut frame).ok_or_else(frame::invalid)?;
        // Any frame restarts the wait. The answer that we expect may come after many messages,
        // which take time on a slow network.
        self.waiting_since = None;

        match performative.descriptor {
            Some(BEGIN) => {
                let [_, next_outgoing_id, window] = performative.fields().map(number);
                (self.output.next_incoming_id, self.output.window_end) = (next_outgoing_id, window);
            }
            Some(ATTACH) => self.on_attach(performative),
            Some(FLOW) => self.on_flow(performative),
            Some(TRANSFER) => {
                let [_, id, _, _, _, has_more] = performative.fields();
                self.output.next_incoming_id = self.output.next_incoming_id.wrapping_add(1);
                self.receiver.on_transfer(number(id), has_more.is_true(), frame);
            }
            Some(DISPOSITION) => return self.on_disposition(performative),
            Some(DETACH) => {
                let [_, _, error] = performative.fields();
                return Err(frame::to_error(error));
            }
            Some(END | CLOSE) => {
                let [error] = performative.fields();
                return Err(frame::to_error(error));
            }
            _ => return Err(frame::invalid()),
        }
        Ok(())
    }

    fn on_attach(&mut self, attach: Value<'_>) {
        let [_, handle, _, _, _, source, target, _, _, _, max_message_bytes] = attach.fields();
        let is_sender = number(handle) == sender::HANDLE;
        // RabbitMQ refuses a link by leaving its own end (the target or the source) out of its
        // answer. Such a link stays unattached here, until a detach frame brings the error.
        let their_end = if is_sender { target } else { source };
        self.unattached_links = self.unattached_links.saturating_sub((!their_end.is_null()).into());
        if is_sender {
            self.sender.max_message_bytes = max_message_bytes.integer().filter(|max| *max > 0);
        }
    }

    fn on_flow(&mut self, flow: Value<'_>) {
        let [next_incoming_id, window, _, _, handle, delivery_count, credit] = flow.fields();
        self.output.window_end = number(next_incoming_id).wrapping_add(number(window));

        let (delivery_count, credit) = (number(delivery_count), number(credit));
        match handle.integer() {
            Some(sender::HANDLE) => self.sender.credit_end = delivery_count.wrapping_add(credit),
            Some(receiver::HANDLE) => self.receiver.on_flow(delivery_count, credit),
            _ => {}
        }
    }

    fn on_disposition(&mut self, disposition: Value<'_>) -> Result<(), Error> {
        let [is_receiver, first, last, is_settled, outcome] = disposition.fields();
        if is_receiver.is_true() {
            self.sender.confirm(number(first), last.integer().unwrap_or(number(first)), outcome);
        } else if is_settled.is_true() {
            self.receiver.dispositions_done += 1;
        } else {
            // Since version 4.3, RabbitMQ sends this frame when it takes back a message that we
            // have held for longer than its consumer timeout. The host must stop working on that
            // message, so end the session.
            let text = "the server took back a message after its consumer timeout; raise that timeout above the handler's deadline plus the longest delay";
            return Err(Error::unavailable(text));
        }
        Ok(())
    }
}

fn number(value: Value<'_>) -> u32 {
    value.integer().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the frame by hand, because the RabbitMQ of our integration tests is too old to send
    /// it.
    #[test]
    fn a_consumer_timeout_ends_the_session_and_confirms_no_settlement() {
        let (is_receiver, is_settled) = (Bool(false), Bool(false));
        let released = Described(frame::RELEASED, &List(&[]));
        let mut frame = Vec::new();
        List(&[is_receiver, Uint(0), Null, is_settled, released]).write_as(DISPOSITION, &mut frame);

        let mut state = State::default();
        assert!(state.apply(&frame).unwrap_err().text.contains("consumer timeout"));
        assert_eq!(state.receiver.dispositions_done, 0);
    }
}
