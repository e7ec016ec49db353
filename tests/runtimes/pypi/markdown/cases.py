import markdown


def readme(message):
    text = (
        "# Order 7\n\nIt has **shipped**. [Track it](https://example.com/7).\n\n| sku | count |\n|---|--:|\n| A-1 | 2 |"
    )
    return markdown.markdown(text, extensions=["tables"])
