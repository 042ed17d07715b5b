# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of revoked_certificates: every certificate gets a result, even if the CA cannot be used."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from ...module_utils._base import messages, option_specs, remedies
from ...module_utils._base.errors import FileMissing, FormatError, HostError, KeyopsError, OptionError
from ...module_utils._base.formats import canonical
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._pki.ca import ca_copy, ca_settings
from ...module_utils._protocol import revoked_certificates as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.issuer_types import RevocationRow
from ...module_utils._protocol.revocation_notes import Notes
from ...module_utils._tasks.revoked_certificates import build_failed_row, read_certificates
from .._ansible import controller_paths, validation
from .._ansible.ca_inventory import CaInventory, InventoryCa
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, HostReply
from .._ansible.play_access import PlayAccess
from .._certificates import (
    absent_cas,
    ca_lineages,
    expiring_cas,
    issuer_settings,
    lost_records,
    present_cas,
    reported_chains,
    revocation_notes,
)
from .._certificates.published_crls import publishing
from .._certificates.published_crls.publications import Publication
from .._lifecycle.trust import ca_reports, delivered_crls
from .._state.ledger import ca_notes, certificate_standing, known_cas, standing
from .._state.ledger.entries import reported_revocations
from .._state.ledger.entries.ca_copies import CaCopy
from .._state.vault.contract import Vault

_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task, lists_revoked: bool = False, publishes_crl: bool = False) -> TaskResult:
    """Revoke certificates on the CA's host. Raise HostFailed, with ``results``, if any revocation failed.

    With ``lists_revoked``, the rest of the run learns all that the CA has revoked. With ``publishes_crl``, its
    issuer has a ``crl_url``, so the loss of its records is a problem, and the result has ``full_copy``.
    """

    def call(notes: Notes | None) -> HostReply[str, RevocationRow]:
        if notes and lists_revoked:
            notes = {**notes, "lists_revoked": True}
        return task.call(protocol.REVOKE_AND_COPY if publishes_crl else protocol.REVOKE, notes)

    certificates = read_certificates(task.params["certificates"])
    digest = revocation_notes.compute_digest(task.vault)
    try:
        reply = revocation_notes.call_ca(call, task.vault, task.check_mode, digest)
    except HostFailed as error:
        if not certificates and _awaits_renewal(task, error.result):
            name = f"{task.params['certificate']} on {task.host}"
            cause = f"The CA {name} would be renewed first, so check mode cannot examine its CRL: {error}"
            messages.report(Message("crl-not-predicted", cause, place=task.params["certificate"]))
            return {"changed": True, "results": []}
        is_routine = not certificates and not task.params.get("create_crl", True)
        if is_routine and error.result.get("error_class") in absent_cas.ERRORS:
            return _handle_absence(task, {**error.result, "results": []})
        failure = absent_cas.explain_failure(error.result, task.params)
        rows = [build_failed_row(certificate, HostFailed(failure)) for certificate in certificates]
        raise HostFailed({**failure, "results": rows}) from error

    result = dict(reply.raw)
    result.pop("renewed_crls", None)
    _announce_for_address_book(task, result)
    reported_copy = result.pop("ca_copy", None)
    with contextlib.suppress(FormatError):  # not every reply has a copy, and keep_copy warns of a malformed one
        present_cas.announce(task.host, absent_cas.parse_copy(task.host, task.params, reported_copy))
    requested = {canonical.hash_bytes(certificate) for certificate in certificates}
    answered = [row for row in reply.results if row["digest"] in requested]
    if certificate_standing.confirms_withheld(task.vault, answered):
        result["changed"] = True
    if not task.check_mode:
        absent_cas.keep_copy(task.vault, task.host, task.params, reported_copy)
        reported_revocations.record_answer(task.vault, answered, certificates, result.get("serials", ()))
        revoked = reported_revocations.list_digests(answered)
        ca_notes.record_reported(task.vault, certificates, revoked, task.params["reason"])

    for row in reply.results:
        if row["state"] == "failed":
            _add_remedy(row, reply.relay, task)

    missing_records = result.pop("missing_records", None)
    if publishes_crl and missing_records:
        ca_id = absent_cas.parse_copy(task.host, task.params, reported_copy).id
        lost_records.report_if_lost(task.vault, ca_id, task.params["certificate"], str(missing_records))
    revocation_notes.record_reply(task.vault, result, task.check_mode, is_crl_ordered=not task.params["certificates"])
    _announce_lineage(task, result.pop("ca_lineage", None), result.pop("ca_subject", None))

    problems = [row["problem"] or "" for row in reply.results if row["state"] == "failed"]
    if problems:
        distinct_problems = dict.fromkeys(problems)
        message = f"not all certificates are revoked: {'; '.join(distinct_problems)}"
        steps = remedies.list_steps(map(remedies.read, reply.results))
        raise HostFailed({**result, **Failure(message, reply.relay, remedies=steps).build_result()})

    if task.params.get("offline") and not certificates:
        copy = known_cas.drop_banned(task.vault, absent_cas.parse_copy(task.host, task.params, reported_copy))
        task.show(absent_cas.describe_need(copy, task.inventory).format())
    return result


