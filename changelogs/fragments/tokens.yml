---
minor_changes:
  - >-
    tokens - signing keys are generated, certified, rotated and removed on a NetHSM and on a TPM (tpm2-pkcs11). A new RSA key on a TPM causes a
    warning if it cannot create the RSA-PSS signatures that TLS 1.3 needs. No physical device was tested.
  - >-
    keyops_keys, private_key, recovery_request - with ``through_memory``, a decryption key is archived and recovered on a token that can import keys
    but not wrap them. For such keys, private_key has the option ``key_owner``, and key_recovery has ``recovery_groups``. Agents need 1.3.0 to approve
    the recovery. The policy's rule ``through_memory`` can forbid the option, and the audit reports such keys (KL052, info).
  - >-
    keyops_keys, private_key - ``extractable`` lets the vendor's backup include a new CA key on a token, if the policy's rule ``extractable`` is
    ``allowed``. The audit reports such keys (KL051, info). For any other signing key, the option causes a warning. So does a new CA key that the
    backup cannot include, as on a YubiHSM 2.
  - >-
    hsm_info - ``rehearse`` takes test keys through generation, a CSR, rotation, archiving and recovery on your own device, and reports what works and
    with which options.
bugfixes:
  - >-
    key_archive - if a recovered, unextractable key needs a handover to new agents, ``remedies`` includes the playbook ``agents``.
  - >-
    tokens - RSA keys and certificates can be created with Yubico's YubiHSM library 2.6. A first key there keeps its label and ID without the
    library's separate object.
  - >-
    tokens - an RSA key that is limited to PKCS#1 v1.5 enters the signing register, and gets its certificate.
  - >-
    tokens - a private key is no longer destroyed only because its label is ``keyops-unfinished`` or ``keyops-removed``. Unless the host has noted it,
    or a working copy remains, it stays, and a warning names it.
  - >-
    provision - a decryption key that its token cannot wrap for archiving is refused before it is generated, instead of afterwards.
  - >-
    provision, private_key - a key is no longer reported as lost because another attached token with the same label has a key of that name.
  - >-
    provision, rotate, archive - the first run of a renamed host with a key on a token warns of its former name.
  - >-
    rotate - no longer discards a key that only has the name of a successor. The rotation waits until you remove that key, and fails if it cannot
    wait.
  - >-
    rotate - on a token, a relabelled copy is tested before its original is destroyed, and an interrupted relabelling no longer loses the public key.
  - >-
    rotate - while the switch of a key on a shared HSM waits for a host, the other hosts' due certificates are renewed for the key in use. They used
    to expire.
  - >-
    retire_host, private_key - a key on a shared HSM and its old keys stay while another host declares the label with the same ``shared_hsm``. They
    were destroyed if that host was not provisioned yet, or had joined after a rotation. A host that joins late now also keeps the old keys archived,
    and takes part in their retention.
  - >-
    hsm_token, private_key, host_retirement - a host whose token keys only an older release has recorded counts as a key's user even if the archive
    records are damaged, or the host has registered another key at the same location.
  - >-
    request, recover - a key that is recovered under the label of a predecessor gets the PIN of its item, even if the item's URI has ``id=``.
  - >-
    provision - the advice for a changed ``algorithm`` says that the key's URI must first lose ``id=``.
