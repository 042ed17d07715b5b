# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Propose an item of ``keyops_keys`` for each key that a search found. Nothing is changed, and no secret is returned.

An item without obstacles describes the key as it is, so that provisioning changes no key and no certificate. If a value
would have to be guessed, or the key belongs to another tool, the proposal gets an obstacle: a message with the reason
and the remedy.

The result ``proposals`` depends on the file format that the search found. An age identity file gets one item
for all its keys, and a keystore has a password and holds its own certificate.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import cast

from .._base import algorithms
from .._base.errors import AlgorithmError, ArchiveRefusal, KeyopsError, KeyUnreadable, OptionError, WrongPassphrase
from .._base.formats.names import join_first
from .._base.messages import Message
from .._lifecycle.certification import kept_chains
from .._lifecycle.generation import key_file_warnings
from .._lifecycle.inspection import host_search, proposed_usage
from .._lifecycle.key_access import key_bundles, key_files
from .._pki.discovery import certificate_choice, file_contents, key_managers
from .._pki.discovery.certificate_choice import CertificateFile
from .._pki.discovery.search import Inventory, LocatedCertificate, LocatedKey
from .._pki.keys import pem
from .._pki.usage import eligibility, untrusted_files
from .._pki.usage.key_evidence import Evidence
from .._protocol import key_rotation
from .._protocol.private_key_info import AGE, AGE_EMBEDDED, TSS2, WIREGUARD, CertificatePaths, ProposalRow, ProposedItem
from .files import key_formats

_CONVERSION_REMEDY = "convert it with keytool -importkeystore -deststoretype PKCS12"
_UNSUPPORTED = {
    "jks": f"JKS keystores are unsupported; {_CONVERSION_REMEDY}",
    "jceks": f"JCEKS keystores are unsupported; {_CONVERSION_REMEDY}",
    "openpgp": "OpenPGP keys are unsupported; leave it to GnuPG",
    WIREGUARD: "WireGuard authenticates with this key, so it is never archived; leave it out",
    TSS2: "it is bound to a TPM, and cannot be archived or managed as a file; leave it out",
    AGE_EMBEDDED: "this age identity is in a comment or other text; move it to a line of an identity file",
}
_UNUSABLE_PATH = "its path contains $ or characters that are not printable; rename it"
_SSH_CONTAINERS = ("openssh", "putty", "ssh1")
#: The suffix that key rotation gives to the next key and to previous keys.
_ROTATION_SUFFIX = re.compile(r"\.(?:next|[0-9a-f]{16})$")
#: A new combined file that waits for its first certificate, in the ``rotation_dir`` that adoption proposes.
_STAGED_FILE = re.compile(r"/keyops/[^/]+\.new/[^/]+$")
#: haproxy loads site.pem.key together with site.pem.
_HAPROXY_KEY_SUFFIXES = (".pem.key", ".crt.key")
#: The maximum number of paths in one message.
_MAX_LISTED_PATHS = 5


@dataclass(frozen=True)
class _HostContext:
    """The facts about the whole host that each proposal needs.

    Attributes:
        key_paths: By key ID, the files that contain the private key.
        certificates: By key ID, the key's certificates.
        partly_decrypted: The paths of PKCS#12 files in which a key was decrypted, but another part was not.
        certmonger_keys: The paths of the keys that certmonger tracks.
        problems: Receives a message for each file that cannot be read.
    """

    key_paths: Mapping[str, Sequence[str]]
    certificates: Mapping[str, Sequence[LocatedCertificate]]
    partly_decrypted: frozenset[str]
    certmonger_keys: frozenset[str]
    state_dir: str
    problems: list[str]


@dataclass
class _Proposal:
    """One row of ``proposals``, while it is built."""

    item: ProposedItem
    obstacles: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    #: What a rotation cannot keep, although a service may rely on it.
    warnings: list[str] = field(default_factory=list)
    #: ``java_default``, ``passphrase`` for any other password, or None.
    protection: str | None = None
    #: The certificate that the item would renew, and its chain, in PEM.
    chain: str = ""


