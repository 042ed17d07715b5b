# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Audit the private keys of all hosts
    description:
      - Asks every host of the play for its private keys, certificates and receipts, judges them once on the controller
        against the vault and a policy, keeps the outcome there, and fails where a finding is severe enough.
      - What holds for the whole fleet (policy, vault, limits) is taken from the first host, so define it for all.
    options:
      keyops_keys:
        description:
          - The host's keys. Each item has the members of C(keys[]) of the modules private_key, key_archive and csr,
            all beside each other.
          - C(archive) (default true) says whether a nonsigning key is archived.
          - C(request) makes a certificate request, with the members of C(keys[]) of the module csr but C(key),
            C(usage) and C(passphrase).
          - C(certificate) is the path of its certificate. Without it, that of a request C(mail.csr) is C(mail.pem).
            C(issuer) says who issues it, like C(keyops_issuer) of the role certify.
        type: list
        elements: dict
        default: []
      keyops_vault:
        description: The vault, as in the modules. Needed when anything is archived or a signing key is made.
        type: dict
      keyops_policy:
        description:
          - A policy, as in the option C(policy) of the modules, a dictionary or the name of a built-in profile. What
            breaks one of its rules is refused.
          - Without it, nothing is compared with a policy.
        type: raw
      keyops_state_dir:
        description: Folder on the host for receipts. The default is that of the modules.
        type: path
      keyops_audit_paths:
        description: >-
          Folders on the hosts that are searched. One that is missing on a host is a finding (KL027), but for those of the
          default.
        type: list
        elements: path
        default: [/etc, /home, /opt, /root, /srv, /var/lib]
      keyops_audit_exclude:
        description: What is not searched, as in C(search.exclude) of the module private_key_info.
        type: list
        elements: str
        default: []
      keyops_audit_search:
        description: Further members of the option C(search) of the module private_key_info, such as C(max_seconds).
        type: dict
        default: {}
      keyops_audit_tokens:
        description: >-
          The host's tokens, as in C(tokens) of the module hsm_info. The keys on them are audited; with C(probe) the
          tokens are tested, too.
        type: list
        elements: dict
        default: []
      keyops_audit_dir:
        description:
          - Folder on the controller for C(audit.json), the summaries in C(history), and the head of the event log, an
            absolute path. The default is C(keyops-audit) beside the inventory, also where that is a folder.
          - It must be given where the inventory is no file, and must not lie in a folder that is the inventory, since Ansible
            reads all files there.
        type: path
      keyops_adopt_dir:
        description: >-
          Directory on the controller where the playbook adopt writes C(HOST.yml), an absolute path. The default is
          C(keyops-adopt) next to the inventory. The restrictions of O(keyops_audit_dir) apply.
        type: path
      keyops_audit_trust_anchors:
        description: Certificates of authorities (PEM). What they let sign freezes an archived key.
        type: list
        elements: str
        default: []
      keyops_audit_expiring_within:
        description: Agents' certificates that end within this time are findings.
        type: str
        default: 30d
      keyops_audit_weak_keys:
        description: Whether the library badkeys is used, as in C(weak_keys) of the module fleet_audit.
        type: str
        choices: [auto, required, "off"]
        default: auto
      keyops_audit_accepted:
        description: Findings that are accepted, as in C(accepted) of the module fleet_audit.
        type: list
        elements: dict
        default: []
      keyops_audit_respond:
        description: Whether archived keys that sign are frozen and an alarm is written.
        type: bool
        default: true
      keyops_audit_fix:
        description: Whether modes and owners of key files are mended where that cannot harm.
        type: bool
        default: false
      keyops_audit_fail_at:
        description: The play fails with a finding of this severity or a worse one that is not accepted.
        type: str
        choices: [info, low, medium, high, critical, never]
        default: high
      keyops_audit_verdict:
        description: >-
          Whether the role itself fails. A play that does something with the outcome first sets it to false and takes
          the tasks V(verdict.yml) later.
        type: bool
        default: true
      keyops_expected_heads:
        description: Heads of the event log that were seen before, each with C(number) and C(digest).
        type: list
        elements: dict
        default: []
      keyops_known_log_problems:
        description: Marks of problems with the event log that were looked into (module lifecycle_log_info).
        type: list
        elements: str
        default: []
      keyops_known_lost_heads:
        description: >-
          Digests of heads of the event log whose loss was looked into, as the finding KL021 tells them. Until it is
          named here, each audit asks for a head that a past one has seen.
        type: list
        elements: str
        default: []
      keyops_log_signing_certificates:
        description: Certificates of those who sign events (PEM).
        type: list
        elements: str
        default: []
      keyops_strict:
        description:
          - Whether mistakes in the inventory are errors before anything changes, instead of warnings at the end. They are
            variables with the prefix C(keyops_) that the collection does not know, and encryption keys that nobody archives
            although C(archive) is not false.
        type: bool
        default: false
