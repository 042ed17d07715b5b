# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan each export of key_export by comparing the existing files with the desired state, before anything is written.

An existing file is either decrypted, or identified by this host's export history. Without ``force``, a file is not
replaced if it holds a key that would be lost, cannot be decrypted, or is unknown.

The option ``format`` chooses between a token and two file formats, each with its own rules and results.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ..._base import messages
from ..._base.algorithms import is_kem
from ..._base.errors import (
    CertificateRefused,
    FileError,
    KeyExists,
    KeyNotFound,
    KeyUnreadable,
    OptionError,
    PostQuantumLayerRefused,
    WrongPassphrase,
)
from ..._base.export_history import ExportVersion
from ..._base.formats import canonical
from ..._base.fs import safe_files
from ..._base.fs.safe_files import ExistingFile
from ..._base.messages import Message
from ..._base.remedies import Remedy, offer
from ..._pki.keys import der, pem
from ..._pki.keys import file as key_file
from ..pkcs12 import export_profiles, key_certificates, passwords, pkcs12_summary
from .export_options import ExportSpec, require_writable
from .export_sources import (
    ExportedKeyFacts,
    ExportFacts,
    SourceKey,
    describe_export,
    describe_provider,
    get_recorded_facts,
)


@dataclass(frozen=True)
class Plan:
    """The planned action for one export.

    Attributes:
        action: ``created``, ``replaced``, ``adjusted`` (only mode, owner or a token's certificates), ``kept``, or
            ``delivered`` (the key was exported earlier, and has since been removed from this host).
        facts: The public facts of the export after the action.
        before: The public facts of the existing file, or None.
        existing: The existing file at the destination.
        existing_password_file: The existing file with the encrypted password.
        history: The export history of the destination, oldest first.
    """

    spec: ExportSpec
    sources: Sequence[SourceKey] = field(repr=False)
    action: str
    facts: ExportFacts
    before: ExportFacts | None = None
    existing: ExistingFile | None = field(default=None, repr=False)
    existing_password_file: ExistingFile | None = field(default=None, repr=False)
    history: tuple[ExportVersion, ...] = ()
    advice: tuple[Message, ...] = ()

    @property
    def writes(self) -> bool:
        """Whether this export will create or replace its destination, which is a file or a key on a token."""
        return self.action in ("created", "replaced")


def build_plan(spec: ExportSpec, sources: Sequence[SourceKey], history: tuple[ExportVersion, ...], tokens: Any) -> Plan:
    """Decide whether to create, replace or keep one exported key file, or one key on a destination token.

    Args:
        sources: The keys to export.
        history: The earlier exports to the destination.
        tokens: The open tokens (_stores/tokens/export.py); used only for the format ``token``.

    Raises:
        KeyExists, KeyNotFound, WrongPassphrase, KeyUnreadable, FileError: The export is impossible without a loss.
        PostQuantumLayerRefused: The password would protect an ML-KEM key only classically.
        CertificateRefused: A PKCS#12 file would have a key without a certificate.
    """
    _require_post_quantum_password(spec, sources)
    plan = _compare(spec, sources, history, tokens)
    if plan.action != "delivered":  # a file that is kept counts too, because the host's keys are deleted next
        _require_certificates(spec, sources)
    return plan


def _require_certificates(spec: ExportSpec, sources: Sequence[SourceKey]) -> None:
    paths = [source.item["key"] for source in sources if source.facts and source.certificate is None]
    if paths and spec.format == "pkcs12":
        cause = (
            f"{spec.dest}: no certificate of {', '.join(paths)} is known, and most programs cannot import such a key "
            "from PKCS#12, so it is not exported"
        )
        remedy = offer("Name its file as the key's certificate, or export the key with format: pkcs8", "correct")
        messages.refuse(Message("export-without-certificate", cause, remedy, place=spec.dest), CertificateRefused)


