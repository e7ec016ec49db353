//! Rust bindings for the WIT.

#![allow(missing_docs, unreachable_pub, reason = "generated")]

wasmtime::component::bindgen!({
    path: [
        "../../../wit",
        "../../../wit/internal/aws.wit",
        "../../../wit/internal/google.wit",
        "../../../wit/internal/requests.wit",
        "../../../wit/internal/runtime.wit",
    ],
    world: "pumphouse:runtime/base",
    ownership: Borrowing { duplicate_if_necessary: true },
    imports: {
        "pumphouse:handler/http.fetch": async | trappable,
        "pumphouse:handler/publisher.publish": async | trappable,
        "pumphouse:handler/sql.query": async | trappable,
        default: trappable,
    },
    exports: { default: async },
});
