# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Smart cards under the real OpenSC: keys that are made there, killed runs, recovery agents with two kinds of cards.

The cards are looked at and used with pkcs11-tool; requests and signatures are judged by openssl.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import quote

import pytest
from agents import command
from hsm import cards, tokens
from hsm.token_host import TokenHost
from plays import host_side, story

pytestmark = pytest.mark.full


OPENPGP = {kind: quote(f"OpenPGP card (User PIN{more})") for kind, more in (("encryption", ""), ("signing", " (sig)"))}


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TokenHost]:
    folder = tmp_path_factory.mktemp("anna")
    with cards.myeid(folder / "card") as store:
        yield TokenHost(store, "anna", folder / "state")


def remove(host: TokenHost, *items: dict) -> dict:
    gone = {"pin": host.pin, "state": "absent", "destroy_unarchived": True}
    return host.run(*({"key": item["key"], **gone} for item in items))


def error_of(answer: dict) -> tuple[str | None, str]:
    return answer.get("error_class"), answer.get("msg", "")


# --- keys that a card makes ------------------------------------------------------------------------------------------


def test_the_life_of_keys_on_a_card(anna: TokenHost, tmp_path: Path) -> None:
    request = {"subject": "CN=anna", "subject_alt_name": [], "extended_key_usage": [], "extensions": []}
    keys = [
        anna.key("sign", usage="signature", accept_findings=[]),
        anna.key("login", usage="authentication", algorithm="rsa-2048"),
        anna.key("mail", usage="key_transport", algorithm="rsa-2048", archive="never", request=request),
        anna.key("agree", archive="never", request=request),
    ]
    assert anna.run(*keys, check=True)["changed"]
    assert not anna.seen()  # a look makes nothing, not even to see what the card does
    made = anna.run(*keys)
    assert [row["action"] for row in made["results"]] == ["created"] * 4, made
    for label, row in zip(("sign", "login", "mail", "agree"), made["results"]):
        assert anna.seen()[label] == dict.fromkeys(("Private", "Public"), row["key_id"][:40])
    assert not anna.run(*keys)["changed"]

    places = [{"key": key["key"], "pin": anna.pin, "path": str(tmp_path / f"{n}.csr")} for n, key in enumerate(keys)]
    asked = [{**place, "subject": "CN=anna", "require_receipt": False} for place in places]
    asked[0]["usage"], asked[1]["usage"] = "signature", "authentication"
    assert anna.csr(*asked)["changed"] and not anna.csr(*asked)["changed"]
    for number in (0, 1):
        host_side.openssl("req", "-in", tmp_path / f"{number}.csr", "-noout", "-verify")
    for number in (2, 3):
        assert b"id-alg-noSignature" in host_side.openssl("req", "-in", tmp_path / f"{number}.csr", "-noout", "-text")
    remove(anna, *keys)
    assert not anna.seen()


@pytest.fixture(name="own_card")
def _own_card(tmp_path: Path) -> Iterator[TokenHost]:
    """For a test that leaves certificates on it: OpenSC shows their public keys."""
    with cards.myeid(tmp_path / "card") as store:
        yield TokenHost(store, "anna", tmp_path / "state")


@pytest.mark.parametrize("changes", [1, 2])
def test_a_certificate_takes_the_place_of_the_last(own_card: TokenHost, tmp_path: Path, changes: int) -> None:
    """That of the same key, and that of a key which had the label before."""
    story.create_key_and_certificate(tmp_path / "ca.key", tmp_path / "ca.pem", "ca", "EC:P-256", "keyCertSign")
    authority = ["-CA", tmp_path / "ca.pem", "-CAkey", tmp_path / "ca.key"]
    certificate, request, key = tmp_path / "sign.pem", tmp_path / "sign.csr", own_card.key("sign", usage="signature")
    asked = {"key": key["key"], "pin": own_card.pin, "usage": "signature", "path": str(request), "subject": "CN=anna"}
    item = {"key": key["key"], "pin": own_card.pin, "certificate": str(certificate)}
    for serial in ("11", "22", "33"):
        if serial == "22":
            # The last certificate was being removed: it has lost its label, and maybe its ID.
            with cards.pulled_out(own_card.store, changes):
                host_side.openssl(
                    "x509", "-req", "-in", request, *authority, "-set_serial", "0x12", "-out", certificate
                )
                assert error_of(own_card.store.call("hsm_certificate", keys=[item], state_dir=str(own_card.state)))[0]
        if serial == "33":
            remove(own_card, key)
        own_card.run(key)
        own_card.csr(asked)
        host_side.openssl("x509", "-req", "-in", request, *authority, "-set_serial", f"0x{serial}", "-out", certificate)
        put = [own_card.store.call("hsm_certificate", keys=[item], state_dir=str(own_card.state)) for dummy in range(2)]
        assert [answer.get("changed") for answer in put] == [True, False], put
        listed = own_card.tool("--list-objects", "--type", "cert").stdout
        assert [line.split()[1] for line in listed.splitlines() if "serial:" in line] == [serial]
    remove(own_card, key)


