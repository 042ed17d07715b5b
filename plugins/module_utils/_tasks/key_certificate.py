# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write the CSR and certificate files for key_certificate. The controller validates them.

Step ``look``: only certificates and CSRs leave the host, whatever the paths point to.

Step ``write``: a file is replaced atomically, and only if it is unchanged since the inspection. Its old certificate is
backed up first (installed_certificates.py). Refused certificates are stored, too (refused_certificates.py).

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
    refused_certificates,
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

#: The default and widest mode of a certificate file.
_MODE = 0o644


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Inspect the CSRs and certificates, install certificates, or publish or withdraw ACME challenges."""
    if task.step in (protocol.PUBLISH.name, protocol.WITHDRAW.name):
        _update_challenges(task)
        return FlowResult(False, [])

    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    items = task.params["keys"]
    if task.step != protocol.WRITE.name:
        _check_paths(items)
        return FlowResult(False, [_inspect_item(item, state_dir) for item in items])

    request = task.read_relay(protocol.WRITE)
    for refused in request["refused"]:
        refused_certificates.store(state_dir, refused)
    items_by_path = {item["certificate"]: item for item in items}
    rows = _install_certificates(request["write"], items_by_path, state_dir)
    for path in request["remove"]:
        safe_files.remove(path)
    for row in rows:
        refused_certificates.remove_note(state_dir, row["path"])

    notes: protocol.WriteReply = {}
    for refused in request["refused"]:
        notes[refused["path"]] = refused_certificates.read_note(state_dir, refused["path"])
    return FlowResult(True, rows, relay=notes)


def _update_challenges(task: HostTask[protocol.Options]) -> None:
    """Publish or withdraw the ACME challenges in the webroot."""
    # Not at the top: only an ACME order needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import webroot_challenges

    request = task.read_relay(protocol.PUBLISH)  # both steps have the same relay
    if task.step == protocol.PUBLISH.name:
        webroot_challenges.publish(request["webroot"], request["challenges"])
    else:
        webroot_challenges.withdraw(request["webroot"], request["challenges"])


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError unless every CSR and certificate has an absolute path of its own."""
    taken: set[str] = set()
    for item in items:
        for option, path in (("path", item["path"]), ("certificate", item["certificate"])):
            if not os.path.isabs(path):
                raise OptionError(f"{option}: {path!r} is not an absolute path")
            real_path = os.path.realpath(path)
            if real_path in taken:
                raise OptionError(f"{option}: {path} is named twice; give each file a path of its own")
            taken.add(real_path)


def _inspect_item(item: protocol.KeyItem, state_dir: str) -> protocol.InspectionRow:
    """Return one key's CSR and certificates, and the host's notes on installed and rejected certificates."""
    csr_file = _read_file_of_kind(item["path"], certificate_parts.CSR)
    certificate_file = _read_certificate(item)
    csr_text = csr_file.text if csr_file else ""
    certificate_text = certificate_file.text if certificate_file else ""
    issued = ""
    if not item["issued"]:
        issued = _read_issued_file(item["certificate"] + protocol.ISSUED_SUFFIX)

    has_both = bool(csr_text and certificate_text)
    note = installed_certificates.read_note(state_dir, certificate_file)
    facts = None
    if certificate_text and not (note and has_both):
        facts = _read_key_facts(item)
    return {
        "request": csr_text,
        "certificate": certificate_text,
        "issued": issued,
        "digest": certificate_file.digest if certificate_file else "",
        "newer": has_both and _read_modification_time(item["path"]) > _read_modification_time(item["certificate"]),
        "asked": note.asked if note else "",
        "issuer_id": note.issuer_id if note else "",
        "refused": refused_certificates.read_note(state_dir, item["certificate"]),
        "key_id": facts.key_id if facts else "",
        "foreign_key": note is None and facts is not None and facts.bound_usage is None,
    }


def _read_key_facts(item: protocol.KeyItem) -> KeyFacts | None:
    """Return the key ID and other public data of the item's key file, or None if the task cannot read it."""
    if not item["key"] or not os.path.isabs(item["key"]):
        return None
    try:
        return read_facts(item["key"], item["passphrase"])
    except (KeyUnreadable, FileError):  # csr reports these; this module also works without access to the key
        return None


def _read_certificate(item: protocol.KeyItem) -> CertificateFile | None:
    """Read the certificates of an item of the option ``keys``, possibly from its key file; None without a file."""
    path = item["certificate"]
    if key_bundles.is_requested(item):
        bundle = certificate_files.read(path, item["passphrase"])
        if bundle is None:
            return None
        if item["key"] and key_bundles.is_keystore(bundle.file.content):
            read_facts(item["key"], item["passphrase"])  # reports a missing password
        return replace(bundle, parts=tuple(bundle.certificates))
    if not path.endswith(".next"):
        return _read_file_of_kind(path, certificate_parts.CERTIFICATE)

    # The certificate of a successor key may still be as the CA sent it.
    reply = _read_ca_reply(path)
    csr_file = _read_file_of_kind(item["path"], certificate_parts.CSR)
    if reply and csr_file and csr_file.parts:
        return reply.select_chain(csr_file.parts[0].key_id)
    return reply