def _compare(spec: ExportSpec, sources: Sequence[SourceKey], history: tuple[ExportVersion, ...], tokens: Any) -> Plan:
    """Return the plan that follows from what the destination has."""
    facts = describe_export(spec, sources)
    advice = _check_chains(spec, sources) + _check_ml_kem_profile(spec, sources)
    planned = Plan(spec, sources, "created", facts, history=history, advice=advice)
    if spec.format == "token":
        return replace(planned, **tokens.plan(spec, sources[0], history))

    existing = safe_files.read_existing(spec.dest)
    if existing is not None:
        _refuse_to_replace_key_file(spec.dest, existing)
        _refuse_to_replace_unknown_encrypted_key(spec.dest, existing, spec, history)

    removed_sources = [source for source in sources if source.facts is None and source.key_id]
    if removed_sources:
        return _plan_delivered(replace(planned, existing=existing), removed_sources)
    if existing is None:
        planned = replace(planned, existing_password_file=_read_existing_password_file(spec, history))
        require_writable(spec)
        _require_long_password(spec)
        return planned

    before = _read_existing_facts(spec, existing, history)
    if before is not None and before == facts:
        attributes_differ = safe_files.needs_attribute_change(
            existing, spec.mode, spec.item["owner"], spec.item["group"]
        )
        action = "adjusted" if attributes_differ else "kept"
        return replace(planned, action=action, before=before, existing=existing, facts=before)

    _require_nothing_lost(spec, sources, before)
    try:
        require_writable(spec)
        _require_long_password(spec)
    except (FileError, OptionError) as error:
        if before is None or not _lacks_only_certificates(before, facts):
            raise
        cause = f"{spec.dest}: it lacks certificates of its keys or their CAs, and cannot be written again"
        advice = (Message("export-not-completed", f"{cause}: {error.cause}", error.remedy, place=spec.dest),)
        return replace(planned, action="kept", before=before, existing=existing, facts=before, advice=advice)
    message = _read_existing_password_file(spec, history)
    return replace(planned, action="replaced", before=before, existing=existing, existing_password_file=message)


def _lacks_only_certificates(before: ExportFacts, desired: ExportFacts) -> bool:
    """Return whether a file is as desired except that it lacks some certificates."""
    if {**before, "keys": desired["keys"], "chain": desired["chain"]} != desired:
        return False
    if len(before["keys"]) != len(desired["keys"]) or not set(before["chain"]) <= set(desired["chain"]):
        return False
    return all(_is_recorded(key, before) for key in desired["keys"])


def _is_recorded(key: ExportedKeyFacts, recorded: ExportFacts) -> bool:
    """Return whether an export has a key with the same certificate and name, or without a certificate."""
    uncertified_ids = [other["key_id"] for other in recorded["keys"] if other["certificate"] is None]
    return key in recorded["keys"] or key["key_id"] in uncertified_ids


def _check_chains(spec: ExportSpec, sources: Sequence[SourceKey]) -> tuple[Message, ...]:
    """Return advice if an export would have certificates without their issuers."""
    if spec.format == "pkcs8":
        return ()
    advice = []
    cas = list(itertools.chain.from_iterable(source.chain for source in sources))
    for source in sources:
        without_issuer = key_certificates.list_without_issuer(source.without_issuer, cas)
        if without_issuer:
            listed = "; ".join(map(key_certificates.describe_certificate, without_issuer))
            cause = f"{spec.dest}: it lacks the certificate of the CA that has issued {listed}"
            remedy = Remedy(
                f"name that in the option chain of {source.item['key']}, or give it to the owner separately"
            )
            advice.append(Message("export-without-chain", cause, remedy, place=spec.dest))
    return tuple(advice)


def _has_ml_kem_key(sources: Sequence[SourceKey]) -> bool:
    return any(source.facts and is_kem(source.facts.algorithm) for source in sources)


def _check_ml_kem_profile(spec: ExportSpec, sources: Sequence[SourceKey]) -> tuple[Message, ...]:
    """Return advice if an ML-KEM key is exported for programs that may not know it."""
    if spec.profile.name == "modern" or not _has_ml_kem_key(sources):
        return ()
    cause = (
        f"{spec.dest}: it has an ML-KEM key, which programs that need profile: {spec.profile.name} may be unable "
        "to import"
    )
    return (Message("ml-kem-in-older-profile", cause, place=spec.dest),)


def _require_long_password(spec: ExportSpec) -> None:
    """Refuse to write a file whose given password is too short for its profile."""
    password = spec.item["password"]
    minimum = passwords.MIN_LENGTH_FOR_WEAK_DERIVATION
    if password and spec.profile.has_weak_derivation and len(password) < minimum:
        cause = (
            f"{spec.dest}: with profile: {spec.profile.name}, a password of fewer than {minimum} characters can be "
            "guessed offline"
        )
        remedy = offer("Give a longer password, or generate one with password_to", "correct")
        messages.refuse(Message("export-password-too-short", cause, remedy, place=spec.dest), OptionError)


def _require_post_quantum_password(spec: ExportSpec, sources: Sequence[SourceKey]) -> None:
    """Raise PostQuantumLayerRefused if the password of an ML-KEM key would be encrypted only classically."""
    password_to = spec.item["password_to"]
    if password_to and not password_to["post_quantum_certificate"] and _has_ml_kem_key(sources):
        message = Message(
            "export-password-without-layer",
            f"{spec.dest}: it has an ML-KEM key, but its password would be encrypted only with RSA or ECDH, which a "
            "quantum computer could break",
            offer("Give password_to.post_quantum_certificate with vault: true, or give password", "correct"),
        )
        raise message.build_error(PostQuantumLayerRefused)


