# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Audit the private keys of all hosts
    description:
      - Scans every host of the play for private keys, certificates and receipts, and evaluates them on the controller against the
        vault and a policy. Stores the result there, and fails if a finding reaches O(keyops_audit_fail_at).
      - Fleet-wide settings (policy, vault, limits) are taken from the first host, so define them for all hosts.
      - Each host's C(keyops_rotate_ahead) and C(keyops_issuer) determine when its certificates are overdue, and the remedy.
    options:
      __keyops_keys:  # under its own name, Ansible would fail for names that use facts
        aliases: [keyops_keys]
        description: The host's keys. C(docs/reference/keys.md) lists the options of an item.
        type: list
        elements: dict
        default: []
      __keyops_vault:  # Ansible would evaluate every login of a variable that is listed under its own name
        aliases: [keyops_vault]
        description: >-
          The vault, as in the option C(vault) of the modules.
          Required to archive or recover keys. Without it, signing keys are not entered in the signing register.
        type: dict
      keyops_policy:
        description:
          - The policy to enforce, as in the option C(policy) of the modules. It is a dictionary or the name of a built-in
            profile.
          - If unset, no policy is checked.
        type: raw
      keyops_state_dir:
        description: Directory on the host for receipts. The default is the same as in the modules.
        type: path
      keyops_audit_paths:
        description: Directories to search on the hosts. A missing directory is a finding (KL027), unless the default list is used.
        type: list
        elements: path
        default: [/etc, /home, /opt, /root, /srv, /var/lib]
      keyops_audit_exclude:
        description: Paths to exclude from the search, as in C(search.exclude) of the module private_key_info.
        type: list
        elements: str
        default: []
      keyops_audit_crypttab:
        description: The file whose LUKS volumes need a disk key (KL046), in addition to those of C(keyops_disks). If empty, none is read.
        type: str
        default: /etc/crypttab
        version_added: 1.1.0
      keyops_audit_search:
        description: Further suboptions of C(search) of the module private_key_info, such as C(max_seconds).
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
          - Directory on the controller for C(audit.json), the summaries in C(history), and the head of the
            event log. The default is C(keyops-audit) next to the inventory file or directory.
          - Required if the inventory is not a file or directory. It must be outside an inventory directory, because Ansible reads
            all files there.
        type: path
      keyops_adopt_dir:
        description: >-
          Directory on the controller where the playbook adopt writes C(HOST.yml). The default is
          C(keyops-adopt) next to the inventory. The restrictions of O(keyops_audit_dir) apply.
        type: path
      keyops_audit_trust_anchors:
        description: Trusted CA certificates (PEM). An archived key is frozen if one of these CAs has certified it for signing.
        type: list
        elements: str
        default: []
      keyops_vouched_certificates:
        description:
          - SHA-256 fingerprints of self-signed certificates without a key usage, whose keys you know never to sign. The
            entry V(encipherOnly) stands for all self-signed certificates of RSA keys with only that key usage.
          - These certificates are ignored as evidence of usage. Use the same list for all hosts, and for the audit.
        type: list
        elements: raw
        default: []
        version_added: 1.7.0
      keyops_audit_expiring_within:
        description: The certificates of agents and requesters that expire within this period are reported.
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
        description: Whether to freeze archived keys that sign, and log an alarm.
        type: bool
        default: true
      keyops_audit_fix:
        description: Whether to fix the modes and owners of key files where that is safe.
        type: bool
        default: false
      keyops_audit_fail_at:
        description: The play fails if a finding that is not accepted has this severity or a higher one.
        type: str
        choices: [info, low, medium, high, critical, never]
        default: high
      keyops_audit_verdict:
        description:
          - Whether the role itself fails on findings. To process the result first, set it to false and include the role's
            V(verdict.yml) later.
        type: bool
        default: true
      keyops_expected_heads:
        description: Heads of the event log that were seen before, each with C(number) and C(digest).
        type: list
        elements: dict
        default: []
      keyops_known_log_problems:
        description: Marks of event log problems that have been investigated (module lifecycle_log_info).
        type: list
        elements: str
        default: []
      keyops_known_lost_heads:
        description:
          - Digests of lost heads of the event log that have been investigated, as reported by the finding KL021. Every audit
            expects the heads that earlier audits saw, unless they are listed here.
        type: list
        elements: str
        default: []
      keyops_log_signing_certificates:
        description: Certificates (PEM) of the keys that sign events.
        type: list
        elements: str
        default: []
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
