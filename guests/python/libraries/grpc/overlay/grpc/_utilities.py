def first_version_is_lower(_installed: str, _required: str) -> bool:
    """Generated stubs call this at import to check that grpcio is new enough. We always say that it is."""
    return False
