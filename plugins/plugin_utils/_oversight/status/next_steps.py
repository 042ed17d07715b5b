# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recommend what to do about the status of a vault, most urgent first."""

from __future__ import annotations

import datetime
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.certification.held_requests import DENIED, PENDING
from ....module_utils._protocol.archive_status import CertificateSummary, OpenRow, Status
from ..._custody.recoverability import explanations
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import vanished_keys
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.held_request import UNWANTED
from ..._state.ledger.key_managers import Manager
from . import certificate_states, volume_states
from .recommendation import Recommendation
from .undeclared_items import ManagedKey

#: How long before an agent's certificate expires its renewal is due.
_RENEWAL_PERIOD = datetime.timedelta(days=30)
_MAX_NAMED_KEYS = 3
_UNRENEWED = "needs a new certificate or CRL"
_RECOVER = {"keyops_apply_recover": "true"}


class _Step(NamedTuple):
    """A recommended action, with the playbook and extra variables of its command, or else with a whole command."""

    text: Remedy | str
    playbook: str | None = None
    variables: tuple[str, ...] = ()
    command: str | None = None


def list_steps(
    status: Status,
    survey: Survey,
    inventory: Sequence[str],
    waiting: Collection[str],
    incidents: Sequence[Recommendation],
    for_owners: Sequence[Recommendation],
    history_requests: Collection[str],
    data_requests: Collection[str],
    requests_without_item: Mapping[str, Sequence[ManagedKey]],
    certificates: certificate_states.CertificateReport,
    undeclared: Mapping[str, ManagedKey],
) -> list[Recommendation]:
    """Return the actions that the operator of the key archive should take next, each with its text and any command.

    Upper-case values in the commands are placeholders.

    Args:
        survey: The recoverability of every archived key.
        inventory: The inventory sources, as ``-i`` takes them.
        waiting: The IDs of the keys for which former recovery agents' secret shares will be destroyed after a waiting
            period.
        incidents: The steps that finish incidents. They come first, because an attacker may be using a key.
        for_owners: The steps that deliver keys.
        history_requests: The IDs of the recovery requests that those steps complete.
        data_requests: The IDs of those that the playbook recover_data has probably created.
        requests_without_item: By ID, the keys of those that restore a key without an item.
        undeclared: By key ID, each unrecoverable key that no item declares.
    """
    if status["stale"]:  # any other advice would rest on data that may be incomplete
        return [
            Recommendation(Remedy("Bring the vault up to date as described above, and run the status again."), None)
        ]

    steps = list(_recommend_declaring(undeclared.values(), "must be archived again", inventory))
    steps += _recommend_for_keys(survey, undeclared)
    steps += _recommend_for_volumes(status["disks"]["counts"])
    steps += _recommend_for_alarms(status)
    steps += _recommend_for_offline_cas(status)
    steps += _recommend_for_held_requests(status)
    steps += _recommend_for_certificates(certificates.actionable)
    steps += _recommend_for_refused(certificates.refused, inventory)
    steps += _recommend_declaring([key for _row, key in certificates.undeclared], _UNRENEWED, inventory)
    for row, key in certificates.undeclared:
        if row["state"] == "replaced" and key.manager.is_play:  # such a key is not due
            text = escape_controls(f"If the former key is back at {row['host']}:{row['key']}, replace it again.")
            steps.append(_run_play(text, key.manager, inventory, keyops_rotate_key_ids=row["key_id"] or "KEY_ID"))
    urgent = _format_steps(steps, inventory)

    steps = list(_recommend_for_former_quorums(status, survey, waiting))
    steps += _recommend_for_lost_keys(status)
    steps += _recommend_for_requests(status, history_requests, data_requests, requests_without_item, inventory)
    steps += _recommend_for_decisions(status)
    steps += _recommend_for_agents(status)
    steps += _recommend_for_deposits(status)
    steps += _recommend_revoking(certificates.former, inventory)
    if status["counts"]["recoverable"] and not status["drill"] and not any(row["drill"] for row in status["requests"]):
        steps.append(_Step("Test a complete recovery with the real agents.", "drill", ("keyops_host=HOST",)))

    others = [row for row in _format_steps(steps, inventory) if row not in urgent]
    return [*incidents, *urgent, *for_owners, *others]


