# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert an audit to a cryptography bill of materials (CBOM) in CycloneDX 1.6.

The same audit always gives the same document. It has no key material, and omits what is unknown.

Its components, whose form other programs rely on:

- ``private-key``: one for each key on a host, with its locations as ``HOST:PATH``, and the properties ``keyops:usage``,
  ``keyops:archived`` and ``keyops:quantum-risk``.
- ``secret-key``: one for each current disk key, with its volume and ``keyops:archived``.
- ``certificate``: one for each distinct certificate, with ``keyops:serial`` and up to 8 locations per host.
- ``public-key``: one for each certified key, with the key ID as ``id``.
- ``algorithm``: one for each algorithm and purpose. ``nistQuantumSecurityLevel`` is 0 if a quantum computer would
  break it, and absent if that is unknown.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from ....module_utils._protocol.fleet_audit import DiskKeyRow, FleetCertificateRow, KeyRow, Outcome
from ..audit import finding_kinds, fleet_assets
from ..host_survey.host_rows import parse_timestamp
from . import quantum_risk
from .cbom_algorithms import Algorithms, CbomObject, omit_unknown

_FLEET = "fleet"
#: The findings that mean that keys may be missing from the inventory, even if they are accepted.
_GAPS = (
    finding_kinds.KEY_UNREADABLE,
    finding_kinds.HOST_NOT_AUDITED,
    finding_kinds.PLACE_NOT_AUDITED,
    finding_kinds.VOLUME_NOT_CHECKED,
)
#: If a key's copies differ, it has the first of their states. A copy in an unknown state may be in use.
_STATES = (fleet_assets.COMPROMISED, fleet_assets.ACTIVE, None, fleet_assets.PRE_ACTIVATION, fleet_assets.DEACTIVATED)


def build_cbom(audit: Outcome, collect: Callable[[Iterator[CbomObject]], object] = list) -> CbomObject:
    """Build the CBOM of an audit.

    Args:
        collect: Converts the iterator of components. Pass ``iter`` to stream them instead of building a list.
    """
    gaps = _list_gaps(audit)
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": audit["time"],
            "lifecycles": [{"phase": "discovery"}],
            "tools": {"components": [{"type": "application", "name": "keyops.lifecycle"}]},
            "component": {"type": "platform", "bom-ref": _FLEET, "name": "Audited hosts"},
            "properties": [{"name": "keyops:incomplete", "value": gap} for gap in gaps],
        },
        "components": collect(_build_components(audit)),
        "compositions": [{"aggregate": "incomplete" if gaps else "complete", "assemblies": [_FLEET]}],
    }


def _list_gaps(audit: Outcome) -> list[str]:
    """Return the reasons why the inventory may be incomplete."""
    counts = Counter(row["id"] for row in audit["findings"])
    gaps = [f"{kind.id} {kind.title}: {counts[kind.id]}" for kind in _GAPS if counts[kind.id]]
    partly_searched = sum(bool(host["not_looked_at"]) for host in audit["hosts"])
    if partly_searched:
        gaps.append(f"Hosts that skipped something (not_looked_at in audit.json): {partly_searched}")
    if audit.get("limit"):
        gaps.append("The audit ran with --limit")
    if audit.get("certificates") is None:
        gaps.append("An earlier release stored this audit without certificates and disk keys; run the audit again")
    return gaps


def _build_components(audit: Outcome) -> Iterator[CbomObject]:
    """Yield the private keys, the disk keys, the certificates with their public keys, and then their algorithms."""
    algorithms = Algorithms()
    copies: dict[str, list[KeyRow]] = {}
    for key in audit["keys"]:
        identifier = key["key_id"] or _hash([key["host"], key["place"]])
        copies.setdefault(identifier, []).append(key)
    for identifier in sorted(copies):
        yield _describe_private_key(identifier, copies.pop(identifier), algorithms)

    volumes: dict[str, list[DiskKeyRow]] = {}
    for disk_key in audit.get("disk_keys", []):
        volumes.setdefault(disk_key["key_id"], []).append(disk_key)
    for key_id in sorted(volumes):
        yield _describe_disk_key(key_id, volumes[key_id])

    certificates: dict[str, list[FleetCertificateRow]] = {}
    for certificate in audit.get("certificates", []):
        certificates.setdefault(certificate["key_id"], []).append(certificate)
    for key_id in sorted(certificates):
        public_key = _describe_public_key(key_id, certificates[key_id], algorithms)
        yield public_key
        for certificate in certificates[key_id]:
            yield _describe_certificate(certificate, public_key["bom-ref"], algorithms)

    yield from algorithms.list_components()


