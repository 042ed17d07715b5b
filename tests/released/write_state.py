# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the state of controllers, hosts, a CA and agents to /srv, using a release's own code and test library.

``write`` runs it with a private /srv. Each scenario has a directory with its own vault, and a file ``facts.json`` with
what test_released_state.py needs to continue it.
"""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path

from agents import company
from agents.post import Post, code_of
from click.testing import CliRunner
from issuers import authorities
from plays import host_side, story
from rotation.estate import Estate
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import CertificateRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import JOINT, STEPS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import id_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from keyops_agent import cli

ROOT = Path("/srv")
PASSPHRASE = "public passphrase of vera"
People = dict[str, story.Agent]


def write_facts(directory: Path, **facts: object) -> None:
    (directory / "facts.json").write_text(json.dumps(facts, indent=1))


def create_company(name: str, people: People, escrow: bool = False) -> company.Company:
    """Return a company with one archived key."""
    (ROOT / name).mkdir()
    firm = company.Company(ROOT / name, people, escrow)
    firm.archive("mail1")
    return firm


def write_company_facts(firm: company.Company, **facts: object) -> None:
    write_facts(firm.directory, members=firm.members, thresholds=firm.thresholds, key_ids=firm.key_ids, **facts)


def write_agent_directory() -> None:
    """Enrol vera with the defaults of keyops-agent, and write a letter that asks for her approval."""
    runner = CliRunner(env={"HOME": str(ROOT / "home")})
    enrolled = runner.invoke(cli.main, ["enrol", "vera"], input=f"{PASSPHRASE}\n" * 2, catch_exceptions=False)
    assert enrolled.exit_code == 0, enrolled.output
    vera = story.Agent("vera", ROOT / "home/keyops/vera")
    (ROOT / "agent").mkdir()
    scene = story.Scene(ROOT / "agent", [vera, story.Agent("ben", ROOT / "people/ben")])
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    request_id = scene.ask(host, [key_id])
    scene.agents[1].approve(scene.vault_path, request_id, "mail1")
    letters = host.run("recovery_agents", recovery_groups=scene.groups())["results"]
    letter = next(row for row in letters if row["agent"] == "vera" and row["step"] == "approve")
    write_facts(
        scene.folder,
        key_id=key_id,
        request_id=request_id,
        request_code=spoken_code.format_code(request_id),
        agent_code=code_of(vera),
        letter=letter["files"],
        passphrase=PASSPHRASE,
    )


def start_procedure(post: Post, step: str) -> None:
    """Start a procedure in which agents are asked for this step."""
    firm = post.firm
    key_id = firm.key_ids["mail1"]
    if step == "approve":
        request_id = firm.scene.ask(firm.scene.machine("new"), [key_id], owner="owner")
        post.codes["the requester"] = spoken_code.format_code(request_id)
    elif step == "unfreeze":
        with story.open_vault({"path": str(firm.path)}) as vault:
            freezes.freeze(vault, key_id, "a test")
        post.run(unfreeze=key_id, reason="a test")
    elif step == "repair":
        firm.replace("office", "carl", "dora")
        post.extra = {"lost": ["carl"], "successors": {"carl": "dora"}}
    elif step in ("reshare", "take_new_shares"):
        firm.members["office"] = ["ben", "carl", "dora", "emil"]
        firm.thresholds["office"] = 3
    else:
        firm.replace("office", "anna", "dora")


def write_letters(people: People, step: str) -> None:
    """Stop at the letters for this step. The agents' replies are written, but not delivered."""
    firm = create_company(f"letters-{step}", people)
    post = Post(firm)
    start_procedure(post, step)
    post.converge(until=step)
    letters = post.run()["results"]
    assert step in [letter["step"] for letter in letters], (step, letters)
    replies = firm.directory / "replies"
    replies.mkdir()
    for letter in letters:
        answered = post.answer(letter["files"])
        assert answered.exit_code == 0, answered.output
        for reply in answered.replies:
            shutil.move(reply, replies)
    shutil.rmtree(post.desk)
    codes = {people[name].name: code_of(people[name]) for name in ("anna", "ben", "carl", "dora", "emil")}
    codes.update(post.codes)
    write_company_facts(firm, extra=post.extra, codes=codes, letters=letters)


