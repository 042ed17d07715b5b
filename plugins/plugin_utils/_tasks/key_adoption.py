# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the ``keyops_keys`` that a host's search proposes to a file on the controller.

The file's first line contains the checksum of the rest. A file that does not match its checksum was edited, and is
never replaced: if the proposal has changed since, it is written to HOST.yml.new. An incomplete search writes nothing,
and neither does one whose paths are all missing.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import CertificateRefused, FileError, HostError, OptionError
from ...module_utils._base.formats.record import check_id
from ...module_utils._base.fs import safe_files
from ...module_utils._base.fs.draft_files import NewFile
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._pki.usage.directory_certificates import NOT_A_DIRECTORY
from ...module_utils._protocol import key_adoption as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._certificates import ca_moves, issued, system_roots
from .._certificates.issuer_kinds.issuer import Issuer
from .._certificates.issuer_kinds.tasks_issuer import TasksIssuer
from .._lifecycle.provisioning import unnamed_servers
from .._oversight.report import adoption_text, audit_files
from .._state.ledger import standing
from .._state.vault.contract import Vault

_HEADER = "# Written by keyops.lifecycle.adopt, which never replaces this file once you edit it. Checksum: "
_CHECKSUM = re.compile(re.escape(_HEADER).encode("ascii") + rb"([0-9a-f]{16})\n")
_MAX_FILE_BYTES = 1 << 26
_Task = ControllerTask[protocol.Options, Vault | None]


@dataclass(frozen=True)
class _OutputFile:
    """The path of an output file, and the existing file at that path, if any."""

    path: str
    file: safe_files.ExistingFile | None

    @property
    def checksum(self) -> str | None:
        """The checksum in this generated file's first line, which reveals manual edits; None without a file or line."""
        if not self.file:
            return None
        match = _CHECKSUM.match(self.file.content)
        if not match:
            return None
        return match[1].decode("ascii")

    @property
    def is_edited(self) -> bool:
        """Whether the file exists, and its content does not match the checksum in its first line."""
        if self.file is None:
            return False
        _header, _newline, body = self.file.content.partition(b"\n")
        return self.checksum != _compute_checksum(body)


def run(task: _Task, issuer: Issuer | None = None) -> TaskResult:
    """Write a suggested inventory variable ``keyops_keys`` for the keys found on a host to a YAML file.

    A file that already has this suggestion is left unchanged. ``issuer`` is the host's ``keyops_issuer``.

    Raises:
        OptionError: The directory or the host's name cannot be used, or no search path exists.
        HostError: The search for keys ended early.
        FormatError: The host's result is malformed.
        FileError: The file cannot be written.
    """
    directory = audit_files.require_absolute(task.params["adopt_dir"], "adopt_dir")
    if "/" in task.host or not task.host.isprintable():
        raise OptionError(f"the inventory name {task.host!r} cannot be a file name; rename the host")

    proposals, search_problems = _parse_search_result(task.params["found"], partial(_may_renew, task, issuer))
    _check_search_paths(task, search_problems)
    proposals = _block_banned_keys(task, proposals)
    body = adoption_text.format_keys(proposals, search_problems).encode("utf-8")
    checksum = _compute_checksum(body)
    target = _choose_output_file(f"{directory}/{task.host}.yml", checksum)

    adopted = []
    not_adopted = []
    for proposal in proposals:
        if proposal.obstacles:
            not_adopted.append(f"{proposal.key}: {proposal.obstacles[0]}")
        else:
            adopted.append(proposal.key)
            for text in proposal.caveats:
                messages.report(Message("rotation-would-change-file", f"{proposal.key}: {text}", place=proposal.key))

    result: TaskResult = {
        "changed": target.checksum != checksum,
        "file": target.path,
        "adopted": adopted,
        "not_adopted": not_adopted,
        "to_review": [
            f"{proposal.key}: {unnamed_servers.WARNING}"
            for proposal in proposals
            if proposal.lacks_service and not proposal.obstacles
        ],
        "not_looked_at": list(search_problems),
    }
    if not result["changed"]:
        return result

    content = f"{_HEADER}{checksum}\n".encode("ascii") + body
    if not task.check_mode:
        safe_files.create_private_directory(directory)
        safe_files.replace_all([NewFile(target.path, content)], [target.file])

    before = target.file.content.decode("utf-8", "replace") if target.file else ""
    result["diff"] = {
        "before_header": target.path,
        "after_header": target.path,
        "before": before,
        "after": content.decode("utf-8"),
    }
    return result


