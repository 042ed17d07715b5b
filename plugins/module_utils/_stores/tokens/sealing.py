# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of archiving keys that are on tokens (docs/formats.md, "Keys from a token").

1. The token generates the session key K and wraps the private key under it.
2. The token wraps K to every agent, and proves with a CMAC under K whose key it is.
3. The wrapped key is sealed like any other key; only then do the secret sharing and the vault see it.

Before that, all objects on the tokens are read, because a copy of the key or a certificate may allow signing.
Neither K nor the private key is ever a value in this process. The token answers the possession challenge.

A key that was imported from memory was sealed then (memory_keys.py). It is tested again, and that ciphertext is sent.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import cast

from ..._base import receipt_files
from ..._base.errors import KeyNotFound, NotWrappable, OptionError, StateError
from ..._base.formats import canonical
from ..._base.locations import uri as uris
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import TOKEN, KeyLocation, build_predecessor_name
from ..._base.model import KeyFacts
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._custody.sealing import cms_parts
from ..._custody.sealing.groups import require_wrapping_certificates
from ..._custody.sealing.seal_key import encode_sealed_key, seal_token_key
from ..._custody.sealing.sealed_keys import RecoveryGroup
from ..._custody.sealing.wrapped_key import TokenKey, WrappedKey, build_mac_input
from ..._lifecycle.archiving import presealed_keys
from ..._lifecycle.archiving.store import SealingJob, SealingStore
from ..._lifecycle.key_access import token_certificates
from ..._lifecycle.key_access.key_files import choose_lock_directory
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey
from ..._pki.keys import possession, token_facts, token_key_match
from ..._pki.tokens import card, imported_keys, session
from ..._pki.tokens.objects import TokenObject
from ..._pki.tokens.wrapping import Wrapped, Wrapper
from ..._pki.usage import untrusted_files
from ..._pki.usage.directory_certificates import Findings
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_archive import KeyItem, PresealedFacts, RelayedKey


@dataclass(frozen=True)
class _KeyOnToken:
    """The token and the private key object of one item of ``keys``; each is None if it does not exist."""

    token: OpenToken | None
    private: TokenObject | None
    facts: KeyFacts | None = None


