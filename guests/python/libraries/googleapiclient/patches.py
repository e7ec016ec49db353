def patch_discovery_cache(cache):
    """install.py has compressed the descriptions of the APIs."""
    import gzip

    def read_description(name: str, version: str) -> str | None:
        try:
            with gzip.open(f"{cache.DISCOVERY_DOC_DIR}/{name}.{version}.json.gz") as file:
                return file.read().decode()
        except FileNotFoundError:
            return None

    cache.get_static_doc = read_description


def skip_schema_documentation(schema):
    """Each call such as `service.spreadsheets()` would write megabytes of examples into docstrings."""
    schema.Schemas.prettyPrintByName = schema.Schemas.prettyPrintSchema = lambda _self, _schema: ""