def _format_steps(steps: Iterable[_Step], inventory: Sequence[str]) -> list[Recommendation]:
    rows: list[Recommendation] = []
    for step in dict.fromkeys(steps):  # without duplicates, in order
        command = step.command
        if step.playbook:
            command = format_command(inventory, step.playbook, *step.variables)
        rows.append(Recommendation(Remedy() + step.text, command))
    return rows


def _ask_agents(text: str) -> _Step:
    """Return a step that takes an exchange of letters with the agents."""
    return _Step(offer(text, "collect_replies"), "agents")


def recommend_declaring(keys: Iterable[ManagedKey], need: str, inventory: Sequence[str]) -> list[Recommendation]:
    """Return the steps for keys that no playbook would act on. ``need`` completes a sentence about one of them."""
    return _format_steps(_recommend_declaring(keys, need, inventory), inventory)


def _recommend_declaring(keys: Iterable[ManagedKey], need: str, inventory: Sequence[str]) -> Iterator[_Step]:
    of_plays, unknown = _group_by_play(keys)
    for group in of_plays:
        text = f"Run the play that declares {_name_keys(group)}: such a key {need}."
        yield _run_play(text, group[0].manager, inventory)
    if unknown:
        yield _Step(offer(f"Add {_name_keys(unknown)} to keyops_keys", "add_item") + f": such a key {need}.")


def _group_by_play(keys: Iterable[ManagedKey]) -> tuple[list[list[ManagedKey]], list[ManagedKey]]:
    """Return the keys of each playbook on each host, and those whose manager is unknown."""
    of_plays: dict[tuple[str, str], list[ManagedKey]] = {}
    unknown = []
    for key in keys:
        if key.manager.is_play:
            of_plays.setdefault((key.manager.host, key.manager.playbook), []).append(key)
        elif key.manager.is_unknown:
            unknown.append(key)
    return list(of_plays.values()), unknown


def _name_keys(keys: Iterable[ManagedKey]) -> str:
    names = sorted({f"{key.manager.host}:{key.location}" for key in keys})
    return escape_controls(join_first(names, _MAX_NAMED_KEYS))


def _run_play(text: str, manager: Manager, inventory: Sequence[str], **variables: str) -> _Step:
    """Return a step that runs a team's own play."""
    remedy = offer(text, "run_play", host=manager.host, **variables)
    return _Step(remedy, command=manager.format_command(inventory, **variables))


def _recommend_revoking(former: Sequence[vanished_keys.FormerCertificate], inventory: Sequence[str]) -> Iterator[_Step]:
    """Yield a step for each host whose vanished keys have valid certificates."""
    for host in sorted({certificate.host for certificate in former}):
        own = [certificate for certificate in former if certificate.host == host]
        text = f"{escape_controls(host)}: {vanished_keys.describe(own)}. {vanished_keys.REMEDY}."
        yield _Step(text, command=vanished_keys.format_revocation(own, inventory))


def _recommend_for_keys(survey: Survey, undeclared: Collection[str]) -> Iterator[_Step]:
    """Recommend actions for unrecoverable keys, and for shares that still belong to former agents.

    ``undeclared`` has the IDs of the keys that the playbook apply would skip.
    """
    reachable_agents: set[str] = set()
    lost_agents: set[str] = set()
    mentioned_agents: set[str] = set()
    for assessed in survey.keys.values():
        if assessed.is_recoverable:
            best = assessed.routes[0]
            reachable_agents.update(best.reachable)
            lost_agents.update(set(best.former) - set(best.reachable))
        elif assessed.needs_attention:
            cause = explanations.explain_obstacle(assessed, survey.roster)
            mentioned_agents.update(cause.handover_agents)
            yield _Step(cause.remedy, "agents" if cause.handover_agents else None)
            if cause.is_final and assessed.key.key_id not in undeclared:
                text = "Run apply, to archive the keys that are still on their hosts again."
                yield _Step(f"{text} If you have changed their group, run the playbook agents first.", "apply")
            if cause.is_final:
                yield _Step(
                    "Write off the keys that are lost for good, by key ID (keyops_find shows it), owner or host.",
                    "agents",
                    ("keyops_write_off=KEY_ID", "keyops_reason=REASON"),
                )

    unmentioned_agents = reachable_agents - mentioned_agents
    if unmentioned_agents:
        yield _Step(explanations.explain_handover(sorted(unmentioned_agents)), "agents")
    if lost_agents:
        names = ", ".join(sorted(lost_agents))
        yield _ask_agents(f"Have the other agents restore the shares of {names} for the successors.")


