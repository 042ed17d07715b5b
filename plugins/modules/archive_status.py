#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report whether archived keys can be recovered today."""

from __future__ import annotations

DOCUMENTATION = r"""
module: archive_status
short_description: Report whether archived keys can be recovered today
version_added: 1.0.0
description:
  - Compares every archived key with the current recovery agents, and lists pending recovery requests and decisions,
    holds, freezes, deposits, the last drill and the next steps.
  - Reports the certificates of the inventory's hosts, their services and their CAs, as runs have last recorded them.
  - Runs on the controller, contacts no host, and does not change the vault. A vault server requires the duty
    C(auditor).
  - The module does not fail when a key is not recoverable; check RV(not_recoverable), as the playbook C(status) does.
options:
  recovery_groups:
    description:
      - The current recovery groups of all hosts, in the same format as for M(keyops.lifecycle.key_archive). Required if
        the vault contains archived keys.
  find:
    description:
      - Show the keys with this owner, host, e-mail address, certificate serial number, SHA-1 or SHA-256 thumbprint, or
        key ID prefix of at least six digits, with their history. The module fails if there is none.
    type: str
  dest:
    description:
      - File on the controller to which RV(status) is written as JSON, with one item in C(keys) for each key, or for
        each key that matches O(find). Only an earlier status file is replaced.
    type: path
  accepted:
    description:
      - Findings that are temporarily accepted, as for M(keyops.lifecycle.fleet_audit). RV(findings) omits them.
    type: list
    elements: dict
    default: []
    version_added: 2.0.0
    suboptions:
      id:
        description: ID or slug of the finding type, such as V(KL031) or V(key-lost).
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
        description: Only this finding, from RV(findings).
        type: str
      reason:
        description: Why it is accepted.
        type: str
        required: true
      expires:
        description: Last day of the acceptance, C(YYYY-MM-DD), within a year. After that the finding counts again.
        type: str
        required: true
extends_documentation_fragment:
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.fleet_audit
  - module: keyops.lifecycle.key_archive_info
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Require that all keys of Alice are recoverable
  keyops.lifecycle.archive_status:
    vault:
      path: /srv/keyops/vault.db
    recovery_groups: "{{ keyops_recovery_groups }}"
    find: alice@example.com
  register: archive
  failed_when: archive is failed or archive.not_recoverable > 0
"""

