"""A handler that tests libraries that are set up once, and keep their state between calls."""

import os
from contextlib import suppress

import django
import sentry_sdk
from django.conf import settings
from django.db import IntegrityError, connection, models, transaction
from sentry_sdk.integrations.aws_lambda import AwsLambdaIntegration

with suppress(ImportError):
    import not_installed  # noqa: F401 (the import is the test)

events = []
sentry_sdk.init(
    f"{os.environ['HTTPBIN_URL'].replace('://', '://key@')}/anything/1",
    integrations=[AwsLambdaIntegration()],
    before_send=lambda event, _hint: events.append(event),
)

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "ignored"}})
django.setup()


class Order(models.Model):
    name = models.TextField(unique=True)
    details = models.JSONField(default=dict)
    created = models.DateTimeField(auto_now_add=True)

    class Meta:
        app_label = "shop"


def lambda_handler(event, context):
    {"Django": use_django, "AwsLambdaIntegration": use_sentry}[event["Records"][0]["body"]]()


def use_django():
    with connection.schema_editor() as editor:
        editor.create_model(Order)

    order = Order.objects.create(name="a", details={"quantity": 7})
    with suppress(IntegrityError), transaction.atomic():
        Order.objects.create(name="undone")
        Order.objects.create(name="a")
    assert Order.objects.count() == 1
    assert Order.objects.get(details__quantity__gt=5).created == order.created

    with connection.schema_editor() as editor:
        editor.delete_model(Order)


def use_sentry():
    """The first call raises an error for Sentry to capture. The second raises one that says what Sentry saw."""
    if not events:
        raise ValueError("uncaught")
    [error] = events[0]["exception"]["values"]
    raise RuntimeError(f"Sentry saw {error['value']} through {error['mechanism']['type']}")
