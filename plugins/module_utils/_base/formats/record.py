# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The archive record: the public facts about one sealed key (docs/formats.md, "Record").

``keyops-record/1`` describes a key from a file. ``keyops-record/2`` describes a key from a token, and adds how the
token wrapped the key, and to which certificates.

Parsing is strict and complete: in a parsed ``Record``, the key ID matches the public key, the certificates were valid
base64, and the groups have valid thresholds. The record may still be false, because a vault or an archiver can write
anything. The protection is that a share, a receipt and the decrypted key must agree with it.
"""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass, field
from typing import Any

from ..errors import FormatError, OptionError, UnknownVersion
from . import canonical, times
from .canonical import check_digest

VERSION = "keyops-record/1"
WRAPPED_KEY_VERSION = "keyops-record/2"

MAX_AGENTS = 255
_FIELDS = {
    "key_id": str,
    "number": int,
    "key_owner": str,
    "usage": str,
    "algorithm": str,
    "public_key": str,
    "host": str,
    "place": str,
    "created": str,
    "sealed_key": str,
    "certificates": list,
    "groups": list,
}
_GROUP_FIELDS = {"name": str, "threshold": int, "kek_id": str, "agents": list}
_AGENT_FIELDS: dict[str, type] = {
    "name": str,
    "agent_id": str,
    "encryption_certificate": str,
    "signing_certificate": str,
    "share_digest": str,
    "share": str,
}
#: The members in version 2.
_TOKEN_FIELDS = {**_FIELDS, "wrapping": str}
_TOKEN_AGENT_FIELDS = {**_AGENT_FIELDS, "wrapping_certificate": str}
#: Every record names the same few agents, so their certificates are decoded and kept in memory only once.
_decode_certificate = functools.lru_cache(maxsize=1024)(canonical.decode_base64)
_WRAPPINGS = ("aes-kwp", "aes-kw", "aes-kw-pkcs7", "aes-cbc-pad")


@dataclass(frozen=True)
class RecordedAgent:
    """One agent of a recovery group, with the digests of the agent's share.

    Attributes:
        share_digest: The SHA-256 digest of the share's values, in hex.
        share: The SHA-256 digest of the sealed share, in hex, which is its name in the vault.
        wrapping_certificate: The DER certificate for a key from a token; otherwise empty.
    """

    name: str
    agent_id: str
    encryption_certificate: bytes = field(repr=False)
    signing_certificate: bytes = field(repr=False)
    share_digest: str = ""
    share: str = ""
    wrapping_certificate: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class RecordedGroup:
    """One recovery group of a sealed key."""

    name: str
    threshold: int
    kek_id: str
    agents: tuple[RecordedAgent, ...]

    @property
    def share_digests(self) -> tuple[str, ...]:
        """The digest of each recovery agent's secret share, in the order of ``agents``."""
        return tuple(agent.share_digest for agent in self.agents)


@dataclass(frozen=True)
class Record:
    """One revision of a key's archive record. The fields are the members of the stored format.

    Attributes:
        number: The revision number, from 1.
        place: The key's location on its host.
        sealed_key: The SHA-256 digest of the sealed key, in hex.
        wrapping: The mechanism with which a token wrapped the key; empty for a key from a file.
    """

    key_id: str
    number: int
    key_owner: str
    usage: str
    algorithm: str
    public_key: bytes = field(repr=False)
    host: str = ""
    place: str = ""
    created: str = ""
    sealed_key: str = ""
    certificates: tuple[bytes, ...] = field(default=(), repr=False)
    groups: tuple[RecordedGroup, ...] = field(default=(), repr=False)
    wrapping: str = ""


def dump(record: Record) -> bytes:
    """Serialize an archived key's metadata record as canonical JSON."""
    from_token = bool(record.wrapping)
    value = {
        "format": VERSION,
        "key_id": record.key_id,
        "number": record.number,
        "key_owner": record.key_owner,
        "usage": record.usage,
        "algorithm": record.algorithm,
        "host": record.host,
        "place": record.place,
        "created": record.created,
        "sealed_key": record.sealed_key,
        "public_key": canonical.encode_base64(record.public_key),
        "certificates": [canonical.encode_base64(certificate) for certificate in record.certificates],
        "groups": [_dump_group(group, from_token) for group in record.groups],
    }
    if from_token:
        value["format"] = WRAPPED_KEY_VERSION
        value["wrapping"] = record.wrapping
    return canonical.dumps(value)


