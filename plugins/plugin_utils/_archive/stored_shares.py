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
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import GroupOption
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

if TYPE_CHECKING:  # most archives have no layer, and load nothing of it
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup

_PLAIN = "shares/"
_LAYERED = "layered/"


def find(vault: Vault, wanted: Iterable[str]) -> frozenset[str]:
    """Those of the paths that exist; of a share, with or without the layer."""
    names = set(wanted)
    existing = vault.exists(names)
    return existing | find_layered(vault, names - existing)


def find_layered(vault: Vault, wanted: Iterable[str]) -> frozenset[str]:
    """Those of the paths whose shares exist with the layer."""
    layered = _list_layered(wanted)
    try:
        return frozenset(layered[path] for path in vault.exists(layered))
    except VaultForbidden:
        return frozenset()  # a server whose policies are of an earlier release has no layers


def read(vault: Vault, wanted: Iterable[str]) -> dict[str, bytes]:
    """The contents of those of the paths that exist. A share that exists only with the layer is returned with it."""
    names = set(wanted)
    contents = vault.read(names)
    layered = _list_layered(names - contents.keys())
    try:
        return {**contents, **{layered[path]: content for path, content in vault.read(layered).items()}}
    except VaultForbidden:
        return contents


def list_names(parts: Iterable[str]) -> frozenset[str]:
    """The paths, and of each share the one that it has with the layer."""
    parts = frozenset(parts)
    return parts | _list_layered(parts).keys()


def has_layers(vault: Vault, parts: Iterable[str]) -> bool:
    """Whether one of these shares has the layer."""
    return bool(find_layered(vault, parts))


def find_without_layer(vault: Vault, wanted: Iterable[str]) -> frozenset[str]:
    """Those of these shares that are not in the vault with the layer."""
    layered = _list_layered(wanted)
    return frozenset(layered[path] for path in layered.keys() - vault.exists(layered))


def find_twins(vault: Vault, parts: Iterable[str]) -> frozenset[str]:
    """Those of these shares that are in the vault both without the layer and with it."""
    shares = frozenset(_list_layered(parts).values())
    return vault.exists(shares - find_without_layer(vault, shares))


def name_plainly(path: str) -> str:
    """The path that a record stands for, of a share with the layer; others as they are."""
    return _PLAIN + path[len(_LAYERED) :] if path.startswith(_LAYERED) else path


def _list_layered(names: Iterable[str]) -> dict[str, str]:
    """The path of each share with the layer, and the one without."""
    return {_LAYERED + name[len(_PLAIN) :]: name for name in names if name.startswith(_PLAIN)}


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
    for option, group in zip(options, groups):
        holders: dict[bytes, str] = {}
        for given, agent in zip(option["agents"], group.agents):
            certificate = given.get("post_quantum_certificate")
            if not certificate:
                continue
            where = f"recovery_groups: group {group.name!r}, agent {agent.name!r}: post_quantum_certificate"
            try:
                recipient = read_recipient(certificate, where, now, agent.signing_certificate)
            except OptionError as error:
                raise RecoveryGroupError(str(error)) from error
            if holders.setdefault(recipient.public_key, agent.name) != agent.name:
                raise RecoveryGroupError(f"{where}: agent {holders[recipient.public_key]!r} has the same key")
            recipients[agent.agent_id] = recipient
    return _require_library(recipients)


def _require_library(recipients: dict[str, KemRecipient]) -> tuple[dict[str, KemRecipient], list[str]]:
    if recipients:
        # Not at the top: see above.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

        try:
            post_quantum_keys.import_library()
        except MissingLibrary as error:
            shares = f"the shares of {len(recipients)} agent(s)"
            return {}, [f"{shares} are stored without their post-quantum layer: {error}"]
    return recipients, []


def _require_own(certificate: bytes, where: str, signing_certificate: bytes) -> None:
    """Raise OptionError for the certificate that another agent has made for itself.

    Only the agent could see later that its shares do not open. A certificate of an authority says whose it is.
    """
    # Not at the top: see above.
    from cryptography import x509

    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_signature, public_keys

    read = x509.load_der_x509_certificate(certificate)
    own = public_keys.load_of_certificate(signing_certificate)
    if read.issuer == read.subject and not certificate_signature.is_signed_by(read, own):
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
    # Not at the top: see above.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    certificate = post_quantum_layer.read_certificate(text, where, now)
    if signing_certificate:
        _require_own(certificate, where, signing_certificate)
    return post_quantum_layer.read_recipient(certificate)


def add_layers(objects: Mapping[str, bytes], recipients: Mapping[str, KemRecipient]) -> dict[str, bytes]:
    """The objects, with the layer around the shares of these agents."""
    if not recipients:
        return dict(objects)
    # Not at the top: see above.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    layered: dict[str, bytes] = {}
    for path, content in objects.items():
        folder, *names = path.split("/")
        if f"{folder}/" == _PLAIN and names[0] in recipients:
            layered[paths.layered_share(*names)] = post_quantum_layer.add_layer(content, recipients[names[0]])
        else:
            layered[path] = content
    return layered
