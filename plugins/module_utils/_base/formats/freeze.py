# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The format of a freeze, which blocks the recovery of an archived key: ``freezes/<key ID>/<n>`` (docs/formats.md).

An unreadable freeze still counts. Otherwise an attacker who can corrupt or misname an object could unfreeze a key.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass

from ..errors import FormatError
from . import canonical, times

VERSION = "keyops-freeze/1"
_FREEZE_ID_VERSION = "keyops-frozen/1"
_FIELDS = {"key_id": str, "number": int, "state": str, "reason": str, "evidence": list, "created": str}


@dataclass(frozen=True)
class Freeze:
    """A block on the recovery of one key, with its reason. The fields are the members of the stored format."""

    key_id: str
    number: int
    reason: str
    evidence: tuple[str, ...]
    created: str
    state: str = "frozen"

    @property
    def is_readable(self) -> bool:
        """Whether this stored ban on recovering an archived key could be parsed. It applies even if it could not."""
        return bool(self.created)


def dump(freeze: Freeze) -> bytes:
    """Serialize a freeze (a block on a key's recovery) as canonical JSON."""
    return canonical.dumps({"format": VERSION, **asdict(freeze)})


def parse(key_id: str, number: int, content: bytes) -> Freeze:
    """Parse a stored freeze (a ban on recovering an archived key); ``number`` is its sequence number for that key.

    Invalid content still blocks recovery, and yields a freeze with the error as its reason.
    """
    try:
        value = canonical.load_object(content, VERSION, _FIELDS)
        if (value["key_id"], value["number"], value["state"]) != (key_id, number, "frozen"):
            raise FormatError("its key, number or state does not match")
        if not all(isinstance(item, str) for item in value["evidence"]):
            raise FormatError("its evidence is not a list of strings")
        times.parse(value["created"])
    except FormatError as error:
        return Freeze(key_id, number, f"the freeze cannot be read, so the key stays frozen: {error}", (), "")
    return Freeze(key_id, number, value["reason"], tuple(value["evidence"]), value["created"])


def compute_freeze_id(key_id: str, contents: Sequence[bytes]) -> str:
    """Return one digest of all stored freezes (blocks on recovery) of a key. It changes if one is added or altered."""
    digests = [canonical.hash_bytes(content) for content in contents]
    return canonical.hash_bytes(canonical.dumps({"format": _FREEZE_ID_VERSION, "key_id": key_id, "freezes": digests}))
