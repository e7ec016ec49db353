//! Mutates fuzzing inputs at random, from a seed. The test in `tests/short.rs` uses this, because
//! it runs without a coverage-guided fuzzer.

/// A random number generator (`SplitMix64`). The same seed gives the same numbers.
#[derive(Debug, Clone)]
pub struct Rng(u64);

impl Rng {
    /// Creates a generator from a seed.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns a random number below `end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: usize) -> usize {
        let end = u64::try_from(end).unwrap_or(u64::MAX).max(1);
        usize::try_from(self.next() % end).unwrap_or(0)
    }

    fn byte(&mut self) -> u8 {
        u8::try_from(self.next() & 0xff).unwrap_or(0)
    }
}

/// Numbers that often cause bugs.
const EDGE_CASES: [u64; 8] =
    [0, 1, 0x7f, 0xff, 0x7fff_ffff, 0xffff_ffff, 0x7fff_ffff_ffff_ffff, u64::MAX];

/// Picks an input from the corpus and changes it in a few places, sometimes with a part of another
/// input. The result has at most `max_len` bytes.
#[must_use]
pub fn mutate(corpus: &[Vec<u8>], rng: &mut Rng, max_len: usize) -> Vec<u8> {
    let pick = |rng: &mut Rng| corpus.get(rng.below(corpus.len())).cloned().unwrap_or_default();
    let mut bytes = pick(rng);
    for _ in 0..=rng.below(6) {
        let other = pick(rng);
        mutate_once(&mut bytes, &other, rng);
    }
    bytes.truncate(max_len);
    bytes
}

fn mutate_once(bytes: &mut Vec<u8>, other: &[u8], rng: &mut Rng) {
    let at = rng.below(bytes.len() + 1);
    match rng.below(8) {
        0 => flip(bytes, at, 1 << rng.below(8)),
        1 => overwrite(bytes, at, &[rng.byte()]),
        2 => overwrite_with_edge_case(bytes, at, rng),
        3 => bytes.insert(at.min(bytes.len()), rng.byte()),
        4 => remove(bytes, at, rng.below(16)),
        5 => bytes.truncate(at),
        6 => insert(bytes, at, random_slice(other, rng)),
        _ => {
            let repeated = random_slice(bytes, rng).to_vec();
            insert(bytes, at, &repeated);
        }
    }
}

fn flip(bytes: &mut [u8], at: usize, bits: usize) {
    if let Some(byte) = bytes.get_mut(at) {
        *byte ^= u8::try_from(bits).unwrap_or(1);
    }
}

fn overwrite_with_edge_case(bytes: &mut [u8], at: usize, rng: &mut Rng) {
    let edge = EDGE_CASES.get(rng.below(EDGE_CASES.len())).copied().unwrap_or_default();
    let width = 1 << rng.below(4);
    if rng.below(2) == 0 {
        overwrite(bytes, at, edge.to_le_bytes().get(..width).unwrap_or_default());
    } else {
        overwrite(bytes, at, edge.to_be_bytes().get(8 - width..).unwrap_or_default());
    }
}

fn overwrite(bytes: &mut [u8], at: usize, patch: &[u8]) {
    for (to, from) in bytes.iter_mut().skip(at).zip(patch) {
        *to = *from;
    }
}

fn remove(bytes: &mut Vec<u8>, at: usize, length: usize) {
    let end = at.saturating_add(length).min(bytes.len());
    bytes.drain(at.min(end)..end);
}

fn insert(bytes: &mut Vec<u8>, at: usize, patch: &[u8]) {
    let at = at.min(bytes.len());
    bytes.splice(at..at, patch.iter().copied());
}

fn random_slice<'a>(bytes: &'a [u8], rng: &mut Rng) -> &'a [u8] {
    let from = rng.below(bytes.len() + 1);
    let end = from.saturating_add(rng.below(32)).min(bytes.len());
    bytes.get(from..end).unwrap_or_default()
}

/// Returns `original` with a part overwritten. The first two bytes of `data` choose the position,
/// the third chooses whether the file ends after the new part, and the rest is the new part. The
/// result always differs from `original`.
#[must_use]
pub fn corrupt(original: &[u8], data: &[u8]) -> Vec<u8> {
    let byte = |at: usize| usize::from(data.get(at).copied().unwrap_or(0));
    let at = (byte(0) << 8 | byte(1)) * (original.len() + 1) / 65_536;
    let mut bytes = original.to_vec();
    let patch = data.get(3..).unwrap_or_default();
    let end = at.saturating_add(patch.len());
    if byte(2) % 2 == 1 {
        bytes.truncate(at);
        bytes.extend_from_slice(patch);
    } else {
        bytes.resize(bytes.len().max(end), 0);
        overwrite(&mut bytes, at, patch);
    }
    if bytes == original {
        bytes.push(0);
    }
    bytes
}
