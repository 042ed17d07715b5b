# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A declared key that needs a person fails each run, until the printed remedy is followed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import build_issuer
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from plays.host_side import openssl
from plays.story import create_scene
from simulation.clock import Clock
from simulation.player.runs import Outcome, Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Fleet(CountedFleet):
    """The host ``host0``, whose key ``item`` has a self-signed certificate for nine days."""

    def __init__(self, directory: Path, clock: Clock) -> None:
        super().__init__(directory, 1)
        self.clock = clock
        del self.hosts["ca"]
        self.item = self.declare("host0", "api", "tls_client", {"self_signed": {"days": 9}})
        assert self.apply({}).succeeded

    def apply(self, variables: dict) -> Outcome:
        return self.play(Run("apply", variables), **self.shared)

    def run(self, playbook: str) -> Outcome:
        return self.play(Run(playbook), **self.shared)

    def certify(self, request: str, certificate: str) -> None:
        """Answer a CSR as a manual CA would."""
        ca = self.directory / "manual.pem"
        if not ca.exists():
            key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{ca}.key")
            openssl("req", "-x509", *key, "-subj", "/CN=Manual", "-days", 900, "-out", ca)
        signer = ("-CA", ca, "-CAkey", f"{ca}.key", "-days", 900, "-copy_extensions", "copy")
        Path(certificate).write_bytes(openssl("x509", "-req", "-in", request, *signer) + ca.read_bytes())


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    clock = Clock()
    # The agents' certificates are valid from the real time at which the test creates them.
    clock.advance(hours=1, seconds=(times.now() - clock.now()).total_seconds())
    with clock.install():
        yield Fleet(tmp_path / "fleet", clock)


def test_a_successor_may_wait_for_a_manual_ca_until_it_is_overdue(fleet: Fleet) -> None:
    fleet.item["issuer"] = False
    fleet.clock.advance(days=5)
    assert fleet.apply({}).succeeded

    def certify(problem: problem_ends.Problem) -> None:
        (step,) = problem.remedies
        fleet.certify(step["request"], step["certificate"])

    fleet.clock.advance(days=3)
    problem_ends.check("renewal-overdue", fleet.apply, "Save the CA's reply", certify)


def test_provision_fails_only_for_an_overdue_key(fleet: Fleet) -> None:
    fleet.clock.advance(days=5)
    outcome = fleet.run("provision")
    assert outcome.succeeded and "is due for renewal" in outcome.screen

    fleet.clock.advance(days=3)
    assert [problem.id for problem in fleet.run("provision").problems] == ["renewal-overdue"]
    assert fleet.run("archive").succeeded and fleet.run("rotate").succeeded and fleet.run("provision").succeeded


def test_a_certificate_that_its_expiring_ca_cannot_extend_is_a_problem_once_it_is_overdue(fleet: Fleet) -> None:
    ca = {"key": f"{fleet.directory}/short.key", "certificate": f"{fleet.directory}/short.pem"}
    key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", ca["key"])
    usage = ("-addext", "keyUsage=critical,keyCertSign,cRLSign")
    openssl("req", "-x509", *key, *usage, "-subj", "/CN=Short", "-days", 9, "-out", ca["certificate"])
    fleet.item["issuer"] = build_issuer(ca)
    assert fleet.apply({}).succeeded
    fleet.clock.advance(days=5)
    outcome = fleet.apply({})
    assert outcome.succeeded and "would last no longer" in outcome.screen

    fleet.clock.advance(days=3)
    (problem,) = [problem for problem in fleet.apply({}).problems if problem.id == "renewal-overdue"]
    assert "Renew the CA's certificate" in problem.text

    openssl("req", "-x509", "-key", ca["key"], *usage, "-subj", "/CN=Short", "-days", 900, "-out", ca["certificate"])
    assert fleet.apply({}).succeeded


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_enforced", [True, False])
def test_a_key_that_stays_past_an_enforced_cryptoperiod_is_a_problem(fleet: Fleet, is_enforced: bool) -> None:
    root = fleet.declare("host0", "root", "ca", "self_signed")
    assert fleet.apply({}).succeeded
    rule = {"originator_usage_period": {"value": "3d", "enforce": is_enforced}}
    fleet.shared["keyops_policy"] = {"usages": {"certificate_signing": rule}}
    fleet.clock.advance(days=4)

    outcome = fleet.apply({})

    assert outcome.succeeded != is_enforced, outcome.message
    assert [problem.place for problem in outcome.problems] == [root["key"]] * is_enforced


