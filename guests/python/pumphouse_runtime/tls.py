"""Stands in for the module `ssl`, which Python for WebAssembly lacks. Without it, libraries refuse `https://` URLs.

Nothing is encrypted here. The host makes all TLS connections, with TLS 1.2 or 1.3, and always verifies the server. A
setting that asks for something else fails, so that no handler relies on one that has no effect. The choice of ciphers
is an exception, because libraries always set it.
"""

import enum
import os

from . import LIBRARIES

# urllib3 warns or fails at import unless these name a recent OpenSSL.
OPENSSL_VERSION = "OpenSSL 3.0.0 (a stand-in; the host makes the connections)"
OPENSSL_VERSION_INFO = (3, 0, 0, 0, 0)
OPENSSL_VERSION_NUMBER = 0x30000000

# The constants of the real module that libraries import.
HAS_ALPN = HAS_ECDH = HAS_NEVER_CHECK_COMMON_NAME = HAS_SNI = HAS_TLSv1_2 = HAS_TLSv1_3 = True
PROTOCOL_TLS = PROTOCOL_SSLv23 = 2
PROTOCOL_TLSv1, PROTOCOL_TLSv1_1, PROTOCOL_TLSv1_2, PROTOCOL_TLS_CLIENT, PROTOCOL_TLS_SERVER = 3, 4, 5, 16, 17
OP_ALL, OP_NO_TICKET, OP_NO_COMPRESSION, OP_NO_RENEGOTIATION = 0x50, 0x4000, 0x20000, 0x40000000
OP_NO_SSLv2, OP_NO_SSLv3, OP_NO_TLSv1, OP_NO_TLSv1_1, OP_NO_TLSv1_2 = 0, 1 << 25, 1 << 26, 1 << 28, 1 << 27
VERIFY_DEFAULT, VERIFY_X509_STRICT, VERIFY_X509_TRUSTED_FIRST, VERIFY_X509_PARTIAL_CHAIN = 0, 0x20, 0x8000, 0x80000
SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE, SSL_ERROR_EOF = 2, 3, 8

VerifyMode = enum.IntEnum("VerifyMode", ["CERT_NONE", "CERT_OPTIONAL", "CERT_REQUIRED"], start=0)
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = VerifyMode

Purpose = enum.Enum("Purpose", ["SERVER_AUTH", "CLIENT_AUTH"])


class TLSVersion(enum.IntEnum):
    MINIMUM_SUPPORTED = -2
    MAXIMUM_SUPPORTED = -1
    SSLv3 = 0x300
    TLSv1 = 0x301
    TLSv1_1 = 0x302
    TLSv1_2 = 0x303
    TLSv1_3 = 0x304


class SSLError(OSError):
    def __str__(self):
        return self.strerror or super().__str__()


class SSLCertVerificationError(SSLError, ValueError):
    pass


CertificateError = SSLCertVerificationError

# Libraries import these classes, so they must exist. We never raise or create them.
SSLEOFError, SSLSyscallError, SSLWantReadError, SSLWantWriteError, SSLZeroReturnError = (
    type(f"SSL{name}Error", (SSLError,), {}) for name in ["EOF", "Syscall", "WantRead", "WantWrite", "ZeroReturn"]
)
MemoryBIO, SSLObject, SSLSession, SSLSocket = (
    type(name, (), {}) for name in ["MemoryBIO", "SSLObject", "SSLSession", "SSLSocket"]
)


class SSLContext:
    check_hostname = True
    hostname_checks_common_name = False
    maximum_version = TLSVersion.MAXIMUM_SUPPORTED
    minimum_version = TLSVersion.TLSv1_2
    options = 0
    post_handshake_auth = None
    verify_flags = VERIFY_DEFAULT
    verify_mode = CERT_REQUIRED

    def __init__(self, protocol=PROTOCOL_TLS_CLIENT):
        self.protocol = protocol

    def load_verify_locations(self, cafile=None, capath=None, cadata=None):
        # `requests` and botocore always pass a cacert.pem from a package. It has the public authorities, which the host
        # trusts too, so we can ignore it.
        path = os.fsdecode(cafile or "")
        if capath or cadata or not (path.startswith(f"{LIBRARIES}/") and path.endswith("/cacert.pem")):
            raise SSLError("a handler can't choose certificate authorities; add yours to `host.http.ca_file`")

    def load_cert_chain(self, certfile, keyfile=None, password=None):
        raise SSLError("a handler can't use a client certificate")

    def wrap_socket(self, sock, server_side=False, *_args, server_hostname=None, **_kwargs):
        if self.verify_mode == CERT_NONE:
            raise SSLError(
                "the host always verifies certificates; remove `verify=False`, "
                "and add the server's authority to `host.http.ca_file`"
            )
        if self.minimum_version in (TLSVersion.TLSv1_3, TLSVersion.MAXIMUM_SUPPORTED) or self.options & OP_NO_TLSv1_2:
            raise SSLError("a handler can't require TLS 1.3; the host also accepts 1.2")

        sock.start_tls(server_hostname)
        return sock

    def wrap_bio(self, *_args, **_kwargs):
        raise SSLError("a handler has TLS only for HTTP: use urllib, requests, httpx, boto3 or pumphouse.fetch")

    def _ignore(self, *_args, **_kwargs):
        pass

    load_default_certs = set_alpn_protocols = set_ciphers = set_default_verify_paths = _ignore


def create_default_context(purpose=Purpose.SERVER_AUTH, *, cafile=None, capath=None, cadata=None):
    context = SSLContext()
    if cafile or capath or cadata:
        context.load_verify_locations(cafile, capath, cadata)
    return context


def _create_unverified_context(*_args, **_kwargs):
    context = SSLContext()
    context.verify_mode = CERT_NONE
    return context


_create_default_https_context = create_default_context
_create_stdlib_context = _create_unverified_context
