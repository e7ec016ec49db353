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

/// Returns `None` if the chunk is damaged.
pub(super) async fn decompress(stored: Vec<u8>) -> io::Result<Option<Vec<u8>>> {
    Ok(spawn_blocking(move || zstd::bulk::decompress(&stored, CHUNK_BYTES).ok()).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_chunk_is_restored_unless_it_is_damaged() {
        let chunk = b"\0asm".repeat(CHUNK_BYTES / 4);
        let compressed = compress(chunk.clone()).await.unwrap();
        assert!(compressed.len() < 1_000, "{}", compressed.len());

        assert!(decompress(compressed).await.unwrap() == Some(chunk.clone()));
        assert!(decompress(chunk).await.unwrap().is_none());
    }

    #[tokio::test]
    async fn nothing_expands_to_more_than_a_chunk() {
        let too_large = compress(vec![0; CHUNK_BYTES + 1]).await.unwrap();
        assert!(decompress(too_large).await.unwrap().is_none());
    }
}