def propose(
    inventory: Inventory, evidence: Mapping[str, Evidence], state_dir: str, problems: list[str]
) -> list[ProposalRow]:
    """Suggest an item of the inventory variable ``keyops_keys`` for each private key that a search of the host found.

    Args:
        inventory: The keys and certificates that the search found.
        evidence: By key ID, the certificates and other signs of what the key is used for.
        problems: Receives a message for each file that cannot be read.
    """
    host = _build_host_context(inventory, state_dir, problems)
    proposals = []
    age_files: dict[str, list[LocatedKey]] = {
        found.file_info.path: [] for found in inventory.keys if found.key.container == AGE
    }
    for found in inventory.keys:
        if found.file_info.path in age_files:
            age_files[found.file_info.path].append(found)
        elif found.key.facts:
            proposals.append(_build_proposal(found, evidence.get(found.key.facts.key_id), host))
        elif found.file_info.path not in host.partly_decrypted:
            proposals.append(_build_proposal(found, None, host))
    proposals += [_propose_age_file(identities, evidence, host) for identities in age_files.values()]

    _remove_shared_chains(proposals)
    return [_build_row(proposal) for proposal in proposals]


def _build_host_context(inventory: Inventory, state_dir: str, problems: list[str]) -> _HostContext:
    """Index the key files and certificates that the search found, and read which keys certmonger tracks."""
    paths_by_key_id: dict[str, list[str]] = {}
    paths_with_readable_key = set()
    undecrypted_paths = set()
    for found in inventory.keys:
        if found.key.facts:
            paths_by_key_id.setdefault(found.key.facts.key_id, []).append(found.file_info.path)
            paths_with_readable_key.add(found.file_info.path)
        if _is_undecrypted_pkcs12_part(found):
            undecrypted_paths.add(found.file_info.path)

    certificates_by_key_id: dict[str, list[LocatedCertificate]] = {}
    for certificate in inventory.certificates:
        certificates_by_key_id.setdefault(certificate.facts.key_id, []).append(certificate)

    return _HostContext(
        key_paths=paths_by_key_id,
        certificates=certificates_by_key_id,
        partly_decrypted=frozenset(undecrypted_paths & paths_with_readable_key),
        certmonger_keys=key_managers.read_certmonger_keys(problems),
        state_dir=state_dir,
        problems=problems,
    )


def _build_row(proposal: _Proposal) -> ProposalRow:
    """Return one entry of the module's return value ``proposals``: the suggested inventory item for a found key."""
    return ProposalRow(
        item=proposal.item,
        obstacles=proposal.obstacles,
        notes=proposal.notes,
        warnings=proposal.warnings,
        protection=proposal.protection,
        chain=proposal.chain,
    )


def _is_undecrypted_pkcs12_part(found: LocatedKey) -> bool:
    """Return whether a search result represents a part of a PKCS#12 file that could not be decrypted or parsed."""
    return found.key.container == "pkcs12" and found.key.facts is None


def _build_proposal(found: LocatedKey, evidence: Evidence | None, host: _HostContext) -> _Proposal:
    """Suggest an inventory item (``keyops_keys``) for a found key file, with any reasons why it is not usable as is.

    ``evidence`` holds the certificates and other signs of the key's usage; None if the key could not be read.
    """
    proposal = _Proposal({"key": untrusted_files.format_path(found.file_info.path)})
    obstacle = _explain_managed_elsewhere(found, evidence, host)
    if not obstacle:
        obstacle = _explain_unsupported(found, host)
    if not obstacle:
        obstacle = _try_reading_key(found, proposal)
    if obstacle:
        proposal.obstacles.append(obstacle)
        return proposal
    if evidence is None:
        return proposal

    key_id = evidence.facts.key_id
    copies = [path for path in host.key_paths[key_id] if path != found.file_info.path]
    if copies:
        proposal.obstacles.append(
            f"the same key is also in {_join_truncated(copies)}; keep one file and remove the others"
        )

    _add_file_options(proposal, found, evidence.facts.algorithm)
    chosen = _add_certificate(proposal, found, host.certificates.get(key_id, ()), host.problems)
    try:
        _add_usage(proposal, evidence, chosen)
    except KeyopsError as error:
        proposal.obstacles.append(str(error))
    _warn_of_switch(proposal, found, evidence, chosen, host.problems)
    return proposal


