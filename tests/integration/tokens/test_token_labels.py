# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generation, rotation and removal on tokens that cannot copy keys, for each way of relabelling, with kills."""

from __future__ import annotations

import hashlib
import itertools
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from guarded.bench import Bench, read_messages
from harness import prerequisites
from hsm import devices, token_host, token_scene
from pkcs11 import _pkcs11
from plays import host_side, story
from rotation.removal_site import advance_clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import key_pairs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems

pytestmark = pytest.mark.full

GENERATION = [(key_pairs, "_generate_from_templates")]
TOKEN_WRITES = (*GENERATION, (_pkcs11.Object, "__setitem__"), (_pkcs11.Object, "destroy"))


class DeviceSite(Bench):
    """A host whose ``item`` is the signing key ``www``. Each task has its own process, as the libraries require."""

    def __init__(self, directory: Path, hsm: token_host.TokenHost) -> None:
        super().__init__(directory)
        self.hsm = hsm
        self.hsm.state = self.host.folder / "state"
        self.device = hsm.store
        self.item = self.build_item("www")
        self.options = {"issuer": {"authority": {**self.issuer["authority"], "days": 90}}, **self.archiving}
        self.create_vault()

    def build_item(self, label: str) -> dict:
        request = {"path": str(self.host.folder / f"{label}.csr"), "subject": "CN=www"}
        certificate = str(self.host.folder / f"{label}.pem")
        return self.hsm.key(label, usage="signature", request=request, certificate=certificate)

    def run(self, action: str, options: dict, variables: dict | None = None) -> dict:
        run_task = partial(super().run, action, {"keys": [self.item], **self.options, **options}, variables)

        def work() -> dict:
            earlier = run_problems.read()  # all tasks of a test count as one run
            result = run_task()
            lines = [line for problem in run_problems.read() if problem not in earlier for line in problem.lines]
            return {**result, "problems": lines} if lines else result

        return run_until_step(work, 0, writes=()).value

    def kill(self, action: str, number: int, writes: Sequence = TOKEN_WRITES, **options: object) -> bool:
        """Run a task until this write to the token, and return whether it got that far."""
        work = partial(super().run, action, {"keys": [self.item], **self.options, **options})
        return run_until_step(work, number, writes).was_killed

    def read_certified_id(self) -> str:
        public_key = host_side.openssl("x509", "-in", self.item["certificate"], "-noout", "-pubkey")
        return hashlib.sha256(host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public_key)).hexdigest()

    def provision(self) -> str:
        """Provision the item, and return the ID of its key, which must be the certified one."""
        key_id = self.succeed("provision")["generated"]["results"][0]["key_id"]
        assert key_id == self.read_certified_id()
        return key_id

    def list_private_labels(self) -> list[str]:
        listing = self.hsm.tool("--list-objects", "--type", "privkey")
        assert listing.returncode == 0, listing.stderr
        return sorted(line.split()[1] for line in listing.stdout.splitlines() if line.startswith("  label:"))


@contextmanager
def fixed(directory: Path) -> Iterator[token_host.TokenHost]:
    """Yield a host whose token can neither copy nor modify objects."""
    prerequisites.require("gcc", "libc6-dev")
    host = token_host.softhsm(directory)
    source = Path(devices.__file__).with_name("fixed_token.c")
    macros = [f'-DREAL="{host.store.library}"', "-DDEFAULTS_ONLY=0"]
    host.store.library = str(directory / "fixed.so")
    subprocess.run(["gcc", "-shared", "-fPIC", *macros, "-o", host.store.library, source], check=True)
    yield host


