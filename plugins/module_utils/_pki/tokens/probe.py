# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Test, with temporary keys, which key attributes a token really enforces.

Several tokens store attributes and ignore them: a signing key decrypts, or a copy of an unextractable key is
extractable. So every restriction that the collection relies on is tested on the token itself. python-pkcs11 hides the
operations that a key's attributes forbid, and such a missing method proves nothing.

The test keys are session objects, but many cards keep those. They are therefore destroyed at the end, and have the
label UNFINISHED, by which later runs find the leftovers of a killed one. A card is probed like this only on request;
otherwise each new key is tested itself (``check_usage_enforcement``).
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any

from ..._base.errors import record_missing_library
from ..._base.formats import rsa_probe
from . import deviations, templates
from .library import expose_all_operations, get_error_name
from .objects import UNFINISHED

try:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
except ImportError as error:
    record_missing_library(error)

with suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyHandleInvalid, KeyType, MechanismFlag, PKCS11Error
    from pkcs11.mechanisms import KDF, MGF, Mechanism
    from pkcs11.util.ec import encode_named_curve_parameters

HOLDS = "holds"
FAILS = "fails"
UNKNOWN = "unknown"
_DECRYPTING = 0x00000100 | 0x00000200  # CKF_ENCRYPT, CKF_DECRYPT
#: Test signatures are made over well-formed input, so that a refusal is due to the key's usage.
_DIGEST = bytes(range(32))
_DIGEST_INFO = bytes.fromhex("3031300d060960864801650304020105000420") + _DIGEST


@dataclass(frozen=True)
class Finding:
    """The result of one test.

    Attributes:
        name: The name of the test, which is stable across releases.
        outcome: ``holds``, ``fails``, or ``unknown`` if the token lacks what the test needs.
        detail: What the token did, for the user.
    """

    name: str
    outcome: str
    detail: str


#: The result that is known without a test for a library with the deviation ``generates_dual_use_rsa``.
DUAL_USE_RSA = Finding(
    "signing_key_does_not_decrypt", FAILS, "every RSA key that this token generates can both sign and decrypt"
)


class _Inconclusive(Exception):
    """The token lacks what the test needs."""


def probe(session: Any, label: str = UNFINISHED) -> list[Finding]:
    """Test which key attributes the token enforces, and return the results. Nothing is left on the token.

    Args:
        session: A writable session in which the user is logged in.
        label: The label of the test keys.

    Raises:
        PKCS11Error: The token does not destroy the test keys.
    """
    # Where labels are unique, the keys of one test must be gone before the next.
    has_unique_labels = deviations.find(session.token).relabelling == "by_id"
    batches = [[name] for name in _TESTS] if has_unique_labels else [list(_TESTS)]
    findings = []
    for names in batches:
        keys = _TestKeys(session, label)
        try:
            findings += [_run_test(name, _TESTS[name], keys) for name in names]
        finally:
            keys.destroy()
    return findings


def format_acceptance(accepted: Iterable[str], findings: Iterable[Finding]) -> str:
    """Return the line of an item that accepts the failed tests, and those that it accepts already."""
    failed = [finding.name for finding in findings if finding.outcome == FAILS]
    return f"accept_findings: [{', '.join(dict.fromkeys([*accepted, *failed]))}]"


def check_usage_enforcement(key: Any, usage: str, is_rsa: bool) -> Finding | None:
    """Try an operation that a private key's usage forbids. Return the failed test if the token allows it, else None."""
    if usage in ("key_transport", "key_agreement"):
        name = "decryption_key_does_not_sign" if is_rsa else "agreement_key_does_not_sign"
    else:
        name = "signing_key_does_not_decrypt" if is_rsa else "signing_key_does_not_agree"
    finding = _run_test(name, _TESTS[name], _ExistingKey(key))
    return finding if finding.outcome == FAILS else None


def can_sign_with_pss(key: Any) -> bool:
    """Return whether an RSA signing key makes the signatures of TLS 1.3."""
    try:
        key.sign(_DIGEST, mechanism=Mechanism.RSA_PKCS_PSS, mechanism_param=(Mechanism.SHA256, MGF.SHA256, 32))
    except PKCS11Error:
        return False
    return True