def _propose_age_file(
    identities: Sequence[LocatedKey], evidence: Mapping[str, Evidence], host: _HostContext
) -> _Proposal:
    """Suggest one item for all identities of an age identity file."""
    first = identities[0]
    path = first.file_info.path
    proposal = _Proposal({"key": untrusted_files.format_path(path), "usage": "key_agreement", "format": "age"})
    _add_file_options(proposal, first, "x25519")
    proposal.warnings += _describe_mode(first, proposal)
    proposal.notes.append("apply archives its identities, which requires keyops_vault and keyops_recovery_groups")

    manager = _explain_managed_elsewhere(first, None, host)
    if manager:
        proposal.obstacles.append(manager)
    if not certificate_choice.is_usable_as_option(path):
        proposal.obstacles.append(_UNUSABLE_PATH)
    has_archivable = any(found.key.facts and found.key.container == AGE for found in identities)
    for number, found in enumerate(identities, 1):
        obstacle = _explain_age_obstacle(found, evidence, host)
        is_skipped = found.key.container != AGE or isinstance(found.key.error, AlgorithmError)
        if is_skipped and has_archivable:
            proposal.notes.append(f"identity {number} will NOT be archived: {obstacle}")
        elif obstacle:
            proposal.obstacles.append(f"identity {number}: {obstacle}")
    return proposal


def _explain_age_obstacle(found: LocatedKey, evidence: Mapping[str, Evidence], host: _HostContext) -> str | None:
    """Return why an identity cannot be adopted, or None."""
    facts = found.key.facts
    if facts is None:
        return f"{found.key.error}; move it to another file"
    if found.key.container != AGE:
        return "it is in a comment; uncomment it, or move it to another file"

    copies = [path for path in host.key_paths[facts.key_id] if path != found.file_info.path]
    if copies:
        return f"it is also in {_join_truncated(copies)}; keep it in one file, and remove only its line from the others"
    try:
        if facts.key_id in evidence:
            eligibility.check_archivable(evidence[facts.key_id])
    except ArchiveRefusal as refusal:
        return str(refusal)
    return None


def _describe_mode(found: LocatedKey, proposal: _Proposal) -> list[str]:
    file = found.file_info
    listed = key_file_warnings.list_messages(file.path, file.mode, has_mode_option="mode" in proposal.item)
    return list(map(_format_without_path, listed))


def _format_without_path(message: Message) -> str:
    """Return a message about a key's file for its proposal, which has the path already."""
    return message.format().removeprefix(f"{message.place}: ")


def _warn_of_switch(
    proposal: _Proposal, found: LocatedKey, evidence: Evidence, chosen: CertificateFile | None, problems: list[str]
) -> None:
    """Add warnings about the access, format and links that a rotation cannot keep, by the rules of the switch."""
    item = proposal.item
    proposal.warnings += _describe_mode(found, proposal)

    if evidence.facts.container == "traditional" and "usage" in item:
        leaf = chosen.leaf if chosen else None
        reason = key_formats.find_reason_for_pkcs8(cast(key_rotation.KeyItem, item), evidence.facts, leaf)
        if reason:
            proposal.warnings.append(
                f"it is in a traditional format, and its successor will be in PKCS#8, because {reason}. Check that "
                "the programs that use it can read PKCS#8"
            )

    if chosen and chosen.path != found.file_info.path and _has_other_links(chosen.path, problems):
        proposal.warnings.append(key_file_warnings.explain_hard_links(chosen.path).format())


def _has_other_links(path: str, problems: list[str]) -> bool:
    """Return whether a file has more than one hard link."""
    try:
        return os.lstat(path).st_nlink > 1
    except OSError as error:
        problems.append(f"{untrusted_files.format_path(path)}: not looked at, {error.strerror}")
        return False


