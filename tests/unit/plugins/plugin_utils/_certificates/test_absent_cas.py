# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault's copy of an offline CA, and when that CA is needed."""

from __future__ import annotations

from dataclasses import replace

import pytest
from issuers.authorities import authority

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import signed_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import absent_cas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import ca_copies
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture
def vault(tmp_path):
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault" / "vault.db")}) as opened:
        yield opened


def create_copy(directory):
    ca = authority(directory, days=900)
    given = {"key": str(ca.key), "certificate": str(ca.certificate), "offline": True, "requests": [], "days": 7}
    unset = dict.fromkeys(("key_passphrase", "key_pin", "records", "crl_url"))
    params = absent_cas.apply_defaults({**unset, **given}, given)
    return absent_cas.parse_copy("ca1", params, signed_certificates.run(HostTask(params)).extra["ca_copy"])


def test_the_crl_lasts_a_year_and_is_due_60_days_earlier(tmp_path):
    copy = create_copy(tmp_path / "ca")
    end = times.parse(copy.next_update)
    assert round((end - times.now()).total_seconds() / 86400) == 365
    assert (end - times.parse(absent_cas.find_due_time(copy))).days == 60


def test_a_copy_with_another_cas_crl_is_ignored(tmp_path, vault):
    copy = create_copy(tmp_path / "ca")
    ca_copies.record(vault, copy)
    assert ca_copies.read(vault, "ca1", copy.key) == copy

    foreign = create_copy(tmp_path / "other").crls[0]["crl"]
    ca_copies.record(vault, replace(copy, crls=[{"certificate": copy.certificate, "crl": foreign}]))
    assert ca_copies.read(vault, "ca1", copy.key) is None


def test_the_host_is_needed_once_its_crl_has_expired(tmp_path, vault):
    copy = create_copy(tmp_path / "ca")
    ca_copies.record(vault, copy)
    assert absent_cas.may_host_stay_absent(vault, "ca1", lambda _host, key: key == copy.key)
    ca_copies.record(vault, replace(copy, next_update="2020-01-01T00:00:00Z"))
    assert not absent_cas.may_host_stay_absent(vault, "ca1", lambda _host, key: key == copy.key)


def test_the_host_is_not_needed_for_a_ca_that_the_inventory_has_dropped(tmp_path, vault):
    current = create_copy(tmp_path / "ca")
    ca_copies.record(vault, current)
    ca_copies.record(vault, replace(create_copy(tmp_path / "dropped"), next_update="2020-01-01T00:00:00Z"))
    assert absent_cas.may_host_stay_absent(vault, "ca1", lambda _host, key: key == current.key)
