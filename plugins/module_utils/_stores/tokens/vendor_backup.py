# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a CA's key from being left out of its device's backup unasked. It is never archived, so it has no other.

The controller passes the option ``extractable`` for such a key only if the policy allows it
(plugin_utils/_lifecycle/operations/extractable_keys.py). The key still signs, so this collection never wraps it.
"""

from __future__ import annotations

from ..._base import messages
from ..._base.errors import OptionError
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._lifecycle.generation.store import ExistingKey, KeySpec
from ..._lifecycle.key_access.open_tokens import OpenToken
from .generation_options import get_options, get_pair

#: The two settings that an extractable CA key needs.
SETTINGS = "extractable: true in its item and usages.certificate_signing.extractable: allowed in the policy"


def check_new_key(token: OpenToken, spec: KeySpec) -> None:
    """Raise OptionError if no backup could include a CA's new key, unless its item says so.

    A successor is only reported, because a CA's replacement must not wait for that.
    """
    if spec.usage != "certificate_signing" or get_options(spec).extractable is not None:
        return
    if not token.capabilities.backs_up_only_extractable_keys:
        return
    reason = "the device backs up only keys that were generated as extractable. If the device fails, you need a new CA"
    remedy = offer(f"For a key with a backup, set {SETTINGS}", "correct")
    decline = ". For a key without one, set extractable: false (docs/how-to/run-a-ca.md)"
    if not KeyLocation.parse(spec.key).is_successor:
        cause = f"{spec.key} was not generated: no backup could include this CA key, because {reason}"
        raise Message("undecided-ca-backup", cause, remedy + decline, place=spec.key).build_error(OptionError)
    cause = f"{spec.key}: no backup can include this new CA key, because {reason}"
    rotate = remedy + f", and rotate the key again{decline}"
    messages.report(Message("ca-successor-without-backup", cause, rotate, place=spec.key))


def report_unextractable(spec: KeySpec, key: ExistingKey | None) -> None:
    """Report a CA's key that is not extractable as its item asks. It is kept in any case."""
    if key is None or not get_options(spec).allows_backup or get_pair(key).private.attributes.get("extractable"):
        return
    cause = (
        f"{spec.key}: extractable has no effect, because the token has generated the key as unextractable, so the "
        "vendor's backup may omit it"
    )
    remedy = offer("If the key is older than the option, rotate it; otherwise remove the option", "correct")
    messages.report(Message("ignored-extractable", cause, remedy, spec.key.partition("?")[0], key.facts.key_id))
