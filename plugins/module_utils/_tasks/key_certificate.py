# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write the CSR and certificate files for key_certificate. The controller validates them.

An error in the files of one item is reported in its row, and does not stop the other items.

Step ``look``: only certificates, CSRs and the answers of issuers leave the host, whatever the paths point to.

Step ``write``: a file is replaced atomically, and only if it is unchanged since the inspection. Its old certificate is
backed up first (installed_certificates.py). Refused certificates are stored, too (refused_certificates.py), and so are
those that cannot be written (uninstalled_certificates.py). A token gets its copy first (stored_certificates.py).
A file that cannot be renamed is written in place, and the step ``look`` completes such a write (in_place.py).
A certificate that is far from valid on this host's clock replaces none that is valid there (clocks.py).

Step ``prove``: keys that cannot sign their CSRs answer a possession challenge (_pki/keys/possession.py).

Step ``self_sign``: signing keys sign their own certificates (self_signing.py). Nothing is written.

Steps ``publish`` and ``withdraw``: see webroot_challenges.py.
"""

from __future__ import annotations

import contextlib
import datetime
import hashlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from .._base import messages, receipt_files, remedies
from .._base.errors import CertificateRefused, FileError, KeyopsError, KeyUnreadable, OptionError, TokenMissing
from .._base.formats import canonical, clocks, times
from .._base.fs import safe_directories, safe_files
from .._base.fs.safe_directories import explain_error
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.batches import StoreContext
from .._base.locations.location import SUCCESSOR_SUFFIX, KeyLocation
from .._base.messages import Message
from .._base.model import KeyFacts
from .._base.remedies import offer
from .._lifecycle.certification import (
    certificate_files,
    held_requests,
    in_place,
    installed_certificates,
    new_directories,
    order_notes,
    own_files,
    refused_certificates,
    uninstalled_certificates,
)
from .._lifecycle.certification.certificate_files import CertificateFile
from .._lifecycle.key_access import key_bundles
from .._lifecycle.key_access.key_files import path_in_errors, read_facts
from .._lifecycle.rotation import issued_files
from .._pki.keys import certificate_parts, pem
from .._pki.usage import certificate_reading
from .._pki.usage.key_evidence import CertificateFacts
from .._protocol import key_certificate as protocol
from .._protocol.common import ErrorRow
from .._protocol.csr import KeyAccess


@dataclass(frozen=True)
class _Installation:
    """The files that install one certificate, and the file that it replaces."""

    der: bytes = field(repr=False)
    replacement: in_place.Replacement = field(repr=False)
    state_files: list[safe_files.NewFile]
    backup_path: str
    former_ca_name: safe_files.NewFile | None
    controller_time: datetime.datetime


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Inspect the CSRs and certificates, install certificates, or handle possession and ACME challenges."""
    if task.step == protocol.PROVE.name:
        return FlowResult(False, _prove_possession(task))
    if task.step == protocol.SELF_SIGN.name:
        return FlowResult(False, _self_sign(task))
    if task.step in (protocol.PUBLISH.name, protocol.WITHDRAW.name):
        _update_challenges(task)
        return FlowResult(False, [])

    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    items = task.params["keys"]
    if task.step != protocol.WRITE.name:
        _check_paths(items)
        return FlowResult(False, [_inspect_item(item, state_dir, task.check_mode) for item in items])

    request = task.read_relay(protocol.WRITE)
    for path, held in request["held"].items():
        held_requests.store(state_dir, path, held)
    notes: protocol.WriteReply = {}
    for refused in request["refused"]:
        refused_certificates.store(state_dir, refused)
        uninstalled_certificates.remove(state_dir, refused["path"])
        held_requests.remove(state_dir, refused["path"])
        notes[refused["path"]] = refused_certificates.read_note(state_dir, refused["path"])

    items_by_path = {item["certificate"]: item for item in items}
    rows = _install_certificates(request["write"], items_by_path, state_dir)
    for new, row in zip(request["write"], rows):
        if row["error"]:
            _keep_uninstalled(new, items_by_path[new["path"]], row["error"], state_dir)
        else:
            refused_certificates.remove_note(state_dir, row["path"])
            uninstalled_certificates.remove(state_dir, row["path"])
            held_requests.remove(state_dir, row["path"])

    failed_paths = {row["path"] for row in rows if row["error"]}
    for path in request["remove"]:
        if path not in failed_paths:
            _remove_issued_files(items_by_path[path])
    for path in request["prepare"]:
        safe_directories.create_if_missing(os.path.dirname(issued_files.build_path(items_by_path[path])))
    return FlowResult(True, rows, relay=notes)


