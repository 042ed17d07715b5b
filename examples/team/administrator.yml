---
# Variables of the playbook keyops.lifecycle.vault. The token is the one in BAO_TOKEN, or that of bao login.
keyops_vault_admin: {backend: openbao}
keyops_vault_duties: [archiver, restorer, auditor, issuer, migrator, destroyer]
keyops_vault_pki_roles:
  issuer: [pki/tls, pki/mail-encryption, pki/mail-signing]
keyops_vault_renewing: []  # a CI job could not keep a renewed secret ID
