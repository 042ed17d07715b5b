# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every store goes through the whole lifecycle with the real actions, and is killed after each durable step."""

from __future__ import annotations

import functools
import itertools
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from faults import durable_steps
from guarded.bench import Bench
from hsm import devices
from plays import story
from stores.observed_devices import Devices
from stores.observed_stores import ID_DIGITS, AgeIdentities, Files, Tokens

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical

CASES = [
    (Files, "key_agreement"),
    (Files, "authentication"),
    (AgeIdentities, "key_agreement"),
    (Tokens, "key_agreement"),
    (Tokens, "authentication"),
]
#: Of the durable steps of each task, the run is killed after none, after some, or after each.
STRIDES = [
    pytest.param(None, id="no kill"),
    pytest.param(17, id="some kills"),
    pytest.param(1, id="all kills", marks=pytest.mark.full),
]

THROUGH_MEMORY = {"through_memory": True}
ALSO_DECRYPTS = {"accept_findings": ["signing_key_does_not_decrypt"]}
UNARCHIVED = {"archive": False}
ALSO_SIGNS = {**UNARCHIVED, "accept_findings": ["decryption_key_does_not_sign"]}
#: What each device's rehearsal reports as possible (docs/reference/token-devices.md), with the options that it needs.
DEVICE_CASES = [
    pytest.param(devices.yubihsm, "authentication", "ec-p256", {}, id="yubihsm-ec-signing"),
    pytest.param(devices.yubihsm, "authentication", "rsa-2048", {}, id="yubihsm-rsa-signing"),
    pytest.param(devices.yubihsm, "key_agreement", "ec-p256", THROUGH_MEMORY, id="yubihsm-ec-decryption"),
    pytest.param(devices.yubihsm, "key_transport", "rsa-2048", THROUGH_MEMORY, id="yubihsm-rsa-decryption"),
    pytest.param(devices.yubihsm, "key_agreement", "ec-p256", UNARCHIVED, id="yubihsm-ec-unarchived"),
    pytest.param(devices.yubihsm, "key_transport", "rsa-2048", UNARCHIVED, id="yubihsm-rsa-unarchived"),
    pytest.param(devices.nethsm, "authentication", "ec-p256", {}, id="nethsm-ec-signing"),
    pytest.param(devices.nethsm, "authentication", "rsa-2048", ALSO_DECRYPTS, id="nethsm-rsa-signing"),
    pytest.param(devices.nethsm, "key_transport", "rsa-2048", THROUGH_MEMORY, id="nethsm-rsa-decryption"),
    pytest.param(devices.tpm, "authentication", "ec-p256", {}, id="tpm-ec-signing"),
    pytest.param(devices.tpm, "authentication", "rsa-2048", {}, id="tpm-rsa-signing"),
    pytest.param(devices.tpm, "key_transport", "rsa-2048", ALSO_SIGNS, id="tpm-rsa-unarchived"),
]


