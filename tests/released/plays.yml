# SPDX-License-Identifier: GPL-3.0-or-later
# The settings of `make released-plays` (README.md).
---
last_release: "11b9bc5"

# The tests and scenarios that must fail after plays.patch, each with a part of its failure.
differences:
  - guide: 1d
    expects: A run passes with input that it ignores.
    tests:
      test_inventory_check::test_a_host_whose_keys_are_mistyped_is_not_passed_over_in_silence: unknown-variable
      test_inventory_check::test_a_value_that_was_cut_at_a_space_gets_a_warning: returned non-zero exit status 2
      test_role_keys::test_a_roles_vars_hide_the_inventorys_list_only_from_other_calls: role-hides-key-list
  - guide: 1d
    expects: One host's mistake stops all hosts under keyops_strict.
    tests:
      test_inventory_check::test_a_first_host_that_is_not_strict_does_not_delay_the_refusal: "'the keys' not in"
      test_serial::test_a_strict_host_of_the_last_batch_stops_the_first: "== (2, {})"
  - guide: 1g
    expects: A run passes although a key without an item is overdue or lost.
    tests:
      test_apply_calls::test_only_a_key_that_no_call_declares_is_reported: undeclared-key-overdue
      test_apply_recovery::test_one_request_serves_both_calls_on_a_reinstalled_host: lost-key-without-item
      test_apply_short::test_two_calls_replace_the_due_key_and_warn_last_of_a_key_without_an_item: undeclared-key-overdue
  - guide: 1r
    expects: prepare passes although sudo logs its input.
    tests:
      test_stock_hosts::test_the_line_that_prepare_prints_keeps_passphrases_out_of_the_input_log: sudo-logs-secrets
  - guide: 2a
    expects: A run passes although it has scheduled a job that never starts.
    tests:
      test_schedule_timers::test_a_calendar_date_that_never_comes_is_only_a_warning: timer-never-starts
  - guide: 2c
    expects: The audit passes although the agents' certificates expire within 15 days.
    tests:
      test_role_key_events::test_the_keys_of_roles_fare_like_those_of_the_inventory: KL016
  - guide: 3b
    expects: The playbook provision creates a second vault.
    tests:
      test_removal_plays::test_a_reinstalled_host_under_another_account_announces_the_second_vault: missing-vault
  - guide: 3e
    expects: A run passes although a key is overwritten, or a pattern skips one.
    tests:
      test_application_keys::test_the_log_and_the_hook_name_what_was_not_archived: enc-*.pem
      test_apply_recovery::test_an_overwritten_key_returns_with_its_certificate: archived-key-overwritten
  - guide: 3g
    expects: An import archives keys although a listed file does not open.
    tests:
      test_import_keys::test_an_old_archive_is_imported_and_an_owner_gets_every_key_back: import-file-does-not-open
  - guide: 3j
    expects: A disk gets a key for a changed group before the change is complete.
    tests:
      test_apply_kinds::test_a_disk_has_one_disk_key_after_each_change: while the change to it is pending
  - guide: 3k
    expects: The role testing stores no proofs next to its agents' approvals.
    tests:
      test_company_role::test_the_scenario: Left contains 2 more items
  - guide: 3q
    expects: The playbooks for the agents' single steps.
    tests:
      test_limit::test_a_limit_that_leaves_no_work_is_refused: could not be found
      test_limit::test_every_play_has_a_host_under_the_suggested_limit[mail1,localhost]: could not be found
      test_limit::test_every_playbook_has_a_row_and_begins_with_the_check: Extra items in the right set
  - guide: 3s
    expects: The playbooks approve and approve_decision.
    tests:
      test_lost_quorum::test_the_playbook_approve_decision_verifies_the_new_shares: approve_decision could not be found
      test_outcomes::test_approve_fails_for_a_share_that_it_cannot_release: approve could not be found
  - guide: 3v
    expects: The playbooks lift and prove.
    tests:
      test_audit::test_an_agent_lifts_a_freeze_by_the_playbook: assert (1 == 2
      test_status::test_a_failed_proof_says_so_in_the_headline: prove could not be found
  - guide: 4a
    expects: The collection's playbooks manage the keys of a role that the inventory names.
    tests:
      test_apply_calls::test_a_role_with_the_inventorys_line_is_renewed_by_the_night_and_its_play_agrees: move the role's items into the inventory
      test_own_role::test_the_playbooks_manage_the_keys_of_a_role_with_a_line: not the name of a role
      test_role_keys::test_a_bad_line_stops_only_its_host_with_one_error: the role shpo is in no collection
      test_role_keys::test_a_ca_that_a_role_declares_on_another_host_vouches_for_its_certificates[issued]: move the role's items into the inventory
      test_role_keys::test_a_ca_that_a_role_declares_on_another_host_vouches_for_its_certificates[planted]: vouches for that certificate
      test_role_keys::test_a_host_cannot_choose_its_names_with_a_certificate_of_its_own: vouches for that certificate
      test_role_keys::test_a_role_parameter_is_refused_before_anything_changes: created, given a CSR, certified
      test_role_keys::test_names_from_facts_are_gathered_for_a_roles_list: No host has keyops_keys
      test_role_keys::test_only_the_role_creates_its_first_key: has not created its key yet
      test_role_keys::test_only_the_role_obtains_its_first_certificate: "KeyError: 'keyops_keys__shop'"
      test_role_keys::test_the_playbooks_keep_the_names_until_the_role_changes_them: No host has keyops_keys
  - guide: 4b
    expects: A play passes although its own task has ended an unfinished host, or two roles declare one key differently.
    tests:
      test_ended_plays::test_a_retirement_that_its_own_task_has_ended_is_named: hosts-ended-by-own-tasks
      test_ended_plays::test_an_ended_host_is_named_and_the_others_are_done: hosts-ended-by-own-tasks
      test_ended_plays::test_an_import_that_is_skipped_only_for_localhost_gives_its_verdict: hosts-ended-by-own-tasks
      test_role_keys::test_several_roles_share_the_fact_of_recipients_and_are_warned_of_a_common_key: roles-share-key
  - guide: 4c
    expects: A task without the option policy ignores its host's policy.
    tests:
      test_module_example::test_only_the_users_task_without_an_option_warns: PolicyRefused
  - guide: 8a
    expects: An incident or a retirement passes although the run has not cleared a key on a host or token.
    tests:
      test_compromise::test_a_key_on_an_absent_token_is_not_overlooked: this key stays on the token
      test_limit::test_compromise_succeeds_only_when_all_hosts_were_searched: still uses the stolen key
  - guide: 8d
    expects: retire_host has no play for other hosts.
    tests:
      test_inventory_check::test_playbooks_check_or_run_a_role_that_does[retire_host]: Confirm the new CRLs
      test_limit::test_every_play_has_a_host_under_the_suggested_limit[mail2,mail1]: hosts (0)
  - reads: The roles' private task files, and the wording of a refusal.
    tests:
      test_inventory_check::test_internal_names_and_an_empty_policy_file_are_refused: keyops_switched
      test_inventory_check::test_roles_check: assert None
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
  - test_production
  - test_program_keys
  - test_recover_data
  - test_recover_places
  - test_recovery_exemptions
  - test_removal_plays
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
  - test_scheduled_archival
  - test_serial
  - test_services_fleet
  - test_status
  - test_stock_hosts
  - test_team_example
  - test_team_role_fleet
  - test_tls_guide
  - test_token_life
  - test_token_modules
  - test_tutorial
  - test_typed_keys
  - test_validate
  - test_vault_secret_id
  - test_wrapped_compromise