def _explain_managed_elsewhere(found: LocatedKey, evidence: Evidence | None, host: _HostContext) -> str | None:
    """Return a message if SSH, another tool, or this collection's rotation or recovery already manages the key."""
    path = found.file_info.path
    if found.key.container in _SSH_CONTAINERS or (evidence and evidence.ssh_uses):
        program = "sshd" if os.path.basename(path).startswith("ssh_host_") else "SSH"
        return f"{program} uses this key; leave it out"

    manager = key_managers.find(path, host.certmonger_keys)
    if manager:
        return f"{manager} manages this key; leave it out, because two tools must not renew one key"

    if _ROTATION_SUFFIX.search(path) or _STAGED_FILE.search(path) or _is_below(path, host.state_dir):
        return "this collection keeps this key for a rotation or a recovery; leave it out"
    return None


def _is_below(path: str, directory: str) -> bool:
    """Return whether a path is inside a directory, after symbolic links in the directory's path are resolved."""
    prefix = os.path.join(os.path.realpath(directory), "")
    return path.startswith(prefix)


def _explain_unsupported(found: LocatedKey, host: _HostContext) -> str | None:
    """Return why this collection cannot manage a found key file, given its format, layout or path; None if it can."""
    if found.key.container in _UNSUPPORTED:
        return _UNSUPPORTED[found.key.container]
    if found.file_info.path in host.partly_decrypted:
        return "a part of it uses another password or an unsupported cipher; rewrite it with openssl pkcs12"
    if found.part is not None:
        hint = " (keytool -importkeystore -srcalias)" if found.key.container == "pkcs12" else ""
        return f"this is key {found.part} in a file with several, which is unsupported; use one file per key{hint}"
    if not certificate_choice.is_usable_as_option(found.file_info.path):
        return _UNUSABLE_PATH
    if found.key.is_unsupported:
        return str(found.key.error)
    if found.key.facts is None and not found.key.encrypted:
        return f"it cannot be read ({found.key.error}); repair it if it is damaged. It may be the only copy of a key"
    return None


def _try_reading_key(found: LocatedKey, proposal: _Proposal) -> str | None:
    """Test that a found key file is readable, and return the reason why this collection cannot use it, or None.

    If it needs a passphrase, that is recorded in ``proposal``, the Ansible inventory entry to suggest for the key.
    """
    try:
        content = key_files.read_content(found.file_info.path)
        if found.key.container != "pkcs12" and not file_contents.is_only_pem_or_der(content):
            return "the key is embedded in other text, which a rotation would replace; move it to a file of its own"

        # A key that the search could not decrypt within its limits is never given to a reader without limits.
        if found.key.facts and found.key.container == "pkcs12":
            key_bundles.read_facts(content, host_search.JAVA_PASSPHRASE)
            proposal.protection = "java_default"
        elif not found.key.encrypted:
            key_bundles.read_facts(content, None)
        elif found.key.facts and _has_empty_passphrase(content):
            return "an empty passphrase is unsupported; decrypt the file with openssl pkey -passin pass: -in FILE"
        else:
            _ask_for_passphrase(found, proposal)
    except WrongPassphrase:
        keystores = key_bundles.import_keystores()
        if found.key.container == "pkcs12" and keystores.has_empty_password(content):
            return str(keystores.CONVERSION_ADVICE)
        _ask_for_passphrase(found, proposal)
    except KeyopsError as error:
        return str(error)
    return None


def _has_empty_passphrase(content: bytes) -> bool:
    """Return whether the empty passphrase decrypts a key in PEM or DER."""
    try:
        key_bundles.read_facts(content, "")
    except KeyUnreadable:
        return False
    return True


def _ask_for_passphrase(found: LocatedKey, proposal: _Proposal) -> None:
    """Mark the suggested inventory item for a found key as unusable until the user supplies the key's passphrase."""
    proposal.protection = "passphrase"
    if found.key.facts:
        remedy = "set passphrase"
    else:
        remedy = "add its passphrase to keyops_audit_search and run adopt again"
    proposal.obstacles.append(f"it is encrypted; {remedy}")