def _prove_possession(task: HostTask[protocol.Options]) -> list[protocol.ProofRow]:
    """Answer each of the controller's challenges with the key of its item."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    items_by_path = {item["certificate"]: item for item in task.params["keys"]}
    rows: list[protocol.ProofRow] = []
    for request in task.read_relay(protocol.PROVE):
        item = items_by_path[request["path"]]
        try:
            rows.append(_answer_challenge(item, request, state_dir))
        except KeyopsError as error:
            steps = remedies.list_steps([error.remedy])
            is_skipped = isinstance(error, TokenMissing)
            rows.append({"answer": "", "problem": str(error), "remedies": steps, "is_skipped": is_skipped})
    return rows


def _answer_challenge(item: protocol.KeyItem, request: protocol.ProofRequest, state_dir: str) -> protocol.ProofRow:
    """Open the store of an item's key, and return the key's answer to a challenge."""
    # Not at the top: most keys sign their CSRs.
    from .._lifecycle.certification.store import explain_missing_key
    from .._stores.openers.signing import open_store

    access = KeyAccess(key=item["key"] or "", passphrase=item["passphrase"], pin=item["pin"])
    if _lacks_pin(item):
        return {"answer": "", "problem": "pin is missing", "remedies": [], "is_skipped": True}
    with contextlib.ExitStack() as stack:
        context = StoreContext([access], state_dir, read_only=False, stack=stack)  # a token must be locked
        key = open_store(KeyLocation.parse(access["key"]).kind, context).find_proving_key(access)
        if key is None:
            raise explain_missing_key()
        if not key.is_challenged:
            return {"answer": "", "problem": "", "remedies": [], "is_skipped": True}
        return {
            "answer": key.answer_challenge(request["key_id"], request["challenge"]),
            "problem": "",
            "remedies": [],
            "is_skipped": False,
        }


def _self_sign(task: HostTask[protocol.Options]) -> list[protocol.SelfSigningRow]:
    """Have the key of each requested item sign its own certificate."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    items_by_path = {item["certificate"]: item for item in task.params["keys"]}
    rows: list[protocol.SelfSigningRow] = []
    for request in task.read_relay(protocol.SELF_SIGN):
        try:
            rows.append(_issue_self_signed(items_by_path[request["path"]], request, state_dir))
        except KeyopsError as error:
            steps = remedies.list_steps([error.remedy])
            rows.append({"issued": "", "problem": str(error), "remedies": steps, "drops_serial": False})
    return rows


def _issue_self_signed(
    item: protocol.KeyItem, request: protocol.SelfSigningRequest, state_dir: str
) -> protocol.SelfSigningRow:
    """Open the store of an item's key, and return the key's new self-signed certificate."""
    # Not at the top: most certificates come from a CA.
    from .._lifecycle.certification import self_signing
    from .._lifecycle.certification.store import explain_missing_key
    from .._stores.openers.signing import open_store

    if not item["key"]:
        raise OptionError("key: is missing; the issuer self_signed signs with it")
    access = KeyAccess(key=item["key"], passphrase=item["passphrase"], pin=item["pin"])
    validity = (times.parse(request["not_before"]), times.parse(request["not_after"]))
    file = _read_certificate(item)
    with contextlib.ExitStack() as stack:
        context = StoreContext([access], state_dir, read_only=False, stack=stack)  # a token must be locked
        key = open_store(KeyLocation.parse(access["key"]).kind, context).find_proving_key(access)
        if key is None:
            raise explain_missing_key()
        own = [facts.der for facts in file.certificates if facts.key_id == key.facts.key_id] if file else []
        return self_signing.issue(key, request["request"], validity, own[0] if own else None)


def _lacks_pin(item: protocol.KeyItem) -> bool:
    return KeyLocation.parse(item["key"] or "").needs_pin and item["pin"] is None


