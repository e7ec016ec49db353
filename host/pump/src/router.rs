//! Chooses the bindings that get a message (C-20).

use pumphouse_contract::Message;
use pumphouse_contract::routing::MessageFields;

use crate::binding::Binding;
use crate::context::Context;

/// Who gets a message.
pub(crate) enum Route<'a> {
    /// No binding gets it.
    Unmatched { has_unreadable_body: bool },
    /// The outcome of this binding settles the message. It needs no store.
    One(&'a Binding),
    /// The store remembers which of these bindings are done.
    Shared(Vec<&'a Binding>),
}

impl Route<'_> {
    /// Keeps only the bindings of these handlers.
    pub(crate) fn only(self, handlers: &[String]) -> Self {
        let is_named = |binding: &&Binding| handlers.iter().any(|name| name == binding.name());
        match self {
            Self::One(binding) if is_named(&binding) => self,
            Self::Shared(bindings) if bindings.iter().any(is_named) => {
                Self::Shared(bindings.into_iter().filter(is_named).collect())
            }
            Self::One(_) | Self::Shared(_) => Self::Unmatched { has_unreadable_body: false },
            Self::Unmatched { .. } => self,
        }
    }
}

/// The route of a message that can be decoded. `is_new` means that no binding has seen it yet.
pub(crate) fn route<'a>(context: &'a Context, message: &Message, is_new: bool) -> Route<'a> {
    let mut fields = MessageFields::new(message);
    let mut matching =
        context.bindings.iter().filter(|it| it.settings().condition.matches(&mut fields));
    let may_be_done = !is_new && context.subscription.routing.may_have_lost_binding;

    match (matching.next(), matching.next()) {
        (None, _) => Route::Unmatched { has_unreadable_body: fields.has_unreadable_body() },
        (Some(only), None) if may_be_done => Route::Shared(vec![only]),
        (Some(only), None) => Route::One(only),
        (Some(first), Some(second)) => {
            Route::Shared([first, second].into_iter().chain(matching).collect())
        }
    }
}
