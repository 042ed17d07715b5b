# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Look at keys and at what shows their usage; change nothing.

1. Search the given folders for private keys, certificates and more (host_search.py).
2. Read the public facts of the named keys, and of those on the searched tokens (inspected_tokens.py); what cannot be
   read is reported per key.
3. Gather the evidence about all of them in one pass, and judge each as archiving would.
4. With ``search.propose``, describe each key that was found as an item of ``keyops_keys`` (proposals.py).

Results hold public facts only. A key that cannot be read is no failure: finding such keys is what this is for.
"""

from __future__ import annotations

import base64
import os
import re
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import certificate_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import certified_usages, describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.search import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ArchiveRefusal, KeyopsError, KeyUnreadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import host_search
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import KEY_FILE_LIMIT
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader, is_encrypted
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import private_key_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    eligibility,
    encryption_evidence,
    evidence_gathering,
    folder_certificates,
    reading,
    ssh,
    usages,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts, Evidence

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import inspected_tokens

#: Certificates, and places of SSH, that are returned per key; all count. Whoever copies both would multiply them.
_MOST_REPORTED = 32


@dataclass(frozen=True)
class _Looked:
    """One key, as it was read.

    Attributes:
        item: the options; for a found key only ``key``.
        path: of the file.
        place: None when there is no file, or it cannot be read.
        encrypted, container: None when that is not known.
        facts, named: None and empty when they cannot be read.
        error: why something cannot be read, or None.
        by_search: it was found by the search, and is not named.
        part: its number in a file with several keys, or None.
        on_token: None for a key in a file.
    """

    item: protocol.KeyItem = field(repr=False)
    path: str
    place: Place | None = None
    encrypted: bool | None = None
    container: str | None = None
    facts: KeyFacts | None = None
    named: tuple[CertificateFacts, ...] = ()
    error: KeyopsError | None = None
    by_search: bool = False
    part: int | None = None
    on_token: inspected_tokens.KeyOnToken | None = None


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """See the module's docstring."""
    params = task.params
    state_dir = _receipts.choose_state_dir(params["state_dir"])
    places = ssh.SshPlaces(extra=tuple(params["authorized_keys"]))
    search_options = params["search"]
    searched = host_search.run(search_options, places)
    tokens = _look_at_tokens(task)
    on_tokens = iter(tokens.named if tokens else ())
    files = KeyReader()
    named = [
        _look_at_token(next(on_tokens)) if reference.is_token(item["key"]) else _look(item, files)
        for item in params["keys"]
    ]
    others_on_tokens = [_look_at_token(key) for key in tokens.others] if tokens else []
    looked = [*named, *_list_searched_keys(searched, {key.path for key in named}), *others_on_tokens]
    gathered = evidence_gathering.gather(
        [_make_subject(key) for key in looked if key.facts],
        state_dir,
        places=places,
        findings=_gather_findings(searched, tokens, files),
    )
    known = iter(zip(gathered.evidence, gathered.receipts))
    results = [_make_row(key, *next(known)) if key.facts else _make_row(key) for key in looked]
    left_out = [*searched.findings.not_looked_at, *host_search.explain_not_returned(searched)] if searched else []
    receipts, unreadable = _receipts.read_all(state_dir) if searched else ([], [])
    left_out += tokens.not_looked_at if tokens else ()
    extra = host_search.make_return_values(searched)
    if searched:
        extra["receipts"] = [_build_receipt_row(receipt) for receipt in receipts]
    if searched and search_options and search_options.get("propose"):
        extra["proposals"] = _propose(searched, gathered, state_dir, left_out)
    extra["not_looked_at"] = list(dict.fromkeys([*left_out, *unreadable, *gathered.not_looked_at]))
    return FlowResult(False, results, extra=extra)


def _build_receipt_row(receipt: Receipt) -> protocol.ReceiptRow:
    return protocol.ReceiptRow(
        key_id=receipt.key_id,
        usage=receipt.usage,
        sealed_key=receipt.sealed_key,
        log_number=receipt.log_number,
        log_digest=receipt.log_digest,
    )