def _update_challenges(task: HostTask[protocol.Options]) -> None:
    """Publish or withdraw the ACME challenges in the webroot."""
    # Not at the top: only an ACME order needs it.
    from .._lifecycle.certification import webroot_challenges

    request = task.read_relay(protocol.PUBLISH)  # both steps have the same relay
    if task.step == protocol.PUBLISH.name:
        webroot_challenges.publish(request["webroot"], request["challenges"])
    else:
        webroot_challenges.withdraw(request["webroot"], request["challenges"])


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError unless every CSR and certificate has an absolute path of its own."""
    claims = []
    for item in items:
        if item["rotation_dir"] and not os.path.isabs(item["rotation_dir"]):
            raise OptionError(f"rotation_dir: {item['rotation_dir']!r} is not an absolute path")
        claims.append(own_files.Claim(item["key"] or "", "path", item["path"]))
        claims.append(own_files.Claim(item["key"] or "", "certificate", item["certificate"]))
    own_files.check(claims)


def _inspect_item(item: protocol.KeyItem, state_dir: str, check_mode: bool) -> protocol.InspectionRow:
    """Return the report on one item's files, or on why they cannot be inspected."""
    try:
        if not check_mode:
            in_place.repair(item["certificate"], state_dir)
        return _read_item(item, state_dir)
    except KeyopsError as error:
        return {
            "request": "",
            "certificate": "",
            "issued": "",
            "digest": "",
            "newer": False,
            "asked": "",
            "issuer_id": "",
            "refused": refused_certificates.build_empty(),
            "held": held_requests.build_empty(),
            "uninstalled": {"path": "", "content": "", "asked": "", "issuer_id": "", "restored": ""},
            "key_id": "",
            "foreign_key": False,
            "error": error.build_row(),
            "target_error": None,
            "issued_error": None,
            "lacks_issued_directory": False,
            "now": times.format_time(times.now()),
        }


def _read_item(item: protocol.KeyItem, state_dir: str) -> protocol.InspectionRow:
    """Return one key's CSR and certificates, and the host's notes on installed and rejected certificates."""
    csr_file = _read_file_of_kind(item["path"], certificate_parts.CSR)
    certificate_file = _read_certificate(item)
    csr_text = csr_file.text if csr_file else ""
    certificate_text = certificate_file.text if certificate_file else ""
    issued = ""
    for path in issued_files.list_paths(item):
        if not (item["issued"] or issued):
            issued = _read_issued_file(path)
    issued_path = issued_files.build_path(item)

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
        "held": held_requests.read(state_dir, item["certificate"]),
        "uninstalled": uninstalled_certificates.read(state_dir, item["certificate"]),
        "key_id": facts.key_id if facts else "",
        "foreign_key": note is None and facts is not None and facts.bound_usage is None,
        "error": None,
        "target_error": _find_target_error(item, csr_file, state_dir),
        "issued_error": _find_issued_error(issued_path) if item["rotation_dir"] else None,
        "lacks_issued_directory": not os.path.lexists(os.path.dirname(issued_path)),
        "now": times.format_time(times.now()),
    }


def _find_target_error(item: protocol.KeyItem, csr_file: CertificateFile | None, state_dir: str) -> ErrorRow | None:
    """Return why a new certificate could not be installed for this item, or None if it could."""
    path = item["certificate"]
    try:
        safe_files.check_target(path, created=new_directories.list_missing(item["key"] or "", item["path"]))
        existing = safe_files.read_existing(path)  # refuses a symbolic link, as the installation does
        if existing and key_bundles.is_requested(item):
            with path_in_errors(path):
                key_bundles.check_rewritable(existing.content, item["passphrase"])
        if csr_file and csr_file.parts:
            in_place.check_replaceable(existing, csr_file.parts[0].key_id)
        installed_certificates.check_writable(state_dir)
    except KeyopsError as error:
        return error.build_row()
    return None


def _find_issued_error(path: str) -> ErrorRow | None:
    """Return why the user's tasks could not write a CA's reply to this path, or None if they could."""
    try:
        safe_files.check_target(path)
    except FileError as error:
        return error.build_row()
    return None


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
        # The PKCS#12 format encrypts certificates too, so only there is a missing password an error.
        if item["key"] and key_bundles.is_keystore(bundle.file.content):
            read_facts(item["key"], item["passphrase"])
        _refuse_unparsable(bundle, path)
        return replace(bundle, parts=tuple(bundle.certificates))
    if not path.endswith(SUCCESSOR_SUFFIX):
        file = _read_file_of_kind(path, certificate_parts.CERTIFICATE)
        _refuse_unparsable(file, path)
        return file

    # The certificate of a successor key may still be as the CA sent it.
    reply = _read_ca_reply(path)
    csr_file = _read_file_of_kind(item["path"], certificate_parts.CSR)
    if reply and csr_file and csr_file.parts:
        return reply.select_chain(csr_file.parts[0].key_id)
    return reply


