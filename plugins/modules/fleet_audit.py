#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Audit the private keys of all hosts."""

from __future__ import annotations

DOCUMENTATION = r"""
module: fleet_audit
short_description: Audit the private keys of all hosts
version_added: 1.0.0
description:
  - Runs on the controller only. It evaluates the facts that M(keyops.lifecycle.private_key_info) gathered on every host
    against the vault and a policy. It returns findings, each with a stable ID, severity, location and remedy, and an
    inventory of all keys.
  - If there is evidence that an archived key signs, an alarm is written to the event log. The key is also frozen if
    that evidence can only have come from a trusted CA or from the key itself.
  - The role P(keyops.lifecycle.audit#role) gathers the facts, calls this module once and saves the result.
options:
  gathered:
    description:
      - Maps each inventory name to the result of M(keyops.lifecycle.private_key_info) with
        O(keyops.lifecycle.private_key_info#module:search). A host with a failed result, or without one, is a finding.
      - For a large fleet, set O(keyops.lifecycle.private_key_info#module:spool). A spooled result can be audited once.
      - Either this or O(gathered_as) is needed.
    type: dict
  gathered_as:
    description:
      - Name of the variable in which each host of the play has registered that result. It is read without templating,
        which halves the time for large fleets.
    type: str
  declared:
    description:
      - Maps each inventory name to the host's C(keyops_keys), which specifies each key's expected usage, owner and
        mode, and whether it should be archived and certified.
    type: dict
    default: {}
  tokens:
    description: Maps each inventory name to the result of M(keyops.lifecycle.hsm_info) with probing enabled.
    type: dict
    default: {}
  requesters:
    description: Maps each inventory name to the path of the certificate that signs the host's recovery requests.
    type: dict
    default: {}
  renewal:
    description:
      - Maps each inventory name to the settings with which its keys are rotated. They determine when the certificate
        of a key in O(declared) is overdue, and the remedy. Each member is optional.
      - C(ahead) is the host's C(keyops_rotate_ahead), by default V(30d). C(has_issuer) is whether it has a
        C(keyops_issuer). C(ca_certificate) is the path of that issuer's certificate, if it is a CA on the controller.
      - C(ca_key) is the path or URI of that issuer's key, and C(ca_host) its host unless that is the controller. This
        key is audited too, as are the keys of the issuers in O(declared).
    type: dict
    default: {}
    version_added: 1.1.0
  policy:
    description:
      - The policy, a dictionary or the name of a built-in profile. Findings cite the rule and its source.
      - The default is the variable C(keyops_policy). Without a policy, the audit finds only what is wrong under every
        policy.
    type: raw
  trust_anchors:
    description:
      - Trusted CA certificates, as PEM text. An archived key is frozen if a certificate that chains to one of them
        allows the key to sign.
      - Their intermediate CAs are equally trusted. Path lengths, name constraints, dates and revocation are not
        checked.
    type: list
    elements: str
    default: []
  vouched_certificates:
    description:
      - SHA-256 fingerprints of self-signed certificates without a key usage, whose keys you know never to sign. The
        entry V(encipherOnly) stands for all self-signed certificates of RSA keys with only that key usage.
      - These certificates are ignored as evidence of usage on every host, and are reported with the severity V(low).
    type: list
    elements: raw
    default: []
    version_added: 1.7.0
  expiring_within:
    description:
      - Report the certificates of agents and of O(requesters) that expire within this period. The maximum is 90 days.
      - For the certificates of declared keys, see O(renewal).
    type: str
    default: 30d
  weak_keys:
    description:
      - Whether to use the Python library C(badkeys) to detect keys from flawed generators and, with its blocklist,
        publicly known keys. V(auto) uses the library if it is installed, and otherwise reports that it is missing.
        V(required) fails without the library or its blocklist. V(off) disables the check.
      - Key sizes and types are always checked.
    type: str
    choices: [auto, required, 'off']
    default: auto
  accepted:
    description: Findings that are temporarily accepted. They are still returned, but are not counted.
    type: list
    elements: dict
    default: []
    suboptions:
      id:
        description: ID or slug of the finding type, such as V(KL003) or V(readable-by-others).
        type: str
        required: true
      host:
        description: Only on this host.
        type: str
      place:
        description:
          - Only at this location. C(*) matches any text.
          - A pattern that has a wildcard in its top-level directory, such as C(/*) or C(/s*), also requires a host, a
            key ID or a fingerprint.
        type: str
      key_id:
        description: Only for this key.
        type: str
      fingerprint:
        description: Only this finding, from RV(audit.findings[].fingerprint).
        type: str
      reason:
        description: Why it is accepted.
        type: str
        required: true
      expires:
        description: Last day of the acceptance, C(YYYY-MM-DD), within a year. After that the finding counts again.
        type: str
        required: true
  expected_heads:
    description:
      - Previously recorded heads of the event log, such as that of the last audit. The heads in the hosts' receipts are
        checked in addition.
  known_log_problems:
    description: >-
      Marks that identify log problems which have been explained, as returned by M(keyops.lifecycle.lifecycle_log_info).
    type: list
    elements: str
    default: []
  known_lost_heads:
    description:
      - Digests of heads whose loss is explained, from the finding KL021. The log is no longer required to contain them,
        even if a past audit, a receipt or O(expected_heads) lists them.
    type: list
    elements: str
    default: []
  log_signing_certificates:
    description: Certificates of the event signing keys, as PEM text. Every signed event must verify with one of them.
    type: list
    elements: str
    default: []
  respond:
    description: >-
      Whether to freeze archived keys that sign and to log an alarm. They are reported as findings in either case.
    type: bool
    default: true
  fail_at:
    description: RV(reached) is true if a finding of this severity or worse is not accepted.
    type: str
    choices: [info, low, medium, high, critical, never]
    default: never
  limit:
    description: >-
      The limit of the play (C(ansible_limit)). If set, the result states that it covers only part of the fleet.
    type: str
  outcome_dir:
    description:
      - Path of a directory on the controller in which the result (C(audit.json)), its statistics (C(history))
        and the head of the event log (C(head.json)) are saved, readable only by their owner. Heads saved by past audits
        are checked like O(expected_heads), unless they are listed in O(known_lost_heads).
      - If set, the returned result omits C(keys) and includes only the first 100 unaccepted C(findings), followed
        by the first of each other type, because Ansible handles large results slowly. Every run writes the files and
        reports a change. Nothing is written in check mode.
    type: path
extends_documentation_fragment:
  - keyops.lifecycle.options.expected_heads
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
attributes:
  diff_mode:
    description: Does not return a diff. Freezes and alarms are listed in RV(audit.responses).
    support: none
seealso:
  - module: keyops.lifecycle.private_key_info
  - module: keyops.lifecycle.lifecycle_log_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Search every host for private keys
  keyops.lifecycle.private_key_info:
    search:
      paths: [/etc, /srv]
    spool: true
  register: seen
  ignore_unreachable: true
  failed_when: false # a host that fails is a finding, KL026

- name: Audit the fleet
  keyops.lifecycle.fleet_audit:
    gathered_as: seen
    policy: nist-sp800-57
    vault:
      path: /srv/keyops/vault.db
    accepted:
      - id: KL003
        host: web1
        place: /etc/legacy/app.key
        reason: The old application reads it as another user, see ticket 4711.
        expires: '2027-03-31'
    fail_at: high
  run_once: true
  register: audited

- name: Show the critical findings
  ansible.builtin.debug:
    msg: "{{ audited.audit.findings | selectattr('severity', 'eq', 'critical') | map(attribute='detail') }}"
  run_once: true
"""

