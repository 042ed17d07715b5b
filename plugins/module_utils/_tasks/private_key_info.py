# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect private keys and the evidence of their usage, without changing anything.

1. Search the given directories for private keys, certificates, CSRs and authorized_keys entries (host_search.py).
2. Read the public facts of the named keys, and of the keys on the searched tokens (inspected_tokens.py). Errors are
   reported per key. Recognize their successors and predecessors (kept_keys.py).
3. Gather the usage evidence for all keys in one pass, and evaluate each key as archiving would.
4. With ``search``, list the files that this collection keeps on purpose (kept_files.py), and the validity of the named
   keys' certificates.
5. With ``search.propose``, describe each key that was found as an item of ``keyops_keys`` (proposals.py).
6. With ``volumes``, read LUKS headers.

Results contain only public facts. An unreadable key does not fail the task, because finding such keys is its purpose.
"""

from __future__ import annotations

import base64
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import certified_usages, describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.search import FileInfo
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    ArchiveRefusal,
    KeyopsError,
    KeyUnreadable,
    NotWrappable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import host_search
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import MAX_KEY_FILE_SIZE
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader, is_encrypted
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    directory_certificates,
    eligibility,
    encryption_evidence,
    evidence_gathering,
    ssh,
    untrusted_files,
    usages,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts, Evidence

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import inspected_tokens
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection.kept_keys import KeptKey
    from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation

#: The maximum number of nearby certificates, and of SSH uses, that are returned per key; all of them are evaluated.
#: Without a limit, an attacker who copies both keys and certificates could multiply the size of the result.
_MAX_REPORTED = 32


@dataclass(frozen=True)
class _InspectedKey:
    """The observed state of one private key, in a file or on a token.

    Attributes:
        item: The key's options. A key that the search found has only ``key``.
        path: The path of the key file; empty for a key on a token.
        file_info: The file's metadata, or None if there is no file or it cannot be read.
        encrypted, container: None if unknown.
        facts: The key's public facts, or None if they cannot be read.
        named_certificates: The certificates and CSRs in the item's ``certificates``; empty if they cannot be read.
        error: The reason why something cannot be read, or None.
        found_by_search: Whether the search found the key, and the option ``keys`` does not name it.
        part: The key's position in a file with several keys, or None.
        is_embedded: Whether the search found the key as a PEM block within other text.
        on_token: The key's state on its token, or None for a key in a file.
    """

    item: protocol.KeyItem = field(repr=False)
    path: str
    file_info: FileInfo | None = None
    encrypted: bool | None = None
    container: str | None = None
    facts: KeyFacts | None = None
    named_certificates: tuple[CertificateFacts, ...] = ()
    error: KeyopsError | None = None
    found_by_search: bool = False
    part: int | None = None
    on_token: inspected_tokens.KeyOnToken | None = None
    is_embedded: bool = False


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Report the public data of the named keys and of all keys that a search finds, and what they are used for."""
    params = task.params
    state_dir = _receipts.choose_state_dir(params["state_dir"])
    ssh_paths = ssh.SshPaths(extra=tuple(params["authorized_keys"]))

    # 1
    search_options = params["search"]
    searched = host_search.run(search_options, ssh_paths)

    # 2
    tokens = _inspect_tokens(task)
    reader = KeyReader()
    named_keys = _inspect_named_keys(params["keys"], tokens, reader)
    named_paths = {key.path for key in named_keys}
    problems: list[str] = []
    kept_keys = _find_kept_keys(params["keys"], searched, tokens, state_dir, problems)
    keys = named_keys + _list_searched_keys(searched, named_paths, kept_keys)
    if searched:
        for named in named_keys:
            if named.item.get("format") and not named.error:
                keys += _list_further_identities(named, kept_keys, problems)
    if tokens:
        keys += [_convert_token_key(key) for key in tokens.other_keys]

    # 3
    subjects = [_build_evidence_subject(key) for key in keys if key.facts]
    findings = _gather_findings(searched, tokens, reader)
    gathered = evidence_gathering.gather(subjects, state_dir, ssh_paths=ssh_paths, findings=findings)
    results = _build_key_rows(keys, gathered)

    receipts: Sequence[Receipt] = ()
    receipt_problems: Sequence[str] = ()
    if searched:
        problems += searched.findings.not_looked_at
        problems += host_search.explain_omitted_rows(searched)
        receipts, receipt_problems = _receipts.read_all(state_dir)
    if tokens:
        problems += tokens.not_looked_at

    extra = host_search.build_return_values(searched)
    if searched:
        extra["receipts"] = [_build_receipt_row(receipt) for receipt in receipts]

    # 4
    if searched:
        extra["kept_files"] = _list_kept_files(searched, keys, kept_keys, receipts, state_dir, problems)
        extra["installed_certificates"] = _describe_installed_certificates(named_keys, state_dir, problems)

    # 5
    if searched and search_options and search_options.get("propose"):
        extra["proposals"] = _build_proposals(searched, gathered, state_dir, problems)

    # 6
    volume_options = params.get("volumes")
    if volume_options:
        extra["volumes"] = _inspect_volumes(volume_options, problems)

    problems += receipt_problems
    problems += gathered.not_looked_at
    extra["not_looked_at"] = list(dict.fromkeys(problems))
    return FlowResult(False, results, extra=extra)


