# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine a host's inspection with the vault's facts into one plan per key, for key_rotation_info and applied_keys."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import FormatError, KeyopsError, RotationRefused
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation, build_successor_name
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._lifecycle.rotation import key_reuse, rotation_files
from ....module_utils._pki.ca import ca_replies
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.key_rotation import KeyItem
from ....module_utils._protocol.key_rotation_info import OldKeyRow, Row
from ..._ansible import stray_secrets
from ..._ansible.hsm_keys import ReadSharedKeys
from ..._certificates import ca_lineages, due_dates, due_reasons, known_revocations, order_terms, placeholders
from ..._certificates.key_facts import (
    Criteria,
    ForeignCertificate,
    HostFacts,
    InstalledCertificate,
    KeyOptions,
    Successor,
    SuppliedCertificate,
    VaultFacts,
)
from ..._state.ledger import archive_defects, holders, key_origins, presence, standing
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.entries import fresh_successors, issuer_notes
from ..._state.ledger.holders import Sharers
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault
from ..removal import token_removal
from . import (
    inherited_keys,
    issuance_steps,
    key_losses,
    key_records,
    old_ca_keys,
    predecessor_plans,
    replacement_rows,
    rotation_rows,
    switch_guard,
)
from .actions import KeyPlan, NextStep
from .key_records import KeyRecords
from .rotation_rows import CheckedRow

if TYPE_CHECKING:
    from ..._certificates.acme.renewal_information import RenewalAdvice


@dataclass(frozen=True)
class InspectedKey:
    """One key before it is planned.

    Attributes:
        row: The host's validated description.
        advice: The renewal information of its ACME server; empty without any.
        sharers: The hosts of the play that have or had the same key, according to their own results.
        ca_records: The records of the key's issuer, if the controller has them.
        revocation: Why the key's certificate counts as revoked, if it does; ``plan_all`` finds that out.
        noted_issuer_id: The certificate's issuer according to the vault, if the host does not know it.
        leaves_old_key: This run has just switched a shared key, whose last host destroys the old one.
        ca_lineage: The present lineage of its issuer, if that is a CA on a host and has answered.
        ca_subject: The present subject of that CA, or of one on the controller.
        foreign: How its certificate differs from its item, if the host has no note of an order for it.
        terms: Those of its issuer's settings that shape a certificate.
    """

    item: KeyItem = field(repr=False)
    options: KeyOptions
    row: CheckedRow
    advice: RenewalAdvice
    is_delivered: bool = False
    sharers: Sharers | None = None
    ca_records: Records | None = None
    revocation: RevocationCause | None = None
    noted_issuer_id: str | None = None
    leaves_old_key: bool = False
    ca_lineage: Sequence[str] = ()
    ca_subject: ca_lineages.Subject | None = None
    foreign: ForeignCertificate | None = None
    terms: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_from_issuer(self) -> bool:
        """Whether this collection has ordered the key's certificate from the item's present issuer."""
        issuer_id = self.row["issuer_id"] or self.noted_issuer_id
        return bool(issuer_id) and issuer_id == self.options.issuer_id

    @property
    def awaits_ca(self) -> bool:
        """Whether another tool installed its certificate, and its issuer has yet to show which CA it is."""
        return self.foreign is not None and self.foreign.has_unknown_ca and not self.noted_issuer_id

    @property
    def issued_lineage(self) -> list[str]:
        """The lineage of the key's certificate; empty if another issuer or another tool has provided that."""
        return read_lineage(self.row) if self.is_from_issuer else []

    @property
    def issuer_name(self) -> str:
        """The ID of the issuer's name in the key's certificate; empty if its lineage is."""
        if not self.issued_lineage:
            return ""
        _subject, issuer = ca_replies.hash_names(bytes.fromhex(self.row["leaf"] or ""))
        return issuer

    @property
    def ca_change(self) -> ca_lineages.CaChange | None:
        """How the CA has changed since it issued the key's certificate, if it is known to have."""
        if self.ca_subject is None:
            return None
        change = ca_lineages.compare(self.issued_lineage, self.ca_lineage)
        return change or ca_lineages.compare_names(self.issuer_name, self.ca_subject)


