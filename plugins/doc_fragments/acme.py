# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option acme."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
requirements:
  - acme >= 5.12 on the controller
options:
  acme:
    description: Server and account, as in C(keyops_issuer). All paths except O(acme.webroot) are on the controller.
    type: dict
    required: true
    suboptions:
      directory:
        description: HTTPS URL of the server's directory.
        type: str
        required: true
      ca_cert:
        description: CA certificates that verify the server's TLS certificate. The default is the public CAs.
        type: path
      account_key:
        description: >-
          Path of the account key, an RSA, P-256, P-384 or P-521 signing key. It may be a JSON Web Key, such as
          certbot's C(private_key.json).
        type: path
        required: true
      account_key_passphrase:
        description: Passphrase of the account key.
        type: str
      terms_agreed:
        description: Whether you agree to the CA's terms of service. Used when the account is created.
        type: bool
        default: false
      contact:
        description: Contact URLs, such as V(mailto:pki@example.com). They do not change an existing account.
        type: list
        elements: str
        default: []
      eab_key_id:
        description: Key identifier of the external account binding, for a CA that requires one.
        type: str
      eab_hmac_key:
        description: HMAC key of the external account binding, in base64url.
        type: str
      webroot:
        description:
          - Selects HTTP-01. The role C(certify) publishes the challenges below this directory of the host.
          - This or O(acme.dns_tasks) is required only if the CA has not authorized a name yet.
        type: str
      dns_tasks:
        description: Selects DNS-01. The role C(certify) includes this task file to publish the challenges.
        type: str
      profile:
        description: A certificate profile that the server's directory lists, such as V(shortlived).
        type: str
        version_added: 1.1.0
      preferred_chain:
        description:
          - Selects the chain whose last certificate has an issuer with this common name, such as V(ISRG Root X2).
          - If the server offers no such chain, its default chain is used, with a warning.
        type: str
        version_added: 1.1.0
      timeout:
        description: Seconds that a task waits for the server, for each certificate.
        type: int
        default: 120
"""
