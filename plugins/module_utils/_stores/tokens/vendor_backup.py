# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a CA's key that its device's own backup may omit. It is never archived, so it has no other backup.

The controller passes the option ``extractable`` for such a key only if the policy allows it
(plugin_utils/_lifecycle/operations/extractable_keys.py). The key still signs, so this collection never wraps it.
"""

from __future__ import annotations

from ..._base import messages
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._lifecycle.generation.store import ExistingKey, KeySpec
from ..._lifecycle.key_access.open_tokens import OpenToken
from .generation_options import get_options, get_pair

#: The two settings that an extractable CA key needs.
SETTINGS = "extractable: true in its item and usages.certificate_signing.extractable: allowed in the policy"


def report_new_key(token: OpenToken, spec: KeySpec) -> None:
    """Report a CA's key that is about to be generated so that no backup can include it."""
    if spec.usage != "certificate_signing" or get_options(spec).allows_backup:
        return
    if not token.capabilities.backs_up_only_extractable_keys:
        return
    cause = (
        f"{spec.key}: no backup can include this new CA key, because the device backs up only keys that were generated "
        "as extractable. If the device fails, you need a new CA"
    )
    remedy = Remedy(
        f"For a key with a backup, set {SETTINGS}, and replace the key before clients trust it "
        "(docs/how-to/run-a-ca.md)"
    )
    messages.report(Message("ca-key-without-backup", cause, remedy, place=spec.key))


def report_unextractable(spec: KeySpec, key: ExistingKey | None) -> None:
    """Report a CA's key that is not extractable as its item asks. It is kept in any case."""
    if key is None or not get_options(spec).allows_backup or get_pair(key).private.attributes.get("extractable"):
        return
    cause = (
        f"{spec.key}: extractable has no effect, because the token has generated the key as unextractable, so the "
        "vendor's backup may omit it"
    )
    remedy = Remedy("If the key is older than the option, rotate it; otherwise remove the option")
    messages.report(Message("unextractable-ca-key", cause, remedy, spec.key, key.facts.key_id))
