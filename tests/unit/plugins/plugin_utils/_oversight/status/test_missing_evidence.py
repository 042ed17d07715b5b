# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""For each reason to destroy a key: its occasion occurs without its evidence, and the key stays."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import host_side, problem_ends
from rotation.removal_site import PASSWORD, Site

from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, NotArchivedRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files import rotation as file_rotation

CA = {"usage": "certificate_signing"}


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def _add_key(site: Site, name: str = "mail", **options: object) -> str:
    site.declare(name, **options)
    return site.generate()


def _exchange_key(site: Site, path: str, usage: str = "signature") -> bytes:
    """Move a new key over the file at a path, and return its content."""
    source = site.key_dir / "intruder.key"
    site.host.run("private_key", keys=[{"key": str(source), "usage": usage, "algorithm": "ec-p256"}])
    return source.replace(path).read_bytes()


def _plan_retirement(site: Site, **options: object) -> dict:
    """Return the options with which the playbook retire_host removes the keys."""
    rows = site.retire(**options)["results"]
    return {"keys": retired_keys(rows, site.keys), "_retirement": {"results": rows, "hosts": [site.host.name]}}


def _describe_export(site: Site, name: str, items: list[dict], recipient: dict | None, way: str = "password") -> dict:
    """Return an export of these keys that is, or whose password is, encrypted to the recipient's key."""
    export = {"dest": str(site.directory / f"{name}.p12"), "keys": [{"key": item["key"]} for item in items]}
    if len(items) == 1:  # PKCS#12 needs certificates
        export["format"] = "pkcs8"
    if recipient is None:
        return {**export, "password": PASSWORD}
    message = str(site.directory / f"{name}.p7m")
    if way == "public key":
        public_key = host_side.openssl("pkey", "-in", recipient["key"], "-pubout").decode()
        return {**export, "password_to": {"public_key": public_key, "dest": message}}

    certificate = site.directory / "certificates" / f"{name}.pem"
    site.certify(recipient["key"], certificate, "keyAgreement")
    if way == "envelope":
        return {**export, "password": PASSWORD, "encrypt_to": {"certificate": certificate.read_text()}}
    return {**export, "password_to": {"certificate": certificate.read_text(), "dest": message}}


def _deliver(site: Site, *exports: dict) -> None:
    """Export and remove keys as the role deliver does."""
    rows = site.host.run("key_export", exports=list(exports), key_owner="owner")["results"]
    site.remove_delivered(list(exports), rows)


# --- It is banned


def test_a_retirement_destroys_neither_a_banned_ca_nor_another(site):
    stolen = _add_key(site, "stolen", **CA)
    other = _add_key(site, "other", **CA)
    site.compromise(key_ids=[stolen])
    rows = []
    for item, key_id in zip(site.keys, (stolen, other)):
        old = {"key": item["key"], "key_id": key_id, "retire": True, "_other_holders": []}
        rows.append({"key": item["key"], "old": [old]})
    retirement = {"results": rows, "hosts": [site.host.name]}
    site.host.run("private_key", keys=retired_keys(rows, site.keys), _retirement=retirement)
    assert site.has(stolen) and site.has(other)


# --- The operator has asked


def test_a_waiver_does_not_cover_a_key_that_arrives_after_the_check(site):
    _add_key(site, destroy_unarchived=True)
    spare = site.directory / "spare"
    content = _exchange_key(site, str(spare), "key_agreement")
    removal = _plan_retirement(site, until="begin")
    spare.replace(site.keys[0]["key"])
    result = site.host.run("private_key", **removal)
    assert Path(site.keys[0]["key"]).read_bytes() == content
    assert "not the one that this run has checked" in " ".join(result["warnings"])


def test_a_derived_item_that_no_check_has_named_is_no_request(site):
    key_id = _add_key(site, usage="signature")
    site.remove_alone(_retirement={"results": [], "hosts": [site.host.name]})
    site.remove_alone(_exports=[])
    assert site.has(key_id)


# --- Today's agents can recover it


def test_a_host_without_groups_is_judged_by_the_agents_of_the_inventory(site):
    key_id = _add_key(site)
    site.archive()
    former_groups = site.firm.groups()
    site.replace_quorum()
    site.host.inventory_groups = site.firm.groups()
    with pytest.raises(NotArchivedRefused, match="today's agents cannot recover it"):
        site.remove_alone()
    assert site.has(key_id)

    site.host.inventory_groups = former_groups
    site.remove_alone()
    assert not site.has(key_id)


def test_agents_whom_another_host_reports_as_lost_do_not_count(site):
    key_id = _add_key(site)
    site.archive()
    own_groups = site.firm.groups()
    site.lose_quorum()
    site.host.inventory_groups = site.firm.groups()
    with pytest.raises(NotArchivedRefused, match="today's agents cannot recover it"):
        site.remove_alone(recovery_groups=own_groups)
    assert site.has(key_id)


def test_a_confirmed_archive_does_not_cover_a_key_that_arrives_after_the_check(site):
    _add_key(site)
    site.archive()
    contents = []

    def exchange(step, relay):
        if step == "confirmed":
            contents.append(_exchange_key(site, site.keys[0]["key"], "key_agreement"))
        return relay

    site.host.on_relay = exchange
    with pytest.raises(NotArchivedRefused):
        site.remove_alone()
    assert contents == [Path(site.keys[0]["key"]).read_bytes()]


# --- A verified copy remains


@pytest.mark.parametrize("way", ["password", "public key", "envelope"])
def test_an_export_that_only_its_own_key_opens_is_no_copy(site, way, reported):
    key_id = _add_key(site, destroy_unarchived=True)
    _deliver(site, _describe_export(site, "mail", site.keys, site.keys[0], way))
    assert site.has(key_id)
    assert "is no copy of it" in str(reported)


