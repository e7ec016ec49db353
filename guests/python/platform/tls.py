"""Stands in for the module `ssl`, which Python for WebAssembly lacks. Without it, libraries refuse `https://` URLs.

Nothing is encrypted here. The host makes all TLS connections, with TLS 1.2 or 1.3, and always verifies the server. A
setting that asks for something else fails, so that no handler relies on one that has no effect. There are two
exceptions. The host may use 1.3 instead of 1.2, and ignores the ciphers that libraries always set. And a TCP client may
ask for no verification, as smtplib does by default; tcp.py explains the failure if the host doesn't trust the server.
"""

import binascii
import enum
import os
import types

from ..engine import LIBRARIES

#: The key in the host's configuration with which the operator adds certificate authorities.
CA_FILE = "host.http.ca_file"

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
SSL_ERROR_SSL, SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE, SSL_ERROR_EOF = 1, 2, 3, 8

VerifyMode = enum.IntEnum("VerifyMode", ["CERT_NONE", "CERT_OPTIONAL", "CERT_REQUIRED"], start=0)
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = VerifyMode

Purpose = enum.Enum("Purpose", ["SERVER_AUTH", "CLIENT_AUTH"])


class VerifyFlags(enum.IntFlag):
    VERIFY_DEFAULT = 0
    VERIFY_CRL_CHECK_LEAF = 0x4
    VERIFY_CRL_CHECK_CHAIN = 0xC
    VERIFY_X509_STRICT = 0x20
    VERIFY_X509_TRUSTED_FIRST = 0x8000
    VERIFY_X509_PARTIAL_CHAIN = 0x80000


# The module's `VERIFY_…` constants are plain numbers. Libraries combine them for each connection, and that is slow with
# `IntFlag`.
globals().update({name: flag.value for name, flag in VerifyFlags.__members__.items()})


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

# Libraries import these classes, so they must exist.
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
    verify_flags = 0
    verify_mode = CERT_REQUIRED

    #: The certificate authorities that the client has loaded, in PEM.
    authorities = ""
    #: The client's own certificate and key in PEM, if it has loaded them.
    identity = None
    has_default_authorities = False

    def __init__(self, protocol=PROTOCOL_TLS_CLIENT):
        self.protocol = protocol

    def load_default_certs(self, purpose=Purpose.SERVER_AUTH):
        self.has_default_authorities = True

    set_default_verify_paths = load_default_certs

    def load_verify_locations(self, cafile=None, capath=None, cadata=None):
        if capath:
            raise SSLError(f"a handler can't use a folder of certificate authorities; add yours to `{CA_FILE}`")
        if cadata:
            self.authorities += f"{cadata}\n" if isinstance(cadata, str) else DER_cert_to_PEM_cert(cadata)

        # `requests` and botocore always pass a cacert.pem from a package. It has the public authorities, which the host
        # trusts too, so we needn't read it.
        path = os.fsdecode(cafile or "")
        if path.startswith(f"{LIBRARIES}/") and path.endswith("/cacert.pem"):
            self.load_default_certs()
        elif path:
            self.authorities += read_pem(path, f"the host trusts the public authorities, and those in `{CA_FILE}`")

    def load_cert_chain(self, certfile, keyfile=None, password=None):
        advice = "a client certificate must be among the handler's files, and works only with `grants.tcp`"
        identity = read_pem(certfile, advice)
        if keyfile and keyfile != certfile:
            identity += read_pem(keyfile, advice)
        if "ENCRYPTED PRIVATE KEY" in identity or "4,ENCRYPTED" in identity:
            raise SSLError("a handler can't decrypt a client certificate's key; write it from a secret to /tmp")
        self.identity = identity

    def check_supported(self):
        if self.minimum_version in (TLSVersion.TLSv1_3, TLSVersion.MAXIMUM_SUPPORTED) or self.options & OP_NO_TLSv1_2:
            raise SSLError("a handler can't require TLS 1.3; the host also accepts 1.2")
        is_old = self.maximum_version != TLSVersion.MAXIMUM_SUPPORTED and self.maximum_version < TLSVersion.TLSv1_2
        if is_old or self.protocol in (PROTOCOL_TLSv1, PROTOCOL_TLSv1_1):
            raise SSLError("a handler can't use TLS before 1.2")
        if self.verify_flags & VerifyFlags.VERIFY_CRL_CHECK_LEAF.value:
            raise SSLError("a handler can't check lists of revoked certificates")

    def check_supported_for_http(self):
        if self.verify_mode == CERT_NONE:
            raise SSLError(
                "the host always verifies certificates; remove `verify=False`, "
                f"and add the server's authority to `{CA_FILE}`"
            )
        if self.authorities:
            raise SSLError(f"a handler can't choose certificate authorities for HTTP; add yours to `{CA_FILE}`")
        if self.identity:
            raise SSLError("a handler can't use a client certificate for HTTP")
        self.check_supported()

    def wrap_socket(
        self,
        sock,
        server_side=False,
        do_handshake_on_connect=True,
        suppress_ragged_eofs=True,
        server_hostname=None,
        **_,
    ):
        if server_side:
            raise SSLError("a handler can't be a TLS server")
        sock.start_tls(self, server_hostname, do_handshake_on_connect)
        return sock

    def wrap_bio(self, *_args, **_kwargs):
        raise SSLError("a handler has TLS only on sockets; use `wrap_socket`, asyncio's streams, or httpx for HTTP")

    def _ignore(self, *_args, **_kwargs):
        pass

    set_alpn_protocols = set_ciphers = _ignore


def read_pem(path, advice: str) -> str:
    try:
        with open(path, "rb") as file:
            return file.read().decode(errors="replace") + "\n"
    except FileNotFoundError:
        raise SSLError(f"there is no file {path}; {advice}") from None


def DER_cert_to_PEM_cert(der: bytes) -> str:
    lines = b"".join(binascii.b2a_base64(der[start : start + 48]) for start in range(0, len(der), 48))
    return f"-----BEGIN CERTIFICATE-----\n{lines.decode()}-----END CERTIFICATE-----\n"


def get_default_verify_paths():
    """The default authorities are in the host, not in files."""
    return types.SimpleNamespace(cafile=None, capath=None, openssl_cafile=None, openssl_capath=None)


def create_default_context(purpose=Purpose.SERVER_AUTH, *, cafile=None, capath=None, cadata=None):
    context = SSLContext()
    if cafile or capath or cadata:
        context.load_verify_locations(cafile, capath, cadata)
    else:
        context.load_default_certs()
    return context


def _create_unverified_context(*_args, **_kwargs):
    context = SSLContext()
    context.verify_mode = CERT_NONE
    return context


_create_default_https_context = create_default_context
_create_stdlib_context = _create_unverified_context
