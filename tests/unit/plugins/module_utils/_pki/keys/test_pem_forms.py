# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""PEM as editors, shells and templates save it: every reader reads each form; the rest has its cause."""

from __future__ import annotations

import base64
import hashlib
import re
import subprocess

import pytest
from key_files.saved_text import FORMS

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FormatError,
    KeyUnreadable,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.agent_certificate import (
    read_certificate,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import file_contents
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading, embedded


def run(*command: object) -> bytes:
    return subprocess.run([str(word) for word in command], capture_output=True, check=True).stdout


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """A key and its certificate, which lets it sign."""
    folder = tmp_path_factory.mktemp("pair")
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -days 9 -addext"
    run(
        *command.split(),
        "keyUsage=critical,digitalSignature,keyAgreement",
        "-keyout",
        folder / "k",
        "-out",
        folder / "c",
    )
    public = run("openssl", "pkey", "-in", folder / "k", "-pubout", "-outform", "DER")
    return (folder / "k").read_bytes(), (folder / "c").read_bytes(), hashlib.sha256(public).hexdigest()


def as_option(data: bytes) -> str:
    """What Ansible's lookup of a file gives a task."""
    return data.decode("utf-8", "surrogateescape")


@pytest.mark.parametrize("form", FORMS)
def test_every_reader_reads_every_form(pair, form: str) -> None:
    key, certificate, name = FORMS[form](pair[0]), FORMS[form](pair[1]), pair[2]
    assert file.read_facts(key).key_id == name
    assert [key.facts.key_id for key in file_contents.read(key).keys] == [name]
    (facts,) = certificate_reading.parse(certificate, "here")
    assert (facts.key_id, facts.key_usage) == (name, ("digitalSignature", "keyAgreement"))
    assert embedded.find(certificate) == (facts.der,)
    text = as_option(certificate)
    assert read_certificate(text, "option", None) == facts.der


@pytest.mark.parametrize("form", FORMS)
def test_a_private_key_in_place_of_a_certificate_is_seen_in_every_form(pair, form: str) -> None:
    with pytest.raises(OptionError, match="disclosed"):
        read_certificate(as_option(FORMS[form](pair[0])), "option", None)


@pytest.mark.parametrize("form", FORMS)
def test_a_bundle_has_all_its_certificates(pair, form: str) -> None:
    assert len(certificate_reading.parse(FORMS[form](pair[1] + b"\nThe second:\n" + pair[1]), "here")) == 2


@pytest.mark.parametrize("label", ["DH PARAMETERS", "X9.42 DH PARAMETERS", "EC PARAMETERS", "PKCS #7 SIGNED DATA"])
def test_what_lies_beside_a_key(pair, label: str) -> None:
    assert file.read_facts(pair[1] + pair[0] + pem.write(label, b"0" * 99)).key_id == pair[2]


def test_an_encrypted_traditional_key_in_every_form_but_the_folded(pair, tmp_path) -> None:
    (tmp_path / "k").write_bytes(pair[0])
    sealed = run("openssl", "ec", "-in", tmp_path / "k", "-aes256", "-passout", "pass:secret")
    for form, save in FORMS.items():
        if form == "folded by YAML":
            with pytest.raises(KeyUnreadable, match="line breaks"):
                file.read_facts(save(sealed), "secret")
        else:
            assert file.read_facts(save(sealed), "secret").key_id == pair[2], form


CAUSES = {
    "dashes": (lambda text: text.replace(b"-----", "\u2013\u2013-".encode()), "dashes"),
    "dashes in Windows's encoding": (lambda text: text.replace(b"-----", b"\x96\x96-"), "hyphens"),
    "no first and last line": (lambda text: b"".join(text.splitlines(True)[1:-1]), "first and last line"),
    "four hyphens": (lambda text: text.replace(b"-----", b"----"), "five hyphens"),
    "no last line": (lambda text: b"".join(text.splitlines(True)[:-1]), "truncated"),
    "quoted in a mail": (lambda text: re.sub(rb"(?m)^", b"> ", text), "quoted"),
    "strings of a program": (lambda text: re.sub(rb"(?m)^(.*)$", rb'"\1"', text), "quotation marks"),
    "shortened": (lambda text: text[:90] + b"..." + text[-90:], "left out"),
    "base64 twice": (base64.b64encode, "b64decode"),
    "a web page": (lambda text: b"<!DOCTYPE html><html><body>Not found", "web page"),
    "a path": (lambda text: b"/etc/ssl/a.pem\n", "path"),
    "text that begins as DER does": (lambda text: b"0 keys were found\n", "no PEM block"),
    "empty": (lambda text: b"\n", "empty"),
}


@pytest.mark.parametrize("name", CAUSES)
def test_the_rest_is_refused_with_its_cause(pair, name: str) -> None:
    spoil, cause = CAUSES[name]
    with pytest.raises(KeyUnreadable, match=cause):
        file.read_facts(spoil(pair[0]))
    with pytest.raises(FormatError, match=cause):
        certificate_reading.parse(spoil(pair[1]), "here")
    with pytest.raises(OptionError, match=cause):
        read_certificate(as_option(spoil(pair[1])), "option", None)