@pytest.fixture
def site(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[DeviceSite]:
    with request.param(tmp_path / "device") as host:
        yield DeviceSite(tmp_path, host)


def on(*hosts: object) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("site", hosts, indirect=True)


@on(devices.yubihsm, devices.nethsm, devices.tpm)
def test_rotation_is_finished_after_a_kill_at_each_write(site: DeviceSite) -> None:
    site.item["certificate_on_token"] = True
    key_id = site.provision()
    for number in itertools.count(1):
        was_killed = site.kill("rotate", number, key_ids=[key_id])
        if "www" not in site.list_private_labels():
            assert "Finish it with the playbook apply" in read_messages(site.run("provision", {}))
        site.succeed("rotate", key_ids=[key_id])
        old_key_id, key_id = key_id, site.provision()
        assert key_id != old_key_id
        assert site.list_private_labels() == ["www"], number
        if not was_killed:
            break

    assert number > 4
    site.succeed("provision", keys=[{**site.item, "state": "absent"}])
    assert not site.hsm.seen()


@on(devices.yubihsm, fixed)
def test_key_of_a_killed_run_is_tested_before_any_use(site: DeviceSite) -> None:
    assert site.kill("provision", 1, GENERATION)
    generated = site.hsm.seen()
    assert set(generated) == {"www"}
    csr = {"key": site.item["key"], "pin": site.hsm.pin, "usage": "signature", **site.item["request"]}
    assert not site.hsm.run(site.hsm.key("www", usage="signature"), check=True)["changed"]
    assert site.hsm.run(site.hsm.key("www", regenerate="never"))["error_class"] == "TokenMisbehaved"
    assert "untested" in site.hsm.csr(csr)["msg"]

    site.provision()
    assert site.hsm.seen() == generated
    assert not list((site.hsm.state / "untested").iterdir())


@on(devices.yubihsm)
def test_first_key_needs_no_label_object_and_can_be_regenerated(site: DeviceSite) -> None:
    key_id = site.provision()
    assert [(item.label, item.key_id) for item in site.hsm.list_objects()] == [("www", key_id)]
    (row,) = site.hsm.run(site.hsm.key("www", usage="signature", regenerate="always"))["results"]
    assert [item.key_id for item in site.hsm.list_objects("key")] == [row["key_id"]] != [key_id]


@on(devices.yubihsm)
@pytest.mark.parametrize("keeps_old_key", [False, True])
def test_label_lost_after_a_rotation_is_reported_and_can_be_set_again(site: DeviceSite, keeps_old_key: bool) -> None:
    if keeps_old_key:
        site.item["old_keys"] = "keep"
    site.succeed("rotate", key_ids=[site.provision()])
    key_id = site.provision()
    labels = site.hsm.seen()
    for item in site.hsm.list_objects("opaque"):
        site.hsm.delete_object(item)
    keys = site.hsm.list_objects()
    for action in ("provision", "rotate"):
        assert "has its first label 'www.next' again" in read_messages(site.run(action, {}))
    assert site.hsm.list_objects() == keys

    tool = ["p11tool", "--provider", site.device.library, "--login", "--set-pin", site.hsm.pin]
    for label, ids in labels.items():
        uri = f"pkcs11:token=YubiHSM;id=%{bytes.fromhex(ids['Private']).hex('%')}"
        for kind in ("public", "private"):
            result = site.device.run([*tool, "--set-label", label, f"{uri};type={kind}"])
            assert result.returncode == 0, result.stderr
    assert site.provision() == key_id


@on(fixed)
def test_fixed_label_gets_no_successor_and_the_steps_for_a_new_label_work(site: DeviceSite) -> None:
    key_id = site.provision()
    assert "add an item with a new label" in read_messages(site.run("rotate", {"key_ids": [key_id]}))
    assert site.list_private_labels() == ["www"]

    certificate = Path(site.item["certificate"]).read_bytes()
    renewed = site.succeed("rotate", issuer={"self_signed": {}})
    assert "Only its certificate is renewed" in read_messages(renewed)
    assert Path(site.item["certificate"]).read_bytes() != certificate
    assert site.read_certified_id() == key_id

    site.succeed("provision", keys=[site.item, site.build_item("www2")])
    site.succeed("provision", keys=[{**site.item, "state": "absent"}, site.build_item("www2")])
    assert set(site.hsm.seen()) == {"www2"}


@on(devices.nethsm)
def test_names_that_the_token_would_refuse_start_nothing(site: DeviceSite) -> None:
    assert site.hsm.run(site.hsm.key("a%20b", usage="signature"))["error_class"] == "OptionError"
    label = "a" * 112
    site.item = site.build_item(label)
    key_id = site.provision()
    assert "too long for this token" in read_messages(site.run("rotate", {"key_ids": [key_id]}))
    assert site.hsm.run(site.hsm.key(label, usage="signature", regenerate="always"))["error_class"] == "KeyExists"
    assert [item.key_id for item in site.hsm.list_objects("key")] == [key_id]


@on(devices.tpm)
def test_rsa_key_without_pss_is_a_problem_whose_remedy_works(site: DeviceSite) -> None:
    site.item.update(usage="authentication", algorithm="rsa-2048")
    assert "TLS 1.3" in read_messages(site.succeed("provision"))
    assert "TLS 1.3" not in read_messages(site.succeed("provision"))
    key_id = site.read_certified_id()
    site.item["algorithm"] = "ec-p256"
    assert "TLS 1.3" not in read_messages(site.succeed("rotate"))
    assert site.provision() != key_id
    site.succeed("provision", keys=[{**site.item, "state": "absent"}])
    assert not site.hsm.seen()


@on(devices.tpm)
def test_rsa_key_without_pss_does_not_replace_a_key_that_does_tls(
    site: DeviceSite, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.item.update(usage="authentication", algorithm="ec-p256")
    site.options["issuer"]["authority"]["days"] = 6
    key_id = site.provision()
    site.item["algorithm"] = "rsa-2048"
    certificate = Path(site.item["certificate"]).read_bytes()
    advance_clock(monkeypatch, seconds=4 * 86400)

    for _run in ("renews the due certificate", "finds the successor"):
        assert "is not replaced, because the token cannot make RSA-PSS" in read_messages(site.run("rotate", {}))
        assert site.read_certified_id() == key_id and Path(site.item["certificate"]).read_bytes() != certificate


def test_token_that_wraps_without_copying_archives_and_recovers(tmp_path: Path) -> None:
    scene = story.Scene(tmp_path, token_scene.create_wrapping_agents(tmp_path / "agents"))
    host = scene.machine("mail1")
    with fixed(tmp_path / "old") as old, fixed(tmp_path / "new") as new:
        host.store = old.store
        (row,) = host.run("private_key", keys=[old.key("mail", archive="required")])["results"]
        keys = [old.key("mail", algorithm=None)]
        host.run("key_archive", keys=keys, key_owner=host.name, recovery_groups=scene.groups())

        host.store = new.store
        item = {"key_id": row["key_id"], "key": new.uri("mail"), "pin": new.pin}
        request_id = scene.ask(host, [], keys=[item])
        for agent in scene.agents[:2]:
            agent.approve(scene.vault_path, request_id, host.name)
        host.run("key_recovery", request_id=request_id, keys=[item])
        assert set(new.seen()) == {"mail"}
        (kept,) = host.run("private_key", keys=[new.key("mail")])["results"]
        assert kept["key_id"] == row["key_id"]
