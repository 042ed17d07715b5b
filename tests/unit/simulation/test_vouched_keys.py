# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks archive and recover an application's key whose self-signed certificate states no usage."""

from __future__ import annotations

import json

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from key_files.silent_certificates import issue_silent
from plays import host_side
from simulation.applications import Application
from simulation.steps import agents


@pytest.fixture
def app(simulation) -> Application:
    """An application with a listed key in ``enc.pem``, and its certificate in ``cert.pem``."""
    application = Application(simulation)
    key = ec.generate_private_key(ec.SECP256R1())
    del application.item["match"]
    application.item["key"] = str(application.write("enc.pem", key))
    certificate = issue_silent(key)
    (application.directory / "cert.pem").write_bytes(certificate.public_bytes(Encoding.PEM))
    application.key = key
    application.fingerprint = certificate.fingerprint(hashes.SHA256()).hex()
    application.vouching = {"keyops_vouched_certificates": [application.fingerprint]}
    return application


@pytest.mark.parametrize("playbook", ["archive", "provision", "apply"])
def test_the_key_is_archived_only_after_its_certificate_is_listed(app, playbook):
    before = app.read_files()
    refused = app.run(playbook, succeeds=False)
    assert f"keyops_vouched_certificates: ['{app.fingerprint}']" in refused.message

    app.run(playbook, **app.vouching)
    app.run("rotate", **app.vouching)
    assert app.list_archived() == ["enc.pem"]
    assert app.read_files() == before


@pytest.mark.parametrize("playbook", ["archive", "provision"])
def test_the_declared_usage_must_still_be_accepted(app, playbook):
    del app.item["accept_declared_usage"]
    assert "accept_declared_usage: true" in app.run(playbook, succeeds=False, **app.vouching).message


def test_provision_archives_a_key_without_certificate_if_its_usage_is_accepted(app):
    (app.directory / "cert.pem").unlink()
    before = app.read_files()
    app.run("provision")
    assert app.list_archived() == ["enc.pem"]
    assert app.read_files() == before


def test_provision_archives_no_key_without_certificate_unless_its_usage_is_accepted(app):
    (app.directory / "cert.pem").unlink()
    del app.item["accept_declared_usage"]
    before = app.read_files()
    assert "accept_declared_usage: true" in app.run("provision", succeeds=False).message
    assert app.list_archived() == []
    assert app.read_files() == before


def write_certificate(app, *extensions):
    """Write a second certificate for the application's key, which its item does not name."""
    options = [argument for extension in extensions for argument in ("-addext", extension)]
    files = ("-key", app.item["key"], "-out", app.directory / "other.crt")
    host_side.openssl("req", "-x509", *files, "-subj", "/CN=other", "-addext", "basicConstraints=CA:FALSE", *options)


def test_provision_archives_a_key_whose_certificate_confirms_its_usage(app):
    (app.directory / "cert.pem").unlink()
    del app.item["accept_declared_usage"]
    write_certificate(app, "keyUsage=keyAgreement")
    app.run("provision")
    assert app.list_archived() == ["enc.pem"]


@pytest.mark.parametrize("evidence", ["signing bit", "dual use", "second silent certificate", "issuer", "ssh"])
def test_provision_archives_no_key_with_evidence_of_signing(app, evidence):
    if evidence == "signing bit":
        write_certificate(app, "keyUsage=digitalSignature")
    elif evidence == "dual use":
        write_certificate(app, "keyUsage=digitalSignature,keyAgreement")
    elif evidence == "second silent certificate":
        write_certificate(app)
    elif evidence == "issuer":
        issued = issue_silent(ec.generate_private_key(ec.SECP256R1()), issuer_key=app.key)
        (app.directory / "issued.crt").write_bytes(issued.public_bytes(Encoding.PEM))
    else:
        public_key = app.key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
        (app.directory / "enc.pem.pub").write_bytes(public_key + b"\n")
    before = app.read_files()

    for playbook in ("provision", "apply", "archive"):
        assert app.item["key"] in app.run(playbook, succeeds=False, **app.vouching).message
    assert app.list_archived() == []
    assert app.read_files() == before


def test_provision_generates_no_key_if_the_list_is_invalid(app):
    (app.directory / "enc.pem").unlink()
    outcome = app.run("provision", succeeds=False, keyops_vouched_certificates=["cert.pem"])
    assert "entry 1 of keyops_vouched_certificates" in outcome.message
    assert list(app.read_files()) == ["cert.pem"]


def test_recovery_restores_the_certificate_unchanged(app):
    app.item["certificate"] = str(app.directory / "cert.pem")
    before = app.read_files()
    app.run("archive", **app.vouching)
    for name in before:
        (app.directory / name).unlink()

    app.recover()
    assert app.read_files()["cert.pem"] == before["cert.pem"]
    app.run("provision", **app.vouching)
    app.run("status", **app.vouching)


def test_a_key_that_is_recovered_into_one_file_with_its_certificate_is_not_refused(app):
    app.item.update(key=str(app.directory), match="enc.pem", format="combined")
    before = app.read_files()
    app.run("archive", **app.vouching)
    for name in before:
        (app.directory / name).unlink()

    app.recover(keyops_request_places=[str(app.directory / "enc.pem")])
    assert before["cert.pem"] in app.read_files()["enc.pem"]
    app.run("archive", **app.vouching)


def audit(app, succeeds):
    """Return the IDs of the findings about the application's key and certificate."""
    directory = app.simulation.world.desk / "audit"
    settings = {"keyops_audit_dir": str(directory), "keyops_audit_paths": [str(app.directory)]}
    app.run("audit", succeeds=succeeds, **settings, **app.vouching)
    findings = json.loads((directory / "audit.json").read_text())["findings"]
    return sorted(row["id"] for row in findings if str(app.directory) in row["place"])


def test_a_lost_key_is_not_frozen_by_the_audit_and_is_recovered_after_a_resharing(app):
    app.item["certificate"] = str(app.directory / "cert.pem")
    app.run("archive", **app.vouching)
    assert audit(app, succeeds=True) == ["KL065"]

    path = app.directory / "enc.pem"
    path.unlink()
    assert audit(app, succeeds=False) == ["KL013", "KL031", "KL065"]

    office = app.simulation.world.office
    office.replace(office.members[0])
    agents.exchange_letters(app.simulation, rounds=4)
    assert app.simulation.last.outcome.succeeded, app.simulation.last.outcome.message

    app.recover()
    assert load_pem_private_key(path.read_bytes(), None).public_key() == app.key.public_key()
    assert audit(app, succeeds=True) == ["KL065"]
