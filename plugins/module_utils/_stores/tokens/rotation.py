# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate keys on tokens.

Labels serve as names: ``mail`` is the key in use, ``mail.next`` its successor, and ``mail.<16 hex digits>`` a
predecessor.

- Key IDs determine what is done, so a killed run can be repeated. The successor is relabelled first, so two keys
  briefly share the label, which private_key refuses. The label is never unused, or another key would be generated.
  Meanwhile, the token has a note of which key is the new one (switch_notes.py).
- Where labels are unique, the old key must leave first. From then on the successor counts as the key in use, and
  private_key refuses the unused label (label_checks.py).
- An old signing key on a token that copies objects cannot be relabelled. It is destroyed once its successor works under
  the label, and only if it can have done nothing but sign and gets a permit. Any other old key is kept, or else nothing
  is switched.
- A key whose URI has ``id=`` is only inspected. Its successor would have another ID. So is a key on a token that can
  neither copy nor relabel.
- A token does not report when a key was generated.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from ..._base.algorithms import NONSIGNING
from ..._base.errors import KeyExists, KeyNotFound, OptionError
from ..._base.locations import uri
from ..._base.locations import uri as uris
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import TOKEN, build_predecessor_name, build_successor_name, normalize
from ..._base.playbook_names import APPLY
from ..._base.remedies import Remedy, offer
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.certification.store import WantedCertificate
from ..._lifecycle.key_access import key_removal, removal_reasons, untested_keys
from ..._lifecycle.key_access.key_files import choose_lock_directory
from ..._lifecycle.key_access.open_tokens import OpenToken, OpenTokens, RequestedKey, key_in_errors
from ..._lifecycle.key_access.removal_evidence import OperatorRequest, ProvenSuccessor, RemovalEvidence
from ..._lifecycle.rotation import predecessors
from ..._lifecycle.rotation.rotation_files import PendingSwitch
from ..._lifecycle.rotation.store import Loss, RotatingStore, Rotation, StoredKey
from ..._pki.keys import token_facts, token_key_match
from ..._pki.tokens import key_pairs, leftovers, renaming, session
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.objects import TokenObject
from ..._protocol.key_rotation import KeyItem
from . import certificates, destruction, generation_checks, label_checks, memory_keys, switch_notes

_DECRYPTION_ATTRIBUTES = ("decrypt", "unwrap", "derive")


class _TokenKey(StoredKey):
    """A key whose usage is derived from the operations that its token permits (token_facts.py)."""

    def find_usage(self, declared_usage: str | None) -> str | None:
        """Prefer the declared usage of a signing key, because attributes do not distinguish the signing usages."""
        return self.facts.bound_usage if self.facts.bound_usage in NONSIGNING else declared_usage

    def may_encrypt(self, declared_usage: str | None) -> bool:
        """Return whether the token does not let the key sign, whatever is declared."""
        return self.facts.bound_usage != "signature"