class TokenKeys(SealingStore):
    """The items of ``keys`` that are on tokens. It is usable until the context's stack closes the tokens."""

    def __init__(self, context: StoreContext, missing_ok: bool) -> None:
        """Open the items' tokens, read all their objects, and find the items' keys.

        With ``missing_ok`` a token may be missing, because an earlier task would have initialized it.

        Raises:
            OptionError: An item has a passphrase, or no PIN.
            KeyReferenceError, TokenError, WrongPin: A token cannot be opened.
        """
        items = cast(Sequence[KeyItem], context.items)
        lock_directory = choose_lock_directory(context.state_dir, context.read_only)
        requested = [_parse_uri_and_pin(item) for item in items]
        tokens = context.stack.enter_context(OpenTokens(requested, lock_directory, missing_ok=missing_ok))
        objects: list[TokenObject] = []
        for token in tokens.all:
            token.read_objects(in_full=True)
            token.objects = [token_key_match.flag_mismatch(token_object) for token_object in token.objects]
            objects.extend(token.objects)
        pool = token_facts.UsageIndex(objects)

        self._keys = {item["key"]: _find_key_on_token(item, tokens.get_token(item["key"]), pool) for item in items}
        self._findings = _read_token_certificates(tokens)
        self._wrappers: dict[int, Wrapper] = {}
        self._state_dir = context.state_dir
        self._read_only = context.read_only

    def examine_key(self, item: KeyItem, missing_ok: bool) -> KeyFacts | None:
        """Return a token key's ID, algorithm and usage; if missing, None with ``missing_ok``, else KeyNotFound."""
        key = self._keys[item["key"]]
        if key.facts is None and not missing_ok:
            remedy = offer(f"generate it with private_key or {APPLY.playbook}", "run", playbook="apply")
            raise KeyNotFound(f"{item['key']}: there is no such private key on the token", remedy)
        return key.facts

    def examine_certificates(self) -> Findings:
        """Return the certificates on these tokens."""
        return self._findings

    def examine_predecessors(self, item: KeyItem) -> Iterator[tuple[str, str]]:
        """Yield the URI and key ID of each key with a predecessor's label, whichever host has replaced it."""
        token = self._keys[item["key"]].token
        location = TOKEN.locate_by_name(item["key"])
        if token is None or location is None:
            return
        label = TOKEN.get_name(location)
        key_ids = set()
        for private in token.list_private_keys(None):
            if private.key_id and private.label == build_predecessor_name(label, private.key_id):
                key_ids.add(private.key_id)
        for key_id in sorted(key_ids):
            yield KeyLocation.parse(location).locate_predecessor(key_id), key_id

    def load_unsealable_key(self, item: KeyItem) -> object:
        """Return the item's key as a private key object; None if it is missing, or the token does not let it sign."""
        key = self._keys[item["key"]]
        if key.token is None or key.private is None or not key.private.attributes.get("sign"):
            return None
        return card.as_private_key(key.private, key.token.pin)

    def require_sealable(self, item: KeyItem) -> None:
        """Raise NotWrappable unless the token can wrap the key. The result of this trial is discarded."""
        key = self._keys[item["key"]]
        if key.token is None or key.private is None:
            return
        if key.private.attributes.get("extractable") is False:
            hint = "" if key.token.capabilities.can_wrap else " (on this token, with through_memory: true)"
            raise NotWrappable(
                f"the key {key.private.label!r} can never leave its token, not even wrapped (EXTRACTABLE false), so "
                f"it cannot be archived. Generate a new key that can be archived{hint}"
            )
        self._get_wrapper(key.token).wrap(key.private.handle, repr(key.private.label))

    def can_release_keys(self, item: KeyItem) -> bool:
        """Return whether the item's token can wrap keys."""
        token = self._keys[item["key"]].token
        return token is None or token.capabilities.can_wrap

    def find_presealed(self, item: KeyItem) -> PresealedFacts | None:
        """Describe the sealed form from before a key's import, unless the host has a receipt for it."""
        facts = self._keys[item["key"]].facts
        presealed = presealed_keys.read(self._state_dir, facts.key_id) if facts else None
        if facts is None or presealed is None:
            return None
        receipt = receipt_files.read_receipt(self._state_dir, facts.key_id)
        if receipt is None or receipt.sealed_key != presealed.sealed["digest"]:
            return PresealedFacts(sealed_key=presealed.sealed["digest"], settings=presealed.settings)
        if not self._read_only:  # a run was killed just after it had written the receipt
            presealed_keys.remove(self._state_dir, facts.key_id)
        return None

    def prove_possession(self, job: SealingJob) -> str:
        """Have the token answer a key's challenge."""
        return possession.answer_challenge(card.as_private_key(self._get_private_key(job)), job.key_id, job.challenge)

    def _get_private_key(self, job: SealingJob) -> TokenObject:
        private = self._keys[job.item["key"]].private
        if private is None:
            raise StateError(f"{job.item['key']} was removed while it was being archived: run again")
        return private

    def _relay_presealed(self, job: SealingJob, presealed: presealed_keys.PresealedKey) -> RelayedKey:
        """Return the sealed form from before a key's import. A kill may have prevented the key's test."""
        if presealed.settings != presealed_keys.hash_settings(job.key_owner, job.groups):
            raise StateError(f"{job.item['key']} was sealed again while it was being archived: run again")
        if receipt_files.read_receipt(self._state_dir, job.key_id) is None:
            imported_keys.require_single_usage(self._get_private_key(job), job.usage, presealed.accepted)
        return {**presealed.sealed, "possession": self.prove_possession(job)}

    def seal(self, job: SealingJob) -> RelayedKey:
        """Wrap a token key and encrypt it for the archive; return it with the answer to the possession challenge.

        Raises:
            NotWrappable, TokenError: The token cannot wrap the key.
            RecoveryGroupError: An agent has no wrapping certificate.
            StateError: The key no longer exists.
            PossessionNotProven: The challenge is not for this key.
        """
        presealed = presealed_keys.read(self._state_dir, job.key_id)
        if presealed and not self._get_private_key(job).attributes.get("extractable"):
            return self._relay_presealed(job, presealed)

        require_wrapping_certificates(job.groups)
        key = self._keys[job.item["key"]]
        if key.token is None or key.private is None or key.facts is None:
            raise StateError(f"{job.item['key']} was removed while it was being archived: run again")

        wrapper = self._get_wrapper(key.token)
        wrapped = wrapper.wrap(key.private.handle, repr(key.private.label))  # 1
        for_agents = _wrap_for_agents(wrapper, wrapped, key.facts.key_id, job.key_owner, job.groups)  # 2
        token_key = TokenKey(key.facts, wrapped.wrapping, wrapped.blob, for_agents)
        answer = possession.answer_challenge(card.as_private_key(key.private), key.facts.key_id, job.challenge)
        return encode_sealed_key(seal_token_key(token_key, job.usage, job.key_owner, job.groups), answer)  # 3

    def _get_wrapper(self, token: OpenToken) -> Wrapper:
        """Return the cached object that wraps keys on this token."""
        if id(token) not in self._wrappers:
            self._wrappers[id(token)] = Wrapper(token.session, token.facts.label)
        return self._wrappers[id(token)]


