# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input of archiving.py, and the values that its steps pass on."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ....module_utils._base.messages import Message
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._protocol import key_archive as protocol
from ..._ansible.host_reply import HostReply
from ..._ansible.managed_host import KeyJob, Placement
from ..._custody.archive import (
    lost_keys,
)
from ..._custody.archive.archive_plans import ReportedKeys
from ..._custody.archive.sealer import Sealer

if TYPE_CHECKING:  # the post-quantum modules take about 30 ms to load, and most archives do not need them
    from ....module_utils._custody.sealing.post_quantum_layer import KemRecipient


Reply = HostReply[protocol.FactsReply, protocol.FactsRow]


@dataclass(frozen=True)
class Archiving(KeyJob[protocol.KeyItem]):
    """The keys to archive.

    Attributes:
        owners: The owners by key ID, which replace the option ``key_owner``. A caller that passes them reports refusals
            itself.
        new_keys: In check mode, the locations at which a real run would have generated a key.
        certified_ids: In check mode, the IDs of the keys for which a real run would have installed a certificate.
        absent: The locations of the age identities that this run has removed or given up, or would have.
        other_files: The host's other declared key files, with their passphrases. Unknown signing keys are registered.
        patterns: The items with ``match``, which are not among ``items``.
        reports_takeovers: Whether a key that stays another person's is a problem, because no other step replaces or
            refuses it.
        requires_directories: Whether a pattern's missing directory is a problem. It is none for a role that may run
            before its application's first start.
        settled: The locations at which no key counts as overwritten: the item has ``lost: replace``, or this run has
            generated the key.
        generated_ids: The IDs of the keys that this run has generated. No unreadable file can be their certificate.
    """

    settings: protocol.ArchiveSettings = field(repr=False)
    placement: Placement
    sealer: Sealer
    owners: Mapping[str, str] | None = None
    new_keys: Collection[str] = ()
    certified_ids: Collection[str] = ()
    absent: Collection[str] = ()
    other_files: Mapping[str, str | None] = field(default_factory=dict, repr=False)
    patterns: Sequence[protocol.KeyItem] = field(default=(), repr=False)
    reports_takeovers: bool = False
    requires_directories: bool = False
    settled: Collection[str] = ()
    generated_ids: Collection[str] = ()


@dataclass(frozen=True)
class Agents:
    """The validated recovery groups, their agents' post-quantum keys by agent ID, and why that layer is missing."""

    groups: tuple[RecoveryGroup, ...]
    recipients: Mapping[str, KemRecipient]
    missing_layers: list[Message]


@dataclass(frozen=True)
class HostReport:
    """What the host has reported on its keys, and which of them the vault expects."""

    reply: Reply = field(repr=False)
    keys: ReportedKeys
    expected: lost_keys.ExpectedKeys
