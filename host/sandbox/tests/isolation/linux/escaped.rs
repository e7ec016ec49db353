//! Simulates an attacker who has escaped from WebAssembly, as a bug in the engine might allow.
//!
//! This code runs as a real worker. A signal from the test hands the process over to `Attacker`,
//! which then speaks to the host directly. The body of each message names an attack, and the
//! attacker reports its result as the description of a rejection.

use std::cell::RefCell;
use std::fs::File;
use std::hint::{black_box, spin_loop};
use std::io::{self, IoSliceMut, Read, Write as _};
use std::mem::{ManuallyDrop, MaybeUninit};
use std::os::fd::{FromRawFd as _, OwnedFd};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

use pumphouse_contract::ports::GoogleTokenKind;
use pumphouse_contract::{CallUsage, FaultKind, Outcome, Reason, Rejection};
use pumphouse_sandbox::protocol::network::{HttpScheme, SocketRequest};
use pumphouse_sandbox::protocol::{
    Answer, Bounded, Command, Event, FaultData, Id, LogEntry, LogLevel, Publication, Purpose,
    Reply, Request, encode, read_frame,
};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use rustix::process::{PTracer, set_ptracer};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

use super::system_calls::{self, Targets};

pub(super) const ARGUMENT: &str = "--worker";
pub(super) const SIGNAL: i32 = libc::SIGUSR1;
/// The process's name after the signal.
pub(super) const NAME: &str = "escaped";

const MIB: usize = 1024 * 1024;

pub(super) fn main() -> ExitCode {
    refuse(serde_json::from_str(&std::env::args().nth(2).unwrap()).unwrap());
    // Allows any process to trace this one. Otherwise the kernel's Yama module would stop tracers,
    // and hide a gap in our own confinement. This fails on kernels without Yama.
    let _ = set_ptracer(PTracer::Any);
    // SAFETY: the signal handler never returns, and the test sends the signal only to a waiting
    // thread.
    unsafe { libc::signal(SIGNAL, take_over as *const () as usize) };
    pumphouse_sandbox::run_worker(std::env::args_os().skip(3))
}

/// Makes these system calls fail, as a container's seccomp profile may.
fn refuse(calls: Vec<i64>) {
    if calls.is_empty() {
        return;
    }
    let rules = calls.into_iter().map(|call| (call, Vec::new())).collect();
    let error = SeccompAction::Errno(libc::EPERM.cast_unsigned());
    let arch = std::env::consts::ARCH.try_into().unwrap();
    let filter = SeccompFilter::new(rules, SeccompAction::Allow, error, arch).unwrap();
    seccompiler::apply_filter(&BpfProgram::try_from(filter).unwrap()).unwrap();
}

extern "C" fn take_over(_signal: i32) {
    rustix::thread::set_name(&std::ffi::CString::new(NAME).unwrap()).unwrap();
    // SAFETY: the socket is never closed.
    let socket = unsafe { File::from_raw_fd(libc::STDIN_FILENO) };
    let mut attacker = Attacker {
        socket,
        passed_file: None,
        call: 0,
        previous_call: 0,
        version: 0,
        last_call_attack: String::new(),
        previous_report: RefCell::default(),
    };

    loop {
        let Command::Call(id, data) = read_frame(&mut attacker).unwrap() else { continue };
        attacker.previous_call = std::mem::replace(&mut attacker.call, id);
        attacker.version = data.version;
        let attack = match data.purpose {
            Purpose::LastCall(_) => attacker.last_call_attack.clone(),
            _ => str::from_utf8(&data.batch[0].body).unwrap().to_owned(),
        };
        attacker.run(&Vec::from_iter(attack.split(' ')));
    }
}

struct Attacker {
    socket: File,
    passed_file: Option<OwnedFd>,
    call: Id,
    previous_call: Id,
    version: Id,
    last_call_attack: String,
    /// The text of the last report. The test can't see the answer to an instance's last call, which
    /// has no message, so it asks for the text later with `repeat-report`.
    previous_report: RefCell<String>,
}

