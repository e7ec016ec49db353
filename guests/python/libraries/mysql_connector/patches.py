import socket

from ...platform import tls
from ..pymysql.patches import TLS_ADVICE


def patch_connector_network(network):
    switch_to_ssl = network.MySQLSocket.switch_to_ssl

    def switch_or_advise(self, *args, **kwargs):
        # The connector assumes that family 1 is a Unix socket, but in WASI 1 is AF_INET. We change the number, so that
        # the connector treats the socket as TCP.
        self.sock.family = socket.AF_INET6
        try:
            switch_to_ssl(self, *args, **kwargs)
        except network.InterfaceError as error:
            if isinstance(error.__cause__, tls.SSLCertVerificationError):
                raise network.InterfaceError(error.__cause__.strerror + TLS_ADVICE, error.errno) from None
            raise

    network.MySQLSocket.switch_to_ssl = switch_or_advise


def patch_connector_utils(utils):
    """Replaces the lookup of the Linux distribution, which would start a program. A handler can't do that."""
    utils.linux_distribution = lambda: ("", "", "")
