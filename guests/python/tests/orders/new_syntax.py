"""Syntax that the build machine's Python may be too old for."""

type Pair[T] = tuple[T, T]


class Box[T = int]:
    def label[U](self, order: U):
        try:
            return f"{order["id"]}", t"{order}".values
        except KeyError, TypeError:
            return None
