//! Our receipt for a delivery. It contains SQS's receipt handle and the time of the receive. The
//! host needs that time to limit the delay of a retry, because SQS hides a message for at most 12
//! hours after its receive.

use std::time::Duration;

use pumphouse_contract::{Mono, Receipt};

pub(crate) fn encode(received: Mono, handle: &str) -> Receipt {
    Receipt::from(format!("{} {handle}", received.0.as_millis()))
}

/// `None` if [`encode`] didn't create the receipt.
pub(crate) fn decode(receipt: &Receipt) -> Option<(Mono, &str)> {
    let text = std::str::from_utf8(&receipt.0).ok()?;
    let (millis, handle) = text.split_once(' ')?;
    Some((Mono(Duration::from_millis(millis.parse().ok()?)), handle))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_round_trips() {
        let received = Mono(Duration::from_millis(12_345));
        assert_eq!(decode(&encode(received, "AQEB a/b+c==")), Some((received, "AQEB a/b+c==")));
        for foreign in ["", "AQEB", "x AQEB", "-1 AQEB"] {
            assert_eq!(decode(&Receipt::from(foreign.to_owned())), None, "{foreign}");
        }
    }
}
