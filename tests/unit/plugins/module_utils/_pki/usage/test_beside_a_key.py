# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No signing key is archived, whatever file its certificate stands in and however that file was saved.

Every kind of file that can hold a certificate is made by openssl or ssh-keygen, saved in every way of ``SAVED_TEXT``
or cut off, and laid beside a key that this collection would archive without it.
"""

from __future__ import annotations

import base64
import codecs
import hashlib
import json
import sqlite3
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors, export_history
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import (
    eligibility,
    embedded,
    evidence_gathering,
)

ENCRYPTS, SIGNS = "keyUsage = keyEncipherment", "keyUsage = digitalSignature, keyEncipherment"
NAME = "beside.any"


# --- what can hold a certificate --------------------------------------------------------------------------------------


def der(workshop, certificate: Path) -> bytes:
    return workshop.run("openssl", "x509", "-in", certificate, "-outform", "DER")


def pkcs7(form: str) -> Callable:
    return lambda workshop, path: workshop.run("openssl", "crl2pkcs7", "-nocrl", "-certfile", path, "-outform", form)


def pkcs12(*options: str) -> Callable:
    common = ("openssl", "pkcs12", "-export", "-nokeys", "-passout", "pass:a")
    return lambda workshop, path: workshop.run(*common, *options, "-in", path)


def bundle(workshop, certificate: Path) -> bytes:
    """Between two others, with the text that distributions put there."""
    other = (workshop.folder / "ca.pem").read_bytes()
    return b"# authority\n" + other + b"\n# server\n" + certificate.read_bytes() + other


def java_keystore(workshop, certificate: Path) -> bytes:
    """One trusted certificate (OpenJDK's JavaKeyStore)."""
    content = der(workshop, certificate)
    entry = struct.pack(">IH1sQH5sI", 2, 1, b"a", 0, 5, b"X.509", len(content))
    return struct.pack(">III", 0xFEEDFEED, 2, 1) + entry + content + bytes(20)


def s_client(workshop, certificate: Path) -> bytes:
    return b" 0 s:CN = www\n   i:CN = authority\n" + certificate.read_bytes() + b"---\nServer certificate\n"


def secret(workshop, certificate: Path) -> bytes:
    return b"kind: Secret\ndata:\n  tls.crt: " + base64.b64encode(certificate.read_bytes()) + b"\n"


def without_lines(workshop, certificate: Path) -> bytes:
    return base64.encodebytes(der(workshop, certificate))


TEXTS = {
    "PEM": lambda workshop, path: path.read_bytes(),
    "text and PEM": lambda workshop, path: workshop.run("openssl", "x509", "-in", path, "-text"),
    "trusted": lambda workshop, path: workshop.run("openssl", "x509", "-in", path, "-trustout", "-setalias", "a"),
    "bundle": bundle,
    "s_client": s_client,
    "PKCS#7, PEM": pkcs7("PEM"),
    "base64 alone": without_lines,
    "JSON": lambda workshop, path: json.dumps({"certificate": path.read_text()}).encode(),
    "YAML": lambda workshop, path: b"tls: |\n  " + path.read_bytes().replace(b"\n", b"\n  "),
    "XML": lambda workshop, path: b"<X509Certificate>" + without_lines(workshop, path) + b"</X509Certificate>",
    "Kubernetes": secret,
}
BINARIES = {
    "DER": der,
    "PKCS#7, DER": pkcs7("DER"),
    "PKCS#12": pkcs12("-certpbe", "NONE"),
    "Java key store": java_keystore,
}


# --- how people save files --------------------------------------------------------------------------------------------


def utf(name: str, mark: bytes = b"") -> Callable:
    return lambda data: mark + data.decode("ascii").encode(name)


SAVED = {
    "as it is": lambda data: data,
    "NUL before it": lambda data: b"\0" + data,
    "NULs behind it": lambda data: data + bytes(512),
    "twice": lambda data: data + data,
    "byte-order mark": lambda data: codecs.BOM_UTF8 + data,
    "blank lines before it": lambda data: b"\r\n\r\n" + data,
}
SAVED_TEXT = {
    **SAVED,
    "CRLF": lambda data: data.replace(b"\n", b"\r\n"),
    "CR": lambda data: data.replace(b"\n", b"\r"),
    "blank lines": lambda data: data.replace(b"\n", b"\n\n"),
    "blanks at the ends": lambda data: data.replace(b"\n", b" \t\n"),
    "indented": lambda data: b"    " + data.replace(b"\n", b"\n    "),
    "quoted": lambda data: b"> " + data.replace(b"\n", b"\n> "),
    "no last line end": lambda data: data.rstrip(b"\n"),
    "text on the line": lambda data: b"0 certificate: " + data,
    "UTF-16": utf("utf-16"),
    "UTF-16 BE": utf("utf-16-be", codecs.BOM_UTF16_BE),
    "UTF-16 without a mark": utf("utf-16-le"),
    "UTF-32": utf("utf-32"),
}


def cut(data: bytes) -> Iterator[bytes]:
    """Cut off, but not so early that only the name of the format is left."""
    yield from (data[: len(data) * tenths // 10] for tenths in (2, 4, 6, 8, 9))


# --- the run ----------------------------------------------------------------------------------------------------------


class Host:
    """A key that was generated here for encryption, and one file beside it."""

    def __init__(self, workshop, algorithm: str = "rsa", usage: str = "key_transport") -> None:
        self._workshop = workshop
        self.key = workshop.bind(workshop.key(algorithm), usage)
        self._facts = key_file.read_facts(self.key.read_bytes())

    def certificate(self, *extensions: str) -> Path:
        return self._workshop.certificate(self.key, *extensions, where=self._workshop.folder / "one.pem")

    def judge(self, content: bytes, name: str = NAME, search: Sequence[str] = ()) -> str:
        """The usage for which the key would be archived, or the refusal's class and message."""
        (self._workshop.keys / name).write_bytes(content)
        subject = evidence_gathering.KeyToExamine(self._facts, str(self.key))
        gathered = evidence_gathering.gather([subject], str(self._workshop.state), search, self._workshop.places())
        try:
            return eligibility.check_archivable(gathered.evidence[0])
        except errors.ArchiveRefusal as refusal:
            return f"{type(refusal).__name__}: {refusal}"


@pytest.fixture
def host(workshop) -> Host:
    return Host(workshop)


@pytest.mark.parametrize("kind", [*TEXTS, *BINARIES])
def test_a_certificate_counts_however_it_was_saved(workshop, host: Host, kind: str) -> None:
    make, ways = (TEXTS[kind], SAVED_TEXT) if kind in TEXTS else (BINARIES[kind], SAVED)
    signs, encrypts = (make(workshop, host.certificate(usage)) for usage in (SIGNS, ENCRYPTS))
    wrong = {}
    for way in ways:
        refused, accepted = (host.judge(ways[way](certificate)) for certificate in (signs, encrypts))
        if not refused.startswith("SigningCertificateRefused") or NAME not in refused or accepted != "key_transport":
            wrong[way] = (refused, accepted)
    assert not wrong


#: Those in which there is nothing but the certificate; of the others the first part may be whole and about others.
ALONE = ("PEM", "trusted", "PKCS#7, PEM", "base64 alone", "DER", "PKCS#7, DER", "PKCS#12", "Java key store")


@pytest.mark.parametrize("kind", ALONE)
def test_what_is_cut_off_is_an_obstacle_and_named(workshop, host: Host, kind: str) -> None:
    whole = {**TEXTS, **BINARIES}[kind](workshop, host.certificate(SIGNS))
    for data in cut(whole):
        refused = host.judge(data)
        assert refused.startswith(("EvidenceNotReadable", "SigningCertificateRefused")) and NAME in refused, len(data)


def requested(workshop, host: Host) -> bytes:
    return workshop.request(host.key, SIGNS, where=workshop.folder / "one.csr").read_bytes()


def version_1(workshop, host: Host) -> bytes:
    request = workshop.request(host.key, where=workshop.folder / "one.csr")
    return workshop.run("openssl", "x509", "-req", "-in", request, "-signkey", host.key, "-set_serial", 1)


@pytest.mark.parametrize("make", [requested, version_1])
@pytest.mark.parametrize("form", ["PEM", "DER"])
def test_requests_and_old_certificates(workshop, host: Host, make: Callable, form: str) -> None:
    data = make(workshop, host)
    data = data if form == "PEM" else base64.b64decode(b"".join(data.splitlines()[1:-1]))
    for way, save in (SAVED_TEXT if form == "PEM" else SAVED).items():
        assert host.judge(save(data)).startswith(("SigningCertificateRefused", "NoKeyUsageRefused")), way


class Bundles:
    """PKCS#12 files as openssl makes them: of the key with a certificate of each usage, or of others'."""

    def __init__(self, workshop, host: Host) -> None:
        self._workshop, self._key = workshop, host.key
        self.signs, self.encrypts = workshop.folder / "signs.pem", workshop.folder / "encrypts.pem"
        for path, usage in ((self.signs, SIGNS), (self.encrypts, ENCRYPTS)):
            path.write_bytes(host.certificate(usage).read_bytes())

    def make(self, certificate: Path, *options: object, passphrase: str = "a", key: Path | None = None) -> bytes:
        arguments = ("-inkey", key or self._key, "-in", certificate, "-passout", f"pass:{passphrase}", *options)
        return self._workshop.run("openssl", "pkcs12", "-export", *arguments)

    def lay(self, *certificates: Path) -> None:
        """Beside the key."""
        for path in certificates:
            (self._workshop.keys / path.name).write_bytes(path.read_bytes())


@pytest.fixture
def bundles(workshop, host: Host) -> Bundles:
    return Bundles(workshop, host)


def test_certificates_in_pkcs12_are_encrypted(host: Host, bundles: Bundles) -> None:
    """Nothing shows what is in it, and the message says what helps."""
    for certificate in (bundles.signs, bundles.encrypts):
        refused = host.judge(bundles.make(certificate))
        assert refused.startswith("EvidenceNotReadable") and NAME in refused
        assert "-certpbe NONE" in refused and "become" not in refused
    assert host.judge(bundles.make(bundles.signs, "-certpbe", "NONE")).startswith("SigningCertificateRefused")
    assert host.judge(bundles.make(bundles.encrypts, "-certpbe", "NONE")) == "key_transport"


@pytest.mark.parametrize("options", [(), ("-name", "mail.example.com, the key that decrypts"), ("-descert",)])
def test_pkcs12_with_just_the_certificate_beside_it(host: Host, bundles: Bundles, options: tuple) -> None:
    bundles.lay(bundles.encrypts)
    assert host.judge(bundles.make(bundles.encrypts, *options)) == "key_transport"
    assert host.judge(bundles.make(bundles.signs, *options)).startswith("EvidenceNotReadable")


def test_pkcs12_with_more_than_the_certificate_beside_it(workshop, host: Host, bundles: Bundles) -> None:
    bundles.lay(bundles.encrypts)
    both = workshop.folder / "both.pem"
    both.write_bytes(bundles.encrypts.read_bytes() + bundles.signs.read_bytes())
    for data in (bundles.make(bundles.encrypts, "-certfile", bundles.signs), bundles.make(both)):
        assert host.judge(data).startswith("EvidenceNotReadable")


def test_pkcs12_of_others(workshop, host: Host, bundles: Bundles) -> None:
    """Whether it is an obstacle depends on what lies beside it, and on no other key."""
    key, certificate = workshop.folder / "ca.key", workshop.folder / "ca.pem"
    data = bundles.make(certificate, key=key)
    other = workshop.folder / "other"
    other.mkdir()
    (other / "ca.pem").write_bytes(certificate.read_bytes())
    assert host.judge(data, search=[str(other)]).startswith("EvidenceNotReadable")
    bundles.lay(certificate)
    assert host.judge(data) == "key_transport"


def test_pkcs12_under_a_passphrase_that_everybody_knows(host: Host, bundles: Bundles) -> None:
    for passphrase in ("changeit", ""):
        signs, encrypts = (bundles.make(path, passphrase=passphrase) for path in (bundles.signs, bundles.encrypts))
        assert host.judge(signs).startswith("SigningCertificateRefused")
        assert host.judge(encrypts) == "key_transport"


def test_pkcs12_that_was_exported_here(workshop, host: Host, bundles: Bundles) -> None:
    """Its certificates were judged when it was written."""
    data = bundles.make(bundles.encrypts)
    made = export_history.ExportVersion(hashlib.sha256(data).hexdigest(), {})
    export_history.write(str(workshop.state), "/elsewhere/mail.p12", (made,))
    assert host.judge(data) == "key_transport"
    assert host.judge(data + b"\0").startswith("EvidenceNotReadable")
    next((workshop.state / "exports").iterdir()).write_bytes(b"no note")
    assert host.judge(data).startswith("EvidenceNotReadable")


def editor_swap(data: bytes) -> bytes:
    """As Vim keeps a file that is being edited: NUL at the ends of lines, and the last line first."""
    lines = [line + b"\0" for line in reversed(data.splitlines())]
    return b"b0VIM 9.0".ljust(12, b"\0") + b"\0\x10".ljust(4084, b"\0") + b"ad".ljust(900, b"\0") + b"".join(lines)


def editor_undo(data: bytes) -> bytes:
    """As Vim keeps lines that were deleted: each behind its length."""
    return b"Vim\x9fUnDo\xe5\0\2" + b"".join(struct.pack(">I", len(line)) + line for line in data.splitlines())


@pytest.mark.parametrize("keep", [editor_swap, editor_undo])
@pytest.mark.parametrize("kind", ["PEM", "text and PEM", "PKCS#7, PEM", "YAML"])
def test_what_an_editor_keeps_of_a_certificate(workshop, host: Host, keep: Callable, kind: str) -> None:
    refused = host.judge(keep(TEXTS[kind](workshop, host.certificate(SIGNS))))
    assert refused.startswith("EvidenceNotReadable") and NAME in refused


def test_a_curve_in_numbers(workshop) -> None:
    host = Host(workshop, "ec", "key_agreement")
    numbers = workshop.folder / "numbers.key"
    workshop.run("openssl", "ec", "-in", host.key, "-param_enc", "explicit", "-out", numbers)
    request = workshop.request(numbers, SIGNS, where=workshop.folder / "numbers.csr")
    assert host.judge(request.read_bytes()).startswith("SigningCertificateRefused")
    workshop.run("openssl", "ecparam", "-name", "secp112r1", "-genkey", "-param_enc", "explicit", "-out", numbers)
    request = workshop.request(numbers, SIGNS, where=workshop.folder / "numbers.csr")
    assert host.judge(request.read_bytes()).startswith("EvidenceNotReadable")


def test_the_same_primes_with_another_exponent(workshop, host: Host) -> None:
    """Whoever has the primes has the key for every exponent."""
    certificate = workshop.certificate(workshop.with_other_exponent(host.key), SIGNS, where=workshop.folder / "one.pem")
    assert host.judge(certificate.read_bytes()).startswith("SigningCertificateRefused")


def ssh2(workshop, line: bytes) -> bytes:
    (workshop.folder / "one.pub").write_bytes(line)
    return workshop.run("ssh-keygen", "-e", "-f", workshop.folder / "one.pub")


@pytest.mark.parametrize("name", ["any.pub", "authorized_keys", "authorized_keys.old"])
def test_a_key_for_ssh(workshop, host: Host, name: str) -> None:
    line = workshop.ssh_line(host.key).encode()
    for make in (lambda workshop, line: line, ssh2):
        data = make(workshop, line)
        for way, save in SAVED_TEXT.items():
            assert host.judge(save(data), name).startswith("SshUseRefused"), way
        for part in cut(data):
            refused = host.judge(part, name)
            assert refused.startswith("EvidenceNotReadable") and name in refused


SCRIPT = b"""#!/bin/sh
# takes the first certificate of a chain
sed -n '/-----BEGIN CERTIFICATE-----/,/-----END CERTIFICATE-----/p' /etc/ssl/certs/chain/of/some/server
grep -c -- '-----BEGIN CERTIFICATE-----' "$1" && exec /usr/local/sbin/reload/the/server/now
"""
PROGRAM = b"%s\0-----BEGIN CERTIFICATE-----\n\0isOfNoKnownFormatAtAll\n"
README = b"""Put the certificate here:
-----BEGIN CERTIFICATE-----
...
-----END CERTIFICATE-----
"""

EXAMPLE = b"MIIDdzCCAl+gAwIBAgIEAgAAuTANBgkqhkiG9w0BAQUFADBaMQswCQYDVQQGEwJJ"


def shortened(*lines: bytes) -> Callable:
    """A certificate of which a person has left out most."""
    text = b"-----BEGIN CERTIFICATE-----\n%s\n-----END CERTIFICATE-----\n" % b"\n".join(lines)
    return lambda workshop: b"# Example\n\n" + text + b"\nThen reload the server.\n"


def revocation_list(workshop, *options: str) -> bytes:
    settings = workshop.folder / "ca.cnf"
    (workshop.folder / "index").write_bytes(b"")
    settings.write_text(f"[ca]\ndefault_ca = a\n[a]\ndatabase = {workshop.folder}/index\ndefault_md = sha256\n")
    authority = ("-cert", workshop.folder / "ca.pem", "-keyfile", workshop.folder / "ca.key", "-crldays", 9)
    data = workshop.run("openssl", "ca", "-gencrl", "-config", settings, *authority)
    return workshop.run("openssl", "crl", *options, stdin=data)


def encrypted_message(workshop, form: str) -> bytes:
    command = ("openssl", "cms", "-encrypt", "-aes256", "-outform", form, workshop.folder / "ca.pem")
    return workshop.run(*command, stdin=b"text " * 1000)


def database(workshop, application_id: int = 0x6B6F7631) -> bytes:
    """A vault has certificates in base64, cut into pages."""
    path = workshop.folder / f"database-{application_id}"
    with sqlite3.connect(path) as connection:
        connection.execute(f"PRAGMA application_id = {application_id}")
        connection.execute("CREATE TABLE object (content BLOB)")
        encoded = base64.b64encode(der(workshop, workshop.folder / "ca.pem"))
        connection.executemany("INSERT INTO object VALUES (?)", [(encoded * count,) for count in range(1, 20)])
    connection.close()
    return path.read_bytes()


ORDINARY = {
    "nothing": lambda workshop: b"",
    "README": lambda workshop: README,
    "example": shortened(EXAMPLE, b"..."),
    "example with its end": shortened(EXAMPLE, b"[...]", b"yTxhjDItyTxhjDItyTxhjDIt"),
    "example of the first line": shortened(EXAMPLE + b"..."),
    "example with another sign": shortened(EXAMPLE, "  …".encode()),
    "example in settings": lambda workshop: b"caBundle: " + EXAMPLE + b"...\n",
    "script": lambda workshop: SCRIPT,
    "settings": lambda workshop: b"# MIT License\n0 = ssl_certificate /etc/ssl/www.crt;\n",
    "PDF": lambda workshop: b"%PDF-1.7\n%\xe2\xe3\xcf\xd3\n" + bytes(range(256)) * 40,
    "program": lambda workshop: b"\x7fELF\2\1\1" + bytes(9) + PROGRAM,
    "image": lambda workshop: b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR" + bytes(range(256)) * 40,
    "vault": database,
    "certificates of others": lambda workshop: (workshop.folder / "ca.pem").read_bytes() * 50,
    "parameters": lambda workshop: workshop.run("openssl", "dhparam", "-dsaparam", "1024"),
    "parameters, DER": lambda workshop: workshop.run("openssl", "dhparam", "-dsaparam", "-outform", "DER", "1024"),
    "revocation list": revocation_list,
    "revocation list, DER": lambda workshop: revocation_list(workshop, "-outform", "DER"),
    "public key": lambda workshop: workshop.public_key(workshop.keys / "key.pem").read_bytes(),
    "another key": lambda workshop: workshop.run("openssl", "genpkey", "-algorithm", "ED25519"),
    "encrypted key": lambda workshop: workshop.run(
        *("openssl", "pkcs8", "-topk8", "-passout", "pass:a", "-in", workshop.keys / "key.pem", "-outform", "DER")
    ),
    "encrypted mail": lambda workshop: encrypted_message(workshop, "SMIME"),
    "encrypted message": lambda workshop: encrypted_message(workshop, "PEM"),
    "encrypted message, DER": lambda workshop: encrypted_message(workshop, "DER"),
}


@pytest.mark.parametrize("kind", ORDINARY)
def test_an_ordinary_file_is_no_obstacle(workshop, host: Host, kind: str) -> None:
    host.certificate()  # and its authority
    data = ORDINARY[kind](workshop)
    for way, save in SAVED.items():
        assert host.judge(save(data)) == "key_transport", way


def test_another_database_may_hide_a_certificate(workshop, host: Host) -> None:
    host.certificate()  # and its authority
    assert host.judge(database(workshop, 0)).startswith("EvidenceNotReadable")
    (workshop.folder / f"database-{0x6B6F7631}").unlink(missing_ok=True)
    assert host.judge(bytes(512) + database(workshop)).startswith("EvidenceNotReadable")


@pytest.mark.parametrize(("application_id", "is_damaged"), [(0x6B6F7631, False), (1, True)])
def test_only_the_write_ahead_log_of_a_vault_may_have_cut_certificates(workshop, host, application_id, is_damaged):
    """The vault is open while applied_keys looks for evidence."""
    host.certificate()
    path = workshop.folder / f"open-{application_id}"
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.executescript(f"PRAGMA application_id = {application_id}; PRAGMA journal_mode = WAL")
        connection.execute("CREATE TABLE object (content BLOB)")
        encoded = base64.b64encode(der(workshop, workshop.folder / "ca.pem"))
        connection.executemany("INSERT INTO object VALUES (?)", [(encoded * count,) for count in range(1, 20)])
        log = path.with_name(f"{path.name}-wal").read_bytes()
    assert any(isinstance(piece, embedded.Damaged) for piece in embedded.find(log)) is is_damaged
