//! Compresses bodies that are too large for the broker. The broker's limit applies to the
//! compressed size, so a received body can exceed the limit once it is decompressed. Its dead
//! letter then fits only if we compress it again (C-11).

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::ZlibEncoder;
use pumphouse_contract::{TextError, text_error};
use rocketmq_model::common::sys_flag::message_sys_flag::MessageSysFlag;
use tokio::task::spawn_blocking;

use super::outgoing::{WireMessage, check_body};

/// Maximum length of a body as it is sent. If a frame exceeds 16 MiB, the broker closes the
/// connection, which all requests share.
pub(crate) const MAX_SENT_BYTES: usize = 16 * 1024 * 1024 - 512 * 1024;

/// Compresses a body that exceeds the broker's limit. The error says why it can't be sent.
pub(crate) async fn compress_if_large(
    mut wire: WireMessage,
    max_bytes: usize,
) -> Result<WireMessage, TextError> {
    if wire.body.len() <= max_bytes {
        return Ok(wire);
    }

    let body = wire.body.clone();
    let result =
        spawn_blocking(move || compress(&body, max_bytes)).await.map_err(io::Error::from).flatten();
    let (body, algorithm) = result.map_err(|error| text_error!("body not compressed: {error}"))?;
    if body.len() < wire.body.len() {
        wire.body = body.into();
        wire.sys_flag = MessageSysFlag::COMPRESSED_FLAG | algorithm;
    }

    check_body(&wire.body, MAX_SENT_BYTES)?;
    Ok(wire)
}

/// Returns the compressed body and the flag for its algorithm. Prefers zlib, which all clients can
/// read. Uses zstd if the body is too large with zlib but fits with zstd. That can happen if the
/// sender of a rejected message used zstd.
fn compress(body: &[u8], max_bytes: usize) -> io::Result<(Vec<u8>, i32)> {
    let mut encoder = ZlibEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(body)?;
    let zlib = encoder.finish()?;

    if zlib.len() > max_bytes {
        let zstd = zstd::encode_all(body, zstd::DEFAULT_COMPRESSION_LEVEL)?;
        if zstd.len() <= max_bytes {
            return Ok((zstd, MessageSysFlag::COMPRESSION_ZSTD_TYPE));
        }
    }
    Ok((zlib, MessageSysFlag::COMPRESSION_ZLIB_TYPE))
}