def _may_renew(task: _Task, issuer: Issuer | None, chain: str) -> bool:
    """Return whether there is no issuer, it may have issued this certificate, or both may be publicly trusted."""
    if issuer is None:
        return True
    try:
        current = issued.read(chain)
    except CertificateRefused:  # its CA is unknown
        return False
    if isinstance(issuer, TasksIssuer) and not current.description["self_signed"]:
        return True  # only its first certificate shows its CA, and that is compared before it is installed
    if issuer.may_be_public:
        return system_roots.verify([part.der for part in current.parts])
    return bool(ca_moves.has_issued(issuer, current, task.playbook_dir, task.vault))


def _check_search_paths(task: _Task, search_problems: Sequence[str]) -> None:
    """Report each search path that the host reports as missing. The role's default paths are not.

    Raises:
        OptionError: Paths are missing, and no other directory was searched.
    """
    missing = [text for text in search_problems if text.endswith(f": {NOT_A_DIRECTORY}")]
    if not missing:
        return

    remedy = offer("correct keyops_audit_paths for this host", "correct")
    remedy += ", or use --become if only root can see the path"
    if task.params["found"]["searched"].get("folders") == 0:
        raise OptionError(f"no directory was searched, so nothing was written: {'; '.join(missing)}", remedy)
    for text in missing:
        path = text.removesuffix(f": {NOT_A_DIRECTORY}")
        messages.report(Message("search-path-missing", f"{text}, so it was not searched", remedy, place=path))


def _block_banned_keys(task: _Task, proposals: list[adoption_text.Proposal]) -> list[adoption_text.Proposal]:
    """Return the inventory entries suggested for a host's existing keys, with compromised keys marked as unusable.

    A key is marked if the central key archive lists it as compromised, which keeps it out of the inventory.

    Raises:
        HostRefused: The host itself is compromised or retired.
    """
    standing.require_in_service(task.vault, task.host)

    rows = task.params["found"].get("results") or ()
    key_rows = [row for row in rows if isinstance(row, Mapping) and row.get("key_id")]
    key_ids = [check_id(str(row["key_id"]), "found") for row in key_rows]
    banned_key_ids = standing.find_banned(task.vault, key_ids)
    banned_paths = adoption_text.read_sentences([row.get("key") for row in key_rows if row["key_id"] in banned_key_ids])

    obstacle = (
        "it is banned as compromised; replace it, and remove this file. If it has encrypted data and is not archived, "
        "this may be the only copy: decrypt that data first"
    )
    checked = []
    for proposal in proposals:
        if proposal.key in banned_paths:
            checked.append(replace(proposal, obstacles=(obstacle, *proposal.obstacles)))
        else:
            checked.append(proposal)
    return checked


def _parse_search_result(
    found: Mapping[str, Any], may_renew: Callable[[str], bool]
) -> tuple[list[adoption_text.Proposal], tuple[str, ...]]:
    """Parse the result of the module private_key_info, which has searched a host for private keys.

    Return the inventory entries that it suggests for these keys, and its messages about what it did not search.

    Raises:
        OptionError: The result has no suggestions (``proposals``).
        HostError: The search for keys ended early.
    """
    if not isinstance(found.get("proposals"), list) or not isinstance(found.get("searched"), Mapping):
        raise OptionError("found: it has no proposals; pass the result of private_key_info with search.propose")

    problems = adoption_text.read_sentences(found.get("not_looked_at"))
    if found["searched"].get("complete") is not True:
        mentioned_limits = re.findall(r"max_(?:files|seconds|results)", " ".join(problems))
        limits = ", ".join(sorted(set(mentioned_limits))) or "its limits"
        raise HostError(
            f"the search ended early, so nothing was written; raise {limits} in "
            "keyops_audit_search, or narrow keyops_audit_paths"
        )

    proposals = [adoption_text.read_proposal(row, may_renew) for row in found["proposals"]]
    return proposals, problems


def _choose_output_file(path: str, checksum: str) -> _OutputFile:
    """Return the output file: ``path``, or PATH.new if writing to ``path`` would lose manual edits.

    ``checksum`` is that of the content to write.

    Raises:
        FileError: Both files were edited, and the generated content has changed.
    """
    target = _OutputFile(path, safe_files.read_existing(path, _MAX_FILE_BYTES))
    if not target.is_edited or target.checksum == checksum:
        return target

    new_path = f"{path}.new"
    alternative = _OutputFile(new_path, safe_files.read_existing(new_path, _MAX_FILE_BYTES))
    if alternative.is_edited and alternative.checksum != checksum:
        raise FileError(f"{path} and {new_path} were both edited, and the proposal has changed; move one away")
    remedy = Remedy(f"compare it with the new proposal, {new_path}")
    messages.report(Message("edited-proposal-kept", f"{path} was edited and is kept", remedy, place=path))
    return alternative


def _compute_checksum(body: bytes) -> str:
    """Return the first 16 hexadecimal digits of the SHA-256 digest."""
    return hashlib.sha256(body).hexdigest()[:16]
