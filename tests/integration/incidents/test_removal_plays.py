# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbooks and roles decide before they remove a key or create a vault, and the remedies that they print."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
import yaml
from agents import first_proofs
from issuers.authorities import authority
from plays import host_side, local_play
from rotation import removal_site
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import HostRefused

RETIRE = "retire_host -e keyops_host=mail1 -e keyops_reason=replaced"


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _succeed(site: Site, command: str, **variables: object) -> str:
    status, output = site.play(command, **variables)
    assert status == 0, output[-2000:]
    return output


def _fail(site: Site, command: str, error_class: str, **variables: object) -> str:
    status, output = site.play(command, **variables)
    assert status != 0, output[-2000:]
    assert f'"error_class": "{error_class}"' in output, output[-2000:]
    return output


def _record_new_group(site: Site) -> None:
    """Record the changed group without a handover. The run may fail, because no quorum is left for the old keys."""
    (group,) = site.firm.groups()
    group.update(lost=["anna", "ben"], successors={"anna": "dora", "ben": "emil"})
    site.play("agents", keyops_recovery_groups=[group])


def _add_archived_key(site: Site) -> str:
    site.declare()
    site.provision()
    return site.generate()


@pytest.mark.full
def test_a_reinstalled_host_under_another_account_starts_no_second_vault(site):
    _add_archived_key(site)
    shutil.rmtree(site.host.folder / "state")
    Path(site.keys[0]["key"]).unlink()
    second = site.directory / "colleague" / "vault.db"
    for command in ("provision --check", "provision"):
        assert f"no vault at {second}" in _fail(site, command, "VaultUnavailable", keyops_vault={"path": str(second)})
    assert not second.parent.exists()
    assert not Path(site.keys[0]["key"]).exists()


def test_a_mistyped_vault_fails_and_the_printed_command_accepts_a_new_one(site):
    _add_archived_key(site)
    new = Path(site.declare("new")["key"])
    vault = {"path": str(site.firm.path.with_name("valut.db")), "create": True}
    output = _fail(site, "provision", "WrongVault", keyops_vault=vault)
    assert not new.exists()
    assert not Path(vault["path"]).exists()

    site.keys.pop()
    command = re.findall(r"ansible-playbook -i .*?=REASON", output)[0]
    _succeed(site, command.replace("REASON", "lost"), keyops_vault=vault)
    _succeed(site, "archive", keyops_vault=vault)
    first_proofs.add(vault, [site.firm.people[name].folder for name in site.firm.list_present()])
    assert site.remove_alone(vault=vault)["changed"]


def test_provision_keeps_an_absent_key_of_lost_agents(site):
    key_id = _add_archived_key(site)
    site.keys[0]["state"] = "absent"
    site.lose_quorum()
    _fail(site, "provision", "NotArchivedRefused")
    assert site.has(key_id)


@pytest.mark.full
def test_rotate_removes_an_old_key_only_after_apply_has_sealed_it_again(site):
    key_id = _add_archived_key(site)
    site.rotate(key_id)
    site.replace_quorum()
    assert "run the playbook apply" in _succeed(site, "rotate -e keyops_rotate_keep=0d")
    assert site.has(key_id)
    _record_new_group(site)
    _succeed(site, "apply")
    site.prove_once()
    output = _succeed(site, "rotate -e keyops_rotate_keep=0d")
    assert not site.has(key_id), output[-3000:]
    assert site.recover(key_id) == key_id


@pytest.mark.full
def test_deliver_keeps_a_key_of_former_agents_until_apply_has_sealed_it_again(site):
    key_id = _add_archived_key(site)
    export = {"dest": str(site.directory / "owner.p8"), "format": "pkcs8", "password": removal_site.PASSWORD}
    export["keys"] = [{"key": site.keys[0]["key"]}]
    site.replace_quorum()
    assert "run the playbook apply" in _fail(site, "deliver", "NotArchivedRefused", keyops_exports=[export])
    assert site.has(key_id)
    _record_new_group(site)
    _succeed(site, "apply", keyops_exports=[export])
    _succeed(site, "deliver", keyops_exports=[export])
    assert not site.has(key_id)
    assert site.recover(key_id) == key_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_waived", [False, True])
