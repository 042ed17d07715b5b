# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find hosts that have one signing key, or certify one decryption key for different names, as a cloned machine does.

A clone's signing key gets no certificate for new names. The certificate that it has is still renewed, with a problem.

A host is compared with one other: the key's original host, which the vault names, or else a host of this run. So the
requests do not grow with the fleet, and clones are found even if their original is gone, or there is no vault.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused, FormatError, KeyopsError, SharingRefused, VaultError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import choose
from ....module_utils._base.remedies import offer
from ....module_utils._pki.usage import csr_profiles, usages
from ....module_utils._protocol import csr, key_certificate, private_key
from ..._ansible import late_warnings, run_notes
from ..._ansible.managed_host import ManagedHost
from ..._certificates import current_certificates, issued
from ..._certificates.issuer_kinds.issuer import SubjectKey
from ..._state.ledger import certified_names, key_origins
from ..._state.ledger.commands import format_key_run, format_variable
from ..._state.vault.contract import Vault
from .pass_results import PassOutcome

_PAGE = "docs/reference/apply.md, Cloned hosts"


@dataclass(frozen=True)
class _Use:
    """A host's use of a key. Only a decryption key has ``names``, which are those of its certificate."""

    host: str
    location: str
    key_id: str
    signs: bool
    names: frozenset[str] = frozenset()

    def conflicts_with(self, names: frozenset[str]) -> bool:
        """Return whether another host must not use the key for these names."""
        return self.signs or certified_names.are_different(self.names, names)


@dataclass(frozen=True)
class _Clone:
    """A use of the key that belongs to ``original``. The task's host is one of the two, and has it at ``place``."""

    use: _Use
    original: str
    place: str


def report(
    host: ManagedHost, items: Sequence[private_key.KeyItem], outcome: PassOutcome, certificates: Mapping[str, str]
) -> None:
    """Report each key of a pass that is cloned. ``certificates`` has the installed ones, by location."""
    if len(host.all_names) < 2:
        return
    uses = _list_signing_keys(host.name, items, outcome) + _list_decryption_keys(host.name, outcome, certificates)
    skipped = {*_list_exempt(items, outcome), *outcome.refused_clones}
    uses = [use for use in uses if use.location not in skipped]
    for use in uses:
        if not use.signs:
            run_notes.add(_name_certification(use, use.host), "installed")
    for clone in _find_clones(host, uses):
        if clone.use.signs or clone.use.host != host.name:
            messages.report(_explain(host, clone))
        else:  # this run may yet give the original the same names
            topic = _name_certification(clone.use, clone.original)
            late_warnings.report_unless_noted(topic, _explain(host, clone), host.name)


def _name_certification(use: _Use, host: str) -> str:
    """Return the topic under which a run notes that a host has a certificate for this key and these names."""
    return json.dumps(["certified", host, use.key_id, sorted(use.names)])


def find_refusals(
    host: ManagedHost,
    items: Sequence[private_key.KeyItem],
    outcome: PassOutcome,
    needs_new_names: Callable[[str], bool],
) -> dict[str, SharingRefused]:
    """Return, by location, the refusal of each cloned signing key that a pass would certify for new names."""
    exempt = _list_exempt(items, outcome)
    key_ids = {use.location: use.key_id for use in _list_signing_keys(host.name, items, outcome)}
    found = find_signing_clones(host, {key: key_id for key, key_id in key_ids.items() if key not in exempt})
    return {key: refuse(message) for key, message in found.items() if needs_new_names(key)}


def find_signing_clones(host: ManagedHost, key_ids: Mapping[str, str]) -> dict[str, Message]:
    """Return, by location, a message for each of these signing keys that is another host's and not accepted as such."""
    if len(host.all_names) < 2:
        return {}
    uses = [_Use(host.name, location, key_id, signs=True) for location, key_id in key_ids.items()]
    clones = [clone for clone in _find_clones(host, uses) if clone.use.host == host.name]
    found = {clone.place: _explain(host, clone) for clone in clones}
    return {location: message for location, message in found.items() if not messages.is_accepted(message)}


def refuse(message: Message) -> SharingRefused:
    """Return the error for a cloned signing key that is not certified."""
    return replace(message, cause=f"{message.cause}. It gets no new certificate").build_acceptable_error(SharingRefused)


def _list_exempt(items: Sequence[private_key.KeyItem], outcome: PassOutcome) -> set[str]:
    """Return the locations of a pass that cannot have a cloned key."""
    exempt = {item["key"] for item in items if item["shared_hsm"] or item["state"] != "present"}
    return exempt.union(row["key"] for row in outcome.generated.rows if row["action"] in ("created", "replaced"))


def _find_clones(host: ManagedHost, uses: Sequence[_Use]) -> list[_Clone]:
    uses = [use for use in uses if _should_be_unique(host, use)]
    try:
        originals = _find_originals(host.vault, uses)
        found = [_compare(host, use, originals.get(use.key_id)) for use in uses]
    except VaultError as error:
        cause = f"its keys were not compared with those of other hosts: {error.cause}"
        messages.report(Message("keys-not-compared", cause))
        return []
    return [clone for clone in found if clone]


def _list_signing_keys(host: str, items: Sequence[private_key.KeyItem], outcome: PassOutcome) -> list[_Use]:
    declared_usages = {item["key"]: item["usage"] for item in items}
    uses = []
    for row in outcome.generated.rows:
        usage = row["usage"] or declared_usages.get(row["key"])
        if row["key_id"] and usage in usages.SIGNING:
            uses.append(_Use(host, row["key"], row["key_id"], signs=True))
    return uses


