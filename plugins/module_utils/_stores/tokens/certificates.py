# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a key's certificate on its token, under the key's ID. Java and mail clients see no key without one.

- A certificate is written if the item requires that, or if the token has an earlier one of the key or of the key that
  had its label. Only a required certificate fails a task; otherwise a token's refusal is a warning.
- The new certificate is written before any other is changed, so a killed run leaves the evidence that the next run
  needs. A card refuses two certificates with one ID, so there a killed renewal can leave none.
- The certificate of a predecessor gets the predecessor's label, so that old data stays readable.
- A delivered key's other certificates (further_certificates.py) are removed only with the key.
- Hosts that share a key may have different certificates. Each leaves another host's valid certificate if that is newer
  than its own, so all agree on one.
"""

from __future__ import annotations

import contextlib
import datetime
import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, field

from ..._base import call_memory, messages
from ..._base.errors import FormatError, TokenError
from ..._base.formats import times, x509_loading
from ..._base.locations.location import build_predecessor_name, build_successor_name
from ..._base.messages import Message
from ..._base.remedies import Remedy, offer
from ..._custody.sealing.agent_certificate import get_validity_time
from ..._lifecycle.certification import installed_certificates
from ..._lifecycle.certification.store import WantedCertificate
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._pki.keys import identity
from ..._pki.tokens import deviations, importing, key_pairs, new_objects, templates
from ..._pki.tokens.library import describe_write_error, token_errors
from ..._pki.tokens.objects import TokenObject

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import Attribute, ObjectHandleInvalid, PKCS11Error


@dataclass(frozen=True)
class _Facts:
    """What is compared of a valid certificate."""

    der: bytes = field(repr=False)
    key_id: str
    subject: bytes
    not_before: datetime.datetime
    not_after: datetime.datetime


@dataclass(frozen=True)
class StoredCertificate:
    """A certificate object. ``facts`` is None if its value is invalid, as after an interrupted write."""

    item: TokenObject
    der: bytes = field(repr=False)
    facts: _Facts | None

    @property
    def key_id(self) -> str | None:
        """The ID of the certified key, if the certificate is valid."""
        return self.facts.key_id if self.facts else None


@dataclass(frozen=True)
class Update:
    """The changes to the certificates of one key.

    Attributes:
        new: The DER certificate to write under ``label``; None if the token has it.
        obsolete: The certificates to remove.
        relabelled: The certificates of predecessors, each with its new label.
    """

    key: TokenObject
    new: bytes | None = field(repr=False)
    label: str
    obsolete: list[StoredCertificate]
    relabelled: list[tuple[StoredCertificate, str]] = field(default_factory=list)

    @property
    def has_changes(self) -> bool:
        """Whether applying it changes the token."""
        return bool(self.new or self.obsolete or self.relabelled)


def keep_current(token: OpenToken, key: TokenObject, wanted: WantedCertificate, state_dir: str) -> bool:
    """Bring a key's certificate on its token up to date, and return whether that has changed the token.

    Raises:
        TokenError: The token refuses a required certificate.
    """
    update = plan_upkeep(token, key, wanted, state_dir)
    if not update.has_changes:
        return False
    try:
        apply(token, update)
    except TokenError as error:
        if wanted.is_required:
            remedy = (error.remedy or Remedy("fix that")) + " and run again, or remove the option"
            raise TokenError(f"certificate_on_token: {error.cause}", remedy) from error
        cause = (
            f"the certificate of the key {key.label!r} on the token {token.facts.label!r} is outdated ({error.cause})"
        )
        remedy = error.remedy or offer("replace or delete it with the token's own tools", "correct")
        messages.report(Message("outdated-certificate-on-token", cause, remedy, key_id=key.key_id or ""))
        return False
    return True


def plan_upkeep(token: OpenToken, key: TokenObject, wanted: WantedCertificate, state_dir: str) -> Update:
    """Return the changes that keep a key's certificate current. There are none if no certificate belongs there."""
    current = _parse(wanted.der)
    if current is None:
        if wanted.is_required:
            raise FormatError("certificate_on_token: the key's certificate is not valid X.509; have a new one issued")
        return Update(key, None, key.label, [])

    own = []
    for stored in _list_replaceable(token, key):
        is_version = stored.facts is None or stored.facts.subject == current.subject
        if wanted.is_required or is_version or installed_certificates.was_installed(state_dir, stored.der):
            own.append(stored)
    orphaned, relabelled = _list_of_former_keys(token, key, wanted.replaced_key_id)
    earlier = own + orphaned + [stored for stored, _label in relabelled]
    if not (earlier or wanted.is_required):
        return Update(key, None, key.label, [])

    # Java's alias for the key is the certificate's label.
    labels = [stored.item.label for stored in earlier if stored.item.label not in ("", build_successor_name(key.label))]
    der = _choose_certificate(current, own, state_dir)
    kept = next((stored for stored in own if stored.der == der and stored.item.label in labels), None)
    obsolete = [stored for stored in own if stored is not kept]
    return Update(key, None if kept else der, labels[0] if labels else key.label, obsolete + orphaned, relabelled)