def test_what_a_card_cannot_do_is_said_with_its_cause(anna: TokenHost, tmp_path: Path) -> None:
    refused, text = error_of(anna.run(anna.key("mail", archive="required")))
    assert refused == "NotWrappable" and "key_export" in text
    assert not anna.seen()
    refused, text = error_of(anna.run({**anna.key("x"), "key": anna.store.uri("anna", id="%05")}))
    assert refused == "OptionError" and "object=" in text
    with cards.myeid(tmp_path / "small", FULL="14") as store:
        refused, text = error_of(TokenHost(store, "anna", tmp_path / "state").run(anna.key("full", usage="signature")))
    assert refused == "TokenError" and "it is full" in text


def test_a_key_that_wants_its_pin_each_time_signs(tmp_path: Path) -> None:
    """As the signature key of a PIV card does; made by the card's own tool, and named by its ID alone."""
    with cards.myeid(tmp_path / "card") as store:
        host = TokenHost(store, "anna", tmp_path / "state")
        made = ["pkcs15-init", "--generate-key", "rsa/2048", "--auth-id", "01", "--id", "45", "--key-usage", "sign"]
        done = store.run([*made, "--user-consent", "1", "--pin", host.pin])
        assert done.returncode == 0, done.stderr
        key = {"key": store.uri("anna", id="%45"), "pin": host.pin, "usage": "signature"}
        kept = host.run({**key, "algorithm": "rsa-2048"})
        assert [row["action"] for row in kept["results"]] == ["kept"], kept
        answer = host.csr({**key, "path": str(tmp_path / "a.csr"), "subject": "CN=anna"})
        assert answer["changed"], answer
    host_side.openssl("req", "-in", tmp_path / "a.csr", "-noout", "-verify")


def test_yubicos_library_keeps_no_usage_apart(tmp_path: Path) -> None:
    """It says of each key that it signs and decrypts; under OpenSC the same card keeps them apart."""
    with cards.piv(tmp_path / "card") as store:
        answers = {}
        for library in (cards.OPENSC, cards.YKCS11):
            store.library = library
            (looked,) = store.call(
                "hsm_info", tokens=[{"uri": store.uri(), "pin": None, "probe": False}], state_dir=str(tmp_path)
            )["results"]
            uri = store.uri(serial=looked["tokens"][0]["serial"], id="%03")
            key = {"key": uri, "pin": store.pins["pin"], "usage": "key_transport", "algorithm": "rsa-2048"}
            answers[library] = TokenHost(store, "", tmp_path / "state").run(key)
    assert [row["action"] for row in answers[cards.OPENSC]["results"]] == ["kept"]
    refused, text = error_of(answers[cards.YKCS11])
    assert refused == "KeyExists" and "SIGN is true" in text


def test_a_card_that_is_pulled_out_while_it_makes_keys(own_card: TokenHost) -> None:
    items = [own_card.key("sign", usage="signature"), own_card.key("agree", archive="never")]
    for changes in list_changes(own_card, lambda: own_card.run(*items)):
        remove(own_card, *items)
        with cards.pulled_out(own_card.store, changes):
            assert error_of(own_card.run(*items))[0] == "TokenError"
        answer = own_card.run(*items)
        assert [row["action"] in ("created", "kept") for row in answer["results"]] == [True, True]
        assert {(label, *halves) for label, halves in own_card.seen().items()} == {
            (label, "Private", "Public") for label in ("sign", "agree")
        }


