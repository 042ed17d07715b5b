# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the two settings of sudo that conflict with pipelining: ``requiretty``, and the input log."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

_ACCOUNT = re.compile(r"^User ([\w.@-]{1,64}) may run", re.MULTILINE | re.ASCII)
_ACCOUNT_DEFAULTS = re.compile(r"^Matching Defaults entries .*\n((?: .*\n)+)", re.MULTILINE)
_ROOT_DEFAULTS = re.compile(r"Defaults>(?:root|ALL)\b(.*?)(?=Defaults|$)", re.MULTILINE)
#: The tags of a rule that allows every command, as Ansible needs.
_RULE_TAGS = re.compile(r"^ +\(.*?\)(.*) ALL$", re.MULTILINE)
_ANY_ACCOUNT = "ACCOUNT"


def explain_failure(result: Mapping[str, object]) -> str | None:
    """Return the cause and the remedy if ``requiretty`` has kept a module from starting."""
    output = f"{result.get('module_stderr')} {result.get('module_stdout')}"
    if "must have a tty to run sudo" in output:
        return _explain_requiretty(_ANY_ACCOUNT)
    return None


def list_warnings(listing: str) -> list[str]:
    """Return the warnings about the output of ``sudo -l`` in the C locale. Of that, they repeat only the account."""
    match = _ACCOUNT.search(listing)
    account = match[1] if match else _ANY_ACCOUNT
    defaults = [*_ROOT_DEFAULTS.findall(listing), *_ACCOUNT_DEFAULTS.findall(listing)]
    settings = re.split(r"[\s,]+", " ".join(defaults))

    warnings = []
    if _find_enabled(settings, "requiretty"):
        warnings.append(_explain_requiretty(account))

    rules = _RULE_TAGS.findall(listing)
    tags = rules[-1].split() if rules else []  # the last rule applies, and its tags override the defaults
    input_log = _find_enabled(settings, "log_input", "log_stdin")
    exposure = "sudo's input log records every PIN and passphrase that this collection sends to the host."
    if "LOG_INPUT:" in tags:
        warnings.append(f"{exposure} Replace LOG_INPUT with NOLOG_INPUT in the sudoers rule for {account}.")
    elif input_log and "NOLOG_INPUT:" not in tags:
        warnings.append(f"{exposure} {_describe_exemption(account, input_log)}")
    return warnings


def _find_enabled(settings: Sequence[str], *names: str) -> str | None:
    """Return the last of these flags in the settings, unless it is negated."""
    for setting in reversed(settings):
        if setting.removeprefix("!") in names:
            return setting if setting in names else None
    return None


def _explain_requiretty(account: str) -> str:
    return (
        "sudo's setting requiretty refuses this collection's modules, which are pipelined to keep passphrases out of "
        f"files. {_describe_exemption(account, 'requiretty')}"
    )


def _describe_exemption(account: str, flag: str) -> str:
    return f"To exempt the account that Ansible logs in as, end sudoers with the line 'Defaults:{account} !{flag}'."
