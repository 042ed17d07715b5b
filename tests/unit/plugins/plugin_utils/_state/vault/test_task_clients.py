# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The modules of one task share a client and a cache, but only with the same options."""

from contextlib import closing
from unittest import mock

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.task_clients import TaskClients

RECORD = "records/1/1"
BAN = "freezes/ban/1"
#: No test connects to it.
SERVER = {"backend": "openbao", "url": "https://vault.invalid", "mount": "m", "auth_method": "token", "token": "t"}
SERVER |= {"validate_certs": True, "connections": 4, "timeout": 5}


@pytest.fixture
def clients():
    with closing(TaskClients()) as shared:
        yield shared


def test_a_client_stays_open_until_the_task_ends(clients):
    with mock.patch.object(Server, "close", autospec=True) as close:
        with open_vault(SERVER, clients=clients) as first, open_vault(SERVER, True, clients=clients) as predicting:
            assert first.server is predicting.server
            assert first.evidence is not predicting.evidence
        close.assert_not_called()
        clients.close()
    close.assert_called_once_with(first.server)


@pytest.mark.parametrize("difference", [{"token": "other"}, {"mount": "other"}, {"validate_certs": False}])
def test_other_options_share_nothing(clients, difference):
    with open_vault(SERVER, clients=clients) as first, open_vault(SERVER | difference, clients=clients) as second:
        assert first.server is not second.server
        assert first.task_cache is not second.task_cache


def test_a_later_module_remembers_only_what_cannot_change(clients, tmp_path):
    options = {"backend": "sqlite", "path": str(tmp_path / "vault.db")}
    with open_vault(options) as other:
        other.create({RECORD: b"record"})
        with open_vault(options, clients=clients) as first:
            first.cache_reads()
            assert first.read([RECORD, BAN]).keys() == {RECORD}
        other._create({BAN: b"ban"})  # as another process would, without a synchronization point

    with open_vault(options, clients=clients) as second:
        second.cache_reads()
        with mock.patch.object(second, "_read", wraps=second._read) as read:
            assert second.read([RECORD, BAN]).keys() == {RECORD, BAN}
    read.assert_called_once_with([BAN])
