//! Chooses the bindings that get a message, by their `when` conditions (C-20).

use pumphouse_contract::routing::MessageFields;

use crate::binding::Binding;
use crate::context::Context;
use crate::incoming::Incoming;

/// The bindings that get a message.
pub(crate) enum Route<'a> {
    /// No binding gets it.
    Unmatched { has_unreadable_body: bool },
    /// Only this binding gets it, so its outcome alone decides what happens to the message.
    One(&'a Binding),
    /// These bindings get it. Between deliveries, the host's store remembers which of them are
    /// done.
    Several(Vec<&'a Binding>),
}

impl Route<'_> {
    /// Keeps only the bindings of these handlers.
    pub(crate) fn only(self, handlers: &[String]) -> Self {
        let is_named = |binding: &&Binding| handlers.iter().any(|name| name == binding.name());
        match self {
            Self::One(binding) if is_named(&binding) => self,
            Self::Several(bindings) if bindings.iter().any(is_named) => {
                Self::Several(bindings.into_iter().filter(is_named).collect())
            }
            Self::One(_) | Self::Several(_) => Self::Unmatched { has_unreadable_body: false },
            Self::Unmatched { .. } => self,
        }
    }
}

pub(crate) fn route<'a>(context: &'a Context, incoming: &Incoming<'_>) -> Route<'a> {
    // No condition can be tested on an undecodable message. So it is unmatched, unless the
    // subscription has a single handler that gets all messages. In that case, the handler's binding
    // rejects the message, so that the dead letter has the handler's name.
    if incoming.decode_error().is_some() && !context.subscription.has_single_handler() {
        return Route::Unmatched { has_unreadable_body: true };
    }

    let mut fields = MessageFields::new(incoming.message);
    let mut matching =
        context.bindings.iter().filter(|it| it.settings().condition.matches(&mut fields));
    // Suppose that a message had two bindings, one has finished, and then a reload removes the
    // other. The redelivery matches only one binding, but must not call it again. Only the store
    // knows that, so such a message is routed as `Several`, which asks the store.
    let may_be_done =
        !incoming.is_first_delivery() && context.subscription.routing.may_have_lost_binding;

    match (matching.next(), matching.next()) {
        (None, _) => Route::Unmatched { has_unreadable_body: fields.has_unreadable_body() },
        (Some(only), None) if may_be_done => Route::Several(vec![only]),
        (Some(only), None) => Route::One(only),
        (Some(first), Some(second)) => {
            Route::Several([first, second].into_iter().chain(matching).collect())
        }
    }
}
