# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the open obligations of incidents (_state/ledger/unfinished_incidents.py), for the status and the audit."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.hsm_keys import ReadSharedKeys
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import unfinished_incidents
from ..._state.ledger.commands import format_command, format_variable, format_variables, is_plain
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.vault.contract import Vault
from .recommendation import Recommendation

_MAX_NAMED_STEPS = 3
_BY_HAND = "If no issuer of the inventory can, have the CA revoke it, and add -e keyops_revoked_by_hand=SERIAL"
_REVOKE_ALL = f"Revoke each certificate. {_BY_HAND}"
_OF_STOLEN_KEYS = (Kind.REPLACE_STOLEN_KEY, Kind.LOCATE_STOLEN_KEY, Kind.CONFIRM_REPLACEMENT, Kind.REVOKE_STOLEN_KEY)

#: For each kind that the vault shows, the problem and its remedy, most urgent first.
_TEXTS = {
    Kind.REPLACE_STOLEN_KEY: (
        "{host} still uses the stolen key {key_id:.16}",
        "Replace it. If the key is no longer there, give it an item with state: absent, and run apply. "
        "If its file has other keys, leave the item as it is, and only run apply",
    ),
    Kind.LOCATE_STOLEN_KEY: (
        "{host}, which the inventory lacks, has the stolen key {key_id:.16}",
        "Repeat compromise with the whole inventory. If that host no longer exists, retire it",
    ),
    Kind.CONFIRM_REPLACEMENT: (
        "a service on {host} may still use the stolen key {key_id:.16}, whose replacement is not confirmed",
        "Repeat compromise, which names the service's problem and its remedy",
    ),
    Kind.REVOKE_STOLEN_KEY: (
        "a certificate of the stolen key {key_id:.16} is not revoked: {certificate}",
        f"Revoke it. {_BY_HAND}",
    ),
    Kind.UPDATE_CRL_FILE: (
        "the crl_file of {host}:{location} still accepts a revoked certificate of the key {key_id:.16}",
        "Run apply, or your own play if that declares the file. If its item was deleted, restore it first, or give "
        "the key an item with state: absent if its service is gone",
    ),
    Kind.DENY_REQUEST: (
        "a CA still holds request {request} for the stolen or retired key {key_id:.16}",
        "Have the CA deny it, or revoke its certificate, and add -e keyops_revoked_by_hand=request:REFERENCE",
    ),
    Kind.REPLACE_AGENT: (
        "a key of the recovery agent {person} is stolen",
        "Report the agent as lost, and replace them (docs/reference/agents.md)",
    ),
    Kind.REBUILD_HOST: (
        "{host} is compromised",
        "Finish the response. Then retire the host, or rebuild it and add -e keyops_rebuilt=true",
    ),
    Kind.REVOKE_RETIRED_KEY: (
        "a certificate of the retired host {host} is not revoked: {certificate}",
        f"Revoke it. {_BY_HAND}",
    ),
    Kind.FINISH_RETIREMENT: ("the retirement of {host} has not removed its keys", "Repeat it"),
    Kind.FINISH_DEPARTURE: ("{person} has left", "Finish revoking the certificates of {person}"),
}


@dataclass(frozen=True)
class _Run:
    """The run that continues an incident. ``subject`` is the name of the variable that takes ``value``."""

    playbook: str
    subject: str = ""
    value: str = ""
    options: Mapping[str, str] = field(default_factory=dict)

    @property
    def takes_several(self) -> bool:
        """Whether one run can continue several incidents, whose values are separated by commas."""
        return self.subject in ("keyops_compromised_keys", "keyops_host") and is_plain(self.value)


def find(
    vault: Vault, survey: Survey, hosts: Collection[str], read_shared_keys: ReadSharedKeys = lambda _host: ()
) -> list[Obligation]:
    """Return the open steps of all incidents. ``hosts`` are those of the inventory."""
    return unfinished_incidents.find(
        vault, survey.archives, hosts, name_agents(survey), lambda host: list_identities(read_shared_keys, host)
    )


def name_agents(survey: Survey) -> dict[str, str]:
    """Return, by the ID of each of their keys, the names of the recovery agents who are not reported as lost."""
    agents = {}
    for agent in survey.roster.agents:
        if not agent.is_lost:
            agents[agent.agent_id] = agent.name
            agents[agent.signer_id] = agent.name
    return agents


