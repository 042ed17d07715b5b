# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault option."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
attributes:
  action_group:
    description: >-
      Use C(group/keyops.lifecycle.all) in C(module_defaults) to set defaults for all modules of this collection. Every
      such module in the play must accept the options that you set. Use C(group/keyops.lifecycle.vault) to set O(vault)
      for all modules that accept it.
    support: full
    membership:
      - keyops.lifecycle.all
      - keyops.lifecycle.vault
options:
  vault:
    description:
      - Connection settings of the central vault. They are used only on the controller and are never sent to a host.
      - If omitted, the host's variable C(keyops_vault) is used, with only the login of the module's duty. V(null) means
        no vault. A deposit, and the login of an agent or an administrator, must always be given.
    type: dict
    suboptions:
      backend:
        description:
          - The storage backend. V(sqlite) is a file on the controller. V(openbao) is an OpenBao or HashiCorp Vault
            cluster, and requires the Python libraries C(urllib3) and C(certifi) on the controller.
        type: str
        choices: [sqlite, openbao]
        default: sqlite
      path:
        description:
          - For O(vault.backend=sqlite), path of the vault's file on the controller.
          - The playbook C(vault) creates it, with mode V(0600). A file that other users can read is rejected.
        type: path
      create:
        description:
          - Whether a task that generates or archives keys may create a missing SQLite vault. This is for tests with a
            temporary vault, because a wrong O(vault.path) then starts a second vault.
          - It has no effect on a vault server, or on the destination of a migration.
        type: bool
        default: false
        version_added: 1.1.0
      url:
        description:
          - For O(vault.backend=openbao), address of the server or of the load balancer in front of the cluster, such as
            V(https://vault.example.com:8200). Plain HTTP is rejected, except on loopback.
          - Without it, the environment variable E(BAO_ADDR) or E(VAULT_ADDR) on the controller is used.
        type: str
      mount:
        description: For O(vault.backend=openbao), path of the key-value secrets engine (version 2).
        type: str
        default: keyops
      namespace:
        description:
          - For O(vault.backend=openbao), the namespace that the secrets engine and the login are in.
          - Without it, E(BAO_NAMESPACE) or E(VAULT_NAMESPACE) is used.
        type: str
      ca_cert:
        description:
          - For O(vault.backend=openbao), path on the controller of the CA certificates that verify the server's
            certificate.
          - If omitted, E(BAO_CACERT) or E(VAULT_CACERT) is used. If neither is set, E(REQUESTS_CA_BUNDLE) or the CA
            bundle of the Python library C(certifi) is used, not the system trust store.
        type: path
      validate_certs:
        description: >-
          For O(vault.backend=openbao), whether the server's certificate is verified. Disabling this is not recommended.
        type: bool
        default: true
      auth_method:
        description:
          - For O(vault.backend=openbao), the authentication method. One login is shared by all hosts of a play.
          - V(jwt) also serves for Kubernetes, with O(vault.auth_mount=kubernetes).
          - With V(none), no token is sent, and an Agent or Proxy of OpenBao or Vault at O(vault.url) adds its own. This
            choice was added in version 1.1.0.
        type: str
        choices: [token, approle, cert, jwt, none]
        default: token
      auth_mount:
        description: For O(vault.backend=openbao), path of the auth method. The default is the method's name.
        type: str
      token:
        description:
          - For O(vault.auth_method=token), the token.
          - Without it, E(BAO_TOKEN), E(VAULT_TOKEN), or the file C(~/.vault-token) that C(bao login) writes is used.
        type: str
      role:
        description: For O(vault.auth_method=jwt) and O(vault.auth_method=cert), name of the role.
        type: str
      role_id:
        description:
          - For O(vault.auth_method=approle), the role ID.
          - Without it, E(BAO_ROLE_ID) or E(VAULT_ROLE_ID) is used.
        type: str
      secret_id:
        description:
          - For O(vault.auth_method=approle), the secret ID. An AppRole with C(bind_secret_id=false) needs none.
          - Without it, E(BAO_SECRET_ID) or E(VAULT_SECRET_ID) is used.
        type: str
      jwt:
        description: For O(vault.auth_method=jwt), the JSON Web Token.
        type: str
      client_cert:
        description:
          - For O(vault.backend=openbao), path on the controller of a client certificate (PEM), needed for
            O(vault.auth_method=cert). Without it, E(BAO_CLIENT_CERT) or E(VAULT_CLIENT_CERT) is used.
        type: path
      client_key:
        description:
          - Path on the controller of the private key of O(vault.client_cert), without a passphrase. Without it,
            E(BAO_CLIENT_KEY) or E(VAULT_CLIENT_KEY) is used, or else the certificate's file.
        type: path
      connections:
        description: For O(vault.backend=openbao), how many connections one task of one host may use at once.
        type: int
        default: 16
      timeout:
        description:
          - For O(vault.backend=openbao), seconds that one operation may take, including retries while the cluster is
            sealed, restarts, or elects a leader.
          - A run waits only once for a server that is down. Later operations try once, until one succeeds.
        type: int
        default: 60
      log_signing_key:
        description:
          - Path on the controller of a private key that signs the events of this task.
          - M(keyops.lifecycle.lifecycle_log_info) verifies them with its certificate.
        type: path
      log_signing_key_passphrase:
        description: Passphrase of O(vault.log_signing_key).
        type: str
"""


def _describe(name: str, text: str, required: bool) -> str:
    """Return the YAML documentation of an option with the suboptions of ``vault``; ``text`` is its description."""
    suboptions = ModuleDocFragment.DOCUMENTATION.partition("    suboptions:\n")[2].replace("O(vault.", f"O({name}.")
    return (
        f"  {name}:\n    description: {text}\n    type: dict\n    required: {required}\n    suboptions:\n{suboptions}"
    )


ModuleDocFragment.MIGRATION = (  # type: ignore[attr-defined]
    "options:\n"
    + _describe("source", "The vault that everything is copied from.", True)
    + _describe("destination", "The vault that everything is copied to. A missing SQLite vault is created.", True)
)
ModuleDocFragment.DESTROYER = "options:\n" + _describe(  # type: ignore[attr-defined]
    "destroyer_vault", "The same vault server with the duty C(destroyer), for the run that destroys old shares.", False
)
