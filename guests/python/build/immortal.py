"""Writes the native module `_immortal`, which ../engine/sharing.py needs.

It does two things that need native code. It makes an object *immortal*, so that Python never changes the object's
reference count, and it reads the memory's size. The module is so small that we write its WebAssembly by hand, and the
build needs no compiler. In C, it would be:

    PyObject *make_immortal(PyObject *module, PyObject *object) {
        _Py_SetImmortalUntracked(object);
        return object;
    }

    PyObject *count_pages(PyObject *module, PyObject *unused) { return PyLong_FromLong(__builtin_wasm_memory_size(0)); }

    PyMethodDef methods[] = {{"make_immortal", make_immortal, METH_O}, {"count_pages", count_pages, METH_NOARGS}, {0}};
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
MEMORY_SIZE = (0x3F, 0)

# The indexes of our functions. The imported ones come first.
SET_IMMORTAL, INIT_DEFINITION, CREATE_INT, MAKE_IMMORTAL, COUNT_PAGES, INIT_MODULE = range(6)
# These instructions read where the linker has put our data and our function pointers.
MEMORY_BASE, TABLE_BASE = (GLOBAL_GET, 0), (GLOBAL_GET, 1)

# Offsets in our data.
FIRST_NAME, SECOND_NAME, FIRST_METHOD, SECOND_METHOD, DEFINITION, DATA_SIZE = 0, 16, 32, 48, 80, 132
# Offsets in `PyMethodDef` and `PyModuleDef`.
ML_NAME, ML_METH, ML_FLAGS, M_METHODS = 0, 4, 8, 32
METH_NOARGS, METH_O = 4, 8


def write(folder: Path):
    """Writes the module into `folder`. componentize-py links every file with such a name into the component."""
    (folder / f"_immortal.cpython-{PYTHON_VERSION.replace('.', '')}-wasm32-wasi.so").write_bytes(assemble())


def assemble() -> bytes:
    types = [
        join(SIGNATURE, vector(I32), vector()),
        join(SIGNATURE, vector(I32), vector(I32)),
        join(SIGNATURE, vector(I32), vector(I32)),
        join(SIGNATURE, vector(I32, I32), vector(I32)),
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
        b"PyLong_FromLong": (FUNCTION, CREATE_INT),
    }

    make_immortal = function(
        (LOCAL_GET, 1, CALL, SET_IMMORTAL),
        (LOCAL_GET, 1),
    )
    count_pages = function(MEMORY_SIZE, CALL, CREATE_INT)
    # The data can't contain pointers, because its address isn't known yet. So this function stores them.
    init_module = function(
        (address(FIRST_METHOD), address(FIRST_NAME), STORE, ML_NAME),
        (address(FIRST_METHOD), TABLE_BASE, STORE, ML_METH),
        (address(SECOND_METHOD), address(SECOND_NAME), STORE, ML_NAME),
        (address(SECOND_METHOD), TABLE_BASE, CONST, 1, ADD, STORE, ML_METH),
        (address(DEFINITION), address(FIRST_METHOD), STORE, M_METHODS),
        (address(DEFINITION), CALL, INIT_DEFINITION),
    )
    names = b"make_immortal".ljust(SECOND_NAME, b"\0") + b"count_pages"
    data = bytearray(names.ljust(DATA_SIZE, b"\0"))
    data[FIRST_METHOD + ML_FLAGS] = METH_O
    data[SECOND_METHOD + ML_FLAGS] = METH_NOARGS

    return join(
        b"\0asm\1\0\0\0",
        # Asks the linker for room: our data, aligned to 2³ bytes, and two function pointers.
        (CUSTOM, sized(sized(b"dylink.0"), 1, sized(number(DATA_SIZE), 3, 2, 0))),
        section(TYPES, *types),
        section(IMPORTS, *((sized(b"env"), sized(name), kind) for name, kind in imports.items())),
        section(FUNCTIONS, MAKE_IMMORTAL, COUNT_PAGES, INIT_MODULE),
        section(EXPORTS, (sized(b"PyInit__immortal"), FUNCTION, INIT_MODULE)),
        section(ELEMENTS, (0, TABLE_BASE, END, vector(MAKE_IMMORTAL, COUNT_PAGES))),
        section(CODE, make_immortal, count_pages, init_module),
        section(DATA, (0, MEMORY_BASE, END, sized(bytes(data)))),
    )


def address(offset: int) -> bytes:
    return join(MEMORY_BASE, CONST, number(offset), ADD)


def function(*instructions) -> bytes:
    local_variables = vector()
    return sized(local_variables, instructions, END)


def section(kind: int, *items) -> bytes:
    return join(kind, sized(vector(*items)))


def vector(*items) -> bytes:
    return join(len(items), items)


def sized(*parts) -> bytes:
    """Joins the parts, and puts their total length in front."""
    content = join(*parts)
    return join(number(len(content)), content)


def number(value: int) -> bytes:
    """Encodes a number as LEB128, WebAssembly's format for integers. Two bytes are enough for all of ours."""
    return join(0x80 | value & 0x7F, value >> 7)


def join(*parts) -> bytes:
    """Concatenates the parts. Each is the value of one byte, a `bytes` object, or a tuple of more parts."""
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
