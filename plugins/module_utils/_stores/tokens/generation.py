# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find, generate, replace and remove keys on tokens for private_key.

1. Find and lock each token, log in once, and read its objects in one pass.
2. Remove what killed runs have left: unfinished copies, partial private keys (key_recovery was killed while the token
   wrote one), public keys without a private key, and keys that are already replaced. A complete private key needs a
   permit (destruction.py).
3. Put signing keys only on tokens that pass the probe (see ``accept_findings``). Cards are not probed, since they would
   keep the test objects; each new key is tested instead.
4. Generate all new keys as drafts (drafting.py). If the token cannot generate, wrap or sign, the task fails here,
   before any key is changed.
5. Store the CSR of a nonsigning key in the state directory, since the key never signs again (stored_csrs.py). On a
   card it never signs at all, and csr writes an unsigned CSR. A shared HSM gets a copy (shared_csrs.py).
6. Read each key pair back and give it its label; only then destroy the old key.
7. Check the labels again, since another host that shares the token holds a different lock.
8. Update the certificates of the keys that stay, and remove those of removed keys (certificates.py). That of a replaced
   key stays until the new key has one.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Hashable, Sequence
from dataclasses import replace
from typing import cast

from ..._base import messages, receipt_files
from ..._base.algorithms import NONSIGNING
from ..._base.errors import KeyExists, OptionError, TokenAmbiguous, TokenError, UnsafeTokenRefused
from ..._base.fs import safe_files
from ..._base.locations import uri as uris
from ..._base.locations.batches import StoreContext
from ..._base.messages import Message
from ..._base.remedies import Remedy, offer
from ..._lifecycle.archiving import presealed_keys
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.certification.store import WantedCertificate
from ..._lifecycle.generation.store import AppliedDecision, ExistingKey, GeneratingStore, KeySpec, PlannedAction
from ..._lifecycle.key_access import key_removal
from ..._lifecycle.key_access.key_files import choose_lock_directory
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey, key_in_errors
from ..._lifecycle.key_access.removal_evidence import OperatorRequest
from ..._lifecycle.key_access.removal_reasons import Reason
from ..._lifecycle.key_access.untested_keys import UntestedKeys
from ..._pki.keys import token_facts, token_key_match
from ..._pki.statements import signing_proof
from ..._pki.tokens import card, key_pairs, leftovers, probe
from ..._pki.tokens import library as libraries
from ..._pki.tokens.key_pairs import CardDraft, Draft, NewKey, Pair
from ..._pki.tokens.library import TokenFacts
from ..._pki.tokens.objects import UNFINISHED, TokenObject
from ..._pki.tokens.probe_cache import read_findings
from ..._pki.tokens.wrapping import Wrapper
from ..._protocol.csr_content import RequestOptions
from ..._protocol.private_key import KeyItem
from . import (
    certificates,
    destruction,
    drafting,
    generation_checks,
    generation_options,
    label_checks,
    memory_draft,
    shared_csrs,
    vendor_backup,
)
from .generation_options import get_options, get_pair
from .memory_draft import MemoryDraft
from .stored_csrs import StoredCsrs

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import PKCS11Error