impl Attacker {
    fn run(&mut self, words: &[&str]) {
        let Self { call, previous_call, version, .. } = *self;
        match *words {
            // The confinement.
            ["system-calls", targets] => {
                let targets: Targets = serde_json::from_str(targets).unwrap();
                self.request(dial(version, "127.0.0.1", targets.granted_port));
                let socket = self.passed_file.take().unwrap();
                self.report(system_calls::try_all(&targets, &socket).join("\n"));
            }
            ["leftovers", file] => self.report(system_calls::find_leftovers(file.parse().unwrap())),

            // Requests.
            ["dial", host, port] => self.report_reply(dial(version, host, port.parse().unwrap())),
            ["dial-as", version, port] => {
                self.report_reply(dial(
                    version.parse().unwrap(),
                    "127.0.0.1",
                    port.parse().unwrap(),
                ));
            }
            ["dial-tcp", host, port] => self.report_reply(dial_tcp(call, host, port)),
            ["keep-tcp", port, outcome] => self.keep_tcp(port, outcome),
            ["hoard-tcp", port] => self.hoard_tcp(port),
            ["publish", destination] => self.report_reply(publish(call, destination, 0)),
            ["publish-as", call] => self.report_reply(publish(call.parse().unwrap(), "out", 0)),
            ["publish-for", cause] => {
                let Request::Publish { destination, message, .. } = publish(call, "out", 0) else {
                    return;
                };
                let cause = cause.parse().unwrap();
                self.report_reply(Request::Publish { call, cause, destination, message });
            }
            ["token-as", version, audience] => self.report_token(version, audience),
            ["query"] => {
                let (text, parameters) = ("SELECT 1".into(), Bounded(Vec::new()));
                self.report_reply(Request::Query { call, text, parameters });
            }

            // Answers.
            ["wait"] => {}
            ["reveal-version"] => self.report(version.to_string()),
            ["reveal-previous-call"] => self.report(previous_call.to_string()),
            ["answer-as", call] => self.finish(call.parse().unwrap(), answer(Outcome::Ack)),
            ["answer-after", millis] => {
                sleep(Duration::from_millis(millis.parse().unwrap()));
                self.finish(call, answer(Outcome::Ack));
            }
            ["acks", length] => {
                let result = Ok(Bounded(vec![Outcome::Ack; length.parse().unwrap()]));
                self.finish(call, Answer { result, ..answer(Outcome::Ack) });
            }
            ["absurd-answer"] => self.finish(call, absurd_answer()),
            ["publish-and-answer-previous-call"] => {
                let reply = self.request(publish(previous_call, "out", 0));
                self.finish(previous_call, answer(Outcome::Ack));
                self.report(format!("{reply:?}"));
            }

            // The last call.
            ["in-last-call", ref attack @ ..] => {
                self.last_call_attack = attack.join(" ");
                self.finish(call, Answer { keeps_instance: true, ..answer(Outcome::Ack) });
            }
            ["repeat-report"] => self.report(self.previous_report.take()),

            // Invalid data.
            ["garbage"] => self.write(b"\x07\0\0\0garbage"),
            ["empty-frame"] => self.write(&[0; 4]),
            ["huge-frame"] => self.write(&[0xff; 4]),
            ["huge-list"] => {
                self.report_reply(publish_headers(call, vec![Default::default(); 1_001]))
            }
            ["second-ready"] => self.send(&Event::Ready(Bounded(Vec::new()))),
            ["answer-for-a-version"] => self.finish(version, answer(Outcome::Ack)),
            ["creation-for-a-call"] => self.send(&Event::Created(call, Ok(()))),

            // Floods.
            ["half-a-frame"] => self.write(b"\0\0\0\x01half"),
            ["log-flood"] => self.flood(&log(call, "x".repeat(MIB))),
            ["unread-replies"] => self.flood(&Event::Request(0, publish(call, "out", 0))),
            ["message-flood"] => self.flood(&Event::Request(0, publish(call, "out", MIB))),
            ["dial-flood"] => self.flood(&Event::Request(0, dial(version, "127.0.0.1", 1))),
            ["header-flood"] => {
                let headers = (0..1_000).map(|n| (n.to_string(), String::new())).collect();
                self.flood(&Event::Request(0, publish_headers(call, headers)));
            }

            // Limits.
            ["spin"] => spin(),
            ["answer-and-spin"] => {
                self.report(String::new());
                spin();
            }
            ["allocate"] => std::mem::forget(black_box(vec![1_u8; 256 * MIB])),
            // Never answers, so the call stays open while the worker keeps the memory.
            ["keep", mib] => {
                std::mem::forget(black_box(vec![1_u8; mib.parse::<usize>().unwrap() * MIB]));
            }
            ["fill-sockets", port] => {
                for id in 1.. {
                    self.fill_socket(id, port);
                    sleep(Duration::from_millis(50));
                }
            }
            ["hide-full-socket", port] => {
                let sent = self.fill_socket(1, port);
                self.send(&Event::Disconnect(1));
                self.report(sent.to_string());
            }
            ["page-tables"] => system_calls::fill_page_tables(),
            ["abort"] => std::process::abort(),
            ["end-main-thread"] => system_calls::end_thread(),
            _ => panic!("unknown attack {words:?}"),
        }
    }

    fn write(&self, bytes: &[u8]) {
        if (&self.socket).write_all(bytes).is_err() {
            // The host is about to kill this process.
            sleep(Duration::MAX);
        }
    }

    fn send(&self, event: &Event) {
        self.write(&encode(event));
    }

    fn flood(&self, event: &Event) {
        let frame = encode(event);
        let frames = frame.repeat(MIB.div_ceil(frame.len()));
        loop {
            self.write(&frames);
        }
    }

    fn request(&mut self, request: Request) -> Reply {
        self.request_with_id(0, request)
    }

    /// Gets a connection from the host, and writes until its buffers are full. Never closes the
    /// socket. Returns the number of bytes written.
    fn fill_socket(&mut self, id: Id, port: &str) -> usize {
        self.request_with_id(id, dial(self.version, "127.0.0.1", port.parse().unwrap()));
        let mut socket = ManuallyDrop::new(File::from(self.passed_file.take().unwrap()));
        std::iter::from_fn(|| socket.write(&vec![0; MIB]).ok()).sum()
    }

