# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the ``results`` of private_key_info: each key's facts, its usage evidence, and whether it can be archived."""

from __future__ import annotations

import base64
import re
from collections.abc import Mapping
from dataclasses import replace

from ..._base.errors import ArchiveRefusal, KeyopsError, KeyUnreadable, NotWrappable
from ..._base.model import Receipt
from ..._pki.discovery import certified_usages, describe
from ..._pki.usage import (
    eligibility,
    encryption_evidence,
    evidence_gathering,
    untrusted_files,
    usages,
    vouched_certificates,
)
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..._protocol import private_key_info as protocol
from ..._protocol.common import ErrorRow
from ..certification import certificate_files
from . import host_search
from .store import InspectedKey, Inspection

#: The maximum number of nearby certificates, and of SSH uses, that are returned per key; all of them are evaluated.
#: Without a limit, an attacker who copies both keys and certificates could multiply the size of the result.
_MAX_REPORTED = 32


def list_evidence_subjects(host: Inspection, patterns: Mapping[str, str]) -> list[evidence_gathering.KeyToExamine]:
    """Return the readable keys, in the order in which ``build_rows`` expects their evidence.

    Args:
        patterns: By the path of a match, its encoded pattern.
    """
    subjects = []
    for key in host.named + host.others:
        if key.facts:
            usage = key.item.get("usage")
            matched_by = patterns.get(key.item["key"])
            subjects.append(
                evidence_gathering.KeyToExamine(
                    key.facts, key.path, usage, key.named_certificates, matched_by=matched_by
                )
            )
    return subjects


def build_rows(host: Inspection, gathered: evidence_gathering.GatheredEvidence) -> list[protocol.Row]:
    """Return one row for each named key, and then one for each other key."""
    evidence_and_receipts = zip(gathered.evidence, gathered.receipts)
    rows = []
    for keys, is_found in ((host.named, False), (host.others, True)):
        for key in keys:
            evidence, receipt = next(evidence_and_receipts) if key.facts else (None, None)
            rows.append(_build_key_row(key, is_found, evidence, receipt))
    return rows


def _build_key_row(
    key: InspectedKey, is_found: bool, evidence: Evidence | None, receipt: Receipt | None
) -> protocol.Row:
    """Return one private key's entry in the module's ``results``. Values that are unknown or do not apply are None.

    ``evidence`` shows how the key is used, and ``receipt`` is the host's receipt that it was archived.
    """
    row: protocol.Row = {
        "key": untrusted_files.format_path(key.item["key"]),
        "found": is_found,
        "part": key.part,
        "embedded": key.is_embedded,
        "exists": key.exists,
        "key_id": None,
        "algorithm": None,
        "usage": None,
        "container": key.container,
        "encrypted": key.encrypted,
        "public_key": None,
        "mode": None,
        "owner": None,
        "group": None,
        "uid": None,
        "gid": None,
        "modified": None,
        "hard_links": None,
        "token": key.token,
        "evidence": _build_evidence_row(key.item, evidence, receipt) if evidence else None,
        "error": _build_error_row(key.error),
        **_evaluate_eligibility(key, evidence),
    }

    if key.facts:
        row["key_id"] = key.facts.key_id
        row["algorithm"] = key.facts.algorithm
        row["usage"] = key.facts.bound_usage
        row["public_key"] = _encode_public_key_pem(key.facts.public_key)
    elif isinstance(key.error, KeyUnreadable):
        row["algorithm"] = key.error.algorithm

    if key.file_info:
        row["mode"] = host_search.format_mode(key.file_info)
        row["owner"] = host_search.get_owner(key.file_info)
        row["group"] = host_search.get_group(key.file_info)
        row["uid"] = key.file_info.uid
        row["gid"] = key.file_info.gid
        row["modified"] = host_search.format_modification_time(key.file_info)
        row["hard_links"] = key.file_info.links
    return row


def _encode_public_key_pem(public_key: bytes) -> str:
    """Encode a DER SubjectPublicKeyInfo as PEM."""
    text = base64.encodebytes(public_key).replace(b"\n", b"").decode("ascii")
    lines = "\n".join(re.findall(".{1,64}", text))
    return f"-----BEGIN PUBLIC KEY-----\n{lines}\n-----END PUBLIC KEY-----\n"


