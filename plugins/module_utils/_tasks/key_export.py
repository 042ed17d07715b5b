# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Export keys for their owner: password-protected files, sealed ones, and keys brought into the owner's own token.

This is the one place where a private key leaves its file on purpose (delivery.md), and it leaves under a password:

1. Everything is read, judged (export_sources.py) and compared (export_plan.py) before anything is written;
   one error, and nothing is.
2. What exists and would be lost is left alone, unless forced.
3. The note comes first, then the message with a generated password, then the file: whatever a kill leaves, the next run
   goes on. A generated password is never in a result, in a relay or in a note; only sealed to its owner.

Steps: ``facts`` tells key IDs and usages for the controller to compare with the vault, and writes nothing. ``close``
notes of which exports the vault has the event, and the message with the password.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _exports, _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import (
    envelope,
    passwords,
    pkcs12_mac,
    pkcs12_write,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyExists,
    OptionError,
    WrongKeyRecovered,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._export import (
    export_options,
    export_plan,
    export_sources,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_options import Wish
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_plan import Plan
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_sources import ExportFacts, Source
from ansible_collections.keyops.lifecycle.plugins.module_utils._exports import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_files import ExistingFile, NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    load_sound,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_export as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff

_MEDIA_TYPES = {"pkcs12": "application/x-pkcs12", "pkcs8": "application/pkcs8-encrypted"}


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """See the module's docstring."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    if task.step == protocol.CLOSE.name:
        return _close(state_dir, task.read_relay(protocol.CLOSE)["told"])
    wishes = export_options.read_wishes(task.params["exports"])
    known = [_exports.read(state_dir, wish.dest) for wish in wishes]
    request = task.read_relay(protocol.EXPORT)  # FACTS has the same relay
    allowed = request.get("signing", []) if request else []
    sources, warnings = export_sources.read_sources(wishes, known, state_dir, allowed, task.check_mode)
    if task.step == protocol.FACTS.name:
        return _list_facts(wishes, sources)
    with _open_tokens(task, wishes, state_dir) as on_tokens:
        plans = [export_plan.plan(wish, keys, made, on_tokens) for wish, keys, made in zip(wishes, sources, known)]
        done = [_carry_out(plan, state_dir, on_tokens) if not task.check_mode else (plan, None) for plan in plans]
    rows = [_make_row(plan, made) for plan, made in done]
    warnings += [text for plan in plans for text in plan.warnings]
    untold = [] if task.check_mode else _find_unrecorded(wishes, state_dir)
    changed = any(row["changed"] for row in rows)
    return FlowResult(changed, rows, diff=_diff(plans), relay=protocol.ExportReply(untold=untold), warnings=warnings)


def _list_facts(wishes: Sequence[Wish], sources: Sequence[Sequence[Source]]) -> FlowResult[None, protocol.FactsRow]:
    rows = [_find_known_key(wish, source) for wish, many in zip(wishes, sources) for source in many if source.facts]
    return FlowResult(False, rows)


def _find_known_key(wish: Wish, source: Source) -> protocol.FactsRow:
    return {"dest": wish.dest, "format": wish.format, "key_id": str(source.key_id), "usage": source.usage}


def _open_tokens(task: HostTask[protocol.Options], wishes: Sequence[Wish], state_dir: str) -> Any:
    mine = [wish for wish in wishes if wish.format == "token"]
    if not mine:
        return contextlib.nullcontext()
    # Not at the top: a host that writes files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._export import export_tokens

    return export_tokens.opened(mine, None if task.check_mode else state_dir)


def _close(state_dir: str, recorded: Sequence[str]) -> FlowResult[None, None]:
    for dest in recorded:
        known = tuple(replace(export, pending="", told=True) for export in _exports.read(state_dir, dest))
        _exports.write(state_dir, dest, known)
    return FlowResult(False, [])


def _find_unrecorded(wishes: Sequence[Wish], state_dir: str) -> list[protocol.UnrecordedExport]:
    unrecorded = []
    for wish in wishes:
        for export in _exports.read(state_dir, wish.dest):
            if not export.told:
                key_ids = sorted(key["key_id"] for key in export.keys)
                entry = protocol.UnrecordedExport(
                    dest=wish.dest, format=wish.format, key_ids=key_ids, digest=export.digest, message=export.pending
                )
                unrecorded.append(entry)
    return unrecorded


# --- doing it ----------------------------------------------------------------------------------------------------


def _carry_out(plan: Plan, state_dir: str, on_tokens: Any) -> tuple[Plan, Made | None]:
    wish = plan.wish
    if plan.action == "adjusted" and plan.existing:
        safe_files.set_attributes(plan.existing, wish.mode, wish.item["owner"], wish.item["group"])
    if not plan.writes:
        return plan, plan.known[-1] if plan.known else None
    keys = [_load(source) for source in plan.sources]
    if wish.format == "token":
        made = _describe(plan, "")
        _exports.write(state_dir, wish.dest, (*plan.known, made))
        on_tokens.write(wish, plan.sources[0], keys[0])
        return plan, made
    password = passwords.generate() if wish.handover else wish.password
    content = _seal(wish, _protect(plan, keys, password))
    made = _describe(plan, canonical.hash_bytes(content))
    message = b""
    if wish.handover:
        message = passwords.seal_message(password, wish.dest, made.digest, wish.handover.recipient, "password_to")
        made = replace(made, password_digest=canonical.hash_bytes(message))
        made = made if wish.handover.dest else replace(made, pending=canonical.encode(message))
    _exports.write(state_dir, wish.dest, (*plan.known, made))
    if wish.handover and wish.handover.dest:
        _write(wish, wish.handover.dest, message, plan.message)
    _write(wish, wish.dest, content, plan.existing)
    return plan, made


def _load(source: Source) -> PrivateKey:
    """The key, fully checked, and still the one that was judged."""
    path = reference.parse_path(source.item["key"]).path
    key, dummy = load_sound(path, source.item["passphrase"])
    if key.facts.key_id != source.key_id:
        raise WrongKeyRecovered(f"{path}: another process replaced the key meanwhile; run again")
    return key


def _describe(plan: Plan, digest: str) -> Made:
    keys = [{"key": source.item["key"], "key_id": str(source.key_id)} for source in plan.sources]
    return Made(digest, dict(plan.facts), keys, created=times.write_time(times.now()))


def _protect(plan: Plan, keys: Sequence[PrivateKey], password: str) -> bytes:
    wish = plan.wish
    if wish.format == "pkcs8":
        return pem.write("ENCRYPTED PRIVATE KEY", pkcs12_write.encrypt(keys[0].pkcs8, password, wish.profile))
    entries = [
        pkcs12_write.Entry(key, source.certificate, source.friendly_name, wish.item["windows_provider"])
        for key, source in zip(keys, plan.sources)
    ]
    own = {source.certificate for source in plan.sources}
    chain = dict.fromkeys(
        certificate for source in plan.sources for certificate in source.chain if certificate not in own
    )
    mac = pkcs12_mac.Mac(wish.mac, wish.profile.mac_hash, wish.profile.iterations)
    return pkcs12_write.write(entries, list(chain), password, wish.profile, mac)


def _seal(wish: Wish, content: bytes) -> bytes:
    if wish.sealed_to is None:
        return content
    try:
        if wish.encrypt_to["form"] == "cms":
            return envelope.as_cms(content, wish.sealed_to)
        return envelope.as_mail(content, wish.sealed_to, wish.mail, _MEDIA_TYPES[wish.format])
    except FormatError as error:
        raise OptionError(f"encrypt_to.certificate: {error}") from error


def _write(wish: Wish, path: str, content: bytes, seen: ExistingFile | None) -> None:
    """Write a file in the place of what was seen there, or of nothing."""
    protection = choose_next_protection(seen, wish.mode, wish.item["owner"], wish.item["group"])
    file = NewFile(path, content, **protection, inherits=True)
    if seen is not None:
        safe_files.replace_all([file], [seen])
    elif not safe_files.write_new([file])[0]:
        raise KeyExists(f"{path}: another process created a file there meanwhile; run again")


# --- telling it --------------------------------------------------------------------------------------------------


def _make_row(plan: Plan, made: Made | None) -> protocol.Row:
    wish = plan.wish
    keys: list[protocol.ExportedKey] = [
        {
            "key": source.item["key"],
            "key_id": source.key_id,
            "usage": source.usage,
            "algorithm": source.facts.algorithm if source.facts else None,
        }
        for source in plan.sources
    ]
    return {
        "dest": wish.dest,
        "format": wish.format,
        "profile": plan.facts["profile"],
        "mac": plan.facts["mac"],
        "action": plan.action,
        "changed": plan.action in ("created", "replaced", "adjusted"),
        "keys": keys,
        "certificates": len({key["certificate"] for key in plan.facts["keys"]} - {None}) + len(plan.facts["chain"]),
        "digest": _digest_of(plan, made),
        "password_file": wish.handover.dest if wish.handover else None,
    }


def _digest_of(plan: Plan, made: Made | None) -> str | None:
    if plan.writes or plan.existing is None:
        return (made.digest or None) if made else None
    return hashlib.sha256(plan.existing.content).hexdigest()


def _diff(plans: Sequence[Plan]) -> list[Diff]:
    changing = [plan for plan in plans if plan.action in ("created", "replaced", "adjusted")]
    return [
        {
            "before_header": plan.wish.dest,
            "after_header": plan.wish.dest,
            "before": _diff_side(plan, plan.before, plan.existing.mode if plan.existing else None),
            "after": _diff_side(plan, plan.facts, _predict_mode(plan)),
        }
        for plan in changing
    ]


def _predict_mode(plan: Plan) -> int:
    mode: int = choose_next_protection(plan.existing, plan.wish.mode, plan.wish.item["owner"], plan.wish.item["group"])[
        "mode"
    ]
    return mode


def _diff_side(plan: Plan, facts: ExportFacts | None, mode: int | None) -> Mapping[str, object]:
    if facts is None:
        return {"unknown content": canonical.hash_bytes(plan.existing.content)} if plan.existing else {}
    return facts if plan.wish.format == "token" or mode is None else {**facts, "mode": f"{mode:04o}"}
