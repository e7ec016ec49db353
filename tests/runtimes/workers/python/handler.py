"""Runs the test cases as a Pumphouse handler. The test compares the results with those of worker.py in CPython."""

import json

from run_case import run_case

from pumphouse import Ack, publish


def handle(message):
    request = message.json()

    def report(result):
        publish("results", json.dumps({**request, "result": result}))
        return Ack()

    return run_case(request, report)
