//! Reads what a compiler sends. The compiler may be compromised.
//!
//! The output has two frames, each with a kind, a length and its content. The host limits the
//! sizes, and stores the content without looking at it. Only compilers and workers of the same
//! tenant get it back. The host itself decodes only a `Summary`, which has only numbers.

use std::io::{self, Write};

use pumphouse_protocol::compile::{
    CompileError, DATA, INCOMPATIBLE, INVALID, MAX_ERROR_BYTES, NOT_A_COMPONENT,
};
use tokio::io::{AsyncRead, AsyncReadExt as _};

pub(super) const BUFFER_BYTES: usize = 64 * 1024;

/// Whether the compiler has accepted the component.
pub(super) type Verdict = Result<(), CompileError>;

/// Reads both frames, and writes their content to `first` and `second`. Fails if the output is
/// incomplete, malformed or too large.
pub(super) async fn read(
    mut input: impl AsyncRead + Unpin,
    (first, max_first_bytes): (impl Write, u64),
    (second, max_second_bytes): (impl Write, u64),
) -> io::Result<Verdict> {
    let mut verdict = read_frame(&mut input, first, max_first_bytes).await?;
    if verdict.is_ok() {
        verdict = read_frame(&mut input, second, max_second_bytes).await?;
    }

    if input.read(&mut [0]).await? != 0 {
        return Err(io::Error::other("unexpected data after the response"));
    }
    Ok(verdict)
}

async fn read_frame(
    mut input: impl AsyncRead + Unpin,
    data: impl Write,
    max_bytes: u64,
) -> io::Result<Verdict> {
    let to_error = match input.read_u8().await? {
        DATA => return read_content(input, data, max_bytes).await.map(Ok),
        NOT_A_COMPONENT => CompileError::NotAComponent,
        INVALID => CompileError::Invalid,
        INCOMPATIBLE => CompileError::Incompatible,
        _ => return Err(io::Error::other("malformed response")),
    };

    let mut text = Vec::new();
    read_content(input, &mut text, MAX_ERROR_BYTES as u64).await?;
    Ok(Err(to_error(String::from_utf8_lossy(&text).into_owned())))
}

/// Reads a frame's length, and copies its content to `output`. Holds only a small part in memory at
/// a time.
async fn read_content(
    mut input: impl AsyncRead + Unpin,
    mut output: impl Write,
    limit: u64,
) -> io::Result<()> {
    let length = input.read_u64_le().await?;
    if length > limit {
        let sizes = format!("{length} bytes, limit {limit}");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, sizes));
    }

    let mut rest = input.take(length);
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    while rest.limit() > 0 {
        if rest.read_buf(&mut buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        output.write_all(&buffer)?;
        buffer.clear();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_protocol::compile::write_frame;

    fn encode(content: Result<Vec<u8>, CompileError>) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_frame(&mut bytes, Ok(Vec::new())).unwrap();
        write_frame(&mut bytes, content).unwrap();
        bytes
    }

    async fn decode(bytes: &[u8]) -> io::Result<Result<Vec<u8>, CompileError>> {
        let mut artifact = Vec::new();
        let verdict = read(bytes, (io::sink(), 4), (&mut artifact, 4)).await?;
        Ok(verdict.map(|()| artifact))
    }

    #[tokio::test]
    async fn responses_survive_a_round_trip() {
        assert_eq!(decode(&encode(Ok(b"code".to_vec()))).await.unwrap(), Ok(b"code".to_vec()));

        for error in [CompileError::Invalid, CompileError::Incompatible] {
            let long = encode(Err(error("x".repeat(1 << 20))));
            assert_eq!(decode(&long).await.unwrap(), Err(error("x".repeat(MAX_ERROR_BYTES))));
        }
    }

    #[tokio::test]
    async fn malformed_responses_are_rejected() {
        let good = encode(Ok(b"code".to_vec()));
        for length in 0..good.len() {
            assert!(decode(&good[..length]).await.is_err(), "the first {length} bytes");
        }

        let mut endless = good.clone();
        endless[1..9].copy_from_slice(&u64::MAX.to_le_bytes());
        let more = [&good[..], b"!"].concat();
        let too_large = encode(Ok(b"large".to_vec()));
        for bytes in [&b"garbage of a shell\n"[..], &endless, &more, &too_large] {
            assert!(decode(bytes).await.is_err(), "{bytes:?}");
        }
    }
}
