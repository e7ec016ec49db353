import socket

from ...platform import tls
from ..pymysql.patches import TLS_ADVICE


def patch_connector_network(network):
    switch_to_ssl = network.MySQLSocket.switch_to_ssl

    def switch_or_advise(self, *args, **kwargs):
        # The connector takes the number 1 for AF_UNIX, but in WASI that is AF_INET.
        self.sock.family = socket.AF_INET6
        try:
            switch_to_ssl(self, *args, **kwargs)
        except network.InterfaceError as error:
            if isinstance(error.__cause__, tls.SSLCertVerificationError):
                raise network.InterfaceError(error.__cause__.strerror + TLS_ADVICE, error.errno) from None
            raise

    network.MySQLSocket.switch_to_ssl = switch_or_advise


def patch_connector_utils(utils):
    """The original starts a program."""
    utils.linux_distribution = lambda: ("", "", "")
