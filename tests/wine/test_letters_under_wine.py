# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent with a Windows laptop, whose officer and colleagues use Linux. ``make wine`` installs what this requires."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
import yaml
from agents import company, wine_console
from agents.post import Post
from click.testing import CliRunner
from plays import host_side, story
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import STEPS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import request_letters
from keyops_agent import cli

pytestmark = [pytest.mark.full, pytest.mark.needs("wine")]

NAME = "Łucja Müller"
PASSPHRASE = "Grüße aus Łódź im März"


class WindowsPost(Post):
    """NAME answers the letters of one step under Wine, and all others with the same directory on Linux.

    Attributes:
        screens: The output of each answer under Wine.
    """

    def __init__(self, firm: company.Company, step: str) -> None:
        super().__init__(firm)
        self.step = step
        self.screens: list[str] = []

    def call(self, caller: str) -> str:
        """Return the answer to a prompt for the passphrase or for a person's code."""
        if caller.startswith("Passphrase"):
            return PASSPHRASE
        return super().call(caller.removeprefix("Code from "))

    def answer_all(self, result: dict) -> None:
        """Let each agent answer on their system, and deliver the replies."""
        for row in result["results"]:
            if (row["agent"], row["step"]) == (NAME, self.step):
                self._answer_under_wine(row["files"])
            else:
                super().answer_all({"results": [row]})

    def _answer_under_wine(self, files: list[str]) -> None:
        downloads = self.desk / f"Anhänge {len(self.screens)}"
        downloads.mkdir()
        letters = [Path(shutil.copy(path, downloads)) for path in files]
        own = self.firm.people[NAME].folder
        command = [] if self.step == "approve" else ["answer"]  # a letter may be dropped on the program
        self.screens.append(wine_console.run(*command, *letters, "--dir", own, reply=self.call))
        self.deliver(list(downloads.glob("*.reply*")))


@pytest.fixture(scope="module")
def people(tmp_path_factory: pytest.TempPathFactory) -> dict[str, story.Agent]:
    """Agents on Linux, and NAME, who has enrolled under Wine."""
    root = tmp_path_factory.mktemp("people")
    wine_console.run("enrol", NAME, "--dir", root / NAME, reply=lambda _prompt: PASSPHRASE)
    return {**company.enrol(root), NAME: story.Agent(NAME, root / NAME)}


def archive_for(post: Post, *members: str) -> str:
    """Archive a key that two of these agents can recover, let them prove their keys, and return the key's ID."""
    post.firm.members["office"] = list(members)
    key_id = post.firm.archive("mail1")
    post.converge()
    return key_id


def assert_recovery_with(post: Post, colleague: str) -> None:
    """Recover the key with the approvals of only NAME and one colleague."""
    firm = post.firm
    host = firm.scene.machine("new")
    key_id = firm.key_ids["mail1"]
    request_id = firm.scene.ask(host, [key_id], owner="owner")
    post.codes["the requester"] = spoken_code.format_code(request_id)
    rows = [row for row in post.run()["results"] if row["agent"] in (NAME, colleague)]
    post.answer_all({"results": rows})
    post.run()
    firm.scene.recover(host, request_id, key_id)
    assert (host.folder / "mail.key").read_bytes() == (firm.directory / "mail1/mail.key").read_bytes()


def prove(post: Post) -> None:
    archive_for(post, NAME, "dora")
    assert [agent["state"] for agent in post.firm.read_status()["status"]["agents"]] == ["proven", "proven"]


def recover(post: Post) -> None:
    archive_for(post, NAME, "dora")
    assert_recovery_with(post, "dora")


def recover_several(post: WindowsPost) -> None:
    firm = post.firm
    key_ids = [archive_for(post, NAME, "dora"), firm.archive("mail2")]
    station = firm.scene.machine("station")
    for suffix in ("key", "pem"):
        shutil.copy(firm.people["dora"].folder.parent / f"officer.{suffix}", station.folder / f"requester.{suffix}")
    requests = {}
    for key_id in key_ids:
        keys = [{"key_id": key_id, "key": str(station.folder / f"{key_id}.key")}]
        requests[key_id] = firm.scene.ask(station, [], "owner", keys=keys, letters=True)
    post.codes["the requester"] = spoken_code.format_code(spoken_code.hash_requests(requests.values()))
    with open_vault({"path": str(firm.path)}) as vault:
        request_letters.write_joint(vault, list(requests.values()), None, False)

    letters = set(post.outbox.parent.glob("joint/*"))
    for_dora = {letter for letter in letters if letter.name.startswith("dora")}
    post.deliver(post.answer(sorted(for_dora)).replies)
    post.answer_all({"results": [{"agent": NAME, "step": post.step, "files": sorted(letters - for_dora)}]})

    for host, key_id in zip(("mail1", "mail2"), key_ids):
        firm.scene.recover(station, requests[key_id], key_id, f"{key_id}.key", letters=True)
        assert (station.folder / f"{key_id}.key").read_bytes() == (firm.directory / host / "mail.key").read_bytes()


