# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate does not move from a root that is listed by its host to a root that is not listed."""

from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import NewFleet, build_issuer, verifies
from simulation.player.runs import Run

REFUSAL = "(certificate-outside-trusted-roots)"


class Site(NewFleet):
    """web1 is below an intermediate on ca1, whose root on root1 is listed. ca2 has another root."""

    def __init__(self, directory, has_vault=True, is_offline=False, **options):
        super().__init__(directory, "root1", "ca1", "ca2", "web1")
        self.root = self.declare("root1", "root", "ca", "self_signed")
        root_issuer = build_issuer(self.root, "root1", days=730, offline=is_offline)
        self.issuing = self.declare("ca1", "issuing", "ca", root_issuer)
        self.other = self.declare("ca2", "other", "ca", "self_signed")
        self.www = self.declare("web1", "www", "tls_server", build_issuer(self.issuing, "ca1", days=90), **options)
        self.roots = [{"host": "root1", "certificate": self.root["certificate"]}]
        self.variables = {"keyops_trusted_roots": self.roots}
        if has_vault:
            self.variables["keyops_vault"] = {"path": f"{directory}/vault/vault.db", "create": True}
        self.succeed()

    def apply(self, limit=None, **variables):
        return self.play(Run("apply", variables, limit), **self.variables)

    def succeed(self, limit=None, **variables):
        outcome = self.apply(limit, **variables)
        assert outcome.succeeded, outcome.message

    def read_pair(self):
        return [Path(self.www[option]).read_bytes() for option in ("key", "certificate")]

    def assert_move_is_refused(self):
        pair = self.read_pair()
        self.www["issuer"] = build_issuer(self.other, "ca2", days=90)
        outcome = self.apply("web1")
        assert not outcome.succeeded and REFUSAL in outcome.message
        assert self.read_pair() == pair

    def assert_move_succeeds_once_listed(self):
        self.roots.append({"host": "ca2", "certificate": self.other["certificate"]})
        self.succeed("web1")
        assert verifies(self.www, self.other)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(("is_offline", "reuse_key"), [(True, False), (False, True)])
def test_the_vault_knows_a_root_whose_host_is_down(tmp_path, is_offline, reuse_key):
    site = Site(tmp_path, is_offline=is_offline, reuse_key=reuse_key)
    site.unreachable.add("root1")
    site.assert_move_is_refused()
    site.assert_move_succeeds_once_listed()


@pytest.mark.full
def test_a_member_knows_its_roots_without_a_vault(tmp_path):
    site = Site(tmp_path, has_vault=False, ca_file=f"{tmp_path}/web1/roots.pem")
    site.assert_move_is_refused()
    site.assert_move_succeeds_once_listed()


@pytest.mark.full
def test_both_keys_of_a_rotated_root_are_listed(tmp_path):
    site = Site(tmp_path)
    issuer = site.www["issuer"]
    site.succeed(keyops_rotate_key_ids=[key_id(Path(site.root["key"]))])
    assert not verifies(site.www, site.root)
    site.assert_move_is_refused()

    site.www["issuer"] = issuer
    for item in (site.issuing, site.www):
        site.succeed(keyops_rotate_key_ids=[key_id(Path(item["key"]))])
    assert verifies(site.www, site.root)
