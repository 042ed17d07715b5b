# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the declared keys of applied_keys into the validated options of the modules that it runs."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, cast

from ....module_utils._base import option_specs
from ....module_utils._base.errors import FormatError, KeyopsError, OptionError
from ....module_utils._base.locations import spellings
from ....module_utils._pki.keys import pem
from ....module_utils._pki.usage import ca_limits, csr_profiles
from ....module_utils._protocol import csr, key_rotation, key_services, private_key
from ....module_utils._protocol.applied_keys import Options
from ....module_utils._protocol.common import ErrorRow, GroupOption
from ....module_utils._protocol.csr_content import LimitOptions
from ....module_utils._protocol.key_archive import ArchiveSettings
from ..._ansible import validation
from ..._ansible.managed_host import ManagedHost
from ..._certificates import ca_moves, current_certificates, foreign_certificates, issued, issuers
from ..._certificates.current_certificates import HostCsr
from ..._certificates.issued import IssuedCertificate
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import SubjectKey
from ..._certificates.key_facts import ForeignCertificate
from ..._custody.owners import declared_owners
from ..._items import declarations, unknown_names
from ..._items.declarations import Declaration
from ..declaration import declared_keys, derived_items, described_items, mistaken_items, module_items
from ..declaration.module_items import ModuleLists
from ..operations import passphrase_changes
from .actions import SCOPES
from .planned_keys import PlannedKey
from .rotation_rows import CheckedRow

#: The values of ``regenerate`` with which the generation may replace a key that is in use.
REPLACING_VALUES = ("always", "partial_idempotence", "full_idempotence")


def read_given_settings(params: Options, host: str) -> ArchiveSettings:
    """Return a task's settings for archiving, whose recovery groups are not validated."""
    return ArchiveSettings(
        key_owner=params["key_owner"] or host,
        recovery_groups=cast(list[GroupOption], params["recovery_groups"]),
        minimum_threshold=params["minimum_threshold"],
        on_refusal=params["on_refusal"],
        vouched_certificates=params["vouched_certificates"],
    )


