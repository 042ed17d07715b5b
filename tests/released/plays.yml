# SPDX-License-Identifier: GPL-3.0-or-later
# The settings of `make released-plays` (README.md).
---
last_release: "11b9bc5"

# The private variables and the tasks that a test names, and what takes their place today.
private_names: {}

# The tests and scenarios that must fail (README.md).
differences:
  - test: tests/integration/plays/test_apply_short.py::test_two_calls_replace_the_due_key_and_warn_last_of_a_key_without_an_item
    fails_with: undeclared-key-overdue
    corrects: A run passed although the certificate of a key without an item was overdue.
  - test: tests/integration/plays/test_apply_calls.py::test_only_a_key_that_no_call_declares_is_reported
    fails_with: undeclared-key-overdue
    corrects: A run passed although the certificate of a key without an item was overdue.
  - test: tests/integration/plays/test_schedule_timers.py::test_a_calendar_date_that_never_comes_is_only_a_warning
    fails_with: timer-never-starts
    corrects: A run passed although it had scheduled a job that never starts.
  - test: tests/integration/plays/test_role_keys.py::test_several_roles_share_the_fact_of_recipients_and_are_warned_of_a_common_key
    fails_with: roles-share-key
    corrects: A play passed although each of two roles undid the other's work on a key.
  - test: tests/integration/archive/test_import_keys.py::test_an_old_archive_is_imported_and_an_owner_gets_every_key_back
    fails_with: import-has-dual-use-keys
    corrects: An import passed although it had left out keys that decrypt data.
  - test: tests/integration/openbao/test_openbao_privileges.py::test_the_vault_says_how_its_keys_are_opened
    fails_with: vault-readme-not-written
    corrects: A run passed although it could not store the instructions for a recovery without this software.
  - test: "tests/integration/plays/test_ended_plays.py::test_an_ended_host_is_named_and_the_others_are_done[end_host-False-linear]"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: "tests/integration/plays/test_ended_plays.py::test_an_ended_host_is_named_and_the_others_are_done[end_host-False-free]"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: "tests/integration/plays/test_ended_plays.py::test_an_ended_host_is_named_and_the_others_are_done[end_host-True-linear]"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: "tests/integration/plays/test_ended_plays.py::test_an_ended_host_is_named_and_the_others_are_done[end_batch-True-linear]"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: "tests/integration/plays/test_ended_plays.py::test_a_retirement_that_its_own_task_has_ended_is_named"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: "tests/integration/plays/test_ended_plays.py::test_an_import_that_is_skipped_only_for_localhost_gives_its_verdict"
    fails_with: hosts-ended-by-own-tasks
    corrects: A run passed although a task of the user had ended an unfinished host.
  - test: tests/integration/plays/test_apply_recovery.py::test_an_overwritten_key_returns_with_its_certificate
    fails_with: archived-key-overwritten
    corrects: A run passed although the key of the existing data was on no host.
  - test: tests/integration/archive/test_application_keys.py::test_the_log_and_the_hook_name_what_was_not_archived
    fails_with: enc-*.pem
    corrects: A job did not tell its hook of a key behind a link, which was not archived.
  - test: molecule/people
    fails_with: person-no-longer-listed
    corrects: A run passed although a person whose row had vanished kept valid certificates.
  - test: molecule/data_recovery
    fails_with: data-left-encrypted
    corrects: A case was sealed and passed, although some of its data was still encrypted.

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
