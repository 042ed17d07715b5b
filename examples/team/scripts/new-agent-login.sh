#!/usr/bin/env bash
# Print the vault.yml of a recovery agent, with a new login: new-agent-login.sh APPROLE
set -euo pipefail
approle=${1:?give the AppRole that the playbook vault has printed for the agent}

role_id=$(bao read -field=role_id "auth/approle/role/$approle/role-id")
secret_id=$(bao write -force -field=secret_id "auth/approle/role/$approle/secret-id")
echo "keyops_vault: {backend: openbao, url: '$BAO_ADDR', auth_method: approle, role_id: '$role_id', secret_id: '$secret_id'}"
