# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Things that stand in the way of one run, and are gone afterwards. None of them may let a certificate expire."""

from __future__ import annotations

import contextlib
import copy
import os
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import pkcs12

from simulation import hosts
from simulation.player.runs import Site
from simulation.world import World

ALL = ("mistaken_item", "hard_link", "foreign_file", "rejection")
MISSPELT_OPTION = "relaod"


@contextlib.contextmanager
def place(obstacle: str, world: World, site: Site) -> Iterator[Site]:
    """Put one of ``ALL`` on every host, and provide the inventory for the run."""
    if obstacle == "mistaken_item":
        yield _add_mistaken_items(world, site)
        return
    with {"hard_link": _link_files, "foreign_file": _save_foreign_files, "rejection": _reject_keys}[obstacle](world):
        yield site


def _add_mistaken_items(world: World, site: Site) -> Site:
    """Return the inventory with a new item that has a misspelt option."""
    site = replace(site, hosts=copy.deepcopy(site.hosts), key_lists=copy.deepcopy(site.key_lists))
    for host in world.hosts:
        items = site.hosts[host.name].get("keyops_keys")
        if items:
            items.append({"key": str(host.keys_dir / "new.key"), "usage": "signature", MISSPELT_OPTION: "nginx"})
        if items and host.name in site.key_lists:
            site.key_lists[host.name].append(site.key_lists[host.name][-1])
    return site


@contextlib.contextmanager
def _link_files(world: World) -> Iterator[None]:
    """Give each TLS key and its certificate a second hard link, as a snapshot with ``cp -al`` does."""
    with tempfile.TemporaryDirectory(dir=world.directory) as snapshot:
        for host in world.hosts:
            for name, item in host.list_present_items().items():
                paths = {item["key"], item.get("certificate", "")} if item.get("usage") == "authentication" else ()
                for number, path in enumerate(filter(os.path.isfile, paths)):
                    os.link(path, Path(snapshot, f"{host.name}-{name}-{number}"))
        yield


@contextlib.contextmanager
def _save_foreign_files(world: World) -> Iterator[None]:
    """Save an unrelated PKCS#12 file with a password next to the keys."""
    encryption = serialization.BestAvailableEncryption(b"a colleague's password")
    content = pkcs12.serialize_key_and_certificates(
        None, ec.generate_private_key(ec.SECP256R1()), None, None, encryption
    )
    paths = [host.keys_dir / "bought.pfx" for host in world.hosts if host.keys_dir.is_dir()]
    for path in paths:
        path.touch(0o600)
        path.write_bytes(content)
    yield
    for path in paths:
        path.unlink(missing_ok=True)


@contextlib.contextmanager
def _reject_keys(world: World) -> Iterator[None]:
    """Have each healthy service that is restarted reject the next files that it gets."""
    services = []
    for host in world.hosts:
        names = hosts.RESTARTED_SERVICES.intersection(host.manager.list_names())
        services += [(host, name) for name in sorted(names) if not host.manager.read(name).fault]
    for host, name in services:
        host.manager.write(name, replace(host.manager.read(name), fault="rejects"))
    yield
    for host, name in services:
        host.manager.write(name, replace(host.manager.read(name), fault=""))