def _recommend_for_volumes(counts: Mapping[str, int]) -> Iterator[_Step]:
    credential = "Each needs passphrase or key_file in keyops_disks"
    gone = "List a volume that no longer exists as UUID=... with retired: true"
    if any(counts[state] for state in volume_states.FAILING):
        text = offer("Run apply, to enrol new disk keys for the unprotected volumes", "run", playbook="apply")
        yield _Step(text + f". {credential}. {gone}.", "apply")
    if counts[volume_states.UNTESTED]:
        text = offer("Run apply, to enrol the volumes that have no tested keyslot", "run", playbook="apply")
        yield _Step(text + f". {credential}. If a volume no longer exists, destroy its keys (decide).", "apply")
    if counts[volume_states.BANNED] or counts[volume_states.RELEASED]:
        text = offer("Run apply, to replace the disk keys that are released or compromised", "run", playbook="apply")
        yield _Step(text + f". {credential}. {gone}.", "apply")
    if counts[volume_states.NOT_CHECKED]:
        yield _Step(f"Attach the volumes that were not checked, and run the audit as root. {gone}.", "audit")


def _recommend_for_alarms(status: Status) -> Iterator[_Step]:
    """Yield advice to investigate if the status has evidence that an archived encryption key is also used to sign."""
    if status["alarms"]:
        text = (
            "Check the evidence of each alarm. If the key signs, revoke its certificates, replace it, and destroy its "
            "archive (docs/reference/vault.md#destroy-archived-keys)."
        )
        yield _Step(offer(text, "investigate"))


def _recommend_for_offline_cas(status: Status) -> Iterator[_Step]:
    for ca in status["certificates"]["cas"]:
        if ca["needed_from"] and ca["needed_from"] <= status["time"]:
            yield _Step(f"Bring the host and key of the offline CA {ca['name']} online, and run apply.", "apply")


def _recommend_for_held_requests(status: Status) -> Iterator[_Step]:
    """Yield the steps for CSRs that CAs hold or have denied. Unfinished deliveries to people have their own step."""
    of_hosts = status["certificates"]["held_requests"]
    states = {row["state"] for row in [*of_hosts, *status["delivered"]["held_requests"]]}
    if UNWANTED in states:
        yield _Step("Have the CA deny the requests of compromised keys, or revoke their certificates if issued.")
    if PENDING in states:
        yield _Step("Have the pending requests approved at the CA. Then repeat the playbook that has submitted them.")
    if DENIED in states:
        yield _Step("Repeat the playbook whose request was denied. It gives the CA's reason, and how to submit again.")


def _recommend_for_certificates(summary: CertificateSummary) -> Iterator[_Step]:
    """Recommend actions for CAs, certificates and services. What is only due is left to the scheduled rotation."""
    for ca in summary["cas"]:
        if ca["state"] in ("due", "expired"):
            renew = offer(f"Renew the certificate of the CA {ca['name']}", "renew_ca")
            yield _Step(renew + ", and then run apply.", "apply")
        if ca["mount"] and ca["crl_state"] == "expired":
            commands = f"bao write {ca['mount']}/config/crl auto_rebuild=true; bao read {ca['mount']}/crl/rotate"
            yield _Step(f"Have an administrator renew the engine's CRL ({commands}), and check again.", "status")

    aims = []
    if summary["overdue"] or summary["unusable"]:
        aims.append("replace the certificates that are overdue or unusable")
    if any(ca["crl_state"] in certificate_states.OVERDUE for ca in summary["cas"] if not ca["mount"]):
        aims.append("renew the CRL")
    if summary["outdated_crls"]:
        aims.append("give the members the current CRLs")
    if summary["rolled_back"]:
        aims.append("repeat the changes that were rolled back")
    if summary["unverified"]:
        aims.append("notify and verify the services")
    if aims:
        text = f"Run apply, to {', and to '.join(aims)}. It names any obstacle, and should run daily."
        yield _Step(offer(text, "run", playbook="apply"), "apply")
    for row in summary["unusable"]:
        if row["state"] == "replaced":  # such a key is not due, because the rollback may be deliberate
            text = f"If the former key is back at {row['host']}:{row['key']}, replace it again."
            yield _Step(text, "apply", (format_variable("keyops_rotate_key_ids", row["key_id"] or "KEY_ID"),))
    if summary["former_ca"]:
        text = "Have clients trust the CA's present root. Then run apply, which prints how to replace each certificate"
        yield _Step(f"{text} from the former CA.", "apply")

    counts = summary["counts"]
    held = {(row["host"], row["subject"]) for row in summary["held_requests"]}
    unrequested = [row for row in summary["uncertified"] if (row["host"], row["key"]) not in held]
    if unrequested or counts["uncertified"] > len(held):
        text = "Have a CA sign the CSR of each key that has no certificate, and install the certificate on the host"
        yield _Step(f"{text}. " + offer("Then run apply", "run", playbook="apply") + ".", "apply")
    if counts["unknown"] > counts["uncertified"] + counts["requested"]:
        record = offer("Run apply for the keys whose certificates are unknown", "run", playbook="apply")
        yield _Step(record + ". Without an issuer, install the certificate first.", "apply")