def _read_modification_time(path: str) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except OSError as error:
        raise explain_error(error, path) from error


def _read_file_of_kind(path: str, kind: str) -> CertificateFile | None:
    """Read a file of certificates or of CSRs, if it exists. Raise FileError if it contains anything else."""
    return _check_kind(certificate_files.read(path), path, kind)


def _read_ca_reply(path: str) -> CertificateFile | None:
    """Read a CA's certificate file, if it exists. Raise FileError if it contains anything else."""
    return _check_kind(certificate_files.read_ca_reply(path), path, certificate_parts.CERTIFICATE)


def _read_issued_file(path: str) -> str:
    """Return as PEM the certificates that the user's Ansible tasks saved from a CA, or "" without a file.

    Other content, such as an error page, gives ``unreadable``, so that only this key fails.
    """
    reply = certificate_files.read_ca_reply(path)
    if reply is None:
        return ""
    if reply.problem and reply.file.content.strip() and not pem.has_private_key_label(reply.file.content):
        return "unreadable"
    _check_kind(reply, path, certificate_parts.CERTIFICATE)
    return reply.text


def _check_kind(file: CertificateFile | None, path: str, kind: str) -> CertificateFile | None:
    """Return ``file``; raise FileError if it exists and has anything but ``kind``: certificates or CSRs."""
    if file is None:
        return None
    content = file.file.content
    # A certificate that a killed program has truncated counts as missing.
    if file.problem and content.strip() and not content.lstrip().startswith(b"-----BEGIN CERTIFICATE"):
        raise FileError(f"{path}: it contains no {kind}, so it is not overwritten; give another path")
    if pem.has_private_key_label(content) or any(part.kind != kind for part in file.parts):
        raise FileError(f"{path}: it contains more than a {kind}, so it is not overwritten; give another path")
    return file


def _install_certificates(
    new_certificates: Sequence[protocol.NewCertificate], items: Mapping[str, protocol.KeyItem], state_dir: str
) -> list[protocol.WriteRow]:
    """Install new certificates, after backing up the old ones and recording each one's CSR and issuer."""
    new_files = []
    old_files = []
    state_files = []
    rows: list[protocol.WriteRow] = []
    for new in new_certificates:
        path = new["path"]
        item = items[path]
        existing = safe_files.read_existing(path)
        digest = hashlib.sha256(existing.content).hexdigest() if existing else ""
        if digest != new["digest"]:
            raise FileError(f"{path}: another process changed it meanwhile; run again")

        certificates = certificate_reading.parse(new["content"].encode(), path)
        backups = installed_certificates.build_backup_files(state_dir, _read_certificate(item))
        backup_path = backups[0].path if backups else ""
        note = installed_certificates.InstallationNote(new["asked"], item["issuer_id"] or "", backup_path)
        state_files.extend(backups)
        state_files.append(installed_certificates.build_note_file(state_dir, certificates[0].der, note))

        new_files.append(_build_certificate_file(item, existing, certificates))
        old_files.append(existing)
        rows.append({"path": path, "replaced": backup_path})

    installed_certificates.store(state_files)
    safe_files.replace_all(new_files, old_files)
    return rows


def _build_certificate_file(
    item: protocol.KeyItem, existing: safe_files.ExistingFile | None, certificates: Sequence[CertificateFacts]
) -> safe_files.NewFile:
    """Return the new certificate file in the existing file's format: PEM, DER, or together with the private key."""
    path = item["certificate"]
    ders = [certificate.der for certificate in certificates]
    if key_bundles.is_requested(item):
        with path_in_errors(path):
            facts = key_bundles.read_facts(existing.content, item["passphrase"]) if existing else None
            if existing is None or facts is None or facts.key_id != certificates[0].key_id:
                raise FileError(f"{path}: it no longer holds the key of the CSR; run again")
            content = key_bundles.replace_contents(existing.content, existing.content, ders, item["passphrase"])
        protection = safe_files.choose_replacement_protection(existing, None, None, None)
    else:
        is_der = existing is not None and existing.content[:1] == b"\x30" and not pem.looks_like_pem(existing.content)
        content = ders[0] if is_der else b"".join(pem.write("CERTIFICATE", der) for der in ders)
        protection = choose_next_protection(existing, None, None, None, _MODE, _MODE)
    return safe_files.NewFile(path, content, **protection, inherit_attributes=True)
