"""Decides what may stand in a filter. Only `Is` has operators, so a value from a request cannot become one."""

import re
import reprlib
from collections.abc import Mapping
from typing import Any

from .errors import InvalidArgumentError

_LOGICAL = ("$and", "$or", "$not")
_OPERATORS = re.compile("eq|ne|in|gte?|lte?|startsWith|endsWith|contains|exists|search|words|phrase|caseSensitive")


class Is(dict[str, Any]):
    """A condition of operators, as in `{"population": Is(gte=5)}`. Only its operands may come from outside.

    Write `in_` for the operator `in`, and `starts_with` for `startsWith`.
    """

    def __init__(self, /, **operators: Any) -> None:
        super().__init__({camel(name.removesuffix("_")): operand for name, operand in operators.items()})


def trusted(where: Mapping[str, Any]) -> dict[str, Any]:
    """Copies a stored filter, and marks each of its conditions. Never put a value from a request into its argument."""
    if not isinstance(where, Mapping) or isinstance(where, Is):
        raise InvalidArgumentError(f'trusted() takes a filter, such as {{"age": {{"gte": 18}}}}, not {type(where)}')
    try:
        return {name: _parts(given) if name in _LOGICAL else _marked(given) for name, given in where.items()}
    except RecursionError:
        raise InvalidArgumentError("the filter of trusted() is nested too deeply") from None


def _parts(given: Any) -> Any:
    return [trusted(part) for part in given] if isinstance(given, list | tuple) else trusted(given)


def _marked(given: Any) -> Any:
    if not isinstance(given, dict):
        return given
    condition = Is()
    condition.update(given)
    return condition


def check_conditions(where: Any) -> None:
    """Refuses the conditions that could find other values than the program means. The node checks the rest."""
    if isinstance(where, Is):
        raise InvalidArgumentError('a filter names its fields; write {"field": Is(…)}')
    for name, given in where.items() if isinstance(where, dict) else ():
        if name in _LOGICAL:
            for part in given if isinstance(given, list | tuple) else [given]:
                check_conditions(part)
        # A missing parameter of a request is None, and must not find the values that lack a token.
        elif given is None or (isinstance(given, dict) and None in (given.get("eq", 0), given.get("ne", 0))):
            advice = "write Is(exists=False) to find values without it, or Is(exists=True) for the others"
            raise InvalidArgumentError(f"the condition on {name} is None; {advice}")
        elif isinstance(given, dict) and name != "$search":
            _check_operators(name, given)


def _check_operators(name: str, given: dict[Any, Any]) -> None:
    # Other databases write `$gt` for `gt`.
    operands = {camel(str(key).removeprefix("$").removesuffix("_")): one for key, one in given.items()}
    for operator, operand in operands.items():
        if operand is None and _OPERATORS.fullmatch(operator):
            advice = "omit it, and the whole condition if no operator remains"
            raise InvalidArgumentError(f"{_keyword(operator)} in the condition on {name} is None; {advice}")
    # A plain `eq` finds no more than its value would.
    if isinstance(given, Is) or list(given) == ["eq"]:
        return
    if operands and all(map(_OPERATORS.fullmatch, operands)):
        call = ", ".join(f"{_keyword(operator)}={reprlib.repr(one)}" for operator, one in operands.items())
        advice = f"for operators write Is({call}), or trusted(filter) for a stored filter"
        advice += "; use neither on a dict from a request"
    else:
        advice = "write a value, or operators in Is(…)"
        if paths := [f"{name}.{key}" for key in given if not str(key).startswith("$")]:
            advice += f"; a nested field is a path such as {paths[0][:64]!r}"
    raise InvalidArgumentError(f"the condition on {name} is a plain dict; {advice}")


def _keyword(operator: str) -> str:
    return "in_" if operator == "in" else snake(operator)


def camel(name: str) -> str:
    return re.sub(r"_(.)", lambda found: found[1].upper(), name)


def snake(name: str) -> str:
    return re.sub(r"[A-Z]", lambda found: f"_{found[0].lower()}", name)