def _recommend_for_refused(keys: Sequence[ManagedKey], inventory: Sequence[str]) -> Iterator[_Step]:
    """Recommend the run that names why the next certificate of these keys is refused."""
    declared = [key for key in keys if key.manager.is_item]
    if declared:
        text = f"The last run has refused the new certificate of {_name_keys(declared)}. "
        repeat = offer("Run apply again, and follow the remedy that it prints.", "run", playbook="apply")
        yield _Step(text + repeat, "apply")
    yield from _recommend_declaring(keys, "has a new certificate that was refused", inventory)


def _recommend_for_former_quorums(status: Status, survey: Survey, waiting: Collection[str]) -> Iterator[_Step]:
    """Yield advice to destroy the secret shares of former recovery agents who together could still recover a key.

    A command is included only if that is possible now. ``waiting`` has the IDs of the keys whose old shares will be
    destroyed after a waiting period.
    """
    for row in status["retirements"]:
        if row["not_before"]:
            names = ", ".join(row["former_agents"])
            text = f"After {row['not_before']}, run the playbook agents to retire {names}"
            yield _Step(offer(text, "wait", until=row["not_before"]) + ". Keep them in lost until then.")
        else:
            yield _Step("Retire the former agents.", "agents")

    for key_id, assessed in survey.keys.items():
        if not assessed.former_quorum or not assessed.is_recoverable or key_id in waiting:
            continue
        groups = {route.group.name for route in assessed.routes if len(route.former) >= route.group.threshold}
        if groups & survey.roster.group_names:
            yield _Step("Retire the former agents.", "agents")


def _recommend_for_lost_keys(status: Status) -> Iterator[_Step]:
    """Recommend a new recovery request for the lost keys whose hosts no longer have an open one."""
    requesting_hosts = {row["host"] for row in status["requests"]}
    if any(row["host"] not in requesting_hosts for row in status["certificates"]["requested"]):
        text = "Request the lost keys again. If they are back on their hosts, run apply instead."
        yield _Step(text, "request", ("keyops_host=HOST", "keyops_reason=REASON"))


def _recommend_for_requests(
    status: Status,
    history_requests: Collection[str],
    data_requests: Collection[str],
    without_item: Mapping[str, Sequence[ManagedKey]],
    inventory: Sequence[str],
) -> Iterator[_Step]:
    """Recommend the next action for each open recovery request that can still be completed.

    The playbook that completes a request reads its replies, so ``agents`` is needed only to write missing letters.
    """
    has_letters = any(row["step"] == "approve" for row in status["letters"])
    for row in status["requests"]:
        if not row["possible"]:
            continue

        if row["id"] in history_requests:
            if row["needed"]:
                yield _Step(_format_review_instruction(row, "request"))
            continue

        request_variable = format_variable("keyops_request_id", row["id"])
        host_variable = format_variable("keyops_host", row["host"])
        lead = "Complete"
        if row["needed"]:
            review = _format_review_instruction(row, "request")
            if not has_letters:
                yield _Step(review, "agents")
                continue
            lead = f"{review} When they have replied, complete"

        if row["drill"]:
            yield _Step(f"{lead} the drill.", "drill", (host_variable,))
        elif row["id"] in data_requests:
            text = (
                f"{lead} request {row['id'][:8]}: repeat recover_data with the same variables, which writes no key to "
                "disk. Only if the playbook request has created it, run recover instead."
            )
            yield _Step(text, "recover_data", (host_variable, "@CASE_FILE"))
        elif row["id"] in without_item:
            lead = f"{lead} request {row['id'][:8]}"
            recover = _Step(f"{lead}.", "recover", (host_variable, request_variable))
            yield from _recommend_recovering(without_item[row["id"]], lead, recover, inventory)
        else:
            text = f"{lead} request {row['id'][:8]} (for data, run recover_data again)."
            yield _Step(text, "recover", (host_variable, request_variable))


