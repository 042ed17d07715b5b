# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's lists of keys, on Ansible's own inventory and variables."""

import pytest
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from plays.project import Project

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    ansible_internals,
    host_samples,
    key_lists,
    run_problems,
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
WIKI = {"key": "/etc/wiki.key", "purpose": "tls_server", "names": ["wiki.example.com"]}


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
        written = DataLoader().load_from_file(str(self._project.write("play.yml", of_play)), trusted_as_template=True)
        return {**ansible_internals.read_host_variables(host, {"hostvars": self._hostvars}), **written}

    def select(self, **of_play):
        """Return the evaluated keys on which a task works."""
        joined = key_lists.read_selected(self.templar, self.read_variables(**of_play))
        return ansible_internals.evaluate(self.templar, joined, "keyops_keys")

    def validate(self):
        variables = self.read_variables()
        with messages.hold() as reported:
            result = _validate_inventory.run([("web1", variables)], self.templar, variables)
        return task_messages.publish(result, reported, "localhost")


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    project = Project(tmp_path)
    project.hosts["web1"].update(keyops_keys__shop=[TLS, ORDERS], shop_name="shop.example.com")
    return project


def list_paths(items):
    return [item["key"] for item in items]


def test_lists_are_joined_in_the_order_of_their_names(project):
    project.hosts["web1"].update(keyops_keys=[WWW], keyops_keys__mail=[{"key": "/mail.key"}], keyops_keys__none=None)

    items = Run(project).select()

    assert list_paths(items) == [WWW["key"], "/mail.key", TLS["key"], ORDERS["key"]]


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


def test_a_secret_that_a_run_does_not_use_is_not_evaluated(project):
    project.hosts["web1"]["keyops_keys__shop"] = [{**ORDERS, "passphrase": "{{ shop_secret }}"}]
    project.variables["shop_secret"] = "{{ undef() }}"
    run = Run(project)

    scope = key_lists.open_scope(run.templar, run.read_variables())

    assert scope.read_items("keyops_keys", ["key"]) == [{"key": ORDERS["key"]}]
    assert run.validate()["mistakes"] == []


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"keyops_keys": [ORDERS]}, "orders.key is in both keyops_keys and keyops_keys__shop"),
        ({"keyops_keys__a": [{"key": "/etc//shop/orders.key"}]}, "in both keyops_keys__a and keyops_keys__shop"),
        ({"keyops_keys__a": "text"}, "keyops_keys__a: it must be a list of keys"),
        ({"keyops_keys__a": "{{ 'text' }}"}, "keyops_keys__a: it must be a list of keys"),
        ({"keyops_keys__a": WWW}, "keyops_keys__a: it must be a list of keys"),
        ({"keyops_keys__a": {"role": "shop"}}, "keyops_keys__a: it must be a list of keys, and not the name of a role"),
    ],
)
def test_an_invalid_list_is_refused_and_validate_reports_it(project, variables, message):
    project.hosts["web1"].update(variables)
    run = Run(project)

    with pytest.raises(OptionError, match=message):
        run.select()
    assert message in run.validate()["mistakes"][0]


def test_validate_checks_the_items_of_a_named_list(project):
    project.hosts["web1"]["keyops_keys__shop"] = [{**WWW, "mdoe": "0600"}]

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

    assert list_paths(run.select()) == [WWW["key"]]
    assert "are not added to it: keyops_keys__by_stage, keyops_keys__dir," in str(run.validate())
    is_computed = "lookup" in str(built)
    assert any(problem.id == "key-list-ignored" for problem in run_problems.read()) is not is_computed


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


@pytest.mark.parametrize("passed", [[], [{"key": "/other.key"}, ORDERS]], ids=["empty", "two"])
@pytest.mark.parametrize("inventory_list", [{}, {"keyops_keys": [WWW]}], ids=["named", "both"])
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


