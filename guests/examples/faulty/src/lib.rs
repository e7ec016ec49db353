//! Shows failures in the quickstart. It panics on the message `panic`, and never returns on `loop`.

use pumphouse_sdk::{Message, Outcome};

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Outcome {
    match message.body.as_slice() {
        b"panic" => panic!("the order has no customer"),
        b"loop" => loop {
            std::hint::spin_loop();
        },
        _ => Outcome::ack(),
    }
}
