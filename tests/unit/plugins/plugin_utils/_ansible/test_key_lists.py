# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's lists of keys, and the guard of a role's own call, on Ansible's own inventory and variables."""

import pytest
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from plays.project import Project

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    ansible_internals,
    host_samples,
    key_lists,
    role_drift,
    task_messages,
    unreadable_lists,
    variable_names,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.shared_hsms import DeclaredSharing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import _validate_inventory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import hidden_lists

TLS = {"key": "/etc/shop/tls.key", "purpose": "tls_server", "names": ["{{ shop_name }}"]}
ORDERS = {"key": "/etc/shop/orders.key", "usage": "key_agreement", "archive": False}
WWW = {"key": "/etc/www.key", "usage": "signature"}


class Run:
    """A project's inventory, as the tasks of one run see it."""

    def __init__(self, project, **extra_vars):
        self._project = project
        self._loader = DataLoader()
        self._loader.set_basedir(str(project.directory / "playbooks"))
        inventory = InventoryManager(self._loader, [str(project.write_inventory())])
        self.manager = VariableManager(self._loader, inventory)
        self.manager._extra_vars = extra_vars
        sources = {"ansible_inventory_sources": [f"{project.directory}/inventory"]}
        self.manager._options_vars = {**self.manager._options_vars, **sources}  # all managers share the original
        self.manager.safe_basedir = True
        self._hostvars = HostVars(inventory, self.manager, self._loader)
        self.templar = Templar(self._loader)

    def read_variables(self, host="web1", **of_play):
        """Return a task's variables. Those of the play are loaded from a file, so that they may have templates."""
        written = ansible_internals.load_variables(str(self._project.write("play.yml", of_play)), DataLoader())
        return {**ansible_internals.read_host_variables(host, {"hostvars": self._hostvars}), **written}

    def select(self, **of_play):
        """Return the evaluated keys on which a task works."""
        joined = key_lists.read_selected(self.templar, self.read_variables(**of_play))
        return ansible_internals.evaluate(self.templar, joined, "keyops_keys")

    def call_role(self, **of_play):
        """Run the guard of the role shop's own call, and return its warnings."""
        own = {"shop_name": "shop.example.com", "keyops_keys": [TLS], **of_play}
        variables = self.read_variables(ansible_parent_role_paths=[f"{self._project.directory}/roles/shop"], **own)
        with messages.hold() as reported:
            role_drift.check(self.templar, variables)
        return task_messages.publish({}, reported, variables["inventory_hostname"]).get("warnings", [])

    def validate(self):
        variables = self.read_variables()
        with messages.hold() as reported:
            result = _validate_inventory.run([("web1", variables)], self.templar, variables)
        return task_messages.publish(result, reported, "localhost")


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    project = Project(tmp_path)
    project.add_role("shop", [TLS, ORDERS], shop_name="shop.example.com")
    project.hosts["web1"]["keyops_keys__shop"] = {"role": "shop"}
    return project


def list_paths(items):
    return [item["key"] for item in items]


def test_lists_are_joined_in_the_order_of_their_names(project):
    project.hosts["web1"].update(keyops_keys=[WWW], keyops_keys__mail=[{"key": "/mail.key"}], keyops_keys__none=None)

    items = Run(project).select()

    assert list_paths(items) == [WWW["key"], "/mail.key", TLS["key"], ORDERS["key"]]
    assert [item.get("_role") for item in items] == [None, None, "shop", "shop"]


def test_a_callers_issuer_does_not_hide_that_of_the_other_lists(project):
    www = {"key": "/etc/www.key", "purpose": "tls_server", "names": ["www.example.com"]}
    project.hosts["web1"].update(keyops_keys=[www], keyops_issuer="common")
    run = Run(project)
    variables = run.read_variables(keyops_keys=[{**www, "key": "/etc/wiki.key"}], keyops_issuer="own")

    items = key_lists.evaluate_all(run.templar, variables)

    issuers = {item["key"]: item.get("issuer") for item in items}
    assert issuers == {www["key"]: "common", TLS["key"]: "common", ORDERS["key"]: None, "/etc/wiki.key": None}


