//! Talks to the test's echo server, on a connection that outlives the call.

use std::io::{self, BufRead, BufReader, Write};
use std::sync::Mutex;

use pumphouse_sdk::log::{self, Level};
use pumphouse_sdk::tcp::TcpStream;

static KEPT: Mutex<Option<TcpStream>> = Mutex::new(None);

/// Sends the call's description, and logs `foreign-reply` if anything else comes back.
///
/// A call that will fail sends a second line, and leaves its reply unread. That tests that the host
/// discards an instance after a failed call. If the host kept the instance, the next call would
/// read the old reply, because it doesn't check `is_reusable`.
pub(crate) fn echo(port: u16, call: &str, will_fail: bool) -> io::Result<()> {
    let request = format!("{call}\n");
    let mut kept = KEPT.lock().unwrap();
    let reply = match kept.as_mut().map(|stream| exchange(stream, &request)) {
        Some(Ok(reply)) => {
            log::line(Level::Info, "reused-socket", call);
            reply
        }
        _ => exchange(kept.insert(TcpStream::connect("127.0.0.1", port)?), &request)?,
    };
    if reply != request {
        log::line(Level::Info, "foreign-reply", call);
    }

    if will_fail && let Some(stream) = kept.as_mut() {
        // The server may have closed the connection.
        let _ = stream.write_all(request.as_bytes());
    }
    Ok(())
}

fn exchange(stream: &mut TcpStream, request: &str) -> io::Result<String> {
    stream.write_all(request.as_bytes())?;
    let mut reply = String::new();
    BufReader::new(stream).read_line(&mut reply)?;
    if reply.ends_with('\n') { Ok(reply) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}
