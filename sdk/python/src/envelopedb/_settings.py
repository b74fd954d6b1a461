"""The addresses, the login and the TLS settings of a client."""

import re
import ssl
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import unquote

from .errors import InvalidArgumentError

_DEFAULT_PORT = 9001
_URL = re.compile(r"envelopedb(s?)://(?:([^/?#:]*):([^/?#]*)@)?([^/?#@]*)/?", re.IGNORECASE)
_ADDRESS = re.compile(r"(?:\[([^\[\]\s]+)\]|([^\[\]\s:/@,]+))(?::([0-9]{1,5}))?")


def split_address(address: str) -> tuple[str, int] | None:
    found = _ADDRESS.fullmatch(address) if isinstance(address, str) else None
    if found is None or not 0 < int(found[3] or _DEFAULT_PORT) < 65536:
        return None
    return found[1] or found[2], int(found[3] or _DEFAULT_PORT)


class Settings:
    """No error quotes an address, because in a malformed URL any part may be the password."""

    def __init__(
        self,
        nodes: str | Sequence[str],
        login: tuple[str | None, str | None, str | Callable[[], str] | None],
        tls: bool | ssl.SSLContext,
        connect_timeout: float,
    ) -> None:
        user, password, token = login
        if isinstance(nodes, str) and "://" in nodes:
            url = _URL.fullmatch(nodes.strip())
            if url is None:
                raise InvalidArgumentError("a URL is envelopedb[s]://[user:password@]host[:port][,…], percent-encoded")
            if url[3] is not None and password is None and token is None:
                user, password = user or unquote(url[2]), unquote(url[3])
                if user == "token":
                    user, password, token = None, None, password
            nodes, tls = url[4], tls or bool(url[1])
        if isinstance(nodes, str):
            nodes = [address.strip() for address in nodes.split(",")]
        addresses = [split_address(address) for address in nodes]
        if not addresses or None in addresses:
            raise InvalidArgumentError("nodes are one or more addresses: host, host:port or [IPv6]:port")
        if (password is None and user is not None) or (password is not None and token is not None):
            raise InvalidArgumentError("a login is a user with a password, or a token")
        if not isinstance(tls, bool | ssl.SSLContext):
            raise InvalidArgumentError("tls is True or an ssl.SSLContext")
        self.addresses = list(dict.fromkeys(address for address in addresses if address))
        self.tls = ssl.create_default_context() if tls is True else tls or None
        self.connect_timeout = connect_timeout
        self._user, self._password, self._token = user or "default", password, token

    def credentials(self) -> list[Any] | None:
        if self._token is not None:
            return [2, self._token() if callable(self._token) else self._token]
        return None if self._password is None else [1, self._user, self._password]