class RotationItems:
    """The keys of one task.

    Attributes:
        declared: All items with a key, including those that are absent, have a mistake, or that ``only`` excludes.
        locations: Their key references.
        unmanaged: The items with ``state: unmanaged``, which no other attribute includes.
        selected: The items without a mistake that the option ``only`` leaves.
        rotated: By key reference, the items of key_rotation for the keys that the task considers.
        served: By key reference, the items of key_services for those with services, copies or listeners.
        has_listeners: Whether notify tasks or a handler are told of every key.
        owned: The owners of the keys in ``rotated``.
        mistakes: Why the other items cannot be used (mistaken_items.py).
        upkeep_lists: The lists of a pass over the selected items; empty in a run that corrects none.
    """

    def __init__(self, params: Options, declared: Sequence[Declaration], host: str) -> None:
        """Validate the declared keys, and select those that the option ``only`` leaves."""
        self._params = params
        self._host = host
        self._scope = SCOPES[params["scope"]]
        self.has_listeners = params["notify_tasks"] is not None or params["handlers"]
        self.declared = [item for item in declarations.omit_unmanaged(declared) if item.has_location]
        self.locations = [item.key for item in self.declared]

        keys = declared
        if params["only"]:
            selected = {spellings.choose(text, self.locations) for text in params["only"]}
            # An item whose key is unknown may be a selected one.
            keys = [item for item in keys if item.is_unmanaged or not item.has_location or item.key in selected]
        separated = mistaken_items.separate(keys, self._convert_all, params["issuer"])
        self.mistakes = separated.errors
        self.selected = declarations.omit_unmanaged(separated.usable)
        self.unmanaged = [item for item in separated.usable if item.is_unmanaged]
        rotated, served, self.upkeep_lists = separated.converted

        self.rotated = {item["key"]: item for item in rotated}
        for export in params["exports"]:  # a person gets a new certificate only in the delivery of a new key
            if export["key"] in self.rotated and self.rotated[export["key"]]["reuse_key"] is None:
                self.rotated[export["key"]]["reuse_key"] = False
        self.served = {item["key"]: item for item in served}
        self._considered = {item.key: item for item in self.selected if item.key in self.rotated}
        self.owned = declared_owners.read(host, self._considered.values(), params["key_owner"])
        self._mistaken = {item.key: item for item in separated.mistaken if item.has_location}

    def _convert_all(
        self, declared: Sequence[Declaration]
    ) -> tuple[list[key_rotation.KeyItem], list[key_services.KeyItem], ModuleLists]:
        """Return the items of key_rotation and key_services, and the lists of a pass; or raise OptionError."""
        rotated = self._convert(declared, "key_rotation")
        mistaken_items.require_distinct(rotated)
        described_items.check_unmanaged(item for item in declared if item.is_unmanaged)
        managed = declarations.omit_unmanaged(declared)
        for item in managed:
            declared_keys.require_accepted(item)
            if item.has_old_passphrase:
                passphrase_changes.read_change(item)

        kept_up = managed if self._scope.provides else []
        if not self._scope.regenerates:
            kept_up = [_keep_key(item) for item in kept_up]
        has_groups = bool(self._params["recovery_groups"])
        lists = module_items.build_pass_lists(kept_up, self._params["issuer"], has_groups, self.has_listeners)
        return rotated, self._convert(managed, "key_services"), lists

    def _convert(self, keys: Sequence[Declaration], module: str) -> list[Any]:
        """Return the validated option ``keys`` of a module for those of these declared keys that it applies to."""
        return module_items.convert(keys, module, self._params["issuer"], self.has_listeners)

    @property
    def given_archive_settings(self) -> ArchiveSettings:
        """The task's settings for archiving, whose recovery groups are not validated."""
        return read_given_settings(self._params, self._host)

    @cached_property
    def archive_settings(self) -> ArchiveSettings:
        """The validated options of key_archive other than ``keys``; reading them raises OptionError."""
        return module_items.read_archive_settings(self.given_archive_settings, self.declared, self._scope.provides)

    @cached_property
    def archive_error(self) -> ErrorRow | None:
        """Why ``archive_settings`` are invalid, if they are."""
        try:
            _ = self.archive_settings
        except OptionError as error:
            return error.build_row()
        return None

    def get_issuer(self, key: str) -> dict[str, Any] | None:
        """Return the issuer of a key's next certificate, if it has one."""
        return issuers.get_issuer(self._considered[key], self._params["issuer"])

    def list_issuers_of_mistaken(self) -> dict[str, dict[str, Any]]:
        """Return, by key, the readable issuers of the items with a mistake. Their certificates still need CRLs."""
        found = {}
        for key, item in self._mistaken.items():
            with contextlib.suppress(OptionError):  # the item fails anyway
                if issuer := issuers.get_issuer(item, self._params["issuer"]):
                    found[key] = issuer
        return found

    def get_declaration(self, key: str) -> Declaration:
        """Return the item of a key that the task considers."""
        return self._considered[key]

    def has_unknown_names(self, key: str) -> bool:
        """Return whether a key's names depend on facts that were not gathered."""
        return self._considered[key].has_unknown_names

    def fill_names(self, key: str, names: unknown_names.Names) -> None:
        """Use these names for a key's CSRs, in place of those that depend on facts."""
        self._considered[key] = self._considered[key].fill_names(names)

    def can_renew(self, key: str) -> bool:
        """Return whether a certificate can be obtained for the key itself."""
        item = self._considered[key]
        has_path = bool(self.rotated[key]["certificate"])
        return has_path and item.has_request and bool(item.choose_issuer(self._params["issuer"]))

    def needs_operator(self, key: str) -> bool:
        """Return whether only the operator can obtain a key's next certificate."""
        return bool(self.rotated[key]["certificate"]) and self.get_issuer(key) is None

    def replaces_lost(self, key: str) -> bool:
        """Return whether a key's item has ``lost: replace``."""
        return self._considered[key].options.get("lost") == "replace"

    def has_purpose(self, key: str) -> bool:
        """Return whether a key's item has the option ``purpose``."""
        return self._considered[key].has_purpose

    def is_ca(self, key: str) -> bool:
        """Return whether a key is a CA's that no rotation replaces unasked: it has that purpose, or is a root."""
        item = self._considered[key]
        is_self_signed = registry.signs_with_subject_key(self.get_issuer(key))
        return item.usage == "certificate_signing" and (item.has_purpose or is_self_signed)

    def list_changed_limits(self, key: str, leaf: str | None) -> tuple[str, ...]:
        """Return the limits of a CA that a renewal would change. ``leaf`` is its certificate as hexadecimal DER."""
        request = self._considered[key].request
        declared = {name: request[name] for name in option_specs.CA_LIMITS if name in request}
        issuer = self.get_issuer(key) if declared else None
        if not (leaf and issuer and registry.load(issuer).copies_ca_limits):
            return ()
        try:
            limits, _advice = validation.read(option_specs.CA_LIMITS, declared)
            return tuple(ca_limits.list_unmet(cast(LimitOptions, limits), bytes.fromhex(leaf)))
        except OptionError, FormatError, ValueError:  # the renewal reports the cause, and stops only this key
            return tuple(declared)

    def build_csr_item(self, key: str) -> csr.KeyItem | None:
        """Return a key's item of the module csr, if it has a request; raise OptionError if that is invalid."""
        items: list[csr.KeyItem] = self._convert([self._considered[key]], "csr")
        return items[0] if items else None

    def list_terms(self, key: str) -> dict[str, str]:
        """Return those settings of a key's issuer that shape its certificate."""
        issuer = self.get_issuer(key)
        return registry.load(issuer).list_terms() if issuer else {}

    def compare_request(self, key: str, row: CheckedRow) -> str:
        """Describe how a key's certificate differs from its item; return nothing if it is not known to differ."""
        try:
            request = self._read_request(key, row)
        except KeyopsError as error:  # the key is not due, so the run has no reason to fail
            return f"its item cannot be compared with its certificate ({error})"
        if request is None:
            return ""
        item, desired, current = request
        if current_certificates.is_outdated(current, row["asked"], desired, item, self.rotated[key]["issuer_id"]):
            return "its certificate does not have the names or extensions that its item requests"
        return ""

    def compare_foreign(self, key: str, row: CheckedRow, host: ManagedHost) -> ForeignCertificate | None:
        """Compare a key's certificate with its item and any issuer, if the host has no order for it."""
        if row["issuer_id"] or row["asked"] or row["begun"]:
            return None
        try:
            request = self._read_request(key, row)
        except KeyopsError:  # nothing is ordered for an invalid item, and its CSR reports the mistake
            return None
        if request is None:
            return None

        item, desired, current = request
        key_id = current.facts.key_id
        option = self.get_issuer(key)
        if option is None:
            lost = foreign_certificates.list_lost(desired.content, current, may_be_public=True)
            advice = foreign_certificates.explain_unrequested(key, key_id, lost) if lost else None
            return ForeignCertificate(unrequested=advice)

        issuer = registry.load(option)
        is_issuer: bool | None = True
        if self.rotated[key]["keep_ca"]:
            is_issuer = ca_moves.has_issued(issuer, current, host.playbook_dir, host.vault)
        lost = foreign_certificates.list_lost(desired.content, current, issuer.may_be_public)
        missing = foreign_certificates.list_missing(desired.content, bool(item["subject_alt_name"]), current)
        return ForeignCertificate(
            missing=tuple(missing) if self._scope.provides else (),  # rotate corrects no names
            lost=foreign_certificates.explain_lost(key, key_id, lost) if lost else None,
            other_ca=foreign_certificates.explain_other_ca(key, current) if is_issuer is False else None,
            has_unknown_ca=is_issuer is None,
        )

    def _read_request(self, key: str, row: CheckedRow) -> tuple[csr.KeyItem, HostCsr, IssuedCertificate] | None:
        """Return a key's item of csr, the CSR that it describes, and the key's certificate; None if one is unknown."""
        if not (row["leaf"] and row["key_id"] and row["algorithm"]) or self.has_unknown_names(key):
            return None
        item = self.build_csr_item(key)
        usage = (item["usage"] or row["usage"]) if item else None
        if item is None or usage is None:
            return None
        content = csr_profiles.build_desired_content(item, usage, row["key_id"], row["algorithm"])
        current = issued.read(pem.write("CERTIFICATE", bytes.fromhex(row["leaf"])).decode())
        return item, HostCsr("", content, usage, SubjectKey(row["algorithm"])), current

    def is_archived(self, key: str) -> bool:
        """Return whether a key and its successors are archived."""
        return bool(self._params["recovery_groups"]) and self._considered[key].is_archived

    def is_unarchivable(self, key: str) -> bool:
        """Return whether a key's successors need an archive, and there is no recovery group."""
        return not self._params["recovery_groups"] and self._considered[key].is_archived

    def list_archive_items(self, algorithms: Mapping[str, str | None]) -> list[Any]:
        """Return the items of key_archive for the archived keys among these, each with the usage of its algorithm.

        ``algorithms`` has, by key reference, the algorithm of the existing key, which may not be the declared one.
        """
        items = self._convert([self._considered[key] for key in algorithms if self.is_archived(key)], "key_archive")
        return [derived_items.build_outgoing_item(item, algorithms[item["key"]]) for item in items]

    def build_lists(self, key: PlannedKey, is_successor: bool) -> ModuleLists:
        """Return, by module, the items that certify a key again, or that generate, archive and certify its successor.

        Raises:
            OptionError: The key's item is invalid for one of these modules.
        """
        declared = self._considered[key.key]
        lists: ModuleLists = {"private_key": [], "key_archive": [], "key_services": []}
        item = declared
        if is_successor:
            certificate = self.rotated[key.key]["certificate"]
            item = Declaration(derived_items.build_successor_item(declared, key.row, certificate))
            lists["private_key"] = self._convert([item], "private_key")
        if self.is_archived(key.key):
            lists["key_archive"] = self._convert([item], "key_archive")
        lists["csr"] = self._convert([item], "csr")

        replaces = key.inspected.advice.get("renewal_id")
        urgent = key.plan.is_urgent or any(reason.is_overdue for reason in key.plan.reasons)
        renews = key.plan.renews_successor or not is_successor
        order = item.derive({**item.options, "renew": renews, "replaces": replaces, "urgent": urgent})
        lists["key_certificate"] = self._convert([order], "key_certificate")
        return lists

    def build_removal_item(self, key: str, old: Mapping[str, Any]) -> private_key.KeyItem:
        """Return the item of private_key that removes a predecessor or the successor of a key."""
        item = derived_items.build_removal_item(old, self.rotated[key])
        validated: list[private_key.KeyItem] = module_items.validate("private_key", [item])
        return validated[0]


def _keep_key(item: Declaration) -> Declaration:
    """Return an item with which the generation replaces no key."""
    if item.options.get("regenerate") not in REPLACING_VALUES:
        return item
    return Declaration({**item.written, "regenerate": "fail"})
