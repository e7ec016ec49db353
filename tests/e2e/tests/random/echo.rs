//! The server for handlers with a socket. It sends each line back.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::LazyLock;
use std::thread;

/// Then the server closes the connection, which the handler's next call finds out.
const LINES_PER_CONNECTION: usize = 7;

/// All runs share the server. It ends with the process.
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
        stream.write_all(format!("{}\n", line?).as_bytes())?;
    }
    Ok(())
}
