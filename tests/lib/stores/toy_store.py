# SPDX-License-Identifier: GPL-3.0-or-later

"""The smallest key store: one class, and one registration. The keys at ``toy:NAME`` are in one JSON file."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator, Sequence
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyExists
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.batches import StoreContext
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.capabilities import Capabilities
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation, StoreKind
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification.loaded_keys import LoadedKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification.store import ProvingStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.generation.store import (
    AppliedDecision,
    ExistingKey,
    GeneratingStore,
    KeySpec,
    PlannedAction,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_removal import Permit
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation.rotation_files import PendingSwitch
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation.store import (
    RotatingStore,
    Rotation,
    StoredKey,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.generate import generate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.csr import KeyAccess
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import registry

TOY = StoreKind("toy", Capabilities())
#: In the state directory. It maps each location to its key as PEM.
FILE_NAME = "toy.json"


@contextlib.contextmanager
def registered() -> Iterator[None]:
    """Register the store in this process."""
    registry.register(TOY, ToyStore)
    try:
        yield
    finally:
        registry.unregister(TOY)


def _require_permit(key: PrivateKey, permit: Permit) -> None:
    if key.facts.key_id != permit.key_id:
        raise KeyExists("another key has taken the place of the one to remove; run again")


class ToyStore(GeneratingStore, ProvingStore, RotatingStore):
    def __init__(self, context: StoreContext) -> None:
        self._path = Path(context.state_dir, FILE_NAME)

    def _read(self) -> dict[str, PrivateKey]:
        texts = json.loads(self._path.read_text()) if self._path.exists() else {}
        return {location: key_file.load(text.encode()) for location, text in texts.items()}

    def _write(self, keys: dict[str, PrivateKey]) -> None:
        texts = {location: key_file.serialize(key).decode() for location, key in keys.items()}
        safe_files.create_private_directory(str(self._path.parent))
        safe_files.replace(safe_files.NewFile(str(self._path), json.dumps(texts).encode()))

    def find_existing_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        existing = {location: ExistingKey(key.facts, key.facts.bound_usage) for location, key in self._read().items()}
        return [existing.get(spec.key) for spec in specs]

    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> list[AppliedDecision]:
        keys = self._read()
        for decision in decisions:
            spec = decision.spec
            if decision.action in ("remove", "replace"):
                _require_permit(keys.pop(spec.key), decision.required_permit)
            if decision.action in ("create", "replace"):
                (keys[spec.key],) = generate([(spec.new_algorithm, spec.usage)])
            if decision.action in ("create", "replace", "remove"):
                self._write(keys)
        return list(zip(decisions, self.find_existing_keys([decision.spec for decision in decisions])))

    def build_signing_proof(self, spec: KeySpec, existing: ExistingKey) -> bytes | None:
        return signing_proof.prove(key_file.validate_and_load(self._read()[spec.key]), existing.facts.key_id)

    def find_proving_key(self, access: KeyAccess) -> LoadedKey | None:
        key = self._read().get(access["key"])
        return LoadedKey(key.facts, key) if key else None

    def inspect_rotation(
        self, item: KeyItem, pending: PendingSwitch | None
    ) -> tuple[StoredKey | None, StoredKey | None]:
        stored = {location: StoredKey(location, key.facts) for location, key in self._read().items()}
        return stored.get(item["key"]), stored.get(KeyLocation.of_item(item).locate_successor())

    def list_predecessors(self, rotation: Rotation) -> list[StoredKey]:
        stored = [StoredKey(location, key.facts) for location, key in self._read().items()]
        return [key for key in stored if key.location == rotation.locate_predecessor(key.facts.key_id)]

    def validate_rotated_key(self, rotation: Rotation, key: StoredKey) -> None:
        key_file.validate_and_load(self._read()[key.location])

    def activate_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        keys = self._read()
        keys[rotation.locate_predecessor(switch.old_key_id)] = keys[rotation.location]
        keys[rotation.location] = keys.pop(rotation.successor_location)
        self._write(keys)

    def remove_predecessor(self, rotation: Rotation, key: StoredKey, permit: Permit) -> None:
        keys = self._read()
        _require_permit(keys.pop(key.location), permit)
        self._write(keys)
