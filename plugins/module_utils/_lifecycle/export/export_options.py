# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the options of key_export before any key is read.

A key on a token cannot be exported; only a recovery moves it to another token.

The option ``format`` chooses between a token and two file formats, each with its own rules and results.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import cast

from ..._base.errors import FormatError, KeyReferenceError, OptionError, record_missing_library
from ..._base.formats import times
from ..._base.fs import safe_files
from ..._base.locations.location import TOKEN, KeyLocation
from ..._custody.sealing import agent_certificate as sealing_certificates
from ..._custody.sealing import cms_parts
from ..._pki.keys import pem, reference
from ..._protocol.key_export import EncryptToOption, ExportItem, KeyItem
from ..key_access.key_files import read_mode
from ..pkcs12 import envelope, passwords
from ..pkcs12.export_profiles import PROFILES, Profile
from ..pkcs12.pkcs12_mac import HMAC, PBMAC1
from .export_failures import ExportFailures

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class PasswordDelivery:
    """The delivery of a generated password to the key owner.

    Attributes:
        recipient: The DER certificate or public key to which the password is encrypted.
        dest: The path of the encrypted password message, or None to store it in the vault.
    """

    recipient: bytes = field(repr=False)
    dest: str | None = None


@dataclass(frozen=True)
class ExportSpec:
    """One validated item of ``exports``.

    Attributes:
        item: The item's options.
        dest: The path of the file, or the URI of the key on a token.
        password_delivery: The delivery of the generated password, or None if no password is generated.
        envelope_certificate: The owner's DER certificate to which the whole file is encrypted, or None.
        position: The item's index in ``exports``.
    """

    item: ExportItem = field(repr=False)
    dest: str
    format: str
    profile: Profile
    mac: str
    password_delivery: PasswordDelivery | None = None
    envelope_certificate: bytes | None = field(default=None, repr=False)
    mode: int | None = None
    position: int = 0

    @property
    def password(self) -> str:
        """The option ``password``, which is set for every file whose password is not generated."""
        return cast(str, self.item["password"])

    @property
    def encrypt_to(self) -> EncryptToOption:
        """The option ``encrypt_to``, which names the recipient to whom the whole exported file is encrypted.

        Use it only for such an export, which is one with an ``envelope_certificate``.
        """
        return cast(EncryptToOption, self.item["encrypt_to"])

    @property
    def mail(self) -> envelope.MailHeader:
        """The header of the S/MIME mail that has the exported file as its attachment."""
        options = self.encrypt_to
        stem = os.path.splitext(os.path.basename(self.dest))[0]
        extension = ".pem" if self.format == "pkcs8" else ".p12"
        return envelope.MailHeader(options["from"] or "", options["to"] or "", options["subject"], stem + extension)

    @property
    def can_decrypt_on_host(self) -> bool:
        """Whether the task's password is sufficient to decrypt the exported file."""
        return self.password_delivery is None and self.envelope_certificate is None


def read_specs(items: Sequence[ExportItem], failures: ExportFailures) -> list[ExportSpec]:
    """Return the valid items of the option ``exports``. No output may overwrite an input or another output."""
    specs = []
    input_paths: set[str] = set()
    for position, item in enumerate(items):
        for key in item["keys"]:
            input_paths.update(map(os.path.realpath, _list_input_paths(key)))
        if position not in failures:
            with failures.catch(position):
                specs.append(replace(_read_spec(item), position=position))

    output_counts: Counter[str] = Counter()
    for spec in specs:
        output_counts.update(_list_output_paths(spec))
    for spec in specs:
        with failures.catch(spec.position):
            _check_outputs(spec, output_counts, input_paths)
    return [spec for spec in specs if spec.position not in failures]


def _list_output_paths(spec: ExportSpec) -> list[str]:
    if spec.password_delivery and spec.password_delivery.dest:
        return [spec.dest, spec.password_delivery.dest]
    return [spec.dest]


def _check_outputs(spec: ExportSpec, output_counts: Counter[str], input_paths: Collection[str]) -> None:
    """Raise OptionError if a file of an export is also written or read elsewhere in the task."""
    for path in _list_output_paths(spec):
        if output_counts[path] > 1:
            raise OptionError("exports: two of them would write the same file")
        if os.path.realpath(path) in input_paths:
            raise OptionError(f"exports: {path} would be overwritten, but is also read as a key or certificate")


def _list_input_paths(key: KeyItem) -> list[str]:
    """Return the paths of a key's file, its certificate and its chain."""
    paths = [key["key"], key["certificate"], *key["chain"]]
    return [path for path in paths if path]


def _read_spec(item: ExportItem) -> ExportSpec:
    """Validate one item of the option ``exports``."""
    if not item["keys"]:
        raise OptionError("keys: name at least one key")
    for key in item["keys"]:
        location = KeyLocation.parse(key["key"])
        if location.capabilities.wraps_keys:
            raise KeyReferenceError(
                "key: a key on a token never leaves it in plaintext, so it cannot be exported. If it is a decryption "
                "key, archive it, and recover it into the other token"
            )
    _check_windows_provider(item)
    if item["format"] == "token":
        return _read_token_spec(item)

    if item["pin"] is not None or item["extractable"]:
        raise OptionError("pin, extractable: these options apply only to tokens; leave them out, or give format: token")
    if item["format"] == "pkcs8":
        _check_pkcs8(item)
    if item["mac"] == PBMAC1 and (item["format"] != "pkcs12" or item["profile"] != "modern"):
        raise OptionError("mac: pbmac1 requires format: pkcs12 with profile: modern")

    spec = ExportSpec(
        item=item,
        dest=_read_path(item["dest"], "dest"),
        format=item["format"],
        profile=PROFILES[item["profile"]],
        mac=item["mac"],
        password_delivery=_read_password_delivery(item),
        mode=None if item["mode"] is None else read_mode(item["mode"]),
    )
    if item["encrypt_to"]:
        certificate = _read_recipient_certificate(item["encrypt_to"]["certificate"], "encrypt_to.certificate")
        spec = replace(spec, envelope_certificate=certificate)
        envelope.check_mail_header(spec.mail)
    return spec


