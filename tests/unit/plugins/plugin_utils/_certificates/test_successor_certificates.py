# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate at ``*.next`` is read and validated like one from an issuer; Python's ssl is the server."""

from __future__ import annotations

import datetime
import ssl
import textwrap
from pathlib import Path

import pytest
from plays import host_side, story
from rotation import rotating

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


@pytest.fixture
def host(scene: story.Scene) -> story.Machine:
    machine = scene.machine("web1")
    for name in ("web.key", "web.key.next"):
        scene.generate(machine, name, "authentication")
    request = {"key": f"{machine.folder}/web.key.next", "path": f"{machine.folder}/web.csr.next", "subject": "CN=web"}
    machine.run("csr", keys=[{**request, "extended_key_usage": ["serverAuth"]}])
    return machine


def issue(host: story.Machine, *options: object) -> Path:
    authority, path = rotating.create_ca(host.folder.parent), host.folder / "web.pem.next"
    request = ("-in", host.folder / "web.csr.next", "-copy_extensions", "copy")
    host_side.openssl("x509", "-req", *request, "-CA", authority, "-CAkey", authority, "-out", path, *options)
    return path


def switch(host: story.Machine) -> dict:
    web = host.folder / "web"
    item = {"key": f"{web}.key", "usage": "authentication", "certificate": f"{web}.pem", "request": f"{web}.csr"}
    return host.run("key_rotation", keys=[item])


@pytest.mark.parametrize("form", ["der", "utf-16", "indented"])
def test_a_server_loads_the_pair(host: story.Machine, form: str) -> None:
    path = issue(host)
    forms = {
        "der": host_side.openssl("x509", "-in", path, "-outform", "DER"),
        "utf-16": path.read_text().encode("utf-16"),
        "indented": textwrap.indent(path.read_text(), "  ").encode(),
    }
    path.write_bytes(forms[form])
    assert switch(host)["changed"]
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(host.folder / "web.pem", host.folder / "web.key")


@pytest.mark.parametrize(
    "extension", ["basicConstraints=CA:TRUE", "extendedKeyUsage=codeSigning", "keyUsage=keyAgreement"]
)
def test_an_unusable_certificate_leaves_the_old_key(host: story.Machine, extension: str) -> None:
    before = (host.folder / "web.key").read_bytes()
    (host.folder / "extensions").write_text(extension)
    issue(host, "-extfile", host.folder / "extensions")
    assert len(switch(host)["refused_certificates"]) == 1
    assert (host.folder / "web.key").read_bytes() == before


@pytest.mark.parametrize("form", ["pkcs7", "reversed"])
def test_the_path_is_picked_from_the_reply(host: story.Machine, form: str) -> None:
    path = issue(host)
    leaf = path.read_bytes()
    root = host_side.openssl("x509", "-in", host.folder.parent / "authority.pem")
    path.write_bytes(root + leaf)
    if form == "pkcs7":
        path.write_bytes(host_side.openssl("crl2pkcs7", "-nocrl", "-certfile", path, "-outform", "DER"))
    assert switch(host)["changed"] and (host.folder / "web.pem").read_bytes() == leaf + root


def test_a_csr_with_a_challenge_password_stays_private(host: story.Machine) -> None:
    for ending, more in (("", {}), (".next", {"challenge_password": "secret"})):
        paths = {"key": f"{host.folder}/web.key{ending}", "path": f"{host.folder}/web.csr{ending}"}
        host.run("csr", keys=[{**paths, "subject": "CN=web", **more}])
    issue(host)
    assert switch(host)["changed"] and (host.folder / "web.csr").stat().st_mode & 0o777 == 0o600


def test_a_file_that_changes_after_validation_is_not_used(host: story.Machine) -> None:
    path = issue(host)

    def truncate(step: str, relay: object) -> object:
        if step == "switch":
            path.write_bytes(path.read_bytes()[:100])
        return relay

    host.on_relay = truncate
    assert switch(host)["results"][0]["state"] == "waiting"


def prepare_case(host: story.Machine, monkeypatch: pytest.MonkeyPatch, case: str) -> None:
    """Put a certificate of this kind at ``web.pem.next``."""
    if case == "missing":
        return
    if case == "another key":
        request = {"key": f"{host.folder}/web.key", "path": f"{host.folder}/web.csr.next", "subject": "CN=web"}
        host.run("csr", keys=[request])
    (host.folder / "extensions").write_text("basicConstraints=CA:TRUE")
    options = () if case == "valid" else ("-extfile", host.folder / "extensions")
    path = issue(host, "-days", "1", *options)
    if case == "unreadable":
        path.write_bytes(path.read_bytes()[:100])
    if case == "expired":
        later = times.now() + datetime.timedelta(days=2)
        monkeypatch.setattr(times, "now", lambda: later)


@pytest.mark.parametrize("case", ["refused", "valid", "expired", "another key", "unreadable", "missing"])
def test_only_a_refused_certificate_of_the_successor_needs_revocation(
    host: story.Machine, monkeypatch: pytest.MonkeyPatch, case: str
) -> None:
    prepare_case(host, monkeypatch, case)
    web = host.folder / "web"
    item = {"key": f"{web}.key", "usage": "authentication", "certificate": f"{web}.pem", "request": f"{web}.csr"}
    (row,) = host.run("key_rotation_info", keys=[item])["results"]
    assert row["state"] == ("ready" if case == "valid" else "waiting")
    assert row["needs_revocation"] is (case == "refused")
    assert ("revoked" in (row["problem"] or "")) == row["needs_revocation"]
