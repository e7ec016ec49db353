def refuse_others(advice: str):
    """Returns a module's `__getattr__`. An import statement turns its error into an `ImportError`."""

    def refuse(name: str):
        raise AttributeError(f"a handler can't use {name} of cryptography; {advice}")

    return refuse
