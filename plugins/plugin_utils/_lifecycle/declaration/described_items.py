# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a run's items in the vault (_state/ledger/entries/item_descriptions.py). It takes no call to a host.

An idle run writes nothing, whichever run has come before it:

- A call changes only the descriptions of its own items.
- An item that the inventory has is the inventory's (item_origins.py).
- Of two playbooks that declare one key, the stored one stays while its file exists.
- A run that knows only a part of an item adds a missing description, and changes none.
- A key stays unmanaged until a run describes a present item for it.
- A key counts as encrypted until a run has seen both an item without a passphrase and a file without one.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import KeyReferenceError, OptionError
from ....module_utils._base.formats import key_file_formats
from ....module_utils._base.formats.names import escape_controls, is_valid_name
from ....module_utils._base.locations import uri
from ....module_utils._base.masking import has_pasted_secret
from ..._ansible.item_origins import Origin, PublicItem
from ..._ansible.managed_host import ManagedHost
from ..._items import refused_items, typed_values
from ..._items.declarations import Declaration
from ..._state.ledger import key_managers
from ..._state.ledger.entries import item_descriptions, observed_keys
from ..._state.ledger.entries.item_descriptions import Description, Descriptions
from ..._state.vault.open import EmptyVault

_FILE_OPTIONS = ("leaf", "chain", "fullchain", "certificates_path", "rotation_dir")
_TRUST_OPTIONS = ("ca_file", "crl_file")


@dataclass(frozen=True)
class Findings:
    """What a call knows about its keys.

    Attributes:
        with_passphrase: The ``coverage`` of each item that has a passphrase.
        encrypted_files: By key reference, whether the key's file is encrypted, if the host has reported that.
    """

    items: Sequence[PublicItem]
    with_passphrase: Collection[key_managers.Coverage] = ()
    encrypted_files: Mapping[str, bool | None] = field(default_factory=dict)

    @classmethod
    def of(cls, declared: Iterable[Declaration], is_complete: bool = True) -> Findings:
        """Return what evaluated items show by themselves."""
        items = [item for item in declared if item.has_key]
        with_passphrase = {item.coverage for item in items if item.written.get("passphrase")}
        return cls([PublicItem(item, is_complete) for item in items], with_passphrase)


def record(host: ManagedHost, findings: Findings, origin: Origin) -> None:
    """Store the descriptions that are missing or out of date, except in check mode. A failure is only advice."""
    items = [item for item in findings.items if _can_describe(item.declaration)]
    if host.check_mode or not items:
        return
    listed = {_name(item.declaration): item for item in origin.inventory if _can_describe(item.declaration)}

    def change(descriptions: Descriptions) -> None:
        _mark_observed(host, _select_unmanaged(descriptions, [item.declaration for item in items]), is_unmanaged=False)
        for item in items:
            name = _name(item.declaration)
            stored = descriptions.get(name)
            description = _update(stored, item, listed.get(name), origin)
            is_encrypted = _is_encrypted(item.declaration, stored, findings)
            descriptions[name] = replace(description, is_encrypted=is_encrypted, is_unmanaged=False)

    item_descriptions.update_or_report(host.vault, host.name, change)


def check_unmanaged(unmanaged: Iterable[Declaration]) -> None:
    """Raise OptionError unless the key of each item is a valid location."""
    if not all(map(_has_valid_location, unmanaged)):
        raise OptionError("keyops_keys: an item with state: unmanaged needs an absolute path or a valid URI as its key")


def record_unmanaged(host: ManagedHost, unmanaged: Sequence[Declaration]) -> bool:
    """Record the items with ``state: unmanaged``, so that they can be deleted. Return whether any is new.

    The items have passed ``check_unmanaged``.

    Raises:
        VaultError: The vault has failed.
    """
    vault = host.vault
    if not unmanaged or vault is None or isinstance(vault, EmptyVault):  # then nothing knows of these keys
        return False
    stored = {description.name: description for description in key_managers.read(vault, host.name, ()).descriptions}
    recorded = _select_unmanaged(stored, unmanaged)
    new_items = [item for item in unmanaged if item not in recorded]
    if not host.check_mode:
        _mark_observed(host, unmanaged, is_unmanaged=True)
        descriptions = [stored.get(_name(item)) or _describe(item) for item in new_items]
        item_descriptions.record(vault, host.name, [replace(entry, is_unmanaged=True) for entry in descriptions])

    outcome = "would become unmanaged" if host.check_mode else "is now unmanaged, and its item can be deleted"
    for item in new_items:
        host.show(escape_controls(f"{host.name}: {_name(item)} {outcome}."))
    return bool(new_items)


