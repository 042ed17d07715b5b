#!/usr/bin/env bash
# Print a new login for each of these duties, as the variables that the inventory reads: new-logins.sh DUTY...
set -euo pipefail

for duty in "$@"; do
    prefix=$(echo "$duty" | tr '[:lower:]' '[:upper:]')
    role_id=$(bao read -field=role_id "auth/approle/role/keyops-$duty/role-id")
    secret_id=$(bao write -force -field=secret_id "auth/approle/role/keyops-$duty/secret-id")
    echo "export ${prefix}_ROLE_ID=$role_id"
    echo "export ${prefix}_SECRET_ID=$secret_id"
done