@dataclass(frozen=True)
class PlannedKey:
    """One key with its plan, and the plan for its predecessors.

    Attributes:
        has_record: Whether the vault has an archive record of the key.
        is_registered: For a key without a record, whether it is in the signing register.
        replaces_stolen_key: Whether its unfinished switch has replaced a banned key.
    """

    inspected: InspectedKey
    plan: KeyPlan
    old: list[OldKeyRow]
    messages: list[Message]
    has_record: bool
    is_registered: bool
    replaces_stolen_key: bool = False

    @property
    def key(self) -> str:
        """The key's path or URI."""
        return self.row["key"]

    @property
    def row(self) -> CheckedRow:
        """The host's description of the key."""
        return self.inspected.row

    @property
    def reported_problem(self) -> KeyopsError | None:
        """The plan's problem, if the key's item in the results has it."""
        return self.plan.problem if self.plan.state in ("due", "shared") else None

    @property
    def reported_remedy(self) -> Remedy:
        """The steps that the problem in that item offers."""
        return self.reported_problem.remedy if self.reported_problem else rotation_rows.get_problem_remedy(self.row)

    def build_result_row(self) -> Row:
        """Return the key's item in the results of key_rotation_info."""
        row = self.row
        plan = self.plan
        problem = str(self.reported_problem) if self.reported_problem else row["problem"]
        return {
            "key": row["key"],
            "key_id": row["key_id"],
            "next": row["next"],
            "next_key_id": row["next_key_id"],
            "algorithm": row["algorithm"],
            "usage": row["usage"],
            "not_after": row["not_after"],
            "problem": problem,
            "needs_revocation": _needs_revocation(row),
            "state": plan.state,
            "reasons": [reason.text for reason in plan.reasons],
            "made": times.format_time(plan.generated) if plan.generated else None,
            "renewal_id": self.inspected.advice.get("renewal_id"),
            "old": self.old,
        }


def read_lineage(row: CheckedRow) -> list[str]:
    """Return the lineage of the CA that has issued a key's certificate; empty if that does not name its CA's key."""
    if not row["leaf"]:
        return []
    leaf = known_revocations.read_leaf(row["leaf"], row["chain"])
    if not leaf.ca_id:
        return []
    return ca_lineages.build([leaf.ca_id, *(link.ca_id for link in leaf.chain)])


def build_options(item: KeyItem, usage: str | None) -> KeyOptions:
    """Return the options of a key to rotate that affect its plan. An issuer's identity implies a CSR."""
    is_reused = key_reuse.is_reused(item["reuse_key"], usage)
    next_certificate = None
    if item["certificate"] and is_reused:
        next_certificate = build_successor_name(rotation_files.build_base_path(item, "certificate"))
    return KeyOptions(
        key=item["key"],
        algorithm=item["algorithm"],
        certificate=item["certificate"],
        can_certify=item["issuer_id"] is not None,
        issuer_id=item["issuer_id"],
        reuse_key=is_reused,
        split_shared=item["split_shared"],
        next_certificate=next_certificate,
    )


