# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the ``keyops_keys`` that a host's search proposes to a file on the controller.

The file's first line has the checksum of the rest. A file that does not match it was edited, and is never replaced: if
the proposal has changed since, it goes to HOST.yml.new. A search that ended early writes nothing.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, HostError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_adoption as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report import adoption_text, audit_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states

_HEADER = "# Written by keyops.lifecycle.adopt, which never replaces this file once you edit it. Checksum: "
_CHECKSUM = re.compile(re.escape(_HEADER).encode("ascii") + rb"([0-9a-f]{16})\n")
_LIMIT = 1 << 26


@dataclass(frozen=True)
class _Target:
    """A path, and the file that is there."""

    path: str
    file: safe_files.ExistingFile | None

    @property
    def checksum(self) -> str | None:
        """Of the proposal that the file began as."""
        match = _CHECKSUM.match(self.file.content) if self.file else None
        return match[1].decode("ascii") if match else None

    @property
    def is_edited(self) -> bool:
        """Whether it has anything that was not written here."""
        return self.file is not None and self.checksum != _compute_checksum(self.file.content.partition(b"\n")[2])


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of key_adoption.

    Raises:
        OptionError: the directory or the host's name cannot be used.
        HostError: the search ended early.
        FormatError: the host's result is malformed.
        FileError: the file cannot be written.
    """
    directory = audit_files.require_absolute(task.params["adopt_dir"], "adopt_dir")
    if "/" in task.host or not task.host.isprintable():
        raise OptionError(f"the inventory name {task.host!r} cannot be a file name; rename the host")
    proposals, not_looked_at = _read_found(task.params["found"])
    proposals = _hold_banned(task, proposals)
    body = adoption_text.write_keys(proposals, not_looked_at).encode("utf-8")
    checksum = _compute_checksum(body)
    target, warnings = _choose_target(f"{directory}/{task.host}.yml", checksum)
    result = {
        "changed": target.checksum != checksum,
        "file": target.path,
        "adopted": [proposal.key for proposal in proposals if not proposal.obstacles],
        "not_adopted": [f"{each.key}: {each.obstacles[0]}" for each in proposals if each.obstacles],
        "not_looked_at": list(not_looked_at),
        "warnings": warnings,
    }
    if not result["changed"]:
        return result
    content = f"{_HEADER}{checksum}\n".encode("ascii") + body
    if not task.check_mode:
        safe_files.make_private_folder(directory)
        safe_files.replace_all([NewFile(target.path, content)], [target.file])
    before = target.file.content.decode("utf-8", "replace") if target.file else ""
    headers = {"before_header": target.path, "after_header": target.path}
    return {**result, "diff": {**headers, "before": before, "after": content.decode("utf-8")}}


def _hold_banned(
    task: ControllerTask[protocol.Options], proposals: list[adoption_text.Proposal]
) -> list[adoption_text.Proposal]:
    host_states.require_in_service(task.vault, task.host)
    rows = [row for row in task.params["found"].get("results") or () if isinstance(row, Mapping) and row.get("key_id")]
    banned = bans.find(task.vault, (check_id(str(row["key_id"]), "found") for row in rows))
    paths = adoption_text.read_sentences([row.get("key") for row in rows if row["key_id"] in banned])
    obstacle = (
        "it is banned as compromised; replace it, and remove this file. If it has encrypted data and is not archived, "
        "this may be the only copy: decrypt that data first"
    )
    return [replace(each, obstacles=(obstacle, *each.obstacles)) if each.key in paths else each for each in proposals]


def _read_found(found: Mapping[str, Any]) -> tuple[list[adoption_text.Proposal], tuple[str, ...]]:
    if not isinstance(found.get("proposals"), list) or not isinstance(found.get("searched"), Mapping):
        raise OptionError("found: it has no proposals; pass the result of private_key_info with search.propose")
    not_looked_at = adoption_text.read_sentences(found.get("not_looked_at"))
    if found["searched"].get("complete") is not True:
        limits = sorted(set(re.findall(r"max_(?:files|seconds|results)", " ".join(not_looked_at))))
        raise HostError(
            f"the search ended early, so nothing was written; raise {', '.join(limits) or 'its limits'} in "
            "keyops_audit_search, or narrow keyops_audit_paths"
        )
    return [adoption_text.read_proposal(row) for row in found["proposals"]], not_looked_at


def _choose_target(path: str, checksum: str) -> tuple[_Target, list[str]]:
    """Where this proposal is or goes, and warnings."""
    target = _Target(path, safe_files.read_existing(path, _LIMIT))
    if not target.is_edited or target.checksum == checksum:
        return target, []
    other = _Target(f"{path}.new", safe_files.read_existing(f"{path}.new", _LIMIT))
    if other.is_edited and other.checksum != checksum:
        raise FileError(f"{path} and {other.path} were both edited, and the proposal has changed; move one away")
    return other, [f"{path} was edited and is kept; compare it with the new proposal, {other.path}"]


def _compute_checksum(body: bytes) -> str:
    return hashlib.sha256(body).hexdigest()[:16]