def _read_token_spec(item: ExportItem) -> ExportSpec:
    """Validate an item of the option ``exports`` whose destination is a PKCS#11 token."""
    for option in ("password", "password_to", "encrypt_to", "owner", "group"):
        if item[option] is not None:
            raise OptionError(f"{option}: it does not apply to a key on a token; leave it out")
    # The value ``format: token`` names a kind of store.
    if KeyLocation.parse(item["dest"]).kind is not TOKEN or len(item["keys"]) != 1:
        raise OptionError("format: token takes one key, and its dest is a pkcs11: URI")
    # Imported lazily: an export to a file needs no token code.
    from ..._base.locations import uri

    uri.parse_key(item["dest"])
    return ExportSpec(item, item["dest"], "token", PROFILES["modern"], HMAC)


def _check_windows_provider(item: ExportItem) -> None:
    """Raise OptionError unless ``windows_provider`` is unset, or a valid provider name for a PKCS#12 file."""
    provider = item["windows_provider"]
    if provider is None:
        return
    if item["format"] != "pkcs12":
        raise OptionError("windows_provider: only a PKCS#12 file names a provider; omit it, or give format: pkcs12")
    if not (provider.isprintable() and provider == provider.strip() and 1 <= len(provider) <= 255):
        raise OptionError("windows_provider: give the name as certutil -csplist shows it, 1 to 255 characters")


def _check_pkcs8(item: ExportItem) -> None:
    """Raise OptionError unless an export to a PKCS#8 file has exactly one key, and no ``profile: windows``."""
    if len(item["keys"]) != 1:
        raise OptionError("keys: a PKCS#8 file holds one key; give format: pkcs12 for several")
    if item["profile"] == "windows":
        raise OptionError("profile: Windows imports PKCS#12; give format: pkcs12, or another profile")


def _read_path(text: str, option: str) -> str:
    """Return the normalized path in an option, or raise an OptionError that names the option."""
    try:
        return reference.parse_path(text).path
    except KeyReferenceError as error:
        raise OptionError(f"{option}: {str(error).removeprefix('key: ')}") from error


def _read_password_delivery(item: ExportItem) -> PasswordDelivery | None:
    """Validate the password options, and return how to deliver a generated password; None if the task gives one."""
    password_to = item["password_to"]
    if (item["password"] is None) == (password_to is None):
        raise OptionError("password: give either password, or password_to to have one generated")
    if password_to is None:
        passwords.check(item["password"] or "")
        return None

    if (password_to["dest"] is None) != bool(password_to["vault"]):
        raise OptionError("password_to: give either dest, for a file on this host, or vault: true")
    if (password_to["certificate"] is None) == (password_to["public_key"] is None):
        raise OptionError("password_to: give either the owner's certificate or public_key")

    if password_to["certificate"] is not None:
        recipient = _read_recipient_certificate(password_to["certificate"], "password_to.certificate")
    else:
        recipient = _read_public_key(password_to["public_key"] or "")
    if not password_to["dest"]:
        return PasswordDelivery(recipient)
    return PasswordDelivery(recipient, _read_path(password_to["dest"], "password_to.dest"))


def _read_recipient_certificate(text: str, option: str) -> bytes:
    """Return a recipient's PEM certificate as DER, and check that it allows encryption. It may have expired."""
    certificate = sealing_certificates.read_certificate(text, option, None)
    sealing_certificates.check_can_encrypt(certificate, option)
    return certificate


def _read_public_key(text: str) -> bytes:
    """Return a recipient's PEM public key as DER, or raise OptionError if it is not suitable for encryption."""
    if pem.has_private_key_label(text):
        raise OptionError("password_to.public_key: holds a private key; replace that key, because it was disclosed")
    try:
        loaded = serialization.load_der_public_key(pem.read_single_block(text, pem.PUBLIC_KEY))
        data: bytes = loaded.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        cms_parts.read_key_recipient(data)
    except (ValueError, TypeError, UnsupportedAlgorithm, FormatError) as error:
        raise OptionError(
            "password_to.public_key: is not a PEM public key (BEGIN PUBLIC KEY) that is suitable for encryption: RSA "
            "of at least 2048 bits, or P-256, P-384 or P-521"
        ) from error
    return data


def require_writable(spec: ExportSpec) -> None:
    """Check that an export's files can be created, and that its recipients' certificates are valid now.

    This is called only for an export that will be written, so an existing file that is encrypted to a certificate that
    has since expired stays as it is.

    Raises:
        FileError, OptionError: The export cannot be written; the message names the option.
    """
    recipients = (("encrypt_to", spec.item["encrypt_to"]), ("password_to", spec.item["password_to"]))
    for option, recipient in recipients:
        certificate = recipient.get("certificate") if recipient else None
        if certificate:
            sealing_certificates.read_certificate(certificate, f"{option}.certificate", times.now())

    for path in _list_output_paths(spec):
        safe_files.check_target(path, spec.item["owner"], spec.item["group"])