def _add_file_options(proposal: _Proposal, found: LocatedKey, algorithm: str) -> None:
    """Add a found key's algorithm, and the mode, owner and group of its file, to its suggested inventory item."""
    key_file = found.file_info
    item = proposal.item
    if algorithm in algorithms.ALGORITHMS:
        item["algorithm"] = algorithm
    else:
        proposal.notes.append(f"algorithm is omitted, because new keys cannot be {algorithm}")

    mode = host_search.format_mode(key_file)
    try:
        item["mode"] = f"{key_files.read_mode(mode):04o}"
    except OptionError:
        proposal.notes.append(f"mode is omitted, because new keys cannot have {mode}")
    item["owner"] = host_search.get_owner(key_file)
    item["group"] = host_search.get_group(key_file)

    if key_file.links > 1:
        proposal.obstacles.append(_format_without_path(key_file_warnings.explain_hard_links(key_file.path)))


def _add_certificate(
    proposal: _Proposal, found: LocatedKey, certificates: Sequence[LocatedCertificate], problems: list[str]
) -> CertificateFile | None:
    """Choose a found key's certificate file, add it and its copies to the suggested inventory item, and return it.

    Args:
        certificates: All certificates for this key that the search found.
        problems: Receives a message for each file that cannot be read.
    """
    key_file = found.file_info
    candidates = certificate_choice.list_candidates(key_file, certificates, problems)
    in_key_file = [certificate.facts for certificate in certificates if key_file.path in certificate.paths]
    if in_key_file and found.key.container == "pkcs12":
        candidates.insert(0, CertificateFile(key_file.path, in_key_file[0]))
    elif in_key_file and (not candidates or candidates[0].path != key_file.path):
        proposal.obstacles.append("its certificate is not the first one in its file; move it before the chain")

    chosen = None
    paths: CertificatePaths = {}
    if candidates:
        chosen = candidates[0]
        paths["certificate"] = chosen.path
        paths.update(certificate_choice.find_copies(key_file, chosen, candidates[1:], problems))
        competing = [file.path for file in candidates if file.is_valid and file.leaf.der != chosen.leaf.der]
        if competing:
            proposal.obstacles.append(
                f"it has another valid certificate in {_join_truncated(competing)}; name the one in use"
            )

    proposal.item.update(paths)
    _note_unmanaged_certificate_files(proposal, certificates, paths)
    return chosen


def _note_unmanaged_certificate_files(
    proposal: _Proposal, certificates: Sequence[LocatedCertificate], managed_paths: CertificatePaths
) -> None:
    """Add a remark to a key's suggested inventory item that lists the certificate files that renewals would miss.

    These are the files with a certificate of the key that are not among ``managed_paths``.
    """
    all_paths: set[str] = set()
    unlisted_count = 0
    for certificate in certificates:
        all_paths.update(certificate.paths)
        unlisted_count += certificate.more_paths

    unmanaged_paths = sorted(all_paths.difference(managed_paths.values()))
    if unmanaged_paths:
        listed = _join_truncated(unmanaged_paths, unlisted_count)
        proposal.notes.append(f"also has a certificate of this key, and is not kept current: {listed}")


def _add_usage(proposal: _Proposal, evidence: Evidence, chosen: CertificateFile | None) -> None:
    """Determine a found key's usage, such as ``signature``, and add it to the key's suggested inventory item.

    Args:
        evidence: The certificates and other signs of what the key is used for.
        chosen: The key's certificate file. If there is one, the options for a renewal CSR are added too.
    """
    usage, explanation, doubt = proposed_usage.find_usage(evidence, chosen)
    proposal.item["usage"] = usage
    proposal.notes.insert(0, explanation)
    if doubt:
        proposal.obstacles.append(doubt)

    if usage in algorithms.NONSIGNING:
        if evidence.facts.container == "pkcs12":
            proposal.obstacles.append("a key that decrypts cannot be kept in a keystore; archive it with import_keys")
        else:
            proposal.notes.append("apply archives this key, which requires keyops_vault and keyops_recovery_groups")

    if chosen is not None and usage in algorithms.NONSIGNING and kept_chains.has_expired(chosen.leaf.der):
        _leave_for_archiving(proposal, chosen)
    elif chosen is not None:
        _add_csr_options(proposal, evidence, chosen)
        if usage in algorithms.NONSIGNING:
            proposal.notes.append(
                "a renewal keeps this key; if a program selects it by its certificate, as for CMS, give that program "
                "a copy of the present certificate for its stored data"
            )


