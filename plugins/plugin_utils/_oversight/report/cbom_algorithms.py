# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the algorithms of keys and of certificates' signatures as CycloneDX components."""

from __future__ import annotations

from typing import Any

from ....module_utils._base import algorithms
from ..host_survey.host_rows import UNKNOWN, read_oid
from .quantum_risk import find_security_category

#: A JSON object whose members the CycloneDX schema defines.
CbomObject = dict[str, Any]

#: Signature algorithms whose OID is not that of a supported key type. A quantum computer breaks all of them.
_CLASSICAL_SIGNATURES = {
    "1.2.840.113549.1.1.4": "md5WithRSAEncryption",
    "1.2.840.113549.1.1.5": "sha1WithRSAEncryption",
    "1.2.840.113549.1.1.10": "RSASSA-PSS",
    "1.2.840.113549.1.1.11": "sha256WithRSAEncryption",
    "1.2.840.113549.1.1.12": "sha384WithRSAEncryption",
    "1.2.840.113549.1.1.13": "sha512WithRSAEncryption",
    "1.2.840.113549.1.1.14": "sha224WithRSAEncryption",
    "1.2.840.10040.4.3": "dsa-with-SHA1",
    "1.2.840.10045.4.1": "ecdsa-with-SHA1",
    "1.2.840.10045.4.3.1": "ecdsa-with-SHA224",
    "1.2.840.10045.4.3.2": "ecdsa-with-SHA256",
    "1.2.840.10045.4.3.3": "ecdsa-with-SHA384",
    "1.2.840.10045.4.3.4": "ecdsa-with-SHA512",
    "2.16.840.1.101.3.4.3.2": "dsa-with-SHA256",
}
_KEY_TYPES = algorithms.RFC8410_TYPES | algorithms.POST_QUANTUM_TYPES
_EC_SCHEMES = {"signature": "ECDSA", "key-agree": "ECDH"}


class Algorithms:
    """The algorithms that other components refer to. Every reference that is returned has a component."""

    def __init__(self) -> None:
        self._components: dict[str, CbomObject] = {}

    def add_key_algorithm(self, name: str | None, usage: str | None) -> str | None:
        """Return the reference to an algorithm for one purpose, or None if the algorithm is unknown."""
        if name is None or name == UNKNOWN:
            return None
        primitive = _choose_primitive(name, usage)
        reference = f"algorithm:{name}:{primitive}"
        if reference not in self._components:
            self._components[reference] = _describe_key_algorithm(reference, name, primitive)
        return reference

    def add_signature_algorithm(self, oid: str | None) -> str | None:
        """Return the reference to a certificate's signature algorithm, or None if it is unknown."""
        if oid in _KEY_TYPES:
            return self.add_key_algorithm(_KEY_TYPES[oid].name, "signature")
        if oid not in _CLASSICAL_SIGNATURES:
            return self.add_key_algorithm(oid, "signature")

        name = _CLASSICAL_SIGNATURES[oid]
        reference = f"algorithm:{name}"
        if reference not in self._components:
            properties = {"primitive": "signature", "nistQuantumSecurityLevel": 0}
            self._components[reference] = _build_component(reference, name, oid, properties)
        return reference

    def list_components(self) -> list[CbomObject]:
        """Return the components, sorted by reference."""
        return [self._components[reference] for reference in sorted(self._components)]


def omit_unknown(members: CbomObject) -> CbomObject:
    """Return the members that are not None, because the schema allows no null."""
    return {name: value for name, value in members.items() if value is not None}


def _choose_primitive(name: str, usage: str | None) -> str:
    """Return CycloneDX's name of what a key does. Its type decides if it can do only one thing."""
    if name.startswith("ml-kem-"):
        return "kem"
    if algorithms.can_only_agree(name):
        return "key-agree"
    if algorithms.can_only_sign(name) or usage in algorithms.SIGNING:
        return "signature"
    if usage in algorithms.NONSIGNING and name.startswith("rsa"):
        return "pke"
    if usage in algorithms.NONSIGNING and name.startswith("ec-"):
        return "key-agree"
    return "unknown"


def _describe_key_algorithm(reference: str, name: str, primitive: str) -> CbomObject:
    algorithm = algorithms.find_by_name(name)
    oid = algorithm.oid if algorithm else read_oid(name)
    title = name.upper()
    properties: CbomObject = {"primitive": primitive, "nistQuantumSecurityLevel": find_security_category(name)}
    if name.startswith(("rsa-", "ml-")):
        properties["parameterSetIdentifier"] = name.rpartition("-")[2]
    elif name.startswith("ec-"):
        title = _EC_SCHEMES.get(primitive, "EC") + title.removeprefix("EC")
        if algorithm:
            properties["curve"] = algorithm.curve().name
    return _build_component(reference, title, oid, omit_unknown(properties))


def _build_component(reference: str, name: str, oid: str | None, properties: CbomObject) -> CbomObject:
    return {
        "type": "cryptographic-asset",
        "bom-ref": reference,
        "name": name,
        "cryptoProperties": omit_unknown({"assetType": "algorithm", "algorithmProperties": properties, "oid": oid}),
    }
