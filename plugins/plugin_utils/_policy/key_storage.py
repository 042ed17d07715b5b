# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate where and how an existing key is stored, for the keys that a task uses or restores but does not generate."""

from __future__ import annotations

from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._protocol.key_storage import KeyFileFacts
from .._ansible.host_reply import explain_malformed_reply
from . import policy_evaluation
from .policy_evaluation import Violations
from .policy_rules import Policy

_FILE_FIELDS = {"mode": int, "owner": str, "group": str, "encrypted": bool}


def evaluate(policy: Policy, usage: str, location: str, file: KeyFileFacts) -> Violations:
    """Return the violations of ``protection`` and, for a key in a file, of the rules for files."""
    capabilities = KeyLocation.parse(location).capabilities
    of_store = policy_evaluation.evaluate_protection(policy, usage, capabilities.protection)
    if not capabilities.has_permissions:
        return of_store

    owner = file["owner"] and escape_controls(file["owner"])
    group = file["group"] and escape_controls(file["group"])
    of_file = policy_evaluation.evaluate_file(
        policy, usage, mode=file["mode"], owner=owner, group=group, encrypted=file["encrypted"]
    )
    return of_store + of_file


def check_reported(file: object) -> None:
    """Raise FormatError unless a part of a host's reply has the form of ``KeyFileFacts``."""
    with explain_malformed_reply("a key file"):
        if not isinstance(file, dict) or file.keys() != _FILE_FIELDS.keys():
            raise FormatError("its members are wrong")
        for name, kind in _FILE_FIELDS.items():
            if not isinstance(file[name], kind | None):
                raise FormatError(f"{name} has the wrong type")
