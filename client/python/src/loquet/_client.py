"""Code shared by the blocking and asyncio client classes."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from . import _command_config
from ._arguments import File, Settings
from ._io.driver import NetworkFactory
from ._io.network import Network
from ._reporter import OnEvent, Reporter

_OWN_ATTRIBUTES = ("_settings", "_reporter", "_drivers", "_driver", "_closed")


class BaseClient:
    _network: NetworkFactory = Network
    _closed = False

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, name: str | None = None, tls: bool | None = None,
                 cert: File = None, key: File = None, ca: File = None, on_event: OnEvent = None) -> None:
        self._settings = Settings(endpoints, name, tls, (cert, key, ca))
        self._reporter = Reporter(on_event)
        self._drivers: dict[int, Any] = {}  # by process ID
        if self._settings.uses_default_endpoint:
            _command_config.warn_once()

    def __repr__(self) -> str:
        return f"<loquet.{type(self).__name__} {self._settings}>"

    def __reduce__(self) -> tuple[Callable[..., BaseClient], tuple[Any, ...], dict[str, Any]]:
        """Pickles the configuration and a subclass's attributes, without the hook. The copy is a new client with its own connections."""
        if self._network is not Network:
            raise TypeError("cannot copy or pickle a client of a FakeServer, which exists only in this process")
        state = {name: value for name, value in vars(self).items() if name not in _OWN_ATTRIBUTES}
        return _restore, (type(self), self._settings.arguments()), state


def _restore(kind: type[BaseClient], arguments: dict[str, Any]) -> BaseClient:
    client = kind.__new__(kind)
    BaseClient.__init__(client, **arguments)
    return client
