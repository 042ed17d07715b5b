# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Prepare a vault server for the archive
    description:
      - Makes the secrets engine, one policy and one AppRole per duty and agent, and sees that there is an audit device.
        No policy lets anybody change or delete an object.
      - It issues no credentials. A secret ID is made by whoever hands it over, with the server's own command line.
    options:
      keyops_vault_admin:
        description:
          - The server and an administrator's credential, as the option C(vault) of the modules with
            C(backend=openbao). Its C(mount) is the path of the secrets engine that is made.
        type: dict
        required: true
      keyops_recovery_groups:
        description: The recovery groups, as in the module key_archive. Without any, nothing is archived.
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
          - The other duties that get a policy and an AppRole. Those of the duties that are not named are removed.
          - V(migrator) may create and read everything. Name it only while the playbook migrate is used.
          - V(issuer) may do nothing but what C(keyops_vault_pki_roles) grants it.
        type: list
        elements: str
        choices: [archiver, restorer, auditor, destroyer, migrator, issuer]
        default: [archiver, restorer, auditor, destroyer]
      keyops_vault_prefix:
        description: Names of policies and AppRoles begin with it. Two archives on one server need two.
        type: str
        default: keyops
      keyops_vault_auth_mount:
        description: Path of the AppRole auth method.
        type: str
        default: approle
      keyops_vault_token_ttl:
        description: How long a token of a login is good. That of a destroyer is good for ten minutes.
        type: str
        default: 1h
      keyops_vault_token_max_ttl:
        description: How long such a token can be renewed.
        type: str
        default: 4h
      keyops_vault_secret_id_ttl:
        description:
          - How long a secret ID is good; V(0) means for ever. That of a destroyer is good for a day and one login.
          - The longest lease of the AppRole auth method is raised to it, because the server cuts secret IDs to that.
        type: str
        default: 90d
      keyops_vault_renewing:
        description:
          - Duties whose credential may make a new secret ID of its own AppRole, so that the jobs of the role schedule
            renew theirs before it ends.
        type: list
        elements: str
        choices: [archiver, restorer, auditor]
        default: [archiver, auditor]
      keyops_vault_bound_cidrs:
        description:
          - Networks from which a duty logs in and uses its tokens, a list under the name of the duty or the agent ID.
            A duty that is not named may come from everywhere.
        type: dict
        default: {}
      keyops_vault_pki_roles:
        description:
          - Roles of PKI engines by which a duty may have certificates issued, such as V(pki/mail) for the role C(mail) of
            the engine at C(pki), a list under the name of the duty. No duty may without it.
          - The duty V(issuer) may also revoke any certificate of those engines.
        type: dict
        default: {}
      keyops_vault_audit:
        description: Whether the server must have an audit device.
        type: bool
        default: true
      keyops_vault_audit_file:
        description: File on the servers for the audit device that is made, or proposed, when there is none.
        type: path
        default: /var/log/openbao/audit.log
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
