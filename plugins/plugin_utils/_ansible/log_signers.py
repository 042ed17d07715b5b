# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify a single event with the log's signers that a task knows.

The log counts as signed if the task has a ``log_signing_key`` or ``keyops_log_signing_certificates``. The log itself
cannot show that, because a forger may have written the preceding events too.
"""

from __future__ import annotations

from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, OptionError, SignatureInvalid
from ...module_utils._base.formats import dsse
from ...module_utils._base.messages import Message
from ...module_utils._custody.sealing.agent_certificate import read_certificates
from ...module_utils._pki.statements import event_statement
from .variable_scope import VariableScope

_CERTIFICATES = "keyops_log_signing_certificates"


def is_authentic(scope: VariableScope, signing_key: Any, event: bytes) -> bool:
    """Return whether a known key has signed a stored event, or the log is not signed."""
    if signing_key is not None and _is_signed_with(signing_key, event):
        return True
    try:
        certificates = _read_signing_certificates(scope)
    except OptionError as error:  # the variable may read a file that only an auditor's machine has
        cause = f"an event's signature was not verified: {error.cause}"
        messages.report(Message("unreadable-log-signers", cause, error.remedy))
        return False
    if not certificates:
        return signing_key is None

    try:
        event_statement.parse(event, certificates)
    except FormatError, SignatureInvalid:
        return False
    return True


def _is_signed_with(signing_key: Any, event: bytes) -> bool:
    try:
        dsse.verify_with_key(event, event_statement.Event.PAYLOAD_TYPE, signing_key.public_key())
    except FormatError, SignatureInvalid:
        return False
    return True


def _read_signing_certificates(scope: VariableScope) -> list[bytes]:
    value = scope.read_list(_CERTIFICATES)
    texts = value if isinstance(value, list) else [value]
    return read_certificates(map(str, texts), _CERTIFICATES)
