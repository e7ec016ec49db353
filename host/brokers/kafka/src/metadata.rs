//! The text that a commit stores next to its offset: a tag, and numbers in base64.

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;

/// Kafka's default for `offset.metadata.max.bytes`.
pub(crate) const MAX_LENGTH: usize = 4_096;

/// The number in the tags that this program writes.
const FORMAT: u32 = 1;

/// Part of the random id that Kafka gives a topic. It distinguishes the topic from a deleted one
/// with the same name.
pub(crate) type TopicId = u32;

/// Whether two ids certainly belong to different topics. The id 0 proves nothing: an old server
/// reports 0 for every topic, and a real id after its upgrade.
pub(crate) fn are_different_topics(first: TopicId, second: TopicId) -> bool {
    first != second && first != 0 && second != 0
}

/// What a group has stored for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Commit {
    /// The first offset that the group isn't done with.
    pub(crate) offset: i64,
    pub(crate) metadata: String,
}

impl Commit {
    /// Whether a newer Pumphouse wrote this commit. Its text then starts with `pumphouse-N:` or
    /// `pumphouse-KIND-N:`, where `N` is higher than `FORMAT`.
    pub(crate) fn has_newer_format(&self) -> bool {
        let Some((tag, _)) = self.metadata.split_once(':') else { return false };
        let Some((_, number)) = tag.rsplit_once('-') else { return false };
        tag.starts_with("pumphouse-") && number.parse::<u32>().is_ok_and(|number| number > FORMAT)
    }
}

pub(crate) struct Encoder {
    offset: i64,
    bytes: Vec<u8>,
}

impl Encoder {
    /// Starts the text with the commit's offset, so that a decoder can check that the two still
    /// belong together. Some tools change a commit's offset and keep its text, which would then
    /// describe the wrong records.
    pub(crate) fn new(offset: i64) -> Self {
        let mut encoder = Self { offset, bytes: Vec::new() };
        encoder.number(offset.cast_unsigned());
        encoder
    }

    /// Writes a number in groups of seven bits, the lowest first. A byte's highest bit says that
    /// another byte follows.
    pub(crate) fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }

    /// Writes an offset as its distance from an earlier one.
    pub(crate) fn offset_after(&mut self, earlier: i64, offset: i64) {
        self.number(offset.abs_diff(earlier));
    }

    pub(crate) fn hash(&mut self, hash: u32) {
        self.bytes.extend(hash.to_be_bytes());
    }

    pub(crate) fn finish(self, tag: &str) -> Commit {
        let metadata = format!("{tag}{}", BASE64_STANDARD_NO_PAD.encode(self.bytes));
        Commit { offset: self.offset, metadata }
    }
}

/// Reads the text that an `Encoder` wrote. Its methods return `None` if the text is damaged.
pub(crate) struct Decoder(std::vec::IntoIter<u8>);

impl Decoder {
    /// `None` unless an [`Encoder`] has made the commit's text, with this tag and for this offset.
    pub(crate) fn new(commit: &Commit, tag: &str) -> Option<Self> {
        let bytes = BASE64_STANDARD_NO_PAD.decode(commit.metadata.strip_prefix(tag)?).ok()?;
        let mut decoder = Self(bytes.into_iter());
        (decoder.offset_after(0)? == commit.offset).then_some(decoder)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.as_slice().is_empty()
    }

    pub(crate) fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.0.next()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    pub(crate) fn offset_after(&mut self, earlier: i64) -> Option<i64> {
        earlier.checked_add_unsigned(self.number()?)
    }

    pub(crate) fn hash(&mut self) -> Option<u32> {
        (0..4).try_fold(0, |hash, _| Some(hash << 8 | u32::from(self.0.next()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_tag_with_a_higher_number_is_a_newer_format() {
        let is_newer = |text: &str| Commit { offset: 0, metadata: text.into() }.has_newer_format();
        for text in ["pumphouse-2:", "pumphouse-10:a-1:b", "pumphouse-removed-2:AA"] {
            assert!(is_newer(text), "{text}");
        }
        for text in ["", "pumphouse-1:AA", "pumphouse-removed-1:AA", "pumphouse-2", "other-2:AA"] {
            assert!(!is_newer(text), "{text}");
        }
    }

    #[test]
    fn an_unknown_id_may_belong_to_any_topic() {
        let pairs = [(1, 2), (1, 1), (0, 2), (1, 0)];
        let results = pairs.map(|(first, second)| are_different_topics(first, second));
        assert_eq!(results, [true, false, false, false]);
    }
}
