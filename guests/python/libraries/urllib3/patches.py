import functools


def cache_urls(url):
    """Only for speed: the URL of each request is parsed several times. The results are immutable."""
    url.parse_url = functools.lru_cache(32, typed=True)(url.parse_url)