class TokenStorage(GeneratingStore):
    """The ``GeneratingStore`` for keys on tokens. They stay open from ``find_existing_keys`` until the call ends."""

    def __init__(self, context: StoreContext) -> None:
        """Prepare to manage keys on tokens; in a read-only call, nothing is removed."""
        self._state_dir = context.state_dir
        self._read_only = context.read_only
        self._stack = context.stack
        self._stored_csrs = StoredCsrs(context.state_dir)
        self._tokens = OpenTokens([], None)
        self._wrappers: dict[TokenFacts, Wrapper] = {}
        self._draft_labels: dict[TokenFacts, str] = {}
        self._probe_findings: dict[TokenFacts, list[probe.Finding]] = {}

    def identify_location(self, key: str) -> Hashable:
        """Validate a key's URI, and return the parts that select the key. Two names for one token still differ."""
        uri = uris.parse_key(key)
        return (uri.module_path, uri.token, uri.serial, uri.label or uri.object_id)

    def complete_spec(self, spec: KeySpec, item: KeyItem) -> KeySpec:
        """Validate the PIN and other token options, and return the spec with them."""
        options = generation_options.read(item, uris.parse_key(spec.key))
        object_id = options.uri.object_id
        return replace(spec, store_options=options, details={"object_id": object_id.hex() if object_id else None})

    def _open_tokens(self, specs: Sequence[KeySpec]) -> None:
        """Lock the tokens and log in.

        Raises:
            OptionError: Two items name the same key, for example by the token's label and by its serial number.
        """
        requested = [RequestedKey(spec.key, get_options(spec).uri, get_options(spec).pin) for spec in specs]
        lock_directory = choose_lock_directory(self._state_dir, self._read_only)
        self._tokens = self._stack.enter_context(OpenTokens(requested, lock_directory, missing_ok=self._read_only))
        for token in self._tokens.all:
            labels = [key.uri.label or key.uri.object_id for key in token.requested_keys]
            for label in labels:
                if labels.count(label) > 1:
                    remedy = offer("name it once", "correct")
                    raise OptionError(f"keys: two items name the key {label!r} on the same token", remedy)

    def find_existing_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        """Remove the token objects that killed runs have left, and return the existing key, or None, at each URI.

        Raises:
            TokenAmbiguous, KeyExists: Labels or IDs are not unique.
            KeyUnreadable: The token reports no public key for a key, or a wrong one (HalvesDiffer).
        """
        self._open_tokens(specs)
        for token in self._tokens.all:
            token.read_objects()
            partial_keys = self._exclude_partial_keys(token)
            if not self._read_only:
                leftovers.remove_empty_keys(token.session)
                for key in partial_keys:
                    key_pairs.destroy_object(key)
                self._clean_up_killed_runs(token)
        return [self._find_existing_key(spec) for spec in specs]

    def _exclude_partial_keys(self, token: OpenToken) -> list[TokenObject]:
        """Drop partly written private keys with this task's labels from ``token.objects``, and return them."""
        labels = {key.uri.label for key in token.requested_keys}
        partial_keys = [item for item in token.objects if leftovers.is_partial_key(item) and item.label in labels]
        token.objects = [item for item in token.objects if item not in partial_keys]
        for key in partial_keys:
            cause = (
                f"the token {token.facts.label!r} has only a part of the private key {key.label!r} (ID "
                f"{key.object_id}): a run was interrupted while writing it. It is unusable, and is removed"
            )
            remedy = Remedy(
                "if it was being recovered, remove the key that now has its label with private_key, which refuses if "
                "that is the only copy of a decryption key, and run key_recovery again"
            )
            messages.report(Message("partly-written-key", cause, remedy))
        return partial_keys

    def _clean_up_killed_runs(self, token: OpenToken) -> None:
        """Destroy the unfinished objects, orphaned public keys and replaced keys that killed runs have left."""
        destruction.remove_leftovers(token)
        shared_csrs.remove_orphans(token)
        private_ids = {item.object_id for item in (*token.list_private_keys(None), *token.unproven_keys)}
        ids_by_label = {}
        for key in token.requested_keys:
            if key.uri.label:
                ids_by_label[key.uri.label] = (key.uri.object_id or b"").hex()

        obsolete = []
        for item in token.objects:
            if item.label in ids_by_label and leftovers.is_orphaned_public_key(
                item, private_ids, ids_by_label[item.label]
            ):
                obsolete.append(item)
        for item in obsolete:
            key_pairs.destroy_object(item)
        token.objects = [item for item in token.objects if item not in obsolete]

        for label in ids_by_label:
            self._finish_replacement(token, label)
            if not token.list_private_keys(label):
                UntestedKeys(self._state_dir, token.facts).remove(label)

    def _finish_replacement(self, token: OpenToken, label: str) -> None:
        """Destroy the old key with this label that an interrupted replacement has left, if its new key is there."""
        keys = [key for key in token.list_private_keys(label) if key.key_id]
        marked = [key for key in keys if os.path.lexists(self._get_marker_path(str(key.key_id)))]
        unmarked = [key for key in keys if key not in marked]
        for old in marked:
            marker_path = self._get_marker_path(str(old.key_id))
            new_key_id = safe_files.read_file(marker_path).decode(errors="replace")  # an old marker is empty
            new_keys = [key for key in unmarked if new_key_id in ("", key.key_id)]
            # The marker records that the operator has asked, with regenerate, to exchange these two keys.
            evidence = [OperatorRequest(str(old.key_id), label)] if new_keys else []
            permit = key_removal.grant(str(old.key_id), evidence)
            if permit is not None:
                token_key_match.require_match(new_keys[0])
                token_key_match.require_match(old)
                pair = token.get_pair(old)
                destruction.destroy_key(token, permit, pair)
                token.objects = [item for item in token.objects if item not in (pair.private, pair.public)]
        for old in marked:
            safe_files.remove(self._get_marker_path(str(old.key_id)))

    def _get_marker_path(self, key_id: str) -> str:
        """Return the path of the file that marks a token key as being replaced, so that a later run may destroy it."""
        return os.path.join(self._state_dir, "replaced", key_id)

    def _find_existing_key(self, spec: KeySpec) -> ExistingKey | None:
        token = self._tokens.get_token(spec.key)
        if token is None:
            return None
        with key_in_errors(spec.key):
            if spec.state != "absent":
                label_checks.refuse_vacated_label(token, spec.key, self._state_dir)
            label_checks.refuse_lost_label(token, spec.key, spec.certificate, self._state_dir)
            try:
                pair = token.select_key(get_options(spec).uri)
            except KeyExists:
                if spec.state == "absent":
                    return None  # the key with this label has another ID than the key to remove
                raise
            except TokenAmbiguous as error:
                if spec.state != "absent":
                    raise
                text = "set state: present until the rotation is finished"
                remedy = offer(text, "set_option", key=spec.key, option="state", value="present")
                raise TokenAmbiguous(
                    error.cause, error.remedy + ". A rotation skips absent keys, so " + remedy
                ) from error
            if pair is None:
                return None
            token_key_match.require_match(pair.private)
            key = self._describe_key_pair(spec, pair)
            untested = UntestedKeys(self._state_dir, token.facts)
            if spec.state != "absent" and pair.private.label in untested:
                drafting.check_untested_key(token, spec, key)
                if not self._read_only:
                    untested.remove(pair.private.label)
            return key

    def _describe_key_pair(self, spec: KeySpec, pair: Pair) -> ExistingKey:
        """Return the public key, algorithm and usage of a key pair on a token."""
        facts = token_facts.read_facts(pair.private)
        receipt = receipt_files.read_receipt(self._state_dir, facts.key_id)
        receipt_usage = receipt.usage if receipt else None
        usage = facts.bound_usage or receipt_usage
        if usage == "signature" and spec.usage and spec.usage not in NONSIGNING:
            usage = spec.usage  # the attributes do not distinguish the three signing usages
        return ExistingKey(facts, usage, receipt, details={"object_id": pair.private.object_id}, handle=pair)

    def list_namesakes(self, spec: KeySpec) -> list[str]:
        """Return the key's URI with the serial number of each other token of its library that has the same label."""
        token = self._tokens.get_token(spec.key)
        uri = get_options(spec).uri
        if token is None or uri.token is None or uri.serial is None:
            return []
        attached = libraries.list_tokens(libraries.load(token.library))
        serials = {facts.serial for facts, _handle in attached if facts.label == uri.token}
        return [uris.replace_attribute(spec.key, "serial", serial) for serial in sorted(serials - {uri.serial})]

    def list_protection_differences(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Describe how the key's PKCS#11 attributes differ from the required ones."""
        return generation_checks.list_attribute_faults(spec, existing, self._get_open_token(spec))

    def list_access_messages(self, spec: KeySpec, existing: ExistingKey) -> list[Message]:
        """Return a message if an archived key, which is kept in any case, cannot unwrap as its item asks."""
        can_unwrap = get_pair(existing).private.attributes.get("unwrap")
        if not get_options(spec).unwrap or can_unwrap is not False or existing.receipt is None:
            return []
        remedy = offer("Remove the option. If the key must unwrap, rotate it, or remove and recover it", "correct")
        return [Message("key-cannot-unwrap", f"{spec.key}: unwrap: the key cannot unwrap", remedy, place=spec.key)]

    def needs_adjustment(self, spec: KeySpec, existing: ExistingKey) -> bool:
        """Return whether the key's certificate on the token is missing or outdated."""
        wanted = _read_certificate(spec, existing)
        if wanted is None:
            return False
        token = self._get_open_token(spec)
        return certificates.plan_upkeep(token, get_pair(existing).private, wanted, self._state_dir).has_changes

    def check_decision(self, decision: PlannedAction) -> None:
        """Refuse a planned action for a key that the token cannot apply safely.

        Raises:
            AlgorithmError: The token cannot generate such keys.
            KeyExists: The given ID belongs to another key.
            UnsafeTokenRefused: The token does not enforce the protections that signing keys rely on.
            HalvesDiffer, NotArchivedRefused: A key to destroy is not proven to be the archived key.
        """
        generation_checks.require_matching_private_key(decision)
        spec = decision.spec
        token = self._tokens.get_token(spec.key)
        if token is None:
            return

        if decision.action in ("keep", "adjust"):
            vendor_backup.report_unextractable(spec, decision.existing)
        if decision.action == "adjust" and get_options(spec).certificate_on_token:
            with key_in_errors(spec.key):
                token.require_owner_access()
        if decision.action not in ("create", "replace"):
            return
        vendor_backup.check_new_key(token, spec)
        with key_in_errors(spec.key):
            token.require_owner_access()
            if memory_draft.is_needed(token, spec):
                generation_checks.check_label_and_id(token, spec)
                memory_draft.check(token, spec)
                memory_draft.report_ignored_option(spec)
                return
            key_pairs.check_token_can_generate(token.token, spec.new_algorithm)
            generation_checks.check_label_and_id(token, spec)
            generation_checks.check_can_archive(token, spec)
            key_pairs.check_single_usage(token.token, spec.new_algorithm, spec.usage, get_options(spec).accept_findings)
            if token.capabilities.can_copy and spec.usage not in NONSIGNING:  # elsewhere, the draft itself is tested
                self._check_probe_findings(token, spec)

    def _has_shared_csr(self, decision: PlannedAction) -> bool:
        key = decision.required_key
        token = self._get_open_token(decision.spec)
        return shared_csrs.read(token, get_pair(key).private.object_id, key.facts.key_id) is not None

    def _share_stored_csr(self, decision: PlannedAction) -> None:
        """Give a shared HSM the CSR of a key that was generated before it was declared as shared."""
        if not self._get_open_token(decision.spec).capabilities.has_data_objects:
            return
        key = decision.required_key
        stored = self._stored_csrs.read(key.facts.key_id)
        if stored and stored[1] and not self._has_shared_csr(decision):
            shared_csrs.write(self._get_open_token(decision.spec), get_pair(key).private.object_id, stored[0])

    def _check_probe_findings(self, token: OpenToken, spec: KeySpec) -> None:
        """Raise UnsafeTokenRefused if the token fails a security test that the user has not chosen to ignore."""
        if token.facts not in self._probe_findings:
            store_findings = not self._read_only
            findings = read_findings(token.session, token.library, token.facts, self._state_dir, store_findings)
            self._probe_findings[token.facts] = findings

        failures = []
        for finding in self._probe_findings[token.facts]:
            if finding.outcome == probe.FAILS and finding.name not in get_options(spec).accept_findings:
                failures.append(f"{finding.name} ({finding.detail})")
        if failures:
            line = probe.format_acceptance(get_options(spec).accept_findings, self._probe_findings[token.facts])
            raise UnsafeTokenRefused(
                f"the token {token.facts.label!r} does not enforce the protections that a signing key requires: "
                f"{'; '.join(failures)}. Put signing keys on another token, or accept this with {line}"
            )

    def build_signing_proof(self, spec: KeySpec, existing: ExistingKey) -> bytes | None:
        """Sign a proof of possession with the key; return None if its type is not used to sign."""
        with key_in_errors(spec.key):
            private_key = card.as_private_key(get_pair(existing).private, self._get_open_token(spec).pin)
            return signing_proof.prove(private_key, existing.facts.key_id)

    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> list[AppliedDecision]:
        """Generate, replace and remove keys on tokens as planned.

        Raises:
            TokenError: A token refuses, or is full; every key is complete or absent.
            KeyExists: Another host has generated a key with the same label meanwhile.
        """
        generated: dict[PlannedAction, ExistingKey] = {}
        with contextlib.ExitStack() as cleanup:
            drafts = []
            for decision in decisions:
                if decision.action in ("create", "replace"):
                    draft = self._generate_draft(decision, cleanup)  # 4
                    drafts.append((decision, draft))
            self._store_csrs(drafts)  # 5
            try:
                for decision, draft in drafts:
                    generated[decision] = self._install_draft(decision, draft)  # 6
            finally:
                self._check_labels(generated)  # 7

        applied = []
        for decision in decisions:
            if decision.action in ("keep", "adjust") and get_options(decision.spec).is_shared:
                self._share_stored_csr(decision)
            vendor_backup.report_unextractable(decision.spec, generated.get(decision))
            outcome = self._apply_to_existing_key(decision)  # 8
            applied.append((outcome, self._find_resulting_key(decision, generated.get(decision))))
        return applied

    def _apply_to_existing_key(self, decision: PlannedAction) -> PlannedAction:
        """Remove a key or update its certificate, if that is planned; return the action that took effect."""
        if decision.action not in ("remove", "adjust"):
            return decision
        token = self._get_open_token(decision.spec)
        private = get_pair(decision.required_key).private
        if decision.action == "remove":
            with key_in_errors(decision.spec.key):
                certificates.remove(token, private)
            self._destroy_existing_key(decision)
            return decision

        wanted = _read_certificate(decision.spec, decision.required_key)
        with key_in_errors(decision.spec.key):
            if wanted and certificates.keep_current(token, private, wanted, self._state_dir):
                return decision
        return replace(decision, action="keep")

    def _find_resulting_key(self, decision: PlannedAction, generated: ExistingKey | None) -> ExistingKey | None:
        """Return the key that exists after an action. A new signing key signs its proof of possession now."""
        if generated is None:
            return None if decision.action == "remove" else decision.existing
        if decision.spec.usage in NONSIGNING:
            return generated
        token = self._get_open_token(decision.spec)
        generation_checks.report_missing_pss(token, decision.spec, generated)
        return replace(generated, signing_proof=self.build_signing_proof(decision.spec, generated))

    def _get_open_token(self, spec: KeySpec) -> OpenToken:
        token = self._tokens.get_token(spec.key)
        if token is None:
            raise AssertionError("nothing is carried out on a missing token")
        return token

    def _generate_draft(self, decision: PlannedAction, cleanup: contextlib.ExitStack) -> Draft | MemoryDraft:
        """Generate a provisional key pair, which ``cleanup`` destroys unless it has been made permanent."""
        spec = decision.spec
        options = get_options(spec)
        token = self._get_open_token(spec)
        if memory_draft.is_needed(token, spec):
            return MemoryDraft(token, spec, self._state_dir)
        is_archivable = spec.usage in NONSIGNING and options.archive != "never" and token.capabilities.can_wrap
        new_key = NewKey(
            algorithm=spec.new_algorithm,
            usage=spec.usage,
            label=cast(str, options.uri.label),  # a new key without a label was refused
            object_id=options.uri.object_id,
            extractable=options.allows_backup or is_archivable,
            unwraps=options.unwrap,
            accepted=options.accept_findings,
            sealed=options.sealed,
            draft_label=self._reserve_draft_label(token, cleanup),
        )

        with key_in_errors(spec.key):
            draft = drafting.generate(token, new_key, options.request is not None, self._state_dir, cleanup)
            cleanup.callback(_discard_draft, draft)
            if options.archive == "required":
                # A trial, which fails if the key could not be archived.
                self._get_wrapper(token).wrap(draft.private, repr(options.uri.label))
        return draft

    def _reserve_draft_label(self, token: OpenToken, cleanup: contextlib.ExitStack) -> str:
        """Return a noted temporary label. Drafts in a session share one, since only their copies come into use."""
        if token.facts not in self._draft_labels or not token.capabilities.can_copy:
            reservation = token.notes.reserve_label(UNFINISHED, Reason.NEVER_USED)
            self._draft_labels[token.facts] = cleanup.enter_context(reservation)
        return self._draft_labels[token.facts]

    def _get_wrapper(self, token: OpenToken) -> Wrapper:
        """Return the helper that wraps this token's keys, creating it on first use."""
        if token.facts not in self._wrappers:
            self._wrappers[token.facts] = Wrapper(token.session, token.facts.label)
        return self._wrappers[token.facts]

    def _store_csrs(self, drafts: Sequence[tuple[PlannedAction, Draft | MemoryDraft]]) -> None:
        """Sign and store the CSRs of new encryption keys, before the keys become permanent and can no longer sign."""
        csrs = {}
        for decision, draft in drafts:
            if isinstance(draft, Draft) and draft.signs:
                csr_options = cast(RequestOptions, get_options(decision.spec).request)  # only then does a draft sign
                with key_in_errors(decision.spec.key):
                    csrs[draft.key_id] = self._stored_csrs.sign(csr_options, draft)
                    if get_options(decision.spec).is_shared:
                        token = self._get_open_token(decision.spec)
                        shared_csrs.write(token, draft.object_id.hex(), csrs[draft.key_id])
        self._stored_csrs.store(csrs)

    def _install_draft(self, decision: PlannedAction, draft: Draft | MemoryDraft) -> ExistingKey:
        """Make a provisional key pair permanent, and then destroy the key that it replaces."""
        old = decision.existing
        token = self._get_open_token(decision.spec)
        with key_in_errors(decision.spec.key):
            if old is not None:
                marker_path = self._get_marker_path(old.facts.key_id)
                safe_files.create_private_directory(self._state_dir)
                safe_files.create_private_directory(os.path.dirname(marker_path))
                safe_files.replace(safe_files.NewFile(marker_path, draft.key_id.encode()))
            pair = draft.keep()
            if isinstance(draft, CardDraft):  # This very object comes into use, and its first label may return.
                token.notes.remove(draft.new.draft_label)
                UntestedKeys(self._state_dir, token.facts).remove(draft.new.label)
            if old is not None:
                replaced = get_pair(old).private
                if token.capabilities.relabelling == "apparent" and replaced.object_id != old.facts.key_id[:40]:
                    certificates.remove(token, replaced)  # without the key, nothing shows that they were its own
                self._destroy_existing_key(decision)
                safe_files.remove(self._get_marker_path(old.facts.key_id))
            return self._describe_key_pair(decision.spec, pair)

    def _destroy_existing_key(self, decision: PlannedAction) -> None:
        """Destroy the existing key, and remove its stored CSR."""
        with key_in_errors(decision.spec.key):
            permit = decision.required_permit
            old = decision.required_key
            token = self._get_open_token(decision.spec)
            destruction.destroy_key(token, permit, get_pair(old))
            UntestedKeys(self._state_dir, token.facts).remove(get_pair(old).private.label)
            shared_csrs.remove_orphans(token)
        self._stored_csrs.remove(old.facts.key_id)
        presealed_keys.remove(self._state_dir, old.facts.key_id)

    def _check_labels(self, generated: dict[PlannedAction, ExistingKey]) -> None:
        """Destroy every new key whose label another host has used meanwhile, and raise KeyExists."""
        conflicts = []
        for token in self._tokens.all:
            new_pairs = {}
            for decision, key in generated.items():
                spec = decision.spec
                if self._tokens.get_token(spec.key) is token:
                    new_pairs[cast(str, get_options(spec).uri.label)] = (spec, get_pair(key))

            try:
                other_keys = generation_checks.list_label_conflicts(token, new_pairs)
            except TokenError:
                # Another host may have used the same labels, so this host withdraws its keys.
                for _spec, pair in new_pairs.values():
                    key_pairs.destroy(pair)
                raise
            for other in other_keys:
                spec, pair = new_pairs.pop(other.label)
                key_pairs.destroy(pair)
                conflicts.append(spec.key)

        if conflicts:
            raise KeyExists(
                f"{', '.join(conflicts)}: another host has generated keys with these labels meanwhile, so the keys "
                "generated here were destroyed; run again"
            )


def _read_certificate(spec: KeySpec, key: ExistingKey) -> WantedCertificate | None:
    """Return the key's certificate from its file, or None if that has none."""
    found = certificate_files.read_key_certificates(spec.certificate, key.facts.key_id, None)
    return WantedCertificate(found[0].der, get_options(spec).certificate_on_token) if found else None


def _discard_draft(draft: Draft) -> None:
    """Destroy a provisional key pair unless it has been made permanent."""
    with contextlib.suppress(PKCS11Error):  # the next run removes what the token cannot destroy now
        draft.discard()
