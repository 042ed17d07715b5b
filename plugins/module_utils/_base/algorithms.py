# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table of algorithms: one row for each key type, with its usages and its implementation.

A new algorithm is a new row (docs/internals/extending.md, "An algorithm"). The table is an allow-list: a type
without a row has no usage, so its keys are neither generated nor archived.

cryptography is imported only when a key is generated or read, because options need only the names.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from .errors import AlgorithmError

SIGNING = ("signature", "certificate_signing", "authentication")
NONSIGNING = ("key_transport", "key_agreement")
USAGES = [*SIGNING, *NONSIGNING]

_AGREEMENT = ("key_agreement",)
_TRANSPORT = ("key_transport",)
_EC_USAGES = (*SIGNING, "key_agreement")
_RSA_USAGES = (*SIGNING, "key_transport")
_ASYMMETRIC_PACKAGE = "cryptography.hazmat.primitives.asymmetric"

#: Signature schemes. With RSA, each format chooses its own padding.
RSA_SIGNATURE = "rsa"
ECDSA = "ecdsa"
EDDSA = "eddsa"
MLDSA = "mldsa"
#: The schemes that sign the message itself, without a choice of hash or padding.
PURE_SCHEMES = (EDDSA, MLDSA)

#: Types of possession challenge (_pki/keys/possession.py). XDH is key agreement as in RFC 7748.
RSA_OAEP = "rsa-oaep"
ECDH = "ecdh"
XDH = "xdh"
KEM = "kem"


@dataclass(frozen=True)
class Algorithm:
    """One key type: a row of the table of algorithms.

    Attributes:
        name: The name in options and results.
        oid: The OID of the curve, or of the key type if it has no curve parameter.
        usages: The possible usages; empty for types that are read only to be refused by name.
        library: cryptography's name of the curve, or the prefix of its key classes.
        hash: The signature hash of matching strength (NIST SP 800-57 Part 1, table 2); empty if the scheme fixes it.
        parameters: EC_PARAMS in hex (PKCS#11 section 6.3), if tokens support the type. The first form is written, and
            all are read.
        signature_scheme: How a key signs; empty if it cannot. A signing key proves possession with a signature.
        challenge: How a key for a nonsigning usage proves possession; empty if it cannot.
        for_agents: Whether recovery agents may have such keys. This is part of the stored formats.
        signs_possession_statements: Whether a key may sign the CSR of another key (RFC 9883).
        module: cryptography's module with the key classes, if it does not have the algorithm's name.
    """

    name: str
    oid: str
    usages: tuple[str, ...]
    library: str
    hash: str = ""
    parameters: tuple[str, ...] = ()
    signature_scheme: str = ""
    challenge: str = ""
    for_agents: bool = False
    signs_possession_statements: bool = False
    module: str = ""

    def curve(self) -> Any:
        """Return cryptography's object for this elliptic curve."""
        return getattr(import_module(f"{_ASYMMETRIC_PACKAGE}.ec"), self.library)()

    def get_key_class(self, visibility: str) -> Any:
        """Return cryptography's ``Private`` or ``Public`` key class for this key type. Named curves have none."""
        module = import_module(f"{_ASYMMETRIC_PACKAGE}.{self.module or self.name}")
        return getattr(module, f"{self.library}{visibility}Key")


#: RSA keys of every size. The size is part of their name (``rsa-3072``) and determines their hash.
RSA = Algorithm(
    "rsa",
    "1.2.840.113549.1.1.1",
    _RSA_USAGES,
    "RSA",
    signature_scheme=RSA_SIGNATURE,
    challenge=RSA_OAEP,
    for_agents=True,
    signs_possession_statements=True,
)

#: Builds the row of an elliptic curve, with the facts that all curves share.
_build_curve = partial(Algorithm, signature_scheme=ECDSA, challenge=ECDH, signs_possession_statements=True)

