# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of vault_settings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..module_utils._base import masking
from ..modules.vault_settings import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.vault_actions import VaultServerAction
from ..plugin_utils._tasks.vault_settings import run


class ActionModule(VaultServerAction):
    """Configure a vault server for the archive."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    process = staticmethod(run)

    def _mask(self, options: dict[str, Any]) -> dict[str, Any]:
        """Return the options without secrets, including the fields that a setting lists in ``secret``."""
        masked = super()._mask(options)
        if isinstance(masked.get("settings"), list):
            masked["settings"] = [_remove_secrets(setting) for setting in masked["settings"]]
        return masked


def _remove_secrets(setting: object) -> object:
    if not isinstance(setting, dict) or not setting.get("secret"):
        return setting
    data = setting.get("data")
    secret = setting["secret"]
    if not isinstance(data, Mapping) or not isinstance(secret, (list, tuple)):
        return {**setting, "data": {}}
    masked_data = dict(data)
    for name in data:
        if name in secret:
            masked_data[name] = masking.MASK
    return {**setting, "data": masked_data}
