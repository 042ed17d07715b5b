# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbook request checks each destination with the options of its item, and recover writes what it can."""

import hashlib
import shutil
from pathlib import Path

import pytest
from plays import host_side
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.remedies.playbooks import read_variables
from simulation.steps import agents

HOST = {"keyops_host": "host1"}
REQUEST = {**HOST, "keyops_reason": "a test"}


def play(simulation, playbook, variables, keys):
    """Run a playbook with these items in the host's inventory."""
    site = simulation.world.build_site()
    site.hosts["host1"].update(keyops_keys=keys, keyops_strict=True)
    return playbooks.play(site, Run(playbook, variables))


def create_certified_key(directory, name):
    """Create a key and its certificate with openssl, and return their paths."""
    key, certificate = directory / f"{name}.key", directory / f"{name}.crt"
    host_side.openssl(
        *("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, "-subj", f"/CN={name}"),
        *("-addext", "keyUsage=keyEncipherment", "-addext", "basicConstraints=CA:FALSE", "-days", "3650"),
    )
    return key, certificate


@pytest.fixture
def directory(simulation):
    """The key directory of a new host."""
    path = Path(simulation.world.add_host("backup").items["backup"]["key"]).parent
    path.mkdir(parents=True, exist_ok=True)
    return path


def test_a_missing_owner_is_reported_early_and_blocks_no_other_key(simulation, directory):
    paths = [directory / "first.key", directory / "second.key"]
    items = [{"key": str(path), "usage": "key_agreement"} for path in paths]
    assert play(simulation, "provision", {}, items).succeeded
    for path in paths:
        path.unlink()
    with_missing_owner = [{**items[0], "owner": "no-such-account"}, items[1]]

    requested = play(simulation, "request", REQUEST, with_missing_owner)
    assert requested.succeeded, requested.message
    assert f"cannot be recovered to {paths[0]} yet" in requested.screen
    assert f"cannot be recovered to {paths[1]}" not in requested.screen
    agents.exchange_letters(simulation, rounds=1)

    recovered = play(simulation, "recover", HOST, with_missing_owner)
    assert not recovered.succeeded and str(paths[0]) in recovered.message
    assert [path.exists() for path in paths] == [False, True]

    assert play(simulation, "recover", HOST, items).succeeded
    assert paths[0].exists()


@pytest.mark.parametrize(("first", "second"), [("request", "recover"), ("restore_host", "restore_host")])
def test_an_item_with_a_mistake_blocks_the_recovery_of_no_other_key(simulation, directory, first, second):
    paths = [directory / "first.key", directory / "second.key"]
    items = [{"key": str(path), "usage": "key_agreement"} for path in paths]
    assert play(simulation, "provision", {}, items).succeeded
    for path in paths:
        path.unlink()
    with_mistake = [{**items[0], "pasphrase": "a long passphrase"}, items[1]]

    assert not play(simulation, first, REQUEST, with_mistake).succeeded
    agents.exchange_letters(simulation, rounds=1)
    recovered = play(simulation, second, REQUEST, with_mistake)

    assert not recovered.succeeded and "unsupported option pasphrase" in recovered.message
    assert [path.exists() for path in paths] == [False, True]

    assert play(simulation, second, REQUEST, items).succeeded
    assert paths[0].exists()


def test_a_directory_that_cannot_be_recreated_fails_only_its_key(simulation, directory):
    paths = [directory / "blocked" / "keys" / "first.key", directory / "free" / "second.key"]
    items = [{"key": str(path), "usage": "key_agreement"} for path in paths]
    assert play(simulation, "provision", {}, items).succeeded
    obstacle = directory / "blocked"
    shutil.rmtree(obstacle)
    shutil.rmtree(paths[1].parent)
    obstacle.write_text("a file in place of the directory")

    play(simulation, "restore_host", REQUEST, items)
    agents.exchange_letters(simulation, rounds=1)
    restored = play(simulation, "restore_host", REQUEST, items)

    assert not restored.succeeded
    assert str(obstacle) in restored.message and "not a directory" in restored.message.lower(), restored.message
    assert str(paths[1]) not in restored.message
    assert [path.exists() for path in paths] == [False, True]

    obstacle.unlink()
    assert play(simulation, "restore_host", REQUEST, items).succeeded
    assert paths[0].exists()


def test_a_match_returns_with_its_certificate(simulation, directory):
    key, certificate = create_certified_key(directory, "invoices")
    item = {"key": str(directory), "match": "inv*.key", "usage": "key_transport"}
    assert play(simulation, "archive", {}, [item]).succeeded
    archived = certificate.read_bytes()
    key.unlink()
    certificate.unlink()

    assert play(simulation, "request", {**REQUEST, "keyops_request_places": str(key)}, [item]).succeeded
    agents.exchange_letters(simulation, rounds=1)
    recovered = play(simulation, "recover", HOST, [item])

    assert recovered.succeeded, recovered.message
    assert Path(f"{key}.crt").read_bytes() == archived
    assert play(simulation, "archive", {}, [item]).succeeded


@pytest.mark.parametrize("is_listed", [True, False])
def test_an_overwritten_key_returns_with_its_certificate_and_without_warnings(simulation, directory, is_listed):
    key, certificate = create_certified_key(directory, "invoices")
    item = {"key": str(key), "certificate": str(certificate), "usage": "key_transport"}
    assert play(simulation, "archive", {}, [item]).succeeded
    former_certificate = certificate.read_bytes()
    public_key = host_side.openssl("pkey", "-in", key, "-pubout", "-outform", "DER")
    former_id = hashlib.sha256(public_key).hexdigest()
    create_certified_key(directory, "invoices")
    new_certificate = certificate.read_bytes()
    assert "was overwritten by" in play(simulation, "archive", {}, [item]).screen
    items = [item] if is_listed else [{"key": str(directory / "other.key"), "usage": "key_agreement"}]
    selection = [{"key_id": former_id, "key": f"{key}.{former_id[:16]}"}]

    requested = play(simulation, "request", {**REQUEST, "keyops_request_keys": selection}, items)
    assert requested.succeeded
    agents.exchange_letters(simulation, rounds=1)
    recovered = play(simulation, "recover", HOST, items)
    if not is_listed:
        remedy = next(remedy for remedy in recovered.remedies if "keyops_recover_keys" in remedy)
        assert not recovered.succeeded and "keyops_recover_keys" in requested.screen
        recovered = play(simulation, "recover", read_variables(remedy), items)

    assert recovered.succeeded, recovered.message
    stem = certificate if is_listed else f"{key}.crt"
    assert Path(f"{stem}.{former_id[:16]}").read_bytes() == former_certificate
    assert certificate.read_bytes() == new_certificate
    for playbook in ("archive", "rotate"):
        later = play(simulation, playbook, {}, [item])
        assert later.succeeded and "no record that a rotation" not in later.screen, later.screen


def request_overwritten_key(simulation, key, item):
    """Archive a key, overwrite it, and let the agents approve its return. Return its destination."""
    assert play(simulation, "archive", {}, [item]).succeeded
    former_id = hashlib.sha256(host_side.openssl("pkey", "-in", key, "-pubout", "-outform", "DER")).hexdigest()
    _key, certificate = create_certified_key(key.parent, key.stem)
    certificate.replace(item["certificate"])
    assert "archived-key-overwritten" in play(simulation, "archive", {}, [item]).message
    former = Path(f"{key}.{former_id[:16]}")
    selection = [{"key_id": former_id, "key": str(former)}]
    assert play(simulation, "request", {**REQUEST, "keyops_request_keys": selection}, [item]).succeeded
    agents.exchange_letters(simulation, rounds=1)
    return former


def test_an_old_key_returns_even_if_its_certificate_cannot_be_written(simulation, directory):
    key, certificate = create_certified_key(directory, "invoices")
    public = directory / "public"
    public.mkdir()
    item = {
        "key": str(key),
        "certificate": str(certificate.replace(public / certificate.name)),
        "usage": "key_transport",
    }
    former = request_overwritten_key(simulation, key, item)
    shutil.rmtree(public)
    public.write_text("no longer a directory")

    recovered = play(simulation, "recover", HOST, [item])

    assert former.exists() and not recovered.has_failed_task
    assert [problem.id for problem in recovered.problems] == ["certificate-not-restored"]


def test_the_new_key_is_still_expected_after_the_overwritten_one_has_returned(simulation, directory):
    key, certificate = create_certified_key(directory, "invoices")
    item = {"key": str(key), "certificate": str(certificate), "usage": "key_transport"}
    request_overwritten_key(simulation, key, item)
    assert play(simulation, "recover", HOST, [item]).succeeded
    new_id = hashlib.sha256(host_side.openssl("pkey", "-in", key, "-pubout", "-outform", "DER")).hexdigest()
    key.unlink()

    archived = play(simulation, "archive", {}, [item])

    assert not archived.succeeded and new_id[:12] in archived.message


def test_request_accepts_the_missing_directories_of_a_pattern(simulation, directory):
    subdirectory = directory / "exports" / "key-1"
    subdirectory.mkdir(parents=True)
    key, _certificate = create_certified_key(subdirectory, "enc")
    item = {"key": str(subdirectory.parent), "match": "key-*/enc.key", "usage": "key_transport"}
    assert play(simulation, "archive", {}, [item]).succeeded
    shutil.rmtree(subdirectory.parent)

    requested = play(simulation, "request", {**REQUEST, "keyops_request_places": str(key)}, [item])

    assert requested.succeeded, requested.message
    assert "cannot be recovered" not in requested.screen


def test_a_keystore_is_requested_only_with_a_format(simulation, directory):
    key, certificate = create_certified_key(directory, "invoices")
    keystore = directory / "enc-1.p12"
    host_side.openssl(
        "pkcs12", "-export", "-inkey", key, "-in", certificate, "-passout", "pass:changeit", "-out", keystore
    )
    key.unlink()
    item = {"key": str(directory), "match": "enc-*.p12", "usage": "key_transport", "passphrase": "changeit"}
    assert "recovery-changes-format" in play(simulation, "archive", {}, [item]).output
    keystore.unlink()
    selection = {**REQUEST, "keyops_request_places": str(keystore)}

    refused = play(simulation, "request", selection, [item])
    requested = play(simulation, "request", selection, [{**item, "format": "pkcs12"}])

    assert not refused.succeeded and "format: pkcs12" in refused.message
    assert requested.succeeded, requested.message
    assert "cannot be recovered" not in requested.screen
