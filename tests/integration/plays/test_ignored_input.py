# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Input that would be ignored fails a real run at its end, and the printed remedy makes the run pass."""

import pytest
from faults.outside import key_id
from plays.project import Project

pytestmark = pytest.mark.full

APPLY = {"ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"}}


@pytest.fixture
def project(tmp_path):
    project = Project(tmp_path)
    project.variables["keyops_issuer"] = {"self_signed": {"days": 90}}
    return project


def declare(project, name):
    return [{"key": f"{project.keys}/{name}.key", "purpose": "tls_server", "names": ["www.example.com"]}]


@pytest.mark.needs("faketime")
def test_a_problem_of_the_first_call_stops_no_later_call_batch_or_play(project):
    project.hosts["web2"] = {}
    calls = {
        name: {**APPLY, "vars": {"keyops_keys": declare(project, f"{name}-{{{{ inventory_hostname }}}}")}}
        for name in ("first", "second")
    }
    play = {"hosts": "all", "gather_facts": False, "serial": 1}
    mark = {"ansible.builtin.debug": {"msg": "later play on {{ inventory_hostname }}"}}
    plays = [{**play, "tasks": list(calls.values())}, {**play, "tasks": [mark]}]
    project.run_file(project.write("site.yml", plays)).require_success()
    old_ids = {host: key_id(project.keys / f"second-{host}.key") for host in project.hosts}
    project.days_later = 89
    calls["first"]["vars"]["keyops_polcy"] = "default"

    output = project.run_file(project.write("site.yml", plays)).require_failure()

    assert "web1, web2: keyops_polcy: keyops.lifecycle has no such variable" in output.partition("PLAY RECAP")[2]
    assert output.count("failed=0") == 2
    for host, old_id in old_ids.items():
        assert key_id(project.keys / f"second-{host}.key") != old_id
        assert f"later play on {host}" in output


def test_a_selected_key_that_no_call_has_fails_the_play(project):
    project.add_role("shop", declare(project, "shop"), called="apply")

    output = project.play("shop", arguments=("-e", f"keyops_rotate_only={project.keys}/shp.key")).require_failure()

    assert "(selected-key-not-found)" in output
    project.play("shop", arguments=("-e", f"keyops_rotate_only={project.keys}/shop.key")).require_success()


def test_a_variable_next_to_a_wrapper_fails_the_run_until_it_is_moved(project):
    project.hosts["web1"]["keyops_keys"] = declare(project, "www")
    ignored = project.write("group_vars/all.yml", {"keyops_rotate_ahead": "3d"})

    assert "(playbook-variable-ignored)" in project.run_imported("apply", {}).require_failure()
    assert (project.keys / "www.pem").exists()
    ignored.unlink()
    project.run_imported("apply", {"keyops_rotate_ahead": "3d"}).require_success()


def test_a_hidden_list_of_a_group_fails_the_run_until_each_has_its_own_name(project):
    def write_groups(name_list):
        for name in ("mail", "web"):
            project.groups[name] = {"hosts": {"web1": {}}, "vars": {name_list(name): declare(project, name)}}

    write_groups(lambda _name: "keyops_keys")
    for playbook in ("validate", "apply"):
        assert "web1: keyops_keys of the group web hides" in project.run(playbook).require_failure()
    assert (project.keys / "web.pem").exists()

    write_groups("keyops_keys__{}".format)
    project.run("apply").require_success()
    assert (project.keys / "mail.pem").exists()


def test_a_list_that_is_neither_added_nor_used_fails_the_run_until_the_other_is_renamed(project):
    mail = {"keyops_keys__mail": declare(project, "mail")}
    project.hosts["web1"] = {
        **mail,
        "keyops_keys__web": declare(project, "web"),
        "keyops_keys": "{{ keyops_keys__web }}",
    }
    assert "keyops_keys__mail is ignored" in project.run("apply").require_failure()

    project.hosts["web1"] = {**mail, "web_keys": declare(project, "web"), "keyops_keys": "{{ web_keys }}"}
    project.run("apply").require_success()
    assert (project.keys / "mail.pem").exists()


def test_a_list_that_a_role_does_not_pass_fails_the_play_until_it_does(project):
    project.add_role("shop", declare(project, "shop"), called="apply")
    project.write("roles/shop/tasks/main.yml", [APPLY])
    assert "(key-list-not-passed)" in project.play("shop").require_failure()

    project.add_role("shop", declare(project, "shop"), called="apply")
    project.play("shop").require_success()


def test_a_list_of_a_role_that_hides_the_inventorys_fails_the_play_until_it_is_renamed(project):
    project.hosts["web1"]["keyops_keys"] = declare(project, "www")
    hiding = project.write("roles/shop/vars/main.yml", {"keyops_keys": declare(project, "shop")})
    project.write("roles/shop/tasks/main.yml", [APPLY])
    assert "(role-hides-key-list)" in project.play("shop", tasks=[APPLY]).require_failure()

    hiding.unlink()
    project.add_role("shop", declare(project, "shop"), called="apply")
    project.play("shop", tasks=[APPLY]).require_success()
    assert (project.keys / "www.pem").exists()
