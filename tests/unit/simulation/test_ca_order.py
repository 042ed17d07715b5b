# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One provision creates the CAs that the inventory declares, and then the certificates that they issue."""

import contextlib
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from issuers.new_fleet import NewFleet, build_issuer, verifies

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import declared_cas, run_logins


@pytest.mark.parametrize("names_host", [False, True], ids=["controller", "host"])
@pytest.mark.parametrize("hosts", [("a", "a", "a"), ("c", "b", "a")], ids=["one host", "three hosts"])
def test_one_run_certifies_root_intermediate_and_leaf(tmp_path, hosts, names_host):
    fleet = NewFleet(tmp_path, *sorted(set(hosts)))
    root = fleet.declare(hosts[0], "root", "ca", "self_signed")
    issuing = fleet.declare(hosts[1], "issuing", "ca", build_issuer(root, hosts[0] if names_host else None, days=900))
    leaf = fleet.declare(hosts[2], "www", "tls_server", build_issuer(issuing, hosts[1] if names_host else None))

    predicted = fleet.provision(check_mode=True)
    assert predicted.succeeded and predicted.changed, predicted.message
    assert not list(tmp_path.rglob("*.key"))

    first = fleet.provision()
    assert first.succeeded, first.message
    assert verifies(leaf, root)
    assert "New records of a CA" not in first.output and "new_records" not in first.output

    again = fleet.provision()
    assert again.succeeded and not again.changed, again.message
    assert again.output.count(" keyops.lifecycle.applied_keys ") == len(fleet.hosts)
    assert "signed_certificates" not in again.output and "set_fact" not in again.output


@pytest.mark.parametrize("host", ["ca1", None])
def test_a_ca_host_outside_the_run_matters_only_until_the_ca_exists(tmp_path, host):
    fleet = NewFleet(tmp_path, "web1", "ca1")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    leaf = fleet.declare("web1", "www", "tls_server", build_issuer(root, host))
    second = fleet.declare("web1", "api", "tls_server", build_issuer(root, host))
    independent = fleet.declare("web1", "own", "tls_server", "self_signed")

    predicted = fleet.provision(limit="web1", check_mode=True)
    assert not list(tmp_path.rglob("*.key"))
    refused = fleet.provision(limit="web1")
    for outcome in (predicted, refused):
        assert [failure["error_class"] for failure in outcome.failures] == ["FileMissing"]
        assert (
            outcome.message.count("its item is on ca1, which is not in this run.\nRemedy: Run apply for ca1 first") == 1
        )
        assert f"{second['key']}, {leaf['key']}" in outcome.message and independent["key"] not in outcome.message
    assert f"{leaf['key']}: would be created, would be given a CSR, NOT certified" in predicted.output
    assert Path(independent["certificate"]).exists()
    if host is None:
        assert not Path(leaf["key"]).exists()
    else:
        assert predicted.message == refused.message

    assert fleet.provision(limit="ca1").succeeded
    assert fleet.provision(limit="web1", check_mode=True).succeeded
    later = fleet.provision(limit="web1")
    assert later.succeeded
    assert "New records of a CA" in later.output  # this run has not generated the CA's key
    assert verifies(leaf, root)


def test_a_failure_in_one_round_spares_the_later_rounds(tmp_path):
    fleet = NewFleet(tmp_path, "ca1")
    root = fleet.declare("ca1", "root", "ca", "self_signed")
    issuing = fleet.declare("ca1", "issuing", "ca", build_issuer(root, "ca1"))
    leaf = fleet.declare("ca1", "www", "tls_server", build_issuer(issuing, "ca1"))
    mistyped = fleet.declare("ca1", "api", "tls_server", build_issuer(root, "ca1", certificate=f"{tmp_path}/no.pem"))

    outcome = fleet.provision()

    assert not outcome.succeeded
    assert mistyped["key"] in outcome.message and "its item on ca1 has not created that file" in outcome.message
    assert verifies(leaf, root)


@pytest.mark.parametrize("host", [None, "web1"])
def test_a_new_ca_replaces_a_self_signed_certificate_in_the_same_run(tmp_path, host):
    fleet = NewFleet(tmp_path, "web1")
    leaf = fleet.declare("web1", "www", "tls_server", "self_signed")
    assert fleet.provision().succeeded
    root = fleet.declare("web1", "root", "ca", "self_signed")
    leaf["issuer"] = build_issuer(root, host)

    predicted = fleet.provision(check_mode=True)
    assert predicted.succeeded, predicted.message
    outcome = fleet.provision()
    assert outcome.succeeded, outcome.message
    assert verifies(leaf, root)
    assert not fleet.provision().changed


ROOT = {"key": "/srv/root.key", "purpose": "ca", "issuer": "self_signed"}


def explain(items, issuer_host="ca1", play=("ca1", "web1"), batch=("ca1", "web1"), lockstep=True):
    """Return what web1 reports if the root of ca1 is missing. Both hosts are reached with SSH."""
    hosts = {"web1": {"inventory_hostname": "web1"}, "ca1": {"keyops_keys": items}}
    variables = {
        **hosts["web1"],
        "groups": {"all": list(hosts)},
        "hostvars": SimpleNamespace(raw_get=hosts.__getitem__),
        "ansible_play_hosts_all": list(play),
        "ansible_play_batch": list(batch),
    }
    cas = declared_cas.DeclaredCas(Templar(loader=DataLoader()), variables, is_local=False, lockstep=lockstep)
    with contextlib.closing(run_logins.RunMemory()) as memory, mock.patch.object(run_logins, "_run", memory):
        obstacle = cas.explain_missing(declared_cas.build_address(issuer_host, ROOT["key"]))
    return obstacle and str(obstacle)


@pytest.mark.parametrize(
    ("items", "run", "cause"),
    [
        ([ROOT], {"play": ["web1", "ca1"], "batch": ["web1"]}, "on ca1, which is in a later batch"),
        ([ROOT], {"batch": ["web1"]}, "on ca1 has not created that file"),
        ([ROOT], {"lockstep": False}, "this strategy does not wait"),
        ([ROOT], {"issuer_host": None}, "Set issuer.authority.host: ca1"),
        ([{**ROOT, "issuer": {"authority": {"host": "ca1", "key": ROOT["key"]}}}], {}, "has itself as its"),
    ],
)
def test_a_missing_ca_is_explained(items, run, cause):
    assert cause in explain(items, **run)


def test_cas_that_name_each_other_are_explained():
    items = [
        {"key": key, "purpose": "ca", "issuer": {"authority": {"host": "ca1", "key": other}}}
        for key, other in [(ROOT["key"], "/srv/other.key"), ("/srv/other.key", ROOT["key"])]
    ]
    assert "the CAs name each other as their issuers. Remedy: Give the root's item issuer: self_signed" in explain(
        items
    )


@pytest.mark.parametrize("items", [[], [{**ROOT, "state": "absent"}], [{**ROOT, "purpose": "tls_server"}], "mistyped"])
def test_an_undeclared_ca_keeps_its_own_error(items):
    assert explain(items) is None