def write_declined_letter(people: People) -> None:
    firm = create_company("declined", people)
    post = Post(firm)
    firm.replace("office", "anna", "dora")
    post.deliver(post.answer(post.letter_for("anna"), "--decline", "on leave").replies)
    post.run()
    shutil.rmtree(post.desk)
    write_company_facts(firm)


def write_retire_decision(people: People) -> None:
    """Stop before the destruction of anna's shares, which all present agents have approved."""
    firm = create_company("retire", people)
    post = Post(firm)
    firm.replace("office", "anna", "dora")
    post.converge(until="decide")
    shutil.rmtree(post.desk)
    (decision,) = firm.read_status()["status"]["decisions"]
    for name in firm.list_present():
        people[name].decide(firm.path, decision["id"])
    write_company_facts(firm, decision_id=decision["id"])


def write_destruction(people: People) -> None:
    firm = create_company("destruction", people)
    decision_id = firm.ask_decision("destroy", firm.key_ids["mail1"])
    for name in ("anna", "ben"):
        people[name].decide(firm.path, decision_id)
    firm.controller.run(
        "key_destruction",
        decision_id=decision_id,
        certificate=str(firm.directory / "certificate.json"),
        signing_key=str(ROOT / "people/officer.key"),
    )
    write_company_facts(firm, decision_id=decision_id)


def write_deposit(people: People) -> None:
    """Deposit a second revision, which only the index lists, and then write the status file."""
    firm = create_company("deposit", people, escrow=True)
    firm.hand_over("notary", "otto", "emil")
    firm.write_deposit()
    firm.receive_deposit()
    firm.archive("mail2")
    firm.read_status()
    write_company_facts(firm)


def write_controller_state(people: People) -> None:
    """Back up a vault before and after a hold, and record the last head as lifecycle_log_info's action does."""
    firm = create_company("heads", people)
    shutil.copy(firm.path, firm.directory / "before-hold.db")
    firm.controller.run("key_hold", keys=[firm.key_ids["mail1"]], reason="a lawsuit")
    shutil.copy(firm.path, firm.directory / "after-hold.db")
    firm.archive("mail2")
    firm.read_status()
    log = firm.controller.run("lifecycle_log_info")
    id_file.record("lifecycle_log_info", "localhost", {"head": log["head"], "valid": log["valid"]}, False)
    write_company_facts(firm, head=log["head"])


