"""Serves moto, and httpbin under /httpbin: with HTTP on the given port, and with HTTPS on another.

Writes the keys of an administrator and the HTTPS port to server.json, and the certificate authority to ca.pem.
"""

import json
import ssl
import sys
import threading

import trustme
from httpbin import app as httpbin
from moto import settings
from moto.core import DEFAULT_ACCOUNT_ID
from moto.core.authorization import ActionAuthenticatorMixin
from moto.iam.models import iam_backends
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug.middleware.dispatcher import DispatcherMiddleware
from werkzeug.serving import make_server

iam = iam_backends[DEFAULT_ACCOUNT_ID]["aws"]
iam.create_user("us-east-1", "admin")
everything = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}
iam.put_user_policy("admin", "everything", json.dumps(everything))
key = iam.create_access_key("admin")

# From now on, moto checks signatures and policies.
settings.INITIAL_NO_AUTH_ACTION_COUNT = 0
ActionAuthenticatorMixin.request_count = 0

app = DispatcherMiddleware(DomainDispatcherApplication(create_backend_app), {"/httpbin": httpbin})

authority = trustme.CA()
authority.cert_pem.write_to_path("ca.pem")
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
authority.issue_cert("127.0.0.1", "localhost").configure_cert(tls)
https = make_server("127.0.0.1", 0, app, threaded=True, ssl_context=tls)
threading.Thread(target=https.serve_forever, daemon=True).start()

with open("server.json", "w") as file:
    json.dump({"key_id": key.access_key_id, "secret_key": key.secret_access_key, "https_port": https.port}, file)

make_server("127.0.0.1", int(sys.argv[1]), app, threaded=True).serve_forever()
