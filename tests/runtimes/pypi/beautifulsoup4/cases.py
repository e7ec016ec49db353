from bs4 import BeautifulSoup


def readme(message):
    html = '<ul><li><a href="/a-1">Tea &amp; milk</a></li><li class="sold-out"><a href="/b-2">Café</a></li></ul>'
    page = BeautifulSoup(html, "html.parser")
    links = [(link["href"], link.get_text()) for link in page.find_all("a")]
    page.select_one("li.sold-out").decompose()
    return links, page.prettify()