def _inspect_volumes(options: protocol.VolumeOptions, problems: list[str]) -> protocol.Volumes:
    """Return the headers of the named devices and of those in crypttab."""
    # Imported here, because only audits and incidents need it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._disks import crypttab

    listed = crypttab.list_headers(options["crypttab"], problems) if options["crypttab"] else []
    devices = dict.fromkeys(options["devices"] + listed)
    if not devices:
        return {"headers": [], "crypttab": []}

    from ansible_collections.keyops.lifecycle.plugins.module_utils._disks import headers

    return {"headers": [headers.inspect(device) for device in devices], "crypttab": listed}


def _inspect_named_keys(
    items: Sequence[protocol.KeyItem], tokens: inspected_tokens.TokenInspection | None, reader: KeyReader
) -> list[_InspectedKey]:
    """Return the state of each key in the option ``keys``, in order. Keys on tokens are taken from ``tokens``."""
    keys_on_tokens = {id(key.item): key for key in tokens.named_keys} if tokens else {}
    keys = []
    for item in items:
        if id(item) in keys_on_tokens:
            keys.append(_convert_token_key(keys_on_tokens[id(item)]))
        else:
            keys.append(_inspect_key_file(item, reader))
    return keys


def _find_kept_keys(
    items: Sequence[protocol.KeyItem],
    searched: host_search.SearchResult | None,
    tokens: inspected_tokens.TokenInspection | None,
    state_dir: str,
    problems: list[str],
) -> list[KeptKey]:
    """Return the successors and predecessors of the named keys that the search has found."""
    if not searched:
        return []

    # Imported here, because only a search needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import kept_keys

    kept = list(kept_keys.find_in_files(items, searched.inventory.keys, state_dir, problems))
    if tokens:
        kept += kept_keys.find_on_tokens(tokens, state_dir, problems)
    return kept


def _list_kept_files(
    searched: host_search.SearchResult,
    keys: Sequence[_InspectedKey],
    kept_keys: Sequence[KeptKey],
    receipts: Sequence[Receipt],
    state_dir: str,
    problems: list[str],
) -> list[protocol.KeptFileRow]:
    """Return the module's return value ``kept_files``."""
    # Imported here, because only a search needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import kept_files

    key_ids = {key.facts.key_id for key in keys if key.facts}
    return kept_files.build_rows(searched.inventory, kept_keys, key_ids, receipts, state_dir, problems)


def _describe_installed_certificates(
    keys: Sequence[_InspectedKey], state_dir: str, problems: list[str]
) -> list[protocol.InstalledCertificateRow]:
    """Return the validity of each key's certificate and its chain, from the code that reads it for a rotation."""
    # Imported here, because only a search needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_certificates

    rows = []
    for key in keys:
        path = key.item.get("certificate")
        if not path or not key.facts:
            continue
        item = cast(
            "key_rotation.KeyItem", {"passphrase": None, "chain": None, "fullchain": None, **key.item, "acme": None}
        )
        try:
            current = rotation_certificates.describe_current(item, key.facts.key_id, state_dir)
        except KeyopsError as error:
            problems.append(f"{untrusted_files.format_path(path)}: not looked at, {error}")
            continue

        if current["not_after"]:
            row = protocol.InstalledCertificateRow(
                key=untrusted_files.format_path(key.item["key"]),
                path=untrusted_files.format_path(path),
                not_before=current["not_before"],
                not_after=current["not_after"],
                chain_not_after=current["chain_not_after"],
            )
            rows.append(row)
    return rows


