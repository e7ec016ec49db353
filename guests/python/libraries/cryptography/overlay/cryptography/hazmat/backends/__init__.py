def default_backend():
    """Older code passes the result to the other classes, which ignore it."""
