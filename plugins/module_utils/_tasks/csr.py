# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write one PKCS#10 CSR file per key.

1. Read every key, and check its usage, its receipt and all options. Nothing changes until all keys have passed.
2. Keep a CSR that has the desired content and verifies; otherwise sign a new one.
3. Write each file atomically. Only a CSR is ever replaced; any other file at its path is an error.

The CSR of a nonsigning key on a token was signed when the key was generated (stored_csrs.py), and is copied here.
If neither it nor the existing file has the desired content, the CSR is unsigned.
A nonsigning key is certified only if this host's receipt shows that it is archived: otherwise messages would be
encrypted to a key that can still be lost. A controller with a vault uses the step ``ask`` to confirm those archives
before anything changes.

Within applied_keys, the step ``draft`` signs CSRs without writing them, and ``write_drafts`` writes them later with
all the checks above.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from .._base import messages, receipt_files
from .._base.errors import FileError, FormatError, KeyopsError, NotArchivedRefused, OptionError
from .._base.fs import safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.batches import StoreContext, group_by_kind
from .._base.locations.location import KeyLocation
from .._base.messages import Message
from .._lifecycle.certification import csr_keys as keys
from .._lifecycle.certification import new_directories, own_files
from .._lifecycle.certification.store import ProvingKey
from .._lifecycle.key_access.key_files import choose_next_protection
from .._pki.keys import reference
from .._pki.usage import csr_profiles, usages
from .._protocol import csr as protocol
from .._protocol.common import Diff
from .._stores.openers.signing import open_store

#: Even a CSR with thousands of names is smaller.
_MAX_CSR_SIZE = 1024 * 1024
#: The default and widest mode. A user who can write a CSR can have another key certified under its name.
_MODE = 0o644
#: The default and the widest mode for a CSR with a challenge password.
_SECRET_MODE = 0o600
_WIDEST_SECRET_MODE = 0o640


@dataclass(frozen=True)
class _CsrPlan:
    """The checked plan for one item of ``keys``.

    Attributes:
        path, mode: The CSR file's path and mode. Without a mode, an existing file keeps its own.
        key: If it is missing in check mode, this and all later fields are None.
        content: The desired content of the CSR.
        existing, before: The existing CSR file, and its content if it verifies.
        missing_receipt: In check mode, that the key has no receipt yet.
        advice: What the key's store has to say about its new CSR.
        statement: The statement of possession of a key that cannot sign.
        former: The CSR at ``former_path``. It counts as the existing one, unless there is another.
    """

    item: protocol.KeyItem = field(repr=False)
    path: str
    mode: int | None
    key: ProvingKey | None = None
    usage: str | None = None
    content: csr_profiles.Content | None = None
    existing: safe_files.ExistingFile | None = field(default=None, repr=False)
    existing_content: csr_profiles.Content | None = None
    missing_receipt: Message | None = None
    advice: Message | None = None
    statement: Any = field(default=None, repr=False)
    former: safe_files.ExistingFile | None = field(default=None, repr=False)

    @property
    def needs_signing(self) -> bool:
        """Whether a new CSR must be signed, because no existing one has the desired content."""
        return self.content is None or self.existing_content != self.content

    @property
    def needs_archive(self) -> bool:
        """Whether a new CSR must be signed for a key that has to be archived first."""
        return self.needs_signing and self.usage not in usages.SIGNING and self.item["require_receipt"]

    @property
    def needs_attribute_change(self) -> bool:
        """Whether a CSR file that is kept needs another mode, owner or group."""
        if self.needs_signing or self.existing is None:
            return False
        return safe_files.needs_attribute_change(self.existing, self.mode, self.item["owner"], self.item["group"])

    @property
    def protection(self) -> safe_files.Protection:
        """The mode, owner and group of the new file. They default to those of the file that it replaces."""
        return choose_next_protection(self.existing, self.mode, self.item["owner"], self.item["group"], _MODE, _MODE)


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Write the CSRs of the task's keys, or return the keys whose archiving the controller must confirm first."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    _check_paths(task.params["keys"])
    with contextlib.ExitStack() as stack:
        stores = _open_stores(task, state_dir, stack)
        plans = [_plan_item(item, state_dir, task.check_mode, stores) for item in task.params["keys"]]  # 1
        if task.step == protocol.WRITE_IF_CONFIRMED.name:
            unconfirmed = _list_unconfirmed_archives(plans, state_dir, task.read_relay(protocol.WRITE_IF_CONFIRMED))
            if unconfirmed:
                return FlowResult(False, [], relay=protocol.WriteIfConfirmedReply(unconfirmed=unconfirmed))
        if task.step == protocol.DRAFT.name:
            return replace(_build_result(plans, {}), relay=_draft_csrs(plans, task.read_relay(protocol.DRAFT)))
        if task.check_mode:
            return _build_result(plans, {})

        if task.step == protocol.WRITE_DRAFTS.name:
            csrs = _check_drafts(plans, state_dir, task.read_relay(protocol.WRITE_DRAFTS))
        else:
            csrs = _sign_csrs(plans)  # 2
        _write_csrs(plans, csrs)
        return _build_result(plans, csrs)