def test_a_host_without_further_lists_keeps_its_variables(project):
    project.hosts["web1"] = {"keyops_keys": [WWW]}
    run = Run(project)
    variables = run.read_variables()

    assert key_lists.read_selected(run.templar, variables) is variables


@pytest.mark.parametrize("last", ["defaults", "inventory", "vars", "extra"])
def test_a_roles_variables_have_ansibles_precedence(project, last):
    sources = ["defaults", "inventory", "vars", "extra"]
    given = sources[: sources.index(last) + 1]
    project.add_role("shop", [TLS], shop_name="defaults")
    if "inventory" in given:
        project.variables["shop_name"] = "inventory"
    if "vars" in given:
        project.write("roles/shop/vars/main/names.yml", {"shop_name": "vars"})
    extra_vars = {"shop_name": "extra"} if "extra" in given else {}

    assert Run(project, **extra_vars).select()[0]["names"] == [last]


@pytest.mark.parametrize("name", ["old-app", "acme.old-app", "roles/old-app", "{{ 'old-app' }}"])
@pytest.mark.parametrize("file", [{"keyops_keys": [WWW]}, {"old_app_keyops_keys": [WWW], "keyops_keys": []}])
def test_a_role_is_found_by_name_or_path_with_either_name_of_its_list(project, name, file):
    for directory in ("old-app", "acme.old-app"):
        project.write(f"roles/{directory}/vars/main.yml", file)
    project.hosts["web1"] = {"keyops_keys__old": {"role": name}}

    assert list_paths(Run(project).select()) == [WWW["key"]]


def test_a_role_next_to_the_inventorys_directory_is_found_from_anywhere(project, monkeypatch):
    monkeypatch.chdir(project.keys)

    assert list_paths(Run(project).select()) == [TLS["key"], ORDERS["key"]]


def test_no_role_is_taken_from_a_directory_that_any_user_can_write(project):
    project.directory.chmod(0o777)

    with pytest.raises(OptionError, match="the role shop is in no collection"):
        Run(project).select()


def test_a_roles_issuer_and_owner_apply_only_to_its_own_items(project):
    project.write("roles/shop/vars/main.yml", {"keyops_issuer": "self_signed", "keyops_key_owner": "{{ shop_name }}"})
    project.hosts["web1"]["keyops_keys"] = [WWW]

    www, tls, orders = Run(project).select()

    assert www == WWW
    assert (tls["issuer"], tls["key_owner"]) == ("self_signed", "shop.example.com")
    assert "issuer" not in orders


def test_a_secret_that_a_run_does_not_use_is_not_evaluated(project):
    project.add_role("shop", [{**ORDERS, "passphrase": "{{ shop_secret }}"}], shop_secret="{{ undef() }}")
    run = Run(project)

    scope = key_lists.open_scope(run.templar, run.read_variables())

    assert scope.read_items("keyops_keys", ["key"]) == [{"key": ORDERS["key"]}]
    assert run.validate()["mistakes"] == []


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"keyops_keys": [ORDERS]}, "orders.key is in both keyops_keys and keyops_keys__shop"),
        ({"keyops_keys__a": [{"key": "/etc//shop/orders.key"}]}, "in both keyops_keys__a and keyops_keys__shop"),
        ({"keyops_keys__a": "text"}, "keyops_keys__a: it must be a list of keys, or {role: NAME}"),
        ({"keyops_keys__a": {"role": "shop", "vars": {}}}, "keyops_keys__a: it must be a list of keys, or {role: N"),
        ({"keyops_keys__a": {"role": "shpo"}}, "keyops_keys__a: the role shpo is in no collection"),
        ({"keyops_keys__a": {"role": "empty"}}, "has no list of keys. Define empty_keyops_keys"),
        ({"keyops_keys__a": {"role": "empty"}}, "calls keyops.lifecycle.apply, remove this line"),
        ({"keyops_keys__a": {"role": "wiki"}}, "keyops_keys__a and keyops_keys__shop need the variable shop_name"),
    ],
)
def test_an_invalid_list_is_refused_and_validate_reports_it(project, variables, message):
    project.write("roles/empty/tasks/main.yml", [])
    project.add_role("wiki", [{**TLS, "key": "/etc/wiki.key"}], shop_name="wiki.example.com")
    project.hosts["web1"].update(variables)
    run = Run(project)

    with pytest.raises(OptionError, match=message):
        run.select()
    assert message in run.validate()["mistakes"][0]


