# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Import exported keys into their owners' PKCS#11 tokens.

- If the token already has the key, it gets only missing certificates. That key must prove its identity by
  answering a challenge or signing, and must have the attributes of its usage.
- A signing key is imported only into a token that enforces its protections, as for a key that is generated there.
- Public keys and certificates that an interrupted run left without their private key are removed first.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from typing import TypedDict

from ..._base.errors import KeyExists, KeyNotFound, KeyopsError, UnsafeTokenRefused
from ..._base.export_history import ExportVersion
from ..._base.locations import uri as uris
from ..._base.model import PrivateKey
from ..._lifecycle.export.export_options import ExportSpec
from ..._lifecycle.export.export_sources import ExportFacts, SourceKey, get_recorded_facts
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey, key_in_errors
from ..._pki.keys import file as key_file
from ..._pki.keys import post_quantum, token_key_match, token_label_pairs
from ..._pki.tokens import importing, key_pairs, leftovers, objects, probe, probe_cache, session, templates
from ..._pki.tokens.library import token_errors
from ..._pki.tokens.unwrapping import NewKey
from ..._pki.usage import usages
from . import further_certificates
from .further_certificates import Completion


class _RecordedFacts(TypedDict, total=False):
    """The member that is present if the key was removed from this host, so that only the history describes it."""

    facts: ExportFacts


class TokenPlan(_RecordedFacts):
    """The attributes of ``export_plan.Plan`` that depend on the token's content."""

    action: str


class DestinationTokens:
    """The open tokens that are the destinations of exports."""

    def __init__(self, tokens: OpenTokens, state_dir: str | None) -> None:
        """Read the objects on the open tokens into which keys will be imported.

        ``state_dir`` caches the results of the tokens' security tests; with None, they are not stored.
        """
        self._tokens = tokens
        self._state_dir = state_dir
        for token in tokens.all:
            token.objects = token_label_pairs.survey(token.session)

    def plan(self, spec: ExportSpec, source: SourceKey, history: tuple[ExportVersion, ...]) -> TokenPlan:
        """Decide whether the key must be imported into the token, and check that it can be.

        Raises:
            KeyExists: The label or object ID belongs to another key, or the token has this key under another label
                or with other attributes than its usage requires.
            KeyUnreadable: The private key on the token does not match its public key.
        """
        with key_in_errors(spec.dest):
            token = self._get_destination_token(spec)
            for key in token.objects:
                if key.kind == "private_key" and key.key_id == source.key_id:
                    return self._plan_existing_key(spec, source, key, history)
            if source.facts is None:
                return self._plan_missing_key(source, history)

            token.require_owner_access()
            post_quantum.refuse_on_token(source.facts.algorithm, "keys")
            importing.check_algorithm(source.facts.algorithm)
            self._require_unused_label_and_id(spec, source, token)
            if token.capabilities.can_copy and source.usage in usages.SIGNING:  # as for a generated key
                self._require_safe_token(spec, token)
            return {"action": "created"}

    def _plan_existing_key(
        self, spec: ExportSpec, source: SourceKey, key: objects.TokenObject, history: tuple[ExportVersion, ...]
    ) -> TokenPlan:
        """Plan to keep a key that the token already has, after checking its label, identity and attributes."""
        label = uris.parse_key(spec.dest).label
        if label not in (None, key.label):
            raise KeyExists(f"the token already has this key; refer to it as object={key.label}")
        token_key_match.prove_match(key)

        if source.usage:
            faults = templates.find_faults(key.attributes, source.usage, _is_extractable(spec, source))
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
            planned["facts"] = get_recorded_facts(history[-1])
        return planned

    def _plan_missing_key(self, source: SourceKey, _history: tuple[ExportVersion, ...]) -> TokenPlan:
        """Raise KeyNotFound for a previously exported key that is now neither on this host nor on the token.

        In check mode, a key that was never exported is planned as ``created``, since the run might have generated it.
        """
        if source.key_id is None:  # check mode
            return {"action": "created"}
        raise KeyNotFound(
            f"{source.item['key']}: the key was imported into the token earlier, but is no longer there or on this "
            "host; request it with keyops_request_places, and recover it first"
        )

    def _require_unused_label_and_id(self, spec: ExportSpec, source: SourceKey, token: OpenToken) -> None:
        """Raise KeyExists if another private key on the token has the label or object ID for the new key."""
        label = _choose_label(spec, source)
        object_id = _choose_object_id(spec, source).hex()
        for key in token.objects:
            if key.kind != "private_key":
                continue
            has_same_name = key.label == label or key.object_id == object_id
            if has_same_name and not leftovers.is_partial_key(key):
                raise KeyExists(
                    f"the token has another key {key.label!r} (ID {key.object_id}), which is not overwritten; give "
                    "another object= or id=, or first remove that key with private_key, which refuses if it is the "
                    "only usable copy of a decryption key"
                )

    def _require_safe_token(self, spec: ExportSpec, token: OpenToken) -> None:
        """Raise UnsafeTokenRefused if tests show that the token does not enforce the protections of a signing key.

        The user can tolerate failed tests by listing their names in the option ``accept_findings``.
        """
        store_findings = self._state_dir is not None
        findings = probe_cache.read_findings(
            token.session, token.library, token.facts, self._state_dir or "", store_findings
        )
        reasons = []
        for finding in findings:
            if finding.outcome == probe.FAILS and finding.name not in spec.item["accept_findings"]:
                reasons.append(f"{finding.name} ({finding.detail})")
        if reasons:
            line = probe.format_acceptance(spec.item["accept_findings"], findings)
            raise UnsafeTokenRefused(
                f"the token does not enforce the protections that a signing key requires: {'; '.join(reasons)}. Give "
                f"the owner another token, or accept this with {line}"
            )

    def write(self, spec: ExportSpec, source: SourceKey, key: PrivateKey) -> None:
        """Import a private key into its destination token, and verify that it works there.

        Raises:
            TokenError: The token refused the key, or stored it with other attributes. Nothing of the key remains on it.
        """
        token = self._get_destination_token(spec)
        object_id = _choose_object_id(spec, source)
        with key_in_errors(spec.dest):
            leftovers.remove_empty_keys(token.session)
            for item in token.objects:
                if item.object_id != object_id.hex():
                    continue
                if item.kind in ("public_key", "certificate") or leftovers.is_partial_key(item):
                    key_pairs.destroy_object(item)

            new_key = NewKey(
                usage=str(source.usage),
                algorithm=key.facts.algorithm,
                public_key=key.facts.public_key,
                label=_choose_label(spec, source),
                object_id=object_id,
                extractable=_is_extractable(spec, source),
            )
            private_key = key_file.to_cryptography(key)
            imported = importing.write(token.session, importing.KeyToImport(new_key, private_key, source.certificate))
            try:
                token_key_match.prove_match(imported)
            except KeyopsError:
                importing.remove(token.session, imported)
                raise

    def complete(self, spec: ExportSpec, source: SourceKey, check_mode: bool) -> Completion:
        """Add the key's other certificates and their chains to its token, where it has room for them."""
        if not (source.other_certificates or source.chain):
            return Completion()
        token = self._get_destination_token(spec)
        label = _choose_label(spec, source)
        object_id = _choose_object_id(spec, source).hex()
        with key_in_errors(spec.dest), token_errors("reading the certificates"):
            token.objects = token_label_pairs.survey(token.session)
            for key in token.list_private_keys(None):
                if key.key_id == source.key_id:
                    label = key.label
                    object_id = key.object_id
            return further_certificates.complete(token, source, label, object_id, check_mode)

    def _get_destination_token(self, spec: ExportSpec) -> OpenToken:
        token = self._tokens.get_token(spec.dest)
        if token is None:
            raise AssertionError("a missing token is an error where keys are brought in")
        return token


