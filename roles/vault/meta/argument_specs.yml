# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Prepare a vault server for the archive
    description:
      - Creates the secrets engine, and one policy and one AppRole for each duty and agent, and ensures that there is an audit
        device. No policy allows modifying or deleting an object.
      - It issues no credentials. Generate secret IDs with the server's own command-line tool.
    options:
      keyops_vault_admin:
        description:
          - The server and an administrator's credential, as in the option C(vault) of the modules with C(backend=openbao).
            C(mount) is the path of the secrets engine to create.
        type: dict
        required: true
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. If empty, nothing is archived.
        type: list
        elements: dict
        default: []
      keyops_vault_agents:
        description:
          - The recovery agents that get a policy and an AppRole of their own, each with C(name) and C(agent_id). The
            default is all agents of C(keyops_recovery_groups).
        type: list
        elements: dict
      keyops_vault_removed_agents:
        description: Agent IDs whose policy and AppRole are removed.
        type: list
        elements: str
      keyops_vault_duties:
        description:
          - The duties that get a policy and an AppRole, in addition to the agents. Those of unlisted duties are removed.
          - V(migrator) may create and read everything. List it only while it is needed, for example for the playbook migrate.
          - V(issuer) has only the permissions from C(keyops_vault_pki_roles).
        type: list
        elements: str
        choices: [archiver, restorer, auditor, destroyer, migrator, issuer]
        default: [archiver, restorer, auditor, destroyer]
      keyops_vault_prefix:
        description: Prefix of the names of policies and AppRoles. Each archive on a server needs its own.
        type: str
        default: keyops
      keyops_vault_auth_mount:
        description: Path of the AppRole auth method.
        type: str
        default: approle
      keyops_vault_token_ttl:
        description: Lifetime of a login token. A destroyer's token is valid for ten minutes.
        type: str
        default: 1h
      keyops_vault_token_max_ttl:
        description: Maximum lifetime of a login token, including renewals.
        type: str
        default: 4h
      keyops_vault_secret_id_ttl:
        description:
          - Lifetime of a secret ID; V(0) means that it never expires. A destroyer's secret ID is valid for one day and one login.
          - The maximum lease TTL of the AppRole auth method is raised to this value, because it caps the lifetime of secret IDs.
        type: str
        default: 90d
      keyops_vault_renewing:
        description:
          - Duties that may generate a new secret ID for their own AppRole, so that jobs of the role schedule can renew theirs
            before it expires.
        type: list
        elements: str
        choices: [archiver, restorer, auditor]
        default: [archiver, auditor]
      keyops_vault_bound_cidrs:
        description:
          - Maps a duty or an agent ID to the list of networks from which it may log in and use its tokens. Duties that are not
            listed are unrestricted.
        type: dict
        default: {}
      keyops_vault_pki_roles:
        description:
          - Maps a duty to the list of PKI engine roles from which it may obtain certificates, such as V(pki/mail) for the role
            C(mail) of the engine at C(pki). By default no duty may obtain certificates.
          - The duty V(issuer) may also revoke any certificate of those engines.
        type: dict
        default: {}
      keyops_vault_audit:
        description: Whether the server must have an audit device.
        type: bool
        default: true
      keyops_vault_audit_file:
        description: Log file on the servers for the audit device that the role enables, or proposes, if there is none.
        type: path
        default: /var/log/openbao/audit.log
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
