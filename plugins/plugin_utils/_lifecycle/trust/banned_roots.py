# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report each banned root that a member's ``ca_file`` has.

Any archiver can write a ban, and it is not signed. So a ban never removes a root that ``keyops_trusted_roots``
supplies, and cannot leave a member without one.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol.key_services import HeldRoot, TrustRequest, TrustRow
from ..._ansible.host_reply import explain_malformed_reply
from ..._state.ledger import standing
from ..._state.vault.contract import Vault


def find_listed(vault: Vault | None, request: TrustRequest) -> list[str]:
    """Return the key IDs of the banned roots that are listed as files. A declared CA's report has its own bans."""
    return sorted(standing.find_banned(vault, _list_pinned(request)))


def report(vault: Vault | None, request: TrustRequest, rows: Sequence[TrustRow], predicts_new_keys: bool) -> None:
    """Report a problem for each banned root that the member has after its update.

    Args:
        predicts_new_keys: Whether only check mode has left the banned key of a declared CA in place.
    """
    held = _read_held(rows)
    supplied = _list_key_ids(request["roots"])
    banned = {*request["banned"], *standing.find_banned(vault, {root["key_id"] for root in held} - supplied)}
    pinned = _list_pinned(request)
    if predicts_new_keys:
        banned -= supplied - pinned
    messages.report(*(_explain(root, pinned) for root in held if root["key_id"] in banned))


def _read_held(rows: Sequence[TrustRow]) -> list[HeldRoot]:
    held: list[HeldRoot] = []
    with explain_malformed_reply("its roots"):
        for row in rows:
            if not isinstance(row["roots"], list):
                raise FormatError("they are not a list")
            held += row["roots"]
        for root in held:
            canonical.check_fields(root, dict.fromkeys(HeldRoot.__annotations__, str), "a root")
            canonical.check_digest(root["key_id"])
    return held


def _list_pinned(request: TrustRequest) -> set[str]:
    """Return the key IDs of the roots that no declared CA supplies."""
    return _list_key_ids(request["roots"]) - _list_key_ids(request["declared_roots"])


def _list_key_ids(certificates: Sequence[str]) -> set[str]:
    return {trusted_cas.read_key_id(certificate) for certificate in trusted_cas.load(certificates)}


def _explain(root: HeldRoot, pinned: Collection[str]) -> Message:
    cause = f"{root['file']} has {root['description']}, whose key is banned, so a thief's certificates are accepted"
    if root["key_id"] in pinned:
        remedy = offer("Remove it from keyops_trusted_roots, or list its successor instead", "correct")
        remedy += f", and run {APPLY.name}"
    else:
        remedy = offer(f"Run {APPLY.name} for all hosts, with that CA online", "run", playbook="apply")
    return Message("banned-trusted-root", cause, remedy, root["file"], root["key_id"])
