"""The errors of the package cryptography."""


class AlreadyFinalized(Exception):
    pass


class AlreadyUpdated(Exception):
    pass


class InternalError(Exception):
    pass


class InvalidKey(Exception):
    pass


class InvalidSignature(Exception):
    pass


class InvalidTag(Exception):
    pass


class NotYetFinalized(Exception):
    pass


class UnsupportedAlgorithm(Exception):
    pass