def plan_all(
    keys: Sequence[InspectedKey],
    criteria: Criteria,
    vault: Vault | None,
    host: str,
    inventory_hosts: Collection[str],
    read_shared_keys: ReadSharedKeys,
    is_issuer: Callable[[str], bool],
    has_fixed_crl_url: Callable[[str], bool] = lambda _key: False,
    read_trusted_roots: Callable[[], object] = lambda: None,
    renews: bool = True,
) -> list[PlannedKey]:
    """Read the vault's facts about a host's keys, and plan each key. Unless the run ``renews``, seek no obstacles."""
    old_ids = [old["key_id"] for key in keys for old in key.row["old"]]
    old_ids += [key.row["old_key_id"] for key in keys if key.row["old_key_id"]]  # a token may have destroyed it
    records = key_records.read(vault, host, _list_sealed_keys(keys, criteria), old_ids)
    records = _add_fresh_successors(records, keys, vault)
    records = _add_departed_successors(records, keys, vault)
    keys = [replace(key, sharers=_omit_declared(key, key.sharers, read_shared_keys)) for key in keys]
    keys = [replace(key, sharers=_omit_unrelated(key, key.sharers, vault, host, criteria)) for key in keys]
    keys = _mark_revoked(keys, vault)  # first, because it refuses a malformed certificate
    keys = _add_noted_issuers(keys, vault)
    banned = {*records.ban_times, *criteria.compromised}
    keys = [replace(key, row=rotation_rows.waive_clock_conflict(key.row, banned)) for key in keys]
    keys = [_compare_replacement(key, banned, read_trusted_roots, vault) for key in keys]
    keys, records = _add_inherited_times(keys, records, criteria, vault)
    keys = [replace(key, row=old_ca_keys.mark_predecessors(key.row, is_issuer)) for key in keys]
    planned = [_plan(key, records, None, criteria) for key in keys]
    if not renews:
        return planned

    records = _add_archive_defects(records, planned, criteria, vault)
    if records.archive_defects:
        planned = [_plan(key, records, None, criteria) for key in keys]
    planned = [_protect_ca(key, records, criteria, is_issuer) for key in planned]
    planned = [_avoid_shared_crl_url(key, records, criteria, has_fixed_crl_url) for key in planned]
    planned = [_avoid_stray_secret(key, records, criteria) for key in planned]

    # Other hosts' notes are read only for the few keys whose plan depends on them.
    to_replace = {key.key: str(key.row["key_id"]) for key in planned if _is_to_be_replaced(key, criteria)}
    obstacles = token_removal.find_obstacles(vault, [host], inventory_hosts, to_replace)
    for index, key in enumerate(planned):
        if key.key not in obstacles:
            continue
        declared = switch_guard.select_sharers(key.inspected.item, obstacles[key.key].users, read_shared_keys)
        obstacle = switch_guard.narrow(obstacles[key.key], key.inspected.item, key.row, declared)
        if obstacle:
            names = switch_guard.describe_other_names(key.inspected.item, obstacle.users, read_shared_keys)
            planned[index] = _plan(key.inspected, records, None, criteria, obstacle.explain_refusal(names))

    candidates = [str(key.row["key_id"]) for key in planned if depends_on_sharing(key)]
    if vault is None or not candidates:
        return planned
    sharers = holders.find_sharers(KeyEvidence(vault, candidates), host, inventory_hosts)
    for index, key in enumerate(planned):
        if key.row["key_id"] in sharers:
            undeclared = _omit_declared(key.inspected, sharers[str(key.row["key_id"])], read_shared_keys)
            related = _omit_unrelated(key.inspected, undeclared, vault, host, criteria)
            planned[index] = _plan(key.inspected, records, related, criteria)
    return planned


def _compare_replacement(
    key: InspectedKey, banned: Collection[str], read_trusted_roots: Callable[[], object], vault: Vault | None
) -> InspectedKey:
    is_unusable = key.row["key_id"] in banned or key.revocation is not None
    return replace(key, row=replacement_rows.compare(key.item, key.row, is_unusable, read_trusted_roots, vault))


def _add_inherited_times(
    keys: Sequence[InspectedKey], records: KeyRecords, criteria: Criteria, vault: Vault | None
) -> tuple[Sequence[InspectedKey], KeyRecords]:
    """Date the predecessors that other hosts have replaced on a shared HSM, if this run could remove any."""
    if vault is None or not (criteria.keep or criteria.policy or criteria.compromised):
        return keys, records
    dated = []
    generation_times = dict(records.generation_times)
    for key in keys:
        row = key.row
        if key.item["shared_hsm"]:
            generation_times.update(inherited_keys.read_generation_times(vault, row["old"]))
            row = {**row, "old": [inherited_keys.add_replacement_time(vault, old) for old in row["old"]]}
        dated.append(replace(key, row=row))
    return dated, replace(records, generation_times=generation_times)