def destroy(post: Post) -> None:
    key_id = archive_for(post, NAME, "ben")
    decision_id = post.firm.ask_decision("destroy", key_id)
    post.codes["the requester"] = spoken_code.format_code(decision_id)
    post.converge()
    assert post.firm.controller.run("key_destruction", decision_id=decision_id)["changed"]


def unfreeze(post: Post) -> None:
    key_id = archive_for(post, NAME, "ben")
    with open_vault({"path": str(post.firm.path)}) as vault:
        freezes.freeze(vault, key_id, "it seemed to sign")
    post.run(unfreeze=key_id, reason="the evidence was forged")
    post.converge()
    assert_recovery_with(post, "ben")


def leave(post: Post) -> None:
    archive_for(post, NAME, "dora")
    post.firm.replace("office", NAME, "pia")
    post.converge()
    assert post.firm.recover(post.firm.path, "mail1", ["pia", "dora"])


def join(post: Post) -> None:
    archive_for(post, "anna", "ben")
    post.firm.replace("office", "anna", NAME)
    post.converge()
    assert_recovery_with(post, "ben")


def replace_lost_colleague(post: Post) -> None:
    archive_for(post, NAME, "ben", "carl")
    post.firm.replace("office", "carl", "dora")
    post.extra = {"lost": ["carl"], "successors": {"carl": "dora"}, "recipient": NAME}
    post.converge()
    assert post.firm.recover(post.firm.path, "mail1", ["dora", "ben"])


def enlarge_group(post: WindowsPost) -> None:
    archive_for(post, NAME, "dora")
    post.firm.members["office"].append("pia")
    # The recipient and the prover have the most work in their steps.
    if post.step == "reshare":
        post.extra = {"recipient": NAME, "prover": "dora"}
    else:
        post.extra = {"recipient": "dora", "prover": NAME}
    post.converge()
    assert_recovery_with(post, "pia")


#: By kind of letter, a procedure that succeeds only with NAME's reply to such a letter.
PROCEDURES = {
    "approve": recover,
    "approve_several": recover_several,
    "decide": destroy,
    "hand_over": leave,
    "prove": prove,
    "repair": replace_lost_colleague,
    "reshare": enlarge_group,
    "take_new_shares": enlarge_group,
    "take_over": join,
    "unfreeze": unfreeze,
}


@pytest.mark.parametrize("step", STEPS)
def test_every_kind_of_letter_is_answered(people: dict[str, story.Agent], tmp_path: Path, step: str) -> None:
    assert step in PROCEDURES, "add a procedure for the new kind of letter"
    post = WindowsPost(company.Company(tmp_path, people), step)

    PROCEDURES[step](post)

    (screen,) = post.screens
    assert NAME in screen
    assert PASSPHRASE not in screen


def test_a_letter_on_a_vault_server_is_answered(people: dict[str, story.Agent], tmp_path: Path) -> None:
    firm = company.Company(tmp_path, people)
    firm.members["office"] = [NAME, "dora"]
    with Cluster(tmp_path / "server", count=1) as cluster:
        cluster.mount("keyops")
        vault = {"backend": "openbao", "url": cluster.active().url, "mount": "keyops", "token": cluster.root_token}
        login = tmp_path / "vault.yml"
        login.write_text(
            yaml.safe_dump({"keyops_vault": {**vault, "ca_cert": wine_console.format_path(cluster.ca_cert)}})
        )
        options = {"vault": {**vault, "ca_cert": str(cluster.ca_cert)}, "recovery_groups": firm.groups()}
        host = firm.scene.machine("mail1")
        firm.scene.generate(host)
        firm.scene.archive(host, **options)
        assert len(firm.controller.run("recovery_agents", **options)["results"]) == 2

        command = ("answer", "--dir", people[NAME].folder, "--vault", login)
        listing = wine_console.run(*command, reply=pytest.fail)
        wine_console.run(*command, listing.split()[0], reply=lambda _prompt: PASSPHRASE)

        waiting = firm.controller.run("recovery_agents", **options)["results"]
    assert [row["agent"] for row in waiting] == ["dora"]


def run_on_linux(own: Path, *arguments: str, typed: list[str]) -> None:
    result = CliRunner().invoke(
        cli.main, [*arguments, "--dir", str(own)], input="\n".join(typed), catch_exceptions=False
    )
    assert result.exit_code == 0, result.output


def test_a_directory_moves_to_windows_and_back(tmp_path: Path) -> None:
    new = "żółta łódź płynie über den See"
    first = tmp_path / "linux"
    run_on_linux(first, "enrol", NAME, typed=[PASSPHRASE, PASSPHRASE])

    second = first.rename(tmp_path / "Windows für Łucja")
    wine_console.run("passphrase", "--dir", second, reply=lambda prompt: new if "New" in prompt else PASSPHRASE)

    third = second.rename(tmp_path / "linux again")
    run_on_linux(third, "check", typed=[new])
    public_key = host_side.openssl(
        "pkey", "-in", third / "encryption.key", "-passin", "stdin", "-pubout", stdin=new.encode()
    )
    assert public_key == host_side.openssl("x509", "-in", third / "encryption.pem", "-noout", "-pubkey")
