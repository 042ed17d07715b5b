# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Options as people type them, and as spreadsheets and inventories export them, become ours here and nowhere else.

- A form that can mean one thing only is taken: ``RSA-3072`` is ``rsa-3072``, ``24 h`` is ``24h``.
- What would have to be guessed is refused, with the option, the value and a form that works.
- What a play may rely on goes on meaning the same, with a warning.
- A secret is left as it is, and no message shows it.

How single values are read is in typed_values.py.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import usage_attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import typed_values
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.key_schema import DeclaredKey

#: Mistakes that one message names.
_NAMED = 5
#: What decides about a key in a list like ``keyops_keys``, whichever module it then goes to.
_LISTED_KEY = {
    "usage": {"type": "str", "choices": _options.USAGES},
    "algorithm": {"type": "str", "choices": _options.ALGORITHMS},
    "state": _options.NEW_KEYS["keys"]["options"]["state"],
    "archive": _options.KEY_ON_TOKEN["archive"],
}


@dataclass(frozen=True)
class _Remarks:
    """What is to be said about the options of one task."""

    mistakes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def read(spec: ArgumentSpec, options: Mapping[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """The options that a task gives, as the argument spec means them, and warnings.

    Raises:
        OptionError: some cannot be read without guessing.
    """
    problems = _Remarks()
    options = _read_suboptions(spec, options, "", problems)
    mistakes = list(dict.fromkeys(problems.mistakes))
    if mistakes:
        more = f"; and {len(mistakes) - _NAMED} more" if len(mistakes) > _NAMED else ""
        raise OptionError("; ".join(mistakes[:_NAMED]) + more)
    return options, list(dict.fromkeys(problems.warnings))


def require_keys(keys: object) -> None:
    """Raise OptionError unless it is a list like ``keyops_keys``."""
    if not isinstance(keys, Sequence) or isinstance(keys, str) or not all(isinstance(item, Mapping) for item in keys):
        raise OptionError("a list of keys was expected, each a dictionary of options; a host without keys has []")


def read_listed_key(item: Mapping[str, Any]) -> DeclaredKey:
    """An item of a list like ``keyops_keys``, with what decides about the key as the modules mean it.

    Raises:
        OptionError: it cannot be read without guessing.
    """
    selectors = {name: item[name] for name in _LISTED_KEY if name in item}
    normalized, _warnings = read(_LISTED_KEY, selectors)
    return cast(DeclaredKey, {**item, **normalized})


def is_archived(item: DeclaredKey) -> bool:
    """Whether an item that ``read_listed_key`` has read is a key for the archive."""
    return (
        item.get("usage") in usage_attribute.NONSIGNING
        and item.get("state", "present") == "present"
        and item.get("archive") != "never"
    )


def _read_suboptions(spec: ArgumentSpec, options: Mapping[str, Any], prefix: str, problems: _Remarks) -> dict[str, Any]:
    normalized = dict(options)
    for name, value in options.items():
        if name in spec:
            normalized[name] = _read_option(spec[name], value, f"{prefix}{name}", problems)
    return normalized


def _read_option(option: ArgumentSpec, value: Any, name: str, problems: _Remarks) -> Any:
    if value is None or option.get("no_log"):
        return value
    if option.get("type") != "list":
        return _read_single(option, value, name, problems)
    items = _try_reading(typed_values.read_list, option, value, name, problems)
    if not isinstance(items, list):
        return items

    item_option = {**option, "type": option.get("elements", "raw")}
    normalized = []
    for index, item in enumerate(items):
        item_name = name if len(items) == 1 else f"{name}[{index}]"
        normalized.append(_read_single(item_option, item, item_name, problems))
    return normalized


def _read_single(option: ArgumentSpec, value: Any, name: str, problems: _Remarks) -> Any:
    if "options" in option and isinstance(value, Mapping):
        return _read_suboptions(option["options"], value, f"{name}.", problems)
    return _try_reading(typed_values.read_single, option, value, name, problems)


def _try_reading(reader: Callable[..., Any], option: ArgumentSpec, value: Any, name: str, problems: _Remarks) -> Any:
    """What the reader makes of the value; of a mistake the user learns together with all others."""
    try:
        return reader(option, value, name, problems.warnings.append)
    except OptionError as error:
        problems.mistakes.append(str(error))
        return value
