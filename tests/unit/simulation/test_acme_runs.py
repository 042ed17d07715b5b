# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What passes between the playbook apply and a scripted ACME server that refuses each order."""

import datetime
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from issuers.authorities import authority, create_csr, signed_by_openssl
from issuers.new_fleet import NewFleet
from issuers.scripted_acme import start_scripted_server
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import acme_steps, renewal_information
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.acme_issuer import AcmeIssuer

#: The first certificate lasts 90 days. It is due after 60 and overdue after 75.
DUE = 61
OVERDUE = 76


class Site(NewFleet):
    """web1 has a certificate that counts as the server's."""

    def __init__(self, directory, server):
        super().__init__(directory, "web1")
        self.server = server
        names = ("newNonce", "newAccount", "newOrder", "revokeCert", "renewalInfo")
        server.answers = {
            "/dir": [(200, {name: f"{server.url}/{name}" for name in names}, {})],
            "/newNonce": [(200, {}, {})],
            "/newAccount": [(200, {}, {"Location": f"{server.url}/account"})],
        }
        self.refuse_orders("not today")
        create_csr(directory, "account")
        self.settings = {
            "directory": f"{server.url}/dir",
            "ca_cert": server.ca_cert,
            "account_key": str(directory / "account.key"),
            "webroot": str(directory / "web1"),
        }
        self.www = self.declare("web1", "www", "tls_server", {"acme": self.settings})
        self._ca = authority(directory / "ca", days=900)
        with mock.patch.object(AcmeIssuer, "issue", self._issue):
            outcome = self.provision()
        assert outcome.succeeded, outcome.message
        self.suggest_window(days=80)

    def _issue(self, orders, _context):
        return {"results": [{"issued": signed_by_openssl(self._ca, orders[0]["request"], "-days", "90")}]}

    def refuse_orders(self, detail):
        problem = {"type": "urn:ietf:params:acme:error:rejectedIdentifier", "detail": detail}
        self.server.answers["/newOrder"] = [(403, problem, {})]

    def suggest_window(self, days, **members):
        start = times.now() + datetime.timedelta(days=days)
        window = {"start": times.format_time(start), "end": times.format_time(start + datetime.timedelta(days=1))}
        leaf = x509.load_pem_x509_certificate(Path(self.www["certificate"]).read_bytes())
        path = f"/renewalInfo/{renewal_information.identify_certificate(leaf)}"
        self.server.answers[path] = [(200, {"suggestedWindow": window, **members}, {})]

    def apply(self, day, check_mode=False):
        now = times.now() + datetime.timedelta(days=day)
        with mock.patch.object(times, "now", lambda: now):
            return self.play(Run("apply", check_mode=check_mode))


@pytest.fixture(name="site")
def _site(tmp_path):
    with start_scripted_server(tmp_path / "server") as server:
        yield Site(tmp_path, server)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("challenge", ["http-01", "dns-01"])
def test_only_the_order_for_an_overdue_key_is_urgent(site, challenge):
    if challenge == "dns-01":
        tasks = site.directory / "dns.yml"
        tasks.write_text("- ansible.builtin.debug: {msg: published}\n")
        del site.settings["webroot"]
        site.settings["dns_tasks"] = str(tasks)

    for day, is_urgent in ((DUE, False), (OVERDUE, True)):
        with mock.patch.object(acme_steps, "create_orders", wraps=acme_steps.create_orders) as create_orders:
            assert "rejectedIdentifier" in site.apply(day).message
        (call,) = create_orders.call_args_list
        assert [order["urgent"] for order in call.args[1]] == [is_urgent]


def test_the_printed_reason_links_to_the_explanation_of_the_window(site):
    link = "https://ca.example.com/incidents/" + "a" * 600
    site.suggest_window(days=1, explanationURL=link)
    outcome = site.apply(day=2, check_mode=True)
    assert "its CA asks for renewal from" in outcome.screen and f"(see {link})" in outcome.screen


def test_a_link_is_whole_in_the_summary_and_in_the_result_of_the_job(site):
    link = "https://ca.example.com/unpause?jwt=" + "t" * 3000
    site.refuse_orders(f"{'paused ' * 100}visit {link} soon")

    outcome = site.apply(DUE)

    assert f"  {link}\\n" in outcome.screen  # it is JSON, and only the summary gives a link a line of its own
    (failure,) = outcome.artifacts["keyops_result"]["failed_keys"]
    assert link in failure["remedy"].split()
