//! Carries a [`Diagnosis`] in a header that only the host's store gets. A broker's queue has other
//! readers, and little room for headers.

use crate::header_names::DIAGNOSIS;
use crate::host_headers::is_dead_letter;
use crate::{Diagnosis, Headers};

impl Diagnosis {
    /// Adds it to a dead letter's headers.
    pub fn add_to(&self, headers: &mut Headers) {
        if let Ok(json) = serde_json::to_string(self) {
            headers.set(DIAGNOSIS, json);
        }
    }

    /// Removes it from a dead letter's headers. It is bounded again, because other programs may
    /// write to a destination.
    pub fn take_from(headers: &mut Headers) -> Option<Self> {
        if !is_dead_letter(headers) {
            return None;
        }
        let found = serde_json::from_str::<Self>(headers.text(DIAGNOSIS)?);
        headers.remove(DIAGNOSIS);
        found.ok().and_then(|it| Self::new(&it.stack, &it.logs, &it.failed_requests))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::header_names::REJECTION_REASON;
    use crate::host_headers::{make_room_for_rejection, without_rejection};

    #[test]
    fn a_senders_header_neither_passes_for_a_diagnosis_nor_gets_lost() {
        let sent = Headers::from_iter([(DIAGNOSIS, r#"{"stack":["forged"]}"#)]);
        let mut headers = make_room_for_rejection(&sent);
        headers.set(REJECTION_REASON, "None");
        assert_eq!(Diagnosis::take_from(&mut headers), None);

        let diagnosis = Diagnosis::new(&["at a.js:1".into()], &[], &[]);
        diagnosis.as_ref().unwrap().add_to(&mut headers);
        assert_eq!(without_rejection(&headers), sent);
        assert_eq!(Diagnosis::take_from(&mut headers), diagnosis);
    }
}
