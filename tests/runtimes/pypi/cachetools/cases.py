from cachetools import TTLCache, cached


def readme(message):
    loaded = []

    @cached(TTLCache(maxsize=2, ttl=60))
    def load_product(sku):
        loaded.append(sku)
        return sku.lower()

    return [load_product(sku) for sku in ["A-1", "B-2", "A-1", "C-3", "B-2"]], loaded