def _refuse_unparsable(file: CertificateFile | None, path: str) -> None:
    """Raise FileError if a file's certificates are complete but unreadable: other programs may accept them."""
    if file is None or not file.problem:
        return
    content = file.file.content
    if 0 < content.count(b"-----BEGIN CERTIFICATE-----") <= content.count(b"-----END CERTIFICATE-----"):
        raise FileError(f"{file.problem}. It is not replaced; to get a new one, remove the certificates from {path}")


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

    The answers "pending" and "denied" are returned as text. Other content, such as an error page, gives
    ``unreadable``, so that only this key fails.
    """
    reply = certificate_files.read_ca_reply(path)
    if reply is None:
        return ""
    if reply.problem and reply.file.content.strip() and not pem.has_private_key_label(reply.file.content):
        answer = held_requests.parse_answer(reply.file.content.decode(errors="replace"))
        return " ".join(answer) if answer else "unreadable"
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


def install(item: protocol.KeyItem, content: str, now: str, state_dir: str) -> protocol.WriteRow:
    """Install a validated PEM chain that the operator has obtained. The caller prevents concurrent changes."""
    current = _read_certificate(item)
    path = item["certificate"]
    digest = current.digest if current else ""
    new = protocol.NewCertificate(path=path, content=content, digest=digest, asked="", now=now)
    (row,) = _install_certificates([new], {path: item}, state_dir)
    if not row["error"]:
        uninstalled_certificates.remove(state_dir, path)
        held_requests.remove(state_dir, path)
    return row


def _install_certificates(
    new_certificates: Sequence[protocol.NewCertificate], items: Mapping[str, protocol.KeyItem], state_dir: str
) -> list[protocol.WriteRow]:
    """Install new certificates, after backing up the old ones and recording each one's CSR and issuer."""
    installations = {}
    errors = {}
    for new in new_certificates:
        try:
            installations[new["path"]] = _plan_installation(new, items[new["path"]], state_dir)
        except KeyopsError as error:
            errors[new["path"]] = error.build_row()

    for path, failure in _update_stores(installations, items, state_dir).items():
        errors[path] = failure.build_row()
        del installations[path]

    try:
        _write_files(list(installations.values()), state_dir)
    except FileError:  # one batch is faster, but does not reveal whose file it is
        errors.update(_write_separately(installations, state_dir))

    rows: list[protocol.WriteRow] = []
    for new in new_certificates:
        path = new["path"]
        backup_path = "" if path in errors else installations[path].backup_path
        rows.append({"path": path, "replaced": backup_path, "error": errors.get(path)})
    return rows


def _update_stores(
    installations: Mapping[str, _Installation], items: Mapping[str, protocol.KeyItem], state_dir: str
) -> dict[str, KeyopsError]:
    """Put the new certificates into the stores that hold them with their keys; return the errors by path."""
    paths = [path for path in installations if _may_be_stored_with_key(items[path])]
    if not paths:
        return {}
    # Not at the top: key files need no store.
    from .._lifecycle.certification import stored_certificates
    from .._stores.openers.signing import open_store

    # The notes come first, because they tell this host's certificates in a store from those of other hosts.
    state_files = []
    for path in paths:
        state_files += installations[path].state_files
    try:
        installed_certificates.store(state_files)
    except FileError as error:
        return dict.fromkeys(paths, error)
    certificates = [(items[path], installations[path].der) for path in paths]
    return stored_certificates.update(certificates, open_store, state_dir)


def _may_be_stored_with_key(item: protocol.KeyItem) -> bool:
    """Return whether an item's certificate may belong in its key's store. A successor's gets there at the switch."""
    location = KeyLocation.parse(item["key"] or "")
    if not location.capabilities.holds_certificates or location.is_successor:
        return False
    return item["certificate_on_token"] or not _lacks_pin(item)


