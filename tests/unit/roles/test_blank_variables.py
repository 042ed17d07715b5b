# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a blank survey answer means, for every variable of the playbooks and roles."""

from __future__ import annotations

import re
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import blank_variables, variable_names

CHECKOUT = Path(__file__).resolve().parents[3]
#: The templates treat a blank like an undefined variable.
NOT_SET = """
    accept_new_vault accept_rollback audit_expiring_within compromised_certificate compromised_host compromised_keys
    decision_passphrase departed_owner deposit_file deposit_passphrase deposit_receipt deposits
    destruction_certificate dismiss_bans duty expires_in former_host import_report known_log_problems
    known_lost_heads people_add_device people_confirm people_page_text people_profile people_departures people_dir
    people_domains people_lost_device people_new_device people_passwords_to people_resend proof_sample rebuilt
    recover_into recover_keys request_destination renew_before returned revoke_first revoke_removed revoked_by_hand
    rotate_before unused_certificates vault_copy wheels write_off
"""
#: A blank is a valid value.
ACCEPTED = """
    agent_files audit_crypttab compromise_report drill_folder find host_is_gone import_encoding issuer letters_dir
    policy receipts report_metrics_file report_title request_all request_email state_dir status_file unfreeze
"""
#: A blank is passed on, and a failure names the variable.
NAMED = """
    adopt_dir apply_recover audit audit_accepted audit_dir audit_exclude audit_fail_at audit_fix audit_paths
    audit_respond audit_search audit_tokens audit_trust_anchors audit_verdict audit_weak_keys certify_keys crls
    data_folder data_on_missing_key data_owner data_sources data_wait decision_certificate decision_id decision_key
    decision_keys deposit_group deposit_key deposit_receipt_certificate depositor_certificate destroyer_vault disks
    expected_heads exports has_tokens host hosts import_dir import_list key_owner keys
    log_signing_certificates migrate_destination migrate_source minimum_threshold officer_vault on_refusal
    package_index packages people people_columns people_keep_valid people_keys people_plaintext_pages post_quantum
    purpose reason recovery_groups remove_delivered report_dir request_disk request_id request_key_ids request_keys
    request_places requester_certificate requester_key requester_passphrase requester_pin reuse_process rotate_ahead
    rotate_keep step_timeout rotate_key_ids rotate_only rotation_notify schedule_ansible_playbook
    schedule_config_dir schedule_cron_dir schedule_jobs schedule_library_dir schedule_log_dir schedule_metrics_dir
    schedule_packages schedule_python schedule_start schedule_state_dir schedule_units_dir schedule_user
    schedule_with serial settling_time spared_keys strict system_python testing_ca testing_dir token_libraries
    token_packages token_python tokens trusted_roots vault vault_admin vault_agents vault_audit vault_audit_file
    vault_auth_mount vault_bound_cidrs vault_duties vault_of vault_pki_roles vault_prefix vault_removed_agents
    vault_renewing vault_secret_id_ttl vault_token_max_ttl vault_token_ttl vouched_certificates
"""


def list_names(table):
    return [f"keyops_{name}" for name in table.split()]


def test_every_variable_has_one_meaning():
    assert sorted(list_names(NOT_SET + ACCEPTED + NAMED)) == sorted(variable_names.list_settable())


def test_a_failure_names_only_the_blanks_that_need_a_value():
    message = blank_variables.explain("failed", dict.fromkeys(variable_names.list_settable(), ""))
    assert set(re.findall(r"keyops_\w+", message)) == set(list_names(NAMED))
    assert blank_variables.explain("failed", {"keyops_reason": "lost", "keyops_keys": [], "other": ""}) == "failed"


def test_no_condition_takes_a_blank_for_a_value():
    condition = re.compile(rf"\b(?:{'|'.join(list_names(NOT_SET))}) is (?:not |un)?defined")
    paths = [*CHECKOUT.glob("playbooks/**/*.yml"), *CHECKOUT.glob("roles/*/*/*.yml")]
    assert [(path.name, found) for path in paths for found in condition.findall(path.read_text())] == []