def test_a_named_list_is_a_known_variable_that_gives_a_host_keys_and_issuers():
    named = {"keyops_keys__shop": [WIKI | {"issuer": "self_signed"}]}

    assert variable_names.find_unknown(named, named) == []
    assert variable_names.find_nearest("keyops_keys_shop") == "keyops_keys__shop"
    assert variable_names.has_all(["keyops_keys"], named)
    samples = host_samples.select([("web1", named), ("web2", named), ("db1", {})])
    assert (samples["without_keys"], samples["issuers"]) == (["db1"], ["web1", "db1"])


@pytest.mark.parametrize(("passed", "count"), [("{{ keyops_keys__shop }}", 2), ("{{ keyops_keys__shop[1:] }}", 1)])
def test_a_role_may_pass_on_a_list_of_the_inventory_and_no_item_changes_its_position(project, passed, count):
    project.hosts["web1"]["keyops_keys__www"] = [WWW]
    run = Run(project)

    assert len(run.select(keyops_keys=passed)) == count
    everything = key_lists.evaluate_all(run.templar, run.read_variables(keyops_keys=passed))
    assert list_paths(everything) == list_paths(run.select())


@pytest.mark.parametrize(
    ("of_play", "is_same_vault"),
    [
        ({"keyops_keys": "{{ keyops_keys__shop }}"}, True),
        ({"keyops_keys": "{{ keyops_keys__shop }}", "keyops_vault": {"path": "/other.db"}}, False),
        ({"keyops_keys": [WIKI]}, False),
        ({}, False),
    ],
    ids=["passed on", "own vault", "own list", "no caller"],
)
def test_all_listed_keys_must_match_the_vault_of_a_role_that_passes_on_a_list(project, of_play, is_same_vault):
    project.hosts["web1"].update(keyops_keys=[WWW], keyops_keys__old={"role": "old"})
    run = Run(project)

    keys = unreadable_lists.list_keys_in_same_vault(run.templar, run.read_variables(**of_play))

    assert keys == ([WWW["key"], TLS["key"], ORDERS["key"]] if is_same_vault else [])


@pytest.mark.parametrize(("passed", "count"), [({}, 1), ({"keyops_keys": "{{ shop_keyops_keys }}"}, 0)])
def test_a_role_that_forgets_to_pass_its_list_is_warned(project, passed, count):
    of_role = {"ansible_parent_role_paths": ["roles/shop"], "shop_keyops_keys": [ORDERS], "__keyops_keys": []}

    assert len(hidden_lists.describe_unpassed_list(Run(project).read_variables(**of_role, **passed))) == count


@pytest.mark.parametrize("variable", ["keyops_keys", "keyops_keys__shop"])
def test_the_name_of_a_role_in_place_of_a_list_shows_both_ways(project, variable):
    project.hosts["web1"] = {variable: {"role": "shop"}}

    [mistake] = Run(project).validate()["mistakes"]

    assert "let the role pass its own list to keyops.lifecycle.apply, and schedule your play" in mistake
    assert "move the role's items into the inventory" in mistake


def read_readable(project, **of_play):
    """Return the paths on which a role works, and why it fails at its end."""
    run = Run(project)
    variables = run.read_variables(**of_play)
    scope = VariableScope(run.templar, unreadable_lists.read_selected(run.templar, variables))
    error = unreadable_lists.explain(run.templar, variables)
    return list_paths(scope.read_items("keyops_keys", ["key"])), error and str(error)


@pytest.mark.parametrize("value", [{"role": "wiki"}, WIKI, "text"], ids=["role", "item", "text"])
def test_a_variable_that_is_not_a_list_stops_no_other_list(project, value):
    project.hosts["web1"].update(keyops_keys=[WWW], keyops_keys__wiki=value)

    paths, message = read_readable(project)

    assert paths == [WWW["key"], TLS["key"], ORDERS["key"]]
    assert message.startswith("keyops_keys__wiki: it must be a list of keys")


