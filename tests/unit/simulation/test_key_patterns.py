# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks archive, audit and recover the keys that an item's ``match`` selects, and change none."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from faults.outside import key_id
from plays import host_side, problem_ends, story
from simulation.applications import HOST, Application
from simulation.player.runs import Run
from simulation.services import PASSPHRASE
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils import _vault_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import key_patterns
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.sealer import Sealer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import archiving


@pytest.fixture
def app(simulation) -> Application:
    return Application(simulation)


def read_key(path: Path, passphrase: bytes | None = None):
    return serialization.load_pem_private_key(path.read_bytes(), passphrase).public_key()


@pytest.mark.parametrize("playbook", ["archive", "provision"])
def test_each_new_match_is_archived_once(app, playbook):
    app.write("enc-01.pem")
    app.write("other.pem")
    app.run(playbook, check_mode=True)
    app.run(playbook)
    app.write("enc-02.pem")

    assert "enc-*.pem has matched 2 key(s) on 1 host(s)." in app.run(playbook).screen
    app.run(playbook)
    assert app.list_archived() == ["enc-01.pem", "enc-02.pem"]


def list_problems(app, playbook="archive"):
    return [problem.id for problem in app.run(playbook, succeeds=False).problems]


def list_advice(outcome):
    """Return a run's warnings, without its closing summary."""
    return [warning for warning in outcome.warnings if not warning.startswith("1 host(s), 0 failed")]


def test_a_missing_directory_fails_only_archive(app):
    app.directory.rmdir()
    assert "enc-*.pem has matched 0 key(s) on 1 host(s)." in app.run("apply", keyops_strict=True).screen
    problem_ends.check("pattern-directory-missing", app.archive, "application", lambda _problem: app.directory.mkdir())
    assert "host(s) had nothing to archive" in app.run("archive").screen


@pytest.mark.parametrize("playbook", ["archive", "apply"])
def test_a_link_fails_the_run_until_an_item_has_its_key(app, playbook):
    (app.directory / "enc-current.pem").symlink_to(app.write("enc-01.pem"))
    (app.directory / "enc-dangling.pem").symlink_to("nothing")
    app.run(playbook)
    (app.directory / "enc-02.pem").symlink_to(app.write("data/key-2.pem"))
    app.run(playbook, keyops_on_refusal="skip")

    def add_item(_problem):
        app.other_items.append({**app.item, "key": str(app.directory / "data"), "match": "key-*.pem"})

    problem_ends.check("pattern-skips-keys", lambda added: app.play(Run(playbook, added)), "item", add_item)
    assert app.list_archived() == ["enc-01.pem", "key-2.pem"]


def test_an_overwritten_match_without_a_wildcard_fails_until_it_is_given_up(app):
    app.item["match"] = "enc.pem"
    app.write("enc.pem")
    app.run("archive")
    path = app.write("enc.pem")
    assert list_problems(app) == list_problems(app, "apply") == ["archived-key-overwritten"]

    app.other_items.append(
        {"key": str(path), "usage": "key_agreement", "accept_declared_usage": True, "lost": "replace"}
    )
    app.run("provision")
    app.other_items.clear()
    app.run("archive")


@pytest.mark.parametrize("on_refusal", ["fail", "skip"])
def test_bad_matches_are_named_and_stop_no_other(app, on_refusal):
    good = app.write("enc-good.pem")
    signing = app.directory / "enc-signing.pem"
    story.create_key_and_certificate(signing, app.directory / "signer.crt", "signer", "EC:P-256", "digitalSignature")
    app.write("enc-ed25519.pem", ed25519.Ed25519PrivateKey.generate())
    (app.directory / "enc-link.pem").symlink_to(app.write("target.pem"))
    (app.directory / "enc-half.pem").write_bytes(good.read_bytes()[:90])

    outcome = app.run("archive", on_refusal == "skip", keyops_on_refusal=on_refusal)

    assert app.list_archived() == ["enc-good.pem"]
    for name in ("signing", "ed25519", "link", "half"):
        assert f"enc-{name}.pem" in outcome.output


def test_a_certificate_of_a_copy_refuses_the_match(app):
    copy = app.directory / "signer.key"
    story.create_key_and_certificate(copy, app.directory / "signer.crt", "signer", "EC:P-256", "digitalSignature")
    shutil.copy(copy, app.directory / "enc-01.pem")
    app.write("enc-02.pem")
    app.run("archive", succeeds=False)
    assert app.list_archived() == ["enc-02.pem"]


