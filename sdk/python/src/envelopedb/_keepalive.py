"""Firewalls forget idle connections. TCP keepalives prevent that, or end the connection before a call needs it."""

import socket

# macOS calls the first option TCP_KEEPALIVE. The times are seconds.
_OPTIONS = {"TCP_KEEPIDLE": 4, "TCP_KEEPALIVE": 4, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 10}


def keep_alive(sock: socket.socket) -> None:
    for name, value in _OPTIONS.items():
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