def plan_replacement(token: OpenToken, key: TokenObject, der: bytes) -> Update:
    """Return the changes after which a key has this certificate in place of its earlier ones."""
    own = _list_replaceable(token, key)
    orphaned, _relabelled = _list_of_former_keys(token, key, None)
    kept = next((stored for stored in own if stored.der == der), None)
    obsolete = [stored for stored in own if stored is not kept]
    return Update(key, None if kept else der, key.label, obsolete + orphaned)


def apply(token: OpenToken, update: Update) -> None:
    """Write, relabel and remove certificates as planned; raise TokenError if the token refuses."""
    if not token.capabilities.can_copy:
        _destroy(token, update.obsolete)
    if update.new:
        write(token, update.new, update.label, update.key.object_id)
    for stored, label in update.relabelled:
        _relabel(token, stored, label)
    if token.capabilities.can_copy:
        _destroy(token, update.obsolete)


def remove(token: OpenToken, key: TokenObject) -> None:
    """Remove the certificates of a key that is about to be destroyed; raise TokenError if the token refuses."""
    linked = [item for item in token.objects if item.kind == "certificate" and item.object_id in (key.object_id, "")]
    own = [stored for stored in map(_read, linked) if stored.key_id == key.key_id]
    _destroy(token, [stored for stored in own if stored.item.attributes.get("destroyable", True)])


def _choose_certificate(current: _Facts, own: Iterable[StoredCertificate], state_dir: str) -> bytes:
    """Return the newest among this host's current certificate and the unexpired ones that other hosts have stored."""
    candidates = [current]
    for stored in own:
        facts = stored.facts
        if facts is None or installed_certificates.was_installed(state_dir, stored.der):
            continue
        if facts.key_id == current.key_id and facts.not_after > times.now():
            candidates.append(facts)
    return max(candidates, key=lambda candidate: (candidate.not_before, candidate.der)).der


def build_label_suffix(der: bytes) -> str:
    """Return the end of the label that marks a certificate as one that stays with its key, for old mail."""
    return f" {hashlib.sha256(der).hexdigest()[:8]}"


def is_kept_for_old_mail(stored: StoredCertificate) -> bool:
    """Return whether a delivery has stored a certificate next to its key's current one."""
    return stored.item.label.endswith(build_label_suffix(stored.der))


def _list_replaceable(token: OpenToken, key: TokenObject) -> list[StoredCertificate]:
    return [stored for stored in _list_of_key(token, key) if not is_kept_for_old_mail(stored)]


def list_all(token: OpenToken) -> list[StoredCertificate]:
    """Return all certificate objects on a token."""
    return [_read(item) for item in token.objects if item.kind == "certificate"]


def _list_of_key(token: OpenToken, key: TokenObject) -> list[StoredCertificate]:
    """Return the certificate objects with a key's ID. An empty ID links nothing, so there the public key decides."""
    same_id = [_read(item) for item in token.objects if item.kind == "certificate" and item.object_id == key.object_id]
    return [stored for stored in same_id if key.object_id or stored.key_id == key.key_id]


