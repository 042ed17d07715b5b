# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take one test key through an operation, with the stores and the rules that the modules use.

Nothing here asks what a token can do. Each step has its own login, as each call to a host has, and raises the error
that a real key would get.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from ..._base import messages, option_specs
from ..._base.algorithms import NONSIGNING
from ..._base.errors import RotationRefused, TokenMisbehaved
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import TOKEN
from ..._lifecycle.archiving.store import SealingJob
from ..._lifecycle.generation import key_plan
from ..._lifecycle.recovery.store import KeyToInstall
from ..._lifecycle.rotation import key_inspection, key_switch
from ..._lifecycle.rotation.store import Rotation
from ..._pki.keys import possession
from ..._pki.tokens.library import token_errors
from ..._pki.usage import csr_profiles, unsigned_csr
from ..._protocol.common import ArgumentSpec, Presealing
from ..._protocol.hsm_info import NeededOptions
from ..tokens import sealing, signing
from ..tokens.generation import TokenStorage
from ..tokens.installation import TokenTargets
from ..tokens.request_key import TargetToken
from ..tokens.rotation import TokenRotation
from .escrow import NAME, Archive, Escrow
from .workspace import Workspace

_SUBJECT = f"CN={NAME}"
_KEY_LOST = "the token does not show the key in a new session"


