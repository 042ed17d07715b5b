# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The option keys of key_services."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  keys:
    description: The keys.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: Key reference. A key on a token is identified only by its certificate.
        type: str
        required: true
      passphrase:
        description: Passphrase of the key file, or password of the keystore.
        type: str
      certificate:
        description: Absolute path of the certificate, followed by its chain. It may be the key's own file.
        type: path
      leaf:
        description: Absolute path for a copy of the certificate without its chain.
        type: path
      chain:
        description:
          - Absolute path for a copy of the chain without the leaf certificate.
          - If O(keys[].certificate) contains no chain, the chain in this file is kept as long as it matches the
            certificate's issuer.
        type: path
      fullchain:
        description: Absolute path for a copy of the certificate followed by its chain.
        type: path
      ca_file:
        description: Absolute path for the trusted roots. Only the roles provision and rotate write it.
        type: path
        version_added: 1.3.0
      crl_file:
        description: Absolute path for the CRLs of the CAs under those roots, maintained like O(keys[].ca_file).
        type: path
        version_added: 1.3.0
      crl_ca:
        description: Limits O(keys[].crl_file) to the CRL of this CA, for a program that reads only the first of a file.
        type: dict
        version_added: 1.4.0
        suboptions:
          host:
            description: The host of a CA that the inventory declares. The default is the controller.
            type: str
          certificate:
            description: The path of the CA's certificate there.
            type: str
            required: true
      reload:
        description: Names of the services to reload. They are only returned in the results.
        type: list
        elements: str
        default: []
      restart:
        description: Names of the services to restart. They are only returned in the results.
        type: list
        elements: str
        default: []
      verify:
        description: >-
          How the host checks that the services use the key after they were notified. Set O(keys[].verify.port) or
          O(keys[].verify.command).
        type: dict
        version_added: 1.1.0
        suboptions:
          port:
            description: The TCP port on which the service must present the key's certificate in a TLS handshake.
            type: int
          address:
            description: The address to connect to. The default is the loopback address.
            type: str
          server_name:
            description: The name to ask for (SNI). By default, the DNS names of the certificate are tried in turn.
            type: str
          starttls:
            description: The protocol in which to ask the service to switch to TLS. By default, TLS starts at once.
            type: str
            choices: [smtp, imap, postgres]
            version_added: 1.2.0
          command:
            description: >-
              A program and its arguments, which must exit with status 0. It gets the paths of the key and the
              certificate in the environment variables C(KEYOPS_KEY) and C(KEYOPS_CERTIFICATE).
            type: list
            elements: str
          timeout:
            description: For how many seconds the check is repeated until it succeeds.
            type: int
            default: 30
      search:
        description: >-
          Without O(keys[].verify), whether the host searches the TCP sockets of the notified services for the old
          certificate. The roles set it for the key of a TLS server, unless its item has C(verify=false).
        type: bool
        default: false
        version_added: 2.0.0
      format:
        description: >-
          V(age) for an age identity file. Services are notified when its first identity changes.
        type: str
        choices: [age]
        version_added: 1.1.0
      usage:
        description: The key's usage, if none is stored in the key. Only a signing key is restored.
        type: str
        choices: [signature, certificate_signing, authentication, key_transport, key_agreement]
        version_added: 1.1.0
      request:
        description: Absolute path of the CSR, which is restored together with the key.
        type: path
        version_added: 1.1.0
      rotation_dir:
        description: The directory that has the key's predecessor, as in M(keyops.lifecycle.key_rotation).
        type: path
        version_added: 1.1.0
"""
