"""The stubs for services that have no emulator here. They follow Google's REST reference."""

import base64
import json
import re
import secrets
import time

import google_crc32c

PROJECT = "acme-shop"
HOST_ACCOUNT = f"pumphouse@{PROJECT}.iam.gserviceaccount.com"
SECRETS = {"token": b"s3cret"}
STATUS_NAMES = {401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 404: "NOT_FOUND", 503: "UNAVAILABLE"}

# `iam` is "up", "denied" or "down". `lifetime` is that of new tokens, in seconds.
settings = {"iam": "up", "lifetime": 3600}

# The account and the expiry of each access token.
tokens = {}


def reply(value, status=200):
    return status, {"Content-Type": "application/json; charset=UTF-8"}, json.dumps(value).encode()


def error(status, message):
    return reply({"error": {"code": status, "message": message, "status": STATUS_NAMES[status]}}, status)


def not_found(request):
    return error(404, f"the stand-in has no {request['method']} {request['host']}{request['path']}")


def find_account(authorization):
    account, expiry = tokens.get(authorization.removeprefix("Bearer "), (None, 0))
    return account if time.time() < expiry else None


def access_token(account, expiry):
    """The token has the account's name, so a handler can check that it got its own."""
    token = f"ya29.{account.partition('@')[0]}.{secrets.token_urlsafe(48)}"
    tokens[token] = (account, expiry)
    return token


def id_token(account, audience):
    """The signature is random."""
    now = int(time.time())
    claims = {"iss": "https://accounts.google.com", "aud": audience, "email": account, "sub": "1"}
    claims |= {"iat": now, "exp": now + settings["lifetime"]}
    parts = [b'{"alg":"RS256","typ":"JWT"}', json.dumps(claims).encode(), secrets.token_bytes(256)]
    return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)


def metadata(request):
    """The metadata server of the host's machine."""
    if request["path"] != "/" and request["headers"].get("metadata-flavor") != "Google":
        return error(403, "Missing Metadata-Flavor:Google header.")

    path = request["path"].removeprefix("/computeMetadata/v1").strip("/").replace(HOST_ACCOUNT, "default")
    match path:
        case "" | "instance":
            value = "service-accounts/\n"
        case "project/project-id":
            value = PROJECT
        case "universe/universe-domain" | "universe/universe_domain":
            value = "googleapis.com"
        case "instance/service-accounts/default":
            value = {"email": HOST_ACCOUNT, "scopes": ["https://www.googleapis.com/auth/cloud-platform"]}
        case "instance/service-accounts/default/email":
            value = HOST_ACCOUNT
        case "instance/service-accounts/default/token":
            token = access_token(HOST_ACCOUNT, time.time() + 3600)
            value = {"access_token": token, "expires_in": 3600, "token_type": "Bearer"}
        case "instance/service-accounts/default/identity":
            value = id_token(HOST_ACCOUNT, request["query"]["audience"])
        case _:
            return not_found(request)

    if isinstance(value, str):
        return 200, {"Metadata-Flavor": "Google", "Content-Type": "application/text"}, value.encode()
    return 200, {"Metadata-Flavor": "Google", "Content-Type": "application/json"}, json.dumps(value).encode()


def iam_credentials(request):
    found = re.fullmatch(r"/v1/projects/-/serviceAccounts/(.+):generate(Access|Id)Token", request["path"])
    if not found:
        return not_found(request)
    account, kind = found.groups()

    if settings["iam"] == "down":
        return error(503, "The service is currently unavailable.")
    if settings["iam"] == "denied" or request["account"] != HOST_ACCOUNT:
        permission = "getAccessToken" if kind == "Access" else "getOpenIdToken"
        return error(403, f"Permission 'iam.serviceAccounts.{permission}' denied on resource (or it may not exist).")

    if kind == "Id":
        return reply({"token": id_token(account, json.loads(request["body"])["audience"])})
    expiry = time.time() + settings["lifetime"]
    expire_time = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(expiry))
    return reply({"accessToken": access_token(account, expiry), "expireTime": expire_time})


def secret_manager(request):
    found = re.fullmatch(rf"/v1/(projects/{PROJECT}/secrets/([^/]+))/versions/(latest|1):access", request["path"])
    if not found or found[2] not in SECRETS:
        return not_found(request)
    secret = SECRETS[found[2]]
    payload = {"data": base64.b64encode(secret).decode(), "dataCrc32c": str(google_crc32c.value(secret))}
    return reply({"name": f"{found[1]}/versions/1", "payload": payload})


def bigquery(request):
    """Accepts all rows. Tests find them in the recorded requests.

    The emulator bqemulator takes 385 MB, and downloads an extension for DuckDB when it starts.
    """
    if not re.fullmatch(r"/bigquery/v2/projects/[^/]+/datasets/[^/]+/tables/[^/]+/insertAll", request["path"]):
        return not_found(request)
    return reply({"kind": "bigquery#tableDataInsertAllResponse"})


STUBS = {"iamcredentials": iam_credentials, "secretmanager": secret_manager, "bigquery": bigquery}
