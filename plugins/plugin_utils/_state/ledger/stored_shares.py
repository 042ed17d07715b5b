# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and read shares in the vault, with or without a post-quantum encryption layer.

A share is stored at ``shares/...`` as its host sealed it, or under the same digest at ``layered/...``, inside its
agent's post-quantum layer (module_utils/_custody/sealing/post_quantum_layer.py). Records name only the digest, so a
share can get the layer at any time. Callers pass the plain path, ``shares/...``, and get the share as it is stored.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from ....module_utils._base.errors import MissingLibrary, OptionError, RecoveryGroupError
from ....module_utils._base.formats import paths, x509_loading
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._pki.keys import public_keys
from ....module_utils._protocol.common import GroupOption
from ..vault.contract import Vault

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ....module_utils._custody.sealing.post_quantum_layer import KemRecipient


def find(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Return the given vault paths that exist. A secret share also counts if only its ML-KEM-encrypted copy exists."""
    unique_paths = set(object_paths)
    existing = vault.exists(unique_paths)
    return existing | find_layered(vault, unique_paths - existing)


def find_intact(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Return the result of ``find`` without the objects that were overwritten, which a recovery cannot use."""
    unique_paths = set(object_paths)
    intact = vault.find_intact(unique_paths)
    plain_by_layered = _map_layered_to_plain(unique_paths - intact)
    return intact.union(plain_by_layered[path] for path in vault.find_intact(plain_by_layered))


def find_layered(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Return the given vault paths of secret shares that are stored with an extra layer of ML-KEM encryption."""
    plain_by_layered = _map_layered_to_plain(object_paths)
    return frozenset(plain_by_layered[path] for path in vault.exists(plain_by_layered))


def read(vault: Vault, object_paths: Iterable[str]) -> dict[str, bytes]:
    """Return the existing vault objects by path.

    If a secret share exists only with an extra layer of ML-KEM encryption, that copy is returned under the given path.
    """
    unique_paths = set(object_paths)
    contents = dict(vault.read(unique_paths))
    plain_by_layered = _map_layered_to_plain(unique_paths - contents.keys())
    for path, content in vault.read(plain_by_layered).items():
        contents[plain_by_layered[path]] = content
    return contents


def include_layered_paths(object_paths: Iterable[str]) -> frozenset[str]:
    """Return the given vault paths, and for each secret share also the path of its copy with ML-KEM encryption."""
    unique_paths = frozenset(object_paths)
    return unique_paths | _map_layered_to_plain(unique_paths).keys()


def has_layers(vault: Vault, object_paths: Iterable[str]) -> bool:
    """Return whether any secret share at these vault paths is stored with an extra layer of ML-KEM encryption."""
    return bool(find_layered(vault, object_paths))


def find_without_layer(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Return the given vault paths of secret shares that have no copy with an extra layer of ML-KEM encryption."""
    plain_by_layered = _map_layered_to_plain(object_paths)
    missing = plain_by_layered.keys() - vault.exists(plain_by_layered)
    return frozenset(plain_by_layered[path] for path in missing)


def find_stored_in_both_forms(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Return the given paths of secret shares that are stored both with and without extra ML-KEM encryption."""
    share_paths = frozenset(_map_layered_to_plain(object_paths).values())
    with_layer = share_paths - find_without_layer(vault, share_paths)
    return vault.exists(with_layer)


def convert_to_plain_path(path: str) -> str:
    """Convert the vault path of a secret share's ML-KEM-encrypted copy to its ``shares/`` path; keep other paths."""
    if path.startswith(paths.LAYERED_SHARES):
        return paths.as_plain_share(path)
    return path


def _map_layered_to_plain(object_paths: Iterable[str]) -> dict[str, str]:
    """Map the vault path of each secret share's ML-KEM-encrypted copy to its ``shares/`` path; skip other objects."""
    return {paths.as_layered_share(path): path for path in object_paths if path.startswith(paths.SHARES)}


def read_recipients(
    options: Sequence[GroupOption], groups: Sequence[RecoveryGroup], now: datetime.datetime | None
) -> tuple[dict[str, KemRecipient], list[Message]]:
    """Parse each recovery agent's ML-KEM certificate, and return the recipients by agent ID, and messages.

    If the cryptography library on this machine is too old, there are no recipients, and a message explains that. A play
    thus keeps working when an agent gets a post-quantum key. A policy can require the post-quantum layer.

    Args:
        options: The option ``recovery_groups`` as the user wrote it.
        groups: The same groups, parsed.
        now: The time at which the certificates must be valid, or None to skip that check.

    Raises:
        RecoveryGroupError: A certificate is unsuitable, or two agents of a group have the same key.
    """
    recipients: dict[str, KemRecipient] = {}
    for group_option, group in zip(options, groups):
        names_by_public_key: dict[bytes, str] = {}
        for agent_option, agent in zip(group_option["agents"], group.agents):
            certificate = agent_option.get("post_quantum_certificate")
            if not certificate:
                continue
            where = f"recovery_groups: group {group.name!r}, agent {agent.name!r}: post_quantum_certificate"
            try:
                recipient = read_recipient(certificate, where, now, agent.signing_certificate)
            except OptionError as error:
                raise RecoveryGroupError(error.cause, error.remedy) from error

            first_name = names_by_public_key.setdefault(recipient.public_key, agent.name)
            if first_name != agent.name:
                raise RecoveryGroupError(f"{where}: agent {first_name!r} has the same key")
            recipients[agent.agent_id] = recipient
    return _drop_unsupported_recipients(recipients)


def describe_missing_layer(cause: str, remedy: Remedy) -> Message:
    """Return the problem that the controller cannot add the layer. Its place lets one acceptance cover all hosts."""
    return Message("post-quantum-layer-missing", cause, remedy, place="controller")


def _drop_unsupported_recipients(recipients: dict[str, KemRecipient]) -> tuple[dict[str, KemRecipient], list[Message]]:
    """Return the post-quantum recipients and no message; or none and a message if the library lacks ML-KEM."""
    if not recipients:
        return recipients, []
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ....module_utils._custody.sealing import post_quantum_keys

    try:
        post_quantum_keys.import_library()
    except MissingLibrary as error:
        problem = f"the shares of {len(recipients)} agent(s) are stored without their post-quantum layer"
        return {}, [describe_missing_layer(f"{problem}, which the controller adds: {error.cause}", error.remedy)]
    return recipients, []


def _require_issued_by_agent(certificate: bytes, where: str, signing_certificate: bytes) -> None:
    """Raise OptionError for a self-issued ML-KEM certificate that the agent's signing key did not sign.

    Otherwise only the agent could notice later that their shares cannot be decrypted. For a certificate from a CA, the
    CA vouches for the subject.
    """
    # Imported here, because X.509 support takes up to 100 ms to load, and readers of shares do not need it.
    from ....module_utils._pki.keys import certificate_signature

    parsed = x509_loading.load_certificate(certificate)
    signing_key = public_keys.load_from_certificate(signing_certificate)
    if parsed.issuer == parsed.subject and not certificate_signature.is_signed_by(parsed, signing_key):
        raise OptionError(
            f"{where}: it is not signed by this agent's signing key, so it belongs to another agent or predates that "
            "key. Specify the agent's own certificate; if this is it, the agent must move post-quantum.pem away and "
            "enrol again"
        )


def read_recipient(
    text: str, where: str, now: datetime.datetime | None, signing_certificate: bytes | None = None
) -> KemRecipient:
    """Parse a PEM ML-KEM certificate, and return it as a recipient for the post-quantum encryption of secret shares.

    Args:
        where: The option's name, for error messages.
        now: The time at which the certificate must be valid, or None to skip that check.
        signing_certificate: The DER signing certificate of the recovery agent who must own the ML-KEM certificate.

    Raises:
        OptionError: The text is not an ML-KEM certificate, or the certificate is unsuitable.
    """
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ....module_utils._custody.sealing import post_quantum_layer

    certificate = post_quantum_layer.read_certificate(text, where, now)
    if signing_certificate:
        _require_issued_by_agent(certificate, where, signing_certificate)
    return post_quantum_layer.read_recipient(certificate)


def add_layers(objects: Mapping[str, bytes], recipients: Mapping[str, KemRecipient]) -> dict[str, bytes]:
    """Return the vault objects by path, with an extra layer of ML-KEM encryption around some agents' secret shares.

    ``recipients`` has the ML-KEM keys of these recovery agents, by agent ID. Their shares move to ``layered/`` paths.
    """
    if not recipients:
        return dict(objects)
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ....module_utils._custody.sealing import post_quantum_layer

    layered: dict[str, bytes] = {}
    for path, content in objects.items():
        segments = path.split("/")[1:]  # of a share, the agent ID and the digest
        if path.startswith(paths.SHARES) and segments[0] in recipients:
            recipient = recipients[segments[0]]
            layered[paths.layered_share(*segments)] = post_quantum_layer.add_layer(content, recipient)
        else:
            layered[path] = content
    return layered
