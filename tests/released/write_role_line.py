# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a team's role whose keys the inventory names with the line ``keyops_keys__shop: {role: shop}``."""

from __future__ import annotations

import yaml
from issuers import authorities
from plays import story
from real_plays import Project

SITE = [{"name": "Set up the shop", "hosts": "all", "gather_facts": False, "roles": ["shop"]}]
TASKS = [
    {
        "name": "Generate, archive and certify the keys",
        "ansible.builtin.include_role": {"name": "keyops.lifecycle.provision"},
        "vars": {"keyops_keys": "{{ shop_keyops_keys }}"},
    }
]
KEYS = [
    {"key": "{{ shop_dir }}/tls.key", "purpose": "tls_server", "names": ["{{ shop_name }}"]},
    {"key": "{{ shop_dir }}/orders.key", "usage": "key_agreement", "passphrase": "{{ shop_passphrase }}"},
]


def main() -> None:
    project = Project("role-line")
    scene = story.create_scene(project.directory, agents=2)
    ca = authorities.authority(project.directory / "ca", days=36500)
    project.shared["keyops_recovery_groups"] = scene.groups()
    project.shared["keyops_issuer"] = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate)}}
    project.add_host("web1", keyops_keys__shop={"role": "shop"}, shop_passphrase="public passphrase of the shop")

    defaults = {"shop_name": "shop.example.com", "shop_dir": str(project.directory / "web1"), "shop_keyops_keys": KEYS}
    files = {"site.yml": SITE, "roles/shop/tasks/main.yml": TASKS, "roles/shop/defaults/main.yml": defaults}
    for name, content in files.items():
        path = project.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(yaml.safe_dump(content, sort_keys=False))

    project.play("site.yml")
    project.play("keyops.lifecycle.rotate")
    project.finish()


if __name__ == "__main__":
    main()
