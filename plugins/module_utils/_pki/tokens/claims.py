# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Correct the attributes that tokens misreport.

If a library's usage attributes are constants (deviations.py), a key's usage follows from its allowed mechanisms. In
doubt, the key counts as one that signs, and so is never archived.

OpenSC reports every key as MODIFIABLE, and none as SENSITIVE.
On a token that cannot copy objects, both attributes are tested with the key itself. A usage attribute is set to its
current value: this changes nothing, and a token that refuses it allows no change of usage. Then a private value is
requested. Tokens that can copy objects are believed, because a MODIFIABLE key may really gain a usage there.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from . import deviations
from .library import expose_all_operations, get_error_name

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, Mechanism, PKCS11Error
    from pkcs11.exceptions import FunctionNotSupported

#: Errors with which a token refuses an operation. Any other error proves nothing.
_REFUSALS = ("ACTION_PROHIBITED", "AttributeReadOnly", "AttributeSensitive", "AttributeTypeInvalid")


def correct_attributes(handle: Any, attributes: Mapping[str, bool]) -> dict[str, bool]:
    """Return a key's attributes, with its usage, MODIFIABLE and SENSITIVE corrected to what the token really allows.

    Args:
        handle: The python-pkcs11 object. In a read-only session, MODIFIABLE stays as reported.
        attributes: The attributes that the token reports, in lower case.
    """
    if attributes.get("sign") and deviations.find(handle.session.token).has_constant_usage:
        return {**attributes, **_read_real_usage(handle)}
    if not attributes.get("modifiable") or _can_copy_objects(handle):
        return dict(attributes)

    is_private = "sign" in attributes
    use = "sign" if is_private else "verify"
    # Without the function, the vendor's tool may still change a usage: not enough for a key that could be archived.
    other_refusals = () if attributes.get("extractable", True) else ("FunctionNotSupported",)
    is_fixed = False
    if use in attributes:
        is_fixed = _is_refused(lambda: _set_attribute(handle, use, attributes[use]), *other_refusals)

    is_hidden = False
    if is_private:
        secrets = (Attribute.PRIVATE_EXPONENT, Attribute.VALUE)
        is_hidden = all(_is_refused(partial(handle.__getitem__, secret)) for secret in secrets)
    return {**attributes, "modifiable": not is_fixed, "sensitive": attributes.get("sensitive", False) or is_hidden}


def _read_real_usage(handle: Any) -> dict[str, bool]:
    """Return SIGN, DECRYPT and DERIVE according to a private key's allowed mechanisms, or nothing without those."""
    try:
        allowed = handle[Attribute.ALLOWED_MECHANISMS]
    except (PKCS11Error, NotImplementedError):  # The attribute is optional; the reported usage then stands.
        return {}

    decrypting = {Mechanism.RSA_PKCS_OAEP, Mechanism.RSA_X_509}
    # RSA_PKCS is listed once for signing and once for decrypting, so a single entry can be either.
    pkcs1_count = allowed.count(Mechanism.RSA_PKCS)
    decrypts = pkcs1_count > 1 or not decrypting.isdisjoint(allowed)
    others = set(allowed) - decrypting - {Mechanism.RSA_PKCS}
    signs = bool(others) or pkcs1_count > 1 or not decrypts
    if pkcs1_count and not signs:
        key = expose_all_operations(handle)
        signs = not _is_refused(lambda: key.sign(b"probe", mechanism=Mechanism.SHA256_RSA_PKCS), "MechanismInvalid")
    return {"sign": signs, "decrypt": decrypts, "derive": Mechanism.ECDH1_DERIVE in allowed}


def _can_copy_objects(handle: Any) -> bool:
    """Return whether the token implements C_CopyObject, by trying a temporary copy of this object."""
    try:
        handle.copy({Attribute.TOKEN: False}).destroy()
    except FunctionNotSupported:
        return False
    except PKCS11Error:
        pass  # The token has the function, but does not copy this object.
    return True


def _set_attribute(handle: Any, name: str, value: bool) -> None:
    handle[getattr(Attribute, name.upper())] = value


def _is_refused(operation: Callable[[], Any], *other_refusals: str) -> bool:
    """Return whether the token refuses the operation as forbidden, or with an error named in ``other_refusals``."""
    try:
        operation()
    except PKCS11Error as error:
        return get_error_name(error) in (*_REFUSALS, *other_refusals)
    return False
