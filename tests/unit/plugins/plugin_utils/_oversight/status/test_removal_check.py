# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every path that removes a key keeps one that may have encrypted data, unless today's agents can recover it."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import pytest
from agents import post
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.filter.delivered_keys import delivered_keys
from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FrozenRefused,
    NotArchivedRefused,
    VaultRolledBack,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes

Removal = Callable[[], object]


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _change(site: Site, **changed: str) -> Removal:
    def remove() -> None:
        items = [{**item, **changed} for item in key_options(site.keys, "private_key")]
        site.host.run("private_key", keys=items, recovery_groups=site.firm.groups())

    return remove


def _prepare_absent(site: Site, _key_id: str) -> Removal:
    return _change(site, state="absent")


def _prepare_regenerate(site: Site, _key_id: str) -> Removal:
    return _change(site, regenerate="always")


def _prepare_delivery(site: Site, _key_id: str) -> Removal:
    exports, rows = site.export(site.keys[0])
    return lambda: site.remove_delivered(exports, rows)


def _prepare_retirement(site: Site, _key_id: str) -> Removal:
    return site.retire


def _prepare_predecessor(site: Site, key_id: str) -> Removal:
    """The task with which the role rotate and the playbook compromise remove an old key."""
    site.rotate(key_id)

    def remove() -> None:
        rotated = key_options(site.keys, "key_rotation")
        rows = site.host.run("key_rotation_info", keys=rotated)["results"]
        due = [{**row, "old": [{**old, "retire": old["key_id"] == key_id} for old in row["old"]]} for row in rows]
        site.host.run("private_key", keys=retired_keys(due, rotated), recovery_groups=site.firm.groups())

    return remove


PATHS = {
    "absent": _prepare_absent,
    "regenerate": _prepare_regenerate,
    "delivery": _prepare_delivery,
    "retire_host": _prepare_retirement,
    "predecessor": _prepare_predecessor,
}
every_path = pytest.mark.parametrize("path", PATHS)


def _add_archived_key(site: Site, **options: object) -> str:
    site.declare(**options)
    key_id = site.generate()
    site.archive()
    return key_id


def _add_signing_key_that_encrypts(site: Site, directory: str, **options: object) -> str:
    item = site.declare(usage="signature", **options)
    key_id = site.generate()
    certificate = site.host.folder / directory / "mail.pem"
    site.certify(item["key"], certificate)
    if directory != "keys":
        item["certificate"] = str(certificate)
    return key_id


@every_path
def test_a_recoverable_key_is_removed(site, path):
    key_id = _add_archived_key(site)
    remove = PATHS[path](site, key_id)
    site.firm.lost = {"anna"}
    remove()
    assert not site.has(key_id)


@every_path
def test_a_key_without_a_quorum_stays_until_it_is_archived_to_new_agents(site, path):
    key_id = _add_archived_key(site)
    remove = PATHS[path](site, key_id)
    site.lose_quorum()
    before = site.read_files()
    with pytest.raises(NotArchivedRefused, match=r"only usable copy.*Replace lost agents.*run the playbook apply"):
        remove()
    assert site.read_files() == before

    site.replace_quorum()
    with pytest.raises(NotArchivedRefused, match="run the playbook apply"):
        remove()
    site.archive()
    remove()
    assert not site.has(key_id)
    assert site.recover(key_id) == key_id


@every_path
def test_destroy_unarchived_waives_the_quorum(site, path):
    key_id = _add_archived_key(site)
    remove = PATHS[path](site, key_id)
    site.lose_quorum()
    with pytest.raises(NotArchivedRefused, match="set destroy_unarchived: true in its item"):
        remove()
    site.keys[0]["destroy_unarchived"] = True
    remove()
    assert not site.has(key_id)


@every_path
def test_a_rolled_back_vault_keeps_the_key_until_the_rollback_is_accepted(site, path):
    key_id = _add_archived_key(site)
    remove = PATHS[path](site, key_id)
    site.roll_back()
    with pytest.raises(VaultRolledBack, match="keyops_accept_rollback=REASON"):
        remove()
    assert site.has(key_id)
    site.firm.controller.run("vault_merge", accept_rollback="disk failure", recovery_groups=site.firm.groups())
    remove()
    assert not site.has(key_id)


@pytest.mark.parametrize("directory", ["keys", "certificates"])
@pytest.mark.parametrize("path", ["absent", "regenerate", "retire_host", "predecessor"])
def test_a_signing_key_with_an_encrypting_certificate_stays_unless_waived(site, path, directory):
    key_id = _add_signing_key_that_encrypts(site, directory)
    remove = PATHS[path](site, key_id)
    with pytest.raises(NotArchivedRefused, match=r"allows encryption.*destroy_unarchived: true"):
        remove()
    assert site.has(key_id)
    site.keys[0]["destroy_unarchived"] = True
    remove()
    assert not site.has(key_id)


@pytest.mark.parametrize("has_rotation_dir", [False, True])
@pytest.mark.parametrize("directory", ["keys", "certificates"])
def test_retire_host_keeps_the_signing_key_that_a_rotation_kept(site, directory, has_rotation_dir):
    key_id = _add_signing_key_that_encrypts(site, directory)
    if has_rotation_dir:
        (site.host.folder / "old").mkdir(mode=0o700)
        site.keys[0]["rotation_dir"] = str(site.host.folder / "old")
    site.rotate(key_id)
    site.end_retention()
    assert site.has(key_id)
    with pytest.raises(NotArchivedRefused, match="allows encryption"):
        site.retire()
    assert site.has(key_id)


