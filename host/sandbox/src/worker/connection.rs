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

type OnReply = Box<dyn FnOnce(Reply, Option<OwnedFd>) + Send>;

/// Held while a frame is written.
static OUTPUT: Mutex<()> = Mutex::new(());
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

    block_for_guest(|| {
        let _output = OUTPUT.lock();
        let mut rest = frame.as_slice();
        while !rest.is_empty() {
            match retry_on_intr(|| rustix::io::write(io::stdin(), rest)) {
                Ok(written) => rest = rest.get(written..).unwrap_or_default(),
                // The host is gone.
                Err(_) => std::process::exit(1),
            }
        }
    });
    true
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
pub(super) async fn request(request: Request) -> (Reply, Option<OwnedFd>) {
    let (sender, receiver) = oneshot::channel();
    let _open =
        OpenRequest::send(request, Box::new(|reply, socket| drop(sender.send((reply, socket)))));
    receiver.await.unwrap_or((Reply::Refused, None))
}

/// Dropping this gives up on the reply.
struct OpenRequest {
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
        let was_open = OPEN_REQUESTS.lock().remove(&self.id).is_some();
        if was_open && self.is_dial {
            send(&Event::CancelDial(self.id));
        }
    }
}