_CURVES = (
    _build_curve(
        "ec-p256", "1.2.840.10045.3.1.7", _EC_USAGES, "SECP256R1", "sha256", ("06082a8648ce3d030107",), for_agents=True
    ),
    _build_curve("ec-p384", "1.3.132.0.34", _EC_USAGES, "SECP384R1", "sha384", ("06052b81040022",), for_agents=True),
    _build_curve("ec-p521", "1.3.132.0.35", _EC_USAGES, "SECP521R1", "sha512", ("06052b81040023",), for_agents=True),
    _build_curve("ec-brainpoolp256r1", "1.3.36.3.3.2.8.1.1.7", _EC_USAGES, "BrainpoolP256R1", "sha256"),
    _build_curve("ec-brainpoolp384r1", "1.3.36.3.3.2.8.1.1.11", _EC_USAGES, "BrainpoolP384R1", "sha384"),
    _build_curve("ec-brainpoolp512r1", "1.3.36.3.3.2.8.1.1.13", _EC_USAGES, "BrainpoolP512R1", "sha512"),
    _build_curve("ec-p192", "1.2.840.10045.3.1.1", (), "SECP192R1"),
    _build_curve("ec-p224", "1.3.132.0.33", (), "SECP224R1"),
    _build_curve("ec-secp256k1", "1.3.132.0.10", (), "SECP256K1"),
)
#: Keys on any other curve. They have no usage, but their signatures on certificates can be verified.
_OTHER_CURVE = _build_curve("ec", "1.2.840.10045.2.1", (), "EllipticCurve")
#: Types without parameters (RFC 8410). Tokens name their curves by the OID or by a PrintableString.
_RFC8410_TYPES = (
    Algorithm(
        "ed25519",
        "1.3.101.112",
        SIGNING,
        "Ed25519",
        "",
        ("06032b6570", "130c656477617264733235353139"),
        signature_scheme=EDDSA,
        for_agents=True,
        signs_possession_statements=True,
    ),
    Algorithm("ed448", "1.3.101.113", SIGNING, "Ed448", signature_scheme=EDDSA, for_agents=True),
    Algorithm(
        "x25519", "1.3.101.110", _AGREEMENT, "X25519", "", ("06032b656e", "130a63757276653235353139"), challenge=XDH
    ),
    Algorithm("x448", "1.3.101.111", _AGREEMENT, "X448", challenge=XDH),
)
_build_ml_dsa = partial(Algorithm, signature_scheme=MLDSA, signs_possession_statements=True, module="mldsa")
#: ML-DSA (FIPS 204, RFC 9881) and ML-KEM (FIPS 203, RFC 9935). Older releases of cryptography lack their modules.
_POST_QUANTUM_TYPES = (
    _build_ml_dsa("ml-dsa-44", "2.16.840.1.101.3.4.3.17", SIGNING, "MLDSA44"),
    _build_ml_dsa("ml-dsa-65", "2.16.840.1.101.3.4.3.18", SIGNING, "MLDSA65"),
    _build_ml_dsa("ml-dsa-87", "2.16.840.1.101.3.4.3.19", SIGNING, "MLDSA87"),
    Algorithm("ml-kem-768", "2.16.840.1.101.3.4.4.2", _TRANSPORT, "MLKEM768", challenge=KEM, module="mlkem"),
    Algorithm("ml-kem-1024", "2.16.840.1.101.3.4.4.3", _TRANSPORT, "MLKEM1024", challenge=KEM, module="mlkem"),
)

CURVES = {algorithm.oid: algorithm for algorithm in _CURVES}
_BY_CURVE_NAME = {algorithm.library.lower(): algorithm for algorithm in _CURVES}
RFC8410_TYPES = {algorithm.oid: algorithm for algorithm in _RFC8410_TYPES}
POST_QUANTUM_TYPES = {algorithm.oid: algorithm for algorithm in _POST_QUANTUM_TYPES}
#: The names of ML-DSA's parameter sets by OID, which is the same for a key and its signatures.
ML_DSA = {algorithm.oid: algorithm.name for algorithm in _POST_QUANTUM_TYPES if algorithm.signature_scheme}

BY_NAME = {algorithm.name: algorithm for algorithm in _CURVES + _RFC8410_TYPES + _POST_QUANTUM_TYPES}
_RSA_NAMES = ["rsa-2048", "rsa-3072", "rsa-4096", "rsa-6144", "rsa-8192"]
#: The algorithms of new keys, which are the choices of the options.
ALGORITHMS = _RSA_NAMES + [name for name, algorithm in BY_NAME.items() if algorithm.usages]
#: The default algorithm for each usage.
DEFAULT_BY_USAGE = {
    "signature": "ec-p256",
    "certificate_signing": "ec-p256",
    "authentication": "ec-p256",
    "key_transport": "rsa-3072",
    "key_agreement": "ec-p256",
}


def find_by_name(name: str) -> Algorithm | None:
    """Return the algorithm with a name such as ``rsa-3072``, or None if it is unknown."""
    if name.startswith("rsa-"):
        return RSA
    return BY_NAME.get(name)


def find_by_key(key: Any, visibility: str) -> Algorithm | None:
    """Return the algorithm of a key object, or None if its type is unknown.

    Args:
        key: A key object of the library cryptography, or a PKCS#11 key with the same interface.
        visibility: ``Private`` or ``Public``: the kind of key that is expected.
    """
    if isinstance(key, RSA.get_key_class(visibility)):
        return RSA
    if isinstance(key, _OTHER_CURVE.get_key_class(visibility)):
        return _BY_CURVE_NAME.get(key.curve.name.lower(), _OTHER_CURVE)
    for algorithm in _RFC8410_TYPES:
        if isinstance(key, algorithm.get_key_class(visibility)):
            return algorithm
    for algorithm in _POST_QUANTUM_TYPES:
        is_installed = find_spec(f"{_ASYMMETRIC_PACKAGE}.{algorithm.module}") is not None
        if is_installed and isinstance(key, algorithm.get_key_class(visibility)):
            return algorithm
    return None