def test_the_end_of_retention_removes_a_kept_signing_key_that_is_waived(site):
    key_id = _add_signing_key_that_encrypts(site, "keys")
    site.rotate(key_id)
    site.keys[0]["old_keys"] = "expendable"
    site.end_retention()
    assert not site.has(key_id)


@pytest.mark.parametrize("changed", [{"state": "absent"}, {"regenerate": "always"}], ids=["absent", "regenerate"])
@pytest.mark.parametrize("usage", ["signature", "authentication"])
def test_a_signing_key_needs_no_vault(site, usage, changed):
    item = site.declare(usage=usage)
    key_id = site.generate(vault=None)
    item.update(changed)
    site.generate(vault=None)
    assert not site.has(key_id)
    assert not site.firm.path.exists()


@pytest.mark.parametrize("path", ["absent", "regenerate", "retire_host"])
def test_a_signing_key_needs_no_agents(site, path):
    site.declare(usage="signature")
    key_id = site.generate()
    remove = PATHS[path](site, key_id)
    site.lose_quorum()
    remove()
    assert not site.has(key_id)


def test_a_decryption_key_needs_a_vault_and_an_archive(site):
    site.declare()
    key_id = site.generate(vault=None)
    with pytest.raises(NotArchivedRefused, match=r"Set vault: .* and archive it"):
        site.remove_alone(vault=None)
    with pytest.raises(NotArchivedRefused, match="First run the playbook apply"):
        site.remove_alone()
    site.archive()
    site.remove_alone()
    assert not site.has(key_id)


def test_one_refused_key_keeps_all_keys_of_the_task(site):
    site.declare("signing", "signature")
    _add_archived_key(site)
    site.lose_quorum()
    before = site.read_files()
    with pytest.raises(NotArchivedRefused):
        site.remove_alone(recovery_groups=site.firm.groups())
    assert site.read_files() == before


def test_a_frozen_key_stays_until_its_agents_unfreeze_it(site):
    key_id = _add_archived_key(site)
    with site.open_vault() as vault:
        freezes.freeze(vault, key_id, "wrong evidence", [paths.record(key_id, 1)])
    with pytest.raises(FrozenRefused) as refusal:
        site.remove_alone()
    (named,) = re.findall(r"playbook agents with keyops_unfreeze=(\w+)", str(refusal.value))
    office = post.Post(site.firm)
    office.answer_all(office.run(unfreeze=named, reason="the evidence was wrong"))
    office.converge()
    site.remove_alone()
    assert not site.has(key_id)


def test_the_end_of_retention_warns_and_keeps_a_key_that_needs_a_new_archive(site):
    key_id = _add_archived_key(site)
    site.rotate(key_id)
    site.replace_quorum()
    warnings = site.end_retention()
    assert "run the playbook apply" in " ".join(warnings)
    assert site.has(key_id)
    site.archive()
    site.end_retention()
    assert not site.has(key_id)
    assert site.recover(key_id) == key_id


def test_the_end_of_retention_keeps_a_key_on_a_rolled_back_vault(site):
    key_id = _add_archived_key(site)
    site.rotate(key_id)
    site.roll_back()
    assert "rolled back" in " ".join(site.end_retention())
    assert site.has(key_id)


def test_a_key_on_a_token_stays_without_a_quorum_unless_waived(site):
    site.use_token()
    key_id = _add_archived_key(site)
    site.lose_quorum()
    for path in ("absent", "regenerate", "retire_host"):
        with pytest.raises(NotArchivedRefused, match="today's agents cannot recover it"):
            PATHS[path](site, key_id)()
    assert site.has(key_id)
    site.keys[0]["destroy_unarchived"] = True
    site.retire()
    assert not site.has(key_id)


def test_a_key_on_a_token_stays_on_a_rolled_back_vault(site):
    site.use_token()
    key_id = _add_archived_key(site)
    site.roll_back()
    with pytest.raises(VaultRolledBack):
        site.remove_alone()
    assert site.has(key_id)


def test_a_signing_key_on_a_token_needs_no_vault_unless_its_certificate_encrypts(site):
    site.use_token()
    item = site.declare(usage="signature")
    (row,) = site.host.run("private_key", keys=site.keys, vault=None)["results"]
    certificate = site.certify_public_key(row["public_key"])
    item["certificate"] = str(certificate)
    with pytest.raises(NotArchivedRefused, match="allows encryption"):
        site.remove_alone(vault=None)
    assert site.has(row["key_id"])
    certificate.unlink()
    site.remove_alone(vault=None)
    assert not site.has(row["key_id"])


@pytest.mark.parametrize(("usage", "is_waived"), [("signature", True), ("key_agreement", False)])
def test_delivery_to_a_card_waives_the_archive_only_of_a_signing_key(usage, is_waived):
    exports = [{"format": "token", "keys": [{"key": "/keys/alice.key"}]}]
    rows = [{"format": "token", "keys": [{"key": "/keys/alice.key", "usage": usage}]}]
    (item,) = delivered_keys(exports, rows)
    assert item.get("destroy_unarchived", False) == is_waived
