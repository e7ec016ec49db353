from slugify import slugify


def readme(message):
    titles = ["Crème brûlée &amp; café!", "Зелёный чай", "绿茶", "A very long name for a small teapot"]
    return [slugify(title, max_length=24, word_boundary=True) for title in titles]