def _protect_ca(
    key: PlannedKey, records: KeyRecords, criteria: Criteria, is_issuer: Callable[[str], bool]
) -> PlannedKey:
    """Plan a key again if its switch would destroy a CA's key. A certificate that is due is then renewed."""
    if key.plan.step not in (NextStep.PREPARE, NextStep.SWITCH):
        return key
    is_exposed = bool(due_reasons.select(key.plan.reasons, due_reasons.EXPOSED))
    is_named = bool(due_reasons.select(key.plan.reasons, [due_reasons.Check.NAMED]))
    is_unrequested = is_exposed and not is_named and not key.row["next_key_id"]
    refusal = old_ca_keys.find_switch_refusal(
        key.inspected.item, key.row, records.ban_times, criteria.compromised, is_issuer, is_unrequested
    )
    return key if refusal is None else _plan_refused(key, records, criteria, refusal)


def _avoid_shared_crl_url(
    key: PlannedKey, records: KeyRecords, criteria: Criteria, has_fixed_crl_url: Callable[[str], bool]
) -> PlannedKey:
    """Plan a CA's key again if its successor would have the same CRL URL, unless the key is exposed."""
    if key.plan.step is not NextStep.PREPARE or key.row["next_key_id"]:
        return key
    if key.row["key_id"] in criteria.compromised or due_reasons.select(key.plan.reasons, due_reasons.EXPOSED):
        return key
    if key.row["usage"] != "certificate_signing" or not has_fixed_crl_url(key.key):
        return key
    refusal = old_ca_keys.explain_fixed_crl_url(key.key, str(key.row["key_id"]))
    if messages.is_accepted(refusal):
        return key
    refused = _plan_refused(key, records, criteria, refusal.build_acceptable_error(RotationRefused))
    if refused.plan.problem is None:
        messages.report(refusal)
    return refused


def _avoid_stray_secret(key: PlannedKey, records: KeyRecords, criteria: Criteria) -> PlannedKey:
    """Plan a key again if its successor's passphrase is stored in the collection, unless the key is exposed."""
    if key.plan.step is not NextStep.PREPARE or key.row["next_key_id"]:
        return key
    if key.row["key_id"] in criteria.compromised or due_reasons.select(key.plan.reasons, due_reasons.EXPOSED):
        return key
    refusal = stray_secrets.find_refusal(key.key, key.inspected.item["passphrase"])
    return key if refusal is None else _plan_refused(key, records, criteria, refusal)


def _plan_refused(key: PlannedKey, records: KeyRecords, criteria: Criteria, refusal: KeyopsError) -> PlannedKey:
    """Plan a key that must not be replaced. A certificate that is due is renewed."""
    refused = _plan(key.inspected, records, None, criteria, refusal)
    if refused.plan.problem is None:
        return refused
    return replace(refused, plan=replace(refused.plan, state=key.plan.state))


def _omit_declared(key: InspectedKey, sharers: Sharers | None, read_shared_keys: ReadSharedKeys) -> Sharers | None:
    """Return the sharers without those of the key's shared HSM, which get its successor too."""
    if sharers is None:
        return None
    declared = set(switch_guard.select_sharers(key.item, [*sharers.using, *sharers.replaced], read_shared_keys))
    return replace(
        sharers,
        using=tuple(host for host in sharers.using if host not in declared),
        replaced=tuple(host for host in sharers.replaced if host not in declared),
    )


