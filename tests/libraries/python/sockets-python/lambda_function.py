"""A handler that tests clients that need `grants.tcp`. As in many ordinary consumers, some connect at import."""

import asyncio
import os
import selectors
import smtplib
import socket
import ssl
import uuid
from contextlib import contextmanager
from email.message import EmailMessage

import mysql.connector
import pymongo
import pymysql
import redis
import redis.asyncio

REDIS_PORT, REDIS_TLS_PORT = int(os.environ["REDIS_PORT"]), int(os.environ["REDIS_TLS_PORT"])
MYSQL = dict(host="localhost", port=int(os.environ["MYSQL_PORT"]), user="test", password="test", database="test")
LARGE = bytes(range(256)) * 1000

caches = [redis.Redis(port=REDIS_PORT), redis.Redis(port=REDIS_TLS_PORT, ssl=True)]
async_caches = [redis.asyncio.Redis(port=REDIS_PORT), redis.asyncio.Redis(port=REDIS_TLS_PORT, ssl=True)]
database = pymysql.connect(**MYSQL, ssl_disabled=True)
connector = mysql.connector.connect(**MYSQL)
mongo = pymongo.MongoClient("localhost", int(os.environ["MONGODB_PORT"]))


def lambda_handler(event, context):
    name = event["Records"][0]["body"].lower().replace(".", "_").replace("-", "_")
    return globals()[f"use_{name}"](uuid.uuid4().hex)


@contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"no {kind.__name__}")


def use_socket(key):
    with socket.create_connection(("localhost", REDIS_PORT)) as sock, selectors.DefaultSelector() as selector:
        selector.register(sock, selectors.EVENT_READ)
        assert not selector.select(0.01)
        for timeout, error in [(0, BlockingIOError), (0.01, TimeoutError)]:
            sock.settimeout(timeout)
            with raises(error):
                sock.recv(1)

        sock.settimeout(None)
        sock.sendall(b"QUIT\r\n")
        assert selector.select()
        assert sock.makefile("rb").read() == b"+OK\r\n"

    sock = ssl._create_unverified_context().wrap_socket(socket.socket(), server_hostname="example.com")
    with raises(ssl.SSLCertVerificationError, "always verifies"):
        sock.connect(("localhost", REDIS_TLS_PORT))


def use_redis(key):
    for cache in caches:
        assert cache.pipeline().incr(key).set(key, LARGE).getdel(key).execute() == [1, True, LARGE]
        cache.client_kill_filter(_id=cache.client_id(), skipme=False)
        assert cache.ping()

    with raises(redis.TimeoutError):
        redis.Redis.from_url(f"redis://localhost:{REDIS_PORT}?socket_timeout=0.05").execute_command("BLPOP", key, 0)


async def use_redis_asyncio(key):
    for cache in async_caches:
        popped, _ = await asyncio.gather(cache.blpop(key), cache.rpush(key, LARGE))
        assert popped[1] == LARGE


def use_pymysql(key):
    with database.cursor() as cursor:
        cursor.execute("CREATE TEMPORARY TABLE orders (id TEXT)")
        cursor.execute("INSERT INTO orders VALUES (%s)", [key])
        database.commit()
        cursor.execute("SELECT id FROM orders")
        assert cursor.fetchall() == ((key,),)

    with pymysql.connect(**MYSQL, ssl=ssl.create_default_context()) as secure, secure.cursor() as cursor:
        cursor.execute("SHOW STATUS LIKE 'Ssl_version'")
        assert cursor.fetchone()[1].startswith("TLS")
        cursor.execute("KILL %s", [database.thread_id()])

    with raises(pymysql.OperationalError):
        database.query("SELECT 1")
    database.connect()


def use_mysql_connector_python(key):
    with connector.cursor() as cursor:
        cursor.execute("SELECT %s", [key])
        assert cursor.fetchall() == [(key,)]

    with pymysql.connect(**MYSQL) as other:
        other.query(f"KILL {connector.connection_id}")
    assert not connector.is_connected()
    connector.reconnect()


def use_pymongo(key):
    orders = mongo.test[key]
    orders.insert_many([{"n": n} for n in range(200)])
    assert [order["n"] for order in orders.find().sort("n")] == list(range(200))
    orders.drop()

    mongo.test.command("createUser", key, pwd="secret", roles=[])
    with pymongo.MongoClient(*mongo.address, username=key, password="secret", authSource="test") as client:
        assert client.test.command("connectionStatus")["authInfo"]["authenticatedUsers"][0]["user"] == key

    with raises(pymongo.errors.ServerSelectionTimeoutError, "grants.tcp"):
        pymongo.MongoClient("example.com").test.command("ping")
    with raises(pymongo.errors.ConfigurationError, "list the servers"):
        pymongo.MongoClient("mongodb+srv://cluster.example.com").test.command("ping")
    with raises(pymongo.errors.ConfigurationError, "use MongoClient"):
        pymongo.AsyncMongoClient()


def use_smtplib(key):
    mail = EmailMessage()
    mail["From"], mail["To"], mail["Subject"] = "shop@example.com", "ada@example.com", key
    mail.set_content("Your order has shipped.")
    with smtplib.SMTP("localhost", int(os.environ["SMTP_PORT"])) as server:
        server.starttls()
        assert server.send_message(mail) == {}
