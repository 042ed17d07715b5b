#!/usr/bin/env bash
# Create a CA in OpenBao, and write its certificate to ca.pem and the nightly play's login to issuer.env.
# Run it once, as an administrator: create-ca.sh http://pki.example.com
set -euo pipefail
public_url=${1:?give the HTTP address at which mail programs reach the CA}
domain=example.com

bao secrets enable -max-lease-ttl=3650d pki
bao write pki/config/urls ocsp_servers="$public_url/v1/pki/ocsp" crl_distribution_points="$public_url/v1/pki/crl" >/dev/null
bao write pki/config/crl auto_rebuild=true ocsp_expiry=1h >/dev/null
# The CRL keeps expired certificates until a tidy. OCSP then answers "good" for them, so that waits for a year.
bao write pki/config/auto-tidy enabled=true tidy_cert_store=true tidy_revoked_certs=true safety_buffer=365d >/dev/null
bao write -field=certificate pki/root/generate/internal common_name="$domain mail CA" key_bits=3072 ttl=3650d >ca.pem

# A role determines the key usage, so each usage needs its own.
mail=(allowed_domains="$domain" allow_bare_domains=true cn_validations=disabled key_type=any ttl=730d max_ttl=730d
    server_flag=false client_flag=false email_protection_flag=true)
bao write pki/roles/mail-encryption "${mail[@]}" key_usage=KeyEncipherment,DataEncipherment >/dev/null
bao write pki/roles/mail-signing "${mail[@]}" key_usage=DigitalSignature,ContentCommitment >/dev/null

# With auto_rebuild, a revocation reaches the CRL only after days, unless the play may have it rebuilt.
bao policy write mail-issuer - <<'END'
path "pki/sign/mail-encryption" { capabilities = ["update"] }
path "pki/sign/mail-signing" { capabilities = ["update"] }
path "pki/revoke" { capabilities = ["update"] }
path "pki/crl/rotate" { capabilities = ["read"] }
END
bao read sys/auth/approle >/dev/null 2>&1 || bao auth enable approle
bao write auth/approle/role/mail-issuer token_policies=mail-issuer token_ttl=1h
role_id=$(bao read -field=role_id auth/approle/role/mail-issuer/role-id)
secret_id=$(bao write -force -field=secret_id auth/approle/role/mail-issuer/secret-id)
umask 077
echo "export ISSUER_ROLE_ID=$role_id ISSUER_SECRET_ID=$secret_id" >issuer.env