class TokenRotation(RotatingStore):
    """The tokens of one call, which stay open and locked until it ends."""

    def __init__(self, context: StoreContext) -> None:
        """Log in to the items' tokens, and read their objects. In check mode, a token may be missing."""
        requested = [_read_item(item) for item in context.items]
        lock_directory = choose_lock_directory(context.state_dir, context.read_only)
        self._tokens = context.stack.enter_context(OpenTokens(requested, lock_directory, missing_ok=context.read_only))
        self._state_dir = context.state_dir
        self._partial_keys: list[TokenObject] = []
        for token in self._tokens.all:
            token.read_objects(in_full=True)
            self._partial_keys += _exclude_partial_keys(token)

    def inspect_rotation(
        self, item: KeyItem, pending: PendingSwitch | None
    ) -> tuple[StoredKey | None, StoredKey | None]:
        """Find the keys with the item's label and with its successor's."""
        token = self._tokens.get_token(item["key"])
        if token is None:
            return None, None
        label = TOKEN.get_name(item["key"])
        with key_in_errors(item["key"]):
            if not TOKEN.can_rename(item["key"]):
                pair = token.select_key(uri.parse_key(item["key"]))
                return _describe(item, pair.private) if pair else None, None
            label_checks.refuse_lost_label(token, item["key"], item["certificate"], self._state_dir)
            current = _find_current_key(token, item, pending)
            if current is None and pending:
                current = _find_arriving_key(token, label, pending)
            successors = token.list_private_keys(build_successor_name(label))
            return _describe(item, current) if current else None, _describe(item, successors[0]) if successors else None

    def find_unfinished_switch(self, item: KeyItem) -> PendingSwitch | None:
        """Return the switch that the token has noted, if its two keys share the item's label."""
        token = self._tokens.get_token(item["key"])
        if token is None or not TOKEN.can_rename(item["key"]):
            return None
        key_ids = [str(private.key_id) for private in token.list_private_keys(TOKEN.get_name(item["key"]))]
        return switch_notes.find(token, normalize(item["key"]), key_ids)

    def list_predecessors(self, rotation: Rotation) -> list[StoredKey]:
        """Return the keys whose labels end in the first digits of their own key ID."""
        token = self._tokens.get_token(rotation.item["key"])
        if token is None or not TOKEN.can_rename(rotation.location):
            return []
        label = TOKEN.get_name(rotation.location)
        keys = []
        for private in token.list_private_keys(None):
            if private.key_id and private.label == build_predecessor_name(label, private.key_id):
                keys.append(_describe(rotation.item, private))
        return keys

    def validate_rotated_key(self, rotation: Rotation, key: StoredKey) -> None:
        """Have the token prove that the private key matches its public key."""
        token_key_match.prove_match(self._get_pair(rotation, key.location, key.facts.key_id).private)

    def has_fixed_name(self, rotation: Rotation) -> bool:
        """Return whether the token can neither copy nor relabel keys, or lacks the wrapping that relabels this one."""
        token = self._get_token(rotation)
        if not renaming.can_relabel(token.capabilities):
            return True
        if not TOKEN.can_rename(rotation.location):
            return False
        return any(_is_bound_to_label(token, key) for key in token.list_private_keys(TOKEN.get_name(rotation.location)))

    def can_keep(self, rotation: Rotation, current: StoredKey) -> bool:
        """Return false for a signing key that cannot be relabelled. ``check_replaceable`` refuses other such keys."""
        if not TOKEN.can_rename(rotation.location) or self.has_fixed_name(rotation):
            return True
        private = self._get_pair(rotation, current.location, current.facts.key_id).private
        obstacle = renaming.find_obstacle(private, self._get_token(rotation).capabilities)
        return obstacle is None or not _only_signs(private)

    def check_successor(self, rotation: Rotation, successor: StoredKey) -> None:
        """Check that the successor works, and that there is a permit for an old key that its switch destroys."""
        self.validate_rotated_key(rotation, successor)
        current = rotation.current
        if current and not self.can_keep(rotation, current):
            old = self._get_pair(rotation, current.location, current.facts.key_id).private
            self._require_permit(rotation, old, ProvenSuccessor(current.facts.key_id, successor.facts.key_id))

    def check_replaceable(self, rotation: Rotation, current: StoredKey) -> None:
        """Check that the key in use can be relabelled, or else may be destroyed."""
        if not TOKEN.can_rename(rotation.location):
            raise OptionError(f"{rotation.location}: select the key by object= alone, since a successor has another ID")
        obstacle = self._find_label_obstacle(rotation, current) or self._get_token(rotation).ownership_problem
        if obstacle:
            raise OptionError(f"{rotation.location}: {obstacle.cause}", obstacle.remedy)

    def find_successor_problem(self, rotation: Rotation, successor: StoredKey) -> OptionError | None:
        """Return why the successor or the key in use cannot leave its label, or None."""
        private = self._get_pair(rotation, successor.location, successor.facts.key_id).private
        problem = renaming.find_obstacle(private, self._get_token(rotation).capabilities)
        if problem:
            return OptionError(problem, _offer_removal(successor))
        if private.label in untested_keys.UntestedKeys(self._state_dir, self._get_token(rotation).facts):
            return OptionError(
                f"an interrupted run has left {private.label!r} untested; {APPLY.playbook} or private_key tests it"
            )
        if rotation.current is None:
            return None
        return self._find_label_obstacle(rotation, rotation.current)

    def find_loss(self, rotation: Rotation, current: StoredKey) -> Loss | None:
        """Find a successor that cannot authenticate in TLS 1.3, although the key in use can."""
        successor = rotation.successor
        if successor is None or rotation.item["usage"] != "authentication":
            return None
        token = self._get_token(rotation)
        new = self._get_pair(rotation, successor.location, successor.facts.key_id).private
        if not generation_checks.lacks_pss(token, new):
            return None
        if generation_checks.lacks_pss(token, self._get_pair(rotation, current.location, current.facts.key_id).private):
            return None
        text = "Set algorithm: ec-p256 in its item"
        remedy = offer(text, "set_option", key=rotation.item["key"], option="algorithm", value="ec-p256")
        return Loss("the token cannot make RSA-PSS signatures with the new key, which TLS 1.3 needs", remedy)

    def activate_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Give the successor the label in use, which the old key still has too unless labels are unique."""
        token = self._get_token(rotation)
        switch_notes.write(token, switch)
        if token.capabilities.relabelling == "by_id":
            self._relabel_old_key(rotation, switch)
        self._relabel_successor(rotation, switch)

    def complete_activation(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Remove what is left under the successor's label, and relabel or destroy the old key."""
        self._relabel_successor(rotation, switch)
        self._relabel_old_key(rotation, switch)
        with key_in_errors(rotation.location):
            switch_notes.remove(self._get_token(rotation), switch.old_key_id)

    def activate_certificate(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Put the new key's certificate in the place of the old key's."""
        item = rotation.item
        token = self._get_token(rotation)
        if token.leftovers:  # an interrupted switch can leave a second object with a key's ID, which Java refuses
            destruction.remove_leftovers(token)
            token.read_objects(in_full=True)
        predecessor_label = build_predecessor_name(TOKEN.get_name(rotation.location), switch.old_key_id)
        if not token.leftovers:  # a private key that had to stay may need it
            _remove_orphaned_public_key(token, switch.old_key_id, predecessor_label)

        found = certificate_files.read_key_certificates(item["certificate"], switch.key_id, None)
        if not found:
            return
        wanted = WantedCertificate(found[0].der, item["certificate_on_token"], switch.old_key_id)
        private = self._get_pair(rotation, rotation.location, switch.key_id).private
        with key_in_errors(rotation.location):
            if certificates.keep_current(token, private, wanted, self._state_dir):
                prefix = f"{private.label}."
                former_keys = [key for key in token.list_private_keys(None) if key.label.startswith(prefix)]
                token.reread_objects([key.object_id for key in (private, *former_keys)])

    def remove_predecessor(self, rotation: Rotation, key: StoredKey, permit: key_removal.Permit) -> None:
        """Destroy the key pair and its certificate."""
        token = self._get_token(rotation)
        pair = self._get_pair(rotation, key.location, key.facts.key_id)
        certificates.remove(token, pair.private)
        destruction.destroy_key(token, permit, pair)
        token.reread_objects(_list_object_ids(pair))

    def _get_token(self, rotation: Rotation) -> OpenToken:
        token = self._tokens.get_token(rotation.item["key"])
        if token is None:
            raise AssertionError("a key was found, so its token is open")
        return token

    def _get_pair(self, rotation: Rotation, location: str, key_id: str) -> Pair:
        """Return a key's objects as they are now; raise KeyNotFound if it no longer has the label of this location."""
        pair = _find_pair(self._get_token(rotation), key_id, TOKEN.get_name(location))
        if pair is None:
            raise KeyNotFound(f"{location}: the key {key_id[:16]}... no longer has this label; run again")
        return pair

    def _find_label_obstacle(self, rotation: Rotation, current: StoredKey) -> OptionError | None:
        """Return why the key in use can be neither relabelled nor destroyed at the switch, or None."""
        private = self._get_pair(rotation, current.location, current.facts.key_id).private
        capabilities = self._get_token(rotation).capabilities
        predecessor_label = build_predecessor_name(private.label, current.facts.key_id)
        new_label = _offer_new_label(current, private)
        if capabilities.relabelling == "by_id" and len(predecessor_label) > key_pairs.MAX_NAME_LENGTH:
            return OptionError("the old key's label would be too long for this token", new_label)
        if _is_bound_to_label(self._get_token(rotation), private):
            problem = f"the key {private.label!r} is sealed, so it cannot be relabelled, and the token cannot wrap keys"
            return OptionError(problem, new_label)
        obstacle = renaming.find_obstacle(private, capabilities)
        if obstacle is None:
            return None
        if not renaming.can_relabel(capabilities):
            return OptionError(f"{obstacle}, so no successor can take this key's label", new_label)
        if not _only_signs(private):
            return OptionError(obstacle, _offer_recovery(current))

        removal = self._inspect_replaced(rotation.item, private)
        if not removal.needs_archive:
            return None
        if rotation.item["old_keys"] == "keep":
            return OptionError(
                "the old key cannot be relabelled, so the switch would destroy it despite old_keys: keep. Remove that "
                "option, or declare a new key with another label"
            )
        return OptionError(
            "the old key cannot be relabelled, so the switch would destroy its only copy, and it may have encrypted "
            f"data ({removal.reason}). Set destroy_unarchived: true to lose it permanently"
        )

    def _inspect_replaced(self, item: KeyItem, old: TokenObject) -> key_removal.Removal:
        """Assess the destruction of an old key that cannot be relabelled, which ``destroy_unarchived`` may permit."""
        removal = predecessors.inspect_removal(_describe(item, old), item, self._state_dir)
        return replace(removal, is_waived=item["destroy_unarchived"] and item["old_keys"] != "keep")

    def _require_permit(self, rotation: Rotation, old: TokenObject, successor: ProvenSuccessor) -> key_removal.Permit:
        """Return the permit to destroy a key that cannot leave the label in use, or raise RotationRefused."""
        removal = self._inspect_replaced(rotation.item, old)
        evidence: list[RemovalEvidence] = [successor]
        if removal.is_waived:
            evidence.append(OperatorRequest(removal.key_id, rotation.item["key"]))
        permit = rotation.authorize_removal(removal, evidence)
        if permit is None and rotation.is_banned(removal.key_id):
            raise removal_reasons.explain_banned_switch(rotation.item["key"], removal.key_id)
        if permit is None:
            raise removal_reasons.explain_second_label(rotation.item["key"])
        return permit

    def _relabel_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        while self._partial_keys:
            key_pairs.destroy_object(self._partial_keys.pop())
        label = TOKEN.get_name(rotation.location)
        self._relabel_key(rotation, switch, switch.key_id, build_successor_name(label), label)

    def _relabel_old_key(self, rotation: Rotation, switch: PendingSwitch) -> None:
        label = TOKEN.get_name(rotation.location)
        self._relabel_key(rotation, switch, switch.old_key_id, label, build_predecessor_name(label, switch.old_key_id))

    def _relabel_key(
        self, rotation: Rotation, switch: PendingSwitch, key_id: str, old_label: str, new_label: str
    ) -> None:
        """Change the label of a key pair, unless that is done already.

        Duplicates and lone public keys that an interrupted run has left under either label are removed. SoftHSM stores
        a copy before it changes the copy's label, so the old label can have several objects with this ID.
        """
        token = self._get_token(rotation)
        with key_in_errors(rotation.location):
            _remove_orphaned_public_key(token, key_id, new_label)
            copy_count = sum(private.key_id == key_id for private in token.list_private_keys(old_label))
            for _copy in range(copy_count):
                pair = _find_pair(token, key_id, old_label)
                if pair is not None:
                    self._move_pair(rotation, switch, pair, new_label)
            _remove_orphaned_public_key(token, key_id, old_label)

    def _move_pair(self, rotation: Rotation, switch: PendingSwitch, pair: Pair, new_label: str) -> None:
        """Relabel one copy of a key pair, or destroy it if a working copy has the new label.

        A signing key that cannot be relabelled is destroyed too, if the new key works.
        """
        token = self._get_token(rotation)
        key_id = str(pair.private.key_id)
        copy = _find_pair(token, key_id, new_label)
        if copy is not None:
            destruction.destroy_duplicate(pair, copy.private)
        elif renaming.find_obstacle(pair.private, token.capabilities) is None:
            token.require_owner_access()  # another user may have begun this switch
            facts = token_facts.read_facts(pair.private)
            spec = renaming.RenameSpec(
                pair, str(facts.bound_usage), facts.algorithm, new_label, token_key_match.prove_match
            )
            renaming.apply_label(token.session, token.facts.label, token.capabilities, spec)
            if token.capabilities.can_copy:
                token.reread_objects(_list_object_ids(pair))
                copy = self._get_pair(rotation, uri.rename(rotation.location, new_label), key_id)
                destruction.destroy_duplicate(pair, copy.private)
        elif _only_signs(pair.private):
            token_key_match.prove_match(self._get_pair(rotation, rotation.location, switch.key_id).private)
            permit = self._require_permit(rotation, pair.private, ProvenSuccessor(switch.old_key_id, switch.key_id))
            destruction.destroy_key(token, permit, pair)
        token.reread_objects(_list_object_ids(pair))


def _list_object_ids(pair: Pair) -> list[str]:
    return [item.object_id for item in (pair.private, pair.public) if item is not None]


def _is_bound_to_label(token: OpenToken, private: TokenObject) -> bool:
    """Return whether a decryption key cannot be relabelled, not even after a recovery with ``extractable``."""
    needs_wrapping = token.capabilities.can_copy and not private.attributes.get("modifiable")
    return needs_wrapping and not _only_signs(private) and not memory_keys.can_wrap(token)


def _offer_new_label(current: StoredKey, private: TokenObject) -> Remedy:
    """Return the steps that replace a key without a rotation."""
    text = "add an item with a new label (object=) and its own paths for certificate and CSR"
    if not _only_signs(private):  # the old item may have archive: false only because its key cannot leave the token
        text += ", but without archive: false if the new key must be recoverable"
    declare = offer(text, "use_new_label", key=current.location)
    return (
        "To change to a new key, " + declare + f", and run {APPLY.name}. Then configure its services, or a CA's "
        "issuers, with that key. Once no data or certificate depends on the old key, set state: absent in its item, "
        f"and run {APPLY.name}. Until then, {APPLY.name} fails for the old key if that is banned"
    )


def _offer_removal(successor: StoredKey) -> Remedy:
    """Return the remedy for a successor that cannot leave its label. It is not in use, so another can replace it."""
    text = f"Give {successor.location} an item of its own with state: absent, and run {APPLY.name}"
    remove = offer(text, "remove_file", path=successor.location)
    return (
        remove + "; the removal is refused if this is its only usable copy. Then delete that item: the next rotation "
        "generates another successor"
    )


def _offer_recovery(key: StoredKey) -> Remedy:
    """Return the remedy for a key in use that cannot leave its label."""
    key_id = key.facts.key_id
    text = f"remove the key {key_id[:16]} with state: absent, and recover it with extractable: true"
    recover = offer(text, "recover_extractable", key=key.location, key_id=key_id)
    return (
        "If it is archived, "
        + recover
        + "; the removal is refused if this is its only usable copy. Otherwise generate a "
        "key with another label"
    )


def _describe(item: KeyItem, private: TokenObject) -> StoredKey:
    """Describe one of an item's private keys."""
    reason = None if _only_signs(private) else "its attributes do not rule out that it has encrypted data"
    return _TokenKey(uri.rename(item["key"], private.label), token_facts.read_facts(private), reason_to_keep=reason)


def _exclude_partial_keys(token: OpenToken) -> list[TokenObject]:
    """Drop partly written private keys from ``token.objects``, and return them.

    A key rotation that is killed while it relabels a key can leave such objects on SoftHSM. They must not be used.
    """
    prefixes = tuple(f"{key.uri.label}." for key in token.requested_keys)
    partial_keys = []
    for token_object in token.objects:
        if leftovers.is_partial_key(token_object) and f"{token_object.label}.".startswith(prefixes):
            partial_keys.append(token_object)

    token.objects = [token_object for token_object in token.objects if token_object not in partial_keys]
    return partial_keys


def _read_item(item: Mapping[str, Any]) -> RequestedKey:
    """Validate the options of a key to rotate on a token, and return the key's URI and PIN."""
    with key_in_errors(item["key"]):
        if item["passphrase"] is not None:
            raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")
        key_uri = uris.parse_key(item["key"])
        return RequestedKey(item["key"], key_uri, session.choose_pin(item.get("pin"), key_uri))


def _find_current_key(token: OpenToken, item: KeyItem, pending: PendingSwitch | None) -> TokenObject | None:
    """Return the token's private key with the item's label, or None. Raise KeyExists if several keys could be meant.

    An interrupted rotation (``pending``) can leave the old and the new key with this label; the new one is returned.
    """
    label = TOKEN.get_name(item["key"])
    keys = token.list_private_keys(label)
    if pending is not None and len(keys) > 1:  # a run was killed while the old and the new key had the label
        new_keys = [key for key in keys if key.key_id == pending.key_id]
        if new_keys:
            keys = new_keys
    if len(keys) > 1:
        remedy = Remedy("give the one that is not in use another label")
        if item.get("shared_hsm"):
            finish = offer(f"run {APPLY.playbook} for that host", "run", playbook="apply")
            remedy = (
                "if a rotation was interrupted on another host, "
                + finish
                + ", with state: present in its item. Otherwise "
                + remedy
            )
        raise KeyExists(
            f"{len(keys)} keys on the token have the label {label!r}",
            remedy + ". Destroy it only if it is archived or only signs: it may be the only copy",
        )
    return keys[0] if keys else None


def _find_arriving_key(token: OpenToken, label: str, switch: PendingSwitch) -> TokenObject | None:
    """Return the successor if a run was killed after the old key had left the label for it, or None."""
    old = _find_pair(token, switch.old_key_id, build_predecessor_name(label, switch.old_key_id))
    successor = _find_pair(token, switch.key_id, build_successor_name(label))
    return successor.private if old and successor else None


def _only_signs(key: TokenObject) -> bool:
    """Return whether the key's PKCS#11 attributes allow only signing, and cannot be modified."""
    is_unmodifiable = key.attributes.get("modifiable") is False
    can_sign = bool(key.attributes.get("sign"))
    can_decrypt = any(key.attributes.get(name, True) for name in _DECRYPTION_ATTRIBUTES)
    return is_unmodifiable and can_sign and not can_decrypt


def _remove_orphaned_public_key(token: OpenToken, key_id: str, label: str) -> None:
    """Destroy a token's public key with this ID and label if an interrupted run has left it without its private key.

    A partly written public key is destroyed too. A token that does not copy has one for its key under any label.
    """
    if _find_pair(token, key_id, label) is not None:
        return
    private_keys = [item for item in (*token.objects, *token.leftovers) if item.kind == "private_key"]
    if not token.capabilities.can_copy and any(private.key_id == key_id for private in private_keys):
        return
    for candidate in token.objects:
        is_same_key = candidate.key_id == key_id or (candidate.key_id is None and candidate.object_id == key_id[:40])
        if candidate.kind == "public_key" and candidate.label == label and is_same_key:
            key_pairs.destroy_object(candidate)
            token.objects = [other for other in token.objects if other is not candidate]


def _find_pair(token: OpenToken, key_id: str, label: str) -> Pair | None:
    """Return the key pair with this key ID and label, or None if the token has no such private key."""
    objects_by_kind = {}
    for token_object in token.objects:
        if token_object.label == label and token_object.key_id == key_id:
            objects_by_kind[token_object.kind] = token_object
    if "private_key" not in objects_by_kind:
        return None
    if "public_key" not in objects_by_kind and not token.capabilities.can_copy:
        # The two objects are relabelled one after the other.
        pair = token.get_pair(objects_by_kind["private_key"])
        if pair.public and pair.public.key_id == key_id:
            return pair
    return Pair(objects_by_kind["private_key"], objects_by_kind.get("public_key"))
