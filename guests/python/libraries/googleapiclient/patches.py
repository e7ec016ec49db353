def patch_discovery_cache(cache):
    """Makes the client read the descriptions of the APIs from the files that install.py has compressed."""
    import gzip

    def read_description(name: str, version: str) -> str | None:
        try:
            with gzip.open(f"{cache.DISCOVERY_DOC_DIR}/{name}.{version}.json.gz") as file:
                return file.read().decode()
        except FileNotFoundError:
            return None

    cache.get_static_doc = read_description


def skip_schema_documentation(schema):
    """Keeps the client from generating the examples in its methods' docstrings.

    Each call such as `service.spreadsheets()` would generate megabytes of them.
    """
    schema.Schemas.prettyPrintByName = schema.Schemas.prettyPrintSchema = lambda _self, _schema: ""
