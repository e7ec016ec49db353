"""Sends the most common calls over REST, for releases of Google's clients that have only gRPC."""

from urllib.parse import quote

from pumphouse_runtime.libraries.google.patches import error_from_response

_FIRESTORE = "/google.firestore.v1.Firestore"

#: For each gRPC method: its HTTP method, the request's field that names the resource, and the URL's path. The request's
#: other fields go into the body, or into the query of a GET.
METHODS = {
    "/google.pubsub.v1.Publisher/Publish": ("POST", "topic", "/v1/{}:publish"),
    "/google.pubsub.v1.Publisher/GetTopic": ("GET", "topic", "/v1/{}"),
    "/google.cloud.secretmanager.v1.SecretManagerService/AccessSecretVersion": ("GET", "name", "/v1/{}:access"),
    f"{_FIRESTORE}/BatchGetDocuments": ("POST", "database", "/v1/{}/documents:batchGet"),
    f"{_FIRESTORE}/BeginTransaction": ("POST", "database", "/v1/{}/documents:beginTransaction"),
    f"{_FIRESTORE}/Commit": ("POST", "database", "/v1/{}/documents:commit"),
    f"{_FIRESTORE}/GetDocument": ("GET", "name", "/v1/{}"),
    f"{_FIRESTORE}/Rollback": ("POST", "database", "/v1/{}/documents:rollback"),
    f"{_FIRESTORE}/RunQuery": ("POST", "parent", "/v1/{}:runQuery"),
}


def call(channel, method: str, request, deserialize, timeout, metadata):
    # We import these only here, because a project may have grpcio without them.
    from google.auth.credentials import AnonymousCredentials
    from google.auth.transport.requests import AuthorizedSession
    from google.protobuf import json_format

    http_method, resource, path = METHODS[method]
    fields = json_format.MessageToDict(unwrap(request))
    url = channel.url + path.format(quote(fields.pop(resource), safe="/()"))
    content = {"params": flatten(fields)} if http_method == "GET" else {"json": fields}

    with AuthorizedSession(channel.credentials or AnonymousCredentials()) as session:
        response = session.request(http_method, url, headers=dict(metadata or ()), timeout=timeout, **content)
    if not response.ok:
        raise error_from_response(response)

    def parse(fields: dict):
        message = deserialize(b"")
        json_format.ParseDict(fields, unwrap(message), ignore_unknown_fields=True)
        return message

    # Over REST, a streamed response is a JSON list.
    result = response.json()
    return map(parse, result) if isinstance(result, list) else parse(result)


def unwrap(message):
    """Returns the plain protobuf message, which the library proto-plus may have wrapped."""
    return getattr(message, "_pb", message)


def flatten(fields: dict, prefix: str = "") -> dict:
    """Names nested fields as a query does, such as `mask.fieldPaths`."""
    flat = {}
    for name, value in fields.items():
        if isinstance(value, dict):
            flat |= flatten(value, f"{prefix}{name}.")
        else:
            flat[prefix + name] = value
    return flat
