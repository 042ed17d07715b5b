# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Warn of a CA's key that its device's own backup may omit. It is never archived, so it has no other backup.

The controller passes the option ``extractable`` for such a key only if the policy allows it
(plugin_utils/_lifecycle/operations/extractable_keys.py). The key still signs, so this collection never wraps it.
"""

from __future__ import annotations

from ..._lifecycle.generation.store import ExistingKey, KeySpec
from ..._lifecycle.key_access.open_tokens import OpenToken
from .generation_options import get_options, get_pair

#: The two settings that an extractable CA key needs.
SETTINGS = "extractable: true in its item and usages.certificate_signing.extractable: allowed in the policy"


def warn_of_new_key(token: OpenToken, spec: KeySpec) -> list[str]:
    """Return a warning if a CA's key is about to be generated so that no backup can include it."""
    if spec.usage != "certificate_signing" or get_options(spec).allows_backup:
        return []
    if not token.capabilities.backs_up_only_extractable_keys:
        return []
    return [
        f"{spec.key}: no backup can include this new CA key, because the device backs up only keys that were generated "
        f"as extractable. If the device fails, you need a new CA. For a key with a backup, set {SETTINGS}, and "
        "replace the key before clients trust it (docs/how-to/run-a-ca.md)"
    ]


def warn_if_unextractable(spec: KeySpec, key: ExistingKey | None) -> list[str]:
    """Return a warning if a CA's key is not extractable as its item asks. It is kept in any case."""
    if key is None or not get_options(spec).allows_backup or get_pair(key).private.attributes.get("extractable"):
        return []
    return [
        f"{spec.key}: extractable has no effect, because the token has generated the key as unextractable, so the "
        "vendor's backup may omit it. If the key is older than the option, rotate it; otherwise remove the option"
    ]