def renew_for_issuers(task: _Task, lists_revoked: bool, publishes_crl: bool) -> TaskResult:
    """Call ``run`` for a role, which may yet renew the CA itself."""
    with expiring_cas.reporting():
        return run(task, lists_revoked, publishes_crl)


def _announce_for_address_book(task: _Task, result: TaskResult) -> None:
    """Take the CA's revoked keys and its chain from a result, and note them for the rest of the run."""
    present_cas.announce_revoked_keys(task.host, task.params["certificate"], result.pop("revoked_keys", None))
    reported_chains.add(ca_lineages.name_ca(task.host, task.params["certificate"]), str(result.pop("ca_chain", "")))


def _announce_lineage(task: _Task, lineage: object, reported_subject: object) -> None:
    """Tell the rest of the run the CA's key identifiers and subject, if its host has reported them."""
    if isinstance(lineage, list) and isinstance(reported_subject, dict):
        subject = ca_lineages.Subject(str(reported_subject.get("name_id")), bool(reported_subject.get("is_root")))
        ca_lineages.announce(ca_lineages.name_ca(task.host, task.params["certificate"]), map(str, lineage), subject)


def _add_remedy(row: RevocationRow, error_class: str, task: _Task) -> None:
    """Add the remedy to the row of a failed revocation, if the CA is absent."""
    failure = Failure(row["problem"] or "", error_class, remedies=row.get("remedies", ()))
    explained = absent_cas.add_remedy(failure, task.params)
    row["problem"] = explained.message
    if explained.remedies:
        row["remedies"] = list(explained.remedies)


def _awaits_renewal(task: _Task, failure: TaskResult) -> bool:
    """Return whether a failure is that of an expired or uncertified CA which a real run would have renewed."""
    if not task.check_mode or failure.get("error_class") not in (OptionError.__name__, FileMissing.__name__):
        return False
    return ca_lineages.has_overdue_renewal(ca_lineages.name_ca(task.host, task.params["certificate"]))


def _update_online_copy(task: _Task) -> None:
    """Store the dates of a new CRL in the vault's copy of an online CA, if there is one."""
    copy = absent_cas.read_copy(task.vault, task.host, task.params["key"])
    if copy is None or copy.is_offline:
        return
    reported = _fetch_copy(task)
    absent_cas.keep_copy(task.vault, task.host, task.params, reported)


def _handle_absence(task: _Task, failure: TaskResult) -> TaskResult:
    """Return the result of a routine renewal whose CA is absent, or raise HostFailed if it cannot wait."""
    params = task.params
    name = f"{params['certificate']} on {task.host}"
    unchanged = {"changed": False, "results": []}
    copy = absent_cas.read_copy(task.vault, task.host, params["key"])
    if not params.get("offline"):
        if failure["error_class"] != HostError.__name__ or copy is None or absent_cas.is_due(copy):
            raise HostFailed(absent_cas.explain_failure(failure, params))
        cause = f"The CA {name} was not reached, and is needed from {absent_cas.find_due_time(copy)}"
        messages.report(Message("ca-not-reached", cause, Remedy(absent_cas.OPTION_HINT), place=params["certificate"]))
        return unchanged

    if failure["error_class"] in absent_cas.KEY_ERRORS:
        reported = _fetch_copy(task)
        copy = known_cas.drop_banned(task.vault, absent_cas.parse_copy(task.host, params, reported))
        if not task.check_mode:
            absent_cas.keep_copy(task.vault, task.host, params, reported)
    if copy and absent_cas.has_expired(copy):
        need = absent_cas.describe_need(copy, task.inventory)
        message = f"{failure['msg'].rstrip()}. {need.format()}"
        steps = remedies.list_steps([remedies.read(failure), need.remedy])
        raise HostFailed({**failure, "msg": message, "remedies": steps})

    if copy and absent_cas.is_due(copy):
        messages.report(absent_cas.describe_need(copy, task.inventory))
    elif copy and copy.is_offline:
        task.show(absent_cas.describe_need(copy, task.inventory).format())
    else:
        cause = f"The offline CA {name} is needed now: keyops_vault has no copy of its CRL"
        ceremony = absent_cas.offer_ceremony(task.inventory)
        messages.report(Message("offline-ca-needed", cause, ceremony, place=params["certificate"]))
    return unchanged


