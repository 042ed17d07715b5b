# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The backends of the option ``vault``, and the addresses by which events name them."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.backends import BACKENDS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import describe_address


def test_each_choice_of_the_option_has_a_backend() -> None:
    assert set(BACKENDS) == set(option_specs.VAULT["vault"]["options"]["backend"]["choices"])


@pytest.mark.parametrize(
    ("backend", "address"),
    [
        (None, "sqlite /keyops/vault"),
        ("sqlite", "sqlite /keyops/vault"),
        ("openbao", "openbao https://vault.example.com mount keys namespace team"),
    ],
)
def test_addresses_keep_the_text_that_events_store(backend: str | None, address: str) -> None:
    server = {"url": "https://vault.example.com", "mount": "keys", "namespace": "team", "token": "s.Xq7Lm2Rv9Tz4"}
    options = server if backend == "openbao" else {"path": "/keyops/./vault"}
    defaults = {name: spec.get("default") for name, spec in option_specs.VAULT["vault"]["options"].items()}
    assert describe_address({**defaults, **options, "backend": backend}) == address