def _wrap_for_agents(
    wrapper: Wrapper, wrapped: Wrapped, key_id: str, key_owner: str, groups: tuple[RecoveryGroup, ...]
) -> dict[tuple[str, str], WrappedKey]:
    """Wrap the key-wrapping key of ``wrapped`` to every recovery agent; return the results by group and agent ID."""
    wrapped_keys = {}
    for group in groups:
        for agent in group.agents:
            recipient = cms_parts.read_certificate_recipient(agent.wrapping_certificate)
            oaep_hash, ciphertext = wrapper.wrap_to(wrapped.session_key, recipient.spki)
            statement = build_mac_input(key_id, key_owner, group.name, agent.agent_id)
            mac = wrapper.compute_cmac(wrapped.session_key, statement)
            wrapped_keys[group.name, agent.agent_id] = WrappedKey(
                wrapped.wrapping, canonical.hash_bytes(recipient.spki), oaep_hash, ciphertext, mac
            )
    return wrapped_keys


def _parse_uri_and_pin(item: KeyItem) -> RequestedKey:
    """Return the PKCS#11 URI and the PIN of an item of ``keys``."""
    if item["passphrase"] is not None:
        raise OptionError(f"passphrase: {item['key']} is on a token, which takes a PIN: give pin")
    uri = uris.parse_key(item["key"])
    return RequestedKey(item["key"], uri, session.choose_pin(item["pin"], uri))


def _find_key_on_token(item: KeyItem, token: OpenToken | None, pool: token_facts.UsageIndex) -> _KeyOnToken:
    """Find a configured private key on its token, and add the usages that ``pool`` lists for its copies."""
    if not token:
        return _KeyOnToken(None, None)
    pair = token.find_key(uris.parse_key(item["key"]))
    if not pair or not pair.private:
        return _KeyOnToken(token, None)
    return _KeyOnToken(token, pair.private, pool.merge_usages(token_facts.read_facts(pair.private)))


def _read_token_certificates(tokens: OpenTokens) -> Findings:
    """Return the certificates on the tokens, and a line for each object that cannot be examined."""
    certificates: list[CertificateFacts] = []
    not_looked_at: list[str] = []
    for token in tokens.all:
        readable, unreadable = token_certificates.read(token.objects, token.facts)
        certificates.extend(readable)
        not_looked_at.extend(unreadable)

    for token in tokens.all:
        for token_object in token.objects:
            if _is_unidentified_signing_key(token_object):
                name = untrusted_files.format_path(f"the key {token_object.label!r} on the token {token.facts.label!r}")
                not_looked_at.append(
                    name + ": it can sign, and the token does not expose its public key, so it cannot be identified"
                )
    return Findings(tuple(certificates), tuple(not_looked_at))


def _is_unidentified_signing_key(token_object: TokenObject) -> bool:
    """Return whether this is a private key that may sign, and whose public key is unknown."""
    if token_object.kind != "private_key":
        return False
    if token_object.key_id is not None and not token_object.problem:
        return False
    return token_facts.may_sign(token_object.attributes)
