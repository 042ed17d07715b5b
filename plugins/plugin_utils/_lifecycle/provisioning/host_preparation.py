# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which libraries the role prepare must install. No passphrase or PIN is evaluated."""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils._base.errors import OptionError
from ....module_utils._pki.usage.purpose_profiles import PROFILES
from ..._ansible.variable_scope import VariableScope
from ..._items import declarations, short_form

#: The options of an item that decide whether its key is archived.
_ARCHIVING_OPTIONS = ("usage", "purpose", "state", "archive")


def needs_secret_sharing(scope: VariableScope) -> bool:
    """Return whether the host declares a disk or a key to archive, and a recovery group with a threshold above 1."""
    try:
        keys = scope.read_items("keyops_keys", _ARCHIVING_OPTIONS)
        if not any(map(_is_archived, keys)) and not scope.read_list("keyops_disks"):
            return False
        groups = scope.read_items("keyops_recovery_groups", ["threshold"])
    except OptionError:  # a list may depend on later tasks; provision checks again before it generates a key
        return False
    return any(str(group.get("threshold")) != "1" for group in groups)


def _is_archived(item: Mapping[str, object]) -> bool:
    """Return whether an item's key is archived. Its purpose is not expanded, which would need its other options."""
    options = dict(item)
    if "purpose" in options:
        purpose = short_form.read_purposes(options.pop("purpose"))[0]
        options.setdefault("usage", PROFILES[purpose].usages[0])
    return declarations.Declaration(options).is_archived
