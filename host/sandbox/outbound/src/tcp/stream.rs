//! A connected socket, with or without TLS. Nothing here blocks.

use std::any::Any;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::task::{Context, Poll};

use rustls::ClientConnection;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::types::Direction;
use crate::connect::count_steps;
use crate::dialer::Socket;

/// The size of one read from the socket. The next read waits until the guest has taken the input.
const READ_BYTES: usize = 16 * 1024;
const MAX_WRITE_BYTES: usize = 64 * 1024;
/// Maximum number of reads in one `check_input`. A server can send endless TLS records that have no
/// data, so reading until there is input might never end.
const MAX_READS_PER_CHECK: usize = 4;

pub(super) struct Stream {
    socket: TcpStream,
    _guard: Option<Box<dyn Any + Send>>,
    tls: Option<Box<ClientConnection>>,
    is_established: bool,
    /// Plain text that the guest hasn't read yet.
    input: Vec<u8>,
    has_input_ended: bool,
    /// TLS records that the kernel hasn't taken yet. Without TLS this stays empty, because writes
    /// go straight to the socket.
    output: Vec<u8>,
    output_state: OutputState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OutputState {
    Open,
    Ending,
    Ended,
}

impl Stream {
    pub(super) fn new(socket: Socket) -> io::Result<Self> {
        Ok(Self {
            socket: TcpStream::from_std(socket.stream)?,
            _guard: socket.guard,
            tls: None,
            is_established: false,
            input: Vec::new(),
            has_input_ended: false,
            output: Vec::new(),
            output_state: OutputState::Open,
        })
    }

    /// Switches to TLS. Drops buffered plain text, which an attacker could have injected before the
    /// handshake. Plain text that is still in the socket makes the handshake fail.
    pub(super) fn start_tls(&mut self, session: Box<ClientConnection>) {
        self.input.clear();
        self.has_input_ended = false;
        self.is_established = false;
        self.tls = Some(session);
    }

    pub(super) fn end_output(&mut self) {
        if self.output_state == OutputState::Open {
            self.output_state = OutputState::Ending;
        }
    }

    pub(super) fn is_established(&self) -> bool {
        self.is_established
    }

    pub(super) fn has_unsent_data(&self) -> bool {
        self.is_established && !self.output.is_empty()
    }

    /// Takes up to `max_length` buffered bytes, which may be none. Returns `None` at the end of the
    /// input.
    pub(super) fn take_input(&mut self, max_length: usize) -> Option<Vec<u8>> {
        if !self.is_established {
            Some(Vec::new())
        } else if self.input.is_empty() && self.has_input_ended {
            None
        } else if self.input.len() <= max_length {
            Some(std::mem::take(&mut self.input))
        } else {
            Some(self.input.drain(..max_length).collect())
        }
    }

    /// Accepts as many bytes as it can without waiting, and returns their number.
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_ready(Some(Direction::Write)) {
            return Ok(0);
        }

        let bytes = bytes.get(..MAX_WRITE_BYTES).unwrap_or(bytes);
        let Some(tls) = &mut self.tls else {
            return Ok(unless_blocked(self.socket.try_write(bytes))?.unwrap_or(0));
        };
        let accepted = tls.writer().write(bytes)?;
        self.send()?;
        Ok(accepted)
    }

    /// Reads straight from the kernel, bypassing Tokio's record of readiness. Tokio may not have
    /// noticed yet that the server has closed the connection.
    pub(super) fn check_input(&mut self) -> io::Result<()> {
        for _ in 0..MAX_READS_PER_CHECK {
            if self.has_input() || !self.receive(read_directly)? {
                break;
            }
        }
        self.send()
    }

