# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""With rotation_dir, the directory of a combined file gets no CSR, because a service may load every file in it."""

from issuers.new_fleet import NewFleet
from simulation.player.runs import Run


def test_an_existing_csr_moves_and_nothing_is_ordered(tmp_path):
    fleet = NewFleet(tmp_path, "lb1")
    certs = tmp_path / "lb1/certs"
    certs.mkdir()
    item = fleet.declare("lb1", "certs/shop", "tls_server", "self_signed", names=["shop.example.com"])
    item["key"] = item["certificate"]
    assert fleet.play(Run("apply")).succeeded
    csr = (certs / "shop.csr").read_bytes()
    combined = (certs / "shop.pem").read_bytes()
    item["rotation_dir"] = str(tmp_path / "lb1/work")

    assert fleet.play(Run("apply", check_mode=True)).changed and (certs / "shop.csr").exists()
    assert fleet.play(Run("apply")).succeeded

    assert [path.name for path in certs.iterdir()] == ["shop.pem"] and (certs / "shop.pem").read_bytes() == combined
    assert (tmp_path / "lb1/work/certs_shop.csr").read_bytes() == csr
    assert not fleet.play(Run("apply")).changed

    (certs / "shop.csr").write_text("not a CSR")
    assert not fleet.play(Run("apply")).changed and (certs / "shop.csr").exists()
