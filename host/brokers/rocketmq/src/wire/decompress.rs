//! Decompresses message bodies. RocketMQ's clients compress large ones.

use std::io::{self, Read};

use bytes::Bytes;
use pumphouse_contract::{TextError, text_error};
use rocketmq_model::common::sys_flag::message_sys_flag::MessageSysFlag;

/// Maximum length of a decompressed body. RocketMQ's clients send up to 4 MiB by default, but a
/// compressed body of zeros can expand to a thousand times its size.
pub(super) const MAX_BODY_BYTES: usize = 64 * 1024 * 1024;

/// [`MAX_BODY_BYTES`] as a power of two, for zstd's window.
const WINDOW_LOG: u32 = 26;

/// Returns the decompressed body, or the same one if it isn't compressed.
///
/// # Errors
/// Why the body can't be decompressed.
pub(crate) fn decompress(body: Bytes, sys_flag: i32) -> Result<Bytes, TextError> {
    if sys_flag & MessageSysFlag::COMPRESSED_FLAG == 0 {
        return Ok(body);
    }
    let algorithm = (sys_flag & MessageSysFlag::COMPRESSION_TYPE_COMPARATOR) >> 8;
    let result = match algorithm {
        1 => read_limited(lz4_flex::frame::FrameDecoder::new(body.as_ref())),
        2 => decompress_zstd(&body),
        // 3 is zlib. Clients before 5.0 use zlib too, but leave the algorithm at 0.
        0 | 3 => read_limited(flate2::read::ZlibDecoder::new(body.as_ref())),
        other => {
            return Err(text_error!("the body has an unknown compression algorithm ({other})"));
        }
    };
    result.map_err(|error| text_error!("the body can't be decompressed: {error}"))
}

fn decompress_zstd(body: &[u8]) -> io::Result<Bytes> {
    let mut decoder = zstd::stream::read::Decoder::new(body)?;
    decoder.window_log_max(WINDOW_LOG)?;
    read_limited(decoder)
}

fn read_limited(source: impl Read) -> io::Result<Bytes> {
    let mut body = Vec::new();
    source.take(MAX_BODY_BYTES as u64 + 1).read_to_end(&mut body)?;
    if body.len() > MAX_BODY_BYTES {
        return Err(io::Error::other(format!("it expands to more than {MAX_BODY_BYTES} bytes")));
    }
    Ok(body.into())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    const COMPRESSED: i32 = MessageSysFlag::COMPRESSED_FLAG;

    fn zlib(body: &[u8]) -> Bytes {
        let mut encoder =
            flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::default());
        encoder.write_all(body).expect("in memory");
        encoder.finish().expect("in memory").into()
    }

    fn lz4(body: &[u8]) -> Bytes {
        let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
        encoder.write_all(body).expect("in memory");
        encoder.finish().expect("in memory").into()
    }

    #[test]
    fn every_compression_algorithm_is_supported() {
        let body = "a body of some length, ".repeat(500);
        let zstd: Bytes = zstd::encode_all(body.as_bytes(), 0).expect("in memory").into();
        for (compressed, flag) in [
            (lz4(body.as_bytes()), MessageSysFlag::COMPRESSION_LZ4_TYPE),
            (zstd, MessageSysFlag::COMPRESSION_ZSTD_TYPE),
            (zlib(body.as_bytes()), MessageSysFlag::COMPRESSION_ZLIB_TYPE),
            (zlib(body.as_bytes()), 0),
        ] {
            assert_eq!(
                decompress(compressed, COMPRESSED | flag).as_deref(),
                Ok(body.as_bytes()),
                "{flag}"
            );
        }
        let plain = Bytes::from_static(b"plain");
        assert_eq!(decompress(plain.clone(), MessageSysFlag::COMPRESSION_ZLIB_TYPE), Ok(plain));
    }

    #[test]
    fn invalid_compressed_data_is_an_error() {
        for algorithm in 0..8 {
            let error = decompress(Bytes::from_static(b"nonsense"), COMPRESSED | algorithm << 8);
            assert!(
                error.expect_err("nonsense").to_string().starts_with("the body"),
                "{algorithm}"
            );
        }
    }

    /// A small body must not exhaust the memory.
    #[test]
    fn decompression_stops_at_the_size_limit() {
        let bomb = zlib(&vec![0; MAX_BODY_BYTES + 1]);
        assert!(bomb.len() < 100_000);
        let error = decompress(bomb, COMPRESSED).expect_err("too long").to_string();
        assert!(error.contains("expands to more than 67108864 bytes"), "{error}");
    }
}