def list_identities(read_shared_keys: ReadSharedKeys, host: str) -> list[str]:
    """Return the identities of the keys that a host declares on a shared HSM."""
    return [key.identity for key in read_shared_keys(host)]


def describe(step: Obligation) -> str:
    """Return what is wrong while a step is open."""
    problem, _remedy = _TEXTS[step.kind]
    return _fill(problem, step)


def recommend(steps: Iterable[Obligation], hosts: Collection[str], inventory: Sequence[str]) -> list[Recommendation]:
    """Return the status's next steps, most urgent first. Steps that one run can finish share a row."""
    order = list(_TEXTS)
    groups: dict[tuple[object, ...], list[Obligation]] = {}
    for step in sorted(steps, key=lambda step: order.index(step.kind)):
        run = _choose_run(step, hosts)
        value = "" if run.takes_several else run.value
        groups.setdefault((step.kind, run.playbook, value, *run.options), []).append(step)

    rows = []
    for group in groups.values():
        problems = join_first([describe(step) for step in group], _MAX_NAMED_STEPS, "; ")
        remedy, command = advise(group, hosts, inventory)
        rows.append(Recommendation(f"Unfinished: {problems}. " + remedy + ".", command))
    return rows


def advise(steps: Sequence[Obligation], hosts: Collection[str], inventory: Sequence[str]) -> tuple[Remedy, str]:
    """Return the remedy and the command for steps of one kind that a single run can finish."""
    first = steps[0]
    _problem, pattern = _TEXTS[first.kind]
    if first.is_from_list and len(steps) > 1:
        pattern = _REVOKE_ALL
    text = _fill(pattern, first)
    run = _choose_run(first, hosts)
    if first.kind is Kind.REPLACE_AGENT:
        return offer(text, "replace_agent", agent=first.person), format_command(inventory, run.playbook)
    if first.kind is Kind.UPDATE_CRL_FILE:
        return offer(text, "run", playbook="apply"), format_command(inventory, run.playbook)
    if first.is_from_list:
        return offer(text, "run", playbook=run.playbook), format_command(inventory, run.playbook)

    value = ",".join(dict.fromkeys(_choose_run(step, hosts).value for step in steps))
    options = {**run.options, "keyops_reason": "REASON"}
    remedy = offer(text, "run", playbook=run.playbook, **{run.subject: value}, **options)
    variables = [format_variable(name, text) for name, text in options.items()]
    return remedy, format_command(inventory, run.playbook, _format_subject(run, value), *variables)


def _choose_run(step: Obligation, hosts: Collection[str]) -> _Run:
    """Return the run that finishes a step."""
    if step.is_from_list:
        return _Run("people")
    if step.kind in _OF_STOLEN_KEYS or (step.kind is Kind.DENY_REQUEST and not step.host):
        return _Run("compromise", "keyops_compromised_keys", step.key_id)
    if step.kind is Kind.REPLACE_AGENT:
        return _Run("agents")
    if step.kind is Kind.UPDATE_CRL_FILE:
        return _Run("apply")
    if step.kind is Kind.REBUILD_HOST:
        return _Run("compromise", "keyops_compromised_host", step.host)
    if step.kind is Kind.FINISH_DEPARTURE:
        return _Run("compromise", "keyops_departed_owner", step.person)
    can_be_searched = step.host in hosts and step.is_host_trusted
    return _Run("retire_host", "keyops_host", step.host, {} if can_be_searched else {"keyops_host_is_gone": "true"})


def _format_subject(run: _Run, value: str) -> str:
    """Return the variable that names the incident, as ``-e`` takes it."""
    # Any archiver can store a name. Ansible would evaluate a template, and retire_host would split an unknown name.
    if "{" in value or ("," in run.value and "keyops_host_is_gone" in run.options):
        placeholder = run.subject.rpartition("_")[2].upper()
        return format_variable(run.subject, placeholder)
    if run.subject != "keyops_departed_owner" and is_plain(run.value):
        return format_variable(run.subject, value.split(","))
    return format_variables({run.subject: value})


def _fill(pattern: str, step: Obligation) -> str:
    certificate = step.certificate.summary if step.certificate else ""
    text = pattern.format(
        host=step.host,
        location=step.location,
        key_id=step.key_id,
        person=step.person,
        certificate=certificate,
        request=step.request,
    )
    return escape_controls(text)
