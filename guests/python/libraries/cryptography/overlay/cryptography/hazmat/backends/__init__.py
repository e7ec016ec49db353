def default_backend():
    """Returns None. Older code passes a backend to cryptography's classes, and our replacements ignore it."""
