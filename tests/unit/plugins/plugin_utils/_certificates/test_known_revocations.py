# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate counts as revoked if its CA's records say so. The simulation's regressions test the vault."""

import pytest
from issuers.authorities import authority, create_csr, signed_by_openssl
from plays.host_side import openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.serial_numbers import SerialNumber
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.ca_records import Records, Revocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import known_revocations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.certificate_standing import RevocationCause

#: DER needs a leading zero for it, which the records do not have.
RANDOM_SERIAL = "8f00112233445566778899"


def test_only_a_random_serial_number_identifies_a_revoked_certificate(tmp_path):
    ca = authority(tmp_path / "ca")
    csr = create_csr(tmp_path, "www")
    leaves = {}
    for name, serial in {"revoked": RANDOM_SERIAL, "valid": f"{RANDOM_SERIAL}00", "of another CA": "2"}.items():
        certificate = signed_by_openssl(ca, csr, "-set_serial", f"0x{serial}")
        der = openssl("x509", "-outform", "DER", stdin=certificate.encode())
        leaves[name] = known_revocations.read_leaf(der.hex(), [])
    records = Records(None, str(ca.certificate), "0" * 64)
    with records.locked():
        records.add_revocations(
            Revocation(SerialNumber.parse(serial), "", "superseded", "2030-01-01T00:00:00Z")
            for serial in (RANDOM_SERIAL, "2")
        )

    assert known_revocations.find(leaves, dict.fromkeys(leaves, records), None) == {"revoked": RevocationCause.OWN}
    assert known_revocations.find(leaves, {}, None) == {}


@pytest.mark.parametrize("leaf", ["not hex", "3000"])
def test_a_malformed_certificate_from_a_host_is_refused(tmp_path, leaf):
    records = Records(None, str(tmp_path / "ca.pem"), "0" * 64)

    with pytest.raises(FormatError, match="the host's reply is malformed"):
        known_revocations.find({"www": known_revocations.read_leaf(leaf, [])}, {"www": records}, None)