def _plan_delivered(planned: Plan, removed_sources: Sequence[SourceKey]) -> Plan:
    """Return the plan to leave an earlier export as it is, because its keys have since been removed from this host.

    ``planned`` is the plan so far, and ``removed_sources`` are the keys that are gone.

    Raises:
        KeyNotFound: The requested export differs from the last one, and cannot be written without the keys.
    """
    newest = planned.history[-1]
    desired_key_ids = {source.key_id for source in planned.sources}
    exported_key_ids = {key["key_id"] for key in newest.keys}
    recorded = get_recorded_facts(newest)
    differences = _list_differing_settings(recorded, planned.facts)

    # The certificate of a removed key, and so its friendly name, may have been removed too.
    removed_key_ids = {source.key_id for source in removed_sources}
    present_keys = [key for key in planned.facts["keys"] if key["key_id"] not in removed_key_ids]
    if (
        desired_key_ids != exported_key_ids
        or differences
        or not all(_is_recorded(key, recorded) for key in present_keys)
    ):
        raise KeyNotFound(
            f"{removed_sources[0].item['key']}: the key was exported to {planned.spec.dest} earlier and is no longer "
            f"on this host; the requested export differs ({', '.join(differences) or 'keys'})",
            "recover the key, or " + offer("leave the export as it was", "correct"),
        )

    advice: tuple[Message, ...] = ()
    if planned.existing is None or canonical.hash_bytes(planned.existing.content) != newest.digest:
        cause = f"{planned.spec.dest}: it was removed or changed after its key was exported and deleted from this host"
        advice = (Message("delivered-export-changed", cause, place=planned.spec.dest),)

    return replace(planned, action="delivered", facts=recorded, advice=advice)


def _list_differing_settings(recorded: ExportFacts, desired: ExportFacts) -> list[str]:
    """Return the names of the format and protection settings in which two exports differ."""
    matches = {
        "format": recorded.get("format") == desired["format"],
        "profile": recorded.get("profile") == desired["profile"],
        "mac": recorded.get("mac") == desired["mac"],
        "form": recorded.get("form") == desired["form"],
        "windows_provider": recorded.get("windows_provider") == desired.get("windows_provider"),
        # The owner's certificate may have been renewed, and a removed key cannot be encrypted to the new one.
        "password_to": bool(recorded.get("password_to")) == bool(desired["password_to"]),
        "encrypted_to": bool(recorded.get("encrypted_to")) == bool(desired["encrypted_to"]),
    }
    return [name for name, is_same in matches.items() if not is_same]


def _read_existing_password_file(spec: ExportSpec, history: tuple[ExportVersion, ...]) -> ExistingFile | None:
    """Return the existing file at the path where an export's generated password is written encrypted, or None.

    Raises:
        KeyExists: The file is a private key or, without ``force``, not an earlier password file for this export.
    """
    if not spec.password_delivery or spec.password_delivery.dest is None:
        return None
    path = spec.password_delivery.dest
    existing = safe_files.read_existing(path)
    if existing is None:
        return None

    _refuse_to_replace_key_file(path, existing)
    _refuse_to_replace_unknown_encrypted_key(path, existing, spec, ())
    known_digests = {export.password_digest for export in history}
    if canonical.hash_bytes(existing.content) not in known_digests and not spec.item["force"]:
        raise KeyExists(
            f"password_to.dest: {path} is not a password message that this module wrote for "
            f"{spec.dest}, so it is not overwritten; give another path, or give force: true"
        )
    return existing


def _refuse_to_replace_key_file(path: str, existing: ExistingFile) -> None:
    """Raise KeyExists if the file to overwrite is a private key other than encrypted PKCS#8 or PKCS#12.

    An export never writes such a file, so not even the option ``force`` replaces it.
    """
    labels = {piece.label for piece in pem.split(existing.content)}
    is_key_file = False
    if labels:
        is_key_file = any(label.endswith("PRIVATE KEY") and label != "ENCRYPTED PRIVATE KEY" for label in labels)
    else:
        with contextlib.suppress(WrongPassphrase, KeyUnreadable):
            is_key_file = key_file.read_facts(existing.content, None) is not None

    if is_key_file:
        raise KeyExists(
            f"{path}: it is a private key rather than an export, so it is not overwritten; give another path, or move "
            "it away"
        )