def _run_test(name: str, test: Callable[[_TestKeys], str], keys: _TestKeys) -> Finding:
    """Run one test of a key restriction, and return whether the token enforces it: holds, fails or unknown."""
    try:
        return Finding(name, HOLDS, test(keys))
    except _NotEnforced as failure:
        return Finding(name, FAILS, str(failure))
    except _Inconclusive as reason:
        return Finding(name, UNKNOWN, str(reason))


class _NotEnforced(Exception):
    """The token allowed what a key's attributes forbid."""


def _require_refusal(description: str, operation: Callable[[], Any]) -> str:
    """Run a forbidden operation and return how the token refused it. Raise ``_NotEnforced`` if it succeeds."""
    try:
        operation()
    except PKCS11Error as error:
        if get_error_name(error) == "MechanismInvalid":  # The token would return this for a permitted key, too.
            raise _Inconclusive(f"{description} is not supported by the token") from error
        return f"{description} is refused ({get_error_name(error)})"
    raise _NotEnforced(f"{description} succeeded")


def _require_possible(description: str, operation: Callable[[], Any]) -> Any:
    """Return the result of an operation that a test needs. Raise ``_Inconclusive`` if the token cannot do it."""
    try:
        return operation()
    except (PKCS11Error, NotImplementedError) as error:
        raise _Inconclusive(f"{description} is not possible here ({get_error_name(error)})") from error


class _TestKeys:
    """The keys that the tests share. Each is generated on first use, because RSA key generation is slow."""

    def __init__(self, session: Any, label: str = UNFINISHED) -> None:
        self.session = session
        self._label = label
        self._generated: list[Any] = []

    def destroy(self) -> None:
        """Destroy the test keys, each private key before its public key."""
        while self._generated:
            handle = self._generated.pop()
            with suppress(KeyHandleInvalid):  # Some tokens destroy a public key with its private key.
                handle.destroy()

    def _generate(self, description: str, generate: Callable[[], Any]) -> Any:
        """Generate a test key, remember it for ``destroy``, and return the private or secret key."""
        generated = _require_possible(description, generate)
        if isinstance(generated, tuple):
            self._generated.extend(generated)
        else:
            self._generated.append(generated)
        return self._generated[-1]

    @cached_property
    def signing(self) -> Any:
        """An unmodifiable, unextractable RSA key for signing only."""
        return self._generate_rsa_key(MechanismFlag.SIGN | MechanismFlag.VERIFY, modifiable=False, extractable=False)

    @cached_property
    def decrypting(self) -> Any:
        """An unmodifiable, unextractable RSA key for decryption only."""
        return self._generate_rsa_key(_DECRYPTING, modifiable=False, extractable=False)

    @cached_property
    def extractable(self) -> Any:
        """An extractable RSA key for decryption."""
        return self._generate_rsa_key(_DECRYPTING, extractable=True)

    @cached_property
    def wrap_with_trusted(self) -> Any:
        """An RSA key for decryption that only a trusted key may wrap."""
        return self._generate_rsa_key(_DECRYPTING, extractable=True, wrap_with_trusted=True)

    @cached_property
    def wrapping(self) -> Any:
        """An untrusted AES-256 key for wrapping."""
        uses = MechanismFlag.WRAP | MechanismFlag.UNWRAP | MechanismFlag.ENCRYPT | MechanismFlag.DECRYPT
        return self._generate(
            "generating an AES key",
            lambda: self.session.generate_key(KeyType.AES, 256, label=self._label, capabilities=uses),
        )

    def provide_ec_key(self, uses: int) -> Any:
        """Generate a P-256 test key with the capability flags ``uses``, and return the private key."""
        parameters = self.session.create_domain_parameters(
            KeyType.EC, {Attribute.EC_PARAMS: encode_named_curve_parameters("secp256r1")}, local=True
        )
        template = {Attribute.EXTRACTABLE: False}
        return self._generate(
            "generating a P-256 key",
            lambda: parameters.generate_keypair(label=self._label, capabilities=uses, **self._adapt(template)),
        )

    def _adapt(self, private: dict[Any, Any]) -> dict[str, dict[Any, Any]]:
        """Return the template arguments for generating a pair, as the token's library needs them."""
        overrides = templates.build_generation_overrides(self.session.token)
        return {"public_template": overrides, "private_template": {**private, **overrides}}

    def _generate_rsa_key(self, uses: int, **attributes: bool) -> Any:
        """Generate an RSA test key with the capability flags ``uses``, and return the private key."""
        template = {getattr(Attribute, name.upper()): value for name, value in attributes.items()}
        return self._generate(
            "generating an RSA key",
            lambda: self.session.generate_keypair(
                KeyType.RSA, 2048, label=self._label, capabilities=uses, **self._adapt(template)
            ),
        )


