"""A handler that tests libraries. The message's body names one, and its `use_` function checks the result."""

import asyncio
import base64
import hmac
import importlib
import io
import json
import os
import uuid
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import boto3
import botocore.exceptions
import botocore.session
import dateutil.parser
import dateutil.tz
import dotenv
import httpx
import jinja2
import jmespath
import jwt
import orjson
import requests
import urllib3
import with_db_api
import with_psycopg2
import with_pyjwt
import yaml
from aws_lambda_powertools import Logger
from aws_lambda_powertools.utilities import batch, parameters

HTTPBIN = os.environ["HTTPBIN_URL"]
BUCKET = f"bucket-{uuid.uuid4()}"

s3 = boto3.client("s3")

# The build preloads the imports that it can see into a memory snapshot. Hide this one from it, because the component
# would be too large with SQLAlchemy in the snapshot too.
with_sqlalchemy = importlib.import_module("with_sqlalchemy")


def lambda_handler(event, context):
    name = event["Records"][0]["body"].lower().replace("-", "_").replace(".", "_").replace(" ", "_")
    return globals()[f"use_{name}"](event, context)


@contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"no {kind.__name__}")


def assert_from_snapshot(module):
    """Checks that the build has preloaded the module. Otherwise, every instance would have to import its files."""
    from pumphouse_runtime.engine.imports import packages

    assert packages[module.__name__].modules[module.__name__] is module