def _omit_unrelated(
    key: InspectedKey, sharers: Sharers | None, vault: Vault | None, host: str, criteria: Criteria
) -> Sharers | None:
    """Return the sharers without those that have the key only because a machine was cloned."""
    key_id = key.row["key_id"]
    if sharers is None or vault is None or not key_id:
        return sharers
    return key_origins.omit_unrelated(vault, key_id, host, sharers, key_id.startswith(tuple(criteria.key_ids)))


def _add_fresh_successors(records: KeyRecords, keys: Sequence[InspectedKey], vault: Vault | None) -> KeyRecords:
    """Return the records with what the hosts of a shared HSM have noted about the successors of its banned keys."""
    successors = []
    for key in keys:
        if key.item["shared_hsm"] and key.row["next_key_id"] and key.row["key_id"] in records.ban_times:
            successors.append(key.row["next_key_id"])
    if vault is None or not successors:
        return records
    return replace(records, fresh_successors=fresh_successors.find(vault, successors))


def _add_departed_successors(records: KeyRecords, keys: Sequence[InspectedKey], vault: Vault | None) -> KeyRecords:
    """Return the records with the successors whose owners have left. Their items may name another owner by now."""
    successors = [key.row["next_key_id"] for key in keys if key.row["next_key_id"]]
    if not successors:
        return records
    return replace(records, departed_successors=standing.find_departed_keys(vault, successors))


def _add_archive_defects(
    records: KeyRecords, planned: Sequence[PlannedKey], criteria: Criteria, vault: Vault | None
) -> KeyRecords:
    """Return the records with the defects of the archived keys that stay in use, unless this run has generated them."""
    if vault is None:
        return records
    examined = [key for key in planned if key.inspected.item["archive"]]
    staying = {key.row["key_id"] for key in examined if key.plan.state in ("current", "renew")}
    key_ids = records.archived.intersection(staying) - criteria.fresh_key_ids
    return replace(records, archive_defects=archive_defects.find(vault, key_ids))


def _is_to_be_replaced(key: PlannedKey, criteria: Criteria) -> bool:
    """Return whether a key is due or has a successor. A stolen key is exempt, since check mode stores no ban."""
    if key.row["key_id"] is None or key.row["key_id"] in criteria.compromised:
        return False
    if key.inspected.item["shared_hsm"] and key.row["next_key_id"]:
        return False  # its users are read once, by the host that generates it, and again before the switch
    return key.plan.state in ("due", "shared", "waiting", "ready") and key.plan.step is not NextStep.DISCARD


def depends_on_sharing(key: PlannedKey) -> bool:
    """Return whether a key is about to get a successor, which it must not if another host decrypts with it."""
    return key.plan.state == "due" and issuance_steps.may_split_shared_key(key.inspected.options, key.row["usage"])


def _mark_revoked(keys: Sequence[InspectedKey], vault: Vault | None) -> list[InspectedKey]:
    """Return the keys with ``revocation`` set."""
    rows = [key.row for key in keys]
    leaves = {row["key"]: known_revocations.read_leaf(row["leaf"], row["chain"]) for row in rows if row["leaf"]}
    ca_records = {key.row["key"]: key.ca_records for key in keys if key.ca_records}
    revoked = known_revocations.find(leaves, ca_records, vault)
    return [replace(key, revocation=revoked.get(key.row["key"])) for key in keys]


def _add_noted_issuers(keys: Sequence[InspectedKey], vault: Vault | None) -> Sequence[InspectedKey]:
    """Return the keys with ``noted_issuer_id`` set."""
    leaves = {}
    for key in keys:
        if key.row["leaf"] and key.options.issuer_id and not key.row["issuer_id"]:
            leaves[key.row["key"]] = bytes.fromhex(key.row["leaf"])
    if vault is None or not leaves:
        return keys
    issuer_ids = issuer_notes.read(vault, leaves.values())
    by_key = {key: issuer_ids.get(leaf) for key, leaf in leaves.items()}
    return [replace(key, noted_issuer_id=by_key.get(key.row["key"])) for key in keys]