def test_validate_checks_a_roles_items(project):
    project.add_role("shop", [{**WWW, "mdoe": "0600"}])

    assert "unsupported option mdoe" in Run(project).validate()["mistakes"][0]


def test_a_list_from_a_fact_is_refused(project):
    run = Run(project)
    run.manager.set_host_facts("web1", {"keyops_keys__own": [WWW]})

    with pytest.raises(OptionError, match="keyops_keys__own: it is among the host's facts"):
        run.select()


def test_a_list_that_gathers_variables_by_a_shorter_prefix_conflicts_with_them(project):
    gathered = "{{ query('vars', *query('varnames', '^keyops_keys_.')) | flatten }}"
    project.hosts["web1"] = {"keyops_keys": gathered, "keyops_keys__www": [WWW]}

    with pytest.raises(OptionError, match="is in both keyops_keys and keyops_keys__www"):
        read_readable(project)


HELPERS = {
    "keyops_keys__live": [WWW],
    "keyops_keys__retire": [{**WWW, "key": "/etc/old.key", "state": "absent"}],
    "keyops_keys__dir": "/etc",
    "keyops_keys__by_stage": {"live": [WWW]},
    "chosen": "{{ keyops_keys__live }}",
}


@pytest.mark.parametrize(
    "built",
    [
        "{{ keyops_keys__retire if false else keyops_keys__live }}",
        "{{ keyops_keys__by_stage['live'] }}",
        "{{ lookup('vars', 'keyops_keys__' ~ 'live') }}",
        "{{ chosen }}",
        [{**WWW, "key": "{{ keyops_keys__dir }}/www.key"}],
    ],
)
def test_a_list_that_is_built_from_such_names_chooses_among_them(project, built):
    project.hosts["web1"].update(HELPERS, keyops_keys=built)
    run = Run(project)

    assert list_paths(run.select()) == [WWW["key"], TLS["key"], ORDERS["key"]]
    assert "are not added to it: keyops_keys__by_stage, keyops_keys__dir," in str(run.validate())


def test_a_callers_list_may_be_built_from_such_names(project):
    run = Run(project)
    of_play = {"keyops_keys": [{**WWW, "key": "{{ keyops_keys__dir }}/www.key"}], "keyops_keys__dir": "/etc"}

    assert run.select(**of_play) == [WWW]
    all_items = key_lists.evaluate_all(run.templar, run.read_variables(**of_play))
    assert list_paths(all_items) == [TLS["key"], ORDERS["key"], WWW["key"]]


def test_a_variable_whose_name_is_a_number_is_ignored(project):
    run = Run(project)
    variables = {**run.read_variables(), 8080: "proxy"}

    assert len(key_lists.evaluate_all(run.templar, variables)) == 2
    assert variable_names.find_unknown(variables) == []


