# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbooks do with a role's secrets and facts, and how the role's own call warns of that."""

import pytest
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible.template import Templar
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from cryptography.hazmat.primitives.asymmetric import ec
from plays.project import Project

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages, withheld_secrets
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
    WrongPassphrase,
    WrongPin,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import pkcs12_open, service_keystores
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.recovery import withheld_destinations
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import session
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    ansible_internals,
    key_lists,
    lookup_trials,
    nightly_differences,
    role_drift,
    task_messages,
)

SECRET = "the-real-one-0123456789"
ORDERS = {"key": "/etc/shop/orders.key", "usage": "key_agreement", "passphrase": "{{ shop_secret | default(omit) }}"}
TLS = {"key": "/etc/shop/tls.key", "purpose": "tls_server", "names": ["shop.example.com"]}
FACTS = {"ansible_os_family": "Debian", "ansible_fqdn": "web1.example.com"}
RELATIVE_PASSWORD = "{{ lookup('password', 'credentials/' ~ inventory_hostname) }}"


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    project = Project(tmp_path)
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}
    (tmp_path / "credentials").mkdir()
    (tmp_path / "credentials/web1").write_text(SECRET)
    return project


@pytest.fixture(autouse=True)
def playbooks(tmp_path, monkeypatch):
    """The directory of the playbooks in a stand-in for the installed collection."""
    directory = tmp_path / "installed/lifecycle/playbooks"
    directory.mkdir(parents=True)
    monkeypatch.setattr(lookup_trials, "COLLECTION", directory.parent)
    monkeypatch.setattr(nightly_differences, "_PLAYBOOKS", str(directory))
    monkeypatch.setitem(nightly_differences._DIRECTORIES, "playbook_dir", str(directory))
    return directory


def start_run(project, directory, facts):
    loader = DataLoader()
    loader.set_basedir(str(directory))
    inventory = InventoryManager(loader, [str(project.write_inventory())])
    manager = VariableManager(loader, inventory)
    manager.set_host_facts("web1", dict(facts))
    variables = ansible_internals.read_host_variables("web1", {"hostvars": HostVars(inventory, manager, loader)})
    return Templar(loader), variables


def read_at_night(project, playbooks):
    return key_lists.evaluate_all(*start_run(project, playbooks, {}))


def call_role(project, **of_play):
    """Return the warnings of the role's own call, in a play with facts."""
    templar, variables = start_run(project, project.directory, FACTS)
    play = project.write("play.yml", {"keyops_keys": "{{ shop_keyops_keys }}", **of_play})
    defaults = ansible_internals.load_variables(f"{project.directory}/roles/shop/defaults/main.yml", DataLoader())
    own = {**defaults, **variables, **ansible_internals.load_variables(str(play), DataLoader())}
    with messages.hold() as reported:
        role_drift.check(templar, own)
    warnings = task_messages.publish({}, reported, own["inventory_hostname"]).get("warnings", [])
    assert SECRET not in str(warnings)
    return warnings


@pytest.mark.parametrize(
    ("secret", "reason", "suspect"),
    [
        (RELATIVE_PASSWORD, "credentials/web1, which is in the installed collection", "the lookup password"),
        ("{{ lookup('password', playbook_dir ~ '/credentials/web1') }}", "installed collection", "playbook_dir"),
        ("{{ lookup('password', '../web1') | hash('sha256') }}", "installed collection", "the lookup password"),
        ("{{ lookup('file', 'credentials/web1') }}", "does not find credentials/web1", "the lookup file"),
    ],
)
def test_a_relative_secret_is_withheld_and_the_own_call_warns(project, playbooks, secret, reason, suspect):
    project.add_role("shop", [ORDERS, TLS], shop_secret=secret)

    orders, tls = read_at_night(project, playbooks)
    [warning] = call_role(project)

    assert reason in withheld_secrets.find_reason(orders["passphrase"])
    assert tls == {**TLS, "_role": "shop"}
    assert suspect in warning
    assert "keyops.lifecycle.apply" in warning
    assert list(playbooks.parent.rglob("*")) == [playbooks]
    assert not (project.directory.parent / "web1").exists()


@pytest.mark.parametrize(
    "keys",
    [
        "{{ shop_items + [] }}",
        "{{ [{'key': '/a.key'}] | map('combine', {'passphrase': shop_secret}) | list }}",
    ],
)
def test_a_secret_is_also_withheld_in_a_list_that_an_expression_builds(project, playbooks, keys):
    project.add_role("shop", keys, shop_items=[ORDERS], shop_secret=RELATIVE_PASSWORD)

    [item] = read_at_night(project, playbooks)

    assert withheld_secrets.find_reason(item["passphrase"])
    assert len(call_role(project)) == 1
    assert list(playbooks.iterdir()) == []