def _list_sealed_keys(keys: Sequence[InspectedKey], criteria: Criteria) -> dict[str, str | None]:
    """Return, for the ID of each key whose records affect a plan, the sealed key that the host's receipt names."""
    sealed_keys = {}
    for key in keys:
        row = key.row
        for old in row["old"]:
            if predecessor_plans.depends_on_records(old, row, criteria):
                sealed_keys[old["key_id"]] = old["archived"]
        if row["next_key_id"]:
            sealed_keys[row["next_key_id"]] = row["next_archived"]
        if row["key_id"]:
            sealed_keys[row["key_id"]] = row["archived"]
    return sealed_keys


def _plan(
    key: InspectedKey,
    records: KeyRecords,
    sharers: Sharers | None,
    criteria: Criteria,
    token_refusal: KeyopsError | None = None,
) -> PlannedKey:
    """Plan one key and its predecessors; ``sharers`` are those that the vault knows."""
    row = key.row
    key_id = row["key_id"] or ""
    next_key_id = row["next_key_id"] or ""
    vault = VaultFacts(
        generated=records.generation_times.get(key_id),
        banned=records.ban_times.get(key_id),
        successor_generated=records.generation_times.get(next_key_id),
        is_successor_banned=next_key_id in records.ban_times,
        is_successor_departed=next_key_id in records.departed_successors,
        is_successor_fresh=(key_id, next_key_id) in records.fresh_successors,
        token_refusal=token_refusal,
        archive_defect=records.archive_defects.get(key_id),
    )
    sharers = sharers or key.sharers
    if sharers:
        vault = replace(vault, using_hosts=sharers.using, former_hosts=sharers.replaced, unknown_hosts=sharers.unknown)

    host = _build_host_facts(key)
    plan = issuance_steps.plan_issuance(key.options, host, vault, criteria)
    old = predecessor_plans.plan_predecessors(row, key.item, records, criteria)
    found = list(plan.messages)
    if sharers and sharers.unknown and plan.step is NextStep.PREPARE:  # it is banned or revoked
        found.append(_describe_unknown_sharers(row["key"], key_id, sharers.unknown))
    if host.certificate and not plan.describe_reasons():
        found += due_dates.check_expiry_before_next_run(
            key.options.key, host.certificate.not_before, host.certificate.not_after, criteria.ahead, criteria.now
        )
    if not (key.is_delivered or key.leaves_old_key):
        found.extend(predecessor_plans.describe_kept(row, records, criteria.compromised))
        found.extend(predecessor_plans.describe_disputed_periods(row, key.item, records, criteria))
    replaced = row["old_key_id"] if host.is_switched else None
    return PlannedKey(
        key,
        plan,
        old,
        found,
        has_record=key_id in records.archived,
        is_registered=key_id in records.registered,
        replaces_stolen_key=replaced in records.ban_times or replaced in criteria.compromised,
    )


def _describe_unknown_sharers(location: str, key_id: str, hosts: Collection[str]) -> Message:
    consequence = (
        f"The decryption key {key_id[:16]}... of {escape_controls(location)} was shared with it. This rotation gives "
        "only this host a new key, so data that is encrypted to the new key is unreadable there. To share one key "
        f"again, see {issuance_steps.SHARING_PAGE}"
    )
    cause, remedy = presence.explain_unknown(hosts, consequence)
    return Message("unusable-shared-key-replaced", cause, remedy, location, key_id)


