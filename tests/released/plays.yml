# SPDX-License-Identifier: GPL-3.0-or-later
# The settings of `make released-plays` (README.md).
---
last_release: "11b9bc5"

# The tests and scenarios that must fail after plays.patch, each with a part of its failure.
differences:
  - reads: A fact as a top-level variable, which Ansible has deprecated. The release gets the same warning.
    tests:
      luks_and_age: INJECT_FACTS_AS_VARS

# The files in tests/integration and tests/unit/roles that test through ansible-playbook.
tests:
  - test_acme_fleet
  - test_adcs_plays
  - test_application_keys
  - test_apply_calls
  - test_apply_kinds
  - test_apply_recovery
  - test_apply_short
  - test_audit
  - test_audit_disks
  - test_audit_folder
  - test_audit_pattern
  - test_audit_spool
  - test_bad_input
  - test_bad_nights
  - test_certificates
  - test_closing_summary
  - test_company_role
  - test_compromise
  - test_compromise_fleet
  - test_concurrent_jobs
  - test_data_recovery_example
  - test_delivered
  - test_delivery
  - test_drill
  - test_ended_plays
  - test_escrow
  - test_fact_cache
  - test_handover
  - test_idle_hosts
  - test_import_keys
  - test_inventory_check
  - test_inventory_dir
  - test_letters_in_two_runs
  - test_limit
  - test_lost_quorum
  - test_memory_leaks
  - test_missing_task_files
  - test_module_example
  - test_names_from_facts
  - test_new_ca_fleet
  - test_offline_root
  - test_openbao_acme
  - test_openbao_duties
  - test_openssl_ca
  - test_outcomes
  - test_output_length
  - test_own_plays
  - test_own_role
  - test_people_guide
  - test_pkcs12_folder
  - test_policy
  - test_program_keys
  - test_recover_data
  - test_recover_places
  - test_recovery_exemptions
  - test_removal_plays
  - test_resharing
  - test_retention
  - test_reused_process
  - test_revocation
  - test_role_key_events
  - test_role_keys
  - test_runner_jobs
  - test_schedule
  - test_schedule_duty
  - test_schedule_inputs
  - test_schedule_timers
  - test_serial
  - test_services_fleet
  - test_status
  - test_stock_hosts
  - test_team_role_fleet
  - test_tls_guide
  - test_token_life
  - test_token_modules
  - test_typed_keys
  - test_unreadable_lists
  - test_validate
  - test_vault_secret_id
  - test_withheld_secrets
  - test_wrapped_compromise
