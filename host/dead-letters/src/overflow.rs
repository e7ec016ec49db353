//! Keeps dead letters in memory if the store's index has no room for their messages. A redrive or
//! an export normally reads a message from the index, and falls back to this buffer.

use std::collections::HashMap;

use pumphouse_store::dead_letters::DeadLetter;

const MAX_BYTES: usize = 32 << 20;
/// An estimate of the memory that a dead letter needs in addition to its message.
const OVERHEAD_BYTES: usize = 4 << 10;

/// The buffered dead letters of all jobs. Each stays until a job has a result for it, or until
/// another job needs the room.
#[derive(Default)]
pub(crate) struct Overflow {
    /// By the dead letter's id.
    letters: HashMap<String, Buffered>,
    bytes: usize,
}

struct Buffered {
    /// The id of the job that read it.
    job: String,
    letter: DeadLetter,
}

impl Overflow {
    /// Buffers a dead letter that `job` has read. If there is no room, evicts the dead letters of
    /// all other jobs. If there is still no room, drops the new dead letter.
    pub(crate) fn insert(&mut self, job: &str, letter: DeadLetter) {
        self.remove(&letter.entry.id);

        let bytes = size(&letter);
        if self.bytes + bytes > MAX_BYTES {
            let others = self.letters.extract_if(|_, buffered| buffered.job != job);
            self.bytes -= others.map(|(_, buffered)| size(&buffered.letter)).sum::<usize>();
        }

        if self.bytes + bytes <= MAX_BYTES {
            self.bytes += bytes;
            self.letters.insert(letter.entry.id.clone(), Buffered { job: job.to_owned(), letter });
        }
    }

    pub(crate) fn get(&self, id: &str) -> Option<&DeadLetter> {
        self.letters.get(id).map(|buffered| &buffered.letter)
    }

    pub(crate) fn remove(&mut self, id: &str) {
        if let Some(buffered) = self.letters.remove(id) {
            self.bytes -= size(&buffered.letter);
        }
    }
}

fn size(DeadLetter { message, .. }: &DeadLetter) -> usize {
    OVERHEAD_BYTES + message.footprint()
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::{Message, Timestamp};

    use super::*;

    #[test]
    fn a_job_keeps_only_the_dead_letters_that_fit() {
        let mut overflow = Overflow::default();
        for id in ["a", "b", "c", "d"] {
            let body = vec![0; 10 << 20].into();
            let message = Message { id: id.into(), body, ..Message::default() };
            overflow.insert("job", DeadLetter::new("dead", message, Timestamp(1)));
        }
        assert_eq!(overflow.letters.len(), 3);
    }
}
