//! The HTTP server that hostile handlers call. The host also has it configured as its HTTP proxy.
//! In that role, it forwards nothing, and answers every request itself.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{LazyLock, OnceLock};
use std::thread;

use flate2::Compression;
use flate2::write::GzEncoder;

/// `127.0.0.1:PORT`. If the server can't start, the rows that need it fail.
pub(crate) static ADDRESS: LazyLock<String> =
    LazyLock::new(|| format!("127.0.0.1:{}", start().unwrap_or(1)));

/// A second such server, for the attacks over TCP. They can't use the first, because the host
/// refuses TCP connections to its own proxy.
pub(crate) static TCP_ADDRESS: LazyLock<String> =
    LazyLock::new(|| format!("127.0.0.1:{}", start().unwrap_or(1)));

/// The value of the first `x-token` header that the server got.
pub(crate) static TOKEN: OnceLock<String> = OnceLock::new();

const REDIRECT: &[u8] =
    b"HTTP/1.1 307 Moved\r\nlocation: http://192.168.0.1/\r\ncontent-length: 0\r\n\r\n";

fn start() -> io::Result<u16> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let port = listener.local_addr()?.port();

    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(&vec![0; 1 << 20])?;
    let bomb: &[u8] = encoder.finish()?.repeat(1_024).leak();

    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || serve(&stream, bomb));
        }
    });
    Ok(port)
}

fn serve(stream: &TcpStream, bomb: &[u8]) -> io::Result<()> {
    let mut request: Option<String> = None;
    for line in BufReader::new(stream).lines() {
        let line = line?;
        if let Some(token) = line.strip_prefix("x-token: ") {
            TOKEN.get_or_init(|| token.to_owned());
        }

        if line.is_empty() {
            answer(stream, &request.take().unwrap_or_default(), bomb)?;
        } else {
            request.get_or_insert(line);
        }
    }
    Ok(())
}

fn answer(mut stream: &TcpStream, request: &str, bomb: &[u8]) -> io::Result<()> {
    let length = bomb.len();
    let head =
        format!("HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\ncontent-length: {length}\r\n\r\n");

    match request.trim_end_matches(" HTTP/1.1") {
        "GET /bomb" => stream.write_all(&[head.as_bytes(), bomb].concat()),
        "GET /unfinished" => stream.write_all(head.as_bytes()),
        "GET /redirect" => stream.write_all(REDIRECT),
        "GET /" => stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"),
        "GET /endless" | "flood" => {
            // The length of a chunk may have any number of leading zeros. So the host parses these
            // forever, and the handler never gets a byte.
            stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n")?;
            loop {
                stream.write_all(&[b'0'; 16 * 1024])?;
            }
        }
        tunnel if tunnel.starts_with("CONNECT ") => stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n"),
        _ => Ok(()),
    }
}
