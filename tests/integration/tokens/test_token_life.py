# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The same playbooks on SoftHSM and on a smart card, from the first key to its rotation (token_life/).

Keys are made, certified, archived where they can be, lost with their token, approved, recovered into another token, and
rotated. What is then on the tokens is told by pkcs11-tool, which also uses the keys; openssl judges the rest.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import secrets
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
from agents import command as agent_command
from agents.correspondence import CODE
from hsm import cards, token_host
from hsm.token_host import TokenHost
from plays import host_side
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times

pytestmark = pytest.mark.full


PLAYS = Path(__file__).parent / "token_life"
PASSPHRASE = secrets.token_hex(16)


@dataclass
class Life:
    """The folder of one life, and its tokens: the person's, the one that replaces it, and an agent's."""

    folder: Path
    first: TokenHost
    second: TokenHost
    anna: TokenHost
    gives_out: bool

    def play(self, token: TokenHost, *playbooks: str, **more: object) -> str:
        """Run playbooks with this token on the station; returns what they print."""
        own = {"library": token.store.library, "pin": token.pin, "gives_out": self.gives_out}
        variables = self.folder / "variables.json"
        variables.write_text(json.dumps({"folder": str(self.folder), **own, **more}))
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", PLAYS / "inventory.yml", *playbooks]
        done = subprocess.run(
            [*command, "-e", f"@{variables}"],
            env={**os.environ, **token.store.environment},
            capture_output=True,
            text=True,
            check=False,
            timeout=600,
        )
        assert done.returncode == 0, done.stderr[-3000:] + done.stdout[-3000:]
        return done.stdout

    def enrol_agents(self) -> None:
        """Enrol anna with her token, and ben with key files."""
        sizes = ["--algorithm", "encryption", "rsa-2048", "--algorithm", "wrapping", "rsa-2048"]
        keys = ["--key", "post_quantum", ""]
        for kind in ("encryption", "signing", "wrapping"):
            keys += ["--key", kind, self.anna.uri(kind)]
        self._act_as_anna("enrol", "anna", "--dir", self.folder / "anna", *sizes, *keys)
        agent_command.enrol(self.folder / "ben", PASSPHRASE, *sizes)

    def recover(self) -> None:
        """Recover the archived keys, with the second token in place of the first."""
        places = [str(self.folder / "station/mail.key")]
        if self.gives_out:
            places.append(f"pkcs11:token=ops;object=agree?module-path={self.second.store.library}")
        wanted = {"keyops_host": "station", "keyops_reason": "its token was lost", "keyops_request_places": places}
        asked = self.play(self.second, "keyops.lifecycle.request", **wanted)
        code = re.findall(CODE, asked)[0]

        # Enrolling again changes no key, and needs no URI.
        self._act_as_anna("enrol", "anna", "--dir", self.folder / "anna")
        vault = self.folder / "vault.db"
        self._act_as_anna(*agent_command.list_answer_arguments(self.folder / "anna", vault), codes=[code])
        agent_command.run(*agent_command.list_answer_arguments(self.folder / "ben", vault), typed=[code, PASSPHRASE])
        self.play(self.second, "keyops.lifecycle.recover", keyops_host="station")

    def _act_as_anna(self, *arguments: object, codes: Sequence[str] = ()) -> None:
        agent_command.run(*arguments, typed=[*codes, self.anna.pin], environment=self.anna.store.environment)


def list_keys(token: TokenHost) -> dict:
    """Return a token's keys by label. A card lists the certificate of their CA as a public key too."""
    return {label: ids for label, ids in token.seen().items() if not label.startswith("CA ")}


@contextmanager
def softhsm(folder: Path) -> Iterator[Life]:
    hosts = [token_host.softhsm(folder / name, label) for name, label in TOKENS]
    yield Life(folder, *hosts, gives_out=True)


@contextmanager
def myeid(folder: Path) -> Iterator[Life]:
    with ExitStack() as stack:
        stores = [stack.enter_context(cards.myeid(folder / name, label)) for name, label in TOKENS]
        yield Life(folder, *(TokenHost(store, label, folder) for store, (_name, label) in zip(stores, TOKENS)), False)


TOKENS = (("first", "ops"), ("second", "ops"), ("own", "anna"))