def _propose(
    searched: host_search.Searched, gathered: evidence_gathering.Gathered, state_dir: str, problems: list[str]
) -> list[protocol.ProposalRow]:
    # Not at the top: audits need none of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import proposals

    evidence = {known.facts.key_id: known for known in gathered.evidence}
    return proposals.propose(searched.inventory, evidence, state_dir, problems)


def _look_at_tokens(task: HostTask[protocol.Options]) -> inspected_tokens.Looked | None:
    """Read the keys on tokens; return None if the task names no token."""
    items = [item for item in task.params["keys"] if reference.is_token(item["key"])]
    searched = task.params.get("tokens") or []
    if not items and not searched:
        return None
    # Not at the top: what looks at files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import inspected_tokens
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import hsm_info

    pins = [*((key["key"], key.get("pin")) for key in items), *((key["uri"], key["pin"]) for key in searched)]
    with hsm_info.locked_for_logins(pins, task):
        return inspected_tokens.look(items, searched)


def _look_at_token(key: inspected_tokens.KeyOnToken) -> _Looked:
    container = key.facts.container if key.facts else None
    return _Looked(
        key.item,
        "",
        container=container,
        facts=key.facts,
        named=key.named,
        error=key.error,
        by_search=key.by_search,
        on_token=key,
    )


def _gather_findings(
    searched: host_search.Searched | None, tokens: inspected_tokens.Looked | None, files: KeyReader
) -> folder_certificates.Findings:
    """What the search found, with the certificates on tokens and in PKCS#12 files."""
    before = searched.findings if searched else folder_certificates.Findings()
    more = (*(tokens.certificates if tokens else ()), *files.certificates)
    return replace(before, certificates=(*before.certificates, *more), opened=frozenset(files.opened))


def _look(item: protocol.KeyItem, files: KeyReader) -> _Looked:
    path, dummy = reference.parse_stored(item["key"])
    if not os.path.lexists(path):
        return _Looked(item, path)
    place = encrypted = facts = None
    problem: KeyopsError | None = None
    named: tuple[CertificateFacts, ...] = ()
    try:
        file = safe_files.read_key_file(path, KEY_FILE_LIMIT)
        if file is not None:
            place = Place(path, file.mode, file.uid, file.gid, os.lstat(path).st_mtime, file.links)
            encrypted = _is_encrypted(file)
            facts = files.facts_in(file.content, item["key"], item.get("passphrase"))
            named = evidence_gathering.read_named(item.get("certificates", ()))
    except OSError as error:
        problem = explain_error(error, path)
    except KeyopsError as error:
        problem = error
    return _Looked(item, path, place, encrypted, facts.container if facts else None, facts, named, problem)


def _list_searched_keys(searched: host_search.Searched | None, named: set[str]) -> list[_Looked]:
    """What the search has found, without the keys that were named."""
    keys = searched.inventory.keys if searched else ()
    return [
        _Looked(
            host_search.build_found_item(key.place.path),
            key.place.path,
            key.place,
            key.key.encrypted,
            key.key.container,
            key.key.facts,
            error=key.key.error,
            by_search=True,
            part=key.part,
        )
        for key in keys
        if key.place.path not in named
    ]


def _make_subject(key: _Looked) -> evidence_gathering.Subject:
    if key.facts is None:
        raise AssertionError("only keys that were read come here")
    return evidence_gathering.Subject(key.facts, key.path, key.item.get("usage"), key.named)


def _make_row(key: _Looked, known: Evidence | None = None, receipt: Receipt | None = None) -> protocol.Row:
    facts = key.facts
    place = key.place
    return {
        "key": reading.show(key.item["key"]),
        "found": key.by_search,
        "part": key.part,
        "exists": key.by_search or (key.on_token.exists if key.on_token else os.path.lexists(key.path)),
        "key_id": facts.key_id if facts else None,
        "algorithm": facts.algorithm if facts else None,
        "usage": facts.bound_usage if facts else None,
        "container": key.container,
        "encrypted": key.encrypted,
        "public_key": _write_pem(facts.public_key) if facts else None,
        "mode": host_search.mode_of(place) if place else None,
        "owner": host_search.owner_of(place) if place else None,
        "group": host_search.group_of(place) if place else None,
        "uid": place.uid if place else None,
        "gid": place.gid if place else None,
        "modified": host_search.modified_of(place) if place else None,
        "hard_links": place.links if place else None,
        "token": key.on_token.row() if key.on_token else None,
        "evidence": _make_evidence_row(key.item, known, receipt) if known else None,
        "error": _make_error_row(key.error),
        **_judge(key, known),
    }


