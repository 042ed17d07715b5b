# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Import a private key from a file or from memory into a token, such as the owner's card.

The key is passed to the token in plaintext, on the machine that has its file: cards accept keys in this way, and few
can unwrap them. The public key and the certificate are written first and the private key last, so the leftovers of a
killed run are never mistaken for the key. Every attribute is set explicitly, read back and compared, and a key whose
attributes differ is destroyed.

An HSM that stores a pair as one object gets only the private key, and then the certificate.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from ..._base.algorithms import BY_NAME
from ..._base.errors import AlgorithmError, KeyUnreadable, TokenError, record_missing_library
from ..._base.formats import x509_loading
from ..._base.formats.serial_numbers import SerialNumber
from . import deviations, new_objects, objects, templates, unwrapping
from .library import describe_import_error, token_errors
from .objects import TokenObject
from .unwrapping import NewKey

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
    known = deviations.find(session.token)
    if known.relabelling == "by_id":  # any other ID would take the place of the label
        imported = replace(imported, new=replace(imported.new, object_id=imported.new.label.encode()))
    new = imported.new
    created: list[Any] = []
    try:
        if not known.derives_public_keys:
            created.append(unwrapping._create_public_key(session, new))
            created += _create_certificate(session, imported)
        private_handle = _create_private_key(session, imported)
        created.append(private_handle)
        if known.derives_public_keys:
            private_handle = created[-1] = _find_new_private_key(session, private_handle, new)
            created += _create_certificate(session, imported)

        private = objects.read(private_handle, new.public_key)
        templates.check(private, new.usage, new.extractable, new.unwraps)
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


def find_public_key(session: Any, key: TokenObject) -> TokenObject | None:
    """Return the public key object of an imported private key, or None."""
    query = {Attribute.CLASS: ObjectClass.PUBLIC_KEY, Attribute.ID: bytes.fromhex(key.object_id)}
    with token_errors(f"reading the public key of {key.label!r}"):
        handles = list(session.get_objects(query))
        return objects.read(handles[0], key.public_key) if handles else None


def _find_new_private_key(session: Any, returned: Any, new: NewKey) -> Any:
    """Return the handle of a private key that was just created. A library may have returned that of its public key."""
    if returned[Attribute.CLASS] == ObjectClass.PRIVATE_KEY:
        return returned
    handles = list(session.get_objects({Attribute.CLASS: ObjectClass.PRIVATE_KEY, Attribute.ID: new.object_id}))
    if len(handles) != 1:
        raise TokenError(f"the token has {len(handles)} private keys with the ID of the imported key {new.label!r}")
    return handles[0]


def _create_certificate(session: Any, imported: KeyToImport) -> list[Any]:
    """Create the key's certificate object, if it has one, and return the new handles."""
    if imported.certificate is None:
        return []
    template = build_certificate_template(imported.certificate, imported.new.label, imported.new.object_id)
    omitted = deviations.find(session.token).omitted_certificate_attributes
    return [new_objects.create(session, templates.omit_attributes(template, omitted))]


def _create_private_key(session: Any, imported: KeyToImport) -> Any:
    """Create the private key object on the token and return its handle."""
    template = {
        Attribute.CLASS: ObjectClass.PRIVATE_KEY,
        Attribute.LABEL: imported.new.label,
        Attribute.ID: imported.new.object_id,
        **_build_private_key_attributes(imported),
        **templates.build_private_template(imported.new.usage, imported.new.extractable, unwraps=imported.new.unwraps),
    }
    template = templates.omit_attributes(template, deviations.find(session.token).omitted_attributes)
    return templates.create_with_fallback(
        lambda omitted: new_objects.create(session, templates.omit_attributes(template, omitted))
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
    serial_bytes = SerialNumber(certificate.serial_number).encode()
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