def test_the_name_of_a_role_is_refused_also_if_keyops_keys_chooses_among_the_lists(project):
    project.hosts["web1"].update(keyops_keys="{{ keyops_keys__shop }}", keyops_keys__wiki={"role": "wiki"})

    paths, message = read_readable(project)

    assert paths == [TLS["key"], ORDERS["key"]]
    assert message.startswith("keyops_keys__wiki: it must be a list of keys")


def test_names_from_facts_and_lookups_of_secrets_leave_a_list_readable(project):
    lookup = f"{{{{ lookup('ansible.builtin.password', '{project.directory}/invented') }}}}"
    project.hosts["web1"]["keyops_keys__wiki"] = [{**WIKI, "names": ["{{ ansible_facts.fqdn }}"], "passphrase": lookup}]

    assert read_readable(project) == ([TLS["key"], ORDERS["key"], WIKI["key"]], None)
    assert not (project.directory / "invented").exists()


def test_a_pattern_is_skipped_because_it_may_cover_the_keys_of_an_unreadable_list(project):
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}
    project.hosts["web1"]["keyops_keys"] = [{"key": "/etc", "match": "*.key", "usage": "key_agreement"}]

    assert read_readable(project)[0] == [TLS["key"], ORDERS["key"]]

    del project.hosts["web1"]["keyops_keys__shop"]
    with pytest.raises(OptionError, match="keyops_keys__wiki: it must be a list of keys"):
        read_readable(project)


def test_a_key_in_two_lists_fails_only_itself(project):
    project.hosts["web1"]["keyops_keys__wiki"] = [ORDERS]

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
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}
    run = Run(project)
    variables = run.read_variables()

    assert key_lists.evaluate_all(run.templar, variables) is None
    assert DeclaredSharing(run.templar, variables).list_locations("web1") is None
    assert list_paths(unreadable_lists.evaluate_all(run.templar, variables)) == [TLS["key"], ORDERS["key"]]


def test_the_search_for_cas_fails_for_a_key_in_two_lists(project):
    project.hosts["web1"]["keyops_keys__wiki"] = [ORDERS]
    run = Run(project)

    with pytest.raises(OptionError, match="keyops_keys__wiki"):
        unreadable_lists.open_scope_with_all_cas(run.templar, run.read_variables())


def test_the_search_for_cas_skips_a_variable_that_is_not_a_list(project):
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}
    run = Run(project)

    assert (
        len(unreadable_lists.open_scope_with_all_cas(run.templar, run.read_variables()).read_list("keyops_keys")) == 2
    )


def test_a_caller_is_not_stopped_by_a_variable_that_it_does_not_use(project):
    project.hosts["web1"]["keyops_keys__wiki"] = {"role": "wiki"}

    assert read_readable(project, keyops_keys=[WWW]) == ([WWW["key"]], None)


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


@pytest.mark.parametrize("has_named_list", [True, False])
def test_a_caller_with_its_own_list_passes_over_the_inventorys_items(project, has_named_list):
    if not has_named_list:
        project.hosts["web1"] = {}
    project.hosts["web1"].update(keyops_keys=[{"key": "{{ base }}", "match": "*/id", "passphrase": "{{ unset }}"}])
    project.variables["base"] = "/srv/app"
    run = Run(project)

    items = key_lists.list_passed_over(run.templar, run.read_variables(keyops_keys=[WWW]))

    named = [{"key": TLS["key"]}, {"key": ORDERS["key"]}] if has_named_list else []
    assert items == [{"key": "/srv/app", "match": "*/id"}, *named]
    assert key_lists.list_passed_over(run.templar, run.read_variables()) == []


def test_an_inventory_that_cannot_be_evaluated_does_not_stop_a_caller(project):
    project.hosts["web1"]["keyops_keys"] = [{"key": "{{ unset }}"}]
    run = Run(project)

    assert key_lists.list_passed_over(run.templar, run.read_variables(keyops_keys=[WWW])) == []