def _is_encrypted(file: safe_files.ExistingFile) -> bool | None:
    try:
        return is_encrypted(file.content)
    except KeyUnreadable:
        return None


def _write_pem(public_key: bytes) -> str:
    text = base64.encodebytes(public_key).replace(b"\n", b"").decode("ascii")
    lines = "\n".join(re.findall(".{1,64}", text))
    return f"-----BEGIN PUBLIC KEY-----\n{lines}\n-----END PUBLIC KEY-----\n"


def _judge(key: _Looked, known: Evidence | None) -> protocol.Eligibility:
    """What archiving would say; a key of which something could not be read is not archivable, and not refused."""
    if known is None or key.error:
        return {"archivable": False, "refusal": None}
    try:
        eligibility.judge(known)
    except ArchiveRefusal as refusal:
        return {"archivable": False, "refusal": _make_error_row(refusal)}
    return {"archivable": True, "refusal": None}


def _make_error_row(error: KeyopsError | None) -> protocol.ErrorRow | None:
    return {"class": type(error).__name__, "message": str(error)} if error else None


def _find_reason_to_keep(item: protocol.KeyItem, known: Evidence) -> str | None:
    """Return why the key may have encrypted data. The item's ``certificate`` counts as it does for private_key."""
    path = item.get("certificate")
    if not path or not encryption_evidence.depends_on_certificates(known.facts, item.get("usage")):
        return encryption_evidence.may_have_encrypted(known)
    try:
        own = certificate_files.read_own(path, known.facts.key_id, item.get("passphrase"))
    except KeyopsError as error:
        return f"its certificate cannot be read, and may allow encryption: {error}"
    return encryption_evidence.may_have_encrypted(replace(known, named=(*known.named, *own)))


def _make_evidence_row(item: protocol.KeyItem, known: Evidence, receipt: Receipt | None) -> protocol.EvidenceRow:
    certificates = [(key, True) for key in known.named] + [(key, False) for key in known.nearby[:_MOST_REPORTED]]
    return {
        "certificates": [_make_certificate_row(key, named, known.facts.key_id) for key, named in certificates],
        "certified_usages": _list_certified_usages(known),
        "may_have_encrypted": _find_reason_to_keep(item, known),
        "ssh_uses": list(known.ssh_uses[:_MOST_REPORTED]),
        "receipt": _build_evidence_receipt(receipt) if receipt else None,
    }


def _build_evidence_receipt(receipt: Receipt) -> protocol.EvidenceReceipt:
    return {"usage": receipt.usage, "sealed_key": receipt.sealed_key, "log_number": receipt.log_number}


def _list_certified_usages(known: Evidence) -> list[str]:
    shown = (
        certified_usages.read(own.key_usage, own.extended_key_usage, known.facts.algorithm, own.is_for_efs)
        for own in known.own
    )
    return sorted(frozenset().union(*shown))


def _make_certificate_row(key: CertificateFacts, named: bool, key_id: str) -> protocol.EvidenceCertificate:
    purposes = key.extended_key_usage
    if key.kind == "certificate":
        described = describe.describe_certificate(key)
        subject = described["subject"]
        not_before = described["not_before"]
        not_after = described["not_after"]
    else:
        subject = describe.request(key)["subject"]
        not_before = None
        not_after = None
    return {
        "source": key.source,
        "kind": key.kind,
        "named": named,
        "for_this_key": key.key_id == key_id,
        "key_usage": None if key.key_usage is None else list(key.key_usage),
        "extended_key_usage": None if purposes is None else [usages.name_extended_key_usage(oid) for oid in purposes],
        "subject": subject,
        "not_before": not_before,
        "not_after": not_after,
    }
