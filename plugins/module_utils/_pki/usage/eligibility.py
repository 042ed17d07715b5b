# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key may be archived. No option or wrong label lets a signing key be archived.

The steps run in this order, and the first that fails determines the error class. tests/lib/page_tables.py copies this
list to usage.md.

 1. SigningOnlyTypeRefused: the key type can only sign (Ed25519, Ed448, DSA, RSASSA-PSS, ML-DSA, SLH-DSA), regardless of
    the declared usage. The class is ``ConvertedKeyRefused`` for an X25519 key that was converted from an Ed25519 key.
 2. OpenSshKeyRefused: the key file is in OpenSSH format.
 3. SshUseRefused: the public key is in ``authorized_keys`` or is an SSH host key, or the key has a ``.pub`` file or SSH
    certificate in its directory, or is stored in a ``.ssh`` directory or under ``/etc/ssh``.
 4. SigningUsageRefused: the declared usage, or the usage in the key or its receipt, is for signing or authentication.
    The class is ``SigningAttributeRefused`` when the key's token attributes allow signing.
 5. UnknownUsageRefused: no usage is stated anywhere (X25519, X448 and ML-KEM keys imply one by their type).
 6. UsageAlgorithmRefused: the algorithm does not support a stated usage.
 7. UsageConflictRefused: the key itself carries several usages, or one that cannot be read.
 8. SigningCertificateRefused: a certificate or CSR for this key allows digitalSignature, nonRepudiation
    (contentCommitment), keyCertSign, cRLSign, or an undefined key usage bit.
 9. NoKeyUsageRefused: the key usage extension of a certificate or CSR is missing, empty or unreadable. An EFS-only
    certificate is accepted. A self-signed certificate without the extension is ignored if you vouch for it.
10. ExtendedKeyUsageRefused: the extended key usage of a certificate or CSR is empty, or includes anyExtendedKeyUsage or
    a purpose other than encryption. ``clientAuth`` is accepted in a mail certificate whose key can only decrypt.
11. UsageConflictRefused: a certificate or CSR allows the wrong kind of encryption for this key (key transport or key
    agreement), or both kinds.
12. ForeignCertificateRefused: a file that was given for this key contains certificates or CSRs, but none for this key.
13. EvidenceNotReadable: a file in the key's directory is or may be a certificate, CSR or SSH key, and cannot be read
    (truncated, damaged, encrypted or too large). That does not count against a key with a usage mark that this host
    has archived or is generating.
14. DeclaredUsageOnlyRefused: the declared usage is not confirmed by a usage in the key, a receipt, a certificate or a
    CSR. ``accept_declared_usage`` skips only this step. A key file that Windows marked for all uses (0x90) is accepted
    only with a certificate.
15. SigningRegisterRefused: the key, or the Ed25519 key from which it was converted, is in the vault's signing register.
16. FrozenRefused: the key is frozen.
17. PolicyRefused: the task's policy forbids archiving keys with this usage.

``check_archivable`` runs steps 1 to 14 on the host. The controller runs the rest, since it knows the policy and the
vault (``check_against_vault``). The rules for steps 9 and 10 are in usages.py.

Each of steps 8 to 11 checks all of the key's certificates, named or found, before the next step begins. A named file
may also contain a chain. Steps 8 to 11 and 14 ignore the certificates that the operator vouches for
(vouched_evidence.py). Every rule is an allow-list: anything unknown is refused.

Residual risk: a dishonest host can archive its own mislabelled key (docs/threat-model.md). The signing register and
the fleet audit mitigate this.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base import algorithms
from ..._base.errors import (
    AlgorithmError,
    ArchiveRefusal,
    ConvertedKeyRefused,
    DeclaredUsageOnlyRefused,
    EvidenceNotReadable,
    ExtendedKeyUsageRefused,
    ForeignCertificateRefused,
    FrozenRefused,
    NoKeyUsageRefused,
    OpenSshKeyRefused,
    SigningAttributeRefused,
    SigningCertificateRefused,
    SigningOnlyTypeRefused,
    SigningRegisterRefused,
    SigningUsageRefused,
    SshUseRefused,
    UnknownUsageRefused,
    UsageAlgorithmRefused,
    UsageConflictRefused,
)
from ..._base.formats.names import join_first
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..keys.usage_attribute import CONFLICT, classify_bits
from . import usages
from .key_evidence import CertificateFacts, Evidence