@pytest.mark.parametrize("kind", [softhsm, myeid])
def test_the_same_playbooks_on_each_kind_of_token(kind: Callable, tmp_path: Path) -> None:
    for name in ("station", "receipts"):
        (tmp_path / name).mkdir()
    authority = [tmp_path / "ca.key", tmp_path / "ca.pem"]
    made = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", "/CN=ca"]
    host_side.openssl(*made, "-addext", "keyUsage=critical,keyCertSign", "-keyout", authority[0], "-out", authority[1])
    with kind(tmp_path) as life:
        life.enrol_agents()
        life.play(life.first, "keyops.lifecycle.issue_cards")
        before = list_keys(life.first)
        assert set(before) == {"mail", "sign", "agree"}
        check_uses(life.first, tmp_path)
        (receipt,) = (tmp_path / "receipts").iterdir()
        assert "can be recovered" in receipt.read_text() and "nowhere else" in receipt.read_text()
        assert ("not archived" in receipt.read_text()) == (not life.gives_out)

        life.recover()
        life.play(life.second, "keyops.lifecycle.issue_cards", if_lost="replace")
        recovered = list_keys(life.second)
        assert set(recovered) == set(before)
        kept = [label for label in before if recovered[label] == before[label]]
        assert sorted(kept) == (["agree", "mail"] if life.gives_out else ["mail"])  # and never the one that signs
        check_uses(life.second, tmp_path)

        order = {"keyops_rotate_before": times.format_time(times.now())}
        again = ["keyops.lifecycle.rotate", "keyops.lifecycle.issue_cards"]
        life.play(life.second, *again, **order)
        rotated = list_keys(life.second)
        old = recovered["agree"]["Private"]
        assert set(rotated) == {"mail", "sign", "agree", f"agree.{old[:16]}"}
        assert rotated[f"agree.{old[:16]}"] == recovered["agree"] and rotated["mail"] == recovered["mail"]
        assert all(rotated[label] != recovered[label] for label in ("sign", "agree"))
        check_uses(life.second, tmp_path)

        recap = [line for line in life.play(life.second, *again, **order).splitlines() if " ok=" in line]
        assert recap and all(" changed=0 " in line for line in recap), recap
        assert list_keys(life.second) == rotated


def check_uses(token: TokenHost, folder: Path) -> None:
    """pkcs11-tool decrypts and signs for the certificates of the station; the token has these, and no leftover."""
    station, listed = folder / "station", token.tool("--list-objects", "--type", "cert").stdout
    keys = token.seen()
    for label in ("mail", "sign", "agree"):
        certificate = station / f"{label}.pem"
        host_side.openssl("verify", "-CAfile", folder / "ca.pem", certificate)
        public = host_side.openssl("x509", "-in", certificate, "-noout", "-pubkey")
        der = host_side.openssl("pkey", "-pubin", "-outform", "DER", stdin=public)
        assert host_side.openssl("dgst", "-sha256", "-r", stdin=der)[:40].decode() == keys[label]["Private"]
        assert listed.count(keys[label]["Private"]) == 1
    ca_digest = host_side.openssl(
        "dgst", "-sha256", "-r", stdin=host_side.openssl("x509", "-in", folder / "ca.pem", "-outform", "DER")
    )
    ca_label = f"CA {ca_digest[:8].decode()}"  # the delivery has added it, if the token has room for it
    assert listed.count(ca_label) <= 1
    # An old key that decrypts keeps its own certificate.
    assert listed.count("Certificate Object") == len(keys.keys() - {ca_label}) + listed.count(ca_label)
    assert not (station / "mail.key").exists()

    text, sealed, opened = station / "text", station / "sealed", station / "opened"
    text.write_bytes(b"for Dora alone")
    host_side.openssl("pkeyutl", "-encrypt", "-certin", "-inkey", station / "mail.pem", "-in", text, "-out", sealed)
    files = ["--input-file", str(sealed), "--output-file", str(opened)]
    token.tool("--decrypt", "-m", "RSA-PKCS", "--id", keys["mail"]["Private"], *files)
    assert opened.read_bytes() == text.read_bytes()

    digest, signature, public_key = station / "digest", station / "signature", station / "sign.pub"
    digest.write_bytes(hashlib.sha256(text.read_bytes()).digest())
    files = ["--input-file", str(digest), "--output-file", str(signature)]
    token.tool("--sign", "-m", "ECDSA", "--signature-format", "openssl", "--id", keys["sign"]["Private"], *files)
    public_key.write_bytes(host_side.openssl("x509", "-in", station / "sign.pem", "-noout", "-pubkey"))
    host_side.openssl("dgst", "-sha256", "-verify", public_key, "-signature", signature, text)