@pytest.mark.parametrize(
    "variable", ["keyops_vault", "keyops_recovery_groups", "keyops_state_dir", "keyops_policy", "vault_path"]
)
def test_a_role_must_not_set_what_applies_to_the_whole_host(project, variable):
    project.variables.update(keyops_vault={"path": "{{ vault_path }}"}, vault_path="/srv/vault.db")
    project.write("roles/shop/vars/main.yml", {variable: "other"})

    with pytest.raises(OptionError, match=f"the role shop sets {variable}"):
        Run(project).select()


def test_a_role_may_repeat_a_setting_or_have_a_default_that_the_inventory_overrides(project):
    project.variables.update(keyops_vault={"path": "/srv/vault.db"})
    project.add_role("shop", [ORDERS], keyops_state_dir="/other")
    project.write("roles/shop/vars/main.yml", {"keyops_vault": {"path": "/srv/vault.db"}})

    assert list_paths(Run(project).select()) == [ORDERS["key"]]


@pytest.mark.parametrize("passed", [[], [{"key": "/other.key"}, ORDERS]], ids=["empty", "two"])
@pytest.mark.parametrize("inventory_list", [{}, {"keyops_keys": [WWW]}], ids=["lines", "both"])
def test_a_caller_gets_only_its_list_but_checks_across_hosts_see_all(project, passed, inventory_list):
    project.hosts["web1"].update(inventory_list)
    run = Run(project)
    listed = list_paths(run.select())

    assert run.select(keyops_keys=passed) == passed
    everything = key_lists.evaluate_all(run.templar, run.read_variables(keyops_keys=passed))
    assert list_paths(everything) == listed + list_paths(passed[:1])


def test_another_host_is_not_given_the_callers_list(project):
    project.hosts["web2"] = {}
    run = Run(project)

    [(_name, variables, _own)] = ansible_internals.iterate_host_variables(
        ["web2"], run.read_variables(keyops_keys=[WWW])
    )

    assert "keyops_keys" not in variables


def test_a_line_is_a_known_variable_that_gives_a_host_keys_and_issuers():
    line = {"keyops_keys__shop": {"role": "shop"}}

    assert variable_names.find_unknown(line, line) == []
    assert variable_names.find_nearest("keyops_keys_shop") == "keyops_keys__shop"
    assert variable_names.has_all(["keyops_keys"], line)
    samples = host_samples.select([("web1", line), ("web2", line), ("db1", {})])
    assert (samples["without_keys"], samples["issuers"]) == (["db1"], ["web1", "web2", "db1"])


def test_the_own_call_may_pass_a_part_of_its_list(project):
    assert Run(project).call_role(keyops_keys=[TLS]) == []


@pytest.mark.parametrize(
    ("of_play", "message"),
    [
        (
            {"shop_name": "other.example.com"},
            "tls.key: this call and the inventory's keyops_keys__shop differ in names",
        ),
        ({"keyops_issuer": "self_signed"}, "differ in issuer"),
        ({"keyops_key_owner": "sales"}, "differ in key_owner"),
        ({"keyops_keys": [WWW]}, "www.key: the role passes this key, but the inventory's keyops_keys__shop does not"),
        ({"keyops_vault": {"path": "/other.db"}}, "keyops_vault: this call has another value"),
        ({"keyops_recovery_groups": [{"name": "other"}]}, "keyops_recovery_groups: this call has another value"),
        ({"keyops_state_dir": "/other"}, "keyops_state_dir: this call has another value"),
        ({"keyops_trusted_roots": ["/root.pem"]}, "keyops_trusted_roots: this call has another value"),
        ({"keyops_policy": "default"}, "keyops_policy: this call has another value"),
    ],
)
def test_the_own_call_is_refused_if_the_playbooks_would_see_something_else(project, of_play, message):
    with pytest.raises(InventoryMistake, match=message):
        Run(project).call_role(**of_play)