def _draft_csrs(plans: Sequence[_CsrPlan], request: protocol.DraftRequest) -> protocol.DraftReply | None:
    """Sign the new CSRs and return them, if each is the first of a key file, in which signing changes nothing."""
    to_sign = [plan for plan in plans if plan.needs_signing]
    if not to_sign or any(plan.key is None or plan.advice or plan.former for plan in plans):
        return None
    if any(plan.existing or plan.statement or KeyLocation.parse(plan.item["key"]).file is None for plan in to_sign):
        return None

    to_archive = {}
    for plan in plans:
        if plan.key and plan.usage and (plan.needs_archive or plan.missing_receipt):
            to_archive[plan.key.facts.key_id] = plan.usage
    if to_archive and not request["is_sealing"]:
        return None
    csrs = _sign_csrs(plans)
    texts = {path: csr.decode("ascii") for path, csr in csrs.items()}
    return protocol.DraftReply(csrs=texts, rows=_build_result(plans, csrs).results, to_archive=to_archive)


def _check_drafts(plans: Sequence[_CsrPlan], state_dir: str, request: protocol.WriteDraftsRequest) -> dict[str, bytes]:
    """Return the drafts by path, if they are exactly the CSRs to write and their keys' archives are confirmed."""
    if _list_unconfirmed_archives(plans, state_dir, request):
        raise NotArchivedRefused("a receipt names another archive than the one that this task has stored")
    csrs = {path: text.encode() for path, text in request["csrs"].items()}
    desired = {plan.path: plan.content for plan in plans if plan.needs_signing}
    if desired != {path: csr_profiles.read(csr) for path, csr in csrs.items()}:
        raise FileError("another process has changed a key or its CSR meanwhile")
    return csrs


def _open_stores(task: HostTask[protocol.Options], state_dir: str, stack: contextlib.ExitStack) -> keys.Stores:
    """Open the stores of the task's keys, and of those that sign for them, until ``stack`` closes."""
    all_keys: list[protocol.KeyAccess] = []
    for item in task.params["keys"]:
        all_keys.append(item)
        possession = item.get("possession")
        if possession is not None:
            all_keys.append(possession)

    for key in all_keys:
        keys.check_secrets(key)

    stores = {}
    for kind, group in group_by_kind(all_keys, lambda key: KeyLocation.parse(key["key"]).kind).items():
        stores[kind] = open_store(kind, StoreContext(group, state_dir, task.check_mode, stack))
    return stores


def _list_unconfirmed_archives(
    plans: Sequence[_CsrPlan], state_dir: str, relay: protocol.WriteIfConfirmedRequest | None
) -> list[protocol.UnconfirmedKey]:
    """Return the encryption keys that need a new CSR, but whose archiving the controller has yet to confirm."""
    confirmed = relay["confirmed"] if relay else {}
    unconfirmed: list[protocol.UnconfirmedKey] = []
    for plan in plans:
        if plan.key is None or not plan.needs_archive:
            continue
        key_id = plan.key.facts.key_id
        receipt = receipt_files.read_receipt(state_dir, key_id)
        # In check mode the receipt may be missing; the plan then has a warning.
        if receipt is not None and confirmed.get(key_id) != receipt.sealed_key:
            unconfirmed.append({"key": plan.item["key"], "key_id": key_id, "sealed_key": receipt.sealed_key})
    return unconfirmed


def _build_result(plans: Sequence[_CsrPlan], written: Mapping[str, bytes]) -> FlowResult[Any, protocol.Row]:
    """Return the module's result. ``written`` has the new CSRs by path, and is empty in check mode."""
    changes = [plan.needs_signing or plan.needs_attribute_change or plan.former is not None for plan in plans]
    rows = []
    diff = []
    for plan, changed in zip(plans, changes):
        messages.report(*filter(None, (plan.missing_receipt, plan.advice)))
        rows.append(_build_row(plan, changed, written.get(plan.path)))
        if changed:
            diff.append(_build_diff(plan))
    return FlowResult(any(changes), rows, diff=diff)


