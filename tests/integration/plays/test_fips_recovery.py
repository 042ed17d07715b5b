# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys in files, disks and tokens are archived, lost and recovered under OpenSSL's real FIPS provider."""

import json

import pytest
from harness import fips
from hsm import token_scene, tokens
from luks import luks_images
from plays import local_play, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AlgorithmUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

#: cryptography 43 has this rule in FIPS mode, but the system's release may be older.
_REFUSE_SHA1 = """
from cryptography.hazmat.backends.openssl import backend
type(backend)._oaep_hash_supported = lambda self, algorithm: algorithm.name != "sha1"
"""


class FipsStore(tokens.Store):
    """Runs the steps of a machine in FIPS mode."""

    def python(self, code, **inputs):
        process = self.run([fips.interpreter(), "-c", _REFUSE_SHA1 + code], json.dumps(inputs))
        assert process.returncode == 0, process.stderr
        return json.loads(process.stdout)


def enter_fips_mode(host):
    host.store = FipsStore(**vars(host.store)) if host.store else FipsStore(host.folder, "", {})


def create_volume(host):
    image = host.folder / "data.img"
    luks_images.create(image)
    return image, [{"device": str(image), "passphrase": luks_images.PASSPHRASE}]


def approve(scene, request_id):
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "db1")


def read_algorithm(scene, key_id):
    with open_vault({"backend": "sqlite", "path": str(scene.vault_path)}, True) as vault:
        return records.read_revisions(vault, [key_id])[key_id][-1].algorithm


def test_a_key_and_a_disk_key_are_recovered_with_host_and_agents_in_fips_mode(tmp_path):
    scene = story.create_scene(tmp_path)
    host = scene.machine("db1")
    controller = local_play.Controller(tmp_path)
    image, disks = create_volume(host)
    key = host.folder / "mail.key"
    variables = {
        "ansible_python_interpreter": fips.interpreter(),
        "keyops_state_dir": str(host.folder / "state"),
        "keyops_recovery_groups": scene.groups(),
        "keyops_keys": [{"key": str(key), "usage": "key_transport", "algorithm": "rsa-3072", "archive": "required"}],
        "keyops_disks": disks,
    }
    controller.playbook(host, "provision", variables)
    disk_key_id = luks_images.read_metadata(image)["tokens"]["0"]["keyops-key-id"]
    assert read_algorithm(scene, disk_key_id) == "ec-p256"

    original = key.read_bytes()
    key.unlink()
    luks_images.kill_slot(image, 0)
    assert not luks_images.opens(image, luks_images.PASSPHRASE)

    items = [
        {"key_id": key_file.read_facts(original).key_id, "key": str(key)},
        {"key_id": disk_key_id, "key": str(host.folder / "disk.key")},
    ]
    tasks = local_play.build_recovery_tasks_for_items(host, scene, items, items)
    interpreters = f"ansible_python_interpreter={fips.interpreter()} agent_python={fips.agent_interpreter()}"
    controller.run(host, tasks, "-e", interpreters)
    assert key.read_bytes() == original
    assert luks_images.opens(image, (host.folder / "disk.key").read_bytes())


def test_disk_keys_survive_a_change_of_mode(tmp_path):
    scene = story.create_scene(tmp_path)
    host = scene.machine("db1")
    image, disks = create_volume(host)

    def enrol(group):
        groups = [{**scene.groups()[0], "name": group}]
        return host.run("disk_keys", disks=disks, key_owner="db1", recovery_groups=groups)["results"][0]

    def recover_and_replace(key_id, group, new_group):
        assert enrol(group)["action"] == "none"
        file = host.folder / f"{group}.key"
        request_id = scene.ask(host, [], keys=[{"key_id": key_id, "key": str(file)}])
        approve(scene, request_id)
        assert scene.recover(host, request_id, key_id, file.name)["changed"]
        assert not scene.recover(host, request_id, key_id, file.name)["changed"]
        assert luks_images.opens(image, file.read_bytes())

        successor = enrol(new_group)
        assert successor["action"] == "replaced" and not luks_images.opens(image, file.read_bytes())
        return successor["key_id"]

    first = enrol("first")["key_id"]
    enter_fips_mode(host)
    second = recover_and_replace(first, "first", "second")
    host.store = None
    third = recover_and_replace(second, "second", "third")
    assert [read_algorithm(scene, key_id) for key_id in (first, second, third)] == ["x25519", "ec-p256", "x25519"]


def test_a_controller_in_fips_mode_gets_a_disk_key_that_it_can_challenge(tmp_path):
    scene = story.create_scene(tmp_path)
    host = scene.machine("db1")
    host.on_relay = lambda step, relay: {**relay, "is_controller_fips": True} if step == "disk_generate" else relay
    _image, disks = create_volume(host)
    result = host.run("disk_keys", disks=disks, key_owner="db1", recovery_groups=scene.groups())
    assert read_algorithm(scene, result["results"][0]["key_id"]) == "ec-p256"


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("origin", ["token", "file"])
def test_a_key_is_recovered_into_a_token_whose_oaep_has_only_sha1(tmp_path, origin):
    scene = story.Scene(tmp_path, token_scene.create_wrapping_agents(tmp_path / "agents"))
    host = token_scene.Host(scene, "db1", ("ops", "new"))
    if origin == "token":
        (public_key,) = host.make({"algorithm": "rsa-2048", "usage": "key_transport", "label": "mail"})
        item = host.key("mail")
    else:
        scene.generate(host.machine, usage="key_transport", algorithm="rsa-2048")
        public_key = key_file.read_facts((host.machine.folder / "mail.key").read_bytes()).public_key
        item = {}
    enter_fips_mode(host.machine)
    key_id = scene.archive(host.machine, item=item)["results"][0]["key_id"]
    host.wipe("ops")

    items = [{"key_id": key_id, **host.key("mail", "new")}]
    request_id = scene.ask(host.machine, [], keys=items)
    if origin == "token":
        agent = scene.agents[0]
        laptop = scene.machine("laptop")
        enter_fips_mode(laptop)
        keys = {f"{kind}_key": str(agent.folder / f"{kind}.key") for kind in ("encryption", "signing", "wrapping")}
        with pytest.raises(AlgorithmUnavailable, match="RSA-OAEP with sha1 in FIPS mode"):
            laptop.run("recovery_approval", request_id=request_id, expected_owner="db1", agent=agent.name, **keys)
    approve(scene, request_id)
    host.machine.run("key_recovery", request_id=request_id, keys=items)
    message = token_scene.encrypt_with_openssl(tmp_path, public_key, b"a message")
    assert token_scene.decrypt_on_token(host, message, public_key, "new") == b"a message"


def test_only_an_older_disk_key_needs_a_recent_cryptodome(tmp_path):
    code = """
import json, sys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import disk_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AlgorithmUnavailable
sys.modules["Cryptodome.Protocol.DH"] = None
text = disk_key.generate()
key = disk_key.to_private_key(text, disk_key.P256)
assert disk_key.load(key.pkcs8) == key and disk_key.has_key_id(text, key.facts.key_id)
try:
    disk_key.to_private_key(text, disk_key.X25519)
except AlgorithmUnavailable as error:
    print(json.dumps(str(error)))
"""
    message = FipsStore(tmp_path, "", {}).python(code)
    assert "X25519 in FIPS mode" in message and "pycryptodomex 3.21" in message
