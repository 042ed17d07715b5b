# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates with a CA whose key file is on the controller, and keep its CRL current."""

from __future__ import annotations

import resource
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.fs import safe_directories
from ....module_utils._base.host_task import FlowResult, HostTask
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.ca import ca_settings, crl_dates, former_keys, shared_revocations
from ....module_utils._pki.ca.authority import CertificateAuthority
from ....module_utils._pki.ca.ca_records import Records
from ....module_utils._protocol import revoked_certificates as revocation_protocol
from ....module_utils._protocol.common import TaskResult
from ....module_utils._protocol.issuer_types import RevocationRow
from ....module_utils._protocol.signed_certificates import Options
from ..._ansible import run_notes
from ..._ansible.failures import Failure
from ..._state.vault.contract import Vault
from .. import issuer_settings, lost_records, revocation_notes
from . import authority_checks
from .issuer import CrlContext


def revoke(params: Options, certificates: Sequence[str], reason: str, context: CrlContext) -> TaskResult:
    """Revoke those of the PEM certificates that the CA has issued, and return a module result with a row for each.

    Raises:
        KeyopsError: The CA's certificate cannot be used.
    """
    outcome = _run_revocation(params, certificates, reason, context)
    result = {"changed": outcome.changed, "results": outcome.results, **outcome.extra}
    problems = [row["problem"] or "" for row in outcome.results if row["state"] == "failed"]
    if not problems:
        return result
    message = f"not all certificates are revoked: {'; '.join(dict.fromkeys(problems))}"
    steps = remedies.list_steps(map(remedies.read, outcome.results))
    return {**result, **Failure(message, outcome.relay or "", remedies=steps).build_result()}


def renew(settings: Mapping[str, Any], context: CrlContext) -> list[str]:
    """Sign the due CRLs of the CA's current and former keys, and return their paths.

    Of several concurrent callers, one signs. A CA without a directory of records gets no empty CRL, which would make
    revoked certificates valid again if the records are lost or elsewhere. New notes in the vault are compared with the
    records even if the CRL is fresh.

    Raises:
        KeyopsError: A due CRL cannot be signed, the records lack a noted revocation, or the CRL at ``crl_url`` cannot
            be checked.
    """
    try:
        params = issuer_settings.read_ca_options(settings, context.playbook_dir)
        ca = ca_settings.load_ca(params)
    except KeyopsError as error:
        if not settings.get("crl_url"):
            return []  # nothing is known to depend on a CRL, and the issuer's ``inspect`` reports the error
        remedy = error.remedy or Remedy("Correct issuer.authority")
        raise type(error)(f"the CRL of a CA cannot be renewed: {error.cause}", remedy) from error

    try:
        if not _needs_attention(params, ca, context) and not _has_former_key_to_attend(params, ca):
            return []
        has_records = Records(params["records"], params["certificate"], ca.key_id).exists()
        create_crl = has_records and bool(params["crl_url"])
        outcome = _run_revocation(params, [], "cessationOfOperation", context, create_crl)
    except KeyopsError as error:
        raise authority_checks.explain_error(error, params, "cannot renew its CRL") from error
    # Another process may have signed it while this one waited for the lock.
    if not outcome.changed:
        return []
    return cast("list[str]", outcome.extra.get("renewed_crls") or [outcome.extra["crl"]])


def predict_first_crl(params: Options, ca: CertificateAuthority, records: Records, vault: Vault | None) -> None:
    """Report why an issuance would withhold the CA's first CRL, from the same plan that the issuance makes."""
    if not ca.may_sign_crls or crl_dates.describe(ca, records)["next_update"]:
        return
    # Not at the top: a run with nothing to sign does not need it.
    from ....module_utils._pki.ca.crl_update import CrlUpdate

    update = CrlUpdate(ca, records, params, [former.ca for former in former_keys.find(params, ca)])
    update.plan(revocation_notes.read_notes(vault), check_mode=True)
    messages.report(*update.doubts, *filter(None, [update.refusal]))


def _has_former_key_to_attend(params: Options, ca: CertificateAuthority) -> bool:
    """Return whether a former CA key must sign a CRL or can be removed, or a key lacks another's revocation."""
    formers = former_keys.find(params, ca)
    keys = [ca, *(former.ca for former in formers)]
    signers = [ca, *(former.ca for former in formers if not former.has_expired and not former.is_file_missing)]
    try:
        for former in formers:
            if former.has_due_crl(params) if former.is_needed() else not former.is_file_missing:
                return True
        return any(shared_revocations.is_behind(params, signer, keys) for signer in signers)
    except KeyopsError:  # the attempt reports it
        return True


def _needs_attention(params: Options, ca: CertificateAuthority, context: CrlContext) -> bool:
    """Return whether a CRL is due or the vault has new notes. Report missing records if the CA publishes a CRL."""
    ca_settings.check_crl_days(params["crl_days"])
    if not ca.may_sign_crls:
        return False
    records = Records(params["records"], params["certificate"], ca.key_id)
    if params["crl_url"] and not records.exists():
        _report_missing_records(params, ca, records, context)
    if _has_new_notes(records, context):
        return True
    if not records.exists() or crl_dates.read_fresh_next_update(ca, records, params["crl_days"]):
        return False
    return bool(params["crl_url"]) or records.is_in_use()


def _report_missing_records(params: Options, ca: CertificateAuthority, records: Records, context: CrlContext) -> None:
    """Report a problem if the vault shows that the CA has had a CRL. Otherwise the CA may be new."""
    ca_id = crl_dates.describe_without_crl(ca)["id"]
    if not lost_records.report_if_lost(context.vault, ca_id, params["certificate"], records.path):
        cause = f"A CA has no records in {records.path}, so its CRL is not renewed"
        messages.report(messages.Message("no-ca-records", cause, place=params["certificate"]))


def _has_new_notes(records: Records, context: CrlContext) -> bool:
    """Return whether the vault's notes have yet to be compared with the records.

    The notes are not listed again if another host of the play has found them compared. A CRL that is signed is always
    checked against the current ones.
    """
    topic = f"revocations {context.scope}"
    if context.scope and not all(map(records.has_new_notes, run_notes.read(topic))):
        return False
    digest = revocation_notes.compute_digest(context.vault)
    if context.scope and digest:
        run_notes.add(topic, digest)
    return records.has_new_notes(digest)


def _run_revocation(
    params: Options, certificates: Sequence[str], reason: str, context: CrlContext, create_crl: bool = True
) -> FlowResult[str, RevocationRow]:
    """Run the module revoked_certificates in this process."""
    # Not at the top: a run with nothing to sign does not need it.
    from ....module_utils._tasks import revoked_certificates

    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # this process is about to hold the CA's key
    options = revocation_protocol.Options(
        key=params["key"],
        key_passphrase=params["key_passphrase"],
        key_pin=params["key_pin"],
        certificate=params["certificate"],
        records=params["records"],
        crl_days=params["crl_days"],
        offline=params["offline"],
        certificates=list(certificates),
        reason=reason,
        create_crl=create_crl,
        days=None,
    )
    try:
        outcome = revocation_notes.call_ca(
            lambda notes: revoked_certificates.run(HostTask(options, context.check_mode, relay=notes)),
            context.vault,
            context.check_mode,
            revocation_notes.compute_digest(context.vault),
        )
    except OSError as error:
        raise safe_directories.explain_error(error, "the CA's records") from error
    extra = dict(outcome.extra)
    revocation_notes.record_reply(context.vault, extra, context.check_mode)
    return replace(outcome, extra=extra)
