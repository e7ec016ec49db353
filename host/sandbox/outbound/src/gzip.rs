//! Unpacks the responses of `fetch`.

use std::io::{self, Write as _};
use std::time::{Duration, Instant};

use flate2::write::MultiGzDecoder;
use http::header::{CONTENT_ENCODING, HeaderMap};

/// Maximum input for one step of unpacking. The decoder limits the output of a step. The input
/// needs a limit too, because crafted input can take long to unpack without producing any output.
const STEP_BYTES: usize = 1024;

/// Unpacking yields its thread after this long, so that other guests can run.
const TIME_SLICE: Duration = Duration::from_millis(1);

pub(crate) fn is_announced(headers: &HeaderMap) -> bool {
    let mut encodings = headers.get_all(CONTENT_ENCODING).iter();
    let is_gzip =
        encodings.next().is_some_and(|name| name.as_bytes().eq_ignore_ascii_case(b"gzip"));
    is_gzip && encodings.next().is_none()
}

/// Unpacks a body to at most `max_bytes`. This runs within the guest's call, so the time counts as
/// the guest's, and the call's deadline applies.
pub(crate) async fn unpack(mut packed: &[u8], max_bytes: u64) -> Result<Vec<u8>, String> {
    let invalid = |error: io::Error| format!("the response isn't valid gzip: {error}");
    let mut decoder = MultiGzDecoder::new(Vec::new());
    let mut slice_start = Instant::now();

    while !packed.is_empty() {
        let step = packed.get(..STEP_BYTES).unwrap_or(packed);
        let taken = decoder.write(step).map_err(invalid)?;
        packed = packed.get(taken..).unwrap_or_default();
        check_size(decoder.get_ref(), max_bytes)?;

        if slice_start.elapsed() >= TIME_SLICE {
            tokio::task::yield_now().await;
            slice_start = Instant::now();
        }
    }

    let body = decoder.finish().map_err(invalid)?;
    check_size(&body, max_bytes)?;
    Ok(body)
}

fn check_size(body: &[u8], max_bytes: u64) -> Result<(), String> {
    if body.len() as u64 > max_bytes {
        return Err("the unpacked response is larger than `limits.memory` allows".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn pack(text: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(text).unwrap();
        encoder.finish().unwrap()
    }

    #[tokio::test]
    async fn all_members_are_unpacked_up_to_the_limit() {
        let packed = [pack(&[b'a'; 100_000]), pack(b"b")].concat();
        let body = unpack(&packed, 100_001).await.unwrap();
        assert_eq!((body.len(), body.last()), (100_001, Some(&b'b')));
        assert!(unpack(&packed, 100_000).await.unwrap_err().contains("`limits.memory`"));
    }

    #[tokio::test]
    async fn damaged_input_is_an_error() {
        let packed = pack(b"hello");
        let mut wrong_checksum = packed.clone();
        wrong_checksum[packed.len() - 5] ^= 1;

        let cut = (1..packed.len()).map(|length| &packed[..length]);
        for input in cut.chain([&wrong_checksum[..], b"this is plain text"]) {
            let error = unpack(input, 100).await.unwrap_err();
            assert!(error.contains("isn't valid gzip"), "{input:?}: {error}");
        }
    }

    #[tokio::test]
    async fn input_that_takes_long_does_not_keep_the_thread() {
        let bomb = pack(&[0; 100_000]).repeat(10_000);
        let empty_members = pack(b"").repeat(1_000_000);

        for packed in [bomb, empty_members] {
            let first_poll = pin!(unpack(&packed, u64::MAX));
            assert!(first_poll.poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
    }
}