def use_boto3(event, context):
    assert_from_snapshot(boto3)
    s3.create_bucket(Bucket=BUCKET)
    s3.put_object(Bucket=BUCKET, Key="a b/ä", Body=b"order")
    assert s3.get_object(Bucket=BUCKET, Key="a b/ä")["Body"].read() == b"order"

    # Large enough for several parts, which boto3 gives to threads. With HTTPS, it sends them in chunks.
    content = os.urandom(1024) * 9 * 1024
    secure = boto3.client("s3", endpoint_url=HTTPBIN.removesuffix("/httpbin"))
    secure.upload_fileobj(io.BytesIO(content), BUCKET, "large")
    s3.copy({"Bucket": BUCKET, "Key": "large"}, BUCKET, "copy")
    s3.download_file(BUCKET, "copy", "/tmp/copy")
    assert Path("/tmp/copy").read_bytes() == content
    os.remove("/tmp/copy")

    table = boto3.resource("dynamodb").create_table(
        TableName=BUCKET,
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    table.put_item(Item={"id": "A-1", "quantity": 2})
    assert table.get_item(Key={"id": "A-1"})["Item"]["quantity"] == 2

    run_s3_example(context)


def run_s3_example(context):
    os.environ["REPORT_BUCKET"] = BUCKET
    import s3_event

    s3.put_object(Bucket=BUCKET, Key="new orders.csv", Body=b'id,note\n1,"two\nlines"\n2,\n')
    notification = {"Records": [{"s3": {"bucket": {"name": BUCKET}, "object": {"key": "new+orders.csv"}}}]}
    bodies = [notification, {"Event": "s3:TestEvent"}]
    s3_event.lambda_handler({"Records": [{"body": json.dumps(body)} for body in bodies]}, context)
    assert json.load(s3.get_object(Bucket=BUCKET, Key="new orders.csv.json")["Body"]) == {"rows": 2}


def use_botocore(event, context):
    session = botocore.session.get_session()
    assert session.create_client("sts").get_caller_identity()["Arn"].endswith("user/admin")

    with raises(botocore.exceptions.ClientError, "SignatureDoesNotMatch"):
        key_id = os.environ["AWS_ACCESS_KEY_ID"]
        session.create_client("sts", aws_access_key_id=key_id, aws_secret_access_key="wrong").get_caller_identity()


def use_psycopg2(event, context):
    assert_from_snapshot(with_psycopg2.psycopg2)
    with_psycopg2.run()


def use_sqlalchemy_with_psycopg2(event, context):
    with_sqlalchemy.run()


def use_pumphouse_sql(event, context):
    with_db_api.run()


def use_commits(event, context):
    with_db_api.commit_and_fail()


def use_manual(event, context):
    with_psycopg2.check_manual_transactions()
    with_db_api.check_manual_transactions()


def use_requests(event, context):
    assert_from_snapshot(requests)
    assert requests.post(f"{HTTPBIN}/post", json={"a": 1}).json()["json"] == {"a": 1}
    assert requests.get(f"{HTTPBIN}/gzip").json()["gzipped"]
    assert requests.Session().get(f"{HTTPBIN}/cookies/set?a=1&b=2").json() == {"cookies": {"a": "1", "b": "2"}}
    assert len(list(requests.get(f"{HTTPBIN}/stream/3", stream=True).iter_lines())) == 3

    with raises(requests.Timeout):
        requests.get(f"{HTTPBIN}/delay/10", timeout=(60, 0.05))
    with raises(requests.ConnectionError, "grants.http"):
        requests.get("https://example.com")
    with raises(requests.exceptions.SSLError, "always verifies"):
        requests.get(f"{HTTPBIN}/get", verify=False)

    run_webhook_example(event, context)


def run_webhook_example(event, context):
    os.environ.update(WEBHOOK_URL=f"{HTTPBIN}/post", WEBHOOK_SECRET="whsec_a2V5")
    import signed_webhook

    assert signed_webhook.lambda_handler(event, context) == {"batchItemFailures": []}

    received = signed_webhook.send("m-1", '{"a": 1}').json()
    signed = f"m-1.{received['headers']['Webhook-Timestamp']}.{received['data']}"
    signature = base64.b64decode(received["headers"]["Webhook-Signature"].removeprefix("v1,"))
    assert signature == hmac.digest(b"key", signed.encode(), "sha256")

    signed_webhook.URL = f"{HTTPBIN}/status/503"
    assert len(signed_webhook.lambda_handler(event, context)["batchItemFailures"]) == 1


def use_aws_lambda_powertools(event, context):
    boto3.client("ssm").put_parameter(Name=BUCKET, Value="42", Type="String")
    assert parameters.get_parameter(BUCKET) == "42"

    log = io.StringIO()
    logger = Logger(service=BUCKET, stream=log)

    @logger.inject_lambda_context
    def handler(event, context):
        processor = batch.BatchProcessor(batch.EventType.SQS)
        return batch.process_partial_response(event, lambda record: logger.info(record.body), processor, context)

    result = handler(event, context)
    line = json.loads(log.getvalue())
    assert (line["message"], line["function_name"]) == ("aws-lambda-powertools", context.function_name)
    return result


def use_pyjwt(event, context):
    token = jwt.encode({"sub": "orders"}, "k" * 32)
    echoed = requests.get(f"{HTTPBIN}/bearer", headers={"authorization": f"Bearer {token}"}).json()["token"]
    assert jwt.decode(echoed, "k" * 32, ["HS256"]) == {"sub": "orders"}
    with raises(jwt.InvalidSignatureError):
        jwt.decode(echoed, "x" * 32, ["HS256"])
    with_pyjwt.run(raises)


def use_orjson(event, context):
    assert_from_snapshot(orjson)
    order = {"id": 2**63, "note": "ä😀", "prices": [9.9, None]}
    assert orjson.loads(json.dumps(order)) == json.loads(orjson.dumps(order)) == order
    assert orjson.dumps([datetime(2040, 12, 24), {1}], default=list) == b'["2040-12-24T00:00:00",[1]]'

    # A sender must not be able to overflow the stack.
    assert orjson.loads("[" * 1024 + "]" * 1024)
    with raises(json.JSONDecodeError, "depth"):
        orjson.loads("[" * 10_000 + "]" * 10_000)


def use_pyyaml(event, context):
    assert yaml.safe_dump(yaml.safe_load("order: {items: [1, 2]}")) == "order:\n  items:\n  - 1\n  - 2\n"


def use_python_dateutil(event, context):
    assert dateutil.parser.parse("24 Dec 2026 12:00 UTC").astimezone(dateutil.tz.gettz("Asia/Tokyo")).hour == 21


def use_urllib3(event, context):
    response = urllib3.request("POST", f"{HTTPBIN}/post", fields={"file": ("a.txt", "text")})
    assert response.json()["files"] == {"file": "text"}
    with raises(urllib3.exceptions.ReadTimeoutError):
        urllib3.request("GET", f"{HTTPBIN}/delay/10", timeout=urllib3.Timeout(read=0.05), retries=False)


def use_jmespath(event, context):
    assert jmespath.search("Records[?eventSource == 'aws:sqs'].body", event) == ["jmespath"]


def use_httpx(event, context):
    assert httpx.post(f"{HTTPBIN}/post", json={"a": 1}).json()["json"] == {"a": 1}
    with raises(httpx.ReadTimeout):
        httpx.get(f"{HTTPBIN}/delay/10", timeout=httpx.Timeout(60, read=0.05))
    asyncio.run(use_async_httpx())


async def use_async_httpx():
    async with httpx.AsyncClient(base_url=HTTPBIN, timeout=60) as client:
        # The second request overtakes the first.
        slow = asyncio.create_task(client.get("/delay/10"))
        await asyncio.sleep(0.05)
        assert (await client.post("/post", json={"a": 1})).json()["json"] == {"a": 1}
        assert slow.cancel()

        with raises(httpx.ReadTimeout):
            await client.get("/delay/10", timeout=httpx.Timeout(60, read=0.05))


def use_jinja2(event, context):
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader("."), autoescape=True)
    assert templates.get_template("greeting.html").render(name="<Ada>") == "Hello &lt;Ada&gt;!"


def use_zoneinfo(event, context):
    assert datetime.fromtimestamp(1_782_900_000, ZoneInfo("Europe/Berlin")).tzname() == "CEST"


def use_python_dotenv(event, context):
    value = os.environ["ODD"] = " ${HTTPBIN_URL} $a \\n \\' \" ` # ä\r\n\\"
    assert dotenv.dotenv_values(".env")["ODD"] == dotenv.dotenv_values()["ODD"] == value
    assert dotenv.load_dotenv(override=True) and os.environ["ODD"] == value

    Path("/tmp/.env").write_text("OWN=1")
    assert dotenv.dotenv_values("/tmp/.env") == dotenv.dotenv_values(stream=io.StringIO("OWN=1")) == {"OWN": "1"}
    assert dotenv.dotenv_values("other.env") == {}
