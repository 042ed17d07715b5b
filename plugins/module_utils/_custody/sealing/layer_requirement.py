# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Require the post-quantum layer for the shares of ML-KEM keys, which would otherwise be only as safe as RSA or ECDH.

Invariant: of each set of shares of an ML-KEM key, fewer than m have ever been stored or sent without the layer.

1. When a set is created, by archiving or resharing, fewer than m of its agents lack a post-quantum key.
2. Every later copy of a share has the layer: for a successor, a recipient, a prover or a recovery request.

Rule 2 counts nothing, because an agent sees neither the other agents' shares nor what backups and letters contain.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NoReturn

from ..._base.algorithms import is_kem
from ..._base.errors import FormatError, MissingLibrary, PostQuantumLayerRefused
from ..._base.formats.record import Record
from ..._base.remedies import Remedy, offer, offer_each
from ..._pki.keys import identity
from ..._pki.statements.successors import NewGroup, Successor
from .sealed_keys import RecoveryGroup

_RULE = "the shares of an ML-KEM key need the post-quantum layer"


def applies_to(revision: Record) -> bool:
    """Return whether a record is of an ML-KEM key. The key ID authenticates its public key, but not ``algorithm``."""
    try:
        return is_kem(identity.read_algorithm_name(revision.public_key))
    except FormatError:
        return False  # no host has sealed such a key, so the record has no genuine shares


def check_library() -> None:
    """Raise PostQuantumLayerRefused if this machine cannot add the layer."""
    # Imported here, because most runs have no ML-KEM key.
    from . import post_quantum_keys

    try:
        post_quantum_keys.import_library()
    except MissingLibrary as error:
        raise PostQuantumLayerRefused(f"{_RULE}, but {error.cause}", error.remedy) from error


def check_group(group: RecoveryGroup | NewGroup, layered_ids: Collection[str]) -> None:
    """Check rule 1 for a group that is to get new shares. ``layered_ids`` are the agents with a post-quantum key."""
    names = [agent.name for agent in group.agents if agent.agent_id not in layered_ids]
    if len(names) < group.threshold:
        return
    remedy = _offer_enrolment(names)
    raise PostQuantumLayerRefused(
        f"{_RULE}, but a quorum of the group {group.name!r} has no post_quantum_certificate: {', '.join(names)}",
        f"At least {len(names) - group.threshold + 1} of them must " + remedy,
    )


def check_change(replacement: Successor | NewGroup, layered_ids: Collection[str]) -> None:
    """Check the successor of a handover or repair, or the new group and the prover of a resharing."""
    if isinstance(replacement, NewGroup):
        check_group(replacement, layered_ids)
        check_receiver("prover", replacement.prover.name, replacement.prover_id in layered_ids)
    else:
        check_receiver("successor", replacement.name, replacement.agent_id in layered_ids)


def check_receiver(role: str, name: str, has_certificate: bool) -> None:
    """Check rule 2 for an agent who is to receive other agents' shares."""
    if not has_certificate:
        raise PostQuantumLayerRefused(
            f"{_RULE}, but the {role} {name!r} has no post_quantum_certificate", "They must " + _offer_enrolment([name])
        )


def refuse_unknown_recipient(remedy: Remedy) -> NoReturn:
    """Apply rule 2 to a recipient who may have a post-quantum key. Records do not contain its certificate."""
    raise PostQuantumLayerRefused(f"{_RULE}, but the recipient's post_quantum_certificate is not known", remedy)


def check_transfer(revision: Record, kem_certificate: bytes) -> None:
    """Check rule 2 where a share is encrypted to another agent, in case a key was archived after the earlier checks."""
    if not kem_certificate and applies_to(revision):
        raise PostQuantumLayerRefused(
            f"{_RULE}, but a share of key {revision.key_id[:16]}... would be sent without it. The officer must run "
            "the playbook agents again, which names the agent who needs a post-quantum key"
        )


def check_approval(revision: Record, request_key: bytes) -> None:
    """Check rule 2 for an approval. ``request_key`` is the recovery request's ML-KEM key, or empty."""
    check_library()
    if not request_key:
        remedy = offer(
            "The requester must request it again with another reason", "request_again", key_id=revision.key_id
        )
        raise PostQuantumLayerRefused(
            f"{_RULE}, but the recovery request has no key for that layer",
            remedy + ", on a controller with cryptography 50 or later",
        )


def _offer_enrolment(names: Collection[str]) -> Remedy:
    text = (
        "run keyops-agent enrol again (with a card, add --key post_quantum PATH), which adds an ML-KEM key and keeps "
        "their other keys. Then use their new agent.yml"
    )
    return offer_each(text, "add_post_quantum_key", [{"agent": name} for name in names])