def find_signature_scheme(key: Any, visibility: str) -> str:
    """Return how a ``Private`` or ``Public`` key object signs, such as ``ecdsa``, or "" if it cannot."""
    algorithm = find_by_key(key, visibility)
    return algorithm.signature_scheme if algorithm else ""


def get_usages(name: str) -> tuple[str, ...]:
    """Return the usages (``signature``, ``key_transport``, ...) of the named algorithm; none if it is unsupported.

    RSA keys of any size have usages, because old messages are decrypted with old keys.
    """
    algorithm = find_by_name(name)
    return algorithm.usages if algorithm else ()


def format_algorithms_for_usage(usage: str) -> str:
    """Return the names of the algorithms that support a usage, separated by commas."""
    return ", ".join(name for name in ALGORITHMS if usage in get_usages(name))


def find_only_usage(name: str) -> str | None:
    """Return the algorithm's only usage, such as ``key_agreement`` for X25519 (RFC 7748); None unless it has one."""
    usages = get_usages(name)
    return usages[0] if len(usages) == 1 else None


def find_nonsigning_usage(name: str) -> str | None:
    """Return ``key_transport`` or ``key_agreement``, whichever the algorithm supports, or None."""
    for usage in get_usages(name):
        if usage in NONSIGNING:
            return usage
    return None


def choose_outgoing_usage(name: str, successor_usage: str) -> str:
    """Return the usage of a key of this algorithm, if its item already declares the usage of its successor.

    The two differ after a change from EC (``key_agreement``) to ML-KEM (``key_transport``), for example.
    """
    own_usage = find_nonsigning_usage(name)
    if own_usage and successor_usage in NONSIGNING:
        return own_usage
    return successor_usage


def choose_signature_hash(name: str) -> str | None:
    """Return the name of the hash that keys of this algorithm sign with, or None if there is none to choose."""
    if name.startswith("rsa-"):
        bits = int(name[len("rsa-") :])
        if bits <= 3072:
            return "sha256"
        if bits <= 7680:
            return "sha384"
        return "sha512"
    if name in BY_NAME:
        return BY_NAME[name].hash or None
    return None


def is_post_quantum(name: str) -> bool:
    """Return whether the name is that of a supported ML-DSA or ML-KEM parameter set."""
    return name in BY_NAME and BY_NAME[name].oid in POST_QUANTUM_TYPES


def is_kem(name: str) -> bool:
    """Return whether the name is that of a supported ML-KEM parameter set."""
    return name in BY_NAME and BY_NAME[name].challenge == KEM


def cannot_sign(name: str) -> bool:
    """Return whether a key of a supported algorithm cannot even sign its own CSR: X25519, X448 and ML-KEM."""
    return name in BY_NAME and not BY_NAME[name].signature_scheme


def can_only_agree(name: str) -> bool:
    """Return whether the algorithm supports only key agreement: X25519 and X448."""
    return get_usages(name) == _AGREEMENT


def can_only_sign(name: str) -> bool:
    """Return whether the algorithm supports only signatures (FIPS 186-5, FIPS 204, FIPS 205, RFC 8032, RFC 4055).

    If no library knows an ML-DSA or SLH-DSA key, its name is its OID in NIST's sigAlgs arc.
    """
    if name in ("dsa", "rsassa-pss") or get_usages(name) == SIGNING:
        return True
    return name.startswith(("ml-dsa", "slh-dsa", "2.16.840.1.101.3.4.3."))


def check_can_generate(name: str, usage: str) -> None:
    """Raise AlgorithmError unless keys of the named algorithm can be generated for this usage."""
    if name not in ALGORITHMS:
        raise AlgorithmError(f"algorithm: {name!r} is unknown; choose one of {', '.join(ALGORITHMS)}")
    if usage not in USAGES:
        raise AlgorithmError(f"usage: {usage!r} is unknown; choose one of {', '.join(USAGES)}")
    if usage not in get_usages(name):
        message = f"algorithm: {name} cannot have the usage {usage}; choose one of {format_algorithms_for_usage(usage)}"
        own_usage = find_nonsigning_usage(name)
        if own_usage and usage in NONSIGNING:
            message += f", or set usage: {own_usage}"
        raise AlgorithmError(message)
    if not _can_prove_possession(name, usage):
        raise AlgorithmError(f"algorithm: {name} has no proof of possession for the usage {usage}; choose another one")


def _can_prove_possession(name: str, usage: str) -> bool:
    """Return whether such a key can prove possession: by signing for a signing usage, else by a challenge."""
    algorithm = find_by_name(name)
    if algorithm is None:
        return False
    if usage in SIGNING:
        return bool(algorithm.signature_scheme)
    return bool(algorithm.challenge)


def check_usage(usage: str, name: str) -> None:
    """Raise AlgorithmError unless an existing key of the algorithm ``name`` can have a usage such as ``signature``."""
    usages = get_usages(name)
    if usage not in usages:
        hint = f"it can have {', '.join(usages)}" if usages else "it can have none of the five usages"
        raise AlgorithmError(f"usage: a key of the type {name} cannot have the usage {usage}; {hint}")
