# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _people_keys."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._protocol import _people_keys as protocol
from ..module_utils._protocol.common import ArgumentSpec
from ..module_utils._protocol.vault_match import MATCH_VAULT
from ..modules import applied_keys
from ..modules._people_keys import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import StationVaultGuard
from ..plugin_utils._tasks._people_keys import run

_READ_LATER = ("people", "columns", "domains", "keys", "issuer", "page_text", "trusted_roots")
_OWN_STEPS = (protocol.INSPECT.name, protocol.PACK.name, protocol.CHANGE.name, MATCH_VAULT.name)
#: The station gets neither the list nor the issuers.
_STATION_OPTIONS = {name: ARGUMENT_SPEC[name] for name in ("state_dir", "directory")}


class ActionModule(LifecycleAction):
    """Make the keys of people match their list."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(
        destroys=(guards.DECRYPTION_KEY, guards.KEY_IN_SERVICE),
        policy=(guards.KEY, guards.ARCHIVING, guards.CSR, guards.CERTIFICATE, guards.EXPORT, guards.REVOCATION),
    )
    vault_guard = StationVaultGuard
    vault_required = True
    may_make_vault = True
    opens_tokens = False
    process = staticmethod(run)

    def _validate_options(self) -> dict[str, Any]:
        """Leave the list, the entries and the issuer to their own readers, which name all mistakes at once."""
        options = self._user_options
        if not isinstance(options.get("keys", []), (list, tuple, type(None))):
            raise OptionError("keys: keyops_people_keys must be a list, like [{purpose: smime_encryption}]")
        self._user_options = {name: value for name, value in options.items() if name not in _READ_LATER}
        try:
            params = super()._validate_options()
        finally:
            self._user_options = options
        return {**params, **{name: options.get(name) for name in _READ_LATER}}

    def _select_module(self, step: str | None) -> tuple[str, ArgumentSpec]:
        """Have applied_keys generate, archive, certify and remove the keys."""
        if step in _OWN_STEPS:
            return self._action_name, _STATION_OPTIONS
        return "keyops.lifecycle.applied_keys", applied_keys.ARGUMENT_SPEC