def report_to_members(play: PlayAccess, ca: InventoryCa, renews: bool, task: _Task) -> TaskResult:
    """Return a CA's certificates and CRLs for its members. With ``renews``, first sign the CRLs that are due."""

    def renew() -> TaskResult:
        send = partial(task.send, **_read_secrets(play, ca))
        result = run(replace(task, send=send, show=lambda _line: None))
        if not task.check_mode and result.get("changed"):
            _update_online_copy(task)
        return result

    read = partial(_read_copy, task)
    visit = ca_reports.Visit(ca, task.vault, task.check_mode, read, renew if renews else None, task.inventory)
    return ca_reports.gather(visit)


def renew_if_needed(play: PlayAccess, ca: InventoryCa, needed: Collection[str], task: _Task) -> TaskResult:
    """Sign a CA's due CRLs if it has a key with a ``needed`` identifier. The result has all its ``ca_ids``."""
    try:
        ca_ids = ca_reports.list_identifiers(_read_copy(task))
    except KeyopsError as error:
        ca_ids = delivered_crls.list_known_ids(task.vault, ca)
        if ca_ids.isdisjoint(needed):
            return {"changed": False, "ca_ids": [], "absence": f"{ca.describe()} was not read: {error}"}
    if ca_ids.isdisjoint(needed):
        return {"changed": False, "ca_ids": []}
    send = partial(task.send, **_read_secrets(play, ca))
    return {**run(replace(task, send=send)), "ca_ids": sorted(ca_ids)}


def _read_copy(task: _Task) -> CaCopy:
    reported = _fetch_copy(task, offline=True)  # the copy of an online CA would have only its dates
    return absent_cas.parse_copy(task.host, task.params, reported)


def _fetch_copy(task: _Task, **option_overrides: Any) -> object:
    with messages.hold():  # the step that signs reports on the CA's files
        return task.call(protocol.COPY, None, **option_overrides).raw.get("ca_copy")


def read_crls(publication: Publication, known: Mapping[str, object] | None, task: _Task) -> TaskResult:
    """Return the CRLs that a CA's URL must serve. For an offline CA that is absent, they are the vault's copies.

    Args:
        known: The copy that the CA has reported earlier in this run; empty if it was absent; None if it must be asked.
    """
    reported = _fetch_copy_to_publish(publication, task) if known is None else known
    if reported:
        crls = publishing.describe_reported(publication, absent_cas.parse_copy(task.host, task.params, reported))
    else:
        crls = publishing.describe_stored(publication, absent_cas.read_copy(task.vault, task.host, task.params["key"]))
    return {"changed": False, **crls}


def _fetch_copy_to_publish(publication: Publication, task: _Task) -> object:
    """Return a CA's copy with its CRLs, or None if it is offline and absent, or does not exist yet."""
    publishing.require_trusted(task.vault, publication.ca_host)
    try:
        if publication.ca_host:
            return _fetch_copy(task, offline=True)
        with messages.hold():  # the step that signs reports on the CA's files
            params = issuer_settings.read_ca_options({**publication.ca, "offline": True}, task.playbook_dir)
            return ca_copy.build(params, ca_settings.load_ca(params))
    except KeyopsError as error:
        expected_errors = absent_cas.ERRORS if publication.is_offline else (FileMissing.__name__,)
        if Failure.of_error(error).error_class in expected_errors:
            return None
        raise


def write_crls(publication: Publication, crls: publishing.CaCrls, task: _Task) -> TaskResult:
    """Write a CA's CRLs to its ``crl_directory``, which is on the task's host."""
    written = publishing.write(
        publication, crls, task.vault, lambda request: task.call(protocol.PUBLISH, request).results
    )
    return {"changed": bool(written["changed_urls"]), **written}


def check_crls(
    publication: Publication, crls: publishing.CaCrls, written: publishing.Written, task: _Task
) -> TaskResult:
    """Check what a CA's URLs serve. No host is called."""
    return {"changed": False, **publishing.check(publication, crls, written, task.vault, task.check_mode)}


def revoke_at_declared_ca(play: PlayAccess, ca: InventoryCa, task: _Task) -> TaskResult:
    """Revoke at any CA of the inventory. No issuer may name its records, so a missing CRL is not started anew."""
    if task.vault and ca.host:
        standing.require_in_service(task.vault, ca.host)
    copy = _read_copy(task)
    if not copy.next_update:
        ca_reports.require_first_crl(copy, task.vault)
    return run(replace(task, send=partial(task.send, **_read_secrets(play, ca))))


def _read_secrets(play: PlayAccess, ca: InventoryCa) -> dict[str, Any]:
    """Return the validated options that open a CA's key, which may be in another host's variables."""
    secrets = CaInventory(play.templar, play.variables, is_local=False).read_secrets(ca)
    params, _warnings = validation.read({name: option_specs.CA[name] for name in secrets}, secrets)
    if not ca.host:
        params["key"] = controller_paths.resolve(params["key"])
    return params