    /// Gets a TCP connection and never closes it. Then answers with `outcome`, and tells the host
    /// that the instance stays alive.
    fn keep_tcp(&mut self, port: &str, outcome: &str) {
        self.request(dial_tcp(self.call, "127.0.0.1", port));
        std::mem::forget(self.passed_file.take().unwrap());
        let outcome = if outcome == "ack" { Outcome::Ack } else { Outcome::Defer(None) };
        self.finish(self.call, Answer { keeps_instance: true, ..answer(outcome) });
    }

    /// Connects until the host refuses.
    fn hoard_tcp(&mut self, port: &str) {
        for count in 0.. {
            let reply = self.request_with_id(count, dial_tcp(self.call, "127.0.0.1", port));
            if !matches!(reply, Reply::Connected { .. }) {
                return self.report(format!("{reply:?} after {count}"));
            }
        }
    }

    fn request_with_id(&mut self, id: Id, request: Request) -> Reply {
        self.send(&Event::Request(id, request));
        loop {
            if let Command::Reply(_, reply) = read_frame(self).unwrap() {
                return reply;
            }
        }
    }

    fn finish(&self, call: Id, answer: Answer) {
        self.send(&Event::Finished(call, Some(Box::new(answer))));
    }

    /// Ends the call with a text for the test.
    fn report(&self, description: String) {
        self.previous_report.replace(description.clone());
        let rejection = Rejection { reason: Reason::Unacceptable, description };
        self.finish(self.call, answer(Outcome::Reject(rejection)));
    }

    fn report_token(&mut self, version: &str, audience: &str) {
        let kind = GoogleTokenKind::Id(audience.into());
        match self.request(Request::GoogleToken { version: version.parse().unwrap(), kind }) {
            Reply::GoogleToken(Ok(token)) => self.report(token.value),
            reply => self.report(format!("{reply:?}")),
        }
    }

    fn report_reply(&mut self, request: Request) {
        let reply = self.request(request);
        self.report(format!("{reply:?}"));
    }
}

impl Read for Attacker {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received =
            recvmsg(&self.socket, &mut [IoSliceMut::new(bytes)], &mut control, RecvFlags::empty())?;
        if let Some(RecvAncillaryMessage::ScmRights(mut files)) = control.drain().next() {
            self.passed_file = files.next();
        }
        Ok(received.bytes)
    }
}

fn spin() {
    loop {
        spin_loop();
    }
}

fn dial(version: Id, host: &str, port: u16) -> Request {
    let request = SocketRequest {
        scheme: HttpScheme::Http,
        host: host.into(),
        port,
        allows_private: true,
        timeout: Duration::MAX,
    };
    Request::Dial { version, request }
}

fn dial_tcp(call: Id, host: &str, port: &str) -> Request {
    Request::DialTcp { call, host: host.into(), port: port.parse().unwrap() }
}

fn publish(call: Id, destination: &str, bytes: usize) -> Request {
    let message = Publication { body: vec![b'x'; bytes].into(), ..Publication::default() };
    Request::Publish { call, cause: 0, destination: destination.into(), message }
}

fn publish_headers(call: Id, headers: Vec<(String, String)>) -> Request {
    let message = Publication { headers: Bounded(headers), ..Publication::default() };
    Request::Publish { call, cause: 0, destination: "out".into(), message }
}

fn log(call: Id, text: String) -> Event {
    Event::Log(call, LogEntry::Line { level: LogLevel::Error, context: String::new(), text })
}

fn answer(outcome: Outcome) -> Answer {
    Answer {
        result: Ok(Bounded(vec![outcome])),
        usage: CallUsage::default(),
        output: Bounded::default(),
        hold: None,
        waited: Duration::ZERO,
        is_late: false,
        keeps_instance: false,
        is_spent: false,
        next_due: None,
    }
}

fn absurd_answer() -> Answer {
    let text = "\n\u{1b}[2KFORGED".repeat(10_000);
    let lines = || Bounded(vec![text.clone(); 4]);
    let (kind, detail) = (FaultKind::Trap, text.clone());
    Answer {
        result: Err(FaultData {
            kind,
            detail,
            backtrace: lines(),
            last_logs: lines(),
            missing_grant: None,
            retry_delay: Some(Duration::MAX),
        }),
        usage: CallUsage {
            cpu: Duration::MAX,
            memory_peak: u64::MAX,
            instantiation: Duration::MAX,
            host_calls: u64::MAX,
            bytes_in: u64::MAX,
            bytes_out: u64::MAX,
            requests: u64::MAX,
            sent_bytes: u64::MAX,
            has_written: true,
        },
        output: lines(),
        hold: Some(Duration::MAX),
        waited: Duration::MAX,
        is_late: true,
        keeps_instance: true,
        is_spent: false,
        next_due: Some(Duration::MAX),
    }
}
