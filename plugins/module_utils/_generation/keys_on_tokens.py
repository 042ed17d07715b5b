# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys on tokens, for private_key: which exist, and how keys come and go.

1. Every token is found, locked for other processes, and logged in to once; its objects are read in one pass.
2. What killed runs left is taken away: unfinished copies, parts of private keys (key_recovery was ended while the token
   wrote one), public halves alone, and keys that are replaced already.
3. Signing keys go to tokens that keep their promises only (``accept_findings``). Cards are not probed, since they keep
   what is made for that: each new key is tried itself.
4. All new keys are made first, in the session or under a label of their own. Whatever the token does not make, wrap or
   sign shows here, before a key is changed.
5. The request of a nonsigning key is kept in the state folder: the key never signs again (kept_requests.py). On a card
   it never signs at all, and csr makes an unsigned request.
6. Each pair is read back, gets its label, and only then takes the place of an old one.
7. The labels are looked at once more: another host that shares the token holds another lock.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification.kept_requests import KeptRequests
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyExists,
    OptionError,
    TokenError,
    UnsafeTokenRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation import token_refusals
from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.key_plan import Decision, ExistingKey, Wish
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import lock_folder
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import (
    Asked,
    OpenToken,
    OpenTokens,
    named,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import token_facts, token_halves
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import card, key_pairs, leftovers, probe
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.final_draft import FinalDraft
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import CardDraft, Draft, NewKey, Pair
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.probed import read_findings
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.wrapping import Wrapper

with contextlib.suppress(ImportError):  # whoever opens a token has loaded its library, and that says what is missing
    from pkcs11 import PKCS11Error


class Tokens:
    """The place of keys on tokens; a context in which the tokens are open."""

    def __init__(self, wishes: Sequence[Wish], state_dir: str, only_looks: bool) -> None:
        """
        Args:
            wishes: all of this task that are on tokens.
            only_looks: change nothing: no lock, nothing taken away.
        """
        self._state_dir = state_dir
        self._only_looks = only_looks
        self._requests = KeptRequests(state_dir)
        asked = [Asked(wish.key, wish.token.uri, wish.token.pin) for wish in wishes]
        self._tokens = OpenTokens(asked, lock_folder(state_dir, only_looks), missing_ok=only_looks)
        self._wrappers: dict[TokenFacts, Wrapper] = {}
        self._promises: dict[TokenFacts, list[probe.Finding]] = {}
        self.warnings: list[str] = []

    def __enter__(self) -> Tokens:
        """Open the tokens; see OpenTokens.

        Raises:
            OptionError: two items name the same key, for example by the token's label and by its serial number.
        """
        with contextlib.ExitStack() as stack:
            stack.enter_context(self._tokens)
            for token in self._tokens.all:
                labels = [asked.uri.label or asked.uri.object_id for asked in token.asked]
                twice = next((label for label in labels if labels.count(label) > 1), None)
                if twice is not None:
                    raise OptionError(f"keys: two items name the key {twice!r} on the same token; name it once")
            stack.pop_all()
        return self

    def __exit__(self, *raised: object) -> None:
        """Close them."""
        self._tokens.__exit__(*raised)

    def survey(self, wishes: Sequence[Wish]) -> list[ExistingKey | None]:
        """The existing key for each wish, after what killed runs left is removed.

        Raises:
            TokenAmbiguous, KeyExists: labels or IDs are not unique.
            KeyUnreadable: the token does not show the public half of a key, or shows another one (HalvesDiffer).
        """
        for token in self._tokens.all:
            token.survey()
            parts = self._set_aside_parts(token)
            if not self._only_looks:
                leftovers.remove_unwritten(token.session)
                for part in parts:
                    key_pairs.destroy_object(part)
                self._heal(token)
        return [self._find(wish) for wish in wishes]

    def _set_aside_parts(self, token: OpenToken) -> list[TokenObject]:
        """Take parts of private keys under this task's labels out of what was found: nothing works with them."""
        parts = [
            part
            for part in token.objects
            if leftovers.is_part(part) and part.label in {key.uri.label for key in token.asked}
        ]
        token.objects = [part for part in token.objects if part not in parts]
        self.warnings += [
            f"the token {token.facts.label!r} has only a part of the private key {part.label!r} (ID "
            f"{part.object_id}): a run was interrupted while writing it. It is unusable, and is removed; if it was "
            "being recovered, remove the key that now has its label with private_key, which refuses if that is the "
            "only copy of a decryption key, and run key_recovery again"
            for part in parts
        ]
        return parts

    def _heal(self, token: OpenToken) -> None:
        self.warnings += token.remove_leftovers()
        private_ids = {token_object.object_id for token_object in token.objects if token_object.kind == "private_key"}
        ids = {asked.uri.label: (asked.uri.object_id or b"").hex() for asked in token.asked if asked.uri.label}
        gone = [
            token_object
            for token_object in token.objects
            if token_object.label in ids and leftovers.is_orphan(token_object, private_ids, ids[token_object.label])
        ]
        gone += [half for label in ids for half in self._find_replaced(token, label)]
        for token_object in gone:
            key_pairs.destroy_object(token_object)
        token.objects = [token_object for token_object in token.objects if token_object not in gone]

    def _find_replaced(self, token: OpenToken, label: str) -> list[TokenObject]:
        """Both halves of a key whose replacement is on the token already; forgets what was not replaced after all."""
        mine = token.private(label)
        marked = [key for key in mine if key.key_id and os.path.lexists(self._mark(key.key_id))]
        if len(mine) == len(marked):
            for key in marked:
                safe_files.remove(self._mark(str(key.key_id)))
            return []
        for key in marked:
            token_halves.require_own(key)
        pairs = [token.pair(key) for key in marked]
        return [half for pair in pairs for half in (pair.private, pair.public) if half is not None]

    def _mark(self, key_id: str) -> str:
        """A file that says: this key is being replaced, and may go once there is another one with its label."""
        return os.path.join(self._state_dir, "replaced", key_id)

    def _find(self, wish: Wish) -> ExistingKey | None:
        token = self._tokens.of(wish.key)
        if token is None:
            return None
        with named(wish.key):
            try:
                pair = token.key(wish.token.uri)
            except KeyExists:
                if wish.state == "absent":
                    return None  # the label belongs to a key with another ID than the one that is to go
                raise
            if pair is None:
                return None
            token_halves.require_own(pair.private)
            return self._describe(wish, pair)

    def _describe(self, wish: Wish, pair: Pair) -> ExistingKey:
        facts = token_facts.facts_of(pair.private)
        receipt = _receipts.read_receipt(self._state_dir, facts.key_id)
        usage = facts.bound_usage or (receipt.usage if receipt else None)
        if usage == "signature" and wish.usage and wish.usage not in NONSIGNING:
            usage = wish.usage  # the attributes do not show which of the three signing usages it is
        return ExistingKey(None, facts, None, usage, receipt, pair)

    def unprotected(self, wish: Wish, existing: ExistingKey) -> list[str]:
        """How the key's attributes are otherwise than they must be."""
        return token_refusals.list_unprotected(wish, existing, self._open(wish))

    def adjusts(self, wish: Wish, existing: ExistingKey) -> bool:
        """Never: a key on a token cannot be changed."""
        return False

    def kept_open(self, wish: Wish, existing: ExistingKey) -> list[str]:
        """Nothing: a key on a token has no mode."""
        return []

    def check(self, decision: Decision) -> None:
        """Refuse what the token cannot do, or must not.

        Raises:
            AlgorithmError: it makes no such keys.
            KeyExists: the ID that was given belongs to another key.
            UnsafeTokenRefused: it breaks promises that signing keys rely on.
            HalvesDiffer, NotArchivedRefused: a key that is to go because it is archived is not shown to be that key.
        """
        token_refusals.require_archived_itself(decision)
        wish = decision.wish
        token = self._tokens.of(decision.wish.key)
        if decision.action == "keep" and wish.token.request is not None and token is not None and token.copies:
            self._warn_without_request(decision)
        if token is None or decision.action not in ("create", "replace"):
            return
        with named(wish.key):
            key_pairs.check_can_make(token.token, wish.new_algorithm)
            token_refusals.check_id(token, wish.token.uri)
            token_refusals.check_can_archive(token, wish)
            if token.copies and wish.usage not in NONSIGNING:
                self._check_promises(token, wish)

    def _warn_without_request(self, decision: Decision) -> None:
        if self._requests.read(decision.present_key.facts.key_id) is None:
            self.warnings.append(
                f"{decision.wish.key}: request: no CSR was created with the existing key, and it cannot sign one now. "
                "Have its certificate issued from its public key, or replace the key"
            )

    def _check_promises(self, token: OpenToken, wish: Wish) -> None:
        if token.facts not in self._promises:
            keep = not self._only_looks
            findings = read_findings(token.session, token.library, token.facts, self._state_dir, keep)
            self._promises[token.facts] = findings
        broken = [
            f"{finding.name} ({finding.detail})"
            for finding in self._promises[token.facts]
            if finding.outcome == probe.FAILS and finding.name not in wish.token.accept_findings
        ]
        if broken:
            raise UnsafeTokenRefused(
                f"the token {token.facts.label!r} does not enforce the protections that a signing key requires: "
                f"{'; '.join(broken)}. Put signing keys on another token, or accept these findings by name with "
                "accept_findings"
            )

    def prove(self, wish: Wish, existing: ExistingKey) -> bytes | None:
        """A signing key's statement that it signs (_statements/signing_proof.py), signed in the token."""
        with named(wish.key):
            return signing_proof.prove(
                card.make_usable(existing.token.private, self._open(wish).pin), existing.facts.key_id
            )

    def carry_out(
        self, decisions: Sequence[Decision]
    ) -> tuple[list[tuple[Decision, ExistingKey | None]], dict[str, str]]:
        """Do what was decided; per key, the key that exists now, and the proofs of new signing keys.

        Raises:
            TokenError: a token refuses, or is full. Every key is whole, or does not exist.
            KeyExists: another host has made a key of the same label meanwhile.
        """
        making = [decision for decision in decisions if decision.action in ("create", "replace")]
        made: dict[Decision, ExistingKey] = {}
        with contextlib.ExitStack() as unkept:
            drafts = [(decision, self._make_draft(decision, unkept)) for decision in making]  # 4
            self._keep_requests(drafts)  # 5
            try:
                for decision, draft in drafts:
                    made[decision] = self._put(decision, draft)  # 6
            finally:
                self._check_labels(made)  # 7
        for decision in decisions:
            if decision.action == "remove":
                self._remove(decision)
        proofs = {}
        for decision, existing in made.items():
            proof = None if decision.wish.usage in NONSIGNING else self.prove(decision.wish, existing)
            if proof is not None:
                proofs[existing.facts.key_id] = canonical.encode(proof)
        left = {decision: None if decision.action == "remove" else decision.existing for decision in decisions}
        return [(decision, made.get(decision) or left[decision]) for decision in decisions], proofs

    def _open(self, wish: Wish) -> OpenToken:
        token = self._tokens.of(wish.key)
        if token is None:
            raise AssertionError("nothing is carried out on a missing token")
        return token

    def _make_draft(self, decision: Decision, unkept: contextlib.ExitStack) -> Draft:
        """A new pair, which goes with ``unkept`` unless it is kept before."""
        wish = decision.wish
        token = self._open(decision.wish)
        uri = wish.token.uri
        nonsigning = wish.usage in NONSIGNING
        extractable = nonsigning and wish.token.archive != "never" and token.copies
        new = NewKey(
            *(wish.new_algorithm, wish.usage, uri.label, uri.object_id),
            *(extractable, wish.token.unwrap, wish.token.accept_findings, wish.token.sealed),
        )
        with named(wish.key):
            if token.has_fixed_labels:
                draft: Draft = FinalDraft(token.session, new)
            elif not token.copies:
                draft = CardDraft(token.session, new)
            else:
                draft = Draft(token.session, new, signs=wish.token.request is not None)
            unkept.callback(_take_away, draft)
            if wish.token.archive == "required":
                self._choose_wrapper(token).wrap(draft.private, repr(uri.label))
        return draft

    def _choose_wrapper(self, token: OpenToken) -> Wrapper:
        if token.facts not in self._wrappers:
            self._wrappers[token.facts] = Wrapper(token.session, token.facts.label)
        return self._wrappers[token.facts]

    def _keep_requests(self, drafts: Sequence[tuple[Decision, Draft]]) -> None:
        signed = {}
        for decision, draft in drafts:
            if draft.signs:
                with named(decision.wish.key):
                    signed[draft.key_id] = self._requests.sign(decision.wish.token.request, draft)
        self._requests.keep(signed)

    def _put(self, decision: Decision, draft: Draft) -> ExistingKey:
        old = decision.existing
        with named(decision.wish.key):
            if old is not None:
                mark = self._mark(old.facts.key_id)
                for folder in (self._state_dir, os.path.dirname(mark)):
                    safe_files.make_private_folder(folder)
                safe_files.replace(safe_files.NewFile(mark, b""))
            pair = draft.keep()
            if old is not None:
                self._remove(decision)
                safe_files.remove(self._mark(old.facts.key_id))
            return self._describe(decision.wish, pair)

    def _remove(self, decision: Decision) -> None:
        with named(decision.wish.key):
            key_removal.destroy_on_token(
                decision.present_permit, decision.present_key.facts, decision.present_key.token
            )
        self._requests.forget(decision.present_key.facts.key_id)

    def _check_labels(self, made: dict[Decision, ExistingKey]) -> None:
        """Destroy every new key whose label another host has used meanwhile, and raise KeyExists."""
        doubled = []
        for token in self._tokens.all:
            mine = {
                decision.wish.token.uri.label: (decision.wish, existing.token)
                for decision, existing in made.items()
                if self._tokens.of(decision.wish.key) is token
            }
            try:
                same = [other.label for other in token_refusals.list_others(token, mine)]
            except TokenError:
                # Not known whether another host has made the same: then it was not this one.
                for dummy, pair in mine.values():
                    key_pairs.destroy(pair)
                raise
            for label in same:
                wish, pair = mine.pop(label)
                key_pairs.destroy(pair)
                doubled.append(wish.key)
        if doubled:
            raise KeyExists(
                f"{', '.join(doubled)}: another host has generated keys with these labels meanwhile, so the keys "
                "generated here were destroyed; run again"
            )


def _take_away(draft: Draft) -> None:
    with contextlib.suppress(PKCS11Error):  # what a token cannot even destroy is taken away by the next run
        draft.discard()