def _is_extractable(spec: ExportSpec, source: SourceKey) -> bool:
    """Return whether the token may wrap the imported key. That never applies to a signing key, not even a CA's."""
    return bool(spec.item["extractable"]) and source.usage in usages.NONSIGNING


def _choose_label(spec: ExportSpec, source: SourceKey) -> str:
    """Return the token label for an imported key: from the destination URI, or its file name up to the first dot."""
    file_name = os.path.basename(str(source.item["key"]))
    return uris.parse_key(spec.dest).label or file_name.partition(".")[0]


def _choose_object_id(spec: ExportSpec, source: SourceKey) -> bytes:
    """Return the CKA_ID for an imported key: from the destination URI, or 20 bytes of its public key's digest."""
    return uris.parse_key(spec.dest).object_id or bytes.fromhex(str(source.key_id))[:20]


def group_by_token(specs: Sequence[ExportSpec]) -> list[list[ExportSpec]]:
    """Group the exports whose URIs may name the same token, so that a wrong PIN is tried only once."""
    groups: list[list[ExportSpec]] = []
    for spec in specs:
        merged = [spec]
        separate = []
        for group in groups:
            if any(_may_share_token(spec, other) for other in group):
                merged += group
            else:
                separate.append(group)
        groups = [*separate, sorted(merged, key=lambda member: member.position)]
    return groups


def _may_share_token(first: ExportSpec, second: ExportSpec) -> bool:
    one, other = uris.parse_key(first.dest), uris.parse_key(second.dest)
    pairs = ((one.token, other.token), (one.serial, other.serial))
    return all(None in pair or pair[0] == pair[1] for pair in pairs)


@contextlib.contextmanager
def open_destinations(specs: Sequence[ExportSpec], state_dir: str | None) -> Iterator[DestinationTokens]:
    """Log in to the destination tokens of these exports, and yield them.

    Args:
        state_dir: The directory for the tokens' locks, or None if nothing will be written.

    Raises:
        OptionError, TokenError, WrongPin: A token cannot be used; the message names the destination.
    """
    requested = []
    for spec in specs:
        with key_in_errors(spec.dest):
            uri = uris.parse_key(spec.dest)
            pin = session.choose_pin(spec.item["pin"], uri)
            requested.append(RequestedKey(spec.dest, uri, pin))
    with OpenTokens(requested, state_dir) as tokens:
        yield DestinationTokens(tokens, state_dir)