def parse(data: bytes) -> Record:
    """Parse and validate an archived key's metadata record.

    Raises:
        UnknownVersion: The format version is not supported.
        FormatError: The data does not conform to docs/formats.md.
    """
    value = _load_any_version(data)
    public_key = canonical.decode_base64(value["public_key"])
    _require(value["key_id"] == canonical.hash_bytes(public_key), "the key ID does not match the public key")
    _require(value["number"] >= 1, "the number is below 1")
    _require(value["usage"] in ("key_transport", "key_agreement"), "the usage is not key_transport or key_agreement")
    check_digest(value["sealed_key"])
    times.parse(value["created"])
    _require(len(value["groups"]) >= 1, "there is no recovery group")

    agent_fields = _AGENT_FIELDS
    if "wrapping" in value:
        _require(value["wrapping"] in _WRAPPINGS, "the wrapping is unknown")
        agent_fields = _TOKEN_AGENT_FIELDS
    groups = tuple(_parse_group(item, agent_fields) for item in value["groups"])
    kek_ids = {group.kek_id for group in groups}
    _require(len(kek_ids) == len(groups), "two groups have the same KEK identifier")

    return Record(
        key_id=value["key_id"],
        number=value["number"],
        key_owner=value["key_owner"],
        usage=value["usage"],
        algorithm=value["algorithm"],
        public_key=public_key,
        host=value["host"],
        place=value["place"],
        created=value["created"],
        sealed_key=value["sealed_key"],
        certificates=tuple(canonical.decode_base64(item) for item in value["certificates"]),
        groups=groups,
        wrapping=value.get("wrapping", ""),
    )


def _load_any_version(data: bytes) -> dict[str, Any]:
    """Parse an archived key's JSON metadata, in the format for key files or in that for keys wrapped by a token."""
    try:
        return canonical.load_object(data, VERSION, _FIELDS)
    except UnknownVersion:
        return canonical.load_object(data, WRAPPED_KEY_VERSION, _TOKEN_FIELDS)


def check_id(value: str, option: str) -> str:
    """Return an option's value if it is a valid key ID or recovery request ID, or raise OptionError."""
    if "REDACTED" in value:
        raise OptionError(f"{option}: Ansible masked part of this ID; see docs/reference/supported.md, Masked IDs")
    if re.fullmatch("[0-9a-f]{64}", value):
        return value

    if option == "request_id":
        hint = "The playbook request prints the full ID, and so does agents once the request is approved"
    else:
        hint = "The audit's audit.json has full key IDs; for an archived key, so has status with -e keyops_find=PREFIX"
    raise OptionError(f"{option}: {value[:80]!r} is not a valid ID; an ID has 64 lower-case hexadecimal digits. {hint}")


def _dump_group(group: RecordedGroup, from_token: bool) -> dict[str, object]:
    """Return the JSON object of a group of recovery agents; ``from_token`` adds their key-wrapping certificates."""
    agents = []
    for agent in group.agents:
        members = {
            "name": agent.name,
            "agent_id": agent.agent_id,
            "share_digest": agent.share_digest,
            "share": agent.share,
            "encryption_certificate": canonical.encode_base64(agent.encryption_certificate),
            "signing_certificate": canonical.encode_base64(agent.signing_certificate),
        }
        if from_token:
            members["wrapping_certificate"] = canonical.encode_base64(agent.wrapping_certificate)
        agents.append(members)
    return {"name": group.name, "threshold": group.threshold, "kek_id": group.kek_id, "agents": agents}


def _parse_group(value: Any, agent_fields: dict[str, type]) -> RecordedGroup:
    """Parse and validate a group of recovery agents in an archived key's JSON record."""
    canonical.check_fields(value, _GROUP_FIELDS, "record group")
    agents = tuple(_parse_agent(item, agent_fields) for item in value["agents"])
    check_digest(value["kek_id"], 32)
    _require(1 <= value["threshold"] <= len(agents) <= MAX_AGENTS, "the threshold is invalid for the number of agents")
    _require(len({agent.agent_id for agent in agents}) == len(agents), "an agent is listed twice")
    return RecordedGroup(value["name"], value["threshold"], value["kek_id"], agents)


def _parse_agent(value: Any, agent_fields: dict[str, type]) -> RecordedAgent:
    """Parse a recovery agent in an archived key's JSON record, which must have exactly ``agent_fields``."""
    canonical.check_fields(value, agent_fields, "record agent")
    for name in ("agent_id", "share_digest", "share"):
        check_digest(value[name])
    return RecordedAgent(
        name=value["name"],
        agent_id=value["agent_id"],
        encryption_certificate=_decode_certificate(value["encryption_certificate"]),
        signing_certificate=_decode_certificate(value["signing_certificate"]),
        share_digest=value["share_digest"],
        share=value["share"],
        wrapping_certificate=_decode_certificate(value.get("wrapping_certificate", "")),
    )


def _require(condition: bool, problem: str) -> None:
    """Raise FormatError about an archive record unless the condition holds."""
    if not condition:
        raise FormatError(f"record: {problem}")
