//! A TCP server for the random test's handlers that keep a socket open. It sends each line back.
//! It also accepts HTTP requests without a body.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::LazyLock;
use std::thread;

/// After this many lines, the server closes the connection. So handlers regularly find their socket
/// closed, and must connect again.
const LINES_PER_CONNECTION: usize = 7;

/// The port of the server, which all runs share. The server ends with the process.
pub(crate) static PORT: LazyLock<u16> = LazyLock::new(|| {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || serve(&stream));
        }
    });
    port
});

fn serve(mut stream: &TcpStream) -> io::Result<()> {
    for line in BufReader::new(stream).lines().take(LINES_PER_CONNECTION) {
        let line = line?;
        if line.starts_with("POST /") {
            return stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
        }
        stream.write_all(format!("{line}\n").as_bytes())?;
    }
    Ok(())
}
