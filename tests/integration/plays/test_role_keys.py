# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that a team's own roles declare, with the real ansible-playbook. test_key_lists.py has the lists' rules."""

import json
import subprocess

import pytest
from faults.outside import key_id
from issuers import authorities
from plays import story
from plays.project import Project, list_names, read_certificate


@pytest.fixture
def project(tmp_path):
    """A project with a CA on the controller, and the role shop with its line in the inventory."""
    project = Project(tmp_path)
    ca = authorities.authority(tmp_path / "ca", days=900)
    project.variables["keyops_issuer"] = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}
    tls = {"key": f"{project.keys}/shop/tls.key", "purpose": "tls_server", "names": ["{{ shop_name }}"]}
    project.add_role("shop", [tls], shop_name="shop.example.com")
    return project


@pytest.fixture
def certificate(project):
    return project.keys / "shop/tls.pem"


def add_vault(project):
    agents = [story.make_agent(project.directory, name, "EC:P-256") for name in ("anna", "ben")]
    project.variables["keyops_vault"] = {"path": f"{project.directory}/vault/vault.db", "create": True}
    group = {"name": "office", "threshold": 2, "agents": [agent.option() for agent in agents]}
    project.variables["keyops_recovery_groups"] = [group]


def replace_key(project, *arguments):
    current = key_id(project.keys / "shop/tls.key")
    return project.run("rotate", "-e", f"keyops_rotate_key_ids={current}", *arguments)


def plant_certificate(project, certificate):
    """Replace the certificate with one for the same key, whose name the host has chosen."""
    extensions = ["subjectAltName=DNS:bank.example.com", "keyUsage=digitalSignature", "basicConstraints=CA:FALSE"]
    command = ["openssl", "req", "-x509", "-key", project.keys / "shop/tls.key", "-subj", "/CN=bank.example.com"]
    subprocess.run([*command, *(f"-addext={text}" for text in extensions), "-out", certificate], check=True)
    for note in project.directory.glob("state-web1/**/*.json"):
        if '"asked"' in note.read_text():
            note.unlink()


def test_the_result_tells_the_caller_what_has_changed(project, certificate):
    result_file = project.directory / "result.json"
    save = {"ansible.builtin.copy": {"dest": str(result_file), "content": "{{ keyops_provisioned.by_key | to_json }}"}}
    key = project.keys / "shop/tls.key"
    project.add_role("shop", [{"key": str(key), "purpose": "tls_server", "names": ["{{ shop_name }}"]}], save)

    def provision(name):
        project.variables["shop_name"] = name
        project.play("shop").require_success()
        return json.loads(result_file.read_text())[str(key)]

    first, renamed, repeated = provision("a.example.com"), provision("b.example.com"), provision("b.example.com")

    unchanged = {"key_id": key_id(key), "certificate": str(certificate), "key_changed": False}
    assert first == {**unchanged, "key_changed": True, "certificate_changed": True, "changed": True}
    assert renamed == {**unchanged, "certificate_changed": True, "changed": True}
    assert repeated == {**unchanged, "certificate_changed": False, "changed": False}


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", ["provision", "rotate", "archive"])
def test_only_the_role_creates_its_first_key(project, playbook):
    add_vault(project)
    orders = {"key": f"{project.keys}/shop/orders.key", "usage": "key_agreement", "owner": "no-such-account"}
    tls = {"key": f"{project.keys}/shop/tls.key", "purpose": "tls_server", "names": ["shop.example.com"]}
    project.add_role("shop", [orders, {**tls, "fullchain": f"{project.keys}/shop/chain.pem", "reload": "shop"}])
    project.hosts["web1"]["keyops_keys"] = [{"key": f"{project.keys}/own.key", "usage": "key_agreement"}]
    project.variables["keyops_strict"] = True
    if playbook != "provision":
        project.run("provision").require_success()

    text = project.run(playbook).require_success()

    assert "orders.key: the role shop has not created its key yet" in text
    assert [path.name for path in project.keys.iterdir()] == ["own.key"]


@pytest.mark.full
@pytest.mark.parametrize("playbook", ["provision", "rotate"])
def test_only_the_role_obtains_its_first_certificate(project, certificate, playbook):
    project.add_role("early", [{"key": f"{project.keys}/shop/tls.key", "usage": "authentication"}])
    del project.hosts["web1"]["keyops_keys__shop"]
    project.play("early").require_success()
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}

    assert "the role shop has not created its certificate yet" in project.run(playbook).require_success()
    assert not certificate.exists()


def test_a_role_parameter_is_refused_before_anything_changes(project):
    text = project.play({"role": "shop", "shop_name": "other.example.com"}).require_failure()

    assert "tls.key: this call and the inventory's keyops_keys__shop differ in names" in text
    assert not list(project.keys.iterdir())