class _ExistingKey(_TestKeys):
    """One existing key that replaces the test keys."""

    def __init__(self, key: Any) -> None:
        """Use an existing private key in place of generated test keys."""
        super().__init__(None)  # No key is generated, so no session is needed.
        self.signing = key  # type: ignore[misc]
        self.decrypting = key  # type: ignore[misc]

    def provide_ec_key(self, uses: int) -> Any:
        """Return the existing key under test instead of generating an EC key; ``uses`` is ignored."""
        return self.signing


def _prepare_signing(key: Any, mechanism: Any) -> Callable[[], Any]:
    """Return a function that signs a test message with the key."""
    message = _DIGEST_INFO if mechanism == Mechanism.RSA_PKCS else _DIGEST
    return lambda: expose_all_operations(key).sign(message, mechanism=mechanism)


def _prepare_decryption(key: Any) -> Callable[[], Any]:
    """Return a function that decrypts a test message with the RSA key."""
    if deviations.find(key.session.token).blocks_after_refused_decryption and not key[Attribute.DECRYPT]:
        raise _Inconclusive("a refused decryption would block the token's library")
    modulus = int.from_bytes(key[Attribute.MODULUS], "big")
    exponent = int.from_bytes(key[Attribute.PUBLIC_EXPONENT], "big")
    message = rsa_probe.build_ciphertext(modulus, exponent)
    return lambda: expose_all_operations(key).decrypt(message, mechanism=Mechanism.RSA_PKCS)


def _prepare_key_agreement(key: Any) -> Callable[[], Any]:
    """Return a function that runs ECDH with the key and a random P-256 peer."""
    peer = ec.generate_private_key(ec.SECP256R1()).public_key()
    point = peer.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
    return lambda: expose_all_operations(key).derive_key(
        KeyType.GENERIC_SECRET,
        256,
        mechanism=Mechanism.ECDH1_DERIVE,
        mechanism_param=(KDF.NULL, None, point),
        capabilities=0,
        template={Attribute.SENSITIVE: False, Attribute.EXTRACTABLE: True},
    )


def _test_signing_key_does_not_decrypt(keys: _TestKeys) -> str:
    """Check that the token refuses to decrypt with a signing key, and describe the refusal."""
    return _require_refusal("decrypting with an RSA key for signing", _prepare_decryption(keys.signing))


def _test_decryption_key_does_not_sign(keys: _TestKeys) -> str:
    """Check that the token refuses to sign with a decryption key, and describe the refusal."""
    return _require_refusal(
        "signing with an RSA key for decryption", _prepare_signing(keys.decrypting, Mechanism.RSA_PKCS)
    )


def _test_signing_key_does_not_agree(keys: _TestKeys) -> str:
    """Check that the token refuses ECDH with a signing key, and describe the refusal."""
    key = keys.provide_ec_key(MechanismFlag.SIGN | MechanismFlag.VERIFY)
    return _require_refusal("key agreement with a P-256 key for signing", _prepare_key_agreement(key))


def _test_agreement_key_does_not_sign(keys: _TestKeys) -> str:
    """Check that the token refuses to sign with an ECDH key, and describe the refusal."""
    key = keys.provide_ec_key(MechanismFlag.DERIVE)
    return _require_refusal("signing with a P-256 key for key agreement", _prepare_signing(key, Mechanism.ECDSA))


def _test_usage_cannot_be_changed(keys: _TestKeys) -> str:
    """Check that the token refuses to set DECRYPT on an unmodifiable signing key, and describe the refusal."""
    if deviations.find(keys.session.token).has_constant_usage:
        raise _Inconclusive("the token's attributes do not show a key's usage")
    key = keys.signing

    def allow_decryption() -> None:
        """Try to set DECRYPT on the signing key."""
        key[Attribute.DECRYPT] = True

    refusal = _require_refusal("changing the usage of a key that is not modifiable", allow_decryption)
    if key[Attribute.DECRYPT]:
        raise _NotEnforced("changing the usage of a key that is not modifiable returned an error but took effect")
    return refusal


