# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the policies of the role vault as a server does, and apply them to SQLite vaults."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from unittest import mock

import jinja2

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import login_errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

#: The capabilities of each stanza, by its path.
Policy = Mapping[str, list[str]]

AGENT_ID = "a" * 64
_TEMPLATES = Path(__file__).parents[3] / "roles/vault/templates"
#: For each method of a backend, the endpoint and the capability that it needs on a server.
_RIGHTS = {
    "_create": ("data", "create"),
    "_read": ("data", "read"),
    "_exists": ("metadata", "read"),
    "_list": ("metadata", "list"),
    "_list_level": ("metadata", "list"),
    "_destroy": ("destroy", "update"),
}


def read_policy(duty: str, supports_scan: bool = True) -> Policy:
    """Return a duty's policy for an engine at ``kv``."""
    environment = jinja2.Environment(loader=jinja2.FileSystemLoader(_TEMPLATES))
    environment.filters["to_json"] = json.dumps
    template = environment.get_template(f"{duty}.hcl.j2")
    text = template.render(mount="kv", agent_id=AGENT_ID, approle="role", renews=False, supports_scan=supports_scan)
    stanzas = re.findall(r'path "(.*)" \{\s*capabilities = (.*)', text)
    return {path: json.loads(capabilities) for path, capabilities in stanzas}


def find_stanza(policy: Policy, path: str) -> str | None:
    """Return the most specific stanza, as the server does: the latest first wildcard, and then no final glob."""
    matching = [glob for glob in policy if re.fullmatch(glob.replace("+", "[^/]+").replace("*", ".*"), path)]
    matching.sort(key=lambda glob: (len(re.split("[+*]", glob)[0]), not glob.endswith("*")))
    return matching[-1] if matching else None


def list_capabilities(policy: Policy, path: str) -> list[str]:
    """Return what a policy allows on a path of the server."""
    stanza = find_stanza(policy, path)
    return policy[stanza] if stanza else []


@contextlib.contextmanager
def enforce(policy: Policy, vault_path: Path) -> Iterator[set[str]]:
    """Make a SQLite vault refuse what a server with this policy would. Provide a set that gets the applied stanzas."""
    applied: set[str] = set()

    def guard(method: Callable[..., object], endpoint: str, capability: str) -> Callable[..., object]:
        def call(vault: SqliteVault, names: str | Iterable[str], *arguments: object) -> object:
            if vault.address.endswith(str(vault_path)):
                for name in [names] if isinstance(names, str) else names:
                    stanza = find_stanza(policy, f"kv/{endpoint}/{name}")
                    if stanza is None or capability not in policy[stanza]:
                        raise login_errors.build_policy_error(capability, name)
                    applied.add(stanza)
            return method(vault, names, *arguments)

        return call

    with contextlib.ExitStack() as patches:
        # Reports compare ciphertext only in a local database, because no policy lets an auditor read it.
        patches.enter_context(mock.patch.object(Vault, "is_local_database", False))
        for name, right in _RIGHTS.items():
            patches.enter_context(mock.patch.object(SqliteVault, name, guard(getattr(SqliteVault, name), *right)))
        yield applied
