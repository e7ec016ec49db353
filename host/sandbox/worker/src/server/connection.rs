//! A worker's end of its socket to the supervisor. Commands and replies arrive as frames, some with
//! a file descriptor, and the worker sends events.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufReader, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use parking_lot::Mutex;
use pumphouse_protocol::{Event, Id, LoadError, MAX_EVENT_BYTES, Reply, Request, encode};
use rustix::io::retry_on_intr;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, recvmsg};
use tokio::sync::oneshot;

use crate::schedule::block_for_guest;

const BUFFER_BYTES: usize = 64 * 1024;
const MAX_UNWRITTEN_BYTES: usize = 8 * 1024;

type Socket = Arc<dyn AsFd + Send + Sync>;
type OnReply = Box<dyn FnOnce(Reply, Option<OwnedFd>) + Send>;

/// The supervisor's frames, and the files that come with them.
pub(crate) struct Input(BufReader<SocketReader>);

struct SocketReader {
    socket: Socket,
    /// The received files that no frame has taken yet. `None` stands for a file that the kernel has
    /// dropped, because too many were open.
    files: VecDeque<Option<OwnedFd>>,
}

impl Input {
    pub(crate) fn new(socket: Socket) -> Self {
        Self(BufReader::with_capacity(
            BUFFER_BYTES,
            SocketReader { socket, files: VecDeque::new() },
        ))
    }

    /// Takes the file of the frame that was just read.
    pub(super) fn take_file(&mut self) -> Result<OwnedFd, LoadError> {
        let file = self.0.get_mut().files.pop_front().flatten();
        file.ok_or_else(|| LoadError::NoFile("too many open files".to_owned()))
    }
}

impl Read for Input {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }
}

impl Read for SocketReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        // Set close-on-exec. A worker may run on threads of the host, whose child processes must
        // not inherit the files.
        #[cfg(target_os = "linux")]
        let flags = RecvFlags::CMSG_CLOEXEC;
        #[cfg(not(target_os = "linux"))]
        let flags = RecvFlags::empty();

        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received = recvmsg(&*self.socket, &mut [IoSliceMut::new(bytes)], &mut control, flags)?;
        if received.flags.contains(ReturnFlags::CTRUNC) {
            self.files.push_back(None);
        }

        for message in control.drain() {
            if let RecvAncillaryMessage::ScmRights(files) = message {
                self.files.extend(files.map(Some));
            }
        }
        if !cfg!(target_os = "linux") {
            for file in self.files.iter().flatten() {
                rustix::io::fcntl_setfd(file, rustix::io::FdFlags::CLOEXEC)?;
            }
        }
        Ok(received.bytes)
    }
}

/// Sends events, and passes replies to their requests.
pub(super) struct SupervisorConnection {
    socket: Socket,
    /// The frames that wait for the next write. Locked during a write.
    unwritten: Mutex<Vec<u8>>,
    requests: Mutex<Requests>,
}

#[derive(Default)]
struct Requests {
    open: BTreeMap<Id, OnReply>,
    next_id: Id,
    is_closed: bool,
}

impl SupervisorConnection {
    pub(super) fn new(input: &Input) -> Arc<Self> {
        let socket = input.0.get_ref().socket.clone();
        Arc::new(Self { socket, unwritten: Mutex::default(), requests: Mutex::default() })
    }

    /// Sends an event, and blocks while the socket is full. Returns false if the event is too
    /// large.
    pub(super) fn send(&self, event: &Event) -> bool {
        let frame = encode(event);
        if frame.len() > MAX_EVENT_BYTES {
            return false;
        }
        self.write(&frame, 0);
        true
    }

    /// Sends a small event together with the next one, or at the next [`Self::flush`].
    pub(super) fn send_later(&self, event: &Event) {
        self.write(&encode(event), MAX_UNWRITTEN_BYTES);
    }

    pub(super) fn flush(&self) {
        self.write(&[], 0);
    }

    /// Adds a frame to the buffer. Writes the buffer if it then has more than `max_unwritten`
    /// bytes.
    fn write(&self, frame: &[u8], max_unwritten: usize) {
        block_for_guest(|| {
            let mut unwritten = self.unwritten.lock();
            unwritten.extend_from_slice(frame);
            if unwritten.len() > max_unwritten {
                self.write_all(&std::mem::take(&mut *unwritten));
            }
        });
    }

    fn write_all(&self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            match retry_on_intr(|| rustix::io::write(&*self.socket, bytes)) {
                Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
                // The thread that reads commands notices the closed socket, and ends the worker.
                Err(_) => return self.close(),
            }
        }
    }

    /// Closes the socket, and refuses all open and later requests.
    pub(super) fn close(&self) {
        let _ = rustix::net::shutdown(&*self.socket, rustix::net::Shutdown::Both);
        let mut requests = self.requests.lock();
        requests.is_closed = true;
        requests.open.clear();
    }

    /// Passes a reply to its request, if that still waits.
    pub(super) fn receive_reply(&self, request: Id, reply: Reply, socket: Option<OwnedFd>) {
        let on_reply = self.requests.lock().open.remove(&request);
        if let Some(on_reply) = on_reply {
            on_reply(reply, socket);
        }
    }

    /// Sends a request that the supervisor answers immediately, and blocks until then. Returns the
    /// request's id too.
    pub(super) fn request_blocking(self: &Arc<Self>, request: Request) -> (Id, Reply) {
        let (sender, receiver) = sync_channel(1);
        let open = self.open(request, Box::new(move |reply, _| drop(sender.send(reply))));
        (open.id, block_for_guest(|| receiver.recv()).unwrap_or(Reply::Refused))
    }

    /// Sends a request, and waits for its reply.
    pub(super) async fn request(
        self: &Arc<Self>,
        request: Request,
    ) -> (OpenRequest, Reply, Option<OwnedFd>) {
        let (sender, receiver) = oneshot::channel();
        let open = self.open(request, Box::new(|reply, socket| drop(sender.send((reply, socket)))));
        let (reply, socket) = receiver.await.unwrap_or((Reply::Refused, None));
        (open, reply, socket)
    }

    fn open(self: &Arc<Self>, request: Request, on_reply: OnReply) -> OpenRequest {
        let mut requests = self.requests.lock();
        let id = requests.next_id;
        requests.next_id += 1;
        if !requests.is_closed {
            requests.open.insert(id, on_reply);
        }
        drop(requests);

        let is_dial = matches!(request, Request::Dial { .. } | Request::DialTcp { .. });
        if !self.send(&Event::Request(id, request)) {
            self.receive_reply(id, Reply::Refused, None);
        }
        OpenRequest { connection: self.clone(), id, is_dial }
    }
}

impl std::fmt::Debug for SupervisorConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SupervisorConnection").finish_non_exhaustive()
    }
}

/// Dropping this gives up on the reply, and closes the socket that the request has opened.
pub(super) struct OpenRequest {
    connection: Arc<SupervisorConnection>,
    id: Id,
    is_dial: bool,
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.connection.requests.lock().open.remove(&self.id);
        if self.is_dial {
            self.connection.send(&Event::Disconnect(self.id));
        }
    }
}
