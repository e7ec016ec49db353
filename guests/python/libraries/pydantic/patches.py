"""Lets releases of pydantic 1 before 1.10.26 run on Python 3.14.

pydantic 2.12 needs this too, because it contains 1.10.21 as `pydantic.v1`.

Python 3.14 evaluates a class's annotations only on request. An older pydantic doesn't ask, so its models would have
no fields: they would accept every message, and drop its data.
"""

import typing
from annotationlib import Format, call_annotate_function, get_annotate_from_class_namespace

#: Newer versions of Python add these to a class. pydantic would take them for private attributes of the model.
CLASS_INTERNALS = {"__classdictcell__", "__firstlineno__", "__static_attributes__"}


def patch_pydantic(pydantic):
    # Skip pydantic 2. Also skip the `pydantic.v1` inside pydantic 1, which only repeats the package's public names.
    if not str(pydantic.VERSION).startswith("1.") or not hasattr(pydantic, "main"):
        return

    create_class = pydantic.main.ModelMetaclass.__new__
    is_private = pydantic.main.is_valid_private_name

    def create_with_annotations(metaclass, name, bases, namespace, **options):
        # With `from __future__ import annotations`, the class already has them.
        annotate = get_annotate_from_class_namespace(namespace)
        if annotate and "__annotations__" not in namespace:
            namespace["__annotations__"] = call_annotate_function(annotate, Format.FORWARDREF)
        return create_class(metaclass, name, bases, namespace, **options)

    pydantic.main.ModelMetaclass.__new__ = staticmethod(create_with_annotations)
    pydantic.main.is_valid_private_name = lambda name: name not in CLASS_INTERNALS and is_private(name)
    pydantic.typing.evaluate_forwardref = evaluate_reference


def evaluate_reference(reference, globals, locals):
    """Resolves a type that is written as a string. The original calls a private method that has changed."""
    return typing.evaluate_forward_ref(reference, globals=globals, locals=locals, type_params=())
