# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store certificates on tokens with the ID and the label of their keys, where programs search for them.

1. Read and check everything: each certificate must match its key.
2. Write each missing certificate, and then remove those that it replaces. A killed run leaves both, and the next run
   removes the old one. A card refuses a second certificate with the same ID, so there the old one is removed first, and
   a killed run leaves none. A certificate replaces every other certificate of its key, and that of a removed key which
   had the same label.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from .._base import receipt_files
from .._base.errors import FileMissing, FormatError, KeyNotFound, OptionError, record_missing_library
from .._base.formats import times, x509_loading
from .._base.formats.serial_numbers import SerialNumber
from .._base.host_task import FlowResult, HostTask
from .._base.locations import uri as uris
from .._base.locations.location import KeyLocation
from .._custody.sealing.agent_certificate import get_validity_time
from .._lifecycle.certification import certificate_files
from .._lifecycle.key_access.key_files import choose_lock_directory
from .._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey, key_in_errors
from .._pki.keys import identity, reference, token_facts
from .._pki.tokens import session
from .._pki.tokens.objects import TokenObject
from .._protocol import hsm_certificate as protocol
from .._stores.tokens import certificates, destruction

try:
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class _KeyAndCertificate:
    """A key and its certificate. In check mode, ``token`` and ``key`` are None if the key does not exist yet."""

    item: protocol.KeyItem = field(repr=False)
    certificate: Any = field(repr=False)
    token: OpenToken | None = None
    key: TokenObject | None = None

    @property
    def content(self) -> bytes:
        """The certificate in DER."""
        return bytes(self.certificate.public_bytes(Encoding.DER))


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Store each key's certificate on the key's token, and remove the certificates that it replaces.

    Raises:
        KeyopsError: The message names the key. Nothing is changed until every certificate is matched with its key.
    """
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    requested = [_read_item(item) for item in task.params["keys"]]
    with OpenTokens(requested, choose_lock_directory(state_dir, task.check_mode), missing_ok=task.check_mode) as tokens:
        for token in tokens.all:
            token.read_objects(in_full=True)
        pairs = [
            _find_key_and_certificate(item, tokens.get_token(item["key"]), task.check_mode)
            for item in task.params["keys"]
        ]  # 1

        if not task.check_mode:
            for token in tokens.all:
                destruction.remove_leftovers(token)

        rows = []
        for pair in pairs:
            with key_in_errors(pair.item["key"]):
                changed = _store_certificate(pair, task.check_mode)  # 2
                rows.append(_build_result_row(pair, changed, state_dir))
    return FlowResult(any(row["changed"] for row in rows), rows)


def _read_item(item: protocol.KeyItem) -> RequestedKey:
    """Return the PKCS#11 URI and the PIN of one item of the module option ``keys``."""
    with key_in_errors(item["key"]):
        if KeyLocation.parse(item["key"]).file is not None:
            reference.parse_path(item["key"])  # a malformed path has an error of its own
            raise OptionError("key: is a file; this module stores certificates only for keys on a token")
        uri = uris.parse_key(item["key"])
        return RequestedKey(item["key"], uri, session.choose_pin(item["pin"], uri))


def _find_key_and_certificate(item: protocol.KeyItem, token: OpenToken | None, check_mode: bool) -> _KeyAndCertificate:
    """Read the certificate that an item of the option ``keys`` names, and find its private key on the token.

    Raise an error if they do not match, or if the key is missing outside check mode.
    """
    with key_in_errors(item["key"]):
        certificate = _read_certificate(item["certificate"])
        key_pair = None
        if token:
            key_pair = token.find_key(uris.parse_key(item["key"]))
        if key_pair is None:
            if check_mode:
                return _KeyAndCertificate(item, certificate)
            raise KeyNotFound("there is no such private key on the token; generate it with private_key first")

        key_id = token_facts.read_facts(key_pair.private).key_id
        if key_id != identity.key_id_of_public_key(certificate.public_key()):
            raise OptionError(f"certificate: {item['certificate']} belongs to another key")
        return _KeyAndCertificate(item, certificate, token, key_pair.private)


def _read_certificate(path: str) -> Any:
    """Return the first certificate in a PEM or DER file."""
    found = certificate_files.read(path)
    if found is None:
        raise FileMissing(f"certificate: {path} does not exist; have the certificate issued first")
    try:
        return x509_loading.load_certificate(found.certificates[0].der)
    except (IndexError, FormatError) as error:
        raise OptionError(f"certificate: {path} holds no certificate in PEM or DER") from error


def _store_certificate(pair: _KeyAndCertificate, check_mode: bool) -> bool:
    """Store a key's certificate on its token unless it is there, and remove the certificates that it replaces.

    Returns:
        Whether the token changes. In check mode, nothing is written or removed.
    """
    if pair.token is None or pair.key is None:
        return True
    update = certificates.plan_replacement(pair.token, pair.key, pair.content)
    if update.new:
        pair.token.require_owner_access()
    if not check_mode:
        certificates.apply(pair.token, update)
    return update.has_changes


def _build_result_row(pair: _KeyAndCertificate, changed: bool, state_dir: str) -> protocol.Row:
    """Return the entry of the module's ``results`` that describes a certificate, its key and their token."""
    token = pair.token
    key = pair.key
    key_id = identity.key_id_of_public_key(pair.certificate.public_key())
    return {
        "key": pair.item["key"],
        "certificate": pair.item["certificate"],
        "changed": changed,
        "token": token.facts.label if token else None,
        "serial": token.facts.serial if token else None,
        "object": key.label if key else None,
        "id": key.object_id if key else None,
        "key_id": key_id,
        "archived": receipt_files.read_receipt(state_dir, key_id) is not None,
        "signs": token_facts.may_sign(key.attributes) if key else None,
        "subject": pair.certificate.subject.rfc4514_string(),
        "serial_number": str(SerialNumber(pair.certificate.serial_number)),
        "not_after": times.format_time(get_validity_time(pair.certificate, "not_valid_after")),
    }