def _select_unmanaged(descriptions: Descriptions, items: Iterable[Declaration]) -> list[Declaration]:
    """Return the items whose keys the vault has as unmanaged."""
    names = {name for name, description in descriptions.items() if description.is_unmanaged}
    return [item for item in items if _name(item) in names]


def _mark_observed(host: ManagedHost, items: Iterable[Declaration], is_unmanaged: bool) -> None:
    locations = [item.key for item in items if not item.pattern]
    observed_keys.record_unmanaged(host.vault, host.name, locations, is_unmanaged)


def _update(stored: Description | None, item: PublicItem, listed: PublicItem | None, origin: Origin) -> Description:
    """Return an item's new description, apart from ``is_encrypted``. ``listed`` is the inventory's item for its key."""
    is_in_inventory = listed is not None or not origin.is_team_run
    if stored and stored.is_in_inventory and not is_in_inventory and not origin.is_inventory_complete:
        return stored  # it may be among the items that cannot be read

    source = listed or item
    description = stored if stored and not source.is_complete else _describe(source.declaration)
    playbook = "" if is_in_inventory else _choose_playbook(stored, origin.playbook)
    return replace(description, is_in_inventory=is_in_inventory, playbook=playbook)


def _choose_playbook(stored: Description | None, running: str) -> str:
    if stored and (not running or key_managers.is_project_playbook(stored.playbook)):
        return stored.playbook
    return running if _is_storable(running) else ""


def _is_encrypted(item: Declaration, stored: Description | None, findings: Findings) -> bool:
    if item.coverage in findings.with_passphrase:
        return True
    is_file_encrypted = findings.encrypted_files.get(item.key)
    if is_file_encrypted is None:
        return stored is not None and stored.is_encrypted
    return is_file_encrypted


def _name(item: Declaration) -> str:
    return item_descriptions.build_name(item.coverage)


def _can_describe(item: Declaration) -> bool:
    """Return whether an item declares a key in use."""
    if not item.has_key or item.mistake or not item.is_present or refused_items.explain(item):
        return False
    return _has_valid_location(item)


def _has_valid_location(item: Declaration) -> bool:
    """An invalid location may be a secret in the wrong place."""
    if not _is_storable(_name(item)) or has_pasted_secret(item.key):
        return False
    if item.location.is_successor and not item.pattern:
        return False
    if item.location.file is not None:
        return item.key.startswith("/")
    try:
        uri.parse(item.key)
    except KeyReferenceError:
        return False
    return True


def _describe(item: Declaration) -> Description:
    pattern = item.pattern
    options: Mapping[str, object] = item.options
    files = {"certificate": _find_certificate(item), "request": item.request.get("path")}
    files.update({name: options.get(name) for name in _FILE_OPTIONS})
    file_format = key_file_formats.read(options)
    return Description(
        key=pattern.directory if pattern else _name(item),
        match=pattern.names if pattern else "",
        format=file_format if _is_storable(file_format) else "",
        files=_select_paths(files),
        trust_files=_select_paths({name: options.get(name) for name in _TRUST_OPTIONS}),
        services=_list_services(options),
    )


def _find_certificate(item: Declaration) -> str | None:
    """Return the path of the certificate. Not every run knows the issuer, so any item with a CSR has the default."""
    if not item.request.get("path"):
        return item.certificate
    try:
        return item.choose_certificate_path()
    except OptionError:  # the default would be the key itself
        return None


def _select_paths(paths: Mapping[str, object]) -> dict[str, str]:
    return {option: str(path) for option, path in paths.items() if _is_storable(path) and str(path).startswith("/")}


def _list_services(options: Mapping[str, object]) -> tuple[str, ...]:
    services = []
    for option in ("reload", "restart"):
        value = options.get(option)
        if value and isinstance(value, (str, list, tuple)):
            services += [str(name) for name in typed_values.read_list({}, value, option) if _is_storable(name)]
    return tuple(dict.fromkeys(services))[: item_descriptions.MAX_MEMBERS]


def _is_storable(value: object) -> bool:
    """Return whether a value is a text that a reader gets back unchanged, and that shows no secret."""
    return is_valid_name(value, item_descriptions.MAX_TEXT_LENGTH) and not has_pasted_secret(str(value))
