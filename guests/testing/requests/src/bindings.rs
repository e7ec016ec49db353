//! `pumphouse:requests`, with the types of the crate `wasip2`. The guest `random` uses this file too.

// The generated code uses it.
use wit_bindgen as _;

wit_bindgen_rust_macro::generate!({
    path: ["../../../wit", "../../../wit/internal/requests.wit", "../requests/wit/world.wit"],
    world: "testing:requests/requests",
    with: {
        "wasi:io/error@0.2.12": wasip2::io::error,
        "wasi:io/poll@0.2.12": wasip2::io::poll,
        "wasi:io/streams@0.2.12": wasip2::io::streams,
        "wasi:clocks/monotonic-clock@0.2.12": wasip2::clocks::monotonic_clock,
        "wasi:http/types@0.2.12": wasip2::http::types,
    },
    generate_all,
});
