# SPDX-License-Identifier: GPL-3.0-or-later
# The settings of `make released-plays` (README.md).
---
last_release: "6be15c1"

# By release, the tests and scenarios that must fail, because they expect a wrong result.
differences:
  "6be15c1": []

# The files in tests/integration and tests/unit/roles that test through ansible-playbook.
tests:
  - test_acme_fleet
  - test_audit
  - test_audit_disks
  - test_audit_folder
  - test_audit_pattern
  - test_audit_spool
  - test_bad_input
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
  - test_import_keys
  - test_inventory_check
  - test_inventory_dir
  - test_letters_in_two_runs
  - test_limit
  - test_lost_quorum
  - test_names_from_facts
  - test_new_ca_fleet
  - test_openbao_acme
  - test_openbao_duties
  - test_outcomes
  - test_pkcs12_folder
  - test_policy
  - test_recover_data
  - test_recover_places
  - test_recovery_exemptions
  - test_removal_plays
  - test_resharing
  - test_retention
  - test_revocation
  - test_schedule
  - test_schedule_duty
  - test_serial
  - test_services_fleet
  - test_status
  - test_tls_guide
  - test_token_life
  - test_token_modules
  - test_typed_keys
  - test_vault_secret_id
