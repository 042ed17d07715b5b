# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, keep and remove age identities for private_key.

An item for a file stands for its first identity. ``expand_specs`` adds a spec for every other identity that needs a
decision, so that key_plan.py and key_removal.py treat each like any other key.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from dataclasses import replace

from ..._base import receipt_files
from ..._base.errors import KeyExists, NotArchivedRefused, OptionError
from ..._base.formats import age_locations
from ..._base.fs import safe_directories, safe_files
from ..._base.locations.batches import StoreContext
from ..._base.playbook_names import APPLY
from ..._base.remedies import offer
from ..._lifecycle.generation.store import AppliedDecision, ExistingKey, KeySpec, PlannedAction
from ..._lifecycle.key_access import age_files, key_removal
from ..._lifecycle.key_access.key_files import choose_next_protection, path_in_errors
from ..._pki.keys.containers import age
from ..._protocol.private_key import KeyItem
from ..files.generation import FileStorage


class AgeStorage(FileStorage):
    """The ``GeneratingStore`` for age identities."""

    def __init__(self, context: StoreContext) -> None:
        """Prepare to manage identity files."""
        super().__init__(context)
        self._files: dict[str, age_files.IdentityFile] = {}
        # By the path of a file that begins with an unsupported identity, the location that its item stands for.
        self._first_remaining: dict[str, str] = {}

    def _get_file(self, spec: KeySpec) -> age_files.IdentityFile:
        """Return an identity's file as it was first read, so that all decisions are about one version of it."""
        path = age_locations.get_file(spec.path)
        if path not in self._files:
            self._files[path] = age_files.read(path)
        return self._files[path]

    def complete_spec(self, spec: KeySpec, item: KeyItem) -> KeySpec:
        """Return the spec with the file's path, and the only algorithm that identities have."""
        return replace(super().complete_spec(spec, item), algorithm="x25519")

    def expand_specs(self, specs: Sequence[KeySpec], expected: Collection[str]) -> list[list[KeySpec]]:
        """Return each spec, followed by one for each further identity that is missing or to be removed."""
        receipted = receipt_files.read_expected_keys(self._state_dir, [spec.key for spec in specs])
        all_expected = {*expected, *receipted}
        listed = {spec.path for spec in specs}
        return [self._expand_item(spec, all_expected, listed) for spec in specs]

    def _expand_item(self, spec: KeySpec, expected: Collection[str], listed: Collection[str]) -> list[KeySpec]:
        file = self._get_file(spec)
        if age_locations.is_identity(spec.path):
            if spec.state != "absent" or spec.path.endswith(age_locations.FIRST):
                remedy = offer(f"declare {file.path} with format: age", "correct")
                raise OptionError(f"{spec.key}: a single identity can only be removed, by its key ID", remedy)
            return [spec]

        missing = [key for key in file.list_missing(expected) if key not in listed]
        if spec.state == "absent":
            self._check_whole_removal(file)
            present = [key for key in file.keys if key not in listed]
            return [replace(spec, key=key, path=key) for key in present + missing] or [spec]

        first = next(iter(file.keys), None)
        if file.unsupported_in_use:
            remaining = [key for key in file.keys if key not in listed]
            if remaining:
                self._first_remaining[spec.path] = remaining[0]
            elif file.keys:
                remedy = offer("remove the item of the file itself", "remove_item", key=spec.key)
                raise OptionError(f"{spec.key}: no identity that can be archived would remain", remedy)
        elif first and first in listed:
            remedy = offer(
                f"replace it with {APPLY.playbook} first", "replace_key", key_id=file.keys[first].facts.key_id
            )
            raise OptionError(f"{first}: it is the identity in use", remedy)
        file.report_unusable_lines()
        given_up = missing if spec.lost == "replace" else spec.banned
        further = [
            replace(spec, key=key, path=key, state="absent" if key in given_up else "present") for key in missing
        ]
        return [replace(spec, has_lost_key=not spec.banned.issuperset(missing)), *further]

    @staticmethod
    def _check_whole_removal(file: age_files.IdentityFile) -> None:
        """Raise NotArchivedRefused if a file has secrets that no archive can have, and no waiver can cover."""
        unsupported = file.describe_unsupported()
        if unsupported:
            remedy = offer("Move such lines to another file, or delete them", "correct")
            raise NotArchivedRefused(f"{'; '.join(unsupported)}. That is not archived, so nothing is removed", remedy)

    def _read_existing_key(self, spec: KeySpec) -> ExistingKey | None:
        file = self._get_file(spec)
        if spec.has_lost_key and spec.lost == "replace" and not file.unsupported_in_use:
            return None  # otherwise an old identity could become the one in use
        return self._describe(file, spec)

    def _describe(self, file: age_files.IdentityFile, spec: KeySpec) -> ExistingKey | None:
        key = file.find(self._first_remaining.get(spec.path, spec.path))
        if key is None:
            return None
        receipt = receipt_files.read_receipt(self._state_dir, key.facts.key_id)
        return ExistingKey(key.facts, key.facts.bound_usage, receipt, file.file, encrypted=False)

    def list_protection_differences(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Return no differences, because the format has no variants."""
        return []

    def check_decision(self, decision: PlannedAction) -> None:
        """Raise an error if the file cannot be changed, or if a new identity would hide that none is archived."""
        spec = decision.spec
        file = self._get_file(spec)
        unsupported = file.describe_unsupported()
        if decision.action == "create" and unsupported and not spec.has_lost_key:
            remedy = offer("remove its item", "remove_item", key=spec.key)
            raise KeyExists(f"{'; '.join(unsupported)}. The file has no identity that can be archived", remedy)
        if decision.action == "create":
            with path_in_errors(file.path):
                age.build_key(os.urandom(32))  # FIPS mode refuses it
        if decision.action == "remove":
            file.check_writable()
        elif decision.action != "keep":
            file.check_writable(spec.owner, spec.group, safe_directories.list_missing_parents(file.path))

    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> list[AppliedDecision]:
        """Remove identities, with one write for each file, and then generate identities and set modes and owners."""
        for file in list(self._files.values()):
            removals = [item for item in decisions if item.action == "remove" and self._get_file(item.spec) is file]
            if removals:
                self._remove(file, removals)
        return [(decision, self._apply(decision)) for decision in decisions]

    def _remove(self, file: age_files.IdentityFile, removals: Sequence[PlannedAction]) -> None:
        # The receipts come first. After a kill, an identity that is gone must not count as lost.
        released = []
        for removal in removals:
            receipt = removal.required_key.receipt
            if receipt and receipt.place == removal.spec.path:
                released.append((receipt, ""))
        receipt_files.update_locations(self._state_dir, released)
        permits = {removal.required_key.facts.key_id: removal.required_permit for removal in removals}
        key_removal.remove_identities(permits, removals[0].required_key.required_file)
        del self._files[file.path]

    def _apply(self, decision: PlannedAction) -> ExistingKey | None:
        """Generate an identity or adjust its file, if that is planned, and return the identity that then exists."""
        spec = decision.spec
        if decision.action not in ("create", "adjust"):
            return decision.existing if decision.action == "keep" else None
        file = self._get_file(spec)
        if decision.action == "create":
            protection = choose_next_protection(file.file, spec.mode, spec.owner, spec.group)
            safe_files.create_missing_parents(file.path)
            file.add([age.build_key(os.urandom(32))], [], protection)
        elif file.file:
            safe_files.set_attributes(file.file, spec.mode, spec.owner, spec.group)
        return self._describe(age_files.read(file.path), spec)