def _leave_for_archiving(proposal: _Proposal, chosen: CertificateFile) -> None:
    """Keep an old decryption key's certificate only as the evidence of its usage, so that nothing is ever due."""
    item = proposal.item
    item.pop("certificate", None)
    item.pop("leaf", None)
    item.pop("chain", None)
    item.pop("fullchain", None)
    item["certificates"] = [chosen.path]
    proposal.notes.append("its certificate has expired, so the key is only archived, and gets no successor")


def _add_csr_options(proposal: _Proposal, evidence: Evidence, chosen: CertificateFile) -> None:
    """Add to a key's suggested inventory item the options for a CSR that renews the certificate in ``chosen``.

    For a key that cannot sign, or RSA below 2048 bits, only a remark is added.
    """
    item = proposal.item
    algorithm = evidence.facts.algorithm
    if algorithms.cannot_sign(algorithm):
        proposal.notes.append(f"{algorithm} cannot sign a CSR; add request only if the issuer authority certifies it")
        return
    if _is_rsa_below_2048_bits(algorithm):
        proposal.notes.append(f"no CSR is written for a key of the type {algorithm}, so the item has no request")
        return

    if not chosen.is_valid or item["usage"] == "certificate_signing":
        item["issuer"] = False
        reason = "a CA certificate" if chosen.is_valid else "expired or not yet valid"
        proposal.notes.append(f"the certificate is {reason}; to have it replaced, name a CA in issuer")
    else:
        proposal.chain = b"".join(pem.write("CERTIFICATE", der) for der in (chosen.leaf.der, *chosen.chain)).decode()

    directory, name = os.path.split(item["key"])
    is_combined_pem = chosen.path == item["key"] and evidence.facts.container != "pkcs12"
    if is_combined_pem or name.endswith(_HAPROXY_KEY_SUFFIXES):
        # haproxy's "crt DIRECTORY" loads every file in the directory, and skips subdirectories.
        directory = os.path.join(directory, "keyops")
        item["rotation_dir"] = directory

    # The suffix keeps provisioning from replacing an existing CSR.
    csr_path = os.path.join(directory, f"{name}.keyops.csr")
    csr_options = proposed_usage.derive_csr_options(chosen.leaf, item["usage"], evidence.facts)
    item["request"] = {"path": csr_path, **csr_options}
    if {"serverAuth", "clientAuth"} <= set(csr_options.get("extended_key_usage", ())):
        proposal.notes.append(
            "public CAs no longer issue clientAuth; remove it from extended_key_usage, unless this key also "
            "authenticates as a TLS client and your CA issues that"
        )


def _is_rsa_below_2048_bits(algorithm: str) -> bool:
    return algorithm.startswith("rsa-") and int(algorithm.removeprefix("rsa-")) < 2048


def _remove_shared_chains(proposals: Sequence[_Proposal]) -> None:
    """Remove ``chain`` from suggested inventory items that share a CA chain file, so that no renewal overwrites it."""
    counts = Counter(proposal.item.get("chain") for proposal in proposals)
    for proposal in proposals:
        if "chain" in proposal.item and counts[proposal.item["chain"]] > 1:
            chain_path = proposal.item.pop("chain")
            proposal.notes.append(f"is shared with other keys, and is not kept current: {chain_path}")


def _join_truncated(paths: Sequence[str], unlisted_count: int = 0) -> str:
    """Join the first few paths for a message, and state how many more there are, including ``unlisted_count``."""
    names = [untrusted_files.format_path(path) for path in paths]
    return join_first(names, _MAX_LISTED_PATHS, total=len(paths) + unlisted_count)
