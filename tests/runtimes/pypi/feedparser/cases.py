import feedparser

FEED = """<rss version="2.0"><channel><title>Supplier news</title><item>
<title>Café is back</title><link>https://example.com/b-2</link><pubDate>Fri, 01 Mar 2024 10:00:00 +0100</pubDate>
<description>&lt;b onclick="steal()"&gt;In stock&lt;/b&gt;</description>
</item></channel></rss>"""


def readme(message):
    news = feedparser.parse(FEED)
    entries = [(entry.title, entry.link, entry.summary, entry.published_parsed[:5]) for entry in news.entries]
    return news.version, news.feed.title, entries
