"""Wraps a coroutine or generator function so that `inspect`, mocks and decorators still take it for one."""

import functools
import types
from collections.abc import Callable
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def stand_in(function: F, start: Callable[..., Any]) -> F:
    """Returns a callable that looks like `function`, and runs `start`, which must return what `function` would."""
    return cast(F, _StandIn(function, start))


class _StandIn:
    """`inspect` reads the kind of a function from its code, so a wrapper that is a plain function cannot have it."""

    def __init__(self, function: Callable[..., Any], start: Callable[..., Any]) -> None:
        functools.update_wrapper(self, function)
        self.__function = function
        self.__start = start

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        return self.__start(*arguments, **options)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self if instance is None else types.MethodType(self, instance)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__function, name)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return types.FunctionType

    def __reduce__(self) -> str:
        return self.__function.__qualname__
