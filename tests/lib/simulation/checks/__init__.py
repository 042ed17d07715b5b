# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises that are checked after each run of a playbook.

A check takes a ``Transition``. It yields the name of each case that it has really examined, for the statistics, and
raises ``Broken`` through ``require``. The product answers only for what it was told or could see.
"""

from __future__ import annotations

from simulation.checks import (
    agents,
    certificate_status,
    departures,
    deposits,
    disks,
    identities,
    incidents,
    messages,
    policy,
    post_quantum,
    remedies,
    secrets,
    serving,
    shared_hsm,
    sharing,
    tokens,
)

ALL = (
    messages.check_nothing_is_lost,
    messages.check_archived_before_certified,
    messages.check_success_means_recoverable,
    messages.check_mistyped_vault,
    identities.check_recipients_are_archived,
    identities.check_every_identity_is_archived,
    secrets.check_no_signing_key_is_archived,
    secrets.check_later_evidence_raises_the_alarm,
    secrets.check_converted_keys,
    secrets.check_nothing_leaks,
    secrets.check_passphrases_are_used,
    post_quantum.check_no_quorum_without_the_layer,
    serving.check_services_after_rotation,
    certificate_status.check_status_of_certificates,
    certificate_status.check_status_shows_what_is_unresolved,
    certificate_status.check_audit_shows_what_is_unresolved,
    incidents.check_compromise,
    incidents.check_stolen_keys_stay_unused,
    incidents.check_revocations_last,
    incidents.check_retirement,
    departures.check_departure,
    departures.check_former_employees_get_nothing,
    departures.check_keys_keep_their_owner,
    disks.check_volumes_stay_openable,
    disks.check_success_means_protected,
    disks.check_stolen_disk_keys,
    disks.check_audit_finds_banned_disk_keys,
    agents.check_former_agents,
    agents.check_holds,
    sharing.check_same_certificate,
    sharing.check_split_addresses,
    sharing.check_audited_copies,
    tokens.check_attributes,
    tokens.check_attributes_are_preserved,
    tokens.check_one_key_per_label,
    tokens.check_label_stays_in_use,
    tokens.check_success_means_in_order,
    tokens.check_lost_key_is_not_replaced,
    tokens.check_lost_signing_keys,
    tokens.check_certificates_on_tokens,
    tokens.check_request_warns_of_unextractable_keys,
    tokens.check_rejected_pins,
    tokens.check_keys_stay_on_tokens,
    tokens.check_unusable_token,
    tokens.check_key_with_id_is_not_skipped,
    shared_hsm.check_no_sharer_loses_its_key,
    shared_hsm.check_switch_waits_for_all,
    shared_hsm.check_last_user_destroys,
    policy.check_new_keys,
    policy.check_new_certificates,
    policy.check_new_archives,
    policy.check_exports,
    policy.check_refusals,
    deposits.check_deposit_is_complete,
    deposits.check_deposits_are_kept,
    remedies.check_each_failure_has_a_remedy,
)
