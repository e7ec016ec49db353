"""Connects handler.py to Pumphouse. componentize-py generates the module `wit_world` during the build."""

import wit_world.exports
from wit_world.imports import types

import handler
import pumphouse


class IncomingHandler(wit_world.exports.IncomingHandler):
    def handle(self, message: types.Message) -> types.Outcome:
        received = pumphouse.Message(
            body=message.body,
            id=message.id,
            source=message.source,
            delivery_count=message.delivery_count,
            headers=message.headers,
            content_type=message.content_type,
            ordering_key=message.ordering_key,
            published_at=message.published_at,
        )
        return to_wit(pumphouse.answer(handler.handle, received))


def to_wit(outcome: pumphouse.Outcome) -> types.Outcome:
    match outcome:
        case pumphouse.Ack():
            return types.Outcome_Ack()
        case pumphouse.Defer(milliseconds):
            return types.Outcome_Defer(milliseconds)
        case pumphouse.Reject(description, reason):
            wit_reason = types.RejectionReason[reason.upper().replace("-", "_")]
            return types.Outcome_Reject(types.Rejection(wit_reason, description))
