# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A play calls the role apply several times on one host, and its messages fit that play."""

import re

import pytest
from faults.outside import key_id
from plays.project import Project, list_names, read_certificate

pytestmark = pytest.mark.full

OTHER_WAYS = re.compile(r"(playbook|[Rr]un|role|lifecycle\.) ?(provision|rotate)\b|\{role: ")


@pytest.fixture
def project(tmp_path):
    """A team whose role ``site`` passes the key of its parameter ``site``, with the options ``site_options``."""
    project = Project(tmp_path)
    project.variables["keyops_vault"] = {"path": f"{tmp_path}/vault/vault.db", "create": True}
    project.variables["keyops_issuer"] = {"self_signed": {"days": 90}}
    item = {"key": f"{project.keys}/{{{{ site }}}}.key", "purpose": "tls_server", "names": ["{{ site }}.example.com"]}
    project.write("roles/site/defaults/main.yml", {"site_item": item, "site_options": {}})
    call = {
        "ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"},
        "vars": {"keyops_keys": ["{{ site_item | combine(site_options) }}"]},
    }
    project.write("roles/site/tasks/main.yml", [call])
    return project


def site(name, **options):
    return {"role": "site", "site": name, "site_options": options}


def include_site(name, **options):
    return {"ansible.builtin.include_role": {"name": "site"}, "vars": {"site": name, "site_options": options}}


@pytest.mark.needs("faketime")
def test_only_a_key_that_no_call_declares_is_reported(project):
    def play(*names):
        return project.play(tasks=[{**include_site("{{ item }}"), "loop": list(names)}]).require_success()

    assert "WARNING]: web1" not in play("shop", "blog", "forgotten")
    project.days_later = 65

    output = play("shop", "blog")

    assert re.findall(r"(\w+)\.key was provisioned but is not in keyops_keys", output) == ["forgotten"]
    assert "WARNING]: web1" in output
    assert not OTHER_WAYS.search(output)
    expiries = {
        name: read_certificate(project.keys / f"{name}.pem").not_valid_after_utc for name in ("blog", "forgotten")
    }
    assert expiries["blog"] > expiries["forgotten"]


@pytest.mark.full
@pytest.mark.needs("faketime")
def test_an_overdue_key_that_a_later_call_of_rotate_renews_is_no_problem(project):
    def build_call(role, name):
        item = {"key": f"{project.keys}/{name}.key", "purpose": "tls_client", "names": [f"{name}.example.com"]}
        return {"ansible.builtin.include_role": {"name": f"keyops.lifecycle.{role}"}, "vars": {"keyops_keys": [item]}}

    calls = [build_call(role, name) for role in ("provision", "rotate") for name in ("shop", "blog")]
    project.play(tasks=calls).require_success()
    project.days_later = 80

    assert project.play(tasks=calls[:2]).require_failure().count("(renewal-overdue)") == 2
    project.play(tasks=calls).require_success()


def test_a_second_item_for_a_path_changes_nothing_and_later_calls_go_on(project):
    rescued = {"block": [include_site("shop", names=["other.example.com"])], "rescue": [include_site("blog")]}

    output = project.play(site("shop"), tasks=[rescued, include_site("shop")]).require_success()

    assert "this call of apply (from the role site) has another item for this path" in output
    assert "rescued=1" in output
    assert list_names(project.keys / "shop.pem") == ["shop.example.com"]
    assert list_names(project.keys / "blog.pem") == ["blog.example.com"]


def test_a_host_words_its_warning_for_the_play_and_it_appears_once(project):
    project.play(site("shop")).require_success()
    (project.keys / "link.key").hardlink_to(project.keys / "shop.key")

    output = project.play(site("shop")).require_success()

    assert output.count("so a rotation refuses this key") == 1


def test_an_option_for_a_later_call_does_not_fail_an_earlier_one(project):
    del project.variables["keyops_vault"]
    roles = (site("shop"), site("blog"))
    project.play(*roles).require_success()
    shop, blog = (key_id(project.keys / f"{name}.key") for name in ("shop", "blog"))

    arguments = ("-e", f"keyops_rotate_key_ids={blog}", "-e", f"keyops_rotate_only={project.keys}/blog.key")
    output = project.play(*roles, arguments=arguments).require_success()

    assert "no call of apply" not in output
    assert key_id(project.keys / "shop.key") == shop
    assert key_id(project.keys / "blog.key") != blog


def test_an_error_appears_once_and_its_remedy_works(project):
    project.play(site("shop"), site("blog")).require_success()
    (project.keys / "blog.key").unlink()

    output = project.play(site("shop"), site("blog")).require_failure()

    message = output.rpartition("fatal: ")[2].partition('"msg": ')[2].partition('"remedies"')[0]
    assert message.count("lost: replace") == 1
    assert not OTHER_WAYS.search(output)
    project.play(site("shop"), site("blog", lost="replace")).require_success()
    assert (project.keys / "blog.key").exists()


@pytest.mark.needs("faketime")
def test_a_list_that_a_role_passes_on_is_renewed_by_the_night_and_its_play_agrees(project):
    item = {"key": f"{project.keys}/shop.key", "purpose": "tls_server", "names": ["shop.example.com"]}
    project.add_listed_role("shop", [item])
    assert "WARNING]: web1" not in project.play("shop").require_success()
    old_id = key_id(project.keys / "shop.key")
    project.days_later = 80

    project.run("rotate").require_success()

    assert key_id(project.keys / "shop.key") != old_id
    for result in (project.play("shop"), project.run("apply")):
        output = result.require_success()
        assert "WARNING]: web1" not in output
        assert not re.search(r"changed=[1-9]", output)
