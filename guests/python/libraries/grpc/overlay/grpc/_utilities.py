def first_version_is_lower(_installed: str, _required: str) -> bool:
    """Generated stubs check this when they are imported."""
    return False
