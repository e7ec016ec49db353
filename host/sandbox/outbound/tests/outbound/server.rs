//! A server that keeps its connections open, and misbehaves if the path of a request asks for it.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use parking_lot::Mutex;
use pumphouse_test_support::eventually;
use rustls::HandshakeKind;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader,
};
use tokio::net::TcpSocket;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
/// The size of a large body, which exceeds every buffer between the client and the server.
pub(crate) const LARGE: u64 = 70 << 20;

#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) port: u16,
    pub(crate) log: Arc<Mutex<Log>>,
    /// A request for `/gate` needs a permit to get its answer.
    pub(crate) gate: Arc<Semaphore>,
}

#[derive(Default)]
pub(crate) struct Log {
    pub(crate) accepted: usize,
    pub(crate) closed: usize,
    pub(crate) resumed_sessions: usize,
    /// The first line and the headers of each request.
    pub(crate) heads: Vec<String>,
    /// The length of each complete body.
    pub(crate) bodies: Vec<u64>,
}

impl Server {
    pub(crate) fn start() -> Self {
        Self::start_with(None)
    }

    /// Has a certificate for `localhost`. Also returns the file of its authority.
    pub(crate) fn start_tls(folder: &Path) -> (Self, PathBuf) {
        let key = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let path = folder.join("ca.pem");
        std::fs::write(&path, key.cert.pem()).unwrap();

        #[expect(deprecated, reason = "we keep ring; see ADR 110")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let private_key = PrivateKeyDer::try_from(key.signing_key.serialize_der()).unwrap();
        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![key.cert.der().clone()], private_key)
            .unwrap();
        (Self::start_with(Some(Arc::new(config).into())), path)
    }

    fn start_with(tls: Option<TlsAcceptor>) -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let listener = socket.listen(1_024).unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = Self { port, log: Arc::default(), gate: Arc::new(Semaphore::new(0)) };

        let shared = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                shared.log.lock().accepted += 1;
                tokio::spawn(shared.clone().accept(stream, tls.clone()));
            }
        });
        server
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    pub(crate) fn accepted(&self) -> usize {
        self.log.lock().accepted
    }

    pub(crate) fn requests(&self) -> usize {
        self.log.lock().heads.len()
    }

    pub(crate) async fn wait_until(&self, condition: impl Fn(&Log) -> bool) {
        eventually("an event on the server", || condition(&self.log.lock())).await;
        // Lets the client's runtime notice what the server did.
        sleep(Duration::from_millis(2)).await;
    }

    async fn accept(self, stream: tokio::net::TcpStream, tls: Option<TlsAcceptor>) {
        if let Some(tls) = tls {
            let stream = tls.accept(stream).await.unwrap();
            let is_resumed = stream.get_ref().1.handshake_kind() == Some(HandshakeKind::Resumed);
            self.log.lock().resumed_sessions += usize::from(is_resumed);
            let _ = self.serve(stream).await;
        } else {
            let _ = self.serve(stream).await;
        }
        self.log.lock().closed += 1;
    }

    async fn serve(&self, stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut is_first = true;
        loop {
            let head = read_head(&mut stream).await?;
            self.log.lock().heads.push(head.clone());
            let path = head.split(' ').nth(1).unwrap();
            if path == "/early" {
                stream.write_all(OK.as_bytes()).await?;
            }
            let length = read_body(&mut stream, &head).await?;
            self.log.lock().bodies.push(length);

            match path {
                "/early" | "/silent" => {}
                "/only-first" if !is_first => return Ok(()),
                "/gate" => {
                    self.gate.acquire().await.unwrap().forget();
                    stream.write_all(OK.as_bytes()).await?;
                }
                "/then-close" => return stream.write_all(OK.as_bytes()).await,
                _ => stream.write_all(&answer(path)).await?,
            }
            if path == "/large" {
                let chunk = vec![0; 1 << 20];
                for _ in 0..LARGE >> 20 {
                    stream.write_all(&chunk).await?;
                }
            }
            is_first = false;
        }
    }
}

fn answer(path: &str) -> Vec<u8> {
    let head = |header: &str, length: u64| {
        format!("HTTP/1.1 200 OK\r\n{header}content-length: {length}\r\n\r\n").into_bytes()
    };
    match path {
        "/twice" => [OK, "HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nforged"].concat().into(),
        "/hints" => ["HTTP/1.1 103 Early Hints\r\n\r\n", OK].concat().into(),
        "/processing" => "HTTP/1.1 102 Processing\r\n\r\n".repeat(100).into(),
        "/unfinished" => head("", 100),
        "/large" => head("", LARGE),
        "/brief" => head("keep-alive: timeout=5, max=100\r\n", 0),
        "/chunked" => {
            "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\no\r\n1\r\nk\r\n0\r\n\r\n"
                .into()
        }
        "/gzip" => [head("content-encoding: gzip\r\n", gzip().len() as u64), gzip()].concat(),
        _ => OK.into(),
    }
}

/// The body of `/gzip`.
pub(crate) fn gzip() -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(b"unpacked").unwrap();
    encoder.finish().unwrap()
}

pub(crate) async fn read_head(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head += &read_line(stream).await?;
    }
    Ok(head)
}

async fn read_body(stream: &mut (impl AsyncBufRead + Unpin), head: &str) -> io::Result<u64> {
    if !head.contains("transfer-encoding: chunked") {
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        return skip(stream, length.map_or(0, |length| length.parse().unwrap())).await;
    }

    let mut total = 0;
    loop {
        let length = u64::from_str_radix(read_line(stream).await?.trim(), 16).unwrap();
        total += skip(stream, length).await?;
        read_line(stream).await?;
        if length == 0 {
            return Ok(total);
        }
    }
}

async fn read_line(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<String> {
    let mut line = String::new();
    let length = stream.read_line(&mut line).await?;
    if length == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(line) }
}

async fn skip(stream: &mut (impl AsyncBufRead + Unpin), length: u64) -> io::Result<u64> {
    let skipped = tokio::io::copy_buf(&mut stream.take(length), &mut tokio::io::sink()).await?;
    if skipped < length { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(length) }
}