def check_archivable(evidence: Evidence) -> str:
    """Check that nothing shows that a key signs, which forbids archiving; return key_transport or key_agreement.

    ``evidence`` has the key's type, the usage stored in it or given in the task, its certificates, CSRs and SSH files.

    Raises:
        ArchiveRefusal: The subclass of the first check that fails.
    """
    _check_key_type(evidence)  # 1
    _check_not_ssh_key(evidence)  # 2, 3
    usage = _determine_usage(evidence)  # 4, 5, 6, 7
    try:
        _check_certificates(evidence, usage)  # 8 to 14
    except (NoKeyUsageRefused, UsageConflictRefused) as refusal:
        if evidence.may_need_vouching:
            _refuse_despite_vouching(evidence, refusal)
            refusal.args = (_explain_vouching(evidence, usage),)
        raise
    return usage


def _check_certificates(evidence: Evidence, usage: str) -> None:
    """Refuse a key unless its certificates and CSRs, or the lack of them, allow archiving it for ``usage``."""
    certificates = _list_usage_evidence(evidence)
    _check_key_usages(certificates)  # 8, 9
    _check_extended_key_usages(certificates)  # 10
    _check_certificates_match_usage(certificates, usage)  # 11
    _check_named_files(evidence)  # 12
    _check_evidence_readable(evidence)  # 13
    _check_usage_confirmed(evidence, certificates)  # 14


def _list_usage_evidence(evidence: Evidence) -> tuple[CertificateFacts, ...]:
    """Return a key's certificates and CSRs, without those that are ignored because the operator vouches for them."""
    if not evidence.may_need_vouching:
        return evidence.own_certificates
    # Imported lazily: it verifies signatures, which few tasks need.
    from . import vouched_evidence

    return tuple(facts for facts in evidence.own_certificates if not vouched_evidence.is_ignored(evidence, facts))


def _refuse_despite_vouching(evidence: Evidence, refusal: ArchiveRefusal) -> None:
    """Raise an error of the class of ``refusal`` if only the use of the key prevents vouching for its certificate."""
    from . import vouched_evidence  # lazily, as above

    for certificate in evidence.own_certificates:
        obstacle = vouched_evidence.find_obstacle(evidence, certificate)
        if obstacle:
            raise type(refusal)(
                f"{_describe_silence(certificate)} It cannot be vouched for: {obstacle}. A signing key is never "
                "archived; generate a new key for encryption."
            ) from refusal


def _explain_vouching(evidence: Evidence, usage: str) -> str:
    """Return the message for a key that step 9 or 11 has refused. It offers vouching only if that would help."""
    from . import vouched_evidence  # lazily, as above

    certificates = _list_usage_evidence(evidence)
    vouchable = [facts for facts in certificates if vouched_evidence.choose_entry(facts)]
    others = tuple(facts for facts in certificates if facts not in vouchable)
    try:
        _check_key_usages(others)
        _check_extended_key_usages(others)
        _check_certificates_match_usage(others, usage)
        _check_usage_confirmed(replace(evidence, accept_declared_usage=True), others)
    except ArchiveRefusal as remaining:
        return str(remaining)
    return f"{_describe_silence(vouchable[0])} {vouched_evidence.explain_vouching(evidence, vouchable)}"


def _describe_silence(certificate: CertificateFacts) -> str:
    """Return the sentence that says that a certificate does not show its key's usage."""
    content = "allows only encipherOnly" if certificate.key_usage else "has no readable key usage"
    return f"{_describe_certificate(certificate)} {content}, which does not show whether the key signs."


def find_refusal_ignoring_stored_usage(evidence: Evidence) -> ArchiveRefusal | None:
    """Return the error that forbids archiving a key even if its own usage attributes are ignored, or None.

    Some tokens allow every key to sign, so only other evidence, such as a certificate, shows that it is a signing key.
    """
    declared = evidence.declared_usage or algorithms.find_nonsigning_usage(evidence.facts.algorithm)
    facts = replace(evidence.facts, bound_usage=None)
    try:
        check_archivable(replace(evidence, facts=facts, declared_usage=declared))
    except ArchiveRefusal as refusal:
        return refusal
    return None


def check_declared_usage(name: str, usage: str | None) -> None:
    """Raise SigningUsageRefused if the task gives a signing ``usage`` for the key ``name``, which is to be archived."""
    if usage is not None:
        _refuse_signing_usage(name, "the declared usage", usage)


