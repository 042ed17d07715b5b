# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A mistake in an item is found before its key is generated or replaced, and spares the other keys."""

from __future__ import annotations

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("scene"))


@pytest.fixture(name="host")
def _host(scene, request):
    return scene.machine(request.node.name.replace("[", "-").strip("]"))


def build_item(host, name, request=(), **options):
    csr = {"path": str(host.folder / f"{name}.csr"), "subject": f"CN={name}", **dict(request)}
    return {"key": str(host.folder / f"{name}.key"), "usage": "authentication", "request": csr, **options}


MISTAKES = {
    "name": ({"subject_alt_name": ["www.example.com"]}, {}, "has no type; write DNS:www.example.com$"),
    "address": ({"subject_alt_name": ["2001:db8::1"]}, {}, "write IP:2001:db8::1$"),
    "email": ({"subject_alt_name": ["anna@example.com"]}, {}, "write email:anna@example.com$"),
    "no-subject": ({"subject": None}, {}, "subject: is empty"),
    "ca": ({"certificate_authority": True}, {}, "certificate_authority: "),
    "path": ({"path": "bad.csr"}, {}, "not an absolute path"),
    "mode": ({"mode": "0666"}, {}, "mode: "),
    "verify": ({}, {"verify": {"port": 443}}, "verify.port: "),
    "several": (
        {"subject": "XX=a", "subject_alt_name": ["a.example", "b.example"], "extended_key_usage": ["web"]},
        {},
        "subject: .*DNS:a.example.*DNS:b.example.*extended_key_usage: ",
    ),
}


@pytest.mark.system(except_first=2)
@pytest.mark.parametrize("name", MISTAKES)
def test_only_the_key_with_a_mistake_is_not_generated(host, name):
    request, options, message = MISTAKES[name]
    keys = [build_item(host, "bad", request, **options), build_item(host, "good")]
    with pytest.raises(OptionError, match=f"bad.key was not generated: .*{message}"):
        host.run("provisioned_keys", key_owner="web", keys=keys)
    assert not (host.folder / "bad.key").exists()
    assert (host.folder / "good.csr").exists()


def test_check_mode_reports_the_mistake(host):
    with pytest.raises(OptionError, match="extended_key_usage: "):
        host.run(
            "provisioned_keys", True, key_owner="web", keys=[build_item(host, "bad", {"extended_key_usage": ["web"]})]
        )


def test_a_key_is_not_replaced_while_its_item_has_a_mistake(host):
    host.run("provisioned_keys", key_owner="web", keys=[build_item(host, "www")])
    before = (host.folder / "www.key").read_bytes()
    item = build_item(host, "www", {"subject_alt_name": ["www"]}, regenerate="always")
    with pytest.raises(OptionError, match="write DNS:www"):
        host.run("provisioned_keys", key_owner="web", keys=[item])
    assert (host.folder / "www.key").read_bytes() == before