def _check_paths(items: Sequence[protocol.KeyItem]) -> None:
    """Raise OptionError unless every CSR has an absolute path of its own that is not a key file."""
    in_files = [item for item in items if KeyLocation.parse(item["key"]).file is not None]
    key_files = [reference.parse_path(item["key"]).path for item in in_files]
    own_files.check([own_files.Claim(item["key"], "path", item["path"]) for item in items], key_files)


def _plan_item(item: protocol.KeyItem, state_dir: str, check_mode: bool, stores: keys.Stores) -> _CsrPlan:
    """Check one key's options, and return the desired and the existing CSR; name the key in any error."""
    try:
        return _build_plan(item, state_dir, check_mode, stores)
    except KeyopsError as error:
        raise type(error)(f"{item['key']}: {error.cause}", error.remedy) from error


def _build_plan(item: protocol.KeyItem, state_dir: str, check_mode: bool, stores: keys.Stores) -> _CsrPlan:
    """Check one key's options, and return the desired and the existing CSR."""
    path = os.path.normpath(item["path"])
    mode = parse_mode(item["mode"])
    key = keys.read_key(item, check_mode, stores)
    if key is None:
        csr_profiles.parse_names(item)  # validates the names
        return _CsrPlan(item, path, mode)

    usage = keys.determine_usage(item, key)
    missing_receipt = keys.check_archived(item, key, usage, state_dir, check_mode)
    advice = None
    statement = keys.read_possession_statement(item, key, stores)
    content = keys.build_csr_content(item, key, usage, statement)

    parse = statement.read if statement else csr_profiles.read
    existing, existing_content = _read_existing_csr(path, parse)
    former, former_content = _read_former_csr(item["former_path"], parse)
    if former and existing is None:
        existing, existing_content = former, former_content
    if existing_content and key.accepts_csr(existing_content, content):
        content = existing_content
    else:
        safe_files.check_target(path, item["owner"], item["group"], new_directories.list_missing(item["key"], path))
        advice = None if statement else key.check_new_csr(content, item["key"])
    if content.challenge_password:
        mode = _choose_secret_mode(mode, existing)
    return _CsrPlan(
        item,
        path,
        mode,
        key=key,
        usage=usage,
        content=content,
        existing=existing,
        existing_content=existing_content,
        missing_receipt=missing_receipt,
        advice=advice,
        statement=statement,
        former=former,
    )


def parse_mode(text: str | None) -> int | None:
    """Parse and check a CSR's octal file mode."""
    if text is None:
        return None
    try:
        mode = int(text, 8)
    except ValueError as error:
        raise OptionError("mode: is not octal; write it in quotes, like '0644'") from error
    if mode & ~_MODE or not mode & 0o400:
        raise OptionError(
            "mode: a CSR must be readable by its owner and not writable by anyone else; use '0644' or '0640'"
        )
    return mode


def _choose_secret_mode(mode: int | None, existing: safe_files.ExistingFile | None) -> int:
    """Return the file mode for a CSR with a challenge password, which must not be world-readable."""
    if mode is not None and mode & ~_WIDEST_SECRET_MODE:
        raise OptionError("mode: everybody could read the challenge password in the CSR; use '0600' or '0640'")
    if mode:
        return mode
    if existing and not existing.mode & ~_WIDEST_SECRET_MODE:
        return existing.mode
    return _SECRET_MODE


def _read_existing_csr(
    path: str, parse: Callable[[bytes], csr_profiles.Content | None]
) -> tuple[safe_files.ExistingFile | None, csr_profiles.Content | None]:
    """Return a CSR file and its parsed content, or two Nones if it is missing. Raise FileError if it is not a CSR."""
    existing = safe_files.read_existing(path, _MAX_CSR_SIZE)
    if existing is None:
        return None, None
    try:
        return existing, parse(existing.content)
    except FormatError as error:
        raise FileError(
            f"{path}: {error}; it is not overwritten, and may be the only copy of a key. Give another path"
        ) from error


def _read_former_csr(
    path: str | None, parse: Callable[[bytes], csr_profiles.Content | None]
) -> tuple[safe_files.ExistingFile | None, csr_profiles.Content | None]:
    """Return the same for ``former_path``. Anything but a CSR there belongs to the operator, and is left alone."""
    try:
        return _read_existing_csr(path, parse) if path else (None, None)
    except FileError:
        return None, None