class Lifecycle:
    """One key in one store. Each stage runs a task from the same state again and again, killed at another step."""

    def __init__(self, store: Files, usage: str, stride: int | None) -> None:
        self.store = store
        self.bench = store.bench
        self.stride = stride
        self.decrypts = usage in ("key_agreement", "key_transport")
        self.may_decrypt = self.decrypts or "signing_key_does_not_decrypt" in store.item.get("accept_findings", [])
        self.is_archived = self.decrypts and store.item.get("archive", True)
        self.item = {**store.item, "usage": usage, "algorithm": store.algorithm}
        if store.has_certificates:
            purpose = "emailProtection" if self.decrypts else "serverAuth"
            request = {"path": str(self.bench.csr), "subject": "CN=mail", "extended_key_usage": [purpose]}
            self.item.update(request=request, certificate=str(self.bench.certificate), issuer=self.bench.issuer)
            self.item["verify"] = False
        self.options = {"keys": [self.item], **self.bench.archiving}

    def generate(self) -> str:
        """Generate, archive and certify the key, and return its ID."""
        seen = []

        def check_killed() -> None:
            seen[:] = self.store.list_in_use()

        def check_done() -> None:
            (key_id,) = self.store.list_in_use()
            assert self.store.list_all() == {key_id}
            assert seen in ([], [key_id])
            self._check_usable(key_id)
            seen.clear()

        self._run("provision", self.options, check_killed, check_done)
        return self._read_key_id()

    def rotate(self, old_id: str) -> str:
        """Replace the key, and return the new one's ID."""
        old = old_id[:ID_DIGITS]

        def check_killed() -> None:
            in_use = self.store.list_in_use()
            assert in_use or self.store.is_between_names(old_id)
            assert old in self.store.list_all() or not self.may_decrypt
            if self.is_archived:
                assert self._list_archived().issuperset(in_use)

        def check_done() -> None:
            (new,) = self.store.list_in_use()
            assert new != old
            assert self.store.list_all() == ({old, new} if self.may_decrypt else {new})
            self._check_usable(new)

        self._run("rotate", {**self.options, "key_ids": [old_id]}, check_killed, check_done)
        return self._read_key_id()

    def renew(self, key_id: str) -> None:
        """Give the key in use a new certificate."""
        before = self.bench.certificate.read_bytes()
        (item,) = key_options([self.item], "key_certificate", self.bench.issuer)
        self.store.run("key_certificate", keys=[{**item, "renew": True}])
        assert self.bench.certificate.read_bytes() != before
        self._check_usable(key_id[:ID_DIGITS])

    def remove(self, key_id: str) -> None:
        """Remove the key in use. An age identity file is one item, so its predecessors go with it."""
        others = self.store.list_all() - {key_id[:ID_DIGITS]}

        def check_killed() -> None:
            assert self._list_archived().issuperset(others - self.store.list_all())

        def check_done() -> None:
            assert not self.store.list_in_use()
            assert self.store.list_all() == (set() if "format" in self.item else others)
            self.store.check_companions()

        if self.is_archived:
            self.bench.firm.prove_once()
        item = {**self.item, "state": "absent"}
        if self.may_decrypt and not self.is_archived:
            item["destroy_unarchived"] = True
        options = {**self.options, "keys": [item]}
        self._run("provision", options, check_killed, check_done)

    def recover(self, key_id: str) -> None:
        """Have two agents recover the key to its location."""
        firm = self.bench.firm
        destination = [self.store.locate(key_id)]
        requested = [{**item, "key_id": key_id} for item in key_options(destination, "recovery_request")]
        keys = [{**item, "key_id": key_id} for item in key_options(destination, "key_recovery")]
        requester = firm.scene.requester(self.bench.host)
        asked = self.store.run("recovery_request", keys=requested, key_owner="owner", reason="a test", **requester)
        for name in ("anna", "ben"):
            firm.people[name].approve(firm.path, asked["request_id"], "owner")

        def check_killed() -> None:
            assert self.store.list_in_use() in ([], [key_id[:ID_DIGITS]])

        def check_done() -> None:
            assert self.store.list_in_use() == [key_id[:ID_DIGITS]]
            self.store.check_companions()

        self._run("key_recovery", {"request_id": asked["request_id"], "keys": keys}, check_killed, check_done)

    def _run(self, action: str, options: dict, check_killed: Callable, check_done: Callable) -> None:
        if self.stride:
            self._kill_and_repeat(action, options, check_killed, check_done)
        assert self.store.run(action, **options)["changed"]
        check_done()
        assert not self.store.run(action, **options)["changed"]

    def _kill_and_repeat(self, action: str, options: dict, check_killed: Callable, check_done: Callable) -> None:
        """Try the kill points, and leave the bench as it was."""
        directory = self.bench.directory
        saved = shutil.copytree(directory, directory.with_name(f"{directory.name}-saved"), symlinks=True)
        self.store.save()
        run_task = functools.partial(self.bench.succeed, action, **options)
        for number in itertools.count(1, self.stride):
            was_killed = durable_steps.run_until_step(
                run_task, number, self.store.writes, self.store.libraries
            ).was_killed
            if was_killed:
                print(f"killed after step {number}")
                check_killed()
                self.store.run(action, **options)
                check_done()
            shutil.rmtree(directory)
            shutil.copytree(saved, directory, symlinks=True)
            self.store.restore()
            if not was_killed:
                break
        assert number > 1
        shutil.rmtree(saved)

    def _check_usable(self, key_id: str) -> None:
        """Check that the key has its certificate, and an archive exactly if it should."""
        assert (key_id in self._list_archived()) == self.is_archived
        if self.store.has_certificates:
            assert self._read_certified_id().startswith(key_id)
        self.store.check_companions()

    def _list_archived(self) -> set[str]:
        if not self.bench.vault_path.exists():
            return set()
        return {path.split("/")[1][:ID_DIGITS] for path in self.bench.read_vault("records/")}

    def _read_certified_id(self) -> str:
        public_key = x509.load_pem_x509_certificate(self.bench.certificate.read_bytes()).public_key()
        encoding = (serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        return canonical.hash_bytes(public_key.public_bytes(*encoding))

    def _read_key_id(self) -> str:
        """Return the whole ID of the key in use."""
        if self.store.has_certificates:
            return self._read_certified_id()
        (short_id,) = self.store.list_in_use()
        archived = [path.split("/")[1] for path in self.bench.read_vault("records/")]
        return next(key_id for key_id in archived if key_id.startswith(short_id))


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory):
    directory = tmp_path_factory.mktemp("agents")
    names = ("anna", "ben", "carl")
    return {name: story.make_agent(directory, name, "EC:P-256", wrapping="RSA:2048") for name in names}


