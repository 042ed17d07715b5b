# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replies in the forms that CAs send, made by openssl."""

from __future__ import annotations

import base64
import itertools
import ssl
from pathlib import Path

import pytest
from issuers import authorities
from issuers.authorities import CaFiles, authority
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca import ca_replies


def own(made: CaFiles) -> str:
    return openssl("x509", "-in", made.certificate).decode()


def cross_sign(made: CaFiles, by: CaFiles, days: int) -> str:
    return openssl("x509", "-in", made.certificate, "-CA", by.certificate, "-CAkey", by.key, "-days", days).decode()


@pytest.fixture(name="pems", scope="module")
def _pems(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    folder = tmp_path_factory.mktemp("replies")
    root, old = authority(folder / "root"), authority(folder / "old")
    sub = authority(folder / "sub", root)
    former_csr = folder / "former-request.pem"
    former_csr.write_text(authorities.create_csr(folder, "former"))
    sign_expired = ("-CA", sub.certificate, "-CAkey", sub.key, "-days", -1)
    return {
        "leaf": authorities.signed_by_openssl(sub, authorities.create_csr(folder, "web")),
        "other": authorities.signed_by_openssl(sub, authorities.create_csr(folder, "other")),
        "former": openssl("x509", "-req", "-in", former_csr, *sign_expired).decode(),
        "sub": own(sub),
        "root": own(root),
        "old": own(old),
        "namesake": own(authority(old.folder / "sub", root)),
        "cross": cross_sign(root, old, 7),
        "expired": cross_sign(root, old, -1),
        "back": cross_sign(old, root, 7),
    }


def find_path(pems: dict[str, str], reply: bytes) -> str:
    key_id = ca_replies.parse(pems["leaf"].encode(), "leaf")[0].key_id
    names = {ssl.PEM_cert_to_DER_cert(text): name for name, text in pems.items()}
    return " ".join(names[part.der] for part in ca_replies.build_path(ca_replies.parse(reply, "reply"), key_id))


@pytest.mark.parametrize(
    ("sent", "path"),
    [
        ("leaf leaf sub root", "leaf sub root"),
        ("leaf other sub namesake", "leaf sub"),
        ("leaf sub root cross", "leaf sub cross"),
        ("leaf sub root expired", "leaf sub root"),
        ("leaf sub cross back old", "leaf sub cross old"),
        ("leaf root", "leaf"),
        ("other sub", "other sub"),
        ("former sub root", "former sub root"),
        ("expired old", "expired old"),
    ],
)
def test_the_path_in_any_order(pems: dict[str, str], sent: str, path: str) -> None:
    for order in itertools.permutations(sent.split()):
        assert find_path(pems, "".join(pems[name] for name in order).encode()) == path


def test_every_encoding(pems: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "all").write_text(pems["sub"] + pems["leaf"])
    text, binary = (
        openssl("crl2pkcs7", "-nocrl", "-certfile", tmp_path / "all", "-outform", form) for form in ("PEM", "DER")
    )
    labelled = [text.replace(b"PKCS7-", label) for label in (b"CERTIFICATE-", b"CMS-", b"PKCS #7 SIGNED DATA-")]
    indefinite = b"\x30\x80" + binary[4:] + b"\0\0"
    row = b"".join(ssl.PEM_cert_to_DER_cert(pems[name]) for name in ("sub", "leaf"))
    for reply in (text, binary, *labelled, indefinite, row, base64.encodebytes(binary), text.decode().encode("utf-16")):
        assert find_path(pems, reply) == "leaf sub"
    for broken in (b"", b"<html>", text[:300], openssl("crl2pkcs7", "-nocrl"), *(binary[:n] for n in range(0, 600, 7))):
        with pytest.raises(FormatError):
            ca_replies.parse(broken, "reply")
