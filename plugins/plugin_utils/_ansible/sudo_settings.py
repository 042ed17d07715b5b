# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the two settings of sudo that conflict with pipelining: ``requiretty``, and the input log.

``prepare`` checks both. In any other run, the first call that sends a secret to a host through sudo also returns the
settings, so that needs no further task or connection.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from . import run_notes, task_messages, written_values

_ACCOUNT = re.compile(r"^User ([\w.@-]{1,64}) may run", re.MULTILINE | re.ASCII)
_ACCOUNT_DEFAULTS = re.compile(r"^Matching Defaults entries .*\n((?: .*\n)+)", re.MULTILINE)
_ROOT_DEFAULTS = re.compile(r"Defaults>(?:root|ALL)\b(.*?)(?=Defaults|$)", re.MULTILINE)
#: The tags of a rule that allows every command, as Ansible needs.
_RULE_TAGS = re.compile(r"^ +\(.*?\)(.*) ALL$", re.MULTILINE)
_ANY_ACCOUNT = "ACCOUNT"
#: A host chooses its listing, and the patterns are not linear.
_MAX_LISTING_LENGTH = 20_000
_HOST_SECRET = re.compile(r"(\w+_)?(passphrase|password|pin)")
#: The variables whose secrets stay on the controller.
_VAULT_VARIABLES = ("keyops_vault", "keyops_officer_vault", "keyops_destroyer_vault")


def explain_failure(result: Mapping[str, object]) -> str | None:
    """Return the cause and the remedy if ``requiretty`` has kept a module from starting."""
    output = f"{result.get('module_stderr')} {result.get('module_stdout')}"
    if "must have a tty to run sudo" in output:
        return _explain_requiretty(_ANY_ACCOUNT).format()
    return None


def find_requiretty(listing: str) -> Message | None:
    """Return a message if the output of ``sudo -l`` has ``requiretty``."""
    if _find_enabled(_read_settings(listing), "requiretty"):
        return _explain_requiretty(_read_account(listing))
    return None


def claim_check(host: str, target: str, sent: object) -> bool:
    """Return whether this is the first call of a host's tasks that sends a secret to the ``target`` in this run."""
    return _contains_secret(sent) and run_notes.claim(f"sudo settings of {target} for {host}")


def report_input_log(listing: object, host: str, target: str) -> None:
    """Report a problem if sudo has recorded a call that ``claim_check`` has chosen."""
    remedy = _find_exemption(str(listing)[:_MAX_LISTING_LENGTH])
    if remedy:
        message = _explain_logged_secrets(remedy, "" if target == host else target)
        if not messages.is_accepted(message):
            task_messages.display([message], host)  # it stays true if the caller discards the call's messages


def find_input_log(listing: str, variables: Mapping[str, object]) -> Message | None:
    """Return a message if the output of ``sudo -l`` shows that sudo records its input."""
    remedy = _find_exemption(listing)
    if not remedy:
        return None
    if _has_secrets(variables):
        return _explain_logged_secrets(remedy)
    return Message(
        "sudo-logs-input", "sudo's input log would record any PIN or passphrase for this host", Remedy(remedy)
    )


def _find_exemption(listing: str) -> str | None:
    """Return how to turn off the input log, or None if it is off."""
    account = _read_account(listing)
    rules = _RULE_TAGS.findall(listing)
    tags = rules[-1].split() if rules else []  # the last rule applies, and its tags override the defaults
    input_log = _find_enabled(_read_settings(listing), "log_input", "log_stdin")
    if "LOG_INPUT:" in tags:
        return f"Replace LOG_INPUT with NOLOG_INPUT in the sudoers rule for {account}."
    if input_log and "NOLOG_INPUT:" not in tags:
        return _describe_exemption(account, input_log)
    return None


def _explain_logged_secrets(remedy: str, delegate: str = "") -> Message:
    cause = f"sudo's input log records every PIN and passphrase that this collection sends to {delegate or 'the host'}"
    return Message("sudo-logs-secrets", cause, offer(remedy, "correct"), place=delegate)


def _contains_secret(value: object) -> bool:
    """Return whether a call's JSON values have a PIN or passphrase, at any depth."""
    if isinstance(value, Mapping):
        if any(
            member and isinstance(member, str) and _HOST_SECRET.fullmatch(str(name)) for name, member in value.items()
        ):
            return True
        value = list(value.values())
    return isinstance(value, (list, tuple)) and any(map(_contains_secret, value))


def _has_secrets(variables: Mapping[str, object]) -> bool:
    """Return whether a host's variables set a PIN or passphrase. Nothing is evaluated."""
    found = []

    def note(option: str) -> bool:
        if _HOST_SECRET.fullmatch(str(option)):
            found.append(option)
        return option == "vault"

    names = [name for name in variables if name.startswith("keyops_") and name not in _VAULT_VARIABLES]
    written_values.trace({name: variables[name] for name in names}, variables, note)
    return bool(found)


def _read_account(listing: str) -> str:
    """Return the account's name. It is the only part of the output, which is in the C locale, that messages repeat."""
    match = _ACCOUNT.search(listing)
    return match[1] if match else _ANY_ACCOUNT


def _read_settings(listing: str) -> list[str]:
    defaults = [*_ROOT_DEFAULTS.findall(listing), *_ACCOUNT_DEFAULTS.findall(listing)]
    return re.split(r"[\s,]+", " ".join(defaults))


def _find_enabled(settings: Sequence[str], *names: str) -> str | None:
    """Return the last of these flags in the settings, unless it is negated."""
    for setting in reversed(settings):
        if setting.removeprefix("!") in names:
            return setting if setting in names else None
    return None


def _explain_requiretty(account: str) -> Message:
    cause = (
        "sudo's setting requiretty refuses this collection's modules, which are pipelined to keep passphrases out of "
        "files"
    )
    return Message("sudo-requires-tty", cause, Remedy(_describe_exemption(account, "requiretty")))


def _describe_exemption(account: str, flag: str) -> str:
    return f"To exempt the account that Ansible logs in as, end sudoers with the line 'Defaults:{account} !{flag}'."