def _list_of_former_keys(
    token: OpenToken, key: TokenObject, replaced_key_id: str | None
) -> tuple[list[StoredCertificate], list[tuple[StoredCertificate, str]]]:
    """Return the certificates of the keys that had this key's label: of destroyed ones, and of predecessors.

    Apart from ``replaced_key_id``, they are recognized by the kind of ID that this collection gives its keys. Other
    certificates with the label, such as a CA's, have other IDs.
    """
    orphaned = []
    relabelled = []
    for item in token.objects:
        if item.kind != "certificate" or item.object_id == key.object_id:
            continue
        if item.label != key.label and replaced_key_id is None:
            continue
        stored = _read(item)
        if stored.key_id is None:
            continue
        had_label = item.label == key.label and item.object_id == stored.key_id[:40]
        if not (had_label or stored.key_id == replaced_key_id):
            continue

        predecessor_label = build_predecessor_name(key.label, stored.key_id)
        owner_label = _find_owner_label(token, stored)
        if owner_label is None:
            orphaned.append(stored)
        elif owner_label == predecessor_label and item.label != predecessor_label:
            relabelled.append((stored, predecessor_label))
    return orphaned, relabelled


def _find_owner_label(token: OpenToken, stored: StoredCertificate) -> str | None:
    """Return the label of the private key with a certificate's ID or, if that is empty, with its public key."""
    object_id = stored.item.object_id
    for private in reversed(token.list_private_keys(None)):
        is_owner = private.object_id == object_id if object_id else private.key_id == stored.key_id
        if is_owner:
            return private.label
    return None


def _read(item: TokenObject) -> StoredCertificate:
    return StoredCertificate(item, item.value, call_memory.compute_once(_parse, item.value))


def _parse(der: bytes) -> _Facts | None:
    """Return the facts of a certificate, or None if the library cannot read it."""
    try:
        with x509_loading.translate_errors():
            certificate = x509_loading.load_certificate(der)
            return _Facts(
                der=der,
                key_id=identity.key_id_of_public_key(certificate.public_key()),
                subject=certificate.subject.public_bytes(),
                not_before=get_validity_time(certificate, "not_valid_before"),
                not_after=get_validity_time(certificate, "not_valid_after"),
            )
    except FormatError:
        return None


def write(token: OpenToken, der: bytes, label: str, object_id: str) -> None:
    """Create a certificate object; raise TokenError if the token refuses."""
    token.require_owner_access()
    template = importing.build_certificate_template(der, label, bytes.fromhex(object_id))
    omitted = deviations.find(token.token).omitted_certificate_attributes
    try:
        new_objects.create(token.session, templates.omit_attributes(template, omitted))
    except PKCS11Error as error:
        raise TokenError(f"writing the certificate: the token returned {describe_write_error(error)}") from error


def _relabel(token: OpenToken, stored: StoredCertificate, label: str) -> None:
    """Change a certificate's label: in place on a card, and otherwise by a copy, which a killed run may have left."""
    if token.capabilities.relabelling == "by_id":
        return  # It has been renamed with its key.
    if not token.capabilities.can_copy:
        try:
            stored.item.handle[Attribute.LABEL] = label
        except PKCS11Error as error:
            raise TokenError(f"relabelling a certificate: the token returned {describe_write_error(error)}") from error
        return

    same_label = [_read(item) for item in token.objects if item.kind == "certificate" and item.label == label]
    if not any(other.der == stored.der for other in same_label):
        write(token, stored.der, label, stored.item.object_id)
    _destroy(token, [stored])


def _destroy(token: OpenToken, certificates: Iterable[StoredCertificate]) -> None:
    """Destroy certificate objects. Only a card takes several steps for that, and so needs them marked first."""
    for stored in certificates:
        if token.capabilities.can_copy:
            # Another host that shares the token may just have destroyed it.
            with token_errors("removing a certificate"), contextlib.suppress(ObjectHandleInvalid):
                stored.item.handle.destroy()
        else:
            key_pairs.destroy_object(stored.item)
        token.objects = [item for item in token.objects if item is not stored.item]