def _sign_csrs(plans: Sequence[_CsrPlan]) -> dict[str, bytes]:
    """Sign the new CSRs, and return them by path."""
    return {plan.path: _sign_csr(plan) for plan in plans if plan.needs_signing}


def _write_csrs(plans: Sequence[_CsrPlan], csrs: Mapping[str, bytes]) -> None:
    """Write the new CSRs, which are given by path, and set the mode and owner of those kept."""
    plans = [_move_former_csr(plan) for plan in plans]
    to_sign = [plan for plan in plans if plan.needs_signing]
    files = [
        safe_files.NewFile(plan.path, csrs[plan.path], **plan.protection, needs_attributes=True) for plan in to_sign
    ]
    for plan in to_sign:
        safe_files.create_missing_parents(new_directories.get_first_file(plan.item["key"], plan.path))
        if plan.key and plan.existing and plan.existing_content and plan.statement is None:
            plan.key.preserve_csr(plan.existing.content)
    if files:
        safe_files.replace_all(files, [plan.existing for plan in to_sign])  # 3

    for plan in plans:
        if plan.needs_attribute_change and plan.existing is not None:
            safe_files.set_attributes(plan.existing, plan.mode, plan.item["owner"], plan.item["group"])


def _move_former_csr(plan: _CsrPlan) -> _CsrPlan:
    """Copy the CSR at ``former_path`` to its path unless that has one, remove it, and return the updated plan."""
    if plan.former is None:
        return plan
    if plan.existing is plan.former:
        safe_files.replace(safe_files.NewFile(plan.path, plan.former.content, **plan.protection))
    safe_files.remove(plan.former.path)
    return replace(plan, existing=safe_files.read_existing(plan.path, _MAX_CSR_SIZE))


def _sign_csr(plan: _CsrPlan) -> bytes:
    """Sign the planned CSR and return it as PEM."""
    if plan.key is None or plan.content is None:
        raise AssertionError("only items that are signed come here")
    if plan.statement is not None:
        return bytes(plan.statement.write(plan.content, plan.key.facts.public_key))
    return plan.key.build_csr(plan.content)


def _build_row(plan: _CsrPlan, changed: bool, written: bytes | None) -> protocol.Row:
    """Return a CSR's entry in the module's ``results``, without its PEM if it has a challenge password."""
    row: protocol.Row = {
        "key": plan.item["key"],
        "path": plan.path,
        "usage": plan.usage or plan.item["usage"],
        "changed": changed,
        "algorithm": None,
        "key_id": None,
        "subject": None,
        "subject_alt_name": None,
        "key_usage": None,
        "extended_key_usage": None,
        "certificate_authority": None,
        "extensions": None,
        "request": None,
    }
    if plan.key is None or plan.content is None:  # the key does not exist yet
        return row

    facts = plan.content.describe()
    row["algorithm"] = plan.key.facts.algorithm
    row["key_id"] = facts["key_id"]
    row["subject"] = facts["subject"]
    row["subject_alt_name"] = facts["subject_alt_name"]
    row["key_usage"] = facts["key_usage"]
    row["extended_key_usage"] = facts["extended_key_usage"]
    row["certificate_authority"] = facts["certificate_authority"]
    row["extensions"] = facts["extensions"]

    csr = written
    if plan.existing and not plan.needs_signing:
        csr = plan.existing.content
    if csr and not plan.content.challenge_password:
        row["request"] = csr.decode("ascii", "replace")
    return row


def _build_diff(plan: _CsrPlan) -> Diff:
    """Return the diff of a CSR's content and file attributes."""
    before: dict[str, object] = {}
    if plan.existing_content:
        before.update(plan.existing_content.describe())
    if plan.existing:
        before["mode"] = f"{plan.existing.mode:04o}"
        before["owner"] = plan.existing.owner
        before["group"] = plan.existing.group

    after: dict[str, object] = {"key_id": "of a key that is not generated yet"}
    if plan.content:
        after = dict(plan.content.describe())
    if plan.needs_signing or plan.existing is None:
        mode = plan.protection["mode"]
    elif plan.mode:
        mode = plan.mode
    else:
        mode = plan.existing.mode
    owner = plan.item["owner"]
    group = plan.item["group"]
    after["mode"] = f"{mode:04o}"
    after["owner"] = before.get("owner") if owner is None else owner
    after["group"] = before.get("group") if group is None else group
    after = {name: value for name, value in after.items() if value is not None}
    return {"before_header": plan.path, "after_header": plan.path, "before": before, "after": after}
