# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An item of ``keyops_keys`` for each key that a search found. Nothing is changed, and no secret is returned.

An item without obstacles describes the key as it is, so that provisioning changes no key and no certificate. Whatever
would have to be guessed, or belongs to another tool, is an obstacle: a sentence with the reason and the remedy.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import certificate_choice, key_managers
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.certificate_choice import CertificateFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.search import (
    Inventory,
    PlacedCertificate,
    PlacedKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, OptionError, WrongPassphrase
from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import host_search, proposed_usage
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles, key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import (
    CertificatePaths,
    ProposalRow,
    ProposedItem,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import Evidence

_CONVERT = "convert it with keytool -importkeystore -deststoretype PKCS12"
_UNSUPPORTED = {
    "jks": f"JKS keystores are unsupported; {_CONVERT}",
    "jceks": f"JCEKS keystores are unsupported; {_CONVERT}",
    "openpgp": "OpenPGP keys are unsupported; leave it to GnuPG",
}
_SSH = ("openssh", "putty", "ssh1")
_ROTATED = re.compile(r"\.(?:next|[0-9a-f]{16})$")
#: haproxy loads site.pem.key together with site.pem.
_HAPROXY_KEY = (".pem.key", ".crt.key")
#: Paths in one sentence.
_NAMED = 5


@dataclass(frozen=True)
class _Host:
    """What is known of all keys.

    Attributes:
        paths, certificates: by key ID.
        partly_closed: paths of PKCS#12 files of which a key was decrypted, and something else was not.
        tracked: paths of certmonger's keys.
        problems: gets a sentence for each file that cannot be read.
    """

    paths: Mapping[str, Sequence[str]]
    certificates: Mapping[str, Sequence[PlacedCertificate]]
    partly_closed: frozenset[str]
    tracked: frozenset[str]
    state_dir: str
    problems: list[str]


@dataclass
class _Proposal:
    """One row of ``proposals``, while it is built."""

    item: ProposedItem
    obstacles: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    #: ``java_default``, ``passphrase`` for any other password, or None.
    protection: str | None = None


def propose(
    inventory: Inventory, evidence: Mapping[str, Evidence], state_dir: str, problems: list[str]
) -> list[ProposalRow]:
    """The return value ``proposals``.

    Args:
        evidence: by key ID.
        problems: gets a sentence for each file that cannot be read.
    """
    paths: dict[str, list[str]] = {}
    for found in inventory.keys:
        if found.key.facts:
            paths.setdefault(found.key.facts.key_id, []).append(found.place.path)
    certificates: dict[str, list[PlacedCertificate]] = {}
    for placed in inventory.certificates:
        certificates.setdefault(placed.facts.key_id, []).append(placed)
    rests = {found.place.path for found in inventory.keys if _is_closed_rest(found)}
    partly_closed = frozenset(rests.intersection(path for same in paths.values() for path in same))
    host = _Host(paths, certificates, partly_closed, key_managers.read_tracked(problems), state_dir, problems)
    proposals = [
        _propose(found, evidence.get(found.key.facts.key_id) if found.key.facts else None, host)
        for found in inventory.keys
        if found.key.facts or found.place.path not in partly_closed
    ]
    _separate(proposals)
    return [_build_row(proposal) for proposal in proposals]


def _build_row(proposal: _Proposal) -> ProposalRow:
    return ProposalRow(
        item=proposal.item, obstacles=proposal.obstacles, notes=proposal.notes, protection=proposal.protection
    )


def _is_closed_rest(found: PlacedKey) -> bool:
    return found.key.container == "pkcs12" and found.key.facts is None


def _propose(found: PlacedKey, evidence: Evidence | None, host: _Host) -> _Proposal:
    proposal = _Proposal({"key": reading.show(found.place.path)})
    obstacle = _explain_foreign(found, evidence, host) or _explain_unsupported(found, host) or _open(found, proposal)
    if obstacle or evidence is None:
        proposal.obstacles += [obstacle] if obstacle else []
        return proposal
    if copies := [path for path in host.paths[evidence.facts.key_id] if path != found.place.path]:
        proposal.obstacles.append(f"the same key is also in {_list_some(copies)}; keep one file and remove the others")
    _add_file(proposal, found, evidence.facts.algorithm)
    chosen = _add_certificate(proposal, found, host.certificates.get(evidence.facts.key_id, ()), host.problems)
    try:
        _add_usage(proposal, evidence, chosen)
    except KeyopsError as error:
        proposal.obstacles.append(str(error))
    return proposal


def _explain_foreign(found: PlacedKey, evidence: Evidence | None, host: _Host) -> str | None:
    path = found.place.path
    if found.key.container in _SSH or (evidence and evidence.ssh_uses):
        return f"{'sshd' if os.path.basename(path).startswith('ssh_host_') else 'SSH'} uses this key; leave it out"
    if manager := key_managers.find(path, host.tracked):
        return f"{manager} manages this key; leave it out, because two tools must not renew one key"
    if _ROTATED.search(path) or path.startswith(os.path.join(os.path.realpath(host.state_dir), "")):
        return "this collection keeps this key for a rotation or a recovery; leave it out"
    return None


def _explain_unsupported(found: PlacedKey, host: _Host) -> str | None:
    if found.key.container in _UNSUPPORTED:
        return _UNSUPPORTED[found.key.container]
    if found.place.path in host.partly_closed:
        return "a part of it uses another password or an unsupported cipher; rewrite it with openssl pkcs12"
    if found.part is not None:
        how = " (keytool -importkeystore -srcalias)" if found.key.container == "pkcs12" else ""
        return f"this is key {found.part} in a file with several, which is unsupported; use one file per key{how}"
    if not certificate_choice.can_be_named(found.place.path):
        return "its path contains $ or characters that are not printable; rename it"
    if found.key.facts is None and not found.key.encrypted:
        return f"it cannot be read ({found.key.error}); repair it. It may be the only copy of a key"
    return None


def _open(found: PlacedKey, proposal: _Proposal) -> str | None:
    """Read the file as provisioning will, and note the passphrase it needs; returns why it is unusable, or None."""
    try:
        content = key_files.read_content(found.place.path)
        if found.key.container != "pkcs12" and not certificate_choice.is_plain(content):
            return "the key is embedded in other text, which a rotation would replace; move it to a file of its own"
        # A key that the search could not decrypt within its limits is never given to a reader without limits.
        if found.key.facts and found.key.container == "pkcs12":
            key_bundles.read_facts(content, host_search.JAVA_PASSPHRASE)
            proposal.protection = "java_default"
        elif not found.key.encrypted:
            key_bundles.read_facts(content, None)
        else:
            _ask_for_passphrase(found, proposal)
    except WrongPassphrase:
        _ask_for_passphrase(found, proposal)
    except KeyopsError as error:
        return str(error)
    return None


def _ask_for_passphrase(found: PlacedKey, proposal: _Proposal) -> None:
    proposal.protection = "passphrase"
    remedy = "set passphrase" if found.key.facts else "add its passphrase to keyops_audit_search and run adopt again"
    proposal.obstacles.append(f"it is encrypted; {remedy}")


def _add_file(proposal: _Proposal, found: PlacedKey, algorithm: str) -> None:
    place = found.place
    item = proposal.item
    if algorithm in _algorithms.ALGORITHMS:
        item["algorithm"] = algorithm
    else:
        proposal.notes.append(f"algorithm is omitted, because new keys cannot be {algorithm}")
    try:
        item["mode"] = f"{key_files.read_mode(host_search.mode_of(place)):04o}"
    except OptionError:
        proposal.notes.append(f'its mode {host_search.mode_of(place)} is not allowed for a key; set mode: "0600"')
    item["owner"] = host_search.owner_of(place)
    item["group"] = host_search.group_of(place)
    if place.links > 1:
        proposal.obstacles.append("the file has other hard links, which would keep the old key; remove them")


def _add_certificate(
    proposal: _Proposal, found: PlacedKey, own: Sequence[PlacedCertificate], problems: list[str]
) -> CertificateFile | None:
    place = found.place
    files = certificate_choice.list_candidates(place, own, problems)
    inside = [placed.facts for placed in own if place.path in placed.paths]
    if inside and found.key.container == "pkcs12":
        files.insert(0, CertificateFile(place.path, inside[0]))
    elif inside and not (files and files[0].path == place.path):
        proposal.obstacles.append("its certificate is not the first one in its file; move it before the chain")
    paths: CertificatePaths = {}
    if files:
        paths = {"certificate": files[0].path, **certificate_choice.find_copies(place, files[0], files[1:], problems)}
        if rivals := [file.path for file in files if file.is_valid and file.leaf.der != files[0].leaf.der]:
            proposal.obstacles.append(f"it has another valid certificate in {_list_some(rivals)}; name the one in use")
    proposal.item.update(paths)
    if others := sorted({path for placed in own for path in placed.paths}.difference(paths.values())):
        more = sum(placed.more_paths for placed in own)
        proposal.notes.append(
            f"also has a certificate of this key, and is not kept current: {_list_some(others, more)}"
        )
    return files[0] if files else None


def _add_usage(proposal: _Proposal, evidence: Evidence, chosen: CertificateFile | None) -> None:
    item = proposal.item
    item["usage"], source, doubt = proposed_usage.find_usage(evidence, chosen)
    proposal.notes.insert(0, source)
    proposal.obstacles += [doubt] if doubt else []
    if item["usage"] in _algorithms.NONSIGNING and evidence.facts.container == "pkcs12":
        proposal.obstacles.append("a key that decrypts cannot be kept in a keystore; archive it with import_keys")
    elif item["usage"] in _algorithms.NONSIGNING:
        proposal.notes.append("provision archives this key, which requires keyops_vault and keyops_recovery_groups")
    if chosen is not None:
        _add_request(proposal, evidence, chosen)


def _add_request(proposal: _Proposal, evidence: Evidence, chosen: CertificateFile) -> None:
    item = proposal.item
    algorithm = evidence.facts.algorithm
    if _algorithms.can_only_agree(algorithm) or (algorithm.startswith("rsa-") and int(algorithm[4:]) < 2048):
        proposal.notes.append(f"no CSR is written for a key of the type {algorithm}, so the item has no request")
        return
    if not chosen.is_valid or item["usage"] == "certificate_signing":
        item["issuer"] = False
        why = "a CA certificate" if chosen.is_valid else "expired or not yet valid"
        proposal.notes.append(f"the certificate is {why}; remove issuer: false to let keyops_issuer replace it")
    directory, name = os.path.split(item["key"])
    # haproxy's "crt DIRECTORY" loads every file in the directory, and skips subdirectories.
    if (chosen.path == item["key"] and evidence.facts.container != "pkcs12") or name.endswith(_HAPROXY_KEY):
        directory = item["rotation_dir"] = os.path.join(directory, "keyops")
    # The suffix keeps provisioning from replacing a CSR that is already there.
    path = os.path.join(directory, f"{name}.keyops.csr")
    item["request"] = {"path": path, **proposed_usage.read_request(chosen.leaf, item["usage"], evidence.facts)}


def _separate(proposals: Sequence[_Proposal]) -> None:
    """A chain file that several keys share follows none of them."""
    counts = Counter(proposal.item.get("chain") for proposal in proposals)
    for proposal in proposals:
        if "chain" in proposal.item and counts[proposal.item["chain"]] > 1:
            proposal.notes.append(f"is shared with other keys, and is not kept current: {proposal.item.pop('chain')}")


def _list_some(paths: Sequence[str], more: int = 0) -> str:
    more += len(paths[_NAMED:])
    return ", ".join(map(reading.show, paths[:_NAMED])) + (f" and {more} more" if more else "")