def test_the_playbooks_keep_the_names_until_the_role_changes_them(project, certificate):
    project.play("shop").require_success()
    first = read_certificate(certificate)
    project.variables["shop_name"] = "new.example.com"

    assert "keeps other names" in project.run("provision").require_success()
    assert read_certificate(certificate) == first
    assert "keeps other names" in replace_key(project).require_success()
    assert read_certificate(certificate).public_key() != first.public_key()
    assert list_names(certificate) == ["shop.example.com"]

    project.play("shop").require_success()
    assert list_names(certificate) == ["new.example.com"]


@pytest.mark.full
def test_a_host_cannot_choose_its_names_with_a_certificate_of_its_own(project, certificate):
    project.play("shop").require_success()
    plant_certificate(project, certificate)

    assert "vouches for that certificate" in replace_key(project).require_failure()

    certificate.unlink()
    project.play("shop").require_success()
    replace_key(project).require_success()
    assert list_names(certificate) == ["shop.example.com"]


@pytest.mark.full
@pytest.mark.parametrize("is_planted", [False, True], ids=["issued", "planted"])
def test_a_ca_that_a_role_declares_on_another_host_vouches_for_its_certificates(project, certificate, is_planted):
    root = {"key": f"{project.keys}/ca/root.key", "purpose": "ca", "names": ["Root"], "issuer": "self_signed"}
    project.add_role("pki", [root])
    project.hosts["ca1"] = {"keyops_keys__pki": {"role": "pki"}}
    authority = {"host": "ca1", "key": root["key"], "certificate": f"{project.keys}/ca/root.pem"}
    project.variables["keyops_issuer"] = {"authority": authority}
    project.play("pki", hosts="ca1").require_success()
    project.play("shop").require_success()
    project.variables["shop_name"] = "new.example.com"
    if is_planted:
        plant_certificate(project, certificate)
    old_key = key_id(project.keys / "shop/tls.key")

    result = replace_key(project)

    if is_planted:
        assert "vouches for that certificate" in result.require_failure()
        assert key_id(project.keys / "shop/tls.key") == old_key
    else:
        result.require_success()
        assert key_id(project.keys / "shop/tls.key") != old_key
        assert list_names(certificate) == ["shop.example.com"]


@pytest.mark.full
def test_names_from_facts_are_gathered_for_a_roles_list(project, certificate):
    project.variables["shop_name"] = "{{ ansible_facts.hostname }}.example.com"
    project.play("shop").require_success()
    names = list_names(certificate)

    assert "keeps other names" not in replace_key(project).require_success()
    assert list_names(certificate) == names


@pytest.mark.full
def test_a_bad_line_stops_only_its_host_with_one_error(project):
    project.hosts["web2"] = {"keyops_keys": [{"key": f"{project.keys}/web2.key", "usage": "signature"}]}
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shpo"}

    text = project.run("provision").require_failure()

    assert "keyops_keys__shop: the role shpo is in no collection" in text
    assert "lookup plugin" not in text
    assert (project.keys / "web2.key").exists()


@pytest.mark.full
@pytest.mark.parametrize(("first_role", "is_hidden"), [("keyops.lifecycle.provision", True), ("empty", False)])
def test_a_roles_vars_hide_the_inventorys_list_only_from_other_calls(project, first_role, is_hidden):
    project.hosts["web1"] = {"keyops_keys": [{"key": f"{project.keys}/www.key", "usage": "signature"}]}
    project.variables["keyops_strict"] = True
    project.write("roles/empty/tasks/main.yml", [])
    project.write("roles/old/vars/main.yml", {"keyops_keys": [{"key": f"{project.keys}/a.key", "usage": "signature"}]})
    project.write("roles/old/tasks/main.yml", [{"include_role": {"name": "keyops.lifecycle.provision"}}])

    text = project.play(first_role, "old").require_success()

    assert ("keyops_keys in vars/ of the role old applies to the whole play" in text) == is_hidden


def test_several_roles_share_the_fact_of_recipients_and_are_warned_of_a_common_key(project):
    add_vault(project)
    project.hosts["web1"] = {}
    project.variables["keyops_strict"] = True
    for name in ("shop", "wiki"):
        identity = {"key": f"{project.keys}/{name}.txt", "format": "age", "usage": "key_agreement"}
        tls = {"key": f"{project.keys}/host.key", "purpose": "tls_server", "names": [f"{name}.example.com"]}
        project.add_role(name, [identity, tls])
    show = {"debug": {"msg": "FACT {{ ansible_facts.keyops_age_recipients | map('basename') | join(' ') }}"}}

    text = project.play("shop", "wiki", post_tasks=[show]).require_success()

    assert "FACT shop.txt wiki.txt" in text
    # ansible-core 2.16 wraps a warning, also within a path.
    warning = f"the roles shop and wiki declare {project.keys}/host.key differently"
    assert warning.replace(" ", "") in text.replace(" ", "")
