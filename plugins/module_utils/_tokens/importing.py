# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Import a private key from a file into a token, usually the owner's card.

The key is passed to the token in plaintext, on the machine that has its file: cards accept keys in this way, and few
can unwrap them. The public key and the certificate are written first and the private key last, so the leftovers of a
killed run are never mistaken for the key. Every attribute is set explicitly, read back and compared, and a key whose
attributes differ is destroyed.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_NAME
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmError,
    KeyUnreadable,
    TokenError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import x509_loading
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, templates, unwrapping
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import describe_import_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.unwrapping import NewKey

try:
    from cryptography.hazmat.primitives.asymmetric import rsa
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

with suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, CertificateType, KeyType, ObjectClass, PKCS11Error


@dataclass(frozen=True)
class KeyToImport:
    """A private key to import, with its certificate.

    Attributes:
        new: The key's usage, public key, label and ID.
        private_key: The key, as cryptography's key object.
        certificate: The certificate in DER, or None.
    """

    new: NewKey
    private_key: Any = field(repr=False)
    certificate: bytes | None = field(default=None, repr=False)


def check_algorithm(algorithm: str) -> None:
    """Raise AlgorithmError unless keys of this algorithm can be imported into a token."""
    if algorithm not in ("rsa-2048", "rsa-3072", "rsa-4096", "ec-p256", "ec-p384", "ec-p521"):
        raise AlgorithmError(
            f"keys of the type {algorithm} cannot be imported into a token; RSA, P-256, P-384 and P-521 are supported"
        )


def write(session: Any, imported: KeyToImport) -> TokenObject:
    """Import a key pair and its certificate into the token, and return the private key as read back from it.

    Raises:
        TokenMisbehaved: The token created the key with other attributes. The new objects are destroyed.
        TokenError: The token refuses or is full. The new objects are destroyed.
    """
    new = imported.new
    created: list[Any] = []
    try:
        public_handle = unwrapping._create_public_key(session, new)
        created.append(public_handle)
        if imported.certificate is not None:
            template = build_certificate_template(imported.certificate, new.label, new.object_id)
            certificate_handle = session.create_object(template)
            created.append(certificate_handle)
        private_handle = _create_private_key(session, imported)
        created.append(private_handle)

        private = objects.read(private_handle, new.public_key)
        templates.check(private, new.usage, new.extractable)
        return private
    except (PKCS11Error, TokenError, KeyUnreadable) as error:
        for handle in reversed(created):
            handle.destroy()
        if isinstance(error, PKCS11Error):
            raise TokenError(
                f"importing the key {new.label!r} into the token: it returned {describe_import_error(error)}"
            ) from error
        raise


def remove(session: Any, key: TokenObject) -> None:
    """Destroy an imported private key on the token, and then every other object with its ID."""
    same_id = {Attribute.TOKEN: True, Attribute.ID: bytes.fromhex(key.object_id)}
    key.handle.destroy()
    for other in list(session.get_objects(same_id)):
        other.destroy()


def _create_private_key(session: Any, imported: KeyToImport) -> Any:
    """Create the private key object on the token and return its handle."""
    template = {
        Attribute.CLASS: ObjectClass.PRIVATE_KEY,
        Attribute.LABEL: imported.new.label,
        Attribute.ID: imported.new.object_id,
        **_build_private_key_attributes(imported),
        **templates.build_private_template(imported.new.usage, imported.new.extractable),
    }
    return templates.create_with_fallback(
        lambda omitted: session.create_object(templates.omit_attributes(template, omitted))
    )


def _build_private_key_attributes(imported: KeyToImport) -> dict[Any, Any]:
    """Return the attributes that hold the private key's type and values (PKCS#11 sections 6.1.3 and 6.3.4)."""
    key = imported.private_key
    numbers = key.private_numbers()
    if isinstance(key, rsa.RSAPrivateKey):
        public = numbers.public_numbers
        parts = {
            Attribute.MODULUS: public.n,
            Attribute.PUBLIC_EXPONENT: public.e,
            Attribute.PRIVATE_EXPONENT: numbers.d,
            Attribute.PRIME_1: numbers.p,
            Attribute.PRIME_2: numbers.q,
            Attribute.EXPONENT_1: numbers.dmp1,
            Attribute.EXPONENT_2: numbers.dmq1,
            Attribute.COEFFICIENT: numbers.iqmp,
        }
        attributes = {Attribute.KEY_TYPE: KeyType.RSA}
        for name, part in parts.items():
            attributes[name] = part.to_bytes((part.bit_length() + 7) // 8, "big")
        return attributes

    size = (key.curve.key_size + 7) // 8
    return {
        Attribute.KEY_TYPE: KeyType.EC,
        Attribute.EC_PARAMS: bytes.fromhex(BY_NAME[imported.new.algorithm].parameters[0]),
        Attribute.VALUE: numbers.private_value.to_bytes(size, "big"),
    }


def build_certificate_template(der: bytes, label: str, object_id: bytes) -> dict[Any, Any]:
    """Return the template of a public, unmodifiable certificate object (PKCS#11 section 4.6.3)."""
    certificate = x509_loading.load_certificate(der)
    serial = certificate.serial_number
    serial_bytes = serial.to_bytes(serial.bit_length() // 8 + 1, "big")
    return {
        Attribute.CLASS: ObjectClass.CERTIFICATE,
        Attribute.CERTIFICATE_TYPE: CertificateType.X_509,
        Attribute.TOKEN: True,
        Attribute.PRIVATE: False,
        Attribute.MODIFIABLE: False,
        Attribute.LABEL: label,
        Attribute.ID: object_id,
        Attribute.SUBJECT: certificate.subject.public_bytes(),
        Attribute.ISSUER: certificate.issuer.public_bytes(),
        Attribute.SERIAL_NUMBER: b"\x02" + bytes([len(serial_bytes)]) + serial_bytes,  # a DER INTEGER
        Attribute.VALUE: certificate.public_bytes(Encoding.DER),
    }
