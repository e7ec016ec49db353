//! The world of Spin's SQS trigger.

// The generated code uses it.
use wit_bindgen as _;

wit_bindgen_rust_macro::generate!({
    path: "../../../wit/other-hosts/spin-sqs",
    world: "spin-sqs",
    generate_all,
});
