#!/usr/bin/env bash
# Create a root CA in the server's PKI engine, with a role for each usage. Run it once, as an administrator.
set -euo pipefail
domain=example.com

bao secrets enable -max-lease-ttl=3650d pki
bao write pki/config/urls issuing_certificates="$BAO_ADDR/v1/pki/ca" crl_distribution_points="$BAO_ADDR/v1/pki/crl" >/dev/null
bao write pki/config/crl auto_rebuild=true >/dev/null  # or the CRL expires three days after the last revocation
bao write -field=certificate pki/root/generate/internal common_name="$domain CA" key_type=ec key_bits=384 ttl=3650d >ca.pem

bao write pki/roles/tls allowed_domains="$domain" allow_subdomains=true key_type=any ttl=45d max_ttl=45d \
    key_usage=DigitalSignature client_flag=false >/dev/null

mail=(allowed_domains="$domain" allow_bare_domains=true cn_validations=disabled key_type=any ttl=730d max_ttl=730d
    server_flag=false client_flag=false email_protection_flag=true)
bao write pki/roles/mail-encryption "${mail[@]}" key_usage=KeyEncipherment,DataEncipherment >/dev/null
bao write pki/roles/mail-signing "${mail[@]}" key_usage=DigitalSignature,ContentCommitment >/dev/null
