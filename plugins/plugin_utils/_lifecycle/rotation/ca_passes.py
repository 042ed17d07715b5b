# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate from the root down, where CAs are on hosts.

1. The first pass does all that depends on no intermediate in the batch. The due keys below one are deferred.
2. The role asks each CA once, for its CRL. The reply has the CA's lineage (ca_lineages.py).
3. One more pass for each level of intermediates takes the deferred keys, and those whose CA has changed.

A host without such keys is not contacted again. A killed run leaves nothing to resume: the next one compares again.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Any, cast

from ....module_utils._base import messages, option_specs
from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import times
from ....module_utils._pki.keys import certificate_parts
from ....module_utils._protocol.csr_content import LimitOptions
from ..._ansible import declared_cas, validation
from ..._ansible.host_reply import explain_malformed_reply
from ..._certificates import ca_dependants, ca_lineages, earlier_ca_limits, expiring_cas, new_ca_keys
from ..._certificates.ca_dependants import Dependant
from . import planned_keys
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_peers import Peers
from .rotation_progress import Progress
from .rotation_state import RotationState


def defer(state: RotationState, peers: Peers, only_finished: bool = False) -> None:
    """Set aside the keys that need a certificate from an intermediate which this run may yet change.

    ``only_finished`` selects those that are due again after the first pass has finished an earlier run's rotation.
    """
    if state.host.check_mode or not _has_passes(state):
        return
    for key in state.select(NextStep.CERTIFY, NextStep.PREPARE, NextStep.DISCARD):
        if only_finished and (state.progress.ca_level or state.progress.of(key.key).outcome != "rotated"):
            continue
        ca = _get_ca(state, key)
        if ca is None or ca["host"] not in peers.batch:
            continue
        if _count_intermediates(key):
            state.progress.dependants[key.key] = _describe(key, ca, is_deferred=True)
            state.progress.of(key.key).is_stopped = True


def end_task(state: RotationState) -> None:
    """Announce the host's own CAs. In the first pass, also note the keys that depend on a CA's host."""
    for key in state.planned.values():  # an incident has no passes, but also asks the CAs for their CRLs
        _announce_overdue_renewal(state, key)
        _examine_own_ca(state, key)
    if not _has_passes(state):
        return
    dependants = state.progress.dependants
    for key in state.planned.values():
        _announce(state.host.name, key)
        if key.inspected.options.is_ca and key.row["key_id"] in state.progress.fresh_key_ids:
            new_ca_keys.add(str(key.row["key_id"]))
        ca = _get_ca(state, key)
        is_deferred = key.key in dependants and dependants[key.key]["is_deferred"]
        if ca and not is_deferred and not state.progress.ca_level:
            dependants[key.key] = _describe(key, ca, is_deferred=False)


def start_pass(progress: Progress, check_mode: bool) -> None:
    """Advance to the next level, and reopen its keys that need it."""
    progress.ca_level += 1
    for key, dependant in progress.dependants.items():
        key_progress = progress.of(key)
        is_predicted = check_mode and key_progress.is_replaced
        if key_progress.error or key_progress.outcome not in ("", "rotated", "renewed") or is_predicted:
            continue
        if dependant["level"] == progress.ca_level and ca_dependants.needs_pass(dependant):
            progress.reopened.append(key)
            key_progress.is_stopped = False
            key_progress.is_replaced = False
            key_progress.asked = None


def update_findings(state: RotationState) -> None:
    """Correct the results of the keys that seemed current before their CA had answered."""
    reopened = state.list_open(state.progress.reopened)
    for index, row in enumerate(state.progress.results):
        if row["key"] in reopened and row["state"] == "current":
            state.progress.results[index] = {**state.planned[row["key"]].build_result_row(), "old": row["old"]}


def _has_passes(state: RotationState) -> bool:
    """Return whether the role runs this task, and not for an incident, which only replaces the stolen keys."""
    return state.params["previous"] is not None and not state.criteria.compromised


def _get_ca(state: RotationState, key: PlannedKey) -> Mapping[str, Any] | None:
    """Return the settings of a key's issuer, if that is a CA on a host."""
    issuer = state.items.get_issuer(key.key)
    settings = declared_cas.read_settings(issuer) or {}
    return settings if "host" in settings else None


def _count_intermediates(key: PlannedKey) -> int:
    return len(planned_keys.read_lineage(key.row)[1:])


def _describe(key: PlannedKey, ca: Mapping[str, Any], is_deferred: bool) -> Dependant:
    return Dependant(
        ca=ca_lineages.name_ca(str(ca["host"]), str(ca["certificate"])),
        lineage=planned_keys.read_lineage(key.row) if key.inspected.awaits_ca else key.inspected.issued_lineage,
        issuer_name=key.inspected.issuer_name,
        level=max(_count_intermediates(key), 1),
        is_deferred=is_deferred,
        is_reported=False,
    )


def _announce(host: str, key: PlannedKey) -> None:
    """Note the lineage of a key if it is a CA's. A pass may change that after the CA was asked."""
    path = key.inspected.item["certificate"]
    if not (key.inspected.options.is_ca and path and key.row["leaf"]):
        return
    with explain_malformed_reply("its certificates"):
        identifier, _issuer = certificate_parts.read_key_identifiers(bytes.fromhex(key.row["leaf"]))
        subject = ca_lineages.read_subject(bytes.fromhex(key.row["leaf"]))
    if identifier:
        lineage = [identifier.hex(), *planned_keys.read_lineage(key.row)]
        ca_lineages.announce(ca_lineages.name_ca(host, path), lineage, subject)


def _examine_own_ca(state: RotationState, key: PlannedKey) -> None:
    """Note whether a CA's item renews it, and report its earlier certificates that lack a limit."""
    key_id = key.row["key_id"]
    if not (key.inspected.options.is_ca and key_id) or state.criteria.compromised:
        return
    if state.items.can_renew(key.key):
        progress = state.progress.of(key.key)
        expiring_cas.note_item(key_id, is_renewed=not progress.error and progress.outcome in ("rotated", "renewed"))
    request = state.items.get_declaration(key.key).request
    declared = {name: request[name] for name in option_specs.CA_LIMITS if name in request}
    if declared and state.host.vault:
        with contextlib.suppress(OptionError):  # the renewal fails for invalid limits
            limits, _advice = validation.read(option_specs.CA_LIMITS, declared)
            location = key.key.partition("?")[0]
            messages.report(*earlier_ca_limits.check(state.host.vault, location, key_id, cast(LimitOptions, limits)))


def _announce_overdue_renewal(state: RotationState, key: PlannedKey) -> None:
    """Note an expired or uncertified CA that would be renewed. Its host is unchanged when it is asked for a CRL."""
    path = key.inspected.item["certificate"]
    if not (state.host.check_mode and key.inspected.options.is_ca and path):
        return
    progress = state.progress.of(key.key)
    if progress.error or progress.outcome not in ("rotated", "renewed"):
        return
    ends = filter(None, (key.row["not_after"], key.row["chain_not_after"]))
    if not key.row["not_after"] or any(times.parse(end) <= state.criteria.now for end in ends):
        ca_lineages.announce_overdue_renewal(ca_lineages.name_ca(state.host.name, path))