def _describe_private_key(identifier: str, copies: Sequence[KeyRow], algorithms: Algorithms) -> CbomObject:
    # If hosts disagree about a key, the most vulnerable description counts.
    key = min(copies, key=quantum_risk.rank)
    material = {
        "id": key["key_id"],
        "state": min((copy.get("state") for copy in copies), key=_STATES.index),
        "algorithmRef": algorithms.add_key_algorithm(key["algorithm"], key["usage"]),
    }
    component = _build_key_component("private-key", identifier, material)
    if key["key_id"] is None:
        component["name"] = "unidentified private key"

    occurrences = []
    for copy in copies:
        location = f"{copy['host']}:{copy['place']}"
        occurrences.append({"location": location, "additionalContext": _describe_storage(copy)})
    component["evidence"] = {"occurrences": occurrences}
    properties = {"usage": key["usage"], "archived": key["archived"], "quantum-risk": quantum_risk.classify(key)}
    component["properties"] = _build_properties(properties)
    return component


def _describe_storage(key: KeyRow) -> str:
    """Describe how one copy of a key is stored. A token is not called hardware, because it may be software."""
    parts = [key["protection"]]
    if key["container"] and key["container"] != key["protection"]:
        parts.append(key["container"])
    if key["encrypted"]:
        parts.append("encrypted")
    return ", ".join(parts)


def _describe_disk_key(key_id: str, volumes: Sequence[DiskKeyRow]) -> CbomObject:
    """Describe a disk key as the symmetric secret that it is; its key pair only identifies it in the archive."""
    state = min((volume["state"] for volume in volumes), key=_STATES.index)
    component = _build_key_component("secret-key", key_id, {"id": key_id, "state": state})
    component["description"] = "LUKS recovery key. The volume has only its keyslot."
    component["evidence"] = _build_evidence(f"{volume['host']}:{volume['device']}" for volume in volumes)
    component["properties"] = _build_properties({"archived": volumes[0]["archived"]})
    return component


def _describe_public_key(
    key_id: str, certificates: Sequence[FleetCertificateRow], algorithms: Algorithms
) -> CbomObject:
    """Describe the public key of some certificates, with the algorithm and usage on which they agree."""
    algorithm = _find_only_value({certificate["algorithm"] for certificate in certificates})
    usage = _find_only_value({certificate["usage"] for certificate in certificates})
    material = {"id": key_id, "algorithmRef": algorithms.add_key_algorithm(algorithm, usage)}
    return _build_key_component("public-key", key_id, material)


def _find_only_value(values: set[str | None]) -> str | None:
    return values.pop() if len(values) == 1 else None


def _describe_certificate(certificate: FleetCertificateRow, public_key: str, algorithms: Algorithms) -> CbomObject:
    properties = {
        "subjectName": certificate["subject"],
        "issuerName": certificate["issuer"],
        "notValidBefore": _keep_valid_time(certificate["not_before"]),
        "notValidAfter": _keep_valid_time(certificate["not_after"]),
        "signatureAlgorithmRef": algorithms.add_signature_algorithm(certificate["signature_algorithm"]),
        "subjectPublicKeyRef": public_key,
        "certificateFormat": "X.509",
    }
    return {
        "type": "cryptographic-asset",
        "bom-ref": f"certificate:{_hash(fleet_assets.list_details(certificate))}",
        "name": certificate["subject"] or "certificate without a subject",
        "cryptoProperties": {"assetType": "certificate", "certificateProperties": omit_unknown(properties)},
        "evidence": _build_evidence(certificate["locations"]),
        "properties": _build_properties({"serial": certificate["serial"]}),
    }


def _keep_valid_time(text: str | None) -> str | None:
    """Return a timestamp that a host sent, or None if it would make the whole document invalid."""
    return text if parse_timestamp(text) else None


def _build_key_component(kind: str, identifier: str, material: CbomObject) -> CbomObject:
    return {
        "type": "cryptographic-asset",
        "bom-ref": f"{kind}:{identifier}",
        "name": f"{kind} {identifier[:16]}",
        "cryptoProperties": {
            "assetType": "related-crypto-material",
            "relatedCryptoMaterialProperties": {"type": kind, **omit_unknown(material)},
        },
    }


def _build_evidence(locations: Iterable[str]) -> CbomObject:
    return {"occurrences": [{"location": location} for location in dict.fromkeys(locations)]}


def _build_properties(values: Mapping[str, object]) -> list[CbomObject]:
    """Convert the known values to CycloneDX's pairs of strings, in lower case."""
    properties = []
    for name, value in values.items():
        if value is not None:
            properties.append({"name": f"keyops:{name}", "value": str(value).lower()})
    return properties


def _hash(values: Sequence[object]) -> str:
    """Return an identifier that stays the same across audits, and is too short to be taken for a key ID."""
    return hashlib.sha256(json.dumps(values).encode("ascii")).hexdigest()[:40]
