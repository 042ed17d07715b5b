# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where a share is in the vault: at ``shares/``, as its host sealed it, or at ``layered/``, under the same digest.

At ``layered/`` it has the post-quantum layer of its agent around it (module_utils/_sealing/post_quantum_layer.py).
Records name the digest, so a share can get the layer at any time. Readers ask here for ``shares/...`` and get the share
as it is stored.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    MissingLibrary,
    OptionError,
    RecoveryGroupError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import GroupOption
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient

_PLAIN = "shares/"
_LAYERED = "layered/"


def find(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Those of the paths that exist; of a share, with or without the layer."""
    unique_paths = set(object_paths)
    existing = vault.exists(unique_paths)
    return existing | find_layered(vault, unique_paths - existing)


def find_layered(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Those of the paths whose shares exist with the layer."""
    plain_by_layered = _list_layered(object_paths)
    try:
        existing = vault.exists(plain_by_layered)
    except VaultForbidden:
        return frozenset()  # a server with the policies of an earlier release has no post-quantum layers
    return frozenset(plain_by_layered[path] for path in existing)


def read(vault: Vault, object_paths: Iterable[str]) -> dict[str, bytes]:
    """The contents of those of the paths that exist. A share that exists only with the layer is returned with it."""
    unique_paths = set(object_paths)
    contents = dict(vault.read(unique_paths))
    plain_by_layered = _list_layered(unique_paths - contents.keys())
    try:
        layered_contents = vault.read(plain_by_layered)
    except VaultForbidden:
        return contents

    for path, content in layered_contents.items():
        contents[plain_by_layered[path]] = content
    return contents


def list_names(object_paths: Iterable[str]) -> frozenset[str]:
    """The paths, and of each share the one that it has with the layer."""
    unique_paths = frozenset(object_paths)
    return unique_paths | _list_layered(unique_paths).keys()


def has_layers(vault: Vault, object_paths: Iterable[str]) -> bool:
    """Whether one of these shares has the layer."""
    return bool(find_layered(vault, object_paths))


def find_without_layer(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Those of these shares that are not in the vault with the layer."""
    plain_by_layered = _list_layered(object_paths)
    missing = plain_by_layered.keys() - vault.exists(plain_by_layered)
    return frozenset(plain_by_layered[path] for path in missing)


def find_twins(vault: Vault, object_paths: Iterable[str]) -> frozenset[str]:
    """Those of these shares that are in the vault both without the layer and with it."""
    share_paths = frozenset(_list_layered(object_paths).values())
    with_layer = share_paths - find_without_layer(vault, share_paths)
    return vault.exists(with_layer)


def name_plainly(path: str) -> str:
    """The path that a record stands for, of a share with the layer; others as they are."""
    if path.startswith(_LAYERED):
        return _PLAIN + path.removeprefix(_LAYERED)
    return path


def _list_layered(object_paths: Iterable[str]) -> dict[str, str]:
    """The path of each share with the layer, and the one without."""
    return {_LAYERED + path.removeprefix(_PLAIN): path for path in object_paths if path.startswith(_PLAIN)}


def read_recipients(
    options: Sequence[GroupOption], groups: Sequence[RecoveryGroup], now: datetime.datetime | None
) -> tuple[dict[str, KemRecipient], list[str]]:
    """By agent ID, whom the layer is for, of those agents that have a ``post_quantum_certificate``; and warnings.

    Where this machine's library is too old there is no layer, and a warning: a play goes on to work when an agent has
    got such a key. A policy can require the layer.

    Args:
        options: ``recovery_groups`` as the user wrote it.
        groups: the same, parsed.

    Raises:
        RecoveryGroupError: a certificate does not fit, or two agents have the same.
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
                raise RecoveryGroupError(str(error)) from error

            first_name = names_by_public_key.setdefault(recipient.public_key, agent.name)
            if first_name != agent.name:
                raise RecoveryGroupError(f"{where}: agent {first_name!r} has the same key")
            recipients[agent.agent_id] = recipient
    return _require_library(recipients)


def _require_library(recipients: dict[str, KemRecipient]) -> tuple[dict[str, KemRecipient], list[str]]:
    if not recipients:
        return recipients, []
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

    try:
        post_quantum_keys.import_library()
    except MissingLibrary as error:
        return {}, [f"the shares of {len(recipients)} agent(s) are stored without their post-quantum layer: {error}"]
    return recipients, []


def _require_own(certificate: bytes, where: str, signing_certificate: bytes) -> None:
    """Raise OptionError for the certificate that another agent has made for itself.

    Only the agent could see later that its shares do not open. A certificate of an authority says whose it is.
    """
    # Not at the top: see above.
    from cryptography import x509

    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_signature

    parsed = x509.load_der_x509_certificate(certificate)
    signing_key = public_keys.load_of_certificate(signing_certificate)
    if parsed.issuer == parsed.subject and not certificate_signature.is_signed_by(parsed, signing_key):
        raise OptionError(
            f"{where}: it is not signed by this agent's signing key, so it belongs to another agent or predates that "
            "key. Specify the agent's own certificate; if this is it, the agent must move post-quantum.pem away and "
            "enrol again"
        )


def read_recipient(
    text: str, where: str, now: datetime.datetime | None, signing_certificate: bytes | None = None
) -> KemRecipient:
    """Whom a layer is for, by the PEM of an ML-KEM certificate.

    Args:
        signing_certificate: of the agent whose certificate it is to be, DER.

    Raises:
        OptionError: it is none, or does not fit.
    """
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    certificate = post_quantum_layer.read_certificate(text, where, now)
    if signing_certificate:
        _require_own(certificate, where, signing_certificate)
    return post_quantum_layer.read_recipient(certificate)


def add_layers(objects: Mapping[str, bytes], recipients: Mapping[str, KemRecipient]) -> dict[str, bytes]:
    """The objects, with the layer around the shares of these agents."""
    if not recipients:
        return dict(objects)
    # Imported here, because the post-quantum modules take about 30 ms to load.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    layered: dict[str, bytes] = {}
    for path, content in objects.items():
        segments = path.split("/")[1:]  # of a share, the agent ID and the digest
        if path.startswith(_PLAIN) and segments[0] in recipients:
            recipient = recipients[segments[0]]
            layered[paths.layered_share(*segments)] = post_quantum_layer.add_layer(content, recipient)
        else:
            layered[path] = content
    return layered
