# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate keys on tokens, with the same steps, rows and state files as for key files (_tasks/key_rotation.py).

Labels serve as names: ``mail`` is the key in use, ``mail.next`` its successor, and ``mail.<16 hex digits>`` a
predecessor. The certificates and CSRs are files with the same suffixes.

- Key IDs determine what is done, so a killed run can be repeated. The successor is relabelled first, so two keys
  briefly share the label, which private_key refuses. The label is never unused, or another key would be generated.
- An old signing key on a token that copies objects cannot be relabelled. It is destroyed once its successor has the
  label, and only if it can have done nothing but sign. Any other old key is kept, or else nothing is switched.
- A token does not report when a key was generated. The time of the key's activation is used, or else 1970, so that a
  rotation by date includes the key once. The vault has more accurate times.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists, NotArchivedRefused, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import choose_lock_directory
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import (
    OpenToken,
    OpenTokens,
    RequestedKey,
    key_in_errors,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, token_facts, token_key_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import (
    predecessors,
    replaced_keys,
    rotation_certificates,
    rotation_files,
    switch_files,
    switch_obstacles,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import (
    build_predecessor_name,
    build_successor_name,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import (
    key_pairs,
    leftovers,
    renaming,
    session,
    uri,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.key_pairs import Pair
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject

_UNKNOWN_TIME = "1970-01-01T00:00:00Z"
_DECRYPTION_ATTRIBUTES = ("decrypt", "unwrap", "derive")


@dataclass(frozen=True)
class _ObservedKey:
    """One item of ``keys``, and the private keys that the token has for it.

    Attributes:
        token: None if the token is missing in check mode.
        current: The key in use.
        successor: Its successor.
        old_keys: The keys that are labelled like predecessors.
        pending_switch: The recorded switch that has not been announced yet.
        problem: Why the successor cannot be activated yet.
    """

    item: protocol.KeyItem = field(repr=False)
    label: str
    token: OpenToken | None
    current: TokenObject | None = None
    successor: TokenObject | None = None
    old_keys: tuple[TokenObject, ...] = ()
    pending_switch: rotation_files.PendingSwitch | None = None
    problem: str | None = None

    @property
    def location(self) -> str:
        """The key's PKCS#11 URI."""
        return str(self.item["key"])

    @property
    def switched(self) -> bool:
        """Whether the rotation's new key already has the label of the key in use, but the rotation is not finished."""
        return (
            self.pending_switch is not None
            and self.current is not None
            and self.pending_switch.key_id == self.current.key_id
        )

    @property
    def state(self) -> str:
        """The rotation's state: ``missing`` (no key), ``current`` (no new key), or the state of the new key.

        That is ``waiting`` if it cannot be activated yet, ``ready`` if it can, and ``switched`` once it is active.
        """
        if self.switched:
            return "switched"
        if self.successor is not None:
            return "waiting" if self.problem else "ready"
        return "current" if self.current else "missing"


def run(
    items: Sequence[protocol.KeyItem], task: HostTask[protocol.RotationOptions], state_dir: str, warnings: list[str]
) -> Sequence[protocol.InspectionRow | protocol.Row]:
    """Run one step of a key rotation for keys on PKCS#11 tokens, and return each key's state.

    ``items`` has each key's options. Depending on ``task.step``, this inspects the keys, activates their new keys, or
    finishes the rotations after the services that use the keys have been notified. It adds to ``warnings``.
    """
    requested = [_read_item(item) for item in items]
    with OpenTokens(requested, choose_lock_directory(state_dir, task.check_mode), missing_ok=task.check_mode) as tokens:
        for token in tokens.all:
            token.read_objects(in_full=True)
            _exclude_partial_keys(token, removes=task.step == protocol.SWITCH.name)
        keys = []
        for item in items:
            with key_in_errors(item["key"]):
                keys.append(_inspect_key(item, tokens.get_token(item["key"]), state_dir))

        if task.step == protocol.INSPECT.name:
            return [_build_inspection_row(key, state_dir, warnings) for key in keys]
        if task.step == protocol.SWITCH.name:
            for key in keys:
                _check_may_switch(key, state_dir, task.read_relay(protocol.SWITCH)["confirmed"])
            return [_switch(key, state_dir, warnings) for key in keys]
        request = task.read_relay(protocol.ANNOUNCED)
        return [_finish_rotation(key, state_dir, request, warnings) for key in keys]


def _exclude_partial_keys(token: OpenToken, removes: bool) -> None:
    """Drop partly written private keys from ``token.objects``, and destroy them if ``removes`` is true.

    A key rotation that is killed while it relabels a key can leave such objects on SoftHSM. They must not be used.
    """
    prefixes = tuple(f"{key.uri.label}." for key in token.requested_keys)
    partial_keys = []
    for token_object in token.objects:
        if leftovers.is_partial_key(token_object) and f"{token_object.label}.".startswith(prefixes):
            partial_keys.append(token_object)

    token.objects = [token_object for token_object in token.objects if token_object not in partial_keys]
    if removes:
        for partial_key in partial_keys:
            key_pairs.destroy_object(partial_key)


def _read_item(item: protocol.KeyItem) -> RequestedKey:
    """Validate the options of a key to rotate on a token, and return the key's URI and PIN."""
    with key_in_errors(item["key"]):
        if item["passphrase"] is not None:
            raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")
        key_uri = reference.parse(item["key"]).uri
        if key_uri.label is None or key_uri.object_id is not None:
            raise OptionError("key: identify a key to rotate by object= alone, because its successor has another ID")
        return RequestedKey(item["key"], key_uri, session.choose_pin(item.get("pin"), key_uri))


def _inspect_key(item: protocol.KeyItem, token: OpenToken | None, state_dir: str) -> _ObservedKey:
    """Find the key in use, its pending replacement and its old keys on the token, for one key to rotate."""
    label = str(reference.parse(item["key"]).uri.label)
    if token is None:
        return _ObservedKey(item, label, None)

    pending = rotation_files.read_pending_switch(state_dir, item["key"])
    current = _find_current_key(token, label, pending)
    successors = token.list_private_keys(build_successor_name(label))
    successor = successors[0] if successors else None
    if successor is not None and current is not None and successor.key_id == current.key_id:
        successor = None  # an interrupted switch has left this copy

    old_keys = []
    for key in token.objects:
        if key.kind == "private_key" and key.key_id and key.label == build_predecessor_name(label, key.key_id):
            old_keys.append(key)

    problem = _find_problem(item, token, current, successor, state_dir)
    return _ObservedKey(item, label, token, current, successor, tuple(old_keys), pending, problem)


def _find_current_key(token: OpenToken, label: str, pending: rotation_files.PendingSwitch | None) -> TokenObject | None:
    """Return the token's private key with this label, or None. Raise KeyExists if it is unclear which key is meant.

    An interrupted rotation (``pending``) can leave the old and the new key with this label; the new one is returned.
    """
    keys = token.list_private_keys(label)
    if pending is not None and len(keys) > 1:  # a run was killed while the old and the new key had the label
        new_keys = [key for key in keys if key.key_id == pending.key_id]
        if new_keys:
            keys = new_keys
    if len(keys) > 1:
        raise KeyExists(
            f"{len(keys)} keys on the token have the label {label!r}; give the one that is not in use another label. "
            "Destroy it only if it is archived or only signs: it may be the only copy"
        )
    return keys[0] if keys else None


def _find_problem(
    item: protocol.KeyItem, token: OpenToken, current: TokenObject | None, successor: TokenObject | None, state_dir: str
) -> str | None:
    """Return why a rotation's new key (``successor``) cannot replace the current key on the token yet, or None."""
    if successor is None:
        return None
    problem = rotation_certificates.find_problem(item)
    if not problem:
        problem = renaming.find_obstacle(successor, token.can_copy_objects)
    if problem or current is None:
        return problem
    return _find_label_obstacle(item, token, current, state_dir)


def _find_obstacle(key: _ObservedKey, state_dir: str) -> str | None:
    """Return why a switch of the key in use would be refused, as far as that does not depend on its successor."""
    if key.token is None or key.current is None or key.switched:
        return None
    label_obstacle = _find_label_obstacle(key.item, key.token, key.current, state_dir)
    if label_obstacle:
        return f"{key.location}: {label_obstacle}"
    return switch_obstacles.find(key.item, str(key.current.key_id))


def _find_label_obstacle(item: protocol.KeyItem, token: OpenToken, current: TokenObject, state_dir: str) -> str | None:
    """Return why the key in use can be neither relabelled nor destroyed at the switch, or None."""

    obstacle = renaming.find_obstacle(current, token.can_copy_objects)
    if obstacle is None or not _only_signs(current):
        return obstacle

    removal = _inspect_replaced(item, current, state_dir)
    if not removal.needs_archive:
        return None
    if item["old_keys"] == "keep":
        return (
            "the old key cannot be relabelled, so the switch would destroy it despite old_keys: keep. Remove that "
            "option, or declare a new key with another label"
        )
    return (
        f"the old key cannot be relabelled, so the switch would destroy its only copy, and it may have encrypted data "
        f"({removal.reason}). Set destroy_unarchived: true to lose it permanently"
    )


def _inspect_replaced(item: protocol.KeyItem, old: TokenObject, state_dir: str) -> key_removal.Removal:
    """Check whether a token key that a rotation replaces must be archived before it is destroyed.

    It must if data may be encrypted to it, unless its options (``item``) set ``destroy_unarchived``. The result has the
    answer and the reason.
    """
    removal = predecessors.inspect_removal(token_facts.read_facts(old), item["key"], item, state_dir)
    return replace(removal, is_waived=item["destroy_unarchived"] and item["old_keys"] != "keep")


def _is_signing_key(item: protocol.KeyItem, old: TokenObject, state_dir: str) -> bool:
    """Return whether an old key's PKCS#11 attributes and other signs of its use rule out that it has encrypted data."""
    removal = predecessors.inspect_removal(token_facts.read_facts(old), item["key"], item, state_dir)
    return _only_signs(old) and removal.reason is None


def _destroy(removal: key_removal.Removal, pair: Pair) -> None:
    """Destroy a key pair on a token, or raise NotArchivedRefused if data may be encrypted to it.

    ``removal`` is the result of that check, and says whether the user has accepted the loss.
    """
    permit = key_removal.authorize(removal, confirmed={})
    key_removal.destroy_on_token(permit, token_facts.read_facts(pair.private), pair)


def _only_signs(key: TokenObject) -> bool:
    """Return whether the key's PKCS#11 attributes allow only signing, and cannot be modified."""
    is_unmodifiable = key.attributes.get("modifiable") is False
    can_sign = bool(key.attributes.get("sign"))
    can_decrypt = any(key.attributes.get(name, True) for name in _DECRYPTION_ATTRIBUTES)
    return is_unmodifiable and can_sign and not can_decrypt


def _may_encrypt(key: TokenObject) -> bool:
    """Return whether the key counts as an encryption key, because its attributes do not let it sign."""
    return not token_facts.may_sign(key.attributes)


def _build_inspection_row(key: _ObservedKey, state_dir: str, warnings: list[str]) -> protocol.InspectionRow:
    """Describe the state of a key's rotation for the controller: the key in use, the new key and the old keys."""
    current = token_facts.read_facts(key.current) if key.current else None
    successor = None
    next_key_id = None
    next_receipt = None
    if key.successor:
        successor = token_facts.read_facts(key.successor)
        next_key_id = successor.key_id
        next_receipt = _receipts.read_receipt(state_dir, next_key_id)
    replacement_times = replaced_keys.read(state_dir, key.location)

    key_id = None
    algorithm = None
    modified = None
    usage = key.item["usage"]
    if current:
        key_id = current.key_id
        algorithm = current.algorithm
        modified = max(replacement_times.values(), default=_UNKNOWN_TIME)
        if current.bound_usage in NONSIGNING:
            usage = current.bound_usage

    return {
        "key": key.location,
        "next": uri.rename(key.location, build_successor_name(key.label)),
        "state": key.state,
        "problem": key.problem,
        "archived": predecessors.read_sealed_key_digest(current, state_dir),
        "key_id": key_id,
        "algorithm": algorithm,
        "usage": usage,
        "modified": modified,
        **rotation_certificates.describe_current(key.item, key_id, state_dir),
        "foreign": False,
        "has_public_files": rotation_certificates.has_public_files(key.item),
        "begun": key.pending_switch is not None,
        "old_key_id": key.pending_switch.old_key_id if key.pending_switch and key.switched else None,
        "next_key_id": next_key_id,
        "next_algorithm": successor.algorithm if successor else None,
        "next_modified": None,
        "next_issuer_id": rotation_certificates.read_successor_issuer_id(key.item, next_key_id, state_dir),
        "next_archived": next_receipt.sealed_key if next_receipt else None,
        "needs_archive": bool(key.successor and key.item["archive"] and _may_encrypt(key.successor)),
        "obstacle": _find_obstacle(key, state_dir),
        "old": [_build_predecessor_row(key, old, replacement_times, state_dir, warnings) for old in key.old_keys],
    }


def _build_predecessor_row(
    key: _ObservedKey, old: TokenObject, replacement_times: dict[str, str], state_dir: str, warnings: list[str]
) -> protocol.PredecessorRow:
    """Return the URI, ID, replacement time and archive state of a token key (``old``) that a rotation has replaced.

    ``replacement_times`` is by key ID. If it lacks this key, a warning is added to ``warnings``.
    """
    facts = token_facts.read_facts(old)
    old_uri = uri.rename(key.location, old.label)
    if facts.key_id not in replacement_times:
        warnings.append(
            f"{old_uri}: this host has no record that a rotation replaced it, so it is kept. "
            f"{predecessors.HOW_TO_REMOVE}"
        )
    return {
        "key": old_uri,
        "key_id": facts.key_id,
        "replaced": replacement_times.get(facts.key_id),
        "signs": _is_signing_key(key.item, old, state_dir),
        "archived": predecessors.read_sealed_key_digest(facts, state_dir),
        "modified": _UNKNOWN_TIME,
    }


def _check_may_switch(key: _ObservedKey, state_dir: str, confirmed: Mapping[str, str]) -> None:
    """Raise an error if a rotation's new token key has no key to replace, mismatches its public key, or is unarchived.

    Only a key that is about to be activated is checked. Archiving is required only for an encryption key with the
    option ``archive``.

    Args:
        confirmed: By key ID, the digests of the encrypted copies that the controller has found in the key archive.
    """
    if key.switched or key.successor is None or key.problem:
        return
    if key.current is None:
        raise KeyExists(
            f"{key.location}: a successor exists, but there is no key to replace; generate one with private_key"
        )
    switch_obstacles.check(key.item, str(key.current.key_id))
    token_key_match.prove_match(key.successor)

    if _may_encrypt(key.successor) and key.item["archive"]:
        key_id = str(key.successor.key_id)
        receipt = _receipts.read_receipt(state_dir, key_id)
        if receipt is None or confirmed.get(key_id) != receipt.sealed_key:
            raise NotArchivedRefused(
                f"{key.location}: the new key {key_id[:16]}... is not activated until its archive is confirmed; "
                "archive it with key_archive, or set archive: false"
            )


def _switch(key: _ObservedKey, state_dir: str, warnings: list[str]) -> protocol.Row:
    """Activate a rotation's new key, if it is ready, with its certificate and CSR, or resume an interrupted attempt."""
    pending = key.pending_switch
    if not key.switched:
        if key.token is None or key.current is None or key.successor is None or key.problem:
            return _build_result_row(key, key.state, False)
        pending = rotation_files.PendingSwitch(key.location, str(key.successor.key_id), str(key.current.key_id))
        warnings += rotation_certificates.convert_successor(key.item, pending.key_id)
        rotation_certificates.copy_attributes_to_successor(key.item)
        predecessor_ids = {str(old.key_id) for old in key.old_keys}
        replaced_keys.add(state_dir, key.location, pending.old_key_id, predecessor_ids)
        rotation_files.write_pending_switch(state_dir, pending)
        switch_files.preserve_public_files(key.item, pending.old_key_id)
    if pending is None or key.token is None:
        raise AssertionError("a key that is switched has begun, on a token")

    next_label = build_successor_name(key.label)
    old_label = build_predecessor_name(key.label, pending.old_key_id)
    with key_in_errors(key.location):
        _relabel_key(key, key.token, pending.key_id, next_label, key.label, state_dir)
        _relabel_key(key, key.token, pending.old_key_id, key.label, old_label, state_dir)

    # If the activated key already has a successor of its own, the files with the suffix .next are that key's.
    has_further_successor = key.switched and key.successor is not None
    if not has_further_successor:
        switch_files.activate_public_files(key.item, pending.old_key_id)
    return _build_result_row(key, "switched", True, pending)


def _relabel_key(
    key: _ObservedKey, token: OpenToken, key_id: str, old_label: str, new_label: str, state_dir: str
) -> None:
    """Change the label of a key pair on a token during a rotation, unless that is done already.

    Duplicates and lone public keys that an interrupted run has left under either label are removed. SoftHSM stores a
    copy before it changes the copy's label, so the old label can have several private or public keys with this ID.
    """
    _remove_orphaned_public_key(token, key_id, new_label)
    copy_count = sum(private.key_id == key_id for private in token.list_private_keys(old_label))
    for _copy in range(copy_count):
        _move_pair(key, token, key_id, old_label, new_label, state_dir)
    _remove_orphaned_public_key(token, key_id, old_label)


def _move_pair(
    key: _ObservedKey, token: OpenToken, key_id: str, old_label: str, new_label: str, state_dir: str
) -> None:
    """Relabel one copy of a key pair, or destroy it if another copy has the new label.

    A signing key that cannot be relabelled is destroyed too.
    """
    pair = _find_pair(token, key_id, old_label)
    if pair is None:
        return

    if _find_pair(token, key_id, new_label) is not None:
        key_pairs.destroy(pair)  # the same key stays under its new label
    elif renaming.find_obstacle(pair.private, token.can_copy_objects) is None:
        facts = token_facts.read_facts(pair.private)
        desired = renaming.RenameSpec(
            pair, str(facts.bound_usage), facts.algorithm, new_label, token_key_match.prove_match
        )
        renaming.rename(token.session, token.facts.label, token.can_copy_objects, desired)
    elif _only_signs(pair.private):
        removal = _inspect_replaced(key.item, pair.private, state_dir)
        _destroy(removal, pair)
    token.read_objects(in_full=True)


def _remove_orphaned_public_key(token: OpenToken, key_id: str, label: str) -> None:
    """Destroy a token's public key with this ID and label if an interrupted run has left it without its private key.

    A partly written public key is destroyed too.
    """
    if _find_pair(token, key_id, label) is not None:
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
    return Pair(objects_by_kind["private_key"], objects_by_kind.get("public_key"))


def _build_result_row(
    key: _ObservedKey, state: str, changed: bool, pending: rotation_files.PendingSwitch | None = None
) -> protocol.Row:
    """Build a key's entry in the module's ``results`` after activating its new key or finishing its rotation.

    ``pending`` has the IDs of the old and the new key if an activation has started.
    """
    key_id = None
    old_key_id = None
    old_uri = None
    if pending:
        key_id = pending.key_id
        old_key_id = pending.old_key_id
        old_label = build_predecessor_name(key.label, old_key_id)
        if key.token is not None and _find_pair(key.token, old_key_id, old_label) is not None:
            old_uri = uri.rename(key.location, old_label)
    elif key.current:
        key_id = key.current.key_id

    return {
        "key": key.location,
        "state": state,
        "changed": changed,
        "problem": key.problem,
        "certificate": key.item["certificate"],
        "key_id": key_id,
        "old_key_id": old_key_id,
        "old": old_uri,
    }


def _finish_rotation(
    key: _ObservedKey, state_dir: str, request: protocol.AnnouncedRequest, warnings: list[str]
) -> protocol.Row:
    """Finish a token key's rotation once services use the new key, and return its entry in the module's ``results``.

    The old key is destroyed if it has only signed. It is kept if data may be encrypted to it, as is assumed for the
    archived keys in ``request``, or if other hosts may use it. If it can sign, a warning is then added to ``warnings``.
    """
    if key.pending_switch is None or key.token is None or not key.switched:
        return _build_result_row(key, key.state, False)

    old_id = key.pending_switch.old_key_id
    old_label = build_predecessor_name(key.label, old_id)
    _remove_orphaned_public_key(key.token, old_id, old_label)
    pair = _find_pair(key.token, old_id, old_label)
    if pair is not None and not _may_encrypt(pair.private) and key.item["old_keys"] != "keep":
        if old_id in request.get("shared", ()):
            warnings.append(f"{key.location}: the old key {old_id[:16]}... is kept, because other hosts may use it")
        elif old_id not in request["recorded"] and _is_signing_key(key.item, pair.private, state_dir):
            removal = _inspect_replaced(key.item, pair.private, state_dir)
            _destroy(removal, pair)
            key.token.read_objects(in_full=True)
        else:
            warnings.append(f"{key.location}: the old key {old_id[:16]}... is kept, because it may have encrypted data")

    rotation_files.remove_pending_switch(state_dir, key.location)
    return _build_result_row(key, "current", True, key.pending_switch)
