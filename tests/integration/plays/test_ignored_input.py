# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Input that would be ignored fails a real run at its end, and the printed remedy makes the run pass."""

import pytest
from faults.outside import key_id
from plays import problem_ends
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
    selections = [f"keyops_rotate_only={project.keys}/{name}.key" for name in ("shp", "shop")]
    run = project.repeat(lambda: project.play("shop", arguments=("-e", selections[0])))

    problem_ends.check("selected-key-not-found", run, "as in keyops_keys", lambda _problem: selections.pop(0))


def test_a_cut_extra_variable_fails_the_run_until_it_is_quoted(project):
    project.hosts["web1"]["keyops_keys"] = declare(project, "www")
    values = ["keyops_reason=disk failed", "keyops_reason='disk failed'"]
    run = project.repeat(lambda: project.run("apply", "-e", values[0]))

    problem_ends.check("extra-variable-cut", run, values[1], lambda _problem: values.pop(0))


def test_a_variable_next_to_a_wrapper_fails_the_run_until_it_is_moved(project):
    project.hosts["web1"]["keyops_keys"] = declare(project, "www")
    ignored = project.write("group_vars/all.yml", {"keyops_rotate_ahead": "3d"})
    of_import = {}

    def move(_problem):
        assert (project.keys / "www.pem").exists()
        ignored.unlink()
        of_import["keyops_rotate_ahead"] = "3d"

    run = project.repeat(lambda: project.run_imported("apply", of_import))
    problem_ends.check("playbook-variable-ignored", run, "the vars of import_playbook", move)


def test_a_hidden_list_of_a_group_fails_the_run_until_each_has_its_own_name(project):
    def write_groups(name_list):
        for name in ("mail", "web"):
            project.groups[name] = {"hosts": {"web1": {}}, "vars": {name_list(name): declare(project, name)}}

    write_groups(lambda _name: "keyops_keys")
    for playbook in ("validate", "apply"):
        assert "web1: keyops_keys of the group web hides" in project.run(playbook).require_failure()
    assert (project.keys / "web.pem").exists()

    run = project.repeat(lambda: project.run("apply"))
    problem_ends.check(
        "group-hides-key-list", run, "keyops_keys__mail", lambda _problem: write_groups("keyops_keys__{}".format)
    )
    assert (project.keys / "mail.pem").exists()


def test_a_list_that_is_neither_added_nor_used_fails_the_run_until_the_other_is_renamed(project):
    mail = {"keyops_keys__mail": declare(project, "mail")}
    project.hosts["web1"] = {
        **mail,
        "keyops_keys__web": declare(project, "web"),
        "keyops_keys": "{{ keyops_keys__web }}",
    }

    def rename(problem):
        assert "keyops_keys__mail is ignored" in problem.text
        project.hosts["web1"] = {**mail, "web_keys": declare(project, "web"), "keyops_keys": "{{ web_keys }}"}

    problem_ends.check("key-list-ignored", project.repeat(lambda: project.run("apply")), "another prefix", rename)
    assert (project.keys / "mail.pem").exists()


def test_a_list_that_a_role_does_not_pass_fails_the_play_until_it_does(project):
    project.add_role("shop", declare(project, "shop"), called="apply")
    project.write("roles/shop/tasks/main.yml", [APPLY])

    def pass_list(_problem):
        project.add_role("shop", declare(project, "shop"), called="apply")

    run = project.repeat(lambda: project.play("shop"))
    problem_ends.check("key-list-not-passed", run, 'vars: {keyops_keys: "{{ shop_keyops_keys }}"}', pass_list)


def test_a_list_of_a_role_that_hides_the_inventorys_fails_the_play_until_it_is_renamed(project):
    project.hosts["web1"]["keyops_keys"] = declare(project, "www")
    hiding = project.write("roles/shop/vars/main.yml", {"keyops_keys": declare(project, "shop")})
    project.write("roles/shop/tasks/main.yml", [APPLY])

    def rename(_problem):
        hiding.unlink()
        project.add_role("shop", declare(project, "shop"), called="apply")

    run = project.repeat(lambda: project.play("shop", tasks=[APPLY]))
    problem_ends.check("role-hides-key-list", run, "rename it to shop_keyops_keys", rename)
    assert (project.keys / "www.pem").exists()


def test_two_roles_that_declare_one_key_differently_fail_the_play_until_each_has_its_own(project):
    (item,) = declare(project, "host")
    project.add_role("shop", [item])  # unlike provision, apply refuses the second item
    project.add_role("wiki", [{**item, "names": ["wiki.example.com"]}])

    def separate(_problem):
        project.add_role("wiki", declare(project, "wiki"))

    problem_ends.check("roles-share-key", project.repeat(lambda: project.play("shop", "wiki")), "of its own", separate)


@pytest.mark.needs("systemd")
def test_a_timer_that_never_starts_fails_the_play_until_its_date_is_corrected(project):
    job = {"name": "nightly", "on_calendar": "*-02-30"}
    project.variables.update(keyops_schedule_jobs=[job], keyops_schedule_with="systemd", keyops_schedule_packages=[])
    task = {"ansible.builtin.import_role": {"name": "keyops.lifecycle.schedule", "tasks_from": "preflight.yml"}}
    run = project.repeat(lambda: project.play(tasks=[task]))

    problem_ends.check(
        "timer-never-starts", run, "Correct on_calendar", lambda _problem: job.update(on_calendar="daily")
    )