def _refuse_to_replace_unknown_encrypted_key(
    path: str, existing: ExistingFile, spec: ExportSpec, history: tuple[ExportVersion, ...]
) -> None:
    """Raise KeyExists if ``force`` would replace an encrypted key file that is not known to be an export."""
    if not spec.item["force"]:
        return
    exported_digests = {export.digest for export in history}
    if canonical.hash_bytes(existing.content) in exported_digests:
        return

    try:
        if not key_file.is_encrypted(existing.content):
            return
    except KeyUnreadable:  # it is not a key file
        return

    try:
        key_file.read_facts(existing.content, spec.item["password"])
    except (WrongPassphrase, KeyUnreadable) as error:
        raise KeyExists(
            f"{path}: it is an encrypted private key that this host did not export, so it is not overwritten: it may "
            "be the only copy. Give another path, or move it away"
        ) from error


def _read_existing_facts(
    spec: ExportSpec, existing: ExistingFile, history: tuple[ExportVersion, ...]
) -> ExportFacts | None:
    """Describe the keys, certificates and encryption of the file that already exists at an export's destination.

    The file is decrypted if the task's password suffices, and is otherwise looked up in ``history`` by its digest.

    Returns:
        None if the file's content is unknown and ``force`` is set.

    Raises:
        KeyExists, WrongPassphrase, KeyUnreadable: The file's content is unknown, and ``force`` is not set.
    """
    if not spec.can_decrypt_on_host:
        digest = canonical.hash_bytes(existing.content)
        for export in history:
            if export.digest == digest:
                return get_recorded_facts(export)
        if spec.item["force"]:
            return None
        raise KeyExists(
            f"{spec.dest}: it was not created by this host and cannot be decrypted for comparison, so it is not "
            "overwritten; move it away, or give force: true if it is not the only copy of a key"
        )

    try:
        return _describe_exported_file(spec, existing.content)
    except (WrongPassphrase, KeyUnreadable) as error:
        if spec.item["force"]:
            return None
        remedy = "give its password" if isinstance(error, WrongPassphrase) else "name another file"
        raise type(error)(
            f"dest: {spec.dest}: {error}. It is not overwritten: {remedy}, move it away, or give force: true to "
            "replace it if it is not the only copy of a key"
        ) from error


def _describe_exported_file(spec: ExportSpec, content: bytes) -> ExportFacts:
    """Decrypt an exported file with the task's password, and describe its keys, certificates and encryption."""
    if spec.format == "pkcs8":
        return _describe_pkcs8(spec, content)
    return _describe_pkcs12(spec, content)


def _describe_pkcs8(spec: ExportSpec, content: bytes) -> ExportFacts:
    """Decrypt an exported PKCS#8 file, and return its key ID and encryption settings."""
    facts = key_file.read_facts(content, spec.password)
    if facts.container != "encrypted-pkcs8":
        raise KeyUnreadable("it is not encrypted PKCS#8")

    encrypted_key = content
    if pem.looks_like_pem(content):
        encrypted_key = pem.read_private_key_block(content).content
    algorithm = der.read_sequence(encrypted_key)[0]
    scheme = export_profiles.identify_scheme(algorithm.whole)
    return {
        "format": "pkcs8",
        "profile": export_profiles.identify_profile([scheme], None),
        "mac": None,
        "keys": [ExportedKeyFacts(key_id=facts.key_id, certificate=None, friendly_name=None)],
        "chain": [],
        "password_to": None,
        "encrypted_to": None,
        "form": None,
    }


def _describe_pkcs12(spec: ExportSpec, content: bytes) -> ExportFacts:
    """Decrypt an exported PKCS#12 file, and describe its keys, certificates, encryption and MAC."""
    summary = pkcs12_summary.read(content, spec.password)
    keys = [
        ExportedKeyFacts(key_id=key.key_id, certificate=key.certificate, friendly_name=key.friendly_name)
        for key in summary.keys
    ]

    profile = summary.profile
    expected_iterations = export_profiles.PROFILES.get(profile, spec.profile).iterations
    if summary.mac.iterations != expected_iterations:
        profile = "other"
    return {
        "format": "pkcs12",
        "profile": profile,
        "mac": f"{summary.mac.kind}-{summary.mac.hash}",
        "keys": keys,
        "chain": list(summary.chain),
        **describe_provider(summary.windows_provider),
        "password_to": None,
        "encrypted_to": None,
        "form": None,
    }


def _require_nothing_lost(spec: ExportSpec, sources: Sequence[SourceKey], before: ExportFacts | None) -> None:
    """Raise KeyExists if the existing file holds a key that the new file would lack, unless ``force`` is set."""
    if before is None or spec.item["force"]:
        return
    desired_key_ids = {source.key_id for source in sources}
    for key in before["keys"]:
        if key["key_id"] not in desired_key_ids:
            key_id = str(key["key_id"])
            remedy = offer("name it too, choose another file, or give force: true", "correct")
            raise KeyExists(
                f"{spec.dest}: it holds the key {key_id[:16]}..., which is not among keys and would be lost", remedy
            )
