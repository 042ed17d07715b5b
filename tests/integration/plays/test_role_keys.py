# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that a team's own roles declare, with the real ansible-playbook. test_key_lists.py has the lists' rules."""

import json
import re

import pytest
from cryptography import x509
from faults.outside import key_id
from issuers import authorities
from plays import story
from plays.project import Project, list_names, read_certificate


@pytest.fixture
def project(tmp_path):
    """A project with a CA on the controller, and the role shop with a list of its own."""
    project = Project(tmp_path)
    ca = authorities.authority(tmp_path / "ca", days=900)
    project.variables["keyops_issuer"] = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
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


def test_the_result_tells_the_caller_what_has_changed(project, certificate):
    result_file = project.directory / "result.json"
    save = {"ansible.builtin.copy": {"dest": str(result_file), "content": "{{ keyops_provisioned.by_key | to_json }}"}}
    key = project.keys / "shop/tls.key"
    item = {"key": str(key), "purpose": "tls_server", "names": ["{{ shop_name }}"], "verify": False}
    project.add_role("shop", [item], save)

    def provision(name):
        project.variables["shop_name"] = name
        project.play("shop").require_success()
        return json.loads(result_file.read_text())[str(key)]

    first, renamed, repeated = provision("a.example.com"), provision("b.example.com"), provision("b.example.com")

    unchanged = {"key_id": key_id(key), "certificate": str(certificate), "key_changed": False}
    assert first == {**unchanged, "key_changed": True, "certificate_changed": True, "changed": True}
    assert renamed == {**unchanged, "certificate_changed": True, "changed": True}
    assert repeated == {**unchanged, "certificate_changed": False, "changed": False}


def test_compromise_replaces_in_one_run_a_key_that_a_role_passes_on(project, certificate):
    add_vault(project)
    key = project.keys / "shop/tls.key"
    tls = {"key": str(key), "purpose": "tls_server", "names": ["{{ ansible_facts.hostname }}.example.com"]}
    tls["verify"] = False  # no server uses it
    project.add_listed_role("shop", [tls, {"key": f"{project.keys}/shop/orders.key", "usage": "key_agreement"}])
    assert "keyops_keys" not in "".join(re.findall(r"WARNING\]:.{200}", project.play("shop").require_success()))
    stolen_id, stolen_certificate, names = key_id(key), read_certificate(certificate), list_names(certificate)

    theft = {"keyops_compromised_keys": [stolen_id], "keyops_reason": "theft"}
    project.run("compromise", "-e", json.dumps(theft)).require_success()

    assert key_id(key) != stolen_id
    assert list_names(certificate) == names
    (crl,) = project.directory.glob("ca/ca-records/*/crl.pem")
    assert [entry.serial_number for entry in x509.load_pem_x509_crl(crl.read_bytes())] == [
        stolen_certificate.serial_number
    ]
    assert "changed=0" in project.play("shop").require_success()


@pytest.mark.full
def test_the_name_of_a_role_in_place_of_a_list_stops_only_its_host_with_one_error(project):
    project.hosts["web2"] = {"keyops_keys": [{"key": f"{project.keys}/web2.key", "usage": "signature"}]}
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}

    text = project.run("provision").require_failure()

    assert "keyops_keys__shop: it must be a list of keys, and not the name of a role" in text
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

    result = project.play(first_role, "old")

    assert result.status == (2 if is_hidden else 0), result.text
    assert ("keyops_keys in vars/ of the role old applies to the whole play" in result.text) == is_hidden


def test_several_roles_share_the_fact_of_recipients_and_fail_for_a_common_key(project):
    add_vault(project)
    project.hosts["web1"] = {}
    project.variables["keyops_strict"] = True
    for name in ("shop", "wiki"):
        identity = {"key": f"{project.keys}/{name}.txt", "format": "age", "usage": "key_agreement"}
        tls = {"key": f"{project.keys}/host.key", "purpose": "tls_server", "names": [f"{name}.example.com"]}
        project.add_role(name, [identity, tls])
    show = {"debug": {"msg": "FACT {{ ansible_facts.keyops_age_recipients | map('basename') | join(' ') }}"}}

    text = project.play("shop", "wiki", post_tasks=[show]).require_failure()

    assert "FACT shop.txt wiki.txt" in text
    assert f"the roles shop and wiki declare {project.keys}/host.key differently" in text
