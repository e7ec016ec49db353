def refuse_others(advice: str):
    """Returns a `__getattr__` for a module, which refuses every name that the module lacks.

    An import statement turns its error into an `ImportError`.
    """

    def refuse(name: str):
        raise AttributeError(f"a handler can't use {name} of cryptography; {advice}")

    return refuse
