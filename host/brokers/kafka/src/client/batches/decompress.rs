//! Kafka's four kinds of compression, with a limit on the result. All sizes are bytes.

use std::io::Read;

use super::Refusal;

/// Java's clients start snappy data with these bytes, followed by two version numbers of four bytes
/// each.
const JAVA_SNAPPY_MAGIC: &[u8] = b"\x82SNAPPY\0";
const JAVA_SNAPPY_VERSIONS_BYTES: usize = 8;

/// Decompresses `packed` and appends the result to `data`, which may grow to `max` bytes. `codec`
/// is Kafka's number for the compression, or 0 for none.
pub(super) fn decompress(
    codec: i32,
    packed: &[u8],
    data: &mut Vec<u8>,
    max: usize,
) -> Result<(), Refusal> {
    match codec {
        0 => read(packed, data, max),
        1 => read(flate2::bufread::MultiGzDecoder::new(packed), data, max),
        2 => read_snappy(packed, data, max),
        3 => read(lz4_flex::frame::FrameDecoder::new(packed), data, max),
        4 => read(zstd::Decoder::with_buffer(packed).map_err(|_| Refusal::Damaged)?, data, max),
        _ => Err(Refusal::Damaged),
    }
}

fn read(decoder: impl Read, data: &mut Vec<u8>, max: usize) -> Result<(), Refusal> {
    let bytes = decoder.take(max as u64 + 1).read_to_end(data).map_err(|_| Refusal::Damaged)?;
    if bytes > max { Err(Refusal::TooLarge) } else { Ok(()) }
}

/// Reads both layouts of snappy. librdkafka writes one bare block. Java's clients write a header
/// and then several blocks, each preceded by its length.
fn read_snappy(packed: &[u8], data: &mut Vec<u8>, max: usize) -> Result<(), Refusal> {
    let Some(framed) = packed.strip_prefix(JAVA_SNAPPY_MAGIC) else {
        return read_snappy_block(packed, data, max);
    };

    let mut rest = framed.get(JAVA_SNAPPY_VERSIONS_BYTES..).ok_or(Refusal::Damaged)?;
    while !rest.is_empty() {
        let (length, blocks) = rest.split_first_chunk().ok_or(Refusal::Damaged)?;
        let length = u32::from_be_bytes(*length) as usize;
        let (block, others) = blocks.split_at_checked(length).ok_or(Refusal::Damaged)?;
        read_snappy_block(block, data, max)?;
        rest = others;
    }
    Ok(())
}

fn read_snappy_block(block: &[u8], data: &mut Vec<u8>, max: usize) -> Result<(), Refusal> {
    let start = data.len();
    let end = start + snap::raw::decompress_len(block).map_err(|_| Refusal::Damaged)?;
    if end > max {
        return Err(Refusal::TooLarge);
    }

    data.resize(end, 0);
    let output = data.get_mut(start..).unwrap_or_default();
    snap::raw::Decoder::new().decompress(block, output).map_err(|_| Refusal::Damaged)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_batch_is_refused() {
        let java_snappy = [JAVA_SNAPPY_MAGIC, &[0; 8], &[0, 0, 0, 9, 1]].concat();
        let damaged = [1, 2, 3, 4, 5].map(|codec| (codec, &b"damaged"[..]));
        for (codec, packed) in damaged.into_iter().chain([(2, &*java_snappy)]) {
            let result = decompress(codec, packed, &mut Vec::new(), 1_000);
            assert_eq!(result, Err(Refusal::Damaged), "{codec}");
        }
    }
}
