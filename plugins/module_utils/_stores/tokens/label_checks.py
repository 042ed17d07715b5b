# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to act on a label whose key has another label for now. Nothing is changed.

Otherwise a key would be generated in the place of an intact one, or a key that is or was in use would be taken for a
successor, which may be activated or discarded.
"""

from __future__ import annotations

from ..._base.errors import KeyExists
from ..._base.locations.location import TOKEN, build_predecessor_name, build_successor_name, normalize
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._lifecycle.rotation import replaced_keys, rotation_files
from ..._pki.tokens import objects


def refuse_vacated_label(token: OpenToken, location: str, state_dir: str) -> None:
    """Raise KeyExists if a switch was interrupted after the old key left the label, which must be unique there."""
    if token.capabilities.relabelling != "by_id" or not TOKEN.can_rename(location):
        return
    label = TOKEN.get_name(location)
    successor_label = build_successor_name(label)
    if token.list_private_keys(label) or not token.list_private_keys(successor_label):
        return

    if rotation_files.read_pending_switch(state_dir, normalize(location)):
        remedy = offer(f"Finish it with {APPLY.playbook}", "run", playbook="apply")
    else:
        remedy = Remedy(
            f"Run {APPLY.playbook} for the host that began it, or rename that key with the token's own tool. To "
            "start anew instead, give that key an item of its own with state: absent"
        )
    raise KeyExists(f"a rotation was interrupted before the key {successor_label!r} got this label", remedy)


def refuse_lost_label(token: OpenToken, location: str, certificate: str | None, state_dir: str) -> None:
    """Raise KeyExists if a key has fallen back to the successor's label, under which it was generated."""
    if token.capabilities.relabelling != "apparent" or not TOKEN.can_rename(location):
        return
    label = TOKEN.get_name(location)
    for private in token.list_private_keys(build_successor_name(label)):
        public = token.get_pair(private).public
        key_id = objects.read(public.handle).key_id if public else None  # only its name may have been read
        if key_id is None:
            continue
        if certificate_files.read_key_certificates(certificate, key_id, None):
            lost_label = label
        elif key_id in replaced_keys.read(state_dir, normalize(location)):
            lost_label = build_predecessor_name(label, key_id)
        else:
            continue
        raise KeyExists(
            f"the key {key_id[:16]}... (ID {private.object_id}) is intact, but has its first label {private.label!r} "
            f"again, because the token has lost the object that held its label {lost_label!r}. Restore that object "
            "from the device's backup, or set the label again (docs/reference/token-devices.md, A label is lost)"
        )
