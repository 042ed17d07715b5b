# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""archive and provision seal the old keys of a rotation to the current agents."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from plays import host_side
from rotation import removal_site
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths

every_playbook = pytest.mark.parametrize("playbook", ["archive", "provision"])


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _add_predecessor(site: Site, **options: object) -> str:
    site.declare(**options)
    key_id = site.generate()
    site.archive()
    site.rotate(key_id)
    return key_id


def _has_second_revision(site: Site, key_id: str) -> bool:
    with site.open_vault() as vault:
        return bool(vault.exists([paths.record(key_id, 2)]))


@every_playbook
@pytest.mark.parametrize("variant", ["plain", "rotation_dir", "passphrase"])
def test_the_new_agents_recover_a_predecessor(site, playbook, variant):
    (site.host.folder / "old").mkdir(mode=0o700)
    options = {"rotation_dir": str(site.host.folder / "old"), "passphrase": removal_site.PASSWORD}
    key_id = _add_predecessor(site, **{name: value for name, value in options.items() if name == variant})
    site.replace_quorum()
    run = getattr(site, playbook)
    assert run()["changed"]
    assert not run()["changed"]
    assert site.recover(key_id) == key_id


@every_playbook
def test_every_generation_is_sealed_again(site, playbook):
    first = _add_predecessor(site)
    second = site.generate()
    site.rotate(second)
    site.replace_quorum()
    getattr(site, playbook)()
    assert _has_second_revision(site, first)
    assert _has_second_revision(site, second)


@every_playbook
@pytest.mark.parametrize(("usage", "algorithm"), [("key_transport", "rsa-2048"), ("signature", "ec-p256")])
def test_a_predecessor_with_another_usage_is_sealed_again(site, playbook, usage, algorithm):
    item = site.declare()
    key_id = site.generate()
    site.archive()
    site.rotate(key_id, usage=usage, algorithm=algorithm)
    item.update(usage=usage, algorithm=algorithm)
    site.declare("other")
    site.generate()
    if usage == "signature":  # only keys with a nonsigning usage are searched for predecessors
        site.declare("old", key=f"{item['key']}.{key_id[:16]}")
    site.replace_quorum()
    getattr(site, playbook)()
    assert _has_second_revision(site, key_id)
    assert site.recover(key_id) == key_id


@every_playbook
def test_check_mode_predicts_the_new_archive_of_a_predecessor(site, playbook):
    key_id = _add_predecessor(site)
    site.replace_quorum()
    site.host.run(
        "key_archive", keys=[{"key": site.keys[0]["key"]}], key_owner="owner", recovery_groups=site.firm.groups()
    )
    before = site.read_files()
    assert getattr(site, playbook)(check_mode=True)["changed"]
    assert not _has_second_revision(site, key_id)
    assert site.read_files() == before


@every_playbook
def test_a_predecessor_of_unchanged_agents_changes_nothing(site, playbook):
    key_id = _add_predecessor(site)
    result = getattr(site, playbook)()
    assert not result["changed"]
    assert result["warnings"] == []
    assert not _has_second_revision(site, key_id)


@every_playbook
def test_a_signing_predecessor_only_warns_and_is_not_archived(site, playbook):
    item = site.declare(usage="signature")
    key_id = site.generate()
    site.certify(item["key"], site.key_dir / "mail.pem")
    site.rotate(key_id, usage="key_agreement")
    item["usage"] = "key_agreement"
    site.replace_quorum()
    result = getattr(site, playbook)()
    assert key_id[:16] in " ".join(result["warnings"])
    assert _has_second_revision(site, site.generate())
    with site.open_vault() as vault:
        assert not vault.exists([paths.record(key_id, 1)])


@every_playbook
def test_an_unreadable_predecessor_is_a_problem_that_stops_no_other_key(site, playbook, reported):
    key_id = _add_predecessor(site)
    old = site.key_dir / f"mail.key.{key_id[:16]}"
    old.write_bytes(host_side.openssl("pkey", "-in", old, "-aes256", "-passout", f"pass:{removal_site.PASSWORD}"))
    site.replace_quorum()
    getattr(site, playbook)()
    assert any(message.id == "unreadable-old-key" and str(old) in message.cause for message in reported)
    assert _has_second_revision(site, site.generate())


def test_a_predecessor_on_a_token_is_kept_until_it_is_sealed_again(site):
    site.use_token()
    key_id = _add_predecessor(site)
    site.replace_quorum()
    assert "run the playbook apply" in " ".join(site.end_retention())
    assert site.has(key_id)
    assert site.provision()["changed"]
    assert not site.archive()["changed"]
    site.end_retention()
    assert not site.has(key_id)
    assert site.archive()["warnings"] == []
    assert site.recover(key_id) == key_id


def test_an_old_key_without_a_note_of_its_rotation_is_removed_as_the_warning_says(site):
    key_id = _add_predecessor(site)
    shutil.rmtree(site.host.folder / "state" / "replaced")
    (warning,) = site.host.run("key_rotation_info", keys=[{"key": site.keys[0]["key"]}])["warnings"]
    assert "use private_key with state: absent" in warning
    site.host.run("private_key", keys=[{"key": warning.partition(":")[0], "state": "absent"}])
    assert not site.has(key_id)