@pytest.fixture(name="bench")
def _bench(tmp_path: Path, monkeypatch, people):
    directory = tmp_path / "bench"
    directory.mkdir(mode=0o700)
    monkeypatch.setenv("XDG_STATE_HOME", str(directory / "controller-state"))
    return Bench(directory, people)


@pytest.mark.parametrize("stride", STRIDES)
@pytest.mark.parametrize(("kind", "usage"), CASES)
def test_the_lifecycle(bench, kind, usage, stride):
    lifecycle = Lifecycle(kind(bench), usage, stride)
    key_id = lifecycle.rotate(lifecycle.generate())
    lifecycle.remove(key_id)
    if lifecycle.is_archived:
        lifecycle.recover(key_id)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("stride", [None, 1], ids=["no kill", "all kills"])
@pytest.mark.parametrize(("start_device", "usage", "algorithm", "options"), DEVICE_CASES)
def test_the_lifecycle_on_a_device(bench, tmp_path, start_device, usage, algorithm, options, stride):
    with start_device(tmp_path / "device") as host:
        store = Devices(bench, host, algorithm, options)
        lifecycle = Lifecycle(store, usage, stride)
        key_id = lifecycle.rotate(lifecycle.generate())
        lifecycle.renew(key_id)
        certificate = bench.certificate.read_bytes()
        if lifecycle.decrypts:
            store.check_decrypts(certificate)
        lifecycle.remove(key_id)
        if lifecycle.is_archived:
            lifecycle.recover(key_id)
            store.check_decrypts(certificate)


@pytest.mark.parametrize(
    ("kind", "option"),
    [(Tokens, {"passphrase": "a long passphrase"}), (Tokens, {"mode": "0640"}), (Files, {"pin": "123456"})],
)
def test_an_option_without_the_capability_is_refused(bench, kind, option):
    store = kind(bench)
    result = bench.run("private_key", {"keys": [{**store.item, "usage": "signature", **option}]})
    assert result["error_class"] == "OptionError"
    assert f"{next(iter(option))}: applies only to" in result["msg"]
    assert store.list_all() == set()
