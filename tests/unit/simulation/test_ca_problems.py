# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run fails while verifiers may accept a certificate that its CA has revoked or limited."""

from pathlib import Path

import pytest
from issuers.new_fleet import build_issuer
from issuers.root_fleet import RootFleet
from plays import problem_ends
from plays.host_side import openssl, run_flow
from plays.story import Machine


@pytest.fixture(name="fleet")
def _fleet(tmp_path, monkeypatch):
    return RootFleet(tmp_path, monkeypatch)


def test_an_earlier_certificate_without_a_new_limit_fails_each_run_until_it_is_revoked(fleet, tmp_path):
    issuing = fleet.declare("ca1", "issuing", "ca", build_issuer(fleet.root, "ca1", days=900), path_length=1)
    fleet.www["issuer"] = build_issuer(issuing, "ca1")
    fleet.succeed()
    earlier = openssl("x509", "-in", issuing["certificate"]).decode()
    issuing["path_length"] = 0

    def revoke(_problem):
        ca = build_issuer(fleet.root)["authority"]
        machine = Machine("ca1", tmp_path / "ca1", Path(fleet.variables["keyops_vault"]["path"]))
        machine.run("revoked_certificates", **ca, certificates=[earlier])

    problem_ends.check("earlier-ca-certificate-lacks-limits", fleet.build_runner(), "revoked_certificates", revoke)

    assert earlier not in Path(fleet.www["certificate"]).read_text()
    issuing["path_length"] = 2
    fleet.succeed()


def test_a_damaged_certificate_of_a_former_key_fails_each_run(fleet):
    fleet.succeed()
    _key, certificate = fleet.replace_root_key()
    content = certificate.read_bytes()
    certificate.write_text("damaged")

    def restore(_problem):
        certificate.write_bytes(content)

    problem_ends.check("unreadable-ca-history", fleet.build_runner(), "until you restore", restore)


def test_a_revocation_that_another_key_of_the_ca_cannot_list_fails_its_run(fleet):
    fleet.succeed()
    former_key, _certificate = fleet.replace_root_key()
    ca = build_issuer(fleet.root)["authority"]
    csr = Path(fleet.www["key"]).with_suffix(".csr").read_text()
    issued = run_flow("signed_certificates", **ca, requests=[csr]).results[0]["issued"]
    content = former_key.read_bytes()
    former_key.write_text("damaged")

    revoke = problem_ends.call(lambda: run_flow("revoked_certificates", **ca, certificates=[issued]))
    problem_ends.check(
        "unshared-revocation", revoke, "Correct the cause", lambda _problem: former_key.write_bytes(content)
    )


def test_a_certificate_with_the_crl_url_of_a_former_key_fails_its_run(fleet):
    ca = {**build_issuer(fleet.root)["authority"], "crl_url": "http://pki.example.com/ca.crl"}
    fleet.succeed()
    csr = Path(fleet.www["key"]).with_suffix(".csr").read_text()
    run_flow("signed_certificates", **ca, requests=[csr])
    fleet.replace_root_key()

    def correct(_problem):
        ca["crl_url"] = "http://pki.example.com/{key_id}.crl"

    issue = problem_ends.call(lambda: run_flow("signed_certificates", **ca, requests=[csr]))
    problem_ends.check("shared-crl-url", issue, "Put {key_id} into crl_url", correct)


def test_another_issuer_for_a_root_fails_each_run(fleet):
    other = fleet.declare("ca1", "other", "ca", "self_signed")
    fleet.succeed()
    other["issuer"] = build_issuer(fleet.root, "ca1")

    def restore(_problem):
        other["issuer"] = "self_signed"

    problem_ends.check("root-has-other-issuer", fleet.build_runner(), "Set issuer: self_signed", restore)


def test_limits_that_no_run_can_add_fail_each_run(fleet, tmp_path):
    request = tmp_path / "request.yml"
    request.write_text("[]")
    other = fleet.declare("ca1", "other", "ca", {"tasks": str(request)}, path_length=0)
    Path(other["key"]).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    openssl("genpkey", "-algorithm", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", other["key"])

    def install(constraints):
        openssl(
            *("req", "-x509", "-key", other["key"], "-subj", "/CN=Other", "-days", 900, "-out", other["certificate"]),
            *("-addext", f"basicConstraints=critical,{constraints}", "-addext", "keyUsage=keyCertSign,cRLSign"),
        )

    other["names"] = ["Other"]
    install("CA:TRUE")
    run = fleet.build_runner()
    problem_ends.check("ca-lacks-limits", run, "Install a certificate", lambda _: install("CA:TRUE,pathlen:0"))
