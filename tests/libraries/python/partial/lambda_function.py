"""A handler that tests libraries that import some modules which can't work in the sandbox.

The monitoring agents among them patch the HTTP clients, so they can't share the project `others`.
"""

import os
from contextlib import suppress
from urllib.request import urlopen

import elasticapm
import sentry_sdk
from aws_xray_sdk.core import patch_all, xray_recorder
from celery import Celery
from sentry_sdk.integrations.aws_lambda import AwsLambdaIntegration
from sentry_sdk.integrations.serverless import serverless_function

HTTPBIN = os.environ["HTTPBIN_URL"]


def lambda_handler(event, context):
    name = event["Records"][0]["body"].replace("-", "_")
    globals()[f"use_{name}"](event, context)


def record_results(owner, method: str) -> list:
    results, original = [], getattr(owner, method)
    setattr(owner, method, lambda *args, **kwargs: results.append(original(*args, **kwargs)) or results[-1])
    return results


def use_elastic_apm(event, context):
    @elasticapm.capture_serverless(service_name="orders", server_url=f"{HTTPBIN}/anything")
    def status(event, context):
        return urlopen(f"{HTTPBIN}/get").status

    transport = elasticapm.get_client()._transport
    sent = record_results(transport, "send")
    assert status(event, context) == 200
    assert sent and transport._counts["transaction"] == 1


def use_sentry_sdk(event, context):
    sentry_sdk.init(f"{HTTPBIN.replace('://', '://key@')}/anything/1", integrations=[AwsLambdaIntegration()])
    responses = record_results(sentry_sdk.get_client().transport, "_request")

    with suppress(ValueError):
        serverless_function(int)("many")
    assert responses[0].status == 200


def use_aws_xray_sdk(event, context):
    patch_all()

    @xray_recorder.capture("status")
    def status():
        return urlopen(f"{HTTPBIN}/get").status

    assert status() == 200


def use_celery(event, context):
    @Celery("orders").task
    def price(quantity):
        return quantity * 7

    assert price(2) == price.apply([2]).get() == 14
