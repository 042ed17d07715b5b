# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The files of requests and certificates, for key_certificate: the controller judges, and this reads and writes.

Step ``look``: nothing but certificates and requests leaves the host, whatever the paths name.

Step ``write``: a file is replaced whole, and only while it is as it was looked at. The certificate that it had is kept
first (installed_certificates.py). Refused replies are kept, too (refused_replies.py).

Steps ``publish`` and ``withdraw``: see webroot_challenges.py.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import (
    certificate_files,
    installed_certificates,
    refused_replies,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.certificate_files import CertificateFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyUnreadable, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    path_in_errors,
    read_facts,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_certificate as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

#: Of a new certificate, and the widest: everybody may read it.
_MODE = 0o644


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """See the module's docstring."""
    if task.step in (protocol.PUBLISH.name, protocol.WITHDRAW.name):
        # Not at the top: only an ACME order needs it.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import webroot_challenges

        change = webroot_challenges.publish if task.step == protocol.PUBLISH.name else webroot_challenges.withdraw
        published = task.read_relay(protocol.PUBLISH)  # both steps have the same relay
        change(published["webroot"], published["challenges"])
        return FlowResult(False, [])
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    if task.step == protocol.WRITE.name:
        request = task.read_relay(protocol.WRITE)
        for refused in request["refused"]:
            refused_replies.keep(state_dir, refused)
        rows = _write(request["write"], {item["certificate"]: item for item in task.params["keys"]}, state_dir)
        for path in request["remove"]:
            safe_files.remove(path)
        for row in rows:
            refused_replies.forget(state_dir, row["path"])
        notes: protocol.WriteReply = {
            one["path"]: refused_replies.read_note(state_dir, one["path"]) for one in request["refused"]
        }
        return FlowResult(True, rows, relay=notes)
    _check_paths(task.params["keys"])
    return FlowResult(False, [_look_at(item, state_dir) for item in task.params["keys"]])


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError unless every file has an absolute path of its own."""
    taken: set[str] = set()
    for item in items:
        for option, path in (("path", item["path"]), ("certificate", item["certificate"])):
            if not os.path.isabs(path):
                raise OptionError(f"{option}: {path!r} is not an absolute path")
            place = os.path.realpath(path)
            if place in taken:
                raise OptionError(f"{option}: {path} is named twice; give each file a path of its own")
            taken.add(place)


def _look_at(item: protocol.KeyItem, state_dir: str) -> protocol.LookRow:
    request = _read(item["path"], certificate_parts.REQUEST)
    found = _read_certificate(item)
    request_text = request.text if request else ""
    certificate_text = found.text if found else ""
    issued = "" if item["issued"] else _read_handed_over(item["certificate"] + protocol.HANDED_OVER)
    has_both = bool(request_text and certificate_text)
    note = installed_certificates.read_note(state_dir, found)
    facts = _read_key_facts(item) if certificate_text and not (note and has_both) else None
    return {
        "request": request_text,
        "certificate": certificate_text,
        "issued": issued,
        "digest": found.digest if found else "",
        "newer": has_both and _read_time_of_change(item["path"]) > _read_time_of_change(item["certificate"]),
        "asked": note.asked if note else "",
        "issuer_id": note.issuer_id if note else "",
        "refused": refused_replies.read_note(state_dir, item["certificate"]),
        "key_id": facts.key_id if facts else "",
        "foreign_key": note is None and facts is not None and facts.bound_usage is None,
    }


def _read_key_facts(item: protocol.KeyItem) -> KeyFacts | None:
    """None where the task does not let us see the key."""
    if not item["key"] or not os.path.isabs(item["key"]):
        return None
    try:
        return read_facts(item["key"], item["passphrase"])
    except (KeyUnreadable, FileError):  # csr reports these; this module also works without access to the key
        return None


def _read_certificate(item: protocol.KeyItem) -> CertificateFile | None:
    if item["certificate"].endswith(".next") and not key_bundles.is_wanted(item):  # it may be as a CA sent it
        reply = _read_reply(item["certificate"])
        request = _read(item["path"], certificate_parts.REQUEST)
        return reply.keep_path(request.parts[0].key_id) if reply and request and request.parts else reply
    if not key_bundles.is_wanted(item):
        return _read(item["certificate"], certificate_parts.CERTIFICATE)
    found = certificate_files.read(item["certificate"], item["passphrase"])
    if found and item["key"] and key_bundles.is_keystore(found.file.content):
        read_facts(item["key"], item["passphrase"])  # names a missing password
    return found and replace(found, parts=tuple(found.certificates))


def _read_time_of_change(path: str) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except OSError as error:
        raise explain_error(error, path) from error


def _read(path: str, kind: str) -> CertificateFile | None:
    """The file with certificates or CSRs, or None; raises FileError if it holds something else."""
    return _check_kind(certificate_files.read(path), path, kind)


def _read_reply(path: str) -> CertificateFile | None:
    return _check_kind(certificate_files.read_reply(path), path, certificate_parts.CERTIFICATE)


def _read_handed_over(path: str) -> str:
    """Its certificates. An error page becomes a text that the controller refuses, so that only this key fails."""
    reply = certificate_files.read_reply(path)
    if reply and reply.problem and reply.file.content.strip() and not pem.names_private_key(reply.file.content):
        return "unreadable"
    reply = _check_kind(reply, path, certificate_parts.CERTIFICATE)
    return reply.text if reply else ""


def _check_kind(found: CertificateFile | None, path: str, kind: str) -> CertificateFile | None:
    if found is None:
        return None
    content = found.file.content
    # What a killed program has left of a certificate counts as none.
    if found.problem and content.strip() and not content.lstrip().startswith(b"-----BEGIN CERTIFICATE"):
        raise FileError(f"{path}: it contains no {kind}, so it is not overwritten; give another path")
    if pem.names_private_key(content) or any(part.kind != kind for part in found.parts):
        raise FileError(f"{path}: it contains more than a {kind}, so it is not overwritten; give another path")
    return found


def _write(
    wanted: Sequence[protocol.NewCertificate], items: Mapping[str, protocol.KeyItem], state_dir: str
) -> list[protocol.WriteRow]:
    files = []
    seen = []
    notes = []
    rows: list[protocol.WriteRow] = []
    for new in wanted:
        item = items[new["path"]]
        existing = safe_files.read_existing(new["path"])
        if (hashlib.sha256(existing.content).hexdigest() if existing else "") != new["digest"]:
            raise FileError(f"{new['path']}: another process changed it meanwhile; run again")
        certificates = certificate_reading.parse(new["content"].encode(), new["path"])
        copies = installed_certificates.make_copy(state_dir, _read_certificate(item))
        note = installed_certificates.Note(new["asked"], item["issuer_id"] or "", copies[0].path if copies else "")
        notes += [*copies, installed_certificates.make_note(state_dir, certificates[0].der, note)]
        files.append(_make_file(item, existing, certificates))
        seen.append(existing)
        rows.append({"path": new["path"], "replaced": note.replaced})
    installed_certificates.store(notes)
    safe_files.replace_all(files, seen)
    return rows


def _make_file(
    item: protocol.KeyItem, existing: safe_files.ExistingFile | None, certificates: Sequence[CertificateFacts]
) -> safe_files.NewFile:
    path = item["certificate"]
    ders = [certificate.der for certificate in certificates]
    if not key_bundles.is_wanted(item):
        is_der = existing is not None and existing.content[:1] == b"\x30" and not pem.looks_like_pem(existing.content)
        content = ders[0] if is_der else b"".join(pem.write("CERTIFICATE", der) for der in ders)
        protection = choose_next_protection(existing, None, None, None, _MODE, _MODE)
        return safe_files.NewFile(path, content, **protection, inherits=True)
    with path_in_errors(path):
        facts = key_bundles.read_facts(existing.content, item["passphrase"]) if existing else None
        if existing is None or facts is None or facts.key_id != certificates[0].key_id:
            raise FileError(f"{path}: it no longer holds the key of the CSR; run again")
        content = key_bundles.compose(existing.content, existing.content, ders, item["passphrase"])
    return safe_files.NewFile(
        path, content, **safe_files.choose_next_protection(existing, None, None, None), inherits=True
    )
