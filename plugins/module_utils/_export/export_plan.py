# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What key_export will do for each wish: existing files are compared with what is wanted, before anything is written.

An existing file is opened, or known from this host's own notes. One that holds a key which would be lost, that does
not open, or that is not known is left alone, unless forced.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import export_profiles, pkcs12_open
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyExists,
    KeyNotFound,
    KeyUnreadable,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_options import Wish, require_writable
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_sources import (
    ExportedKeyFacts,
    ExportFacts,
    Source,
    describe_provider,
    facts_of,
    read_noted_facts,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._exports import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_files import ExistingFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file


@dataclass(frozen=True)
class Plan:
    """What will be done for one wish.

    Attributes:
        action: ``created``, ``replaced``, ``adjusted`` (mode or owner), ``kept``, or ``delivered``: it was, and the key
            has left this host since.
        existing, message: the existing files.
        before: public facts of what exists, or None.
        facts: of what will be there.
        known: this host's notes about the destination.
        warnings: for the user.
    """

    wish: Wish
    sources: Sequence[Source] = field(repr=False)
    action: str
    facts: ExportFacts
    before: ExportFacts | None = None
    existing: ExistingFile | None = field(default=None, repr=False)
    message: ExistingFile | None = field(default=None, repr=False)
    known: tuple[Made, ...] = ()
    warnings: tuple[str, ...] = ()

    @property
    def writes(self) -> bool:
        return self.action in ("created", "replaced")


def plan(wish: Wish, sources: Sequence[Source], known: tuple[Made, ...], on_tokens: Any) -> Plan:
    """What will be done for one wish.

    Args:
        wish, sources: what is wanted, of which keys.
        known: this host's notes about the destination.
        on_tokens: what _export/export_tokens.py opened; used for wishes of format ``token``.

    Raises:
        KeyExists, KeyNotFound, WrongPassphrase, KeyUnreadable, FileError: it cannot be done without a loss.
    """
    facts = facts_of(wish, sources)
    planned = Plan(wish, sources, "created", facts, known=known, warnings=_warn_of_bare_keys(wish, sources))
    if wish.format == "token":
        return replace(planned, **on_tokens.plan(wish, sources[0], known))
    existing = safe_files.read_existing(wish.dest)
    if existing is not None:
        _require_no_working_key(wish.dest, existing)
        _require_no_unknown_key(wish.dest, existing, wish, known)
    gone = [source for source in sources if source.facts is None and source.key_id]
    if gone:
        return _plan_delivered(replace(planned, existing=existing), gone)
    if existing is None:
        planned = replace(planned, message=_read_message(wish, known))
        require_writable(wish)
        return planned
    before = _read_facts(wish, existing, known)
    if before is not None and before == facts:
        differs = safe_files.needs_attributes(existing, wish.mode, wish.item["owner"], wish.item["group"])
        return replace(
            planned, action="adjusted" if differs else "kept", before=before, existing=existing, facts=before
        )
    _require_nothing_lost(wish, sources, before)
    require_writable(wish)
    message = _read_message(wish, known)
    return replace(planned, action="replaced", before=before, existing=existing, message=message)


def _warn_of_bare_keys(wish: Wish, sources: Sequence[Source]) -> tuple[str, ...]:
    bare = [source.item["key"] for source in sources if source.facts and source.certificate is None]
    if wish.format != "pkcs12" or not bare:
        return ()
    return (
        f"{wish.dest}: {', '.join(bare)} is exported without a certificate, and most programs cannot import such a key",
    )


def _plan_delivered(plan: Plan, gone: Sequence[Source]) -> Plan:
    """A key that has left this host was delivered, if what is wanted is what was made.

    Raises:
        KeyNotFound: something else is wanted of it.
    """
    newest = plan.known[-1]
    wanted = {source.key_id for source in plan.sources}
    had = {key["key_id"] for key in newest.keys}
    noted = read_noted_facts(newest)
    matches = {
        "format": noted.get("format") == plan.facts["format"],
        "profile": noted.get("profile") == plan.facts["profile"],
        "mac": noted.get("mac") == plan.facts["mac"],
        "form": noted.get("form") == plan.facts["form"],
        "windows_provider": noted.get("windows_provider") == plan.facts.get("windows_provider"),
        # The owner's certificate may have been renewed since; nothing can be sealed to the new one any more.
        "password_to": bool(noted.get("password_to")) == bool(plan.facts["password_to"]),
        "encrypted_to": bool(noted.get("encrypted_to")) == bool(plan.facts["encrypted_to"]),
    }
    differs = [name for name, is_same in matches.items() if not is_same]
    # Of what has left, certificate and name may have left too.
    present = [key for key in plan.facts["keys"] if key["key_id"] not in {source.key_id for source in gone}]
    if wanted != had or differs or any(key not in noted["keys"] for key in present):
        raise KeyNotFound(
            f"{gone[0].item['key']}: the key was exported to {plan.wish.dest} earlier and is no longer on this host; "
            f"the requested export differs ({', '.join(differs) or 'keys'}), so recover the key, or leave the export "
            "as it was"
        )
    same = plan.existing is not None and canonical.hash_bytes(plan.existing.content) == newest.digest
    warning = f"{plan.wish.dest}: it was removed or changed after its key was exported and deleted from this host"
    return replace(plan, action="delivered", facts=noted, warnings=() if same else (warning,))


def _read_message(wish: Wish, known: tuple[Made, ...]) -> ExistingFile | None:
    """What lies where the message with the password goes.

    Raises:
        KeyExists: it is something else.
    """
    if not wish.handover or wish.handover.dest is None:
        return None
    existing = safe_files.read_existing(wish.handover.dest)
    if existing is not None:
        _require_no_working_key(wish.handover.dest, existing)
        _require_no_unknown_key(wish.handover.dest, existing, wish, ())
    mine = {export.password_digest for export in known}
    if existing is not None and canonical.hash_bytes(existing.content) not in mine and not wish.item["force"]:
        raise KeyExists(
            f"password_to.dest: {wish.handover.dest} is not a password message that this module wrote for "
            f"{wish.dest}, so it is not overwritten; give another path, or give force: true"
        )
    return existing


def _require_no_working_key(path: str, existing: ExistingFile) -> None:
    """Raise KeyExists when the file is a private key in a form that no export has: not even force replaces that."""
    content = existing.content
    labels = {piece.label for piece in pem.split(content)}
    working = any(label.endswith("PRIVATE KEY") and label != "ENCRYPTED PRIVATE KEY" for label in labels)
    if not working and not labels:
        with contextlib.suppress(WrongPassphrase, KeyUnreadable):
            working = key_file.facts_of(content, None) is not None
    if working:
        raise KeyExists(
            f"{path}: it is a private key rather than an export, so it is not overwritten; give another path, or move "
            "it away"
        )


def _require_no_unknown_key(path: str, existing: ExistingFile, wish: Wish, known: tuple[Made, ...]) -> None:
    """Raise KeyExists if ``force`` would replace an encrypted key file that is not shown to be an export."""
    if not wish.item["force"] or canonical.hash_bytes(existing.content) in {export.digest for export in known}:
        return
    try:
        if not key_file.is_encrypted(existing.content):
            return
    except KeyUnreadable:  # it is not a key file
        return
    try:
        key_file.facts_of(existing.content, wish.item["password"])
    except (WrongPassphrase, KeyUnreadable) as error:
        raise KeyExists(
            f"{path}: it is an encrypted private key that this host did not export, so it is not overwritten: it may "
            "be the only copy. Give another path, or move it away"
        ) from error


def _read_facts(wish: Wish, existing: ExistingFile, known: tuple[Made, ...]) -> ExportFacts | None:
    """Public facts of the existing file; None when they cannot be known and it is to be replaced by force.

    Raises:
        KeyExists, WrongPassphrase, KeyUnreadable: it cannot be known.
    """
    if not wish.opens_here:
        digest = canonical.hash_bytes(existing.content)
        for export in known:
            if export.digest == digest:
                return read_noted_facts(export)
        if wish.item["force"]:
            return None
        raise KeyExists(
            f"{wish.dest}: it was not created by this host and cannot be decrypted for comparison, so it is not "
            "overwritten; move it away, or give force: true if it is not the only copy of a key"
        )
    try:
        return _open(wish, existing.content)
    except (WrongPassphrase, KeyUnreadable) as error:
        if wish.item["force"]:
            return None
        first = "give its password" if isinstance(error, WrongPassphrase) else "name another file"
        raise type(error)(
            f"dest: {wish.dest}: {error}. It is not overwritten: {first}, move it away, or give force: true to "
            "replace it if it is not the only copy of a key"
        ) from error


def _open(wish: Wish, content: bytes) -> ExportFacts:
    if wish.format == "pkcs8":
        facts = key_file.facts_of(content, wish.password)
        if facts.container != "encrypted-pkcs8":
            raise KeyUnreadable("it is not encrypted PKCS#8")
        encrypted = pem.read_private_key_block(content).content if pem.looks_like_pem(content) else content
        scheme = export_profiles.scheme_of(der.read_sequence(encrypted)[0].whole)
        return {
            "format": "pkcs8",
            "profile": export_profiles.profile_of([scheme], None),
            "mac": None,
            "keys": [ExportedKeyFacts(key_id=facts.key_id, certificate=None, friendly_name=None)],
            "chain": [],
            "password_to": None,
            "encrypted_to": None,
            "form": None,
        }
    opened = pkcs12_open.read(content, wish.password)
    keys = [
        ExportedKeyFacts(key_id=key.key_id, certificate=key.certificate, friendly_name=key.friendly_name)
        for key in opened.keys
    ]
    profile = opened.profile
    if opened.mac.iterations != export_profiles.PROFILES.get(profile, wish.profile).iterations:
        profile = "other"
    return {
        "format": "pkcs12",
        "profile": profile,
        "mac": f"{opened.mac.kind}-{opened.mac.hash}",
        "keys": keys,
        "chain": list(opened.chain),
        **describe_provider(opened.windows_provider),
        "password_to": None,
        "encrypted_to": None,
        "form": None,
    }


def _require_nothing_lost(wish: Wish, sources: Sequence[Source], before: ExportFacts | None) -> None:
    """Raise KeyExists when the file holds a key that would not be in the new one."""
    if before is None or wish.item["force"]:
        return
    wanted = {source.key_id for source in sources}
    lost = [str(key["key_id"]) for key in before["keys"] if key["key_id"] not in wanted]
    if lost:
        raise KeyExists(
            f"{wish.dest}: it holds the key {lost[0][:16]}..., which is not among keys and would be lost; name it too, "
            "choose another file, or give force: true"
        )