def _build_key_rows(keys: Sequence[_InspectedKey], gathered: evidence_gathering.GatheredEvidence) -> list[protocol.Row]:
    """Return the module's ``results``, with one entry per private key.

    ``gathered`` has the certificates and other evidence of how the readable keys are used, in the same order.
    """
    evidence_and_receipts = zip(gathered.evidence, gathered.receipts)
    rows = []
    for key in keys:
        if key.facts:
            evidence, receipt = next(evidence_and_receipts)
            rows.append(_build_key_row(key, evidence, receipt))
        else:
            rows.append(_build_key_row(key))
    return rows


def _build_receipt_row(receipt: Receipt) -> protocol.ReceiptRow:
    """Return one entry of the module's return value ``receipts``: the host's receipt that a key was archived."""
    return protocol.ReceiptRow(
        key_id=receipt.key_id,
        usage=receipt.usage,
        sealed_key=receipt.sealed_key,
        log_number=receipt.log_number,
        log_digest=receipt.log_digest,
        removed=receipt.place == "",
    )


def _build_proposals(
    searched: host_search.SearchResult,
    gathered: evidence_gathering.GatheredEvidence,
    state_dir: str,
    problems: list[str],
) -> list[protocol.ProposalRow]:
    """Return a suggested entry of the inventory's list of keys (``keyops_keys``) for each key that a search has found.

    ``gathered`` has the certificates and other evidence of how the keys are used. Messages on what could not be
    examined are appended to ``problems``.
    """
    # Imported here, because audits do not need it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import proposals

    evidence_by_key_id = {evidence.facts.key_id: evidence for evidence in gathered.evidence}
    return proposals.propose(searched.inventory, evidence_by_key_id, state_dir, problems)


def _inspect_tokens(task: HostTask[protocol.Options]) -> inspected_tokens.TokenInspection | None:
    """Read the keys on tokens; return None if the task names no token."""
    key_items = [item for item in task.params["keys"] if reference.is_token(item["key"])]
    token_items = task.params.get("tokens") or []
    if not key_items and not token_items:
        return None

    # Imported here, so that a task that inspects only files loads no token code.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import inspected_tokens
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import hsm_info

    logins = [(item["key"], item.get("pin")) for item in key_items]
    logins += [(token["uri"], token["pin"]) for token in token_items]
    with hsm_info.locked_for_logins(logins, task):
        return inspected_tokens.inspect_tokens(key_items, token_items)


def _convert_token_key(key: inspected_tokens.KeyOnToken) -> _InspectedKey:
    """Convert the state of a key on a token to the form that is also used for key files."""
    container = key.facts.container if key.facts else None
    return _InspectedKey(
        key.item,
        path="",
        container=container,
        facts=key.facts,
        named_certificates=key.named_certificates,
        error=key.error,
        found_by_search=key.found_by_search,
        on_token=key,
    )


def _gather_findings(
    searched: host_search.SearchResult | None, tokens: inspected_tokens.TokenInspection | None, reader: KeyReader
) -> directory_certificates.Findings:
    """Combine the certificates from a search of the host's directories, from PKCS#11 tokens, and from PKCS#12 files.

    The files are those that ``reader`` has opened. ``searched`` and ``tokens`` are None if the task did not use them.
    """
    findings = searched.findings if searched else directory_certificates.Findings()
    certificates = list(findings.certificates)
    if tokens:
        certificates += tokens.certificates
    certificates += reader.certificates
    return replace(findings, certificates=tuple(certificates), opened=frozenset(reader.decrypted_digests))


def _inspect_key_file(item: protocol.KeyItem, reader: KeyReader) -> _InspectedKey:
    """Read the key file and certificates that an item of the option ``keys`` names.

    A read error is stored in the result, not raised.
    """
    path, _key_name = reference.parse_path_and_name(item["key"])
    try:
        os.lstat(path)
    except PermissionError as error:  # a directory that cannot be entered may have the key
        return _InspectedKey(item, path, error=explain_error(error, path))
    except (OSError, ValueError):
        return _InspectedKey(item, path)

    file_info = None
    encrypted = None
    facts = None
    named_certificates: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None
    try:
        file = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
        if file is not None:
            file_info = FileInfo(path, file.mode, file.uid, file.gid, os.lstat(path).st_mtime, file.links)
            key_reference = age_locations.get_reference(item)
            if age_locations.is_identity(key_reference):
                facts = reader.read_facts(key_reference, None)
                encrypted = False
            else:
                encrypted = _is_encrypted(file)
                facts = reader.parse_facts(file.content, item["key"], item.get("passphrase"))
            named_certificates = evidence_gathering.read_named_certificates(item.get("certificates", ()))
    except OSError as error:
        problem = explain_error(error, path)
    except KeyopsError as error:
        problem = error

    container = facts.container if facts else None
    return _InspectedKey(item, path, file_info, encrypted, container, facts, named_certificates, problem)