@pytest.mark.parametrize("was_delivered", [False, True])
def test_an_archived_key_that_opens_its_own_export_stays_unless_it_was_delivered_earlier(site, was_delivered, reported):
    key_id = _add_key(site)
    site.archive()
    path = Path(site.keys[0]["key"])
    if was_delivered:
        content = path.read_bytes()
        _deliver(site, _describe_export(site, "earlier", site.keys, None))
        path.touch(mode=0o600, exist_ok=False)
        path.write_bytes(content)
        site.archive()

    export = _describe_export(site, "mail", site.keys, site.keys[0])
    for _run in range(2):
        reported.clear()
        _deliver(site, export)
        assert ("is no copy of it" in str(reported)) != was_delivered
        assert site.has(key_id) != was_delivered


def test_the_key_is_delivered_once_its_password_goes_to_another_key(site):
    key_id = _add_key(site, destroy_unarchived=True)
    _add_key(site, "card")
    mail, card = site.keys
    export = _describe_export(site, "mail", [mail], mail)

    def choose_card(_problem):
        export.update(_describe_export(site, "mail", [mail], card))

    deliver = problem_ends.call(lambda: _deliver(site, export))
    problem_ends.check("key-without-delivered-copy", deliver, "a key that the owner already has", choose_card)
    assert not site.has(key_id)


@pytest.mark.parametrize("is_circular", [True, False])
def test_exports_that_need_each_others_keys_are_no_copies(site, is_circular):
    key_ids = [_add_key(site, name, destroy_unarchived=True) for name in ("first", "second")]
    first, second = site.keys
    second_export = _describe_export(site, "second", [second], first if is_circular else None)
    _deliver(site, _describe_export(site, "first", [first], second), second_export)
    assert [site.has(key_id) for key_id in key_ids] == [is_circular] * 2


def test_other_options_do_not_make_a_copy_of_an_export_that_cannot_be_written_again(site):
    archived = _add_key(site, "archived")
    site.archive()
    unarchived = _add_key(site, "unarchived", destroy_unarchived=True)
    _add_key(site, "card")
    *delivered, card = site.keys
    export = _describe_export(site, "both", delivered, delivered[1])
    with messages.collect([{"id": "export-without-certificate", "place": export["dest"], "key_id": ""}]):
        _deliver(site, export)
    assert (site.has(archived), site.has(unarchived)) == (True, True)
    site.host.run("private_key", keys=[{**delivered[0], "state": "absent"}])

    with messages.hold() as found:
        _deliver(site, _describe_export(site, "both", delivered, card))
    assert "another recipient" in str(found)
    assert site.has(unarchived)


def test_a_password_may_go_to_a_key_that_its_owner_has_fetched_earlier(site):
    _add_key(site, "first", destroy_unarchived=True)
    key_id = _add_key(site, "second", destroy_unarchived=True)
    first, second = site.keys
    exports = [_describe_export(site, "first", [first], None), _describe_export(site, "second", [second], first)]
    _deliver(site, exports[0])
    Path(exports[0]["dest"]).unlink()
    _deliver(site, *exports)
    assert not site.has(key_id)


def test_an_export_is_no_copy_of_a_key_that_arrives_later(site):
    _add_key(site, destroy_unarchived=True)
    exports, rows = site.export(site.keys[0])
    content = _exchange_key(site, site.keys[0]["key"], "key_agreement")
    site.remove_delivered(exports, rows)
    assert Path(site.keys[0]["key"]).read_bytes() == content


# --- A successor has taken its place, or its host is retired


def test_a_signing_key_stays_until_the_retirement_is_recorded(site):
    key_id = _add_key(site, usage="signature")
    removal = _plan_retirement(site, until="check")
    site.host.run("private_key", **removal)
    assert site.has(key_id)

    site.retire(until="begin")
    site.host.run("private_key", **removal)
    assert not site.has(key_id)


def test_a_retirement_leaves_a_signing_key_that_arrives_after_the_check(site):
    _add_key(site, usage="signature")
    _exchange_key(site, str(site.directory / "spare"))
    removal = _plan_retirement(site, until="begin")
    content = (site.directory / "spare").replace(site.keys[0]["key"]).read_bytes()
    site.host.run("private_key", **removal)
    assert Path(site.keys[0]["key"]).read_bytes() == content


def test_a_successor_does_not_cover_a_key_that_takes_the_name_of_its_predecessor(site, monkeypatch):
    key_id = _add_key(site, usage="signature")
    spare = site.directory / "spare"
    content = _exchange_key(site, str(spare))
    remove = file_rotation.FileRotation.remove_predecessor

    def exchange_and_remove(store, rotation, key, permit):
        spare.replace(key.location)
        remove(store, rotation, key, permit)

    monkeypatch.setattr(file_rotation.FileRotation, "remove_predecessor", exchange_and_remove)
    with pytest.raises(FileError, match="another process changed it"):
        site.rotate(key_id)
    assert Path(f"{site.keys[0]['key']}.{key_id[:16]}").read_bytes() == content


# --- It never came into use


@pytest.mark.parametrize("was_in_use", [True, False])
def test_a_key_that_was_in_use_is_no_unused_successor(site, was_in_use):
    key_id = _add_key(site, usage="signature")
    successor = Path(f"{site.keys[0]['key']}.next")
    origin = site.key_dir / "service.key" if was_in_use else successor
    item = {"key": str(origin), "usage": "signature", "algorithm": "ec-p384"}
    waiting_id = site.host.run("private_key", keys=[item])["results"][0]["key_id"]
    origin.replace(successor)
    site.host.run("rotate", keys=site.keys, key_ids=[key_id])
    assert site.has(waiting_id) == was_in_use
