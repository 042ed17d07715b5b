# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that are brought into their owner's token: the part of key_export.py that works with tokens.

- A key that the token has already is looked at: it must be this key (it answers a challenge or signs), with the
  attributes of its usage. Then nothing is written.
- A signing key goes only to a token that keeps what such a key relies on, as when one is made there.
- What a killed run left, public halves and certificates without their private key, is taken away first.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from typing import Any, TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyExists,
    KeyNotFound,
    KeyopsError,
    UnsafeTokenRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_options import Wish
from ansible_collections.keyops.lifecycle.plugins.module_utils._export.export_sources import (
    ExportFacts,
    Source,
    read_noted_facts,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._exports import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import (
    Asked,
    OpenToken,
    OpenTokens,
    named,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, token_halves
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import (
    importing,
    key_pairs,
    leftovers,
    objects,
    probe,
    probed,
    session,
    templates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.unwrapping import NewKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import usages


class _NotedFacts(TypedDict, total=False):
    """Present if the key has left this host, so that only the notes describe it."""

    facts: ExportFacts


class TokenPlan(_NotedFacts):
    """The attributes of ``export_plan.Plan`` that depend on the token's content."""

    action: str


class Cards:
    """The owners' tokens, open."""

    def __init__(self, tokens: OpenTokens, state_dir: str | None) -> None:
        self._tokens = tokens
        self._state_dir = state_dir
        for token in tokens.all:
            token.objects = objects.survey(token.session)

    def plan(self, wish: Wish, source: Source, known: tuple[Made, ...]) -> TokenPlan:
        """What is to be done: ``action`` and ``before`` of export's plan.

        Raises:
            KeyExists: the label, or the ID, belongs to another key; or the token has the key under another label.
            KeyUnreadable: what the token has is not the key.
            KeyExists: the token has it with other attributes than its usage needs.
        """
        with named(wish.dest):
            token = self._token_of(wish)
            present = [key for key in token.objects if key.kind == "private_key" and key.key_id == source.key_id]
            if present:
                return self._compare(wish, source, present[0], known)
            if source.facts is None:
                return self._plan_absent(source, known)
            importing.check_algorithm(source.facts.algorithm)
            self._require_free(wish, source, token)
            if token.copies and source.usage in usages.SIGNING:  # a card is not probed (probe.py)
                self._require_safe(wish, token)
            return {"action": "created"}

    def _compare(self, wish: Wish, source: Source, key: objects.TokenObject, known: tuple[Made, ...]) -> TokenPlan:
        label = reference.parse(wish.dest).uri.label
        if label not in (None, key.label):
            raise KeyExists(f"the token already has this key; refer to it as object={key.label}")
        token_halves.prove(key)
        faults = (
            templates.find_faults(key.attributes, source.usage, bool(wish.item["extractable"])) if source.usage else []
        )
        if faults:
            reasons = "; ".join(faults)
            raise KeyExists(
                f"the token already has this key, but not as its usage {source.usage} requires: {reasons}; remove it "
                "from the token first. Keep its file, which is then the only copy on this host"
            )
        planned = TokenPlan(action="kept" if source.facts else "delivered")
        if known and source.facts is None:
            planned["facts"] = read_noted_facts(known[-1])
        return planned

    def _plan_absent(self, source: Source, known: tuple[Made, ...]) -> TokenPlan:
        if source.key_id is None:  # check mode
            return {"action": "created"}
        raise KeyNotFound(
            f"{source.item['key']}: the key was imported into the token earlier, but is no longer there or on this "
            "host; request it with keyops_request_places, and recover it first"
        )

    def _require_free(self, wish: Wish, source: Source, token: OpenToken) -> None:
        label = _choose_label(wish, source)
        object_id = _make_object_id(wish, source).hex()
        for key in token.objects:
            if (
                key.kind == "private_key"
                and (key.label == label or key.object_id == object_id)
                and not leftovers.is_part(key)
            ):
                raise KeyExists(
                    f"the token has another key {key.label!r} (ID {key.object_id}), which is not overwritten; give "
                    "another object= or id=, or first remove that key with private_key, which refuses if it is the "
                    "only usable copy of a decryption key"
                )

    def _require_safe(self, wish: Wish, token: OpenToken) -> None:
        keep = self._state_dir is not None
        findings = probed.read_findings(token.session, token.library, token.facts, self._state_dir or "", keep)
        accepted = wish.item["accept_findings"]
        broken = [finding for finding in findings if finding.outcome == probe.FAILS and finding.name not in accepted]
        if broken:
            reasons = "; ".join(f"{finding.name} ({finding.detail})" for finding in broken)
            raise UnsafeTokenRefused(
                f"the token does not enforce the protections that a signing key requires: {reasons}. Give the owner "
                "another token, or accept these findings by name with accept_findings"
            )

    def write(self, wish: Wish, source: Source, key: PrivateKey) -> None:
        """Bring the key in, and see that it works there.

        Raises:
            TokenError: the token refuses, or made it otherwise; nothing is left of it.
        """
        token = self._token_of(wish)
        object_id = _make_object_id(wish, source)
        with named(wish.dest):
            leftovers.remove_unwritten(token.session)
            for item in token.objects:
                ours = item.kind in ("public_key", "certificate") and item.object_id == object_id.hex()
                if ours or (leftovers.is_part(item) and item.object_id == object_id.hex()):
                    key_pairs.destroy_object(item)
            new = NewKey(
                usage=str(source.usage),
                algorithm=key.facts.algorithm,
                public_key=key.facts.public_key,
                label=_choose_label(wish, source),
                object_id=object_id,
                extractable=bool(wish.item["extractable"]) and source.usage in usages.NONSIGNING,
            )
            loaded = key_file.to_cryptography(key)
            made = importing.write(token.session, importing.Imported(new, loaded, source.certificate))
            try:
                token_halves.prove(made)
            except KeyopsError:
                importing.remove(token.session, made)
                raise

    def _token_of(self, wish: Wish) -> OpenToken:
        token = self._tokens.of(wish.dest)
        if token is None:
            raise AssertionError("a missing token is an error where keys are brought in")
        return token


def _choose_label(wish: Wish, source: Source) -> str:
    """That of the URI, or else the name of the key's file without its ending."""
    name = os.path.basename(str(source.item["key"])).partition(".")[0]
    return reference.parse(wish.dest).uri.label or name


def _make_object_id(wish: Wish, source: Source) -> bytes:
    return reference.parse(wish.dest).uri.object_id or bytes.fromhex(str(source.key_id))[:20]


@contextlib.contextmanager
def opened(wishes: Sequence[Wish], lock_in: str | None) -> Iterator[Any]:
    """The tokens of these wishes; None when there are none.

    Args:
        lock_in: the state folder, when something will be written.

    Raises:
        OptionError, TokenError, WrongPin: naming the destination.
    """
    if not wishes:
        yield None
        return
    asked = []
    for wish in wishes:
        with named(wish.dest):
            uri = reference.parse(wish.dest).uri
            asked.append(Asked(wish.dest, uri, session.choose_pin(wish.item["pin"], uri)))
    with OpenTokens(asked, lock_in) as tokens:
        yield Cards(tokens, lock_in)
