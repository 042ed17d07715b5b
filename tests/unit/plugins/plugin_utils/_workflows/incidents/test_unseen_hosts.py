# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A retirement waits for the hosts that may share a key, and for no others."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items.declarations import Declaration
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import host_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import unseen_hosts

SAME_NAME = {"key": "/etc/ssl/www.key", "certificate": "/etc/ssl/www.pem"}


@pytest.fixture
def vault(scene):
    """A vault that knows a key of the host ``known``."""
    host = scene.machine("known")
    scene.generate(host, "web.key", "authentication")
    with open_vault({"backend": "sqlite", "path": str(host.vault_path)}) as opened:
        yield opened


def require_none(vault, host, declared):
    items = None if declared is None else declarations.read_leniently(declared)
    unseen_hosts.require_none(vault, HistoryIndex(vault), ["/keys/www.key.next"], [host], lambda _host: items)


@pytest.mark.parametrize("declared", [[SAME_NAME], [{"key": "/www.pem", "request": {"subject": "CN=www"}}], None])
def test_an_unknown_host_that_may_have_a_file_of_the_same_name_is_named(vault, declared):
    with pytest.raises(OptionError, match=r"knows no key of new, .* run apply on these hosts"):
        require_none(vault, "new", declared)


@pytest.mark.parametrize(
    "declared",
    [
        [],
        "a mistake",
        ["a mistake"],
        [{**SAME_NAME, "key": "/etc/ssl/smtp.key"}],
        [{**SAME_NAME, "state": "absent"}],
        [{"key": "/etc/ssl/www.key"}],
    ],
)
def test_an_unknown_host_without_such_a_certified_key_does_not_count(vault, declared):
    require_none(vault, "new", declared)


def test_a_known_or_retired_host_does_not_count(vault):
    require_none(vault, "known", [SAME_NAME])
    host_states.add(vault, "old", host_states.RETIRED, "scrapped")
    require_none(vault, "old", [SAME_NAME])


def test_the_hosts_that_are_not_named_are_counted(vault):
    hosts = [f"n{number:02}" for number in range(25)]
    with pytest.raises(OptionError, match="n08, n09 and 15 more, where"):
        unseen_hosts.require_none(
            vault, HistoryIndex(vault), ["/www.key"], hosts, lambda _host: [Declaration(SAME_NAME)]
        )