def _evaluate_eligibility(key: InspectedKey, evidence: Evidence | None) -> protocol.Eligibility:
    """Return whether the key can be archived, and the reason if not. After a read error, no reason is given."""
    if evidence is None or key.error:
        return {"archivable": False, "refusal": None}
    if key.container == protocol.TSS2:
        return {"archivable": False, "refusal": _build_error_row(NotWrappable("it is bound to a TPM"))}
    try:
        eligibility.check_archivable(evidence)
    except ArchiveRefusal as refusal:
        return {"archivable": False, "refusal": _build_error_row(refusal)}
    return {"archivable": True, "refusal": None}


def _build_error_row(error: KeyopsError | None) -> ErrorRow | None:
    """Return an error's class name and message for the module's result, or None if there is no error."""
    if not error:
        return None
    return error.build_row()


def _find_reason_to_keep(item: protocol.KeyItem, evidence: Evidence) -> str | None:
    """Return why data may have been encrypted to the key, or None.

    The file in the key's option ``certificate`` counts as evidence too, as it does for the module private_key.
    """
    path = item.get("certificate")
    if not path or not encryption_evidence.depends_on_certificates(evidence.facts, item.get("usage")):
        return encryption_evidence.may_have_encrypted(evidence)

    try:
        certificates = certificate_files.read_key_certificates(path, evidence.facts.key_id, item.get("passphrase"))
    except KeyopsError as error:
        return f"its certificate cannot be read, and may allow encryption: {error}"
    extended_evidence = replace(evidence, named=(*evidence.named, *certificates))
    return encryption_evidence.may_have_encrypted(extended_evidence)


def _build_evidence_row(item: protocol.KeyItem, evidence: Evidence, receipt: Receipt | None) -> protocol.EvidenceRow:
    """Return the evidence of a key's usage as the module reports it: certificates, SSH uses and archive receipt."""
    key_id = evidence.facts.key_id
    certificate_rows = []
    for certificate in evidence.named:
        certificate_rows.append(_build_certificate_row(certificate, named=True, key_id=key_id))
    for certificate in evidence.nearby[:_MAX_REPORTED]:
        certificate_rows.append(_build_certificate_row(certificate, named=False, key_id=key_id))

    return {
        "certificates": certificate_rows,
        "certified_usages": _list_certified_usages(evidence),
        "may_have_encrypted": _find_reason_to_keep(item, evidence),
        "ssh_uses": list(evidence.ssh_uses[:_MAX_REPORTED]),
        "receipt": _build_evidence_receipt(receipt) if receipt else None,
    }


def _build_evidence_receipt(receipt: Receipt) -> protocol.EvidenceReceipt:
    """Summarize a host's record that a key was archived (its receipt) for the module's result.

    The summary has the key usage, the digest of the archived encrypted key, and the number of the log event.
    """
    return {"usage": receipt.usage, "sealed_key": receipt.sealed_key, "log_number": receipt.log_number}


def _list_certified_usages(evidence: Evidence) -> list[str]:
    """Return the sorted usages that any of the key's certificates and CSRs indicate."""
    indicated: set[str] = set()
    for certificate in evidence.own_certificates:
        indicated |= certified_usages.derive(
            certificate.key_usage, certificate.extended_key_usage, evidence.facts.algorithm, certificate.is_for_efs
        )
    return sorted(indicated)


def _build_certificate_row(certificate: CertificateFacts, named: bool, key_id: str) -> protocol.EvidenceCertificate:
    """Describe a certificate or CSR that is evidence of a key's usage; ``named`` is whether the user named its file."""
    key_usage = None
    if certificate.key_usage is not None:
        key_usage = list(certificate.key_usage)
    extended_key_usage = None
    if certificate.extended_key_usage is not None:
        extended_key_usage = [usages.format_extended_key_usage(oid) for oid in certificate.extended_key_usage]

    row: protocol.EvidenceCertificate = {
        "source": certificate.source,
        "kind": certificate.kind,
        "named": named,
        "for_this_key": certificate.key_id == key_id,
        "key_usage": key_usage,
        "extended_key_usage": extended_key_usage,
        "subject": None,
        "issuer": None,
        "serial": None,
        "signature_algorithm": None,
        "not_before": None,
        "not_after": None,
    }
    if certificate.kind == "certificate":
        description = describe.describe_certificate(certificate)
        for name in ("subject", "issuer", "serial", "signature_algorithm", "not_before", "not_after"):
            row[name] = description[name]
        vouching_entries = vouched_certificates.read_covering_entries(certificate)
        if vouching_entries:
            row["_vouching_entries"] = list(vouching_entries)
    else:
        row["subject"] = describe.describe_csr(certificate)["subject"]
    return row
