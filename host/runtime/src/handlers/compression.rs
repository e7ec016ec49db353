//! Compresses a component's chunks for the store. See docs/adr/0075.
//!
//! The work runs on a blocking thread, because a chunk takes milliseconds. On an async thread, that
//! would delay the other tasks.

use std::io;

use pumphouse_store::versions::CHUNK_BYTES;
use tokio::task::spawn_blocking;

pub(super) async fn compress(chunk: Vec<u8>) -> io::Result<Vec<u8>> {
    spawn_blocking(move || zstd::bulk::compress(&chunk, zstd::DEFAULT_COMPRESSION_LEVEL)).await?
}

/// Returns the bytes unchanged if they can't be decompressed, because a store may still have chunks
/// that an older host wrote without compression. If such a chunk is damaged instead, the check of
/// the component's digest finds that.
pub(super) async fn decompress(stored: Vec<u8>) -> io::Result<Vec<u8>> {
    Ok(spawn_blocking(|| zstd::bulk::decompress(&stored, CHUNK_BYTES).unwrap_or(stored)).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_chunk_is_restored_whether_it_was_compressed_or_not() {
        let chunk = b"\0asm".repeat(CHUNK_BYTES / 4);
        let compressed = compress(chunk.clone()).await.unwrap();
        assert!(compressed.len() < 1_000, "{}", compressed.len());

        assert!(decompress(compressed).await.unwrap() == chunk);
        assert!(decompress(chunk.clone()).await.unwrap() == chunk);
    }

    #[tokio::test]
    async fn nothing_expands_to_more_than_a_chunk() {
        let too_large = compress(vec![0; CHUNK_BYTES + 1]).await.unwrap();
        assert!(decompress(too_large.clone()).await.unwrap() == too_large);
    }
}
