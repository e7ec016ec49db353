"""Writes the native module `_immortal`, which ../pumphouse_runtime/sharing.py needs.

The interpreter can make an object immortal, but only native code can ask for that. The module is so small that we
write its WebAssembly by hand, and the build needs no compiler. In C, it would be:

    PyObject *make_immortal(PyObject *module, PyObject *object) {
        _Py_SetImmortalUntracked(object);
        return object;
    }

    PyMethodDef methods[] = {{"make_immortal", make_immortal, METH_O}, {0}};
    PyModuleDef definition = {.m_methods = methods};

    PyObject *PyInit__immortal(void) { return PyModuleDef_Init(&definition); }
"""

from pathlib import Path

from . import PYTHON_VERSION

# The ids of sections, the kinds of imports and exports, and the instructions that we use.
CUSTOM, TYPES, IMPORTS, FUNCTIONS, EXPORTS, ELEMENTS, CODE, DATA = 0, 1, 2, 3, 7, 9, 10, 11
FUNCTION, TABLE, MEMORY, GLOBAL = range(4)
I32, FUNCREF, SIGNATURE = 0x7F, 0x70, 0x60
END, CALL, LOCAL_GET, GLOBAL_GET, CONST, ADD = 0x0B, 0x10, 0x20, 0x23, 0x41, 0x6A
STORE = (0x36, 2)  # an offset follows

# The indexes of our functions. The imported ones come first.
SET_IMMORTAL, INIT_DEFINITION, MAKE_IMMORTAL, INIT_MODULE = range(4)
# These instructions read where the linker has put our data and our function pointer.
MEMORY_BASE, TABLE_BASE = (GLOBAL_GET, 0), (GLOBAL_GET, 1)

# Offsets in our data, which starts with the function's name.
METHODS, DEFINITION, DATA_SIZE = 16, 48, 100
ML_NAME, ML_METH, ML_FLAGS, M_METHODS = METHODS, METHODS + 4, METHODS + 8, DEFINITION + 32
METH_O = 8


def write(folder: Path):
    """componentize-py links every file with such a name into the component."""
    (folder / f"_immortal.cpython-{PYTHON_VERSION.replace('.', '')}-wasm32-wasi.so").write_bytes(assemble())


def assemble() -> bytes:
    types = [
        join(SIGNATURE, vector(I32), vector()),
        join(SIGNATURE, vector(I32), vector(I32)),
        join(SIGNATURE, vector(I32, I32), vector(I32)),
        join(SIGNATURE, vector(), vector(I32)),
    ]
    # The types are in the order of the functions, so a function's index is also its type's.
    imports = {
        b"memory": (MEMORY, 0, 0),
        b"__indirect_function_table": (TABLE, FUNCREF, 0, 0),
        b"__memory_base": (GLOBAL, I32, 0),
        b"__table_base": (GLOBAL, I32, 0),
        b"_Py_SetImmortalUntracked": (FUNCTION, SET_IMMORTAL),
        b"PyModuleDef_Init": (FUNCTION, INIT_DEFINITION),
    }

    make_immortal = function(
        (LOCAL_GET, 1, CALL, SET_IMMORTAL),
        (LOCAL_GET, 1),
    )
    # The data can't contain pointers, because its address isn't known yet. So this function stores them.
    init_module = function(
        (MEMORY_BASE, MEMORY_BASE, STORE, ML_NAME),
        (MEMORY_BASE, TABLE_BASE, STORE, ML_METH),
        (MEMORY_BASE, MEMORY_BASE, CONST, METHODS, ADD, STORE, M_METHODS),
        (MEMORY_BASE, CONST, DEFINITION, ADD, CALL, INIT_DEFINITION),
    )
    data = bytearray(b"make_immortal".ljust(DATA_SIZE, b"\0"))
    data[ML_FLAGS] = METH_O

    return join(
        b"\0asm\1\0\0\0",
        # Asks the linker for room: our data, aligned to 2³ bytes, and one function pointer.
        (CUSTOM, sized(sized(b"dylink.0"), 1, sized(DATA_SIZE, 3, 1, 0))),
        section(TYPES, *types),
        section(IMPORTS, *((sized(b"env"), sized(name), kind) for name, kind in imports.items())),
        section(FUNCTIONS, MAKE_IMMORTAL, INIT_MODULE),
        section(EXPORTS, (sized(b"PyInit__immortal"), FUNCTION, INIT_MODULE)),
        section(ELEMENTS, (0, TABLE_BASE, END, vector(MAKE_IMMORTAL))),
        section(CODE, make_immortal, init_module),
        section(DATA, (0, MEMORY_BASE, END, sized(bytes(data)))),
    )


def function(*instructions) -> bytes:
    local_variables = vector()
    return sized(local_variables, instructions, END)


def section(kind: int, *items) -> bytes:
    return join(kind, sized(vector(*items)))


def vector(*items) -> bytes:
    return join(len(items), items)


def sized(*parts) -> bytes:
    """Puts the length in front, as LEB128 with two bytes."""
    content = join(*parts)
    return join(0x80 | len(content) & 0x7F, len(content) >> 7, content)


def join(*parts) -> bytes:
    """A part is the value of one byte, bytes, or a tuple of parts."""
    result = b""
    for part in parts:
        match part:
            case int():
                result += bytes([part])
            case bytes():
                result += part
            case _:
                result += join(*part)
    return result