RETURN = r"""
reached:
  description: Whether a finding of the severity O(fail_at) or a worse one is not accepted.
  returned: success
  type: bool
audit:
  description: The audit result. With O(outcome_dir), it is abridged, and the full result is in C(audit.json).
  returned: success
  type: dict
  contains:
    format:
      description: Name and version of the format.
      type: str
      returned: success
      sample: keyops-audit/1
    time:
      description: Time of the audit (UTC).
      type: str
      returned: success
      sample: '2026-01-01T00:00:00Z'
    limit:
      description: The option O(limit).
      type: str
      returned: with O(limit)
    policy:
      description: Name of the policy. V(null) without one.
      type: str
      returned: success
    summary:
      description: >-
        Counts: C(hosts), C(hosts_audited), C(places) of keys, distinct C(keys), C(certificates), C(findings) by
        severity and C(by_id) without accepted ones, C(accepted), C(encryption_keys), and how many of them are
        C(archived), which is V(null) without a vault.
      type: dict
      returned: success
    findings:
      description: The findings, the most severe first.
      type: list
      elements: dict
      returned: success
      contains:
        id:
          description: Stable ID of the finding type. C(docs/reference/status-and-audit.md) lists them.
          type: str
          returned: success
          sample: KL003
        slug:
          description: Short name of the finding type.
          type: str
          returned: success
          sample: readable-by-others
        severity:
          description: V(info), V(low), V(medium), V(high) or V(critical).
          type: str
          returned: success
        title:
          description: Title of the finding type.
          type: str
          returned: success
        host:
          description: Inventory name. Empty for findings in the vault.
          type: str
          returned: success
        place:
          description: Path on the host, token URI, or name in the vault.
          type: str
          returned: success
        key_id:
          description: The key ID. Empty if the finding is not about a single key.
          type: str
          returned: success
        detail:
          description: Description of the problem.
          type: str
          returned: success
        remedy:
          description: How to fix the problem.
          type: str
          returned: success
        fingerprint:
          description: Identifier that stays the same across audits for as long as the finding persists.
          type: str
          returned: success
        accepted:
          description: C(reason) and C(expires) of the acceptance that applies, or V(null).
          type: dict
          returned: success
    keys:
      description: >-
        The inventory, one item per location of a private key, with C(host), C(place), C(key_id), C(algorithm),
        C(usage), C(protection), C(archived), C(since) and others.
      type: list
      elements: dict
      returned: success
    certificates:
      description: >-
        Each distinct certificate, with C(key_id), C(algorithm), C(usage), C(subject), C(issuer), C(serial),
        C(signature_algorithm), C(not_before), C(not_after) and C(locations).
      type: list
      elements: dict
      returned: success
      version_added: 1.1.0
    disk_keys:
      description: The current disk key of each volume, with C(host), C(device), C(key_id), C(state) and C(archived).
      type: list
      elements: dict
      returned: success
      version_added: 1.1.0
    people:
      description: >-
        Each person of the playbook C(people), with C(id), C(name), C(addresses), C(state), C(expires) and C(key_count),
        and the C(cause), C(stage) and C(updated) time of the last delivery.
      type: list
      elements: dict
      returned: with a vault
      version_added: 1.4.0
    delivered_certificates:
      description: The delivered certificates, as in the file that M(keyops.lifecycle.archive_status) writes.
      type: list
      elements: dict
      returned: with a vault
      version_added: 1.4.0
    recoveries:
      description: >-
        Each recovery, the latest first, with C(request_id), C(key_owner), C(key_ids), C(host), C(requested_by),
        C(reason), C(approved_by), and the times C(requested) and C(completed).
      type: list
      elements: dict
      returned: with a vault
      version_added: 1.4.0
    hosts:
      description: Each host's counts and C(fips_mode), or its C(problem).
      type: list
      elements: dict
      returned: success
    vault:
      description: Counts, and the C(head) of the event log to save for O(expected_heads). V(null) without a vault.
      type: dict
      returned: success
    status:
      description: As M(keyops.lifecycle.archive_status) returns it; null without archived keys or recovery groups.
      type: dict
      returned: success
    notes:
      description: Checks that could not be performed.
      type: list
      elements: str
      returned: success
    unused_acceptances:
      description: Items of O(accepted) that match no finding.
      type: list
      elements: str
      returned: success
    repairs:
      description: >-
        Maps each inventory name to the permissions that M(keyops.lifecycle.private_key_permissions) can safely repair,
        in the format of its option C(keys).
      type: dict
      returned: success
    responses:
      description: Archived keys that sign, with what was done (C(frozen), C(alarm)) and the C(evidence).
      type: list
      elements: dict
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.CURRENT_GROUPS,
    "gathered": {"type": "dict"},
    "gathered_as": {"type": "str"},
    "declared": {"type": "dict", "default": {}},
    "tokens": {"type": "dict", "default": {}, "no_log": False},
    "requesters": {"type": "dict", "default": {}},
    "renewal": {"type": "dict", "default": {}},
    "policy": {"type": "raw"},
    "trust_anchors": {"type": "list", "elements": "str", "default": []},
    "vouched_certificates": {"type": "list", "elements": "raw", "default": []},
    "expiring_within": {"type": "str", "default": "30d"},
    "weak_keys": {"type": "str", "choices": ["auto", "required", "off"], "default": "auto", "no_log": False},
    **option_specs.ACCEPTED,
    **option_specs.EXPECTED_HEADS,
    "known_log_problems": {"type": "list", "elements": "str", "default": []},
    "known_lost_heads": {"type": "list", "elements": "str", "default": []},
    "log_signing_certificates": {"type": "list", "elements": "str", "default": []},
    "respond": {"type": "bool", "default": True},
    "fail_at": {
        "type": "str",
        "choices": ["info", "low", "medium", "high", "critical", "never"],
        "default": "never",
    },
    "limit": {"type": "str"},
    "outcome_dir": {"type": "path"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
