# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certificates that hosts and people still use, although the theft of a CA's key has made them invalid."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import offer
from ..._state.ledger import people, unfinished_incidents
from ..._state.ledger.key_managers import KeyManagers
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault

_MAX_NAMED = 10


def list_obligations(
    vault: Vault, ca_key_ids: Collection[str], managers: Mapping[str, KeyManagers], inventory: Sequence[str]
) -> list[Obligation]:
    """Return an obligation for the hosts in ``managers`` and one for people, if they have such certificates."""
    if not ca_key_ids:
        return []
    key_id = min(ca_key_ids)
    return [*_list_for_hosts(vault, key_id, managers, inventory), *_list_for_people(vault, key_id)]


def _list_for_people(vault: Vault, ca_key_id: str) -> list[Obligation]:
    owners = people.list_certified_by_stolen_cas(vault)
    if not owners:
        return []
    names = join_first(owners, _MAX_NAMED)
    cause = escape_controls(f"{len(owners)} person(s) still have a certificate from a stolen CA: {names}")
    text = "Once their CA has a valid certificate again, run the playbook people"
    remedy = offer(text, "run", playbook="people") + ". Then run this again."
    return [Obligation(Kind.REPLACE_CERTIFICATES, key_id=ca_key_id, location="people", cause=cause, remedy=remedy)]


def _list_for_hosts(
    vault: Vault, ca_key_id: str, managers: Mapping[str, KeyManagers], inventory: Sequence[str]
) -> list[Obligation]:
    keys = unfinished_incidents.find_certified_by_stolen_cas(vault, managers.keys())
    if not keys:
        return []
    names = join_first([f"{host}:{location}" for host, location in keys], _MAX_NAMED)
    cause = escape_controls(f"{len(keys)} key(s) still have a certificate from a stolen CA: {names}")

    text = "Once the CA has a certificate for its new key, run apply for their hosts, first for those of other CAs"
    remedy = offer(text, "run", playbook="apply") + ". "
    owners = [managers[host].find(location) for host, location in keys]
    plays = dict.fromkeys(manager.offer_play(inventory) for manager in owners if manager.is_play)
    for play in list(plays)[:_MAX_NAMED]:
        remedy += play + " for the keys of your own play. "
    if any(manager.is_unmanaged for manager in owners):
        remedy += "An unmanaged key gets a new certificate only if you declare it again. "
    remedy += "Then run this again."
    return [Obligation(Kind.REPLACE_CERTIFICATES, key_id=ca_key_id, cause=cause, remedy=remedy)]