def test_a_requested_renewal_without_an_issuer_is_a_problem(fleet: Fleet) -> None:
    issuer = fleet.item["issuer"]
    fleet.item["issuer"] = False
    fleet.clock.advance(days=1)
    fleet.shared["keyops_renew_before"] = times.format_time(fleet.clock.now())
    fleet.clock.advance(minutes=1)

    problem_ends.check(
        "requested-renewal-not-done", fleet.apply, "lacks request or issuer", lambda _: fleet.item.update(issuer=issuer)
    )


def test_a_lost_certificate_is_a_problem_but_a_first_one_may_take_its_time(fleet: Fleet) -> None:
    fleet.item["issuer"] = False
    fleet.declare("host0", "new", "tls_client", False)
    assert fleet.apply({}).succeeded and fleet.apply({}).succeeded
    path = Path(fleet.item["certificate"])
    content = path.read_bytes()
    path.unlink()

    problem_ends.check("certificate-lost", fleet.apply, "Install a certificate", lambda _: path.write_bytes(content))


def test_an_unusable_supplied_certificate_is_a_problem(fleet: Fleet) -> None:
    other = fleet.declare("host0", "other", "tls_client", "self_signed")
    assert fleet.apply({}).succeeded
    fleet.item.update(issuer=False, reuse_key=True)
    supplied = Path(fleet.item["certificate"] + ".next")
    supplied.write_bytes(Path(other["certificate"]).read_bytes())

    problem_ends.check("unusable-supplied-certificate", fleet.apply, "remove that file", lambda _: supplied.unlink())


def test_the_status_names_a_key_whose_next_certificate_is_refused(fleet: Fleet) -> None:
    fleet.item["issuer"] = False
    fleet.clock.advance(days=5)
    assert fleet.apply({}).succeeded
    supplied = Path(fleet.item["certificate"] + ".next")
    supplied.write_bytes(Path(fleet.item["certificate"]).read_bytes())

    assert [failure["error_class"] for failure in fleet.apply({}).failures] == ["CertificateRefused"]
    assert "has refused the new certificate" in fleet.run("status").screen

    supplied.unlink()
    assert fleet.apply({}).succeeded
    assert "has refused" not in fleet.run("status").screen


def test_a_key_whose_archive_is_written_off_is_a_problem_until_it_is_archived_again(fleet: Fleet) -> None:
    item = {"key": f"{fleet.directory}/host0/doc.key", "usage": "key_agreement", "algorithm": "ec-p256"}
    fleet.hosts["host0"]["keyops_keys"].append(item)
    assert fleet.apply({}).succeeded
    (group,) = fleet.shared["keyops_recovery_groups"]
    group["lost"] = [agent["name"] for agent in group["agents"]]
    fleet.play(Run("agents", {"keyops_write_off": "host0", "keyops_reason": "no quorum"}), **fleet.shared)
    (fleet.directory / "successors").mkdir()
    fleet.shared["keyops_recovery_groups"] = create_scene(fleet.directory / "successors", agents=2).groups()

    def rotate(variables: dict) -> Outcome:
        return fleet.play(Run("rotate", variables), **fleet.shared)

    item["archive"] = False
    assert rotate({}).succeeded
    del item["archive"]
    problem_ends.check("unrecoverable-key-in-use", rotate, "playbook apply", lambda _: fleet.run("apply"))


def test_an_old_key_that_no_run_archives_is_a_problem_once_its_retention_has_passed(fleet: Fleet) -> None:
    key = fleet.directory / "host0" / "doc.key"
    item = {"key": str(key), "usage": "key_agreement", "algorithm": "ec-p256", "archive": False}
    fleet.hosts["host0"]["keyops_keys"].append(item)
    fleet.shared["keyops_rotate_keep"] = "1d"
    assert fleet.apply({}).succeeded
    assert fleet.apply({"keyops_rotate_key_ids": [key_id(key)]}).succeeded
    fleet.clock.advance(days=2)

    problem_ends.check(
        "unarchived-old-key-kept", fleet.apply, "old_keys: expendable", lambda _: item.update(old_keys="expendable")
    )
    assert not list(key.parent.glob("doc.key.*"))


def test_a_chain_that_cannot_be_written_is_a_problem_unless_the_certificate_is_self_signed(fleet: Fleet) -> None:
    chain = fleet.directory / "host0" / "chain.pem"
    fleet.item["chain"] = str(chain)
    outcome = fleet.apply({})
    assert outcome.succeeded and "has no chain" in outcome.screen

    fleet.item["issuer"] = False
    path = Path(fleet.item["certificate"])
    fleet.certify(str(path.with_suffix(".csr")), str(path))
    complete = path.read_bytes()
    path.write_bytes(openssl("x509", stdin=complete))

    problem_ends.check("chain-not-written", fleet.apply, "Append the", lambda _: path.write_bytes(complete))
    assert chain.exists()
