import os

from slack_sdk import WebClient


def readme(message):
    slack = WebClient(token="test-token", base_url=f"{os.environ['SERVER_URL']}/api/")
    answer = slack.chat_postMessage(channel="C123", text="Order 7 has shipped")
    return answer["ok"], answer["data"]