@pytest.mark.parametrize("source", ["set_fact", "include_vars", "playbook directory"])
def test_the_own_call_notices_host_variables_that_the_playbooks_lack(project, source):
    if source == "playbook directory":
        project.write("playbooks/host_vars/web1.yml", {"shop_name": "other.example.com"})
    run = Run(project)
    if source == "set_fact":
        run.manager.set_nonpersistent_facts("web1", {"shop_name": "other.example.com"})
    elif source == "include_vars":
        run.manager.set_host_variable("web1", "shop_name", "other.example.com")

    assert run.read_variables()["shop_name"] == "other.example.com"
    with pytest.raises(InventoryMistake, match="differ in names"):
        run.call_role(shop_name="other.example.com")


def test_the_own_call_names_a_variable_that_only_its_play_defines(project):
    project.add_role("shop", [TLS])

    with pytest.raises(InventoryMistake, match=r"the playbooks cannot evaluate names.*shop_name"):
        Run(project).call_role()


def test_the_role_testing_stands_for_the_inventory(project):
    project.write("roles/shop/vars/main.yml", {"keyops_issuer": {"acme": {}}})
    run = Run(project)
    facts = {"keyops_vault": {"path": "/test.db"}, "keyops_issuer": "self_signed", "__keyops_testing_host": {}}
    run.manager.set_nonpersistent_facts("web1", facts)

    assert run.call_role() == []


def test_the_own_call_warns_of_a_line_that_only_its_play_has(project):
    project.hosts["web1"] = {}

    [warning] = Run(project).call_role(keyops_keys__shop={"role": "shop"})

    assert warning.startswith("keyops_keys__shop is not in the inventory")


@pytest.mark.parametrize(("passed", "count"), [({}, 1), ({"keyops_keys": "{{ shop_keyops_keys }}"}, 0)])
def test_a_role_that_forgets_to_pass_its_list_is_warned(project, passed, count):
    of_role = {"ansible_parent_role_paths": ["roles/shop"], "shop_keyops_keys": [ORDERS], "__keyops_keys": []}

    assert len(hidden_lists.describe_unpassed_list(Run(project).read_variables(**of_role, **passed))) == count


def test_a_line_in_keyops_keys_itself_is_explained(project):
    project.hosts["web1"] = {"keyops_keys": {"role": "shop"}}

    assert "keyops_keys__ROLE" in Run(project).validate()["mistakes"][0]


WIKI = {"key": "/etc/wiki.key", "purpose": "tls_server", "names": ["wiki.example.com"]}
UNDEFINED = "{{ common_value }}"
UNREADABLE_ITEMS = {
    "path from a fact": {**WIKI, "key": "/etc/{{ ansible_facts.os_family }}.key"},
    "owner": {**WIKI, "owner": UNDEFINED},
    "service": {**WIKI, "reload": [UNDEFINED]},
    "passphrase": {**WIKI, "passphrase": UNDEFINED},
    "issuer": {**WIKI, "issuer": {"authority": {"host": UNDEFINED}}},
    "whole item": UNDEFINED,
    "no dictionary": "text",
}


def add_wiki(project, *items):
    project.add_role("wiki", list(items))
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}


def read_readable(project, **of_play):
    """Return the paths on which a role works, and why it fails at its end."""
    run = Run(project)
    variables = run.read_variables(**of_play)
    scope = VariableScope(run.templar, unreadable_lists.read_selected(run.templar, variables))
    error = unreadable_lists.explain(run.templar, variables)
    return list_paths(scope.read_items("keyops_keys", ["key"])), error and str(error)


@pytest.mark.parametrize("item", UNREADABLE_ITEMS.values(), ids=UNREADABLE_ITEMS)
def test_a_list_that_cannot_be_evaluated_fails_only_its_own_keys(project, item):
    add_wiki(project, {**WWW, "key": "/etc/wiki-2.key"}, item)
    project.hosts["web1"]["keyops_keys"] = [WWW]

    paths, message = read_readable(project)

    assert paths == [WWW["key"], TLS["key"], ORDERS["key"]]
    assert message.startswith("keyops_keys__wiki: the list of the role wiki cannot be read: ")
    assert "keyops.lifecycle.apply" in message


