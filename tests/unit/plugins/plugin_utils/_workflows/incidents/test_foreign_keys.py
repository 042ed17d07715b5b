# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The retirement of mail1 leaves the key files that mail2 holds, but removes a copy that is known to be separate."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import HostError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import mounts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.survey import read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing, unfinished_incidents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import foreign_keys


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


@pytest.fixture
def second(site):
    machine = site.firm.scene.machine("mail2")
    machine.hosts = site.host.hosts
    return machine


@pytest.fixture
def mount(site, monkeypatch):
    """Return a function that puts the site's directory on a volume of this type, or with None on the root's."""

    def set_table(file_system: str | None) -> None:
        table = [mounts.Mount("/", 1, "ext4")]
        if file_system:
            table.append(mounts.Mount(str(site.directory.resolve()), 2, file_system))
        monkeypatch.setattr(mounts, "read_table", lambda: table)

    return set_table


def use_inventory(monkeypatch, **facts) -> None:
    inventory = foreign_keys.Inventory(**facts)
    monkeypatch.setattr(foreign_keys, "Inventory", lambda: inventory)


def add_certified_key(site: Site, usage: str = "signature") -> dict:
    item = site.declare("mail", usage)
    site.generate()
    item["certificate"] = str(site.key_dir / "mail.pem")
    site.certify(item["key"], Path(item["certificate"]), "digitalSignature" if usage == "signature" else "keyAgreement")
    site.provision()
    return item


def provision(site: Site, machine, item: dict) -> None:
    machine.run("private_key", keys=[item])
    if item["usage"] == "key_agreement":
        machine.run("key_archive", keys=[{"key": item["key"]}], key_owner="owner", recovery_groups=site.firm.groups())


def test_a_retirement_on_another_hosts_machine_changes_nothing(site, second):
    item = add_certified_key(site)
    Path(item["key"]).unlink()
    Path(item["certificate"]).unlink()
    provision(site, second, item)
    before = site.read_files()

    with pytest.raises(HostError, match=r"has keys of mail2.*another machine.*keyops_host_is_gone=true"):
        site.retire()
    assert (site.read_files(), site.revoked) == (before, [])
    with site.open_vault() as vault:
        assert not standing.read_host(vault, "mail1").is_retired

    site.retire(is_gone=True)
    assert len(site.revoked) == 1
    site.retire()
    assert site.read_files() == before


def test_a_key_that_is_only_another_hosts_stays_despite_a_waiver(site, second):
    own = add_certified_key(site)
    foreign = site.declare("other", "signature", destroy_unarchived=True)
    provision(site, second, foreign)
    result = site.retire()
    assert Path(foreign["key"]).exists()
    assert not Path(own["key"]).exists()
    assert "the vault knows it only on mail2" in " ".join(result["lines"])


@pytest.mark.parametrize("usage", ["signature", "key_agreement"])
def test_a_shared_file_is_removed_with_its_last_holder(site, second, usage):
    item = add_certified_key(site, usage)
    provision(site, second, item)
    result = site.retire()
    assert Path(item["key"]).exists()
    assert site.revoked == []
    assert "mail2 may use this very file" in " ".join(result["lines"])

    second.run("host_retirement", host="mail2", reason="replaced", finish=True, recovery_groups=site.firm.groups())
    site.retire()
    assert not Path(item["key"]).exists()


@pytest.mark.parametrize(
    ("file_system", "is_same_machine", "stays"), [(None, False, False), (None, True, True), ("ext4", False, True)]
)
def test_a_file_at_the_same_path_is_separate_only_on_another_machines_system_volume(
    site, second, mount, monkeypatch, file_system, is_same_machine, stays
):
    item = add_certified_key(site, "key_agreement")
    provision(site, second, item)
    mount(file_system)
    use_inventory(monkeypatch, may_be_same_machine=lambda _host: is_same_machine)
    site.retire()
    assert Path(item["key"]).exists() == stays


@pytest.mark.parametrize(("file_system", "stays"), [("ext4", False), ("nfs4", True)])
def test_a_file_that_another_host_has_at_another_path_stays_only_on_a_share(site, second, mount, file_system, stays):
    item = add_certified_key(site, "key_agreement")
    copies = {option: shutil.copy(item[option], second.folder) for option in ("key", "certificate")}
    provision(site, second, {**item, **copies})
    mount(file_system)
    rows = site.retire()["results"]
    assert Path(item["key"]).exists() == stays
    assert [row["old"][0]["_other_holders"] for row in rows] == ([] if stays else [["mail2"]])


def test_a_signing_key_without_a_certificate_stays_for_a_host_that_declares_it(site, second, monkeypatch):
    item = site.declare("release", "signature")
    site.generate()
    provision(site, second, item)
    use_inventory(monkeypatch, read_declared=lambda _host: declarations.read_leniently([item]))
    site.retire()
    assert Path(item["key"]).exists()


def test_the_report_names_a_key_that_was_not_found(site):
    item = add_certified_key(site)
    Path(item["key"]).unlink()
    report = " ".join(site.retire()["lines"])
    assert "Not found, so not destroyed" in report
    assert item["key"] in report


def test_an_exported_directory_is_a_network_share(site, mount, monkeypatch):
    exports = site.directory / "etab"
    exports.write_text(f"{site.key_dir.resolve()}\t*(rw,sync)\n")
    monkeypatch.setattr(mounts, "_EXPORTS", str(exports))
    mount(None)
    inside, outside = str(site.key_dir / "a.key"), f"{site.key_dir}2/a.key"
    assert mounts.classify([inside, outside]) == {inside: "network", outside: "system"}


def list_keys_to_revoke(site: Site) -> set[str]:
    with site.open_vault() as vault:
        archives = read_survey(vault, site.firm.groups()).archives
        steps = unfinished_incidents.find(vault, archives, site.host.hosts, {})
    return {step.key_id for step in steps if step.certificate}


def test_a_key_that_was_left_to_another_host_needs_no_revocation_until_it_ends(site, second):
    item = add_certified_key(site, "key_agreement")
    provision(site, second, item)
    Path(item["key"]).unlink()
    Path(item["certificate"]).unlink()
    item["lost"] = "replace"
    key_id = site.generate()
    site.certify(item["key"], Path(item["certificate"]), "keyAgreement")
    site.provision()

    assert "the key stays for mail2" in " ".join(site.retire()["lines"])
    assert list_keys_to_revoke(site) == set()
    assert not site.retire(until="begin")["changed"]

    site.retire(until="begin", is_gone=True)
    assert list_keys_to_revoke(site) == {key_id}
    site.retire(is_gone=True)
    assert list_keys_to_revoke(site) == set()


def test_a_shared_identity_file_is_removed_with_its_last_holder(site, second):
    item = site.declare("sops", "key_agreement", format="age", algorithm="x25519")
    site.provision()
    second.run(
        "key_archive", keys=[{"key": f"{item['key']}#age"}], key_owner="owner", recovery_groups=site.firm.groups()
    )
    before = Path(item["key"]).read_bytes()

    result = site.retire()
    assert Path(item["key"]).read_bytes() == before
    assert "mail2 may use this very file" in " ".join(result["lines"])

    second.run("host_retirement", host="mail2", reason="replaced", finish=True, recovery_groups=site.firm.groups())
    site.retire()
    assert not Path(item["key"]).exists()