def _plan_installation(new: protocol.NewCertificate, item: protocol.KeyItem, state_dir: str) -> _Installation:
    """Return the files that install a certificate. Raise FileError if its file has changed since the inspection."""
    path = new["path"]
    existing = safe_files.read_existing(path)
    digest = hashlib.sha256(existing.content).hexdigest() if existing else ""
    if digest != new["digest"]:
        raise FileError(f"{path}: another process changed it meanwhile", offer("run again", "repeat"))

    old = _read_certificate(item)
    chain = certificate_reading.parse(new["content"].encode(), path)
    if old and old.certificates:
        _require_no_clock_conflict(path, chain[0], old.certificates[0])
    new_ders = [certificate.der for certificate in chain]
    new_file = certificate_files.build_new_file(item, existing, certificate_files.complete_chain(new_ders, old))

    backups = installed_certificates.build_backup_files(state_dir, old)
    backup_path = backups[0].path if backups else ""
    note = installed_certificates.InstallationNote(new["asked"], item["issuer_id"] or "", backup_path)
    state_files = [*backups, installed_certificates.build_note_file(state_dir, new_ders[0], note)]
    terms = item.get("terms")  # the item of a supplied certificate is that of key_rotation
    if terms and order_notes.read(state_dir, new_ders[0]) is None:  # one that is tried again keeps its own
        state_files.append(
            order_notes.build_file(state_dir, canonical.hash_bytes(new_ders[0]), order_notes.start(terms))
        )
    former_ca_name = None
    if old and chain[0].is_authority and not path.endswith(SUCCESSOR_SUFFIX):
        # Not at the top: few certificates are a CA's.
        from .._pki.ca import ca_history

        former_ca_name = ca_history.plan_former_name(path, old.certificates, chain[0])
    now = times.parse(new["now"])
    replacement = in_place.Replacement(new_file, existing, chain[0].key_id)
    return _Installation(new_ders[0], replacement, state_files, backup_path, former_ca_name, now)


def _require_no_clock_conflict(path: str, new: CertificateFacts, installed: CertificateFacts) -> None:
    """Raise CertificateRefused if a key's certificate is valid on this host, and its new one is far from that."""
    if new.key_id != installed.key_id:
        return
    conflict = clocks.find_conflict(_read_validity(new), _read_validity(installed), times.now())
    if conflict:
        raise CertificateRefused(f"{path}: {conflict}", clocks.offer_correction())


def _read_validity(certificate: CertificateFacts) -> clocks.Validity | None:
    # Not at the top: only a renewal needs it.
    from .._pki.discovery import describe

    description = describe.describe_certificate(certificate)
    return clocks.parse_validity(description["not_before"], description["not_after"])


def _write_files(installations: Sequence[_Installation], state_dir: str) -> None:
    """Write the backups and installation notes, and then the certificates."""
    state_files = []
    for installation in installations:
        state_files.extend(installation.state_files)
        if installation.former_ca_name:
            safe_directories.create_with_parents(os.path.dirname(installation.former_ca_name.path), 0o755)
            safe_files.replace(installation.former_ca_name)
    installed_certificates.store(state_files)
    for installation in installations:
        installed_certificates.record_time(state_dir, installation.der, installation.controller_time)

    in_place.replace_all([installation.replacement for installation in installations], state_dir)


def _write_separately(installations: Mapping[str, _Installation], state_dir: str) -> dict[str, ErrorRow]:
    """Finish the installations of a failed batch one by one, and return the errors by certificate path."""
    errors = {}
    for path, installation in installations.items():
        try:
            existing = safe_files.read_existing(path)
            if existing is None or existing.content != installation.replacement.new.content:
                _write_files([installation], state_dir)
        except FileError as error:
            errors[path] = error.build_row()
    return errors


def _keep_uninstalled(new: protocol.NewCertificate, item: protocol.KeyItem, failure: ErrorRow, state_dir: str) -> None:
    """Save a certificate whose installation failed for the next run; if that fails too, say so in ``failure``."""
    certificate = protocol.UninstalledCertificate(
        path=uninstalled_certificates.build_path(state_dir, new["path"]),
        content=new["content"],
        asked=new["asked"],
        issuer_id=item["issuer_id"] or "",
        restored="",
    )
    try:
        uninstalled_certificates.store(certificate)
    except FileError as error:
        failure["message"] += f". The issued certificate could not be saved for the next run: {error}"


def _remove_issued_files(item: protocol.KeyItem) -> None:
    """Remove the CA's reply that the user's tasks have written for an item, and warn if that fails."""
    try:
        for path in issued_files.list_paths(item):
            if os.path.lexists(path):
                safe_files.remove(path)
    except FileError as error:
        cause = f"the CA's reply was processed, but its file is still there: {error.cause}"
        messages.report(Message("leftover-ca-reply", cause, error.remedy, place=item["certificate"]))