@pytest.mark.parametrize("fault", ["missing", "invalid YAML", "no list", "own vault"])
def test_a_role_that_cannot_be_read_fails_only_its_own_keys(project, fault):
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}
    if fault == "invalid YAML":
        project.write("roles/wiki/defaults/main.yml", {}).write_text("[")
    elif fault == "no list":
        project.write("roles/wiki/defaults/main.yml", {})
    elif fault == "own vault":
        project.write("roles/wiki/vars/main.yml", {"keyops_keys": [WIKI], "keyops_vault": {"path": "/other.db"}})

    paths, message = read_readable(project)

    assert paths == [TLS["key"], ORDERS["key"]]
    assert message.startswith("keyops_keys__wiki: the role wiki")


def test_a_list_fails_with_the_list_whose_variable_it_uses(project):
    project.add_role("shop", [TLS, UNREADABLE_ITEMS["owner"] | {"key": "/etc/b.key"}], shop_name="shop.example.com")
    add_wiki(project, {**WIKI, "names": TLS["names"]})

    paths, message = read_readable(project)

    assert paths == []
    assert "the keys of keyops_keys__shop and keyops_keys__wiki are skipped" in message


def test_names_from_facts_and_lookups_of_secrets_leave_a_list_readable(project):
    lookup = f"{{{{ lookup('ansible.builtin.password', '{project.directory}/invented') }}}}"
    add_wiki(project, {**WIKI, "names": ["{{ ansible_facts.fqdn }}"], "passphrase": lookup})

    assert read_readable(project) == ([TLS["key"], ORDERS["key"], WIKI["key"]], None)
    assert not (project.directory / "invented").exists()


@pytest.mark.parametrize("role", ["archive", "recovery"])
@pytest.mark.parametrize(("fault", "is_readable"), [("issuer", True), ("service", True), ("passphrase", False)])
def test_archiving_and_recovery_need_no_issuer_and_no_service(project, role, fault, is_readable):
    add_wiki(project, UNREADABLE_ITEMS[fault])

    paths, _message = read_readable(project, ansible_role_name=f"keyops.lifecycle.{role}")

    assert (WIKI["key"] in paths) == is_readable


def test_a_pattern_is_skipped_because_it_may_cover_the_keys_of_an_unreadable_list(project):
    add_wiki(project, UNREADABLE_ITEMS["owner"])
    project.hosts["web1"]["keyops_keys"] = [{"key": "/etc", "match": "*.key", "usage": "key_agreement"}]

    assert read_readable(project)[0] == [TLS["key"], ORDERS["key"]]


def test_a_key_in_two_lists_fails_only_itself(project):
    add_wiki(project, ORDERS)

    paths, message = read_readable(project)

    assert paths == [TLS["key"]]
    assert f"{ORDERS['key']} is in both keyops_keys__shop and keyops_keys__wiki" in message
    assert any("is in both" in line for line in Run(project).validate()["mistakes"])


def test_validate_reports_misplaced_options_and_unquoted_names(project):
    project.hosts["web1"].update(keyops_keys=[{**WWW, "subject": "CN=www"}], keyops_key_owner=83)

    mistakes = " ".join(Run(project).validate()["mistakes"])

    assert "subject: it is an option of the CSR" in mistakes
    assert "keyops_key_owner: it has no quotes" in mistakes


def test_a_reader_that_needs_all_keys_never_gets_a_part(project):
    add_wiki(project, UNREADABLE_ITEMS["path from a fact"])
    run = Run(project)
    variables = run.read_variables()

    assert key_lists.evaluate_all(run.templar, variables) is None
    assert DeclaredSharing(run.templar, variables).list_locations("web1") is None
    assert list_paths(unreadable_lists.evaluate_all(run.templar, variables)) == [TLS["key"], ORDERS["key"]]


