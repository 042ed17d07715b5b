# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reword the collection's messages for a recovery agent, who has no playbooks, inventory or module options.

Only what is displayed changes. A reply carries the original message, whose remedy the officer can follow.
"""

from __future__ import annotations

import re

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, RequestExpired
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import escape_controls

#: Patterns of the collection's terms, each with the agent's term.
_TERMS = {
    r"(encryption|signing|wrapping)_key: pin:": "your card:",
    r"give wrapping_key": "restore it from your backup",
    r"Give its path": "Restore it from your backup",
    r"have the agent replaced \(docs/\S+\)": "tell the officer",
    r"post_quantum_key(?::(?= is ))?": "your post-quantum key",
    r"(encryption|signing|wrapping)_key(?::(?= is ))?": r"your \1 key",
    r"post_quantum_certificate": "post-quantum certificate",
    r"(encryption|signing|wrapping)_(certificate|request)": r"\1 \2",
    r"set allow_file: true": "add --allow-file",
    r"recovery_groups: group": "group",
}
#: A term counts only as a word of its own, and not as a part of a path or a quoted name.
_WORD = r"(?<![^\s(])(?:{})(?![\w/\\-]|\.\w)"
#: What marks a clause as an instruction for the operator of Ansible.
_OPERATOR_TERM = re.compile(
    _WORD.format(
        r"playbooks?|the (?:role|inventory)|ansible_\w+|keyops_(?!vault)\w+|recovery_groups|minimum_threshold"
        r"|key_archive_info|hsm_token|the option vault"
        r"|(?:[Rr]un|[Rr]epeat) (?:merge|the audit|the task)|[Cc]reate a new (?:one|request)"
    )
)
_CLAUSE_START = re.compile(r"(?<! Remedy)(?=[.;:] )")


def reword(message: str, remedy: str = "Tell the officer") -> str:
    """Return a message that is safe to display, with ``remedy`` in place of its instructions for the operator."""
    for pattern, replacement in _TERMS.items():
        message = re.sub(_WORD.format(pattern), replacement, message)

    cause, *clauses = _CLAUSE_START.split(message)
    kept = [clause for clause in clauses if not _OPERATOR_TERM.search(clause)]
    if kept != clauses:
        message = f"{cause}{''.join(kept).removesuffix('.')}. {remedy}"
    return escape_controls(message)


def explain(error: KeyopsError | OSError) -> str:
    """Return the message that an agent sees for an error."""
    if isinstance(error, OSError) and error.filename:
        return escape_controls(f"{error.filename}: {error.strerror}")
    if isinstance(error, RequestExpired):
        return reword(str(error), "Ask the officer for a new letter")
    return reword(str(error))