RETURN = r"""
not_recoverable:
  description: Number of keys that are neither recoverable nor destroyed; with O(find), among those that match.
  returned: success
  type: int
unprotected_volumes:
  description:
    - Number of LUKS volumes whose disk key is stale or not recoverable; with O(find), among the keys that match.
  returned: success
  type: int
  version_added: 1.1.0
findings:
  description:
    - The findings of the audit that the vault alone shows, and that are not accepted, such as a lost key or an
      unfinished incident. Each has C(id), C(host), C(place), C(key_id), C(fingerprint) and C(text).
    - With O(find), it is empty.
  returned: success
  type: list
  elements: dict
  version_added: 2.0.0
status:
  description:
    - The summary of the whole vault, in the format C(keyops-status/1). Later releases may add fields.
      C(docs/reference/status-and-audit.md) explains the states of certificates and volumes.
    - The file O(dest) has four more lists. C(keys) has every archived key, like RV(results). C(installed) has every
      certificate of a host, like RV(status.certificates.next_to_expire), and C(delivered_certificates) every delivered
      one, like RV(status.delivered.to_replace); both are in the order of expiry. C(volumes) has every volume, like the
      examples in RV(status.disks).
  returned: success
  type: dict
  contains:
    format:
      description: The format's version, C(keyops-status/1).
      type: str
    time:
      description: The time of the run.
      type: str
    vault:
      description: The vault's address.
      type: str
    stale:
      description: The reason why the vault is out of date, or null.
      type: str
    counts:
      description:
        - The numbers of keys that are C(recoverable), C(at_risk), C(not_recoverable), C(written_off) and C(destroyed).
          A key that is at risk also counts as recoverable.
      type: dict
    certificates:
      description: A summary of the hosts' certificates.
      type: dict
      contains:
        counts:
          description:
            - The number of certificates in each state. It also has the numbers C(unverified), C(uncertified),
              C(recovered) and C(requested).
          type: dict
        next_to_expire:
          description: Up to three certificates that expire next.
          type: list
          elements: dict
          contains:
            host:
              description: The key's host.
              type: str
            key:
              description: The key's location.
              type: str
            key_id:
              description: The key's ID, or null.
              type: str
            issuer:
              description: The certificate's CA, or null.
              type: str
            expires:
              description: The time when the certificate or its chain expires, or null.
              type: str
            state:
              description: The certificate's state.
              type: str
            unverified:
              description: Whether the summary lists the key as "Not verified".
              type: bool
            uncertified:
              description: Whether the key is C(unknown) only because its certificate was missing.
              type: bool
            recovered:
              description: Whether the key is C(unknown) because no run has inspected it since its recovery.
              type: bool
            seen:
              description: The time when an C(uncertified) or C(recovered) key was present, or null.
              type: str
            requested:
              description: The time when the recovery of an C(unknown) key was requested, or null.
              type: str
        overdue:
          description: Up to three overdue certificates, with the fields of C(next_to_expire).
          type: list
          elements: dict
        unusable:
          description: Up to three unusable certificates, with the fields of C(next_to_expire).
          type: list
          elements: dict
        rolled_back:
          description: Up to three keys whose change was rolled back, with the fields of C(next_to_expire).
          type: list
          elements: dict
        unknown:
          description: Up to three keys whose state is unknown, with the fields of C(next_to_expire).
          type: list
          elements: dict
        uncertified:
          description: Up to three keys that lack only their certificate, with the fields of C(next_to_expire).
          type: list
          elements: dict
        recovered:
          description: Up to three recovered keys, with the fields of C(next_to_expire).
          type: list
          elements: dict
        requested:
          description: Up to three keys whose recovery is requested, with the fields of C(next_to_expire).
          type: list
          elements: dict
        unverified:
          description: Up to three keys that are not verified, with the fields of C(next_to_expire).
          type: list
          elements: dict
        unchecked:
          description: All keys for the summary's line "Without verify", with the fields of C(next_to_expire).
          type: list
          elements: dict
        former_ca:
          description: All keys for the summary's line "Former CA", with the fields of C(next_to_expire).
          type: list
          elements: dict
        outdated_crls:
          description: All keys for the summary's line "OLD CRL", with the fields of C(next_to_expire).
          type: list
          elements: dict
        held_requests:
          description:
            - The requests that a CA holds or has denied. Each has C(host), C(reference), C(since), and the key in
              C(subject). Its C(state) is C(pending), C(denied), or C(unwanted) if you should deny the request at the
              CA.
          type: list
          elements: dict
        cas:
          description: The CAs.
          type: list
          elements: dict
          contains:
            name:
              description: The CA's name.
              type: str
            certificate_count:
              description: The number of its certificates that are in use.
              type: int
            expires:
              description: The time when the CA expires.
              type: str
            state:
              description: One of C(valid), C(due), C(expired) and C(unknown).
              type: str
            crl_expires:
              description: The time when its CRL expires.
              type: str
            crl_state:
              description: One of C(valid), C(overdue), C(expired), C(none) and C(unknown).
              type: str
            needed_from:
              description:
                - For an offline CA, the time from which C(apply) needs the CA to sign something. Null for any other CA.
              type: str
            mount:
              description: The mount of a PKI engine, or null for any other CA.
              type: str
        unrecorded_hosts:
          description: The hosts for which no run has recorded certificates.
          type: list
          elements: str
    delivered:
      description: A summary of the delivered certificates.
      type: dict
      contains:
        counts:
          description: The number of delivered certificates in each state.
          type: dict
        people:
          description: The number of current people.
          type: int
        left:
          description: The number of people who have left.
          type: int
        to_replace_count:
          description: The number of certificates that need new keys.
          type: int
        to_replace:
          description:
            - The first few certificates that need new keys. Each has C(owner), C(host), C(key_id), C(signs), C(expires)
              and C(state). Its C(playbook) is C(people) or C(deliver).
          type: list
          elements: dict
        next_to_expire:
          description: The first few certificates that expire next, with the fields of C(to_replace).
          type: list
          elements: dict
        former_ca:
          description: The IDs of the people whose valid certificates are not from their current issuer.
          type: list
          elements: str
        held_requests:
          description: Like C(certificates.held_requests), but C(subject) is a person's ID.
          type: list
          elements: dict
    disks:
      description:
        - A summary of the LUKS volumes. C(counts) has the number of volumes in each state. C(examples) has up to three
          volumes for each state that needs attention, each with C(host), C(uuid), C(device), C(key_id), C(state) and
          C(detail).
      type: dict
    differences:
      description:
        - Every key that is missing from its host. Each has C(cause), C(host), C(key), C(key_id), C(former_host),
          C(text), C(remedy) and C(command).
        - As the cause, C(missing) means that the key is gone from its location. C(displaced) means that an old key,
          which a rotation had replaced, is back at the location. C(host_replaced) means that a host that has left the
          inventory had the key at this location, for the same owner. C(former_host) names that host.
      type: list
      elements: dict
    unfinished_departures:
      description: The owners who have left, and whose certificates are not all revoked.
      type: list
      elements: str
    not_recoverable:
      description:
        - The keys that are not recoverable, in groups. The keys of a group have the same cause, reason, host or former
          agents, which C(text) gives. A group also has C(key_count), and up to three of its keys in C(examples).
      type: list
      elements: dict
    written_off:
      description: The keys that are written off, in groups as in C(not_recoverable).
      type: list
      elements: dict
    alarms:
      description: The keys that have an alarm, in groups as in C(not_recoverable).
      type: list
      elements: dict
    at_risk:
      description: The keys that are at risk, in groups as in C(not_recoverable).
      type: list
      elements: dict
    without_host:
      description: The keys whose host has left the inventory, in groups as in C(not_recoverable).
      type: list
      elements: dict
    unlisted_hosts:
      description:
        - Every host that the inventory lacks. Each has C(host) and C(archived_key_count). C(uncertified_key_count)
          counts its signing keys that never had a certificate, and C(certificate_count) its unexpired certificates.
          C(expires) is the time when the last certificate expires, or null.
      type: list
      elements: dict
    former_agents:
      description: The keys for which former agents form a quorum, in groups as in C(not_recoverable).
      type: list
      elements: dict
    holds:
      description: The keys that are on hold, in groups as in C(not_recoverable).
      type: list
      elements: dict
    freezes:
      description: The keys that are frozen, in groups as in C(not_recoverable).
      type: list
      elements: dict
    agents:
      description:
        - Every agent, with C(name), C(agent_id), C(groups), C(last_proof), C(expires) and C(key_count). An agent's
          C(state) is C(proven), C(unproven), C(failed) or C(lost).
      type: list
      elements: dict
    requests:
      description:
        - The open recovery requests, with C(id), C(reason), C(expires), C(key_count), C(host), C(key_owner) and
          C(drill).
        - C(approved) has the agents who have approved, and C(awaited) those whose approval is awaited. C(needed) is the
          number of further approvals that are needed, and C(possible) is whether they can be obtained.
      type: list
      elements: dict
    decisions:
      description:
        - The open decisions, with C(id), C(reason), C(expires), C(key_count) and C(purpose), and the approvals as in
          C(requests). C(held) is the number of its keys that were put on hold after the decision was created.
      type: list
      elements: dict
    retirements:
      description:
        - The pending destructions of old revisions. Each has the C(id) of its decision, C(key_count), C(former_agents)
          and C(objection). C(not_before) is the end of the waiting period, or null.
      type: list
      elements: dict
    letters:
      description:
        - The letters that were still open after the last run of C(agents). Each has C(agent), C(step), C(sent) and
          C(reason). Its C(state) is C(awaited), C(declined) or C(failed). C(optional) is true if the letter needs no
          reply.
      type: list
      elements: dict
    deposits:
      description:
        - One item for each escrow C(group). C(received) and C(awaiting_receipt) are the times when the deposits in
          those two states were created. C(counts) has the number of keys in each state.
        - As a key's state, C(current) means that the deposit has the key's newest revision. C(outdated) means that the
          deposit has an older revision. C(unusable) means that the current escrow agents cannot decrypt the key.
          C(absent) means that the deposit does not have the key.
      type: list
      elements: dict
    drill:
      description: The last completed drill, with C(host), C(completed) and C(seconds). Null if there was none.
      type: dict
    problems:
      description: What the run had to skip, such as an invalid object in the vault.
      type: list
      elements: str
    next:
      description: The recommended next steps. Each has a C(text) and a C(command), which can be null.
      type: list
      elements: dict
results:
  description: The keys that match O(find).
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key's ID.
      type: str
    key_owner:
      description: The key's owner.
      type: str
    place:
      description: The key's path, its token URI, or C(luks:UUID) for a disk key.
      type: str
    usage:
      description: The key's usage.
      type: str
    algorithm:
      description: The key's algorithm.
      type: str
    host:
      description: The key's host.
      type: str
    recoverable:
      description: Whether the key is recoverable.
      type: bool
    obstacle:
      description:
        - Why the key is not recoverable. One of C(no_quorum), C(frozen), C(damaged), C(destroyed) and C(condemned). The
          last means that the key's destruction has begun, but is incomplete.
      type: str
    written_off:
      description: The reason for the write-off, or null.
      type: str
    alarm:
      description: The reason for the alarm, or null.
      type: str
    risks:
      description:
        - Why the key is at risk. C(no_margin) means that the loss of one more agent would lose the quorum. C(unproven)
          means that less than a quorum has a current proof.
      type: list
      elements: str
    causes:
      description: Texts that explain why the key is not recoverable, or why it is at risk.
      type: list
      elements: str
    group:
      description: The name of the key's best recovery group.
      type: str
    threshold:
      description: The threshold of that group.
      type: int
    margin:
      description:
        - The number of agents that this group can lose without losing its quorum. It is negative if the group has no
          quorum.
      type: int
    holders:
      description: The agents of that group who can approve.
      type: list
      elements: str
    proven:
      description: The agents of that group who can approve and have a current proof.
      type: list
      elements: str
    former_quorum:
      description: The names of former agents who still form a quorum.
      type: list
      elements: str
    without_host:
      description: Whether the key's host has left the inventory without being retired.
      type: bool
    holds:
      description: The key's legal holds.
      type: list
      elements: str
    freeze_id:
      description: The ID of the key's freeze, or null.
      type: str
    deposits:
      description: For each escrow group, the key's state in that group's deposit.
      type: dict
    certificates:
      description: The key's certificates. Only with O(find).
      type: list
      elements: dict
    history:
      description: The key's events. Only with O(find).
      type: list
      elements: dict
    keyslot:
      description: For a disk key, C(valid), C(not_checked), C(stale), C(former) or C(untested). Only with O(find).
      type: str
lines:
  description: The summary, or the keys that match O(find), as human-readable text. The wording may change.
  returned: success
  type: list
  elements: str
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
    **option_specs.ACCEPTED,
    "find": {"type": "str"},
    "dest": {"type": "path"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
