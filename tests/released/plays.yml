# SPDX-License-Identifier: GPL-3.0-or-later
# The settings of `make released-plays` (README.md).
---
last_release: "d16da9f"

# The private variables and the tasks that a test names, and what takes their place today.
private_names:
  "TASK [Record the failure]": "TASK [Summarize"
  __keyops_initialized_tokens: keyops_provisioned.tokens
  __keyops_provisioned: keyops_provisioned

# By release, the tests and scenarios that must fail, because they expect a wrong result or allow no addition.
differences:
  "19c5962":
    - test: "tests/unit/roles/test_schedule_duty.py::test_check_vault_gets_the_duty[keyops.lifecycle.rotate-variables0-archiver]"
      fails_with: "__keyops_scheduled"
      adds: The runner passes its time limit in a private variable.
    - test: "tests/unit/roles/test_schedule_duty.py::test_check_vault_gets_the_duty[keyops.lifecycle.people-variables1-archiver]"
      fails_with: "__keyops_scheduled"
      adds: The runner passes its time limit in a private variable.
    - test: "tests/unit/roles/test_schedule_duty.py::test_check_vault_gets_the_duty[keyops.lifecycle.audit-variables2-auditor]"
      fails_with: "__keyops_scheduled"
      adds: The runner passes its time limit in a private variable.
    - test: "tests/unit/roles/test_schedule_duty.py::test_check_vault_gets_the_duty[/srv/own.yml-variables3-auditor]"
      fails_with: "__keyops_scheduled"
      adds: The runner passes its time limit in a private variable.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_summary_starts_with_totals_and_ends_with_the_next_step"
      fails_with: "No key was changed"
      reads: The private variable __keyops_provisioned, with the release's own summary in its own process.
    - test: "tests/unit/roles/test_validate.py::test_a_station_alone_is_checked_with_its_list_entries_and_help_desk"
      fails_with: "line 2 (id 1): left"
      corrects: An ambiguous date held up a departure, although both of its readings had passed.
  "6be15c1":
    - test: "tests/unit/roles/test_audit_folder.py::test_beside_a_folder_of_inventories"
      fails_with: "'junit.xml'"
      adds: The audit also writes junit.xml.
    - test: "tests/integration/incidents/test_compromise.py::test_the_playbook_replaces_a_decryption_key_whose_old_mail_still_opens"
      fails_with: "a CA had records"
      corrects: compromise succeeded with a CRL that was signed without the CA's lost records.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[status]"
      fails_with: "Save the result"
      adds: A block saves keyops_result after a failure.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[validate]"
      fails_with: "Validate the inventory"
      adds: The playbook validate.
    - test: "tests/unit/roles/test_limit.py::test_every_playbook_has_a_row_and_begins_with_the_check"
      fails_with: "'validate'"
      adds: The playbook validate.
    - test: "tests/unit/roles/test_limit.py::test_keys_that_an_excluded_play_would_declare_are_not_missed"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[recover]"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[request]"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[status]"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_the_suggested_limit_requests_the_key"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: >-
        tests/unit/roles/test_limit.py::test_a_limit_does_not_hide_a_mistake[rotate-keyops_hosts=mail1,mial2-No host of the inventory
        matches mial2 (did you mean mail2?)]
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_does_not_hide_a_mistake[recover-keyops_reason=test-keyops_host is missing]"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/unit/roles/test_limit.py::test_variables_of_the_inventory_select_no_hosts"
      fails_with: "assert 2 <= 1"
      adds: One task starts keyops_result before the first check.
    - test: "tests/integration/rotation/test_serial.py::test_an_invalid_value_is_refused_in_the_first_play"
      fails_with: "assert (2, 2) == (2, 1)"
      adds: One task starts keyops_result before the first check.
  "d78ad33":
    - test: "tests/integration/tokens/test_token_life.py::test_the_same_playbooks_on_each_kind_of_token[softhsm]"
      fails_with: "assert 4 == 3"
      adds: An issued card also gets the certificate of its CA.
    - test: "tests/integration/tokens/test_token_life.py::test_the_same_playbooks_on_each_kind_of_token[myeid]"
      fails_with: "== {'agree', 'mail', 'sign'}"
      adds: An issued card also gets the certificate of its CA.
    - test: "tests/integration/plays/test_outcomes.py::test_a_host_that_fails_halfway_shows_its_changes"
      fails_with: "mail1: FAILED"
      reads: The summary as a JSON list.
    - test: "tests/integration/certificates/test_acme_fleet.py::test_issue_repeat_rotate_revoke"
      fails_with: "assert [1, 1] == [2, 2]"
      reads: The number of tasks that revoke.
    - test: "tests/integration/certificates/test_certificates.py::test_a_failing_key_or_issuer_stops_no_other"
      fails_with: "tasks/waiting.yml"
      reads: A private task file of the role certify.
    - test: "tests/unit/roles/test_limit.py::test_every_playbook_has_a_row_and_begins_with_the_check"
      fails_with: "'people'"
      adds: The playbook people.
    - test: "tests/unit/roles/test_closing_summary.py::test_every_summary_after_a_failure_has_its_cause"
      fails_with: "assert ([])"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_prepare_names_a_failed_argument_check"
      fails_with: "FAILED (see above)"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_a_plain_failure_is_shown_unless_no_log_hides_it"
      fails_with: "Unable to retrieve file contents"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[archive]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[deliver]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[prepare]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[provision]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[recover]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[recover_data]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[request]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[restore_host]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_closing_summary.py::test_the_failure_before_the_summary_has_the_class_of_its_cause[rotate]"
      fails_with: "expected 2, got 1"
      corrects: A rescue section repeated each failure, so that a host had two fatal lines.
    - test: "tests/unit/roles/test_inventory_check.py::test_roles_check[people]"
      fails_with: "assert False"
      adds: The private plugin _fail.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[agents]"
      fails_with: "= checks("
      adds: The private plugin _sample_hosts.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[check_vault]"
      fails_with: "= checks("
      adds: The private plugin _check_wrapper.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[compromise]"
      fails_with: "= checks("
      adds: The private plugin _sample_hosts.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[import_keys]"
      fails_with: "= checks("
      adds: The private plugin _fail.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[status]"
      fails_with: "= checks("
      adds: The private plugin _sample_hosts.
  "d16da9f":
    - test: "tests/unit/roles/test_limit.py::test_every_playbook_has_a_row_and_begins_with_the_check"
      fails_with: "'apply'"
      adds: The playbook apply.
    - test: "tests/integration/incidents/test_removal_plays.py::test_retire_host_has_the_stages_in_the_order_that_the_unit_tests_follow"
      fails_with: "assert [] =="
      adds: A last play gives the verdict if the user's tasks have ended the main play.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[retire_host]"
      fails_with: "after_early_end.yml"
      adds: A last play gives the verdict if the user's tasks have ended the main play.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[compromise]"
      fails_with: "= checks("
      reads: The name of the task that warns of mistakes in the inventory.
    - test: "tests/unit/roles/test_inventory_check.py::test_playbooks_check_or_run_a_role_that_does[people]"
      fails_with: "after_early_end.yml"
      adds: A last play gives the verdict if the user's tasks have ended the main play.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[adopt]"
      <<: &limit_with_comma
        fails_with: "assert ['--limit', "
        reads: The wording of the suggested limit, which now ends with a comma.
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[agents]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[approve]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[approve_decision]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[archive]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[audit]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[complete_handover]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[decide]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[deliver]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[deposit]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[drill]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[enrol]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[hand_over]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[hold]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[import_keys]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[issue_cards]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[lift]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[merge]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[migrate]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[people]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[prepare]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[protect]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[prove]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[provision]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[recover]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[recover_data]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[replace_agent]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[request]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[reshare]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[restore_host]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[retire_host]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_a_warning[rotate]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[status]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[take_over]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[validate]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[vault]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[verify_deposit]"
      <<: *limit_with_comma
    - test: "tests/unit/roles/test_limit.py::test_a_limit_that_leaves_no_work_is_refused[verify_log]"
      <<: *limit_with_comma

# The files in tests/integration and tests/unit/roles that test through ansible-playbook.
tests:
  - test_acme_fleet
  - test_adcs_plays
  - test_application_keys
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
  - test_data_recovery_example
  - test_delivered
  - test_delivery
  - test_drill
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
  - test_serial
  - test_services_fleet
  - test_status
  - test_stock_hosts
  - test_tls_guide
  - test_token_life
  - test_token_modules
  - test_typed_keys
  - test_validate
  - test_vault_secret_id
  - test_wrapped_compromise
