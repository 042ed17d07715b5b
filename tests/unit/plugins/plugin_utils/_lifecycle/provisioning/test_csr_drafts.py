# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With a file CA, receipts, CSRs and certificates are written in one call, and a problem has the usual outcome."""

from __future__ import annotations

import itertools
import ssl
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from faults.outside import key_id
from issuers.authorities import authority
from plays import story
from rotation.estate import Estate
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, IssuerRefused
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds import authority_issuer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import csr_drafts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import rotation_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


def read_id(item):
    return key_id(Path(item["key"]))


class Site:
    """One host with a decryption key and a signing key, and a CA on the controller."""

    def __init__(self, scene, ca):
        self.vault_path = scene.vault_path
        self.host = scene.machine("web1")
        self.estate = Estate(scene, self.host, ca)
        self.mail = self.estate.item("mail", algorithm="ec-p256", usage="key_agreement")
        self.www = self.estate.item("www", algorithm="ec-p256", verify=False)
        self.settings = {"issuer": self.estate.issuer, "key_owner": "web1", "recovery_groups": scene.groups()}

    def provision(self, *items):
        self.host.calls.clear()
        return self.host.run("provision", keys=list(items), **self.settings)

    def rotate(self, items, key_ids):
        self.host.calls.clear()
        return Roles(self.host).rotate(items, key_ids=key_ids, **self.settings)

    def assert_mail_is_rotated(self, old_id):
        """Check that the log has the replacement, and the new key's record its certificate."""
        new_id = read_id(self.mail)
        leaf = Path(self.mail["certificate"]).read_text().partition(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER
        with closing(SqliteVault(str(self.vault_path))) as vault:
            record = records.list_valid(records.read_revisions(vault, [new_id])[new_id])[-1]
            assert rotation_events.read_replaced_keys(vault)[new_id] == {old_id}
        assert ssl.PEM_cert_to_DER_cert(leaf) in record.certificates and record.place == self.mail["key"]
        assert not list(Path(self.mail["key"]).parent.glob("mail*.next"))

    def list_receipts(self):
        return list(self.host.folder.glob("state/receipts/*.json"))

    def before_call(self, number, action):
        def intervene(_step, relay):
            if len(self.host.calls) == number:
                action()
            return relay

        self.host.on_relay = intervene


@pytest.fixture(name="agents", scope="module")
def _agents(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("agents")).agents


@pytest.fixture(name="site")
def _site(tmp_path, agents):
    return Site(story.Scene(tmp_path, agents), authority(tmp_path / "ca", days=900))


@pytest.mark.parametrize(
    ("archived", "is_used"), [({}, False), ({"id": "key_transport"}, False), ({"id": "key_agreement"}, True)]
)
def test_a_draft_is_used_only_after_its_key_is_archived(archived, is_used):
    draft = {"csrs": {"/a.csr": "text"}, "rows": [], "to_archive": {"id": "key_agreement"}}
    row = {"request": "", "certificate": "", "issued": "", "error": None, "target_error": None}
    replies = HostReply(True, [], draft, {}), HostReply(False, [row], None, {})
    assert bool(csr_drafts.select(*replies, [{"path": "/a.csr"}], archived)) is is_used


@pytest.mark.parametrize(
    "issuer",
    [None, "self_signed", {"acme": {}}, {"authority": {"host": "ca"}}, {"authority": {"key": "pkcs11:object=ca"}}],
)
def test_no_drafts_unless_every_issuer_is_a_file_ca_on_the_controller(issuer):
    local = {"issuer": {"authority": {"key": "/ca.key"}}}
    assert csr_drafts.suit_issuers([local]) and not csr_drafts.suit_issuers([local, {"issuer": issuer}])


def test_a_first_provision_takes_at_most_three_calls_after_the_observation(site):
    first = site.provision(site.mail, site.www)
    assert 0 < len(site.host.calls) <= 4 and len(site.list_receipts()) == 1
    again = site.provision(site.mail, site.www)
    assert not again["changed"] and len(site.host.calls) == 1
    assert first["requested"]["results"] == [{**row, "changed": True} for row in again["requested"]["results"]]
    assert not any("not archived" in warning for warning in first.get("warnings", ()))


@pytest.mark.parametrize("issuer", ["file CA", "self_signed"])
def test_a_receipt_that_cannot_be_written_is_the_cause_and_stops_only_its_key(site, issuer):
    if issuer == "self_signed":  # there are no drafts
        site.www["issuer"] = issuer
    obstacle = site.host.folder / "state/receipts"

    def obstruct():
        obstacle.parent.mkdir(mode=0o700, exist_ok=True)
        obstacle.touch()

    site.before_call(3, obstruct)
    with pytest.raises(FileError) as failure:
        site.provision(site.mail, site.www)
    assert failure.value.result["outcomes"][site.mail["key"]]["error"]["class"] == "FileError"
    assert "require_receipt" not in str(failure.value)
    assert Path(site.www["certificate"]).exists() and not Path(site.mail["request"]["path"]).exists()

    obstacle.unlink()
    site.host.on_relay = None
    assert site.provision(site.mail, site.www)["changed"] and Path(site.mail["certificate"]).exists()


def test_a_signing_key_takes_at_most_two_calls_after_the_observation(site):
    site.provision(site.www)
    assert 0 < len(site.host.calls) <= 3 and Path(site.www["certificate"]).exists()


@pytest.mark.parametrize(("names", "calls"), [(["www"], 5), (["www", "mail"], 6)])
def test_the_calls_of_a_rotation(site, names, calls):
    items = [getattr(site, name) for name in names]
    site.provision(*items)
    result = site.rotate(items, [read_id(item) for item in items])
    assert [row["outcome"] for row in result["outcomes"].values()] == ["rotated"] * len(items)
    assert 0 < len(site.host.calls) <= calls


@pytest.mark.full
def test_a_successors_csr_that_cannot_be_written_stops_only_its_key(site):
    items = [site.mail, site.www]
    site.provision(*items)
    old_ids = [read_id(item) for item in items]

    def obstruct(_step, relay):
        if any(step["step"] == "write_drafts" for step in relay["steps"]):
            Path(site.www["request"]["path"] + ".next").write_text("something else")
        return relay

    site.host.on_relay = obstruct
    site.rotate(items, old_ids)
    assert read_id(site.www) == old_ids[1]
    site.assert_mail_is_rotated(old_ids[0])


@pytest.mark.full
def test_a_rotation_that_is_killed_after_any_write_is_completed_by_the_next_run(site):
    site.provision(site.mail)
    for number in itertools.count(1):
        old_id = read_id(site.mail)
        rotate = partial(site.rotate, [site.mail], [old_id])
        ending = run_until_step(lambda rotate=rotate: (rotate().get("failed"), len(site.host.calls)), number)
        assert not rotate().get("failed"), number
        site.assert_mail_is_rotated(old_id)
        if not ending.was_killed:
            break
    failed, calls = ending.value
    assert failed is None and number > 20
    assert 0 < calls <= 6


def test_receipt_and_csr_are_written_if_the_issuer_fails(site, monkeypatch):
    def refuse(*_arguments):
        raise IssuerRefused("the CA is out of order")

    monkeypatch.setattr(authority_issuer.AuthorityIssuer, "issue", refuse)
    with pytest.raises(IssuerRefused, match="out of order"):
        site.provision(site.mail)
    assert site.list_receipts() and Path(site.mail["request"]["path"]).exists()
    assert not Path(site.mail["certificate"]).exists()


def test_a_csr_that_cannot_be_written_stops_only_its_key(site):
    site.before_call(3, lambda: Path(site.www["request"]["path"]).write_text("something else"))
    with pytest.raises(FileError, match="it is not overwritten"):
        site.provision(site.mail, site.www)
    assert Path(site.mail["certificate"]).exists() and not Path(site.www["certificate"]).exists()


def test_the_draft_of_a_key_that_was_replaced_meanwhile_is_not_written(site):
    other = site.estate.item("other", algorithm="ec-p256")
    site.provision(other)
    site.before_call(3, lambda: Path(other["key"]).replace(site.www["key"]))
    result = site.provision(site.www)
    assert result["requested"]["results"][0]["key_id"] != result["generated"]["results"][0]["key_id"]
    assert not site.provision(site.www)["changed"]