def _build_host_facts(key: InspectedKey) -> HostFacts:
    row = key.row
    certificate = None
    if row["not_before"] and row["not_after"]:
        is_placeholder = _has_placeholder(key)
        certificate = InstalledCertificate(
            not_before=times.parse(row["not_before"]),
            not_after=times.parse(row["not_after"]),
            chain_not_after=parse_optional_time(row["chain_not_after"]),
            issuer_id=row["issuer_id"] or key.noted_issuer_id,
            renew_after=key.advice.get("renew_after"),
            explanation_url=key.advice.get("explanation_url", ""),
            revocation=key.revocation,
            ca_change=key.ca_change,
            is_restored=row["is_restored"],
            is_placeholder=is_placeholder,
            is_own_root=placeholders.is_own_root(key.item["usage"], row["issuer_id"]),
            host_time=times.parse(row["now"]),
            installed=parse_optional_time(row["installed"]),
            foreign=None if is_placeholder or key.noted_issuer_id else key.foreign,
            changed_terms=order_terms.compare(row["order"], key.terms) if key.is_from_issuer else None,
        )
    successor = None
    if row["next_key_id"]:
        successor = Successor(
            key_id=row["next_key_id"],
            algorithm=row["next_algorithm"],
            file_time=parse_optional_time(row["next_modified"]),
            issuer_id=row["next_issuer_id"],
            problem=row["problem"],
            needs_revocation=_needs_revocation(row),
            has_clock_conflict=rotation_rows.has_clock_conflict(row),
            remedy=rotation_rows.get_problem_remedy(row) or remedies.read(row),
        )
        if "verdict" in row and row["verdict"].is_less_usable:
            successor = replace(successor, refused=row["verdict"].ordered, refusal_count=row["verdict"].order_count)
    supplied = None
    if "supplied" in row and not row["is_supplied_installed"]:
        verdict = row["supplied"]
        supplied = SuppliedCertificate(
            parse_optional_time(verdict.not_before), verdict.problem, verdict.remedy, verdict.is_less_usable
        )
    holds_key_history = KeyLocation.of_item(key.item).capabilities.holds_key_history
    return HostFacts(
        key_id=row["key_id"],
        algorithm=row["algorithm"],
        usage=row["usage"],
        file_time=parse_optional_time(row["modified"]),
        certificate=certificate,
        successor=successor,
        is_switched=row["state"] == "switched",
        is_delivered=key.is_delivered,
        has_public_files=row["has_public_files"],
        has_other_certificate=bool(row["other_key_id"]) and not row["begun"],
        obstacle=row["obstacle"],
        obstacle_remedy=remedies.read(row),
        can_renew_despite_obstacle=row["can_renew_despite_obstacle"],
        rename_obstacle=row["rename_obstacle"],
        loss_refusal=key_losses.read_refusal(row),
        has_fixed_name=row["has_fixed_name"],
        supplied=supplied,
        is_predecessor=holds_key_history and any(old["key_id"] == row["key_id"] for old in row["old"]),
    )


def _has_placeholder(key: InspectedKey) -> bool:
    row = key.row
    usage = key.item["usage"] or row["usage"]
    installed_issuer_id = row["issuer_id"] or key.noted_issuer_id
    if not row["leaf"] or not placeholders.must_come_from_ca(usage, key.options.issuer_id, installed_issuer_id):
        return False
    try:
        leaf = certificate_reading.read_tolerantly(bytes.fromhex(row["leaf"]), "")
        return describe.describe_certificate(leaf)["self_signed"]
    except FormatError:  # the host has read its dates, which is all that the rest of the plan needs
        return False


def _needs_revocation(row: CheckedRow) -> bool:
    return "verdict" in row and row["verdict"].needs_revocation


def parse_optional_time(text: str | None) -> datetime.datetime | None:
    """Parse a UTC time that a host may have left out."""
    return times.parse(text) if text else None


def ask_acme_servers(
    items: Sequence[KeyItem], rows: Sequence[CheckedRow], now: datetime.datetime
) -> Mapping[str, RenewalAdvice]:
    """Return the ACME renewal information (RFC 9773) by key location."""
    if not any(item["acme"] for item in items):
        return {}
    # Not at the top: loading the ACME code costs about 90 ms per run, and it needs an optional library.
    from ..._certificates.acme import renewal_information

    advised_rows = renewal_information.add_renewal_times(rows, items, now)
    return {row["key"]: row for row in advised_rows}