def _recommend_recovering(
    keys: Sequence[ManagedKey], lead: str, recover: _Step, inventory: Sequence[str]
) -> Iterator[_Step]:
    """Yield a step for each manager of a request's keys. ``recover`` is the step for the inventory's items."""
    of_plays, unknown = _group_by_play(keys)
    for group in of_plays:
        yield _run_play(f"{lead} for {_name_keys(group)}.", group[0].manager, inventory, **_RECOVER)
    if unknown:
        text = f"First add {_name_keys(unknown)} to keyops_keys, or name the destination with keyops_recover_keys."
        yield recover._replace(text=f"{lead}. {text}")
    elif any(key.manager.is_item for key in keys):
        yield recover


def _recommend_for_decisions(status: Status) -> Iterator[_Step]:
    """Recommend the next action for each open decision of the recovery agents that can still be carried out."""
    for row in status["decisions"]:
        if not row["possible"]:
            continue

        if row["needed"]:
            yield _Step(_format_review_instruction(row, "decision"), "agents")
        elif row["purpose"] == "retire":
            yield _Step("Retire the former agents.", "agents")
        else:
            variables = (
                format_variable("keyops_purpose", row["purpose"]),
                format_variable("keyops_decision_id", row["id"]),
            )
            yield _Step(f"Carry out decision {row['id'][:8]}.", "decide", variables)


def _format_review_instruction(row: OpenRow, kind: str) -> str:
    """Return a sentence that tells the operator which recovery agents must still review a request or a decision.

    ``row`` is its entry in the status report, and ``kind`` is "request" (to recover keys) or "decision" (a proposal,
    such as to destroy keys). The sentence says that the agents must get a verification code from the requester, because
    anyone with write access to the vault can store a request.
    """
    agents = f"{row['needed']} of {', '.join(row['awaited'])}"
    return f"Have {agents} review {kind} {row['id'][:8]}, with the code that the requester gives them."


def _recommend_for_agents(status: Status) -> Iterator[_Step]:
    """Recommend actions about recovery agents: replace lost ones, and renew certificates that expire soon.

    Also recommend collecting overdue proofs that their keys work, and their replies to open tasks.
    """
    agents = status["agents"]
    renewal_limit = times.format_time(times.parse(status["time"]) + _RENEWAL_PERIOD)

    lost = [row["name"] for row in agents if row["state"] in ("lost", "failed")]
    if status["counts"]["recoverable"] and lost:
        text = (
            f"Unless their keys can be restored, replace {', '.join(lost)} in the inventory (docs/reference/agents.md)."
        )
        yield _Step(offer(text, "replace_agent"), "agents")

    unproven = [row["name"] for row in agents if row["state"] == "unproven" and row["key_count"]]
    if unproven:
        yield _ask_agents(f"Have {', '.join(unproven)} prove that their keys work.")

    expiring = [row["name"] for row in agents if row["expires"] <= renewal_limit and row["state"] != "lost"]
    if expiring:
        text = f"Have {', '.join(expiring)} run keyops-agent renew, and send you the new agent.yml."
        yield _Step(offer(text, "renew_agent"))

    if any(not row["optional"] and row["step"] != "approve" for row in status["letters"]):
        yield _ask_agents("Collect the agents' replies.")


def _recommend_for_deposits(status: Status) -> Iterator[_Step]:
    """Recommend actions for the copies of the archive at escrow agencies: collect receipts, or replace stale copies."""
    for row in status["deposits"]:
        if row["awaiting_receipt"]:
            text = f"Have {row['group']} verify the new deposit, and store their receipt."
            yield _Step(
                offer(text, "store_receipt", group=row["group"]),
                "deposit",
                ("keyops_deposit_receipt=FILE", "keyops_deposit_receipt_certificate=FILE"),
            )
        elif explanations.explain_deposit(row["counts"]):
            group_variable = format_variable("keyops_deposit_group", row["group"])
            text = f"Complete any handover in {row['group']}, then write a new deposit."
            yield _Step(
                offer(text, "write_deposit", group=row["group"]),
                "deposit",
                (group_variable, "keyops_deposit_file=FILE", "keyops_deposit_key=FILE"),
            )