@pytest.mark.parametrize("lookup", ["file", "password"])
def test_an_existing_file_in_the_collection_is_not_used(project, playbooks, lookup):
    (playbooks / "stray").write_text("invented")
    project.add_role("shop", [ORDERS], shop_secret=f"{{{{ lookup('{lookup}', 'stray', errors='ignore') }}}}")

    assert "installed collection" in withheld_secrets.find_reason(read_at_night(project, playbooks)[0]["passphrase"])


@pytest.mark.parametrize("lookup", ["file", "password"])
def test_the_warning_of_a_relative_secret_names_the_existing_file(project, lookup):
    project.add_role("shop", [ORDERS], shop_secret=f"{{{{ lookup('{lookup}', 'credentials/web1') }}}}")

    [warning] = call_role(project)

    assert f"must name the existing file: this call reads {project.directory}/credentials/web1." in warning


def test_the_secret_of_a_roles_issuer_is_withheld(project, playbooks):
    project.add_role("shop", [TLS])
    project.write("roles/shop/vars/main.yml", {"keyops_issuer": {"authority": {"passphrase": RELATIVE_PASSWORD}}})

    assert withheld_secrets.find_reason(read_at_night(project, playbooks)[0]["issuer"]["authority"]["passphrase"])


@pytest.mark.parametrize(
    "secret",
    [
        SECRET,
        "{{ lookup('password', inventory_dir ~ '/../credentials/web1') }}",
        "{{ lookup('file', inventory_dir ~ '/../credentials/web1') }}",
        "{{ lookup('file', lookup('first_found', ['/absent', inventory_dir ~ '/../credentials/web1'])) }}",
        "{{ lookup('file', 'absent', errors='ignore') or given }}",
        "{{ given | default(lookup('password', 'credentials/other')) }}",
        "{{ given if true else lookup('password', 'credentials/other') }}",
        "{{ lookup('env', 'SHOP_SECRET') }}",
    ],
)
def test_a_secret_that_is_the_same_at_night_is_used_without_a_warning(project, playbooks, monkeypatch, secret):
    monkeypatch.setenv("SHOP_SECRET", SECRET)
    project.add_role("shop", [ORDERS], shop_secret=secret, given=SECRET)

    assert read_at_night(project, playbooks)[0]["passphrase"] == SECRET
    assert call_role(project, file="a variable with the name of a lookup") == []
    assert list(playbooks.iterdir()) == []


def test_a_link_from_the_collection_to_the_project_is_followed(project, playbooks):
    (playbooks / "credentials").symlink_to(project.directory / "credentials")
    project.add_role("shop", [ORDERS], shop_secret=RELATIVE_PASSWORD)

    assert read_at_night(project, playbooks)[0]["passphrase"] == SECRET


def test_an_optional_file_that_only_the_own_call_finds_is_named(project):
    project.add_role("shop", [ORDERS], shop_secret="{{ lookup('file', 'credentials/web1', errors='ignore') }}")

    assert "the lookup file" in call_role(project)[0]


@pytest.mark.parametrize("defaults", [{}, {"shop_secret": "another"}])
def test_a_secret_that_only_the_play_has_is_named(project, defaults):
    project.add_role("shop", [ORDERS], **defaults)

    [warning] = call_role(project, shop_secret=SECRET)

    assert "same passphrase for /etc/shop/orders.key" in warning
    assert "value of shop_secret" in warning


def test_a_secret_that_the_role_adds_to_its_list_is_named(project):
    project.add_role("shop", [TLS])

    assert "same passphrase" in call_role(project, keyops_keys=[{**TLS, "passphrase": "{{ undef() }}"}])[0]


@pytest.mark.parametrize(("passed", "count"), [(SECRET, 0), ("another", 1)])
def test_an_item_that_is_already_evaluated_is_compared_by_value(project, passed, count):
    project.add_role("shop", [ORDERS], shop_secret=SECRET)

    assert len(call_role(project, keyops_keys=[{**ORDERS, "passphrase": passed}])) == count


def test_an_encrypted_secret_that_was_loaded_twice_is_the_same(project):
    project.add_role("shop", [ORDERS])
    lines = VaultLib().encrypt(SECRET, VaultSecret(b"password")).decode().replace("\n", "\n  ")
    with (project.directory / "roles/shop/defaults/main.yml").open("a") as file:
        file.write(f"shop_secret: !vault |\n  {lines}\n")

    assert call_role(project) == []


