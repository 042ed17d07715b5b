# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The simulation sees what is on a token, kills a run after each step on it, and does without SoftHSM2 if it must."""

import itertools

import pkcs11
import pytest
from faults import durable_steps
from harness import prerequisites
from hsm import in_process
from hsm.tokens import SOFTHSM
from simulation import history, locations, pki, starts, token_reader, tokens
from simulation.spellings import Spelling


@pytest.fixture(name="token")
def _token(tmp_path):
    prerequisites.require("softhsm2")
    return tokens.Token(tmp_path / "hsm", "ops")


def test_the_reader_finds_an_imported_key_and_its_attributes(token):
    key = pki.generate_key()
    token.import_signing_key("ca", key)

    private, public = token.read_objects()

    assert (private.kind, private.label, public.kind, public.label) == ("private key", "ca", "public key", "ca")
    assert private.private_key.private_numbers() == key.private_numbers()
    assert private.key_id == public.key_id == pki.compute_key_id(key.public_key())
    assert private.flags - {"sign_recover"} == {"private", "sensitive", "sign"}


def test_only_changes_of_token_objects_are_kill_points(token):
    def work():
        with in_process.fresh_library(SOFTHSM, token.environment):
            library_token = pkcs11.lib(SOFTHSM).get_token(token_label="ops")
            with library_token.open(rw=True, user_pin=token_reader.PIN) as session:
                session.generate_key(pkcs11.KeyType.AES, 128, label="session").destroy()
                first = session.generate_key(pkcs11.KeyType.AES, 128, label="first", store=True)
                first.copy({pkcs11.Attribute.LABEL: "second"})
                first.destroy()
        return "done"

    states = []
    for number in itertools.count(1):
        token.replace()
        ending = durable_steps.run_until_step(work, number, writes=(), libraries=[SOFTHSM])
        if not ending.was_killed:
            break
        states.append([found.label for found in token.read_objects()])

    assert states == [["first"], ["first", "second"], ["second"]]
    assert ending.value == "done"


def test_all_spellings_of_a_uri_have_one_name(tmp_path):
    respelt = Spelling("/opt/hsm.so", tmp_path / "pin", is_reversed=True, is_encoded=True, object_ids={"tls": b"\x01"})

    uri = respelt.build_uri("ops", "tls")

    assert uri == f"pkcs11:id=%01;object=%74ls;token=%6Fps?module-path=/opt/hsm.so&pin-source=file:{tmp_path}/pin"
    assert locations.get_name(uri) == locations.get_name(Spelling().build_uri("ops", "tls"))
    assert locations.get_name(uri) != locations.get_name(Spelling().build_uri("ops", "mail"))


def test_each_use_of_the_library_sees_only_its_own_token(token, tmp_path):
    for current in (token, tokens.Token(tmp_path / "other", "other")):
        with in_process.fresh_library(SOFTHSM, current.environment):
            labels = {found.label for found in pkcs11.lib(SOFTHSM).get_tokens()}
        assert labels - {""} == {current.label}


def test_without_softhsm_a_history_starts_from_scratch_and_names_it(monkeypatch):
    monkeypatch.setattr(prerequisites, "is_available", lambda name: name != "softhsm2")
    seed = f"any seed.{starts.CYCLE.index(starts.TOKENS)}"

    result = history.replay(history.parse("fleet\n add_token_keys host=host1"))

    assert history.choose_start(seed) is starts.SCRATCH
    assert "apt-get install softhsm2" in result.omissions[0]
