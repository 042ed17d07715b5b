# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Who manages a key, and what a description may contribute to a command."""

import shlex

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.key_patterns import KeyPattern
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.item_descriptions import (
    Description,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.key_managers import (
    PLAYBOOK_PLACEHOLDER,
    KeyManagers,
    Manager,
)

KEY = "/etc/app/app.key"
URI = "pkcs11:token=hsm;object=app"
OLD = "0123456789abcdef"


@pytest.mark.parametrize(
    ("key", "location"),
    [
        (KEY, "/etc//app/app.key"),
        (KEY, f"{KEY}.next"),
        (KEY, f"{KEY}.{OLD}"),
        (KEY, f"/var/old/app_app.key.{OLD}"),
        (KEY, f"{KEY}#age-{OLD}"),
        (URI, "pkcs11:object=app;token=hsm?module-path=/lib/hsm.so"),
        (URI, f"{URI}.{OLD}?module-path=/lib/hsm.so"),
    ],
)
def test_an_item_or_a_description_stands_for_all_forms_of_its_key(key, location):
    descriptions = [Description(key)]

    assert KeyManagers("web", [], descriptions).find(location).is_play
    assert KeyManagers("web", [key], descriptions).find(location) == Manager("web", key, descriptions[0])
    assert KeyManagers("web", ["/etc/other.key"]).find(location).is_unknown


def test_a_key_s_own_description_comes_before_a_pattern():
    pattern, single = Description("/etc/app", match="*.key"), Description(KEY)
    managers = KeyManagers("web", [], [pattern, single])

    assert managers.find(KEY).description == single
    assert managers.find("/etc/app/other.key").description == pattern
    assert managers.find("/etc/app/other.pem").is_unknown


def test_an_item_that_has_left_the_inventory_has_no_manager():
    manager = KeyManagers("web", [], [Description(KEY, is_encrypted=True, is_in_inventory=True)]).find(KEY)

    assert manager.is_unknown and manager.description.is_encrypted


def test_only_undeclared_descriptions_of_teams_are_plays():
    own = Description("/own.key")
    others = [Description(KEY), Description("/keys", match="*"), Description("/gone.key", is_in_inventory=True)]
    managers = KeyManagers("web", [KEY, KeyPattern("/keys", "*")], [own, *others])

    assert [manager.description for manager in managers.list_plays()] == [own]


@pytest.fixture
def project(tmp_path, monkeypatch):
    directory = tmp_path / "project"
    (directory / "plays").mkdir(parents=True)
    for name in ("plays/my site.yml", "-e.yml", "notes.txt", "../outside.yml"):
        (directory / name).write_text("")
    (directory / "link.yml").symlink_to("../outside.yml")
    (directory / "up").symlink_to("..")
    monkeypatch.chdir(directory)
    return directory


@pytest.mark.usefixtures("project")
def test_the_command_has_the_playbook_the_host_and_the_variable():
    manager = Manager("web", description=Description(KEY, playbook="plays/my site.yml"))

    remedy = manager.offer_play(["hosts"], keyops_apply_recover="true")

    options = ["-e", "keyops_apply_recover=true", "--limit", "web,"]
    assert shlex.split(remedy.text) == ["Run", "ansible-playbook", "-i", "hosts", "plays/my site.yml", *options]
    assert remedy.steps == ({"text": remedy.text, "action": "run_play", "host": "web", "keyops_apply_recover": "true"},)


@pytest.mark.parametrize(
    "path",
    [
        *("", "missing.yml", "plays", "notes.txt", "-e.yml", "../outside.yml", "plays/../plays/my site.yml"),
        *("link.yml", "up/outside.yml", "{project}/plays/my site.yml", "nul\0.yml", "x" * 900 + ".yml"),
    ],
)
def test_any_other_path_becomes_a_placeholder(project, path):
    manager = Manager("web", description=Description(KEY, playbook=path.format(project=project)))

    assert manager.format_command([]) == f"ansible-playbook {PLAYBOOK_PLACEHOLDER} --limit web,"
