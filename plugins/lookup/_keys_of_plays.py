# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return where a search finds the key files that a team's own plays declare on the host."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _keys_of_plays
short_description: "Private: Return where a team's own plays keep the host's key files"
version_added: 2.0.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Only the collection's roles and playbooks use this lookup. It may change in any release.
  - It reads the vault's descriptions of the host's items, and does not contact the host.
options:
  _terms:
    description: The vault, as in the modules' option C(vault).
    required: true
"""

EXAMPLES = r"""
- name: Show where the plays keep their keys
  ansible.builtin.debug:
    msg: "{{ lookup('keyops.lifecycle._keys_of_plays', keyops_vault) }}"
"""

RETURN = r"""
_raw:
  description:
    - One dictionary with C(near_keys) and C(files), for the option C(search) of the module C(private_key_info).
    - C(files) also has each file in which the vault last saw a key, since an old key outlives its item.
    - Both are empty if the vault cannot be read.
  type: list
  elements: dict
"""

import contextlib
from collections.abc import Mapping
from typing import Any

from ansible.plugins.lookup import LookupBase

from ..module_utils._base import mistaken_secrets, option_specs
from ..module_utils._base.errors import KeyopsError
from ..plugin_utils._ansible import validation
from ..plugin_utils._state.ledger import holdings, key_managers
from ..plugin_utils._state.ledger.key_managers import KeyManagers
from ..plugin_utils._state.vault.open import open_vault
from ..plugin_utils._state.vault.servers import outages
from ..plugin_utils._workflows.incidents import recorded_copies


class LookupModule(LookupBase):
    """The lookup plugin ``_keys_of_plays``."""

    def run(self, terms: list[object], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[object]:
        """Return a list with the answer for the current host and the vault in ``terms``."""
        host = (variables or {})["inventory_hostname"]
        try:
            with outages.enter(outages.Task("lookup", waits=False)):  # the next task does the waiting
                managers, last_seen = _read_vault(terms[0], host)
        except KeyopsError:  # the next task meets the same error, and reports it before anything is changed
            managers, last_seen = KeyManagers(host), []
        near_keys = recorded_copies.list_near_keys_of_plays(managers)
        files = sorted({*recorded_copies.list_files_of_plays(managers), *last_seen})
        return [{"near_keys": near_keys, "files": files}]


def _read_vault(vault_option: object, host: str) -> tuple[KeyManagers, list[str]]:
    """Return the descriptions of a host's items, and the files in which the vault last saw its keys."""
    if not isinstance(vault_option, Mapping):
        return KeyManagers(host), []
    params, _advice = validation.read(option_specs.VAULT, {"vault": dict(vault_option)})
    mistaken_secrets.check_header_secret("vault.token", params["vault"]["token"])
    vault = open_vault(params["vault"], check_mode=True, may_create=False, allow_missing=True)
    with contextlib.closing(vault):
        return key_managers.read(vault, host, ()), list(holdings.find_last_seen_files(vault, [host])[host])
