# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which entries a member keeps although their CAs no longer report them."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._pki.ca import trusted_cas
from ....module_utils._protocol.key_services import FormerEntry, TrustRequest
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import known_roots
from ..._state.ledger.ca_dependence import CaDependence


def list_needed(
    host: ManagedHost, request: TrustRequest, entries: Sequence[FormerEntry], ca_hosts: Collection[str]
) -> list[str]:
    """Return the key identifiers of the entries on which a valid certificate depends.

    Without a vault, only the member's own certificates are known. ``ca_hosts`` have a declared CA.
    """
    with explain_malformed_reply("its roots and CRLs"):
        if not isinstance(entries, list):
            raise FormatError("they are not a list")
        for entry in entries:
            canonical.check_fields(entry, {"ca_id": str, "name": str, "key_id": str, "is_own": bool}, "an entry")
            if entry["key_id"]:
                canonical.check_digest(entry["key_id"])
    entries = [entry for entry in entries if not _is_unlisted_root(host, request, entry)]
    if host.vault is None or not entries:
        return [entry["ca_id"] for entry in entries if entry["is_own"]]

    dependence = CaDependence(host.vault, dict.fromkeys([*host.all_names, host.name]), ca_hosts, host.check_mode)
    roots = [entry for entry in entries if entry["key_id"]]
    needed = [root["ca_id"] for root in roots if dependence.needs_root(root["ca_id"], root["key_id"])]
    root_ids = {*needed, *map(trusted_cas.read_identifier, trusted_cas.load(request["roots"]))}
    crls = [entry for entry in entries if not entry["key_id"]]
    return needed + [crl["ca_id"] for crl in crls if dependence.needs_crl(crl["ca_id"], root_ids)]


def _is_unlisted_root(host: ManagedHost, request: TrustRequest, entry: FormerEntry) -> bool:
    """Return whether an entry is a root that was removed from the list on purpose.

    A listed CA's former root has that CA's name, or else its key was generated for the same location.
    """
    listed = trusted_cas.load(request["declared_roots"])
    if not entry["key_id"] or any(root.subject.rfc4514_string() == entry["name"] for root in listed):
        return False
    if host.vault is None:
        return True
    listed_origins = known_roots.list_origins(host.vault, [trusted_cas.read_key_id(root) for root in listed])
    return listed_origins.isdisjoint(known_roots.list_origins(host.vault, [entry["key_id"]]))
