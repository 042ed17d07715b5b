# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The modules that rotated_keys runs, as its steps see them. Its entry file implements this interface."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Protocol

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import AnyHostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.isolation import PassResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.planned_keys import PlannedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.rotation_items import ModuleLists


class Modules(Protocol):
    """Runs other modules' entry files for some of a host's keys. A failure raises an error."""

    def rotate(self, items: Sequence[Any], state: str, inspection: AnyHostReply | None) -> TaskResult:
        """Run key_rotation, with the host's inspection of exactly these items if there is one."""

    def agree(self, items: Sequence[Any], inspection: AnyHostReply) -> TaskResult:
        """Have key_rotation prepare the switch of shared keys, with the host's inspection of exactly these items."""

    def remove(self, items: Sequence[Any]) -> TaskResult:
        """Run private_key for items with ``state: absent``."""

    def archive(self, items: Sequence[Any], facts: AnyHostReply | None, skips_refused: bool) -> TaskResult:
        """Run key_archive, with the host's facts about exactly these items if there are any."""

    def check_archiving(self) -> None:
        """Raise an error if no key could be archived, because the vault is missing or the groups are unusable."""

    def find_unarchivable(self, items: ModuleLists) -> dict[str, str]:
        """Return, by location, why one of these new keys could not be archived although others could."""

    def provision(self, items: ModuleLists) -> PassResult:
        """Run the steps of provisioned_keys. Its result has the failures."""

    def keep_unrecoverable(self, planned: Sequence[PlannedKey]) -> list[str]:
        """Cancel the planned removal of old keys that could not be recovered, and return a warning for each."""