def test_an_unreadable_certificate_refuses_all_matches(app):
    app.write("enc-01.pem")
    broken = app.directory / "broken.crt"
    story.create_key_and_certificate(app.host.disk / "signer.key", broken, "signer", "EC:P-256", "digitalSignature")
    broken.write_bytes(broken.read_bytes()[:300])
    assert "broken.crt" in app.run("archive", succeeds=False).output


def test_copies_count_once_and_an_item_of_its_own_wins(app):
    shutil.copy(app.write("enc-01.pem"), app.directory / "enc-copy.pem")
    app.other_items.append({"key": str(app.write("enc-jwt.pem")), "usage": "signature", "algorithm": "ec-p256"})
    assert "has matched 1 key(s)" in app.run("archive").screen
    assert app.list_archived() == ["enc-01.pem"]


@pytest.mark.parametrize("exists", [False, True], ids=["missing", "refused"])
def test_a_listed_key_that_fails_stops_no_match(app, exists):
    app.write("enc-01.pem")
    listed = [app.directory / name for name in ("enc-listed.pem", "second.key")]
    for path in listed:
        app.other_items.append({"key": str(path), "usage": "key_agreement"})
        if exists:
            app.write(path.name)

    outcome = app.run("archive", succeeds=False)

    assert app.list_archived() == ["enc-01.pem"]
    assert all(str(path) in outcome.message for path in listed)


def test_a_pattern_in_the_option_key_is_explained(app):
    app.item["key"] += "/" + app.item.pop("match")
    assert "give its directory as key and the rest as match" in app.run("archive", succeeds=False).message


def test_a_wrong_passphrase_is_blamed_on_the_item(app):
    app.write("enc-01.pem", passphrase=PASSPHRASE.encode())
    app.item["passphrase"] = "another passphrase"
    outcome = app.run("archive", succeeds=False)
    assert "Correct the item's passphrase" in outcome.message
    assert "Move" not in outcome.message
    assert "has matched 1 key(s)" in outcome.screen


def test_an_overwritten_match_is_named_with_its_id(app):
    former = key_id(app.write("enc-01.pem"))
    app.run("archive")
    app.write("enc-01.pem")
    assert f"enc-01.pem was {former}" in app.run("archive").screen
    assert "overwritten" not in app.run("archive").screen


def test_a_public_key_that_matches_is_only_a_warning(app):
    public_key = host_side.openssl("pkey", "-pubout", "-in", app.write("enc-01.pem"))
    (app.directory / "enc-01.pub.pem").write_bytes(public_key)
    assert "enc-01.pub.pem" in app.run("archive").screen
    assert app.list_archived() == ["enc-01.pem"]


def test_too_many_matches_are_refused_unread(app, monkeypatch):
    monkeypatch.setattr(key_patterns, "MAX_MATCHES", 2)
    for month in range(3):
        app.write(f"enc-{month}.pem")
    outcome = app.run("archive", succeeds=False, keyops_on_refusal="skip")
    assert "matches more than 2 files" in outcome.message
    assert "has matched" not in outcome.screen


def test_a_night_without_new_keys_reads_each_match_a_fixed_number_of_times(app, monkeypatch):
    opened = []
    open_file = os.open
    monkeypatch.setattr(
        os, "open", lambda path, *args, **options: opened.append(path) or open_file(path, *args, **options)
    )

    def count_reads(size):
        for month in range(size):
            app.write(f"enc-{size}-{month}.pem")
        app.run("archive")
        opened.clear()
        app.run("archive")
        return sum("enc-" in str(path) for path in opened)

    for_three = count_reads(3)
    assert 0 < count_reads(27) <= 10 * for_three


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"match": "*.pem"}, "needs a fixed beginning"),
        ({"match": "key-*/*.pem"}, "needs a fixed beginning"),
        ({"match": "2027/01/enc-*.pem"}, "at most one level"),
        ({"match": "../enc-*.pem"}, "at most one level"),
        ({"usage": "signature"}, "only archived"),
        ({"certificate": "/etc/app.crt"}, "only archived and audited"),
        ({"state": "absent"}, "only archived and audited"),
    ],
)
def test_invalid_patterns_are_refused(app, options, message):
    app.item.update(options)
    assert message in app.run("archive", succeeds=False).output


