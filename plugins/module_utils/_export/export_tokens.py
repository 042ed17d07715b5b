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
from typing import TypedDict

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

    def plan(self, spec: Wish, source: Source, history: tuple[Made, ...]) -> TokenPlan:
        """What is to be done: ``action`` and ``before`` of export's plan.

        Raises:
            KeyExists: the label, or the ID, belongs to another key; or the token has the key under another label.
            KeyUnreadable: what the token has is not the key.
            KeyExists: the token has it with other attributes than its usage needs.
        """
        with named(spec.dest):
            token = self._token_of(spec)
            for key in token.objects:
                if key.kind == "private_key" and key.key_id == source.key_id:
                    return self._compare(spec, source, key, history)
            if source.facts is None:
                return self._plan_absent(source, history)

            importing.check_algorithm(source.facts.algorithm)
            self._require_free(spec, source, token)
            if token.copies and source.usage in usages.SIGNING:  # a smart card is not probed (probe.py)
                self._require_safe(spec, token)
            return {"action": "created"}

    def _compare(self, spec: Wish, source: Source, key: objects.TokenObject, history: tuple[Made, ...]) -> TokenPlan:
        label = reference.parse(spec.dest).uri.label
        if label not in (None, key.label):
            raise KeyExists(f"the token already has this key; refer to it as object={key.label}")
        token_halves.prove(key)

        if source.usage:
            faults = templates.find_faults(key.attributes, source.usage, bool(spec.item["extractable"]))
            if faults:
                reasons = "; ".join(faults)
                raise KeyExists(
                    f"the token already has this key, but not as its usage {source.usage} requires: {reasons}; remove "
                    "it from the token first. Keep its file, which is then the only copy on this host"
                )

        if source.facts:
            return TokenPlan(action="kept")
        planned = TokenPlan(action="delivered")
        if history:
            planned["facts"] = read_noted_facts(history[-1])
        return planned

    def _plan_absent(self, source: Source, _history: tuple[Made, ...]) -> TokenPlan:
        if source.key_id is None:  # check mode
            return {"action": "created"}
        raise KeyNotFound(
            f"{source.item['key']}: the key was imported into the token earlier, but is no longer there or on this "
            "host; request it with keyops_request_places, and recover it first"
        )

    def _require_free(self, spec: Wish, source: Source, token: OpenToken) -> None:
        label = _choose_label(spec, source)
        object_id = _make_object_id(spec, source).hex()
        for key in token.objects:
            if key.kind != "private_key":
                continue
            has_same_name = key.label == label or key.object_id == object_id
            if has_same_name and not leftovers.is_part(key):
                raise KeyExists(
                    f"the token has another key {key.label!r} (ID {key.object_id}), which is not overwritten; give "
                    "another object= or id=, or first remove that key with private_key, which refuses if it is the "
                    "only usable copy of a decryption key"
                )

    def _require_safe(self, spec: Wish, token: OpenToken) -> None:
        store_findings = self._state_dir is not None
        findings = probed.read_findings(
            token.session, token.library, token.facts, self._state_dir or "", store_findings
        )
        reasons = []
        for finding in findings:
            if finding.outcome == probe.FAILS and finding.name not in spec.item["accept_findings"]:
                reasons.append(f"{finding.name} ({finding.detail})")
        if reasons:
            raise UnsafeTokenRefused(
                f"the token does not enforce the protections that a signing key requires: {'; '.join(reasons)}. Give "
                "the owner another token, or accept these findings by name with accept_findings"
            )

    def write(self, spec: Wish, source: Source, key: PrivateKey) -> None:
        """Bring the key in, and see that it works there.

        Raises:
            TokenError: the token refuses, or made it otherwise; nothing is left of it.
        """
        token = self._token_of(spec)
        object_id = _make_object_id(spec, source)
        with named(spec.dest):
            leftovers.remove_unwritten(token.session)
            for item in token.objects:
                if item.object_id != object_id.hex():
                    continue
                if item.kind in ("public_key", "certificate") or leftovers.is_part(item):
                    key_pairs.destroy_object(item)

            new_key = NewKey(
                usage=str(source.usage),
                algorithm=key.facts.algorithm,
                public_key=key.facts.public_key,
                label=_choose_label(spec, source),
                object_id=object_id,
                extractable=bool(spec.item["extractable"]) and source.usage in usages.NONSIGNING,
            )
            private_key = key_file.to_cryptography(key)
            imported = importing.write(token.session, importing.Imported(new_key, private_key, source.certificate))
            try:
                token_halves.prove(imported)
            except KeyopsError:
                importing.remove(token.session, imported)
                raise

    def _token_of(self, spec: Wish) -> OpenToken:
        token = self._tokens.of(spec.dest)
        if token is None:
            raise AssertionError("a missing token is an error where keys are brought in")
        return token


def _choose_label(spec: Wish, source: Source) -> str:
    """That of the URI, or else the name of the key's file without its ending."""
    file_name = os.path.basename(str(source.item["key"]))
    return reference.parse(spec.dest).uri.label or file_name.partition(".")[0]


def _make_object_id(spec: Wish, source: Source) -> bytes:
    return reference.parse(spec.dest).uri.object_id or bytes.fromhex(str(source.key_id))[:20]


@contextlib.contextmanager
def opened(specs: Sequence[Wish], state_dir: str | None) -> Iterator[Cards | None]:
    """The tokens of these wishes; None when there are none.

    Args:
        lock_in: the state folder, when something will be written.

    Raises:
        OptionError, TokenError, WrongPin: naming the destination.
    """
    if not specs:
        yield None
        return

    requested = []
    for spec in specs:
        with named(spec.dest):
            uri = reference.parse(spec.dest).uri
            pin = session.choose_pin(spec.item["pin"], uri)
            requested.append(Asked(spec.dest, uri, pin))
    with OpenTokens(requested, state_dir) as tokens:
        yield Cards(tokens, state_dir)
