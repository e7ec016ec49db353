"""A handler that tests libraries. The message's body names one, and its `use_` function checks the result."""

import json
import os

import requests
import with_psycopg
from sqlalchemy import create_engine, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

HTTPBIN = os.environ["HTTPBIN_URL"]
AWS = os.environ["AWS_ENDPOINT_URL"]
KEY_ID, SECRET_KEY, REGION = (os.environ[f"AWS_{name}"] for name in ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "REGION"])

QUERY = {"query": {"match": {"title": "order"}}}


def lambda_handler(event, context):
    name = event["Records"][0]["body"].lower().replace("-", "_")
    globals()[f"use_{name}"]()


def use_psycopg():
    from pumphouse_runtime.engine.imports import packages

    assert packages["psycopg"].modules["psycopg"] is with_psycopg.psycopg, "not from the snapshot"
    with_psycopg.run()


def use_sqlalchemy():
    from pumphouse_runtime.engine.imports import packages

    assert packages["sqlalchemy"].modules["sqlalchemy.orm"].Session is Session, "not from the snapshot"

    class Base(DeclarativeBase):
        pass

    class Order(Base):
        __tablename__ = "orders"
        id: Mapped[int] = mapped_column(primary_key=True)
        quantity: Mapped[int]

    for engine in map(create_engine, ["postgresql+psycopg://nobody:wrong@db.example.com/orders", "sqlite://"]):
        Base.metadata.create_all(engine)
        with Session(engine) as session:
            session.add_all([Order(quantity=2), Order(quantity=7)])
            session.commit()
            assert session.scalars(select(Order.id).where(Order.quantity > 5)).all() == [2]


def check_signatures(sign):
    request = {"Action": "GetCallerIdentity", "Version": "2011-06-15"}
    assert "user/admin" in requests.post(AWS, request, auth=sign(SECRET_KEY)).text
    assert "SignatureDoesNotMatch" in requests.post(AWS, request, auth=sign("wrong")).text


def use_requests_aws4auth():
    from requests_aws4auth import AWS4Auth

    check_signatures(lambda secret_key: AWS4Auth(KEY_ID, secret_key, REGION, "sts"))


def use_aws_requests_auth():
    from aws_requests_auth.aws_auth import AWSRequestsAuth

    host = AWS.partition("//")[2]
    check_signatures(lambda secret_key: AWSRequestsAuth(KEY_ID, secret_key, host, REGION, "sts"))


def elasticsearch_client():
    from elasticsearch import Elasticsearch

    client = Elasticsearch(f"{HTTPBIN}/anything")
    # httpbin lacks the header by which the client recognizes Elasticsearch.
    client._verified_elasticsearch = True
    return client


def check_search(received):
    assert received["url"].endswith("/orders/_search") and json.loads(received["data"]) == QUERY, received


def use_elasticsearch():
    check_search(elasticsearch_client().search(index="orders", **QUERY))


def use_elasticsearch_dsl():
    from elasticsearch_dsl import Search

    check_search(Search(using=elasticsearch_client(), index="orders").query("match", title="order").execute().to_dict())


def use_opensearch_py():
    from opensearchpy import OpenSearch

    check_search(OpenSearch(f"{HTTPBIN}/anything").search(index="orders", body=QUERY))