def _list_decryption_keys(host: str, outcome: PassOutcome, certificates: Mapping[str, str]) -> list[_Use]:
    """Return the keys that are certified only for decryption, unless the certificate is about to be replaced."""
    outdated = {row["key"] for row in outcome.certificate_rows if row["problem"]}
    if outcome.certified:
        outdated.difference_update(outcome.certified.installed)
    key_ids = {row["key"]: row["key_id"] for row in outcome.generated.rows}
    uses = []
    for location, text in certificates.items():
        if not text or location in outdated:
            continue
        try:
            facts = issued.read(text, key_ids.get(location)).facts
        except CertificateRefused, FormatError:  # it certifies no name
            continue
        is_own = key_ids.get(location, facts.key_id) == facts.key_id
        if is_own and facts.key_usage and usages.NONSIGNING_BITS.issuperset(facts.key_usage):
            uses.append(_Use(host, location, facts.key_id, signs=False, names=certified_names.read(facts.der)))
    return uses


def _should_be_unique(host: ManagedHost, use: _Use) -> bool:
    """Return whether a key is in use, and not on a shared HSM."""
    location = KeyLocation.parse(use.location)
    if location.is_successor or location.is_predecessor(use.key_id):
        return False
    if not location.may_have_other_users:
        return True
    return all(key.identity != location.identity for key in host.read_shared_keys(use.host))


def _find_originals(vault: Vault | None, uses: Sequence[_Use]) -> dict[str, str]:
    if vault is None:
        return {}
    signing_ids = [use.key_id for use in uses if use.signs]
    decryption_ids = [use.key_id for use in uses if not use.signs]
    return key_origins.find_originals(vault, signing_ids, decryption_ids)


def _compare(host: ManagedHost, use: _Use, original: str | None) -> _Clone | None:
    if original == use.host:
        return None
    if host.vault is not None and original is not None and original in host.all_names:
        declared = _list_declared(host, original)
        names = key_origins.find_names_in_use(host.vault, original, use.key_id, use.location, declared)
        if names is not None:
            return _Clone(use, original, use.location) if use.conflicts_with(names) else None
    return _compare_within_run(host, use)


def _list_declared(host: ManagedHost, original: str) -> list[str] | None:
    """Return the locations of a host's items, without patterns; None if they are unknown."""
    declared = host.list_key_locations(original)
    if declared is None:
        return None
    return [location for location in declared if isinstance(location, str)]


def _compare_within_run(host: ManagedHost, use: _Use) -> _Clone | None:
    """Compare with the hosts that this run has provisioned. The one that is first in the inventory keeps the key."""
    topic = f"provisioned key {use.key_id}"
    # Each host writes before it reads, so of two that run at once, at least one sees the other.
    run_notes.add(topic, json.dumps([use.host, use.location, sorted(use.names)]))
    others = []
    for note in run_notes.read(topic):
        other, location, names = json.loads(note)
        if other != use.host and use.conflicts_with(frozenset(names)):
            others.append(_Use(other, location, use.key_id, use.signs))
    if not others:
        return None

    positions = {name: position for position, name in enumerate(host.all_names)}
    first, second, *_rest = sorted([use, *others], key=lambda other: (positions.get(other.host, -1), other.host))
    clone = second if first is use else use
    return _Clone(clone, first.host, use.location)


def _explain(host: ManagedHost, found: _Clone) -> Message:
    clone = found.use
    original = found.original
    if clone.signs:
        problem = f"has the same signing key as {original}, so each can sign as the other"
    else:
        problem = f"has the same decryption key as {original} under other names, so each can read the other's data"

    if KeyLocation.parse(clone.location).may_have_other_users:  # no rotation relabels a key that others may be using
        remedy = (
            f"If both use one HSM, give their items the same shared_hsm. If {clone.host} is a clone, give it an item "
            "with a new label (object=) and its own paths for certificate and CSR, set state: absent for this one, "
            "and run"
        )
        command = format_key_run(host.inventory, limit=[clone.host])
        instruction = offer(escape_controls(f"{remedy}: {command}"), "correct")
    else:
        remedy = f"If {clone.host} is a clone, give it its own key{choose('', ' by running')}"
        selection = format_variable("keyops_rotate_key_ids", clone.key_id)
        command = format_key_run(host.inventory, selection, limit=[clone.host])
        instruction = offer(escape_controls(f"{remedy}: {command}"), "replace_key", key_id=clone.key_id)
    cause = escape_controls(f"{clone.location} on {clone.host} {problem} ({_PAGE})")
    place = found.place.partition("?")[0]
    if clone.signs:
        return Message("cloned-signing-key", cause, instruction, place, clone.key_id)
    return Message("cloned-decryption-key", cause, instruction, place, clone.key_id)


def has_other_names(row: key_certificate.InspectionRow, item: csr.KeyItem, issuer_id: str | None) -> bool:
    """Return whether an installed certificate is known to have been requested with other names than its item has."""
    usage = item["usage"]
    if usage is None:
        return False
    try:
        installed = issued.read(row["certificate"])
        algorithm = installed.description["algorithm"] or ""
        content = csr_profiles.build_desired_content(item, usage, installed.facts.key_id, algorithm)
        desired = current_certificates.HostCsr("", content, usage, SubjectKey(algorithm))
        # A CA may have changed the names, so the digest of the certificate's own CSR decides, if the host has noted it.
        if row["asked"] and not current_certificates.is_outdated(installed, row["asked"], desired, item, issuer_id):
            return False
        return current_certificates.has_other_names(installed, desired, item, issuer_id)
    except KeyopsError:  # the pass reports an invalid item or file
        return False
