from .. import Hooks


def first_child(error: BaseException) -> BaseException | None:
    """Returns the first error inside an exception of Powertools' batch processor, or None for other exceptions.

    The processor has its own kind of exception group, with a list of (type, error, traceback).
    """
    match vars(error).get("child_exceptions"):
        case [(_, BaseException() as child, _), *_]:
            return child
    return None


HOOKS = Hooks(unwrap_error=first_child)