def test_an_interrupted_probe_is_cleaned_up_only_by_its_own_host(own_card: TokenHost, tmp_path: Path) -> None:
    item = own_card.key("sign", usage="signature")
    probed = [{"uri": own_card.store.uri(own_card.token), "pin": own_card.pin, "probe": True}]

    def probe() -> dict:
        return own_card.store.call("hsm_info", tokens=probed, state_dir=str(own_card.state))

    def list_private_keys() -> str:
        return own_card.tool("--list-objects", "--type", "privkey").stdout

    changes = list_changes(own_card, probe)
    with cards.pulled_out(own_card.store, len(changes) // 4):
        assert error_of(probe())[0] == "TokenError"

    other_host = TokenHost(own_card.store, own_card.token, tmp_path / "other-state")
    assert "is kept" in remove(other_host, item)["warnings"][0]
    assert "keyops-unfinished" in list_private_keys()
    remove(own_card, item)
    assert "keyops-" not in list_private_keys()


def test_a_card_that_is_pulled_out_while_keys_are_removed(tmp_path: Path) -> None:
    """It may keep an entry that leads to the next new key: whatever is removed later, that key stays."""
    with cards.myeid(tmp_path / "new") as store:
        host = TokenHost(store, "anna", tmp_path / "state")
        old, other = host.key("old", usage="signature"), host.key("other", usage="signature")
        host.run(old)
        moments = list_changes(host, lambda: remove(host, old))
    for changes in moments:
        with cards.myeid(tmp_path / f"{changes}") as store:
            host = TokenHost(store, "anna", tmp_path / "state")
            host.run(old)
            with cards.pulled_out(store, changes):
                assert error_of(remove(host, old))[0] == "TokenError"
            made = ["--keypairgen", "--key-type", "EC:prime256v1", "--usage-sign", "--label", "other"]
            assert host.tool(*made).returncode == 0
            for dummy in range(2):
                assert "results" in remove(host, old)
                assert [label for label in host.seen() if not label.startswith("keyops-removed")] == ["other"]
            request = {"key": other["key"], "pin": host.pin, "usage": "signature", "require_receipt": False}
            answer = host.csr({**request, "path": str(tmp_path / f"{changes}.csr"), "subject": "CN=anna"})
            assert answer.get("changed"), answer
            host_side.openssl("req", "-in", tmp_path / f"{changes}.csr", "-noout", "-verify")


def list_changes(host: TokenHost, work: Callable[[], dict]) -> list[int]:
    """The changes that the work makes on the card."""
    with cards.pulled_out(host.store, 1000) as count:
        assert "results" in work()
        whole = 1000 - count()
    return list(range(1, whole))


# --- recovery agents -------------------------------------------------------------------------------------------------


def enrol(directory: Path, store: tokens.Store, keys: dict, algorithms: dict, status: int = 0) -> str:
    """Enrol an agent who has only these keys on a card, such as ``signing_key``, and return the output."""
    options = []
    for kind in ("encryption", "signing", "wrapping", "post_quantum"):
        options += ["--key", kind, keys.get(f"{kind}_key", "")]
    for kind, algorithm in algorithms.items():
        options += ["--algorithm", kind, algorithm]
    arguments = ["enrol", directory.name, "--dir", directory, *options]
    return command.run(*arguments, typed=[store.pins["pin"]], status=status, environment=store.environment)


def make_openpgp_keys(store: tokens.Store) -> None:
    """As the admin, with a public tool: the user PIN makes none."""
    admin = ["--login", "--login-type", "so", "--so-pin", store.pins["so_pin"], "--slot-index", "0"]
    for number, use in (("02", "derive"), ("01", "sign")):
        key = ["--keypairgen", "--key-type", "EC:prime256v1", "--id", number, f"--usage-{use}"]
        done = store.run(["pkcs11-tool", "--module", store.library, *admin, *key])
        assert done.returncode == 0, done.stderr


def test_a_recovery_by_agents_with_three_kinds_of_cards(anna: TokenHost, tmp_path: Path) -> None:
    scene = story.create_scene(tmp_path, agents=0)
    with cards.openpgp(tmp_path / "openpgp") as openpgp, cards.piv(tmp_path / "piv") as piv:
        make_openpgp_keys(openpgp)
        agents = {
            "anna": (anna.store, {f"{kind}_key": anna.uri(kind) for kind in ("encryption", "signing", "wrapping")}),
            "ben": (
                openpgp,
                {
                    "encryption_key": openpgp.uri(OPENPGP["encryption"], id="%02"),
                    "signing_key": openpgp.uri(OPENPGP["signing"], id="%01"),
                },
            ),
            "cleo": (piv, {"encryption_key": piv.uri("9a", id="%03"), "signing_key": piv.uri("9a", id="%02")}),
        }
        sizes = {"encryption": "rsa-2048", "wrapping": "rsa-2048"}
        algorithms = {"anna": sizes, "ben": {"encryption": "ec-p256"}, "cleo": {**sizes, "signing": "rsa-2048"}}
        for name, (store, keys) in agents.items():
            enrol(tmp_path / name, store, keys, algorithms[name])
        scene.agents += [story.Agent(name, tmp_path / name, store) for name, (store, dummy) in agents.items()]

        host = scene.machine("mail1")
        key_id = scene.generate(host)
        scene.archive(host, recovery_groups=scene.groups(3))
        (host.folder / "mail.key").unlink()
        request_id = scene.ask(host, [key_id])
        for agent in scene.agents:
            agent.approve(scene.vault_path, request_id, host.name, **agents[agent.name][1])
        scene.recover(host, request_id, key_id)
        assert (host.folder / "mail.key").exists()


def test_a_card_that_opens_no_share_is_not_certified(tmp_path: Path) -> None:
    """An RSA key of an OpenPGP card takes off no padding but that of PKCS#1 v1.5."""
    with cards.openpgp(tmp_path / "card") as store:
        keys = {}
        for number, kind in enumerate(("signing", "encryption"), 1):
            made = ["openpgp-tool", "--verify", "CHV3", "--pin", store.pins["so_pin"], "--gen-key", str(number)]
            assert store.run(made).returncode == 0
            keys[f"{kind}_key"] = store.uri(OPENPGP[kind], id=f"%0{number}")
        refused = enrol(tmp_path / "ben", store, keys, {"signing": "rsa-2048", "encryption": "rsa-2048"}, status=1)
    assert "decrypt" in refused, refused
    assert len(list(tmp_path.glob("ben/*.csr"))) == 2  # the keys were accepted up to the trial
    assert not list(tmp_path.glob("ben/*.pem"))
