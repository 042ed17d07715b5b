# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the items of ``keyops_keys`` that can be read, but would give a key or certificate other than was meant.

- An option is on the wrong side of ``request``. Only the short form has options of the CSR next to its ``purpose``.
- YAML has read a name as a number or a boolean, because it lacks quotes.

For provisioning and rotation, these are mistakes like any other (mistaken_items.py). Archiving refuses only the names
that it uses and a missing usage, and a recovery refuses none. An item with ``state: absent`` needs neither a CSR nor
a name, so it is never refused. No message shows a secret.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from . import key_schema, typed_values
from .declarations import Declaration

#: The options of the module csr that describe the key. The CSR takes them from the item.
KEY_OPTIONS = ("key", "usage", "passphrase", "pin")
#: The options that only the CSR has.
_REQUEST_OPTIONS = tuple(name for name, option in key_schema.OPTIONS.items() if option.consumers == ["csr"])
#: The names that also matter to archiving and recovery.
NAMES_OF_KEY = ("key_owner", "former_owner", "alias")
_NAMES_OF_CSR = ("subject", "subject_alt_name")


def explain(item: Declaration) -> str:
    """Return all reasons to refuse an item, each with its remedy, or an empty string."""
    # declared_keys.py refuses an item without a key.
    if item.is_absent or item.is_unmanaged or not item.has_key:
        return ""
    written = item.written
    request = written.get("request")
    if not isinstance(request, Mapping):  # declared_keys.py refuses any other value
        request = {}

    reasons = [f"{name}: it is an option of the CSR; {_explain_move(name, item)}" for name in _find_outside(item)]
    for name in KEY_OPTIONS:
        if name in request:
            reasons.append(f"request.{name}: it is an option of the key itself; set it only next to request")
    for name in (*NAMES_OF_KEY, *_NAMES_OF_CSR):
        reasons += _explain_unquoted(name, written.get(name))
    for name in _NAMES_OF_CSR:
        reasons += _explain_unquoted(f"request.{name}", request.get(name))
    return "; ".join(reasons)


def explain_unquoted_names(options: Mapping[str, object]) -> str:
    """Return the reasons to refuse the owner's name and the alias among these options, or an empty string."""
    return "; ".join(reason for name in NAMES_OF_KEY for reason in _explain_unquoted(name, options.get(name)))


def explain_for_archiving(options: Mapping[str, object]) -> str:
    """Return the reasons for which the role archive refuses an item of key_archive, or an empty string."""
    if not options.get("usage") and options.get("match") is None:
        return "usage is missing, so the key is not archived; set its usage, or archive: false"
    return explain_unquoted_names(options)


def _find_outside(item: Declaration) -> list[str]:
    """Return the options that an item has next to ``request``, but must have within it."""
    names = ("path",) if item.has_purpose else _REQUEST_OPTIONS
    return [name for name in names if name in item.written]


def _explain_move(name: str, item: Declaration) -> str:
    """Return the remedy for an option outside ``request``. A new ``request`` also needs its path."""
    needs_path = name != "path" and "path" not in item.request
    return f"move it into request, as in request: {{{'path: ..., ' if needs_path else ''}{name}: ...}}"


def _explain_unquoted(name: str, value: object) -> Iterator[str]:
    """Yield a reason for each number or boolean within an option's value."""
    if isinstance(value, Mapping):
        for member, inner in value.items():
            yield from _explain_unquoted(f"{name}.{member}", inner)
    elif isinstance(value, (list, tuple)):
        for inner in value:
            yield from _explain_unquoted(name, inner)
    elif isinstance(value, (int, float)):
        yield typed_values.explain_unquoted(name, value)
