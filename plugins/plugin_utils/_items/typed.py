# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Normalize options as users type them, and as spreadsheets and inventories export them. No other file does this.

- An unambiguous form is accepted: ``RSA-3072`` becomes ``rsa-3072``, and ``24 h`` becomes ``24h``.
- An ambiguous value is refused, with the option, the value and a valid form.
- A valid value that is easily mistaken for another, such as an owner's name with a space at its end, gets a warning.
- A secret is left unchanged, and no message shows it.

typed_values.py parses the single values.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ...module_utils._base import messages, option_specs
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.messages import Message
from ...module_utils._protocol.common import ArgumentSpec
from . import typed_values

#: The maximum number of errors in one message.
_MAX_REPORTED_ERRORS = 5


def is_true(value: object) -> bool:
    """Return whether Ansible would read a value as the boolean true."""
    return str(value).lower() in ("true", "yes", "on", "y", "t", "1")


def read(spec: ArgumentSpec, options: Mapping[str, Any]) -> tuple[dict[str, Any], list[Message]]:
    """Normalize a task's options as users type them (``RSA-3072``, ``24 h``) to what the argument spec expects.

    Returns:
        The normalized options, and messages about misleading values, which the caller reports.

    Raises:
        OptionError: Some values are ambiguous or invalid.
    """
    found: list[str] = []
    with messages.collect() as collector:  # unlike hold, it also works in filters and lookups
        options = _read_suboptions(spec, options, "", found)
    mistakes = list(dict.fromkeys(found))
    if mistakes:
        raise OptionError(join_first(mistakes, _MAX_REPORTED_ERRORS, "; "))
    return options, list(dict.fromkeys(collector.reported))


def _read_suboptions(
    spec: ArgumentSpec, options: Mapping[str, Any], prefix: str, mistakes: list[str]
) -> dict[str, Any]:
    """Return task options with each value converted from the user's spelling to the one that ``spec`` expects.

    Unknown options are kept for Ansible's validator to report. Errors are added to ``mistakes``, with
    ``prefix`` before the option's name.
    """
    normalized = dict(options)
    for name, value in options.items():
        if name in spec:
            normalized[name] = _read_option(spec[name], value, f"{prefix}{name}", mistakes)
    return normalized


def _read_option(option: ArgumentSpec, value: Any, name: str, mistakes: list[str]) -> Any:
    """Convert a task option's value from the user's spelling to the one that its argument spec expects.

    A list is converted item by item, and secrets are left unchanged. Errors are added to ``mistakes``.
    """
    if option.get("type") == "dict" and name.rpartition(".")[2] == "issuer" and value == option_specs.SELF_SIGNED:
        return {option_specs.SELF_SIGNED: {}}
    if value is None or option.get("no_log"):
        return value
    if option.get("type") != "list":
        return _read_single(option, value, name, mistakes)
    items = _try_reading(typed_values.read_list, option, value, name, mistakes)
    if not isinstance(items, list):
        return items

    item_option = {**option, "type": option.get("elements", "raw")}
    normalized = []
    for index, item in enumerate(items):
        item_name = name if len(items) == 1 else f"{name}[{index}]"
        normalized.append(_read_single(item_option, item, item_name, mistakes))
    return normalized


def _read_single(option: ArgumentSpec, value: Any, name: str, mistakes: list[str]) -> Any:
    """Convert a scalar option or a dictionary of suboptions from the user's spelling to the argument spec's.

    Errors are added to ``mistakes``, under the option's ``name``.
    """
    if "options" in option and isinstance(value, Mapping):
        return _read_suboptions(option["options"], value, f"{name}.", mistakes)
    return _try_reading(typed_values.read_single, option, value, name, mistakes)


def _try_reading(reader: Callable[..., Any], option: ArgumentSpec, value: Any, name: str, mistakes: list[str]) -> Any:
    """Parse an option's value with ``reader``. On an error, add it to ``mistakes`` and return the value unchanged."""
    try:
        return reader(option, value, name)
    except OptionError as error:
        mistakes.append(str(error))
        return value
