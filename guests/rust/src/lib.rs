//! Write message handlers for Pumphouse.
//!
//! A handler is a function that receives a [`Message`] and returns an [`Outcome`] or a `Result`:
//!
//! ```
//! use pumphouse_sdk::{Failure, Message, Outcome};
//!
//! pumphouse_sdk::handler!(handle);
//!
//! fn handle(message: Message) -> Result<Outcome, Failure> {
//!     let text = message.body_str()?; // rejects the message if it isn't UTF-8
//!     let amount: u64 = text.trim().parse().map_err(Failure::unacceptable)?;
//!     Ok(if amount > 0 { Outcome::ack() } else { Outcome::defer() })
//! }
//! ```
//!
//! Test the function with `cargo test` and [`Message::test`]. To build it for Pumphouse, set the
//! crate's type to `cdylib` and the target to `wasm32-wasip2`.
//!
//! [`batch`] shows how to take several messages in one call.
//!
//! # Errors
//!
//! - [`Failure::unacceptable`] rejects the message because it is invalid. [`Message::body_str`] and
//!   `Message::json` return this error.
//! - [`Failure::delivery_error`] rejects the message because handling it failed and another try
//!   won't help.
//! - With any other error or a panic, the handler has failed. Pumphouse logs the text with its file
//!   and line, and tries the message again later, unless the subscription says
//!   `on_fault = "reject"`.
//!
//! # Permissions
//!
//! `println!` and [`log`] write to the host's log. [`setting`], [`secret`], [`fetch`],
//! [`publish`], [`sql`] and [`tcp`] need a grant in the handler's configuration; without it, their
//! error names the line to add. `std::net` doesn't work. A handler's environment variables are its
//! settings and secrets.

pub mod batch;
pub mod config;
pub mod http;
#[cfg(feature = "json")]
mod json;
pub mod log;
mod message;
mod outcome;
pub mod publisher;
pub mod secrets;
pub mod sql;
pub mod subscription;
pub mod tcp;
#[cfg(target_family = "wasm")]
#[doc(hidden)]
pub mod wit;

pub use batch::IntoOutcomes;
pub use config::setting;
pub use http::{Request, Response, fetch};
pub use message::Message;
pub use outcome::{Failure, IntoOutcome, Outcome, Reason};
pub use publisher::{OutgoingMessage, publish};
pub use secrets::secret;
pub use subscription::hold;

/// Makes a function the component's handler. Call it once in a crate.
///
/// On targets other than WebAssembly, the macro only checks the function's type.
#[macro_export]
macro_rules! handler {
    ($handle:path) => {
        #[cfg(target_family = "wasm")]
        const _: () = {
            struct Component;

            impl $crate::wit::Guest for Component {
                fn handle(message: $crate::wit::Message) -> $crate::wit::Answer {
                    $crate::IntoOutcome::into_outcome($handle(message.into())).map(Into::into)
                }
            }

    $crate::wit::export!(Component with_types_in $crate::wit::bindings);
        };

        #[cfg(not(target_family = "wasm"))]
        const _: fn(
            $crate::Message,
        ) -> ::std::result::Result<$crate::Outcome, ::std::string::String> =
            |message| $crate::IntoOutcome::into_outcome($handle(message));
    };
}

/// Like [`handler!`], for a function that takes a [batch](crate::batch). The function also gets
/// single messages, as batches of one. Use only one of the two macros.
#[macro_export]
macro_rules! batch_handler {
    ($handle:path) => {
        const _: () = {
            fn pumphouse_call(
                messages: &[$crate::Message],
            ) -> ::std::result::Result<::std::vec::Vec<$crate::Outcome>, ::std::string::String>
            {
                $crate::IntoOutcomes::into_outcomes($handle(messages), messages.len())
            }

            #[cfg(target_family = "wasm")]
            const _: () = {
                struct Component;

                impl $crate::wit::Guest for Component {
                    fn handle(message: $crate::wit::Message) -> $crate::wit::Answer {
                        $crate::wit::batch::call_alone(pumphouse_call, message)
                    }
                }

                impl $crate::wit::batch::Guest for Component {
                    fn handle_batch(
                        messages: ::std::vec::Vec<$crate::wit::Message>,
                    ) -> $crate::wit::batch::Answer {
                        $crate::wit::batch::call(pumphouse_call, messages)
                    }
                }

        $crate::wit::export!(Component with_types_in $crate::wit::bindings);
        $crate::wit::batch::export!(Component with_types_in $crate::wit::batch::bindings);
            };

            #[cfg(not(target_family = "wasm"))]
            let _ = pumphouse_call;
        };
    };
}
