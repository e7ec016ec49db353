//! A worker's end of the socket to its host.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufReader, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::sync_channel;

use parking_lot::Mutex;
use rustix::io::retry_on_intr;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, recvmsg};
use tokio::sync::oneshot;

use crate::protocol::{Event, Id, MAX_EVENT_BYTES, Reply, Request, encode};
use crate::schedule::block_for_guest;

const BUFFER_BYTES: usize = 64 * 1024;

const MAX_UNWRITTEN_BYTES: usize = 8 * 1024;

type OnReply = Box<dyn FnOnce(Reply, Option<OwnedFd>) + Send>;

/// The frames that wait for the next write. Locked during a write.
static OUTPUT: Mutex<Vec<u8>> = Mutex::new(Vec::new());
static OPEN_REQUESTS: Mutex<BTreeMap<Id, OnReply>> = Mutex::new(BTreeMap::new());
static NEXT_REQUEST: AtomicU64 = AtomicU64::new(0);

/// The host's frames, and the files that come with them.
#[derive(Default)]
pub(super) struct Input {
    files: VecDeque<OwnedFd>,
}

pub(super) fn input() -> BufReader<Input> {
    BufReader::with_capacity(BUFFER_BYTES, Input::default())
}

impl Input {
    /// Takes the file of the frame that was just read.
    pub(super) fn take_file(&mut self) -> io::Result<OwnedFd> {
        self.files.pop_front().ok_or_else(|| io::Error::other("a command came without its file"))
    }
}

impl Read for Input {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received =
            recvmsg(io::stdin(), &mut [IoSliceMut::new(bytes)], &mut control, RecvFlags::empty())?;
        if received.flags.contains(ReturnFlags::CTRUNC) {
            return Err(io::Error::other("too many open files"));
        }

        for message in control.drain() {
            if let RecvAncillaryMessage::ScmRights(files) = message {
                self.files.extend(files);
            }
        }
        Ok(received.bytes)
    }
}

/// Blocks while the socket is full. Returns false if the event is too large.
pub(super) fn send(event: &Event) -> bool {
    let frame = encode(event);
    if frame.len() > MAX_EVENT_BYTES {
        return false;
    }

    write(&frame, 0);
    true
}

/// Sends a small event together with the next one, or at the next [`flush`].
pub(super) fn send_later(event: &Event) {
    write(&encode(event), MAX_UNWRITTEN_BYTES);
}

pub(super) fn flush() {
    write(&[], 0);
}

/// Adds a frame to the output, and writes that if it then has more than `max_unwritten` bytes.
fn write(frame: &[u8], max_unwritten: usize) {
    block_for_guest(|| {
        let mut output = OUTPUT.lock();
        output.extend_from_slice(frame);
        if output.len() > max_unwritten {
            write_all(&std::mem::take(&mut *output));
        }
    });
}

fn write_all(mut bytes: &[u8]) {
    while !bytes.is_empty() {
        match retry_on_intr(|| rustix::io::write(io::stdin(), bytes)) {
            Ok(written) => bytes = bytes.get(written..).unwrap_or_default(),
            // The host is gone.
            Err(_) => std::process::exit(1),
        }
    }
}

/// Passes a reply to its request, if that still waits.
pub(super) fn receive_reply(request: Id, reply: Reply, socket: Option<OwnedFd>) {
    let on_reply = OPEN_REQUESTS.lock().remove(&request);
    if let Some(on_reply) = on_reply {
        on_reply(reply, socket);
    }
}

/// Sends a request that the host answers immediately, and blocks until then. Returns the request's id
/// too.
pub(super) fn request_blocking(request: Request) -> (Id, Reply) {
    let (sender, receiver) = sync_channel(1);
    let open = OpenRequest::send(request, Box::new(move |reply, _| drop(sender.send(reply))));
    (open.id, block_for_guest(|| receiver.recv()).unwrap_or(Reply::Refused))
}

/// Sends a request, and waits for its reply.
pub(super) async fn request(request: Request) -> (OpenRequest, Reply, Option<OwnedFd>) {
    let (sender, receiver) = oneshot::channel();
    let open =
        OpenRequest::send(request, Box::new(|reply, socket| drop(sender.send((reply, socket)))));
    let (reply, socket) = receiver.await.unwrap_or((Reply::Refused, None));
    (open, reply, socket)
}

/// Dropping this gives up on the reply, and closes the connection that the request has opened.
pub(super) struct OpenRequest {
    id: Id,
    is_dial: bool,
}

impl OpenRequest {
    fn send(request: Request, on_reply: OnReply) -> Self {
        let id = NEXT_REQUEST.fetch_add(1, Relaxed);
        let is_dial = matches!(request, Request::Dial { .. });
        OPEN_REQUESTS.lock().insert(id, on_reply);
        if !send(&Event::Request(id, request)) {
            receive_reply(id, Reply::Refused, None);
        }
        Self { id, is_dial }
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        OPEN_REQUESTS.lock().remove(&self.id);
        if self.is_dial {
            send(&Event::Disconnect(self.id));
        }
    }
}