def check_new_key(ssh_directories: list[str], named: tuple[CertificateFacts, ...]) -> None:
    """Apply steps 3 and 12 to a key that has yet to be generated, for which no certificate can exist."""
    if ssh_directories:
        remedy = offer("Give the key a path outside the SSH directories", "correct")
        raise SshUseRefused(f"a key in {ssh_directories[0]} counts as an SSH key, which is never archived", remedy)
    if named:
        remedy = offer("Remove that file from the option", "correct")
        raise ForeignCertificateRefused(f"certificates: {named[0].source} belongs to another key", remedy)


def check_against_vault(key_id: str, registered: bool, frozen: str | None, original_id: str | None = None) -> None:
    """Refuse to archive a key that the vault lists as a signing key, or else has frozen (blocked from recovery).

    Args:
        registered: Whether the vault lists the key as a signing key.
        frozen: The reason why the key is frozen, or None.
        original_id: The ID of the registered Ed25519 key from which the key was converted, or None.

    Raises:
        SigningRegisterRefused, FrozenRefused
    """
    if original_id:
        source = f"{_shorten_key_id(original_id)} in the vault's signing register"
        raise _explain_conversion(SigningRegisterRefused, key_id, source)
    if registered:
        remedy = offer("generate a new key with the usage key_transport or key_agreement", "replace_key", key_id=key_id)
        raise SigningRegisterRefused(
            f"{_shorten_key_id(key_id)}: this key is in the vault's signing register. A signing key is never archived",
            "for encryption, " + remedy + ".",
        )
    if frozen is not None:
        raise FrozenRefused(
            f"{_shorten_key_id(key_id)}: this key is frozen ({frozen})",
            "Review the evidence in the event log, revoke the key's certificates, and "
            + offer("generate a new key", "replace_key", key_id=key_id)
            + ".",
        )


def _check_key_type(evidence: Evidence) -> None:
    """Refuse to archive a key whose algorithm can only sign, or that was converted from such a key."""
    if evidence.converted_from:
        sources = _format_first_items(evidence.converted_from)
        raise _explain_conversion(ConvertedKeyRefused, evidence.facts.key_id, sources)
    algorithm = evidence.facts.algorithm
    if algorithms.can_only_sign(algorithm):
        remedy = offer("generate a key", "replace_key", key_id=evidence.facts.key_id)
        raise SigningOnlyTypeRefused(
            f"{_describe_key(evidence)}: keys of the type {algorithm} can only sign, and a signing key is never "
            "archived",
            "For encryption, " + remedy + " with the algorithm rsa-3072 or ml-kem-768 (key_transport), "
            "ec-p256 or x25519 (key_agreement).",
        )


def _explain_conversion(error_class: type[ArchiveRefusal], key_id: str, source: str) -> ArchiveRefusal:
    """Return the refusal of an X25519 key; ``source`` states where its Ed25519 original was found."""
    remedy = offer("Generate a new key for encryption", "replace_key", key_id=key_id)
    return error_class(
        f"key {_shorten_key_id(key_id)}: it was converted from an Ed25519 key ({source}), as by ssh-to-age, and "
        "contains its signing secret, which is never archived",
        remedy + ", and keep this one in an undeclared file until its data is encrypted to the new key.",
    )


def _check_not_ssh_key(evidence: Evidence) -> None:
    """Refuse to archive a key that is in OpenSSH format or is used for SSH."""
    if evidence.facts.container == "openssh":
        raise OpenSshKeyRefused(
            f"{_describe_key(evidence)}: this key is in OpenSSH format, so it is an authentication key, which is never "
            "archived. Generate a new key for encryption."
        )
    if evidence.ssh_uses:
        raise SshUseRefused(
            f"{_describe_key(evidence)}: the key appears in {_format_first_items(evidence.ssh_uses)}, so it "
            "authenticates for SSH, and such a key is never archived. Generate a new key for encryption, outside the "
            "SSH directories."
        )


def _list_stated_usages(evidence: Evidence) -> dict[str, str]:
    """Return a key's usage according to each source: its attributes, the task, an earlier archiving, and its type."""
    stated = {
        "the usage in the key itself": evidence.facts.bound_usage,
        "the declared usage": evidence.declared_usage,
        "the usage in this host's receipt": evidence.receipt_usage,
        "the usage of its type": algorithms.find_only_usage(evidence.facts.algorithm),
    }
    return {source: usage for source, usage in stated.items() if usage is not None}