def _list_further_identities(
    first: _InspectedKey, kept_keys: list[KeptKey], problems: list[str]
) -> list[_InspectedKey]:
    """Return the identities after the first of a named age identity file, and add them to ``kept_keys``."""
    # Imported here, because most hosts have no age identities.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection.kept_keys import KeptKey
    from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import age_files

    file = age_files.read(first.path)
    problems += file.describe_unsupported()
    keys = []
    for location, key in list(file.keys.items())[1:]:
        kept_keys.append(KeptKey(location, protocol.PREDECESSOR, key.facts, first.item))
        keys.append(replace(first, item=host_search.build_found_item(location), facts=key.facts, found_by_search=True))
    return keys


def _list_searched_keys(
    searched: host_search.SearchResult | None, named_paths: set[str], kept_keys: Sequence[KeptKey]
) -> list[_InspectedKey]:
    """Return the keys that the search found, except those in files that the option ``keys`` names."""
    if not searched:
        return []

    kept_facts = {kept.location: kept.facts for kept in kept_keys}
    keys = []
    for found in searched.inventory.keys:
        path = found.file_info.path
        if path in named_paths:
            continue
        key = _InspectedKey(
            item=host_search.build_found_item(path),
            path=path,
            file_info=found.file_info,
            encrypted=found.key.encrypted,
            container=found.key.container,
            facts=found.key.facts,
            error=found.key.error,
            found_by_search=True,
            part=found.part,
            is_embedded=found.key.is_embedded,
        )
        if key.facts is None and path in kept_facts:  # decrypted with the passphrase of the key to which it belongs
            key = replace(key, facts=kept_facts[path], error=None)
        keys.append(key)
    return keys


def _build_evidence_subject(key: _InspectedKey) -> evidence_gathering.KeyToExamine:
    """Return what is needed to search for evidence of how a readable key is used, such as its certificates."""
    if key.facts is None:
        raise AssertionError("only keys that were read come here")
    return evidence_gathering.KeyToExamine(key.facts, key.path, key.item.get("usage"), key.named_certificates)


def _build_key_row(
    key: _InspectedKey, evidence: Evidence | None = None, receipt: Receipt | None = None
) -> protocol.Row:
    """Return one private key's entry in the module's ``results``. Values that are unknown or do not apply are None.

    ``evidence`` shows how the key is used, and ``receipt`` is the host's receipt that it was archived.
    """
    row: protocol.Row = {
        "key": untrusted_files.format_path(key.item["key"]),
        "found": key.found_by_search,
        "part": key.part,
        "embedded": key.is_embedded,
        "exists": _key_exists(key),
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
        "token": key.on_token.build_token_row() if key.on_token else None,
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


def _key_exists(key: _InspectedKey) -> bool:
    """Return whether the key's file or token object exists, even if it is unreadable."""
    if key.found_by_search:
        return True
    if key.on_token:
        return key.on_token.exists
    if key.file_info:  # an identity file may be empty
        return bool(key.facts or key.error)
    return os.path.lexists(key.path)


def _is_encrypted(file: safe_files.ExistingFile) -> bool | None:
    """Return whether a key file is encrypted, or None if it cannot be parsed."""
    try:
        return is_encrypted(file.content)
    except KeyUnreadable:
        return None


def _encode_public_key_pem(public_key: bytes) -> str:
    """Encode a DER SubjectPublicKeyInfo as PEM."""
    text = base64.encodebytes(public_key).replace(b"\n", b"").decode("ascii")
    lines = "\n".join(re.findall(".{1,64}", text))
    return f"-----BEGIN PUBLIC KEY-----\n{lines}\n-----END PUBLIC KEY-----\n"


def _evaluate_eligibility(key: _InspectedKey, evidence: Evidence | None) -> protocol.Eligibility:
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
    return {"class": type(error).__name__, "message": str(error)}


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
    else:
        row["subject"] = describe.describe_csr(certificate)["subject"]
    return row
