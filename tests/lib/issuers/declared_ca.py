# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A root CA whose key is an item of a simulated host."""

import os
from unittest import mock

from key_files.post_quantum_files import openssl
from simulation.player import playbooks
from simulation.player.runs import Run


def declare_root_ca(world, *openssl_options):
    """Provision a CA's key and CSR, sign its root certificate with OpenSSL, and make it the fleet's issuer."""
    host = world.add_host()
    key, csr, certificate = (f"{host.keys_dir}/ca.{suffix}" for suffix in ("key", "csr", "pem"))
    request = {"path": csr, "subject": "CN=CA", "certificate_authority": True}
    item = {"key": key, "usage": "certificate_signing", "algorithm": "ml-dsa-87", "request": request, "issuer": False}
    host.declare("ca", item)
    with mock.patch.dict(os.environ, world.build_environment()):
        outcome = playbooks.play(world.build_site(), Run("provision"))
    assert outcome.succeeded, outcome.message

    sign_root_certificate(item, certificate, *openssl_options)
    item["certificate"] = certificate
    world.variables["keyops_issuer"] = {"authority": {"host": host.name, "key": key, "certificate": certificate}}


def sign_root_certificate(item, certificate, *openssl_options):
    """Write the self-signed certificate for the CSR of an item."""
    command = ["x509", "-req", "-in", item["request"]["path"], "-key", item["key"], "-copy_extensions", "copy"]
    validity = ["-not_before", "20200101000000Z", "-not_after", "20990101000000Z"]
    openssl(*command, "-out", certificate, *validity, *openssl_options)