@pytest.mark.parametrize("keys", [[ORDERS], "{{ shop_items + [] }}"])
@pytest.mark.parametrize(
    "secret",
    [
        "{{ lookup('pipe', 'touch ' ~ made) }}",
        "{{ lookup('password', made) }}",
        "{{ lookup('pipe', 'touch ' ~ made) ~ lookup('file', '/absent') }}",
    ],
)
def test_the_comparison_lets_no_lookup_store_a_secret(project, keys, secret):
    made = project.directory / "made"
    project.add_role("shop", keys, shop_items=[ORDERS], shop_secret=secret, made=str(made))

    assert call_role(project) == []
    assert not made.exists()


@pytest.mark.parametrize(
    ("options", "suspect"),
    [
        ({"key": "/etc/{{ ansible_facts.os_family }}/tls.key"}, "the fact ansible_facts.os_family,"),
        ({"group": "{{ ansible_os_family | default('root') }}"}, "the fact ansible_os_family,"),
        ({"group": "{{ hostvars[inventory_hostname].ansible_os_family }}"}, "the fact ansible_os_family,"),
        ({"passphrase": "{{ ansible_facts['fqdn'] }}"}, "the fact ansible_facts.fqdn,"),
        ({"names": ["{{ lookup('file', 'name') }}"]}, "the lookup file,"),
        ({"key": "{{ playbook_dir }}/tls.key"}, "playbook_dir,"),
        ({"passphrase": "{{ lookup('template', 'secret.j2') }}"}, "the lookup template,"),
    ],
)
def test_a_fact_or_a_relative_path_in_an_option_is_named(project, options, suspect):
    (project.directory / "name").write_text("shop.example.com")
    project.add_role("shop", [{**TLS, **options}])

    [warning] = call_role(project)

    assert warning.startswith("keyops_keys__shop: ")
    assert suspect in warning


@pytest.mark.parametrize(
    "options",
    [
        {"names": ["{{ ansible_facts.fqdn }}"]},
        {"names": ["{{ ansible_fqdn | default(inventory_hostname) }}"]},
        {"request": {"subject": "CN={{ ansible_fqdn }}"}},
        {"names": ["{{ ansible_fqdn }}"], "group": "{{ ansible_os_family | default('Debian') }}"},
        {"names": ["{{ ansible_fqdn }}"], "group": "{{ lookup('file', inventory_dir ~ '/hosts.yml') | length }}"},
    ],
)
def test_names_from_facts_and_facts_without_effect_cause_no_warning(project, options):
    project.add_role("shop", [{**TLS, **options}])

    assert call_role(project) == []


def test_a_placeholder_neither_encrypts_nor_decrypts_a_key():
    key = key_file.from_cryptography(ec.generate_private_key(ec.SECP256R1()))
    placeholder = withheld_secrets.build("the reason")

    with pytest.raises(WrongPassphrase, match="the reason"):
        key_file.serialize(key, placeholder)
    with pytest.raises(WrongPassphrase, match="the reason"):
        key_file.load(key_file.serialize(key), placeholder)
    with pytest.raises(WrongPassphrase, match="the reason"):
        pkcs12_open.decrypt(b"", placeholder)
    with pytest.raises(OptionError, match="the reason"):
        service_keystores.check_password(placeholder)


@pytest.mark.parametrize(
    ("passphrase", "is_advised"), [("mistyped", True), (withheld_secrets.build("a reason"), False)]
)
def test_only_a_passphrase_that_was_tried_gets_advice_on_changing_it(tmp_path, passphrase, is_advised):
    path = tmp_path / "a.key"
    path.write_bytes(key_file.serialize(key_file.from_cryptography(ec.generate_private_key(ec.SECP256R1())), SECRET))

    with pytest.raises(WrongPassphrase) as raised, key_files.explain_passphrase_change(passphrase):
        key_files.read_facts(str(path), passphrase)

    assert ("To change a passphrase" in str(raised.value)) == is_advised


def test_a_placeholder_is_not_tried_on_a_token():
    with pytest.raises(WrongPin, match="the reason"), session.opened(None, withheld_secrets.build("the reason")):
        pass


@pytest.mark.parametrize("option", ["passphrase", "pin"])
def test_recovery_refuses_only_the_key_with_a_placeholder(option):
    withheld = {"key": "/a.key", "key_id": "a", option: withheld_secrets.build("the reason")}

    stores = withheld_destinations.open_all([withheld, {"key": "/b.key", "key_id": "b", option: SECRET}])

    assert list(stores) == ["a"]
    assert not stores["a"].is_installed(withheld, "")
    with pytest.raises(WrongPassphrase, match=r"/a\.key: the reason"):
        stores["a"].prepare_installation("a", None, {})
