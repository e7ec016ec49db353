import os

import gitlab


def readme(message):
    client = gitlab.Gitlab(os.environ["SERVER_URL"], oauth_token="test-token")
    project = client.projects.get("acme/shop", lazy=True)
    issue = project.issues.create({"title": "Order 7 failed", "labels": ["billing"]})
    return issue.id, issue.data