def _determine_usage(evidence: Evidence) -> str:
    """Return key_transport or key_agreement as the usage of a key to archive, or raise ArchiveRefusal.

    A usage is refused if it signs, is unknown or ambiguous, or does not suit the algorithm.
    """
    stated = _list_stated_usages(evidence)
    # A token's usage is in its attributes, and has an error class of its own.
    if evidence.facts.container == "token" and evidence.facts.bound_usage in usages.SIGNING:
        raise SigningAttributeRefused(
            f"{_describe_key(evidence)}: the token lets this key sign (SIGN or SIGN_RECOVER is set), so it may have "
            "signed, and a signing key is never archived. Generate a new key with the usage key_transport or "
            "key_agreement."
        )

    for source, usage in stated.items():
        _refuse_signing_usage(_describe_key(evidence), source, usage)
    if not stated:
        raise UnknownUsageRefused(
            f"{_describe_key(evidence)}: the usage of this key is unknown. If it has never signed, declare usage: "
            "key_transport or key_agreement, and list its certificates."
        )

    for source, usage in stated.items():
        if usage != CONFLICT:
            _check_algorithm_supports_usage(evidence, source, usage)
    if CONFLICT in stated.values():
        raise UsageConflictRefused(
            f"{_describe_key(evidence)}: the key itself carries several usages, or one that cannot be read. A key "
            "must have exactly one usage: generate a new key."
        )

    # The remaining usages are all equal, since each key type has only one nonsigning usage.
    return next(iter(stated.values()))


def _refuse_signing_usage(name: str, source: str, usage: str) -> None:
    """Refuse to archive the key ``name`` if ``usage`` is for signing. ``source`` says where that is stated."""
    if usage in usages.SIGNING:
        remedy = offer("If it is lost, generate a new key and have it certified", "run", playbook="apply")
        raise SigningUsageRefused(
            f"{name}: {source} is {usage}, and a key that signs or authenticates is never archived", remedy + "."
        )


def _check_algorithm_supports_usage(evidence: Evidence, source: str, usage: str) -> None:
    """Refuse to archive a key whose algorithm does not support ``usage``. ``source`` says where that is stated."""
    try:
        algorithms.check_usage(usage, evidence.facts.algorithm)
    except AlgorithmError as error:
        remedy = offer(f"If you have changed the key's algorithm, run {APPLY.playbook}", "run", playbook="apply")
        raise UsageAlgorithmRefused(
            f"{_describe_key(evidence)}: {source} is {usage}, which a key of the type {evidence.facts.algorithm} "
            "cannot have. RSA and ML-KEM keys can have key_transport; "
            f"{algorithms.format_algorithms_for_usage('key_agreement')} can have key_agreement",
            remedy + ".",
        ) from error


def _check_key_usages(certificates: tuple[CertificateFacts, ...]) -> None:
    """Refuse a key if one of its certificates or CSRs allows signing or lacks a key usage."""
    for certificate in certificates:
        signing = [bit for bit in certificate.key_usage or () if bit not in usages.NONSIGNING_BITS]
        if signing:
            remedy = offer("Generate a second key", "replace_key", key_id=certificate.key_id)
            raise SigningCertificateRefused(
                f"{_describe_certificate(certificate)} allows {_format_first_items(signing)}, so the key may have "
                "signed, and a signing key is never archived",
                remedy + " with the usage key_transport, "
                "and ask the CA for an encryption-only certificate for it. Keep this key until all data encrypted to "
                "it has been decrypted (docs/reference/usage.md, Keys that sign and encrypt).",
            )
    for certificate in certificates:
        if not certificate.key_usage and not certificate.is_for_efs:
            raise NoKeyUsageRefused(
                f"{_describe_certificate(certificate)} has no readable key usage, so it allows every use, including "
                "signing. Generate a new key for encryption and have it certified with keyEncipherment or "
                "keyAgreement."
            )


def _check_extended_key_usages(certificates: tuple[CertificateFacts, ...]) -> None:
    """Refuse a key if one of its certificates or CSRs has an extended key usage that is not only for encryption."""
    for certificate in certificates:
        if certificate.extended_key_usage is None:
            continue
        forbidden = usages.list_non_encryption_purposes(certificate.key_usage, certificate.extended_key_usage)
        if forbidden or not certificate.extended_key_usage:
            names = [usages.format_extended_key_usage(oid) for oid in forbidden]
            text = _format_first_items(names) if names else "none"
            raise ExtendedKeyUsageRefused(
                f"{_describe_certificate(certificate)} has the extended key usage {text}, which is not only for "
                "encryption. Generate a new key and have it certified for encryption only."
            )


