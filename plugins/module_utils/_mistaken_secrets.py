# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Passphrases, PINs and credentials that nobody has meant:

- with a line break, which ``echo`` and YAML's ``|`` put behind a text unseen, and nobody can type;
- with a blank at the end, which comes out of a spreadsheet, and nobody sees;
- the word None, which Ansible takes for what was typed when there is no terminal, and anybody would try first.

A key that is encrypted so does not open with the passphrase that its owner knows. So nothing new gets such a secret.
What has one already still opens, and every task says so.
"""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _masking
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec

_CAUSE = "it contains a line break, such as the one that `echo TEXT | ansible-vault encrypt_string` or YAML's | appends"
_REMEDY = "remove the line break (`printf %s TEXT | ansible-vault encrypt_string`)"
_BLANK = "it ends with whitespace"
_NONE = "it is the word None, which Ansible substitutes for a prompt's answer when there is no terminal"


def has_line_break(secret: object) -> bool:
    """Whether the text has a line break anywhere."""
    return isinstance(secret, str) and ("\n" in secret or "\r" in secret)


def _find_mistake(secret: object) -> tuple[str, str] | None:
    """What is wrong with a secret, and what to do; None when nothing is."""
    if has_line_break(secret):
        return _CAUSE, _REMEDY
    if isinstance(secret, str) and secret != secret.rstrip(" \t\u00a0"):
        return _BLANK, "remove the whitespace"
    if secret == str(None):
        return _NONE, "run this in a terminal, or give the secret in a file that only you can read (-e @FILE)"
    return None


def refuse_new(option: str, secret: str | None) -> None:
    """Raise OptionError when something new would be protected by such a secret."""
    mistake = _find_mistake(secret)
    if mistake:
        cause, remedy = mistake
        raise OptionError(f"{option}: {cause}; {remedy}")


def refuse_in_header(option: str, secret: str | None) -> None:
    """Raise OptionError for a credential that HTTP cannot carry; its library would quote it."""
    if has_line_break(secret):
        raise OptionError(f"{option}: {_CAUSE}, and cannot be sent in an HTTP header; {_REMEDY}")


def make_warnings(spec: ArgumentSpec, params: dict[str, Any]) -> list[str]:
    """One for every option whose secret has one; it is used as it is."""
    secrets = dict(_masking.find_secrets(spec, params))
    warnings = []
    for name, secret in secrets.items():
        mistake = _find_mistake(secret)
        if mistake:
            cause, remedy = mistake
            warnings.append(f"{name}: {cause}. It is used unchanged; if that is not intended, {remedy}")
    return warnings
