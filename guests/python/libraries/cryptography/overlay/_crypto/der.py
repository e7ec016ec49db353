"""Reads and writes DER, in which an element is a tag, a length and a content. Malformed input raises ValueError."""

INTEGER, BIT_STRING, OCTET_STRING, NULL, OBJECT_IDENTIFIER, SEQUENCE = 0x02, 0x03, 0x04, 0x05, 0x06, 0x30

MALFORMED = "the key is malformed"


def encode(tag: int, content: bytes) -> bytes:
    if len(content) < 0x80:
        return bytes([tag, len(content)]) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 + len(length)]) + length + content


def encode_integers(*numbers: int) -> bytes:
    """Returns a sequence of numbers that aren't negative."""
    # The highest bit is the sign, so a number may need one more byte.
    contents = [number.to_bytes(number.bit_length() // 8 + 1, "big") for number in numbers]
    return encode(SEQUENCE, b"".join(encode(INTEGER, content) for content in contents))


def read_first(data: bytes) -> tuple[int, bytes, bytes]:
    """Returns the first element's tag, its content, and the bytes after it."""
    if len(data) < 2:
        raise ValueError(MALFORMED)
    start, length = 2, data[1]
    if length >= 0x80:
        start += length - 0x80
        length = int.from_bytes(data[2:start], "big")
    if start + length > len(data):
        raise ValueError(MALFORMED)
    return data[0], data[start : start + length], data[start + length :]


def read_all(data: bytes) -> list[tuple[int, bytes]]:
    """Returns the tag and content of each element."""
    elements, rest = [], data
    while rest:
        tag, content, rest = read_first(rest)
        elements.append((tag, content))
    # DER allows only one way to write a length.
    if b"".join(encode(*element) for element in elements) != data:
        raise ValueError(MALFORMED)
    return elements


def read(data: bytes, *tags: int) -> list[bytes]:
    """Returns the contents of the elements, which must have exactly these tags."""
    elements = read_all(data)
    if tuple(tag for tag, _ in elements) != tags:
        raise ValueError(MALFORMED)
    return [content for _, content in elements]


def read_integers(data: bytes, count: int) -> list[int]:
    """The inverse of `encode_integers`."""
    [sequence] = read(data, SEQUENCE)
    numbers = [int.from_bytes(content, "big") for content in read(sequence, *[INTEGER] * count)]
    # Encoding the numbers again gives other bytes if one was negative, or had needless leading zeros.
    if encode_integers(*numbers) != data:
        raise ValueError(MALFORMED)
    return numbers


def read_bits(content: bytes) -> bytes:
    """Returns the bytes of a bit string. Its first byte counts the unused bits."""
    if not content.startswith(b"\0"):
        raise ValueError(MALFORMED)
    return content[1:]
