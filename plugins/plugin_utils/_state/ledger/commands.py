# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the command lines and options that messages offer as remedies, and the patterns that select hosts by name.

No other file puts a value into ``-e`` or ``--limit``. A shell and then Ansible read each value, and both split at
spaces: ``--limit 'Clone of web1'`` selects ``web1``.

Ansible evaluates templates in extra variables, and a host or an archiver may have chosen a value. So each text that
could be a template is marked as data, in the form that ``ansible-inventory`` uses for ``!unsafe`` in JSON.
"""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base import playbook_names

_PLAIN_VALUE = re.compile(r"[A-Za-z0-9/._:;=?%&+@~#-]+")
#: Ansible takes a part of a pattern for the host of exactly that name, before it tries groups, wildcards and ranges.
#: But first it splits at commas, strips spaces, and reads a leading !, & or @. A leading - would begin an option.
_MISREAD_NAME = re.compile(r"^[!&@\s-]|,|\s$")


def is_plain(value: str) -> bool:
    """Return whether Ansible reads this value unchanged from ``-e name=value``, even in a comma-separated list."""
    return _PLAIN_VALUE.fullmatch(value) is not None and not _may_be_template(value)


def _may_be_template(text: str) -> bool:
    return "{" in text or "#jinja2:" in text  # that header chooses other delimiters


def _mark_as_data(value: object) -> object:
    """Return a JSON value in which Ansible evaluates no text."""
    if isinstance(value, str):
        return {"__ansible_unsafe": value} if _may_be_template(value) else value
    if isinstance(value, Mapping):
        return {name: _mark_as_data(member) for name, member in value.items()}
    if isinstance(value, Sequence):
        return [_mark_as_data(member) for member in value]
    return value


def format_variable(name: str, value: str | Sequence[str]) -> str:
    """Return an extra variable as ``-e`` takes it, in JSON if its value requires that.

    Args:
        value: A text, or a list for a variable that also accepts its members separated by commas.
    """
    members = [value] if isinstance(value, str) else value
    if all(is_plain(member) for member in members):
        return f"{name}={','.join(members)}"
    return format_variables({name: value})


def format_variables(variables: Mapping[str, object]) -> str:
    """Return extra variables of any type as one ``-e`` takes them."""
    return json.dumps(_mark_as_data(variables))


def format_options(*variables: str) -> str:
    """Return an option ``-e`` for each result of ``format_variable`` or ``format_variables``, quoted for the shell."""
    return " ".join(f"-e {shlex.quote(variable)}" for variable in variables)


def format_option(name: str, value: str | Sequence[str]) -> str:
    """Return the option ``-e`` that sets one variable, quoted for the shell."""
    return format_options(format_variable(name, value))


def format_assignment(name: str, value: str | Sequence[str]) -> str:
    """Return what follows ``-e``, quoted for the shell, for a sentence that names the variable without the option."""
    return shlex.quote(format_variable(name, value))


def format_owner_option(key_owner: str) -> str:
    """Return the option that names the key owner of a recovery request, quoted for the shell."""
    return format_option("keyops_key_owner", key_owner)


def format_rotation_option(key_id: str) -> str:
    """Return the option with which the playbook apply replaces one key."""
    return format_option("keyops_rotate_key_ids", key_id)


def format_renewal_options(key: str) -> str:
    """Return the options with which the playbook apply renews one key's certificate. The shell inserts the time."""
    return f"-e keyops_renew_before=$(date -u +%FT%TZ) {format_option('keyops_rotate_only', key)}"


def format_pattern(hosts: Iterable[str], patterns: Iterable[str] = ()) -> str:
    """Return the host pattern that selects exactly these hosts of the inventory, and whatever ``patterns`` select."""
    parts = [*patterns, *(_select_host(host) for host in hosts if host)]
    # In a pattern without a comma, Ansible would split a name at its spaces and colons.
    return "".join(f"{part}," for part in parts)


def _select_host(name: str) -> str:
    """Return the part of a pattern that selects a host: its name if possible, and otherwise a regular expression."""
    if not _MISREAD_NAME.search(name):
        return name
    expression = re.escape(name).replace(",", r"\x2c")
    return f"~{expression}$"


def format_limit(hosts: Iterable[str], patterns: Iterable[str] = ()) -> str:
    """Return the option ``--limit`` for the result of ``format_pattern``, quoted for the shell."""
    return shlex.join(["--limit", format_pattern(hosts, patterns)])


def format_key_run(inventory: Iterable[str], *variables: str, limit: Sequence[str] = ()) -> str:
    """Return the command for the playbook apply, as ``format_command`` does. Under apply, name the play instead."""
    if not playbook_names.is_apply():
        return format_command(inventory, "apply", *variables, limit=limit)
    options = [format_options(variable) for variable in variables]
    if limit:
        options.append(format_limit(limit))
    return f"this play with {' '.join(options)}" if options else "this play"


def format_command(inventory: Iterable[str], playbook: str, *variables: str, limit: Sequence[str] = ()) -> str:
    """Return the shell command that runs a playbook of this collection.

    Args:
        inventory: The inventory sources, as ``-i`` takes them.
        variables: Results of ``format_variable`` or ``format_variables``, or constants such as
            ``keyops_reason=REASON``. Upper-case values are placeholders for the user.
        limit: The names of the only hosts on which the playbook is to run.
    """
    return format_own_command(inventory, f"keyops.lifecycle.{playbook}", *variables, limit=limit)


def format_own_command(inventory: Iterable[str], playbook: str, *variables: str, limit: Sequence[str] = ()) -> str:
    """Return the same for any playbook, by its path or its full name."""
    words = ["ansible-playbook"]
    for source in inventory:
        words += ["-i", shlex.quote(source)]
    words.append(shlex.quote(playbook))
    if variables:
        words.append(format_options(*variables))
    if limit:
        words.append(format_limit(limit))
    return " ".join(words)