def test_a_pruned_match_is_quiet_and_is_recovered_by_its_path(app):
    app.item.update(passphrase=PASSPHRASE, mode="0640")
    old, new = (app.write(f"enc-0{month}.pem", passphrase=PASSPHRASE.encode()) for month in (1, 2))
    public_key = read_key(old, PASSPHRASE.encode())
    app.run("archive")
    old.unlink()

    assert "no longer on the host" not in app.run("archive").screen
    for playbook in ("provision", "rotate", "audit", "status"):
        assert list_advice(app.run(playbook)) == []

    assert list_advice(app.recover(keyops_request_places=str(old))) == []
    assert read_key(old, PASSPHRASE.encode()) == public_key
    assert old.stat().st_mode & 0o777 == 0o640
    old.unlink()
    new.unlink()
    assert "2 archived key(s) are no longer on the host" in app.run("archive").screen


def test_a_lost_directory_is_requested_without_paths(app):
    keys = {path: read_key(path) for path in (app.write("enc-01.pem"), app.write("enc-02.pem"))}
    app.run("archive")
    shutil.rmtree(app.directory)
    app.recover()
    assert {path: read_key(path) for path in keys} == keys


def test_no_playbook_changes_a_match(app):
    app.write("enc-01.pem")
    files = app.read_files()
    app.run("provision")
    app.simulation.world.clock.advance(days=1)
    app.run("rotate", keyops_rotate_before=app.simulation.world.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ"))
    app.run("audit")
    assert app.read_files() == files


def test_retire_host_treats_a_match_as_an_archived_key(app):
    app.write("enc-01.pem")
    app.run("archive")
    app.run("retire_host", **HOST, keyops_reason="a test")
    assert app.read_files() == {}
    assert app.list_archived() == ["enc-01.pem"]


def test_compromise_asks_the_application_to_replace_a_match(app):
    path = app.write("enc-01.pem")
    app.run("archive")
    incident = {"keyops_compromised_keys": [key_id(path)], "keyops_reason": "stolen"}

    assert (
        f"Make the application start a new key, remove host1:{path}" in app.run("compromise", False, **incident).message
    )
    path.unlink()
    app.write("enc-02.pem")
    # The vault expects the stolen key until an item says that it is gone.
    assert "If the key is gone, give it an item with state: absent" in app.run("compromise", False, **incident).message
    app.other_items.append({"key": str(path), "state": "absent"})
    app.run("apply")
    app.run("compromise", **incident)
    app.run("archive")


@pytest.mark.parametrize("has_listed_key", [False, True])
def test_a_night_without_new_keys_costs_one_call(app, has_listed_key):
    app.write("enc-01.pem")
    if has_listed_key:
        app.other_items.append({**app.item, "key": str(app.write("listed.key"))})
        del app.other_items[0]["match"]
    app.run("archive")

    with mock.patch.object(_vault_match, "run_guarded", wraps=_vault_match.run_guarded) as calls:
        app.run("archive")
    assert calls.call_count == 1


@pytest.mark.parametrize(("match", "example"), [("key-*", "key-*/enc.pem"), ("enc*.pem", "*/enc*.pem")])
def test_a_pattern_that_sees_only_subdirectories_shows_one_that_works(app, match, example):
    app.write("key-01/enc.pem")
    app.item["match"] = match
    assert f"match: '{example}'" in app.run("archive", succeeds=False).message
    app.item["match"] = example
    app.run("archive")
    assert app.list_archived() == ["enc.pem"]


def test_only_matching_subdirectories_are_entered_and_no_link(app):
    app.item["match"] = "key-*/enc-*.pem"
    for name in ("key-01/enc-good.pem", "key-01/deep/enc-deep.pem", "other/enc-other.pem", "enc-top.pem"):
        app.write(name)
    (app.directory / "key-link").symlink_to("other")
    assert "key-link/enc-other.pem" in app.run("archive", succeeds=False).message
    assert app.list_archived() == ["enc-good.pem"]


@pytest.mark.parametrize("certificate", ["signer.crt", "key-01/signer.crt", "key-03/signer.crt"])
def test_a_certificate_on_either_level_refuses_and_registers_a_match(app, certificate):
    app.item["match"] = "key-*/enc-*.pem"
    app.write("key-02/enc-good.pem")
    for name in ("key-01", "key-03"):
        (app.directory / name).mkdir()
    signing = app.directory / "key-01/enc-signing.pem"
    story.create_key_and_certificate(signing, app.directory / certificate, "signer", "EC:P-256", "digitalSignature")

    assert "enc-signing.pem" in app.run("archive", succeeds=False).message
    (app.directory / certificate).unlink()
    app.run("archive", succeeds=False)
    assert app.list_archived() == ["enc-good.pem"]


@pytest.mark.parametrize("removed", ["key-01", ""], ids=["subdirectory", "directory"])
def test_recovery_recreates_the_directories_of_a_match(app, removed):
    app.item.update(match="key-*/enc.pem", mode="0640")
    old, _new = (app.write(f"key-0{month}/enc.pem") for month in (1, 2))
    public_key = read_key(old)
    app.run("archive")
    shutil.rmtree(app.directory / removed)

    assert ("no longer on the host" in app.run("archive", succeeds=bool(removed)).screen) == (not removed)
    if removed:
        for playbook in ("provision", "audit", "status"):
            assert list_advice(app.run(playbook)) == []
    selection = {"keyops_request_places": str(old)} if removed else {}
    assert list_advice(app.recover(**selection)) == []
    assert read_key(old) == public_key
    assert old.stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize(("name", "shown"), [(b"enc-m\xfcller.pem", "xfcller.pem"), (b"enc-a\nb.pem", "u000ab.pem")])
def test_an_invalid_name_is_named_and_stops_no_other_key(app, name, shown):
    app.write("enc-good.pem")
    app.write(os.fsdecode(name))
    assert shown in app.run("archive", succeeds=False).message
    assert app.list_archived() == ["enc-good.pem"]


def test_a_path_that_no_request_can_name_is_archived_and_stops_no_recovery(app):
    good = app.write("enc-good.pem")
    app.write("enc-a\tb.pem")
    assert "could only be recovered to another path" in app.run("archive").screen
    assert len(app.list_archived()) == 2
    app.run("audit")
    shutil.rmtree(app.directory)
    app.recover()
    assert list(app.read_files()) == [good.name]


def test_a_run_that_is_cut_off_keeps_its_portions_and_their_locations(app, monkeypatch):
    monkeypatch.setattr(archiving, "CHUNK", 7)  # an RSA-2048 key counts as 4
    app.item["usage"] = "key_transport"
    for month in (1, 2):
        app.write(f"enc-0{month}.pem", rsa.generate_private_key(65537, 2048))
    seal = Sealer.seal

    def seal_once(sealer, request, items):
        if sealer.receipts:
            raise StateError("cut off")
        return seal(sealer, request, items)

    with mock.patch.object(Sealer, "seal", seal_once):
        app.run("archive", succeeds=False)
    (name,) = app.list_archived()

    first = app.directory / name
    first.unlink()
    app.run("archive")
    assert app.list_archived() == ["enc-01.pem", "enc-02.pem"]


@pytest.mark.parametrize("removed", ["key-01", ""], ids=["subdirectory", "directory"])
@pytest.mark.parametrize("playbook", ["recover", "apply"])
def test_only_the_new_directories_of_a_match_get_its_owner(app, removed, playbook, monkeypatch):
    app.item.update(match="key-*/enc.pem", owner=str(os.geteuid()), group=str(os.getegid()))
    path = app.write("key-01/enc.pem")
    app.run("archive")
    shutil.rmtree(app.directory / removed)
    app.run("request", **HOST, keyops_reason="a test", keyops_request_places=str(path))
    agents.exchange_letters(app.simulation, rounds=1)
    owners = {}
    fchown = os.fchown

    def record_owner(descriptor, *ids):
        owners[os.fstat(descriptor).st_ino] = ids
        fchown(descriptor, *ids)

    monkeypatch.setattr(os, "fchown", record_owner)
    app.run(playbook, **(HOST if playbook == "recover" else {"keyops_apply_recover": True}))

    assert owners[path.parent.stat().st_ino] == (os.geteuid(), os.getegid())
    assert (app.directory.stat().st_ino in owners) == (not removed)