def test_compromise_removes_a_stolen_key_of_former_agents_only_if_waived(site, is_waived):
    key_id = _add_archived_key(site)
    site.rotate(key_id)
    site.replace_quorum()
    site.keys[0].update({"old_keys": "expendable"} if is_waived else {"destroy_unarchived": True})
    status, output = site.play(f"compromise -e keyops_compromised_keys={key_id} -e keyops_reason=stolen")
    assert site.has(key_id) != is_waived, output[-2000:]
    assert (status == 0) == is_waived, output[-2000:]
    assert ("may be the only usable copy" in output) != is_waived


def test_retire_host_revokes_after_its_checks_and_spares_a_delivered_key(site):
    ca = site.directory / "ca"
    shutil.copytree(site.ca.folder, ca)
    issuer = {"authority": {"key": str(ca / "ca.key"), "certificate": str(ca / "ca.pem")}}
    for name in ("own", "alice"):
        request = {"path": str(site.key_dir / f"{name}.csr"), "subject": f"CN={name}"}
        request.update(subject_alt_name=[f"email:{name}@example.com"], extended_key_usage=["emailProtection"])
        site.declare(name, certificate=str(site.key_dir / f"{name}.pem"), request=request)
    _succeed(site, "provision", keyops_issuer=issuer)
    site.prove_once()
    exports, rows = site.export(site.keys[1])
    site.remove_delivered(exports, rows)
    signing = site.declare("signing", "signature")
    key_id = site.host.run("private_key", keys=[signing])["results"][0]["key_id"]
    site.ca = authority(site.directory / "public")
    site.certify(signing["key"], site.key_dir / "public-ca.pem")

    assert "destroy_unarchived: true" in _fail(site, RETIRE, "NotArchivedRefused", keyops_issuer=issuer)
    assert site.has(key_id)
    assert _list_revoked(ca) == []

    signing["destroy_unarchived"] = True
    by_hand = _read_serial(site.key_dir / "public-ca.pem")
    _succeed(site, f"{RETIRE} -e keyops_revoked_by_hand={by_hand}", keyops_issuer=issuer)
    assert _list_revoked(ca) == [_read_serial(site.key_dir / "own.pem")]
    assert not list(site.key_dir.glob("*.key"))


def test_retire_host_has_the_stages_in_the_order_that_the_unit_tests_follow():
    plays = yaml.safe_load((local_play.CHECKOUT / "playbooks/retire_host.yml").read_text())
    (main_play,) = [play for play in plays if play["name"] == "Retire hosts"]
    stages = []
    for task in main_play["tasks"]:
        if "keyops.lifecycle.private_key" in task:
            stages.append("predict" if task.get("check_mode") else "remove")
        elif task.get("ansible.builtin.import_tasks") == "tasks/revoke.yml":
            stages.append("revoke")
        elif "__keyops_stage" in task.get("vars", {}):
            stages.append(task["vars"]["__keyops_stage"])
    assert stages == ["check", "predict", "begin", "list", "revoke", "record", "remove", "finish"]


def _read_serial(certificate: Path) -> str:
    return host_side.openssl("x509", "-in", certificate, "-noout", "-serial").decode().strip().removeprefix("serial=")


def _list_revoked(ca: Path) -> list[str]:
    serials = []
    for crl in ca.rglob("crl.pem"):
        serials += re.findall(r"Serial Number: (\w+)", host_side.openssl("crl", "-in", crl, "-noout", "-text").decode())
    return serials


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("state", ["retired", "compromised"])
def test_the_printed_command_returns_a_host_to_service(site, state):
    site.declare(usage="signature")
    site.provision()
    if state == "retired":
        site.retire()
    else:
        site.compromise(host="mail1")
        Path(site.keys[0]["key"]).unlink()
    with pytest.raises(HostRefused) as refusal:
        site.provision()
    ((playbook, arguments),) = re.findall(r"run (\w+) with (-e .*)", str(refusal.value))
    _succeed(site, f"{playbook} {arguments.replace('REASON', 'rebuilt')}")
    site.provision()