    /// Sends and receives until `direction` is ready. Without a direction, waits only until the
    /// stream is established and has sent its output.
    pub(super) fn poll_ready(
        &mut self,
        cx: &mut Context<'_>,
        direction: Option<Direction>,
    ) -> Poll<io::Result<()>> {
        // This loop can't run forever: each poll of the socket uses up some of the task's Tokio
        // budget, and returns `Pending` when none is left.
        loop {
            let was_writable = self.is_writable();
            self.send()?;
            if self.is_ready(direction) {
                return Poll::Ready(Ok(()));
            }

            let needs_input = self.is_handshaking() || direction == Some(Direction::Read);
            if needs_input && !self.has_input() && self.socket.poll_read_ready(cx)?.is_ready() {
                self.receive(TcpStream::try_read)?;
                continue;
            }
            let needs_room = !was_writable || !self.output.is_empty();
            if !needs_room || self.socket.poll_write_ready(cx)?.is_pending() {
                return Poll::Pending;
            }
        }
    }

    pub(super) fn is_ready(&self, direction: Option<Direction>) -> bool {
        if !self.is_established {
            return false;
        }
        match direction {
            Some(Direction::Read) => self.has_input(),
            Some(Direction::Write) if self.output_state != OutputState::Open => true,
            Some(Direction::Write) => self.output.is_empty() && self.is_writable(),
            None => self.output.is_empty(),
        }
    }

    fn has_input(&self) -> bool {
        !self.input.is_empty() || self.has_input_ended
    }

    /// Whether Tokio considers the socket writable. False for a new socket until Tokio has had an
    /// event for it, and after a write has found the socket full.
    fn is_writable(&self) -> bool {
        self.socket.try_io(Interest::WRITABLE, || Ok(())).is_ok()
    }

    fn is_handshaking(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.is_handshaking())
    }

    /// Sends as much of the output as the kernel takes.
    fn send(&mut self) -> io::Result<()> {
        if !self.is_established {
            self.is_established = !self.is_handshaking() && self.is_writable();
        }
        let is_ending = self.is_established && self.output_state == OutputState::Ending;

        if let Some(tls) = &mut self.tls
            && self.output_state != OutputState::Ended
        {
            if is_ending {
                tls.send_close_notify();
            }
            while tls.wants_write() {
                tls.write_tls(&mut self.output)?;
            }
        }
        while !self.output.is_empty() {
            let Some(sent) = unless_blocked(self.socket.try_write(&self.output))? else {
                return Ok(());
            };
            self.output.drain(..sent);
        }

        if is_ending {
            self.output_state = OutputState::Ended;
            // If the connection is broken, the next read reports that.
            let _ = rustix::net::shutdown(&self.socket, rustix::net::Shutdown::Write);
        }
        Ok(())
    }

    /// Reads once. Returns false if nothing has arrived.
    fn receive(
        &mut self,
        read: fn(&TcpStream, &mut [u8]) -> io::Result<usize>,
    ) -> io::Result<bool> {
        let mut buffer = [0_u8; READ_BYTES];
        let Some(length) = unless_blocked(read(&self.socket, &mut buffer))? else {
            return Ok(false);
        };
        let mut received = buffer.get(..length).unwrap_or_default();
        // Many servers close without sending TLS's `close_notify`. The usual clients treat that as
        // a normal end, and so do we.
        self.has_input_ended = received.is_empty();

        let Some(tls) = &mut self.tls else {
            self.input.extend_from_slice(received);
            return Ok(true);
        };
        count_steps(received);
        while !received.is_empty() && !self.has_input_ended {
            tls.read_tls(&mut received)?;
            tls.process_new_packets().map_err(io::Error::other)?;
            let end = unless_blocked(tls.reader().read_to_end(&mut self.input))?;
            self.has_input_ended = end.is_some();
        }

        if self.has_input_ended && tls.is_handshaking() {
            return Err(io::Error::other("the server closed it during the TLS handshake"));
        }
        Ok(true)
    }
}

fn read_directly(socket: &TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    rustix::io::read(socket, buffer).map_err(io::Error::from)
}

fn unless_blocked(result: io::Result<usize>) -> io::Result<Option<usize>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
        result => result.map(Some),
    }
}
