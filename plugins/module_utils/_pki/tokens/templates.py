# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the PKCS#11 attributes of a key of each usage, and compare them with those that the token reports.

Every attribute is set explicitly, because the defaults of tokens differ. MODIFIABLE is false, because a usage that
could be relaxed later guarantees nothing.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ..._base.errors import TokenMisbehaved
from . import deviations
from .library import get_error_name
from .objects import TokenObject

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import DEFAULT, Attribute, PKCS11Error

#: By usage, the operations of the private key and of the public key (docs/reference/tokens.md). All others are false.
_USES: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "signature": (("SIGN",), ("VERIFY",)),
    "certificate_signing": (("SIGN",), ("VERIFY",)),
    "authentication": (("SIGN",), ("VERIFY",)),
    "key_transport": (("DECRYPT",), ("ENCRYPT",)),
    "key_agreement": (("DERIVE",), ()),
}
_SIGNING = ("signature", "certificate_signing", "authentication")
_PRIVATE_USES = ("DECRYPT", "SIGN", "SIGN_RECOVER", "UNWRAP", "DERIVE")
_PUBLIC_USES = ("ENCRYPT", "VERIFY", "VERIFY_RECOVER", "WRAP")
#: The attributes that a token must report. The others must match only if it reports them.
_MUST_REPORT = ("sign", "extractable", "sensitive", "modifiable")
#: Not every token knows these attributes. If it refuses a template, the call is repeated without them.
_UNCOMMON = ("SIGN_RECOVER", "VERIFY_RECOVER")


def build_private_template(usage: str, extractable: bool, signs: bool = False, unwraps: bool = False) -> dict[Any, Any]:
    """Return all attributes of a private key of this usage, except its label, ID, type and value.

    Args:
        signs: Set SIGN, so that a new encryption key can sign its own CSR (docs/reference/tokens.md).
        unwraps: Set UNWRAP. The public key never gets WRAP: together with DECRYPT, that would reveal the token's keys
            in plaintext.
    """
    private_uses, _public_uses = _USES[usage]
    template = {name: name in private_uses for name in _PRIVATE_USES}
    template.update(SENSITIVE=True, EXTRACTABLE=extractable, PRIVATE=True, MODIFIABLE=False, TOKEN=True)
    if signs:
        template.update(SIGN=True)
    if unwraps:
        template.update(UNWRAP=True)
    return _resolve_attribute_names(template)


def build_public_template(usage: str) -> dict[Any, Any]:
    """Return all attributes of a public key of this usage, except its label, ID, type and value."""
    _private_uses, public_uses = _USES[usage]
    template = {name: name in public_uses for name in _PUBLIC_USES}
    return _resolve_attribute_names({**template, "PRIVATE": False, "MODIFIABLE": False, "TOKEN": True})


def build_generation_overrides(token: Any) -> dict[Any, Any]:
    """Return the entries that a token's library needs in both templates of a pair to generate.

    python-pkcs11 adds attributes of its own, and leaves out those that have the value DEFAULT.
    """
    known = deviations.find(token)
    overrides = dict.fromkeys(known.omitted_attributes, DEFAULT)
    if known.relabelling == "by_id":
        overrides["ID"] = DEFAULT  # It would take the place of the label.
    return _resolve_attribute_names(overrides)


def excuse_decryption(key: TokenObject, usage: str, accepted: Collection[str]) -> Mapping[str, bool]:
    """Return a key's attributes for ``find_faults``, without a DECRYPT that no signing key on its token can avoid.

    SIGN is still required, so the key is never archived. ``accepted`` is the item's ``accept_findings``.
    """
    known = deviations.find(key.handle.session.token)
    is_accepted = known.generates_dual_use_rsa and "signing_key_does_not_decrypt" in accepted
    if usage in _SIGNING and (is_accepted or known.adds_decrypt_to_signing_keys):
        return {**key.attributes, "decrypt": False}
    return key.attributes


def _resolve_attribute_names(attributes: dict[str, Any]) -> dict[Any, Any]:
    """Replace attribute names by python-pkcs11's constants."""
    return {getattr(Attribute, name): value for name, value in attributes.items()}


def find_faults(
    attributes: Mapping[str, bool],
    usage: str,
    extractable: bool | None = None,
    unwraps: bool | None = False,
    sealed: bool = True,
) -> list[str]:
    """Return a message for each attribute of a private key that is wrong for ``usage``, such as ``signature``.

    Args:
        attributes: The key's boolean PKCS#11 attributes, by lower-case name.
        extractable: The required value, or None for either. A signing key must not be extractable, except that true
            accepts either value for a CA's key.
        unwraps: The required value of UNWRAP, or None for either.
        sealed: Whether the key must be unmodifiable.
    """
    private_uses, _public_uses = _USES[usage]
    expected = {name.lower(): name in private_uses for name in _PRIVATE_USES}
    expected.update(sensitive=True, modifiable=False, unwrap=bool(unwraps))
    if unwraps is None:
        del expected["unwrap"]
    if not sealed:
        del expected["modifiable"]
    if usage in _SIGNING:
        del expected["sign_recover"]  # This is a form of signing, too.
        if not (extractable and usage == "certificate_signing"):
            expected["extractable"] = False
    elif extractable is not None:
        expected["extractable"] = extractable

    problems = [f"the token does not report {name.upper()}" for name in _MUST_REPORT if name not in attributes]
    for name, value in expected.items():
        if name in attributes and attributes[name] != value:
            problems.append(f"{name.upper()} is {str(attributes[name]).lower()}")
    return problems


def check(
    key: TokenObject, usage: str, extractable: bool | None = None, unwraps: bool = False, sealed: bool = True
) -> None:
    """Raise TokenMisbehaved unless a private key on a token has the right attributes for ``usage``.

    ``extractable`` (None for either) and ``unwraps`` are the required values; ``sealed`` means unmodifiable.
    """
    problems = find_faults(key.attributes, usage, extractable, unwraps, sealed)
    if problems:
        raise TokenMisbehaved(
            f"the token did not create the key {key.label!r} as {usage} requires: {'; '.join(problems)}. The key was "
            "destroyed; use another token for this usage"
        )


def create_with_fallback(create: Callable[[tuple[str, ...]], Any]) -> Any:
    """Create a token object with all attributes, or else without those that not every token knows.

    Args:
        create: A function that creates the object, given the names of the attributes to omit.

    Raises:
        PKCS11Error: The token refuses both templates.
    """
    try:
        return create(())
    except PKCS11Error as error:
        if get_error_name(error) not in ("AttributeTypeInvalid", "TemplateInconsistent", "AttributeValueInvalid"):
            raise
        return create(_UNCOMMON)


def omit_attributes(template: dict[Any, Any], names: tuple[str, ...]) -> dict[Any, Any]:
    """Return the template without the attributes that have these names."""
    omitted = {getattr(Attribute, name) for name in names}
    return {name: value for name, value in template.items() if name not in omitted}