def _check_certificates_match_usage(certificates: tuple[CertificateFacts, ...], usage: str) -> None:
    """Refuse a key if one of its certificates or CSRs allows a kind of encryption other than ``usage``."""
    for certificate in certificates:
        # RSA has no key agreement, and EC has no key transport (RFC 3279 section 2.3.1, RFC 8813 section 3).
        if not certificate.is_for_efs and classify_bits(frozenset(certificate.key_usage or ())) != usage:
            bits = " and ".join(usages.list_key_usage_bits(usage))
            refusal = UsageConflictRefused(
                f"{_describe_certificate(certificate)} allows {_format_first_items(certificate.key_usage or ())}, but "
                f"this key is for {usage}, which permits only {bits}. Have the key certified for that, or generate a "
                "new key."
            )
            refusal.is_wrong_encryption = True
            raise refusal


def _check_named_files(evidence: Evidence) -> None:
    """Refuse to archive a key if a certificate file that the user gave for it has no certificate or CSR for it."""
    matching_files = {certificate.source for certificate in evidence.own_certificates}
    for certificate in evidence.named:
        if certificate.source not in matching_files:
            raise ForeignCertificateRefused(
                f"certificates: {certificate.source} was given for {_describe_key(evidence)}, but contains a "
                f"{certificate.kind} for the key {_shorten_key_id(certificate.key_id)} and none for this key. List the "
                "certificates of this key."
            )


def _check_evidence_readable(evidence: Evidence) -> None:
    """Refuse to archive a key if an unreadable file in its directory may be a certificate that allows signing.

    Nobody has had the chance to certify a new key. A key with a receipt is in the vault already, so a refusal would
    keep nothing out. The mark alone is not enough: the key may have been certified before its first archiving.
    """
    has_known_history = evidence.facts.bound_usage and (evidence.is_new or evidence.receipt_usage)
    if evidence.not_readable and not has_known_history:
        raise EvidenceNotReadable(
            f"{_describe_key(evidence)}: the key's directory contains an unreadable file that may be a certificate "
            f"that allows signing: {evidence.unreadable_message}"
        )


def _check_usage_confirmed(evidence: Evidence, certificates: tuple[CertificateFacts, ...]) -> None:
    """Refuse to archive a key if only the task says that it is for encryption, unless ``accept_declared_usage`` is set.

    The key's attributes, its type, an earlier archiving, a certificate or a CSR can confirm it. A key that Windows has
    marked for all uses always needs a certificate.
    """
    if evidence.facts.allows_everything and not any(facts.kind == "certificate" for facts in certificates):
        raise DeclaredUsageOnlyRefused(
            f"{_describe_key(evidence)}: Windows has marked this key for both signing and encryption, so only a "
            "certificate can show its usage. Give one that allows encryption only."
        )
    confirmed = (
        evidence.facts.bound_usage or evidence.receipt_usage or algorithms.find_only_usage(evidence.facts.algorithm)
    )
    if confirmed or certificates or evidence.accept_declared_usage:
        return
    remedy = "Give a certificate or CSR for it that allows encryption only, or vouch for it"
    if evidence.own_certificates:
        remedy = "A certificate in keyops_vouched_certificates does not confirm the usage. Vouch for the key too,"
    raise DeclaredUsageOnlyRefused(
        f"{_describe_key(evidence)}: only the declared usage indicates that this key has never signed. {remedy} "
        "with accept_declared_usage: true."
    )


def _describe_certificate(certificate: CertificateFacts) -> str:
    """Return the start of an error message that names a certificate or CSR and its file."""
    return f"{certificate.source}: this {certificate.kind} for the key"


def _describe_key(evidence: Evidence) -> str:
    """Return the word "key" and the shortened key ID, for messages."""
    return f"key {_shorten_key_id(evidence.facts.key_id)}"


def _shorten_key_id(key_id: str) -> str:
    return key_id[:16]


def _format_first_items(items: tuple[str, ...] | list[str]) -> str:
    """Join at most three items for a message, since their number comes from an untrusted file."""
    return join_first(items, 3)
