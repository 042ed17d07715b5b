# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and validate the revisions of an archive record, in the same way on the controller, hosts and agents' machines.

An attacker who may create objects in a vault can write revisions of any key. A revision that is refused here is skipped
and reported, and the valid ones still work. All later code can rely on an accepted revision: all its certificates have
a key ID, and all its agents have keys of supported types. Accepted means well-formed, not authentic
(_base/formats/record.py).

Certificates are parsed only as DER, so another release of cryptography does not change what is accepted. If that
library cannot load an agent's certificate, only this agent's votes are lost (``list_unusable_agents``).
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from ..._base import algorithms
from ..._base.errors import FormatError, ShareMismatch
from ..._base.formats import record
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._pki.keys import certificate_parts, identity, public_keys
from ..._pki.statements.quorum import would_reach_quorum
from ..sealing.sealed_keys import Share
from ..sealing.share_text import hash_values

_AGENT_CURVES = tuple(curve.name for curve in algorithms.CURVES.values() if curve.for_agents)
_AGENT_SIGNING_ALGORITHMS = tuple(
    row.name for row in algorithms.BY_NAME.values() if row.for_agents and row.signature_scheme
)
_MINIMUM_RSA_BITS = 2048


def read(content: bytes, key_id: str, number: int | None = None) -> Record:
    """Parse and validate one version of the public metadata that is stored about an archived private key.

    Args:
        number: The version number that the record must have, or None to accept any.

    Raises:
        FormatError: The content is not a valid record, has another key ID or number, or names a recovery agent whose
            certificates are unusable, so that their approval could never count.
    """
    revision = record.parse(content)
    if revision.key_id != key_id or number not in (None, revision.number):
        raise FormatError("it is the record of another key or number")
    check(revision)
    return revision


def check(revision: Record) -> None:
    """Raise FormatError unless an archive record's certificates match its key, and its agents' keys are supported."""
    for der in revision.certificates:
        public_key, parsed_der = certificate_parts.read_public_key(der)
        if identity.key_id(public_key) != revision.key_id or parsed_der != der:
            raise FormatError("record: a certificate cannot be read, or belongs to another key")
    for agent in _list_agents(revision):
        _read_agent_key_id(agent.signing_certificate, _AGENT_SIGNING_ALGORITHMS)
        if _read_agent_key_id(agent.encryption_certificate, _AGENT_CURVES) != agent.agent_id:
            raise FormatError("record: an agent's ID is not the key ID of its encryption certificate")


@lru_cache(maxsize=1024)  # every record lists the same few agents
def _read_agent_key_id(certificate: bytes, types: tuple[str, ...]) -> str:
    """Check the key type of a recovery agent's DER certificate, and return the ID of its public key.

    Raise FormatError unless the key is RSA with at least 2048 bits, or ``types`` has the name of its algorithm.
    """
    public_key = identity.public_key_of_certificate(certificate)
    algorithm = identity.read_algorithm_name(public_key)
    if algorithm not in types and not algorithm.startswith("rsa"):
        raise FormatError(f"record: no agent has a key of the type {algorithm}")

    canonical = identity.canonicalize(public_key)  # in this form, an RSASSA-PSS key also reports its size
    bits = re.fullmatch("rsa-([0-9]+)", identity.read_algorithm_name(canonical))
    if bits and int(bits[1]) < _MINIMUM_RSA_BITS:
        raise FormatError(f"record: an agent's RSA key has {bits[1]} bits; the minimum is {_MINIMUM_RSA_BITS}")
    return identity.key_id(canonical)


def list_unusable_agents(revision: Record) -> list[str]:
    """Return the names of an archive record's recovery agents whose certificates cannot be loaded here.

    The approvals of these agents do not count.
    """
    return [agent.name for agent in _list_agents(revision) if not _has_loadable_certificates(agent)]


def can_reach_quorum(revision: Record) -> bool:
    """Return whether any recovery group in an archive record has a quorum of agents with loadable certificates."""
    for group in revision.groups:
        usable_agents = [agent for agent in group.agents if _has_loadable_certificates(agent)]
        if would_reach_quorum(group, usable_agents):
            return True
    return False


def _has_loadable_certificates(agent: RecordedAgent) -> bool:
    """Return whether the public keys of a recovery agent's signing and encryption certificates can both be loaded."""
    return _is_loadable(agent.signing_certificate) and _is_loadable(agent.encryption_certificate)


@lru_cache(maxsize=1024)
def _is_loadable(certificate: bytes) -> bool:
    """Return whether cryptography can load the certificate's public key."""
    try:
        public_keys.load_from_certificate(certificate)
    except FormatError:
        return False
    return True


def _list_agents(revision: Record) -> Iterator[RecordedAgent]:
    """Yield the recovery agents of all recovery groups in an archive record."""
    for group in revision.groups:
        yield from group.agents


def check_share(share: Share, record: Record, group: RecordedGroup, agent: RecordedAgent) -> None:
    """Raise ShareMismatch, naming the agent and the differences, unless a key share agrees with the archive record.

    Anyone with the agent's certificate could have encrypted the share, and anyone who may create objects could have
    written the record, so neither is trusted alone. They must agree on everything that the owner's host put into both.
    """
    expected = {
        "key_id": record.key_id,
        "key_owner": record.key_owner,
        "usage": record.usage,
        "group": group.name,
        "threshold": group.threshold,
        "agents": len(group.agents),
        "agent_id": agent.agent_id,
        "sealed_key": record.sealed_key,
        "kek_id": group.kek_id,
        "share_digests": group.share_digests,
        "wrapping": record.wrapping,
    }
    differing = sorted(name for name, value in expected.items() if getattr(share, name) != value)
    if differing:
        raise ShareMismatch(
            f"the share of agent {agent.name!r} in group {group.name!r} does not agree with record "
            f"{record.key_id[:16]}.../{record.number} on {', '.join(differing)}"
        )
    if hash_values(share.values) != agent.share_digest:
        raise ShareMismatch(
            f"the share of agent {agent.name!r} in group {group.name!r} is invalid: it does not match its published "
            "digest"
        )
