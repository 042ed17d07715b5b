# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
requires_ansible: ">=2.16.0,<2.23.0"  # outside this range, Ansible warns and continues

# Names from a pre-release: these modules now handle keys in files and on tokens.
plugin_routing:
  modules: &on_token
    private_key_on_token:
      redirect: keyops.lifecycle.private_key
    csr_on_token:
      redirect: keyops.lifecycle.csr
    key_archive_on_token:
      redirect: keyops.lifecycle.key_archive
  action: *on_token

action_groups:
  # Every module of the collection.
  all:
    - _apply
    - _certify
    - _people
    - _provision
    - _record_errand_failure
    - _revoke
    - _rotate
    - _run_errand
    - _serve
    - _host_needs
    - _check_sudo
    - _warn
    - _finish_run
    - _start_result
    - _require_hosts
    - _refuse_mistakes
    - _plan_batches
    - _end_batch
    - _check_wrapper
    - _sample_hosts
    - _validate_inventory
    - _check_job
    - _require_reachable
    - _fail
    - _people_keys
    - private_key
    - private_key_info
    - private_key_permissions
    - provisioned_keys
    - fleet_audit
    - fleet_report
    - key_adoption
    - csr
    - hsm_certificate
    - hsm_info
    - hsm_token
    - inventory_check
    - agent_certificates
    - acme_order
    - acme_certificates
    - acme_revocation
    - issuer_revocation
    - signed_certificates
    - revoked_certificates
    - rotated_keys
    - vault_certificates
    - vault_revocation
    - key_certificate
    - key_services
    - requester_certificate
    - key_archive
    - key_archive_info
    - key_import
    - key_export
    - key_export_info
    - recovery_request
    - recovery_approval
    - recovery_agents
    - archive_status
    - decision_request
    - key_hold
    - key_destruction
    - disk_keys
    - escrow_deposit
    - deposit_verification
    - deposit_receipt
    - vault_merge
    - key_recovery
    - key_rotation
    - key_rotation_info
    - key_compromise
    - host_retirement
    - data_recovery
    - data_recovery_info
    - lifecycle_log_info
    - lost_key_info
    - vault_migration
    - vault_settings
  # The modules that take the option `vault`.
  vault:
    - _run_errand
    - _people_keys
    - hsm_token
    - private_key
    - private_key_info
    - disk_keys
    - signed_certificates
    - revoked_certificates
    - issuer_revocation
    - provisioned_keys
    - rotated_keys
    - key_services
    - csr
    - vault_certificates
    - vault_revocation
    - key_certificate
    - key_archive
    - key_archive_info
    - key_import
    - key_export
    - recovery_request
    - recovery_approval
    - recovery_agents
    - archive_status
    - decision_request
    - key_hold
    - key_destruction
    - escrow_deposit
    - deposit_verification
    - deposit_receipt
    - vault_merge
    - key_recovery
    - key_rotation
    - key_rotation_info
    - key_adoption
    - key_compromise
    - host_retirement
    - data_recovery
    - lifecycle_log_info
    - lost_key_info
    - fleet_audit
    - vault_settings
  # The modules that take the option `policy`.
  policy:
    - _apply
    - _certify
    - _people
    - _people_keys
    - _provision
    - _revoke
    - _rotate
    - _run_errand
    - _serve
    - csr
    - disk_keys
    - fleet_audit
    - key_archive
    - key_certificate
    - key_export
    - key_import
    - key_recovery
    - key_rotation
    - key_rotation_info
    - private_key
    - provisioned_keys
    - recovery_agents
    - recovery_request
    - rotated_keys
    - signed_certificates