@pytest.mark.parametrize("options", [{"purpose": "ca"}, {"purpose": "{{ 'ca' }}"}, {"issuer": "self_signed"}])
def test_the_search_for_cas_fails_for_a_list_that_may_name_one(project, options):
    add_wiki(project, UNREADABLE_ITEMS["path from a fact"] | options)
    run = Run(project)

    with pytest.raises(OptionError, match="keyops_keys__wiki"):
        unreadable_lists.open_scope_with_all_cas(run.templar, run.read_variables())


def test_the_search_for_cas_skips_a_list_that_names_none(project):
    add_wiki(project, UNREADABLE_ITEMS["path from a fact"])
    run = Run(project)

    assert (
        len(unreadable_lists.open_scope_with_all_cas(run.templar, run.read_variables()).read_list("keyops_keys")) == 2
    )


def test_the_own_call_only_warns_of_another_roles_list(project):
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}

    [warning] = Run(project).call_role()

    assert "keyops_keys__wiki: the role wiki is in no collection" in warning
    assert read_readable(project, keyops_keys=[WWW]) == ([WWW["key"]], None)


def test_the_own_call_is_refused_if_its_role_sets_the_vault(project):
    project.write("roles/shop/vars/main.yml", {"keyops_vault": {"path": "/other.db"}})

    with pytest.raises(OptionError, match="keyops_keys__shop: the role shop sets keyops_vault"):
        Run(project).call_role()


def test_validate_checks_the_other_lists_too(project):
    project.hosts["web1"].update(keyops_keys__wiki={"role": "wiki"}, keyops_keys=[{**WWW, "mdoe": "0600"}])

    assert len(Run(project).validate()["mistakes"]) == 2


def define(items, **group):
    return {"hosts": {"web1": {}}, "vars": {"keyops_keys": items, **group.pop("vars", {})}, **group}


@pytest.mark.parametrize(
    ("groups", "is_hidden"),
    [
        ({"mail": define([ORDERS]), "web": define([WWW])}, True),
        ({"mail": define([ORDERS], children={"web": define([WWW])})}, False),
        ({"mail": define([ORDERS]), "web": define([WWW], vars={"ansible_group_priority": 2})}, False),
        ({"mail": define([]), "web": define([WWW])}, False),
        ({"mail": define([WWW]), "web": define([dict(WWW)])}, False),
    ],
    ids=["unrelated", "child", "priority", "empty", "same"],
)
def test_only_an_unrelated_group_hides_a_list_by_accident(project, groups, is_hidden):
    project.groups = groups

    found = hidden_lists.GroupLists().describe_hidden(Run(project).read_variables())

    assert ["of the group web hides that of the group mail" in message.cause for message in found] == [True] * is_hidden


@pytest.mark.parametrize("has_line", [True, False])
def test_a_caller_with_its_own_list_passes_over_the_inventorys_items(project, has_line):
    if not has_line:
        project.hosts["web1"] = {}
    project.hosts["web1"].update(keyops_keys=[{"key": "{{ base }}", "match": "*/id", "passphrase": "{{ unset }}"}])
    project.variables["base"] = "/srv/app"
    run = Run(project)

    items = key_lists.list_passed_over(run.templar, run.read_variables(keyops_keys=[WWW]))

    of_role = [{"key": TLS["key"]}, {"key": ORDERS["key"]}] if has_line else []
    assert items == [{"key": "/srv/app", "match": "*/id"}, *of_role]
    assert key_lists.list_passed_over(run.templar, run.read_variables()) == []


def test_an_inventory_that_cannot_be_evaluated_does_not_stop_a_caller(project):
    project.hosts["web1"]["keyops_keys"] = [{"key": "{{ unset }}"}]
    run = Run(project)

    assert key_lists.list_passed_over(run.templar, run.read_variables(keyops_keys=[WWW])) == []