@dataclass(frozen=True)
class Trial:
    """One attempt with a new key. Each operation returns a limit of what has worked, or None."""

    workspace: Workspace
    escrow: Escrow
    usage: str
    algorithm: str
    options: NeededOptions

    def generate(self) -> str | None:
        """Generate a key, and use it."""
        self._check_usable(self._generate_key())
        return None

    def create_csr(self) -> str | None:
        """Generate a key, and create and verify its CSR."""
        self._generate_key()
        with self._open_key() as key:
            pem = self._build_verified_csr(key)
        return "the CSR is unsigned" if unsigned_csr.is_unsigned(csr_profiles.load(pem)) else None

    def rotate(self) -> str | None:
        """Generate a key, replace it with a successor, and use that."""
        self._generate_key()
        state_dir = self.workspace.state_dir
        with self._open_rotation() as (store, rotation), messages.hold():  # they are about the trial's own key
            obstacle = key_inspection.build_rows([(store, rotation)], state_dir)[0]["obstacle"]
        if obstacle:
            raise RotationRefused(obstacle)

        key_id = self._generate_key(key=rotation.successor_location, sealed=self.usage in NONSIGNING)
        with self._open_rotation() as (store, rotation):
            if rotation.problem:
                raise RotationRefused(rotation.problem)
            key_switch.check_may_switch(store, rotation, state_dir, confirmed={})
            key_switch.switch(store, rotation, state_dir)
        with self._open_rotation() as (store, rotation):
            key_switch.check_may_finish(store, rotation)
            key_switch.finish([(store, rotation)], state_dir, {"recorded": []})
        self._check_usable(key_id)
        return None

    def archive(self) -> str | None:
        """Generate a key, and seal it."""
        self._generate_archived_key()
        return None

    def recover(self) -> str | None:
        """Generate and seal a key, destroy it, recover it into the token, and use it."""
        archive = self._generate_archived_key()
        self.workspace.clear_token()

        key_id = archive.record.key_id
        nonce = self.workspace.nonce
        item = self._build_item({}, key_id=key_id, extractable=False)
        with self._call(item) as context:
            token_key, oaep_hash = TargetToken(context).generate_ephemeral_key(nonce, self.escrow.expires)
        pending = self.escrow.request(archive, nonce, token_key, oaep_hash)
        relay = self.escrow.approve(archive, pending)
        with self._call(item) as context:
            store = TokenTargets(context)
            recovered = store.prepare_installation(key_id, pending, relay)
            store.install([KeyToInstall(item, recovered, certificates=(), is_in_use=True)])
            store.finish_installation(pending.request)
        self._check_usable(key_id)
        return None

    def _generate_key(self, **options: object) -> str:
        """Generate a key with these options of private_key, and return its ID."""
        request = {"subject": _SUBJECT} if self.usage in NONSIGNING else None
        item = self._build_item(option_specs.NEW_KEYS["keys"]["options"], request=request, **options)
        with self._call(item) as context:
            store = TokenStorage(context)
            (spec,) = key_plan.read_key_specs([item], {TOKEN: store})
            presealing = Presealing(recovery_groups=self.escrow.group_options, owners={spec.key: NAME})
            spec = replace(spec, presealing=presealing)
            (existing,) = store.find_existing_keys([spec])
            decision = key_plan.decide(spec, existing, store, is_expected=False)
            store.check_decision(decision)
            _decision, key = store.apply_decisions([decision])[0]
        if key is None:
            raise AssertionError("a key that is present is generated or kept")
        return key.facts.key_id

    def _generate_archived_key(self) -> Archive:
        key_id = self._generate_key(archive="required")
        item = self._build_item(option_specs.ARCHIVED_KEYS["keys"]["options"])
        with self._call(item) as context:
            store = sealing.TokenKeys(context, missing_ok=False)
            facts = store.examine_key(item, missing_ok=True)
            if facts is None:
                raise TokenMisbehaved(_KEY_LOST)
            if store.find_presealed(item) is None:
                store.require_sealable(item)
            challenge, expected = possession.generate_challenge(facts.public_key, key_id)
            sealed = store.seal(SealingJob(item, key_id, self.usage, NAME, self.escrow.groups, challenge))
        possession.check_answer(expected, sealed["possession"])
        return self.escrow.build_archive(item["key"], facts, sealed)

    def _check_usable(self, key_id: str) -> None:
        """Raise an error unless the key with this ID has the label in use, and signs, decrypts or derives correctly."""
        with self._open_key() as key:
            if key.facts.key_id != key_id:
                raise TokenMisbehaved("another key has the label in a new session")
            if self.usage in NONSIGNING:
                challenge, expected = possession.generate_challenge(key.facts.public_key, key_id)
                possession.check_answer(expected, key.answer_challenge(key_id, challenge))
            else:
                self._build_verified_csr(key)

    def _build_verified_csr(self, key: signing.TokenKey) -> bytes:
        item = self._build_item(option_specs.SIGNING_CSR_CONTENT, subject=_SUBJECT)
        pem = key.build_csr(key.build_csr_content(item, self.usage))
        if not csr_profiles.is_valid(csr_profiles.load(pem)):
            raise TokenMisbehaved("the token's signature does not verify")
        return pem

    @contextlib.contextmanager
    def _open_key(self) -> Iterator[signing.TokenKey]:
        item = self._build_item({})
        with self._call(item) as context:
            key = signing.TokenKeys(context).find_proving_key(item)
            if key is None:
                raise TokenMisbehaved(_KEY_LOST)
            yield key

    @contextlib.contextmanager
    def _open_rotation(self) -> Iterator[tuple[TokenRotation, Rotation]]:
        item = self._build_item(option_specs.ROTATED_KEYS["keys"]["options"], archive=False)
        with self._call(item) as context:
            store = TokenRotation(context)
            yield store, key_inspection.inspect(store, item, context.state_dir)

    @contextlib.contextmanager
    def _call(self, item: dict[str, object]) -> Iterator[StoreContext]:
        """Yield the context of one call to the host, and log out afterwards."""
        self.workspace.reset_library()
        with token_errors("using the token"), contextlib.ExitStack() as stack:
            yield StoreContext([item], self.workspace.state_dir, read_only=False, stack=stack)

    def _build_item(self, spec: ArgumentSpec, **options: object) -> Any:
        """Return the test key's item for the module with these suboptions, with that module's defaults."""
        defaults = {name: option.get("default") for name, option in spec.items()}
        key = {"key": self.workspace.key, "pin": self.workspace.pin, "usage": self.usage, "algorithm": self.algorithm}
        return {**defaults, **key, **self.options, **options}