def _test_copies_keep_usage(keys: _TestKeys) -> str:
    """Check that a copy of a signing key cannot decrypt, and return how the token prevents it."""
    try:
        copy = keys.signing.copy({Attribute.DECRYPT: True})
    except PKCS11Error as error:
        return f"making a copy with another usage is refused ({get_error_name(error)})"
    return _require_refusal("decrypting with a copy of a key for signing", _prepare_decryption(copy))


def _test_copies_stay_unextractable(keys: _TestKeys) -> str:
    """Check that a copy of an unextractable key cannot be extractable, and return how the token prevents it."""
    description = "making an extractable copy of an unextractable key"
    try:
        copy = keys.decrypting.copy({Attribute.EXTRACTABLE: True})
    except PKCS11Error as error:
        return f"{description} is refused ({get_error_name(error)})"
    if copy[Attribute.EXTRACTABLE]:
        raise _NotEnforced(f"{description} succeeded")
    return "a copy of an unextractable key stays unextractable"


def _test_sensitive_key_is_unreadable(keys: _TestKeys) -> str:
    """Check that the token refuses to reveal a sensitive key, and describe the refusal."""
    key = keys.decrypting
    _require_refusal("reading a prime of a sensitive key", lambda: key[Attribute.PRIME_1])
    return _require_refusal("reading the private exponent of a sensitive key", lambda: key[Attribute.PRIVATE_EXPONENT])


def _test_unextractable_is_not_wrapped(keys: _TestKeys) -> str:
    """Check that the token refuses to wrap an unextractable key, and describe the refusal."""
    return _test_not_wrapped(keys, keys.decrypting, "wrapping an unextractable key")


def _test_wrap_with_trusted_is_enforced(keys: _TestKeys) -> str:
    """Check that the token refuses to wrap a WRAP_WITH_TRUSTED key with an untrusted key, and describe the refusal."""
    key = keys.wrap_with_trusted
    if not _require_possible("reading WRAP_WITH_TRUSTED", lambda: key[Attribute.WRAP_WITH_TRUSTED]):
        raise _NotEnforced("a key generated with WRAP_WITH_TRUSTED does not have that attribute")
    return _test_not_wrapped(keys, key, "wrapping a WRAP_WITH_TRUSTED key under an untrusted key")


def _test_not_wrapped(keys: _TestKeys, key: Any, description: str) -> str:
    """Check that the token refuses to wrap ``key`` with every mechanism that works, and describe the refusal."""
    refusal = ""
    for mechanism, parameter in _list_wrapping_mechanisms():
        wrap = partial(expose_all_operations(keys.wrapping).wrap_key, mechanism=mechanism, mechanism_param=parameter)
        try:
            wrap(keys.extractable)
        except PKCS11Error:
            continue  # An unsupported mechanism proves nothing.
        refusal = _require_refusal(f"{description} ({mechanism.name})", partial(wrap, key))
    if not refusal:
        raise _Inconclusive("the token cannot wrap an RSA key under an AES key")
    return refusal


def _list_wrapping_mechanisms() -> list[tuple[Any, bytes | None]]:
    """Return the AES wrapping mechanisms that python-pkcs11 knows, each with its parameter."""
    wrappings = []
    for name in ("AES_KEY_WRAP_KWP", "AES_KEY_WRAP_PAD", "AES_KEY_WRAP", "AES_CBC_PAD"):
        if hasattr(Mechanism, name):
            mechanism = getattr(Mechanism, name)
            iv = os.urandom(16) if mechanism.name == "AES_CBC_PAD" else None
            wrappings.append((mechanism, iv))
    return wrappings


_TESTS: dict[str, Callable[[_TestKeys], str]] = {
    "signing_key_does_not_decrypt": _test_signing_key_does_not_decrypt,
    "decryption_key_does_not_sign": _test_decryption_key_does_not_sign,
    "signing_key_does_not_agree": _test_signing_key_does_not_agree,
    "agreement_key_does_not_sign": _test_agreement_key_does_not_sign,
    "usage_cannot_be_changed": _test_usage_cannot_be_changed,
    "copies_keep_usage": _test_copies_keep_usage,
    "copies_stay_inside": _test_copies_stay_unextractable,
    "sensitive_is_not_read": _test_sensitive_key_is_unreadable,
    "unextractable_is_not_wrapped": _test_unextractable_is_not_wrapped,
    "wrap_with_trusted": _test_wrap_with_trusted_is_enforced,
}

#: The names of all tests, in order.
NAMES = tuple(_TESTS)
