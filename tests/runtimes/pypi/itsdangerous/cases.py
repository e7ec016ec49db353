from itsdangerous import BadSignature, URLSafeSerializer


def readme(message):
    serializer = URLSafeSerializer("test-secret", salt="unsubscribe")
    token = serializer.dumps({"customer": 7, "list": "news"})
    content = serializer.loads(token)
    try:
        return URLSafeSerializer("wrong-secret", salt="unsubscribe").loads(token)
    except BadSignature as error:
        return token, content, error.message