class Fleet:
    """Hosts whose certificates come from the collection's own CA."""

    def __init__(self, people: People) -> None:
        (ROOT / "fleet").mkdir()
        self.scene = story.Scene(ROOT / "fleet", [people["anna"], people["ben"]])
        self.authority = authorities.authority(self.scene.folder / "ca", days=365)
        self.ca_options = {"key": str(self.authority.key), "certificate": str(self.authority.certificate)}
        self.controller = self.scene.machine("controller")

    def request_certificate(self, host: story.Machine, name: str) -> dict:
        """Generate a key and its CSR; return the item for key_certificate."""
        stem = host.folder / name
        self.scene.generate(host, f"{name}.key", "authentication")
        request = {"path": f"{stem}.csr", "subject": f"CN={name}", "extended_key_usage": ["serverAuth"]}
        host.run("csr", keys=[{"key": f"{stem}.key", **request}])
        return {"certificate": f"{stem}.pem", "issuer_id": "first CA", **request}

    def certify(self, host: story.Machine, name: str) -> dict:
        item = self.request_certificate(host, name)
        self.issue(host, item)
        return item

    def issue(self, host: story.Machine, item: dict) -> None:
        csr = Path(item["path"]).read_text()
        signed = host_side.run_flow("signed_certificates", requests=[csr], days=90, **self.ca_options)
        host.run("key_certificate", keys=[{**item, "issued": signed.results[0]["issued"]}])

    def revoke(self, certificates: list[str], reason: str) -> list[dict]:
        return host_side.run_flow(
            "revoked_certificates", certificates=certificates, reason=reason, **self.ca_options
        ).results

    def report_compromise(self, **options: object) -> dict:
        return self.controller.run("key_compromise", reason="a theft", recovery_groups=self.scene.groups(), **options)

    def write_certificates(self) -> dict:
        """Install two certificates, of which the services have loaded one, and refuse a third."""
        host = self.scene.machine("web1")
        items = {name: self.certify(host, name) for name in ("loaded", "pending")}
        self.issue(host, {**items["loaded"], "renew": True})  # the host keeps a copy of the replaced certificate
        keys = [{"key": str(host.folder / f"{name}.key"), "certificate": items[name]["certificate"]} for name in items]
        options = {"keys": keys, "state_dir": str(host.folder / "state")}
        Roles(host, notify=lambda _switched: None).serve(keys[:1])

        items["refused"] = self.request_certificate(host, "refused")
        extensions = self.scene.folder / "extensions"
        extensions.write_text("keyUsage=critical,digitalSignature\nextendedKeyUsage=codeSigning\n")
        csr = Path(items["refused"]["path"]).read_text()
        issued = authorities.signed_by_openssl(self.authority, csr, "-copy_extensions", "none", "-extfile", extensions)
        try:
            host.run("key_certificate", keys=[{**items["refused"], "issued": issued}])
        except CertificateRefused:
            return {"certificates": items, "services": options}
        raise AssertionError("the certificate was installed")

    def write_stolen_host(self) -> dict:
        """Ban two keys of a compromised host, and revoke the certificate of one."""
        host = self.scene.machine("stolen")
        revoked = Path(self.certify(host, "revoked")["certificate"]).read_text()
        self.certify(host, "unrevoked")
        self.report_compromise(host="stolen")
        report = self.report_compromise(host="stolen", revoked=self.revoke([revoked], "keyCompromise"))
        return {"banned": report["key_ids"]}

    def write_other_host_states(self) -> None:
        retired = Path(self.certify(self.scene.machine("retired"), "www")["certificate"]).read_text()
        self.controller.run(
            "host_retirement",
            host="retired",
            reason="end of life",
            finish=True,
            revoked=self.revoke([retired], "cessationOfOperation"),
            recovery_groups=self.scene.groups(),
        )
        self.scene.generate(self.scene.machine("rebuilt"), "old.key", "signature")
        self.report_compromise(host="rebuilt")
        self.report_compromise(host="rebuilt", rebuilt=True)

    def write_rotation(self) -> dict:
        """Rotate a key, and keep a backup of its predecessor."""
        estate = Estate(self.scene, self.scene.machine("web2"), self.authority)
        item = estate.item("www", algorithm="ec-p256")
        estate.provision(item)
        shutil.copy(item["key"], estate.host.folder / "backup.key")
        replaced = estate.plan(item)[0]["key_id"]
        estate.rotate(item)
        return {"replaced": replaced}

    def write(self) -> None:
        host = self.scene.machine("mail1")
        facts = {"archived": self.scene.generate(host)}
        self.scene.archive(host)
        facts.update(self.write_certificates())
        facts.update(self.write_stolen_host())
        facts.update(self.write_rotation())
        self.write_other_host_states()
        write_facts(self.scene.folder, ca=self.ca_options, **facts)


def main() -> None:
    assert not any(ROOT.iterdir()), "run tests/released/write, which provides an empty /srv"
    os.environ["XDG_STATE_HOME"] = str(ROOT / "controller-state")
    people = company.enrol(ROOT / "people")
    write_agent_directory()
    for step in STEPS:
        if step != JOINT:  # only an order of the playbook people has it: see write_deliveries.py
            write_letters(people, step)
    write_declined_letter(people)
    write_retire_decision(people)
    write_destruction(people)
    write_deposit(people)
    write_controller_state(people)
    Fleet(people).write()
    write_facts(ROOT, written=times.now().isoformat(), people=list(people))


if __name__ == "__main__":
    main()
