"""Runs the cases in Pumphouse."""

import json

from run_case import run_case

from pumphouse import Ack, publish


def handle(message):
    request = message.json()

    def report(result):
        publish("results", json.dumps({**request, "result": result}))
        return Ack()

    return run_case(request, report)
