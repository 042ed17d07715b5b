# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A disk's credential is evaluated only when a keyslot has to change, and its absence fails only that disk."""

import hashlib
import os
from pathlib import Path
from unittest import mock

from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from luks import luks_images
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.player.templating import mark_templates


def test_an_undefined_credential_fails_only_a_disk_that_needs_it(simulation):
    world = simulation.world
    host = world.add_host("api")
    image = world.directory / "data.img"
    luks_images.create(image)
    disks = mark_templates([{"device": str(image), "passphrase": "{{ luks_passphrase }}"}])

    def run(playbook, **variables):
        world.clock.advance(minutes=1)
        site = world.build_site()
        site.hosts[host.name]["keyops_disks"] = disks
        with mock.patch.dict(os.environ, world.build_environment()):
            return playbooks.play(site, Run(playbook, variables))

    assert "'luks_passphrase' is undefined" in run("provision").message
    assert Path(host.items["api"]["key"]).exists()
    assert luks_images.list_slots(image) == [0]

    enrolled = run("provision", luks_passphrase=luks_images.PASSPHRASE)
    assert enrolled.succeeded, enrolled.message
    assert luks_images.PASSPHRASE not in enrolled.output
    assert luks_images.list_slots(image) == [0, 1]

    key = Path(host.items["api"]["key"])
    old_key = key.read_bytes()
    world.clock.advance(days=80)
    assert run("rotate").succeeded
    assert key.read_bytes() != old_key

    disk_key_id = luks_images.read_metadata(image)["tokens"]["0"]["keyops-key-id"]
    assert "'luks_passphrase' is undefined" in run("rotate", keyops_rotate_key_ids=[disk_key_id]).message
    assert luks_images.list_slots(image) == [0, 1]

    old_key = key.read_bytes()
    public_key = load_pem_private_key(old_key, None).public_key()
    stolen = hashlib.sha256(public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).hexdigest()
    outcome = run("compromise", keyops_compromised_keys=[stolen], keyops_reason="a test")
    assert outcome.succeeded, outcome.message
    assert key.read_bytes() != old_key
