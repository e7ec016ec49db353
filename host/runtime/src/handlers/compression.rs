//! Compresses a component's chunks for the store. See docs/adr/0075.
//!
//! A chunk takes milliseconds, which would delay the other tasks of an async thread.

use std::io;

use pumphouse_store::versions::CHUNK_BYTES;
use tokio::task::spawn_blocking;

pub(super) async fn compress(chunk: Vec<u8>) -> io::Result<Vec<u8>> {
    spawn_blocking(move || zstd::bulk::compress(&chunk, zstd::DEFAULT_COMPRESSION_LEVEL)).await?
}

/// Returns other bytes unchanged, because a store may have chunks from before they were compressed.
/// The component's digest shows whether they are damaged.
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
