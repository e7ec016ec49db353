//! Sends single requests to a RocketMQ server, in its own "remoting" protocol.

use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::frame::{Fields, Frame, Header};
use crate::Error;

// Longer than any answer takes, except for long polls.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A server's answer.
#[derive(Debug, Clone)]
pub struct Answer {
    /// 0 means success. [`code`](super::code) has others.
    pub code: i32,
    /// The server's message, usually for an error.
    pub remark: Option<String>,
    /// The header fields.
    pub fields: Fields,
    /// The body, not decoded.
    pub body: Bytes,
}

/// Sends one request to a name server or broker, `HOST:PORT`, on a new connection and without a
/// signature.
///
/// # Errors
/// There is no answer within 30 seconds. An answer with an error code isn't an `Err`.
pub async fn call(
    server: &str,
    code: i32,
    fields: &[(&str, &str)],
    body: &[u8],
) -> Result<Answer, Error> {
    let fields = fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let request = Header::request(code, 1, fields.collect());
    let request = Frame::new(&request, Bytes::copy_from_slice(body));
    let failed = |detail| Error::Call { endpoint: server.to_owned(), detail };
    timeout(CALL_TIMEOUT, exchange(server, &request))
        .await
        .map_err(|_| failed(format!("no answer in {} s", CALL_TIMEOUT.as_secs())))?
        .map_err(|error| failed(error.to_string()))
}

/// Like [`call`], but also fails for an error code.
///
/// # Errors
/// The server doesn't answer, or rejects the request.
pub async fn call_ok(
    server: &str,
    code: i32,
    fields: &[(&str, &str)],
    body: &[u8],
) -> Result<Answer, Error> {
    let answer = call(server, code, fields, body).await?;
    if answer.code == super::code::SUCCESS {
        return Ok(answer);
    }
    let remark = answer.remark.unwrap_or_default();
    let detail = format!("request {code} was rejected with code {}: {remark}", answer.code);
    Err(Error::Call { endpoint: server.to_owned(), detail })
}

async fn exchange(server: &str, request: &Frame) -> std::io::Result<Answer> {
    let mut stream = TcpStream::connect(server).await?;
    stream.set_nodelay(true)?;
    request.write(&mut stream).await?;
    loop {
        let frame = Frame::read(&mut stream).await?.ok_or(std::io::ErrorKind::UnexpectedEof)?;
        let header = frame.header()?;
        // Skip requests that the broker sends to its clients.
        if header.is_answer() {
            let Header { code, remark, fields, .. } = header;
            return Ok(Answer { code, remark, fields, body: frame.body });
        }
    }
}
