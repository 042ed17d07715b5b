# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert declarations into the validated options of the modules whose operations a pass or a rotation runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, cast

from ....module_utils._base import messages, option_specs
from ....module_utils._protocol.common import ArgumentSpec
from ....module_utils._protocol.key_archive import ArchiveSettings
from ..._ansible import validation
from ..._custody.archive import key_locations
from ..._items.declarations import Declaration
from . import declared_keys

#: By module, the spec of its option ``keys``.
SPECS: dict[str, dict[str, Any]] = {
    "private_key": option_specs.NEW_KEYS["keys"],
    "key_archive": option_specs.ARCHIVED_KEYS["keys"],
    "csr": option_specs.CSR_KEYS["keys"],
    "key_certificate": option_specs.CERTIFIED_KEYS["keys"],
    "key_services": option_specs.SERVED_KEYS["keys"],
    "key_rotation": option_specs.ROTATED_KEYS["keys"],
}
#: The modules that have a list in a provisioning pass.
PASS_MODULES = ("private_key", "key_archive", "csr", "key_certificate", "key_services")
_ARCHIVE_SPEC: ArgumentSpec = {**option_specs.RECOVERY_GROUPS, **option_specs.ARCHIVED_KEYS}

#: By module name, items of that module's option ``keys``.
ModuleLists = dict[str, list[Any]]


def convert(declared: Sequence[Declaration], module: str, issuer: object, notifies: bool = False) -> list[Any]:
    """Return the validated items of a module for the keys that it applies to. See ``declared_keys.select``."""
    return validate(module, declared_keys.select(declared, module, issuer, notifies))


def validate(module: str, items: Sequence[Mapping[str, Any]]) -> list[Any]:
    """Return these items of a module with their defaults, or raise OptionError."""
    if not items:
        return []
    params, advice = validation.read({"keys": SPECS[module]}, {"keys": list(items)})
    messages.report(*advice)
    return list(params["keys"])


def check(module: str, items: Sequence[Mapping[str, Any]]) -> None:
    """Raise OptionError for a value that a module would refuse. The module itself reports any advice."""
    # A recovery adds the IDs later.
    options = {name: option for name, option in declared_keys.get_suboptions(module).items() if name != "key_id"}
    given = [{name: value for name, value in item.items() if name in options} for item in items]
    if given:
        validation.read({"keys": {"type": "list", "elements": "dict", "options": options}}, {"keys": given})


def build_pass_lists(declared: Sequence[Declaration], issuer: object, has_groups: bool, notifies: bool) -> ModuleLists:
    """Return the lists of a provisioning pass over these keys. Without recovery groups, none is archived."""
    lists: ModuleLists = {}
    for module in PASS_MODULES:
        is_used = has_groups or module != "key_archive"
        lists[module] = convert(declared, module, issuer, notifies) if is_used else []
    return lists


def read_archive_settings(
    given: ArchiveSettings, declared: Sequence[Declaration] = (), includes_predecessors: bool = False
) -> ArchiveSettings:
    """Return the validated options of key_archive other than ``keys``. ``declared`` has all keys of the host."""
    other_keys = key_locations.list_locations(declared)
    options = {**given, "keys": [], "other_keys": other_keys, "predecessors": includes_predecessors}
    settings, advice = validation.read(_ARCHIVE_SPEC, options)
    messages.report(*advice)
    del settings["keys"]
    return cast(ArchiveSettings, settings)
