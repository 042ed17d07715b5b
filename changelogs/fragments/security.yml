---
security_fixes:
  - >-
    Agents - ``apply`` and ``archive`` sealed existing keys to whichever agents the inventory had, for example those of a directory ``agents`` in the working
    directory. If an agent's file was missing, new keys were sealed without that agent. To find out whether either has happened, run ``agents --check``, which
    plans a change for every archive with other agents than the inventory. Rotate the keys that were sealed to the wrong people.
  - >-
    Agents - the last copy of a decryption key was removed from its host although no agent had ever decrypted a share. If the agents' private keys were
    unusable, the key was lost. To find out, run the playbook ``agents`` and collect the proofs; ``status`` then names each key that cannot be recovered.
  - >-
    Agents - on a pipe, ``keyops-agent answer`` did not ask for the officer's code of a letter about a handover or a lost agent. A forged letter could
    therefore move all of an agent's shares to a colleague. If a script has answered such letters, search its output for
    ``the officer's code is not checked``, and ask the officer whether they have sent each of those letters.
  - >-
    Agents - ``keyops-agent`` kept a very weak passphrase if it was repeated, so a thief of the key files could guess it. If yours got that warning, change it
    with ``keyops-agent passphrase``.
  - >-
    Archives - a decryption key was generated on a host without ``keyops_recovery_groups``, with only a warning, so its data could be lost with it. To find
    such keys, run ``validate``, which lists each as ``Not archived``.
  - >-
    Archives - a changed ``key_owner`` archived and certified the former owner's key for the new owner, who could then request it. Earlier runs warned that
    the key ``passes from`` one to the other. To find such keys, compare the key IDs that ``key_archive_info`` returns for the two owners, and rotate those in
    both lists.
  - >-
    Archives - an import could let a signing key into the vault if the file with its signing certificate did not open. A large import could also archive a key
    with a vouched certificate that had issued a certificate in another file. To find out, correct the rows that an earlier report shows as ``failed``, and
    import again; do that too if you have imported with ``keyops_vouched_certificates``. Such a key gets the state ``alarm``.
  - >-
    Archives - ``accept_declared_usage`` could let a signing key into the vault while a file that showed its usage was unreadable. If an earlier run has
    warned of such a file, make it readable and run ``audit``.
  - >-
    Archives - a quorum could destroy the archive of a key that was archived after a hold on its owner. To find out, look for destroyed keys of the owner with
    ``status -e keyops_find=OWNER``.
  - >-
    Archives - a disk key's shares were stored without their agents' post-quantum layer if the controller could not add it, and backups keep such shares. The
    audit reports these keys as KL036.
  - >-
    CAs - a CRL could make revoked certificates valid again. After a CA had lost its records, its next CRL lacked the revocations that
    ``revoked_certificates`` and ``issuer_revocation`` had made, and all of them if ``vault.path`` was wrong too. A relative path in ``records``, or a damaged
    earlier CRL, could also drop revocations. To find out, run ``apply`` with the right vault, which names each missing revocation whose certificate the vault
    has. For other certificates, compare the CRL with one that you have published earlier.
  - >-
    CAs - ``compromise`` could succeed while a member accepted the stolen key. This happened if the member had missed the revocation, and the CA's key was
    then lost and replaced. To find such members, run ``apply``, which fails with ``incomplete-kept-crl``.
  - >-
    CAs - a key on a token could be generated as unextractable against its item, so the device's backup omits it. To find such keys, run ``apply``, which
    fails with ``ignored-extractable``.
  - >-
    Exports - the profiles ``windows`` and ``legacy`` accepted a password of 8 characters, although their key derivation makes guesses cheap. Look for
    passwords of fewer than 12 characters in the exports with these profiles. The password of an exported ML-KEM key had no post-quantum protection if its
    ``password_to`` lacked ``post_quantum_certificate``; look for such exports too. If such a file may have reached another person, run ``compromise`` for its
    keys.
  - >-
    Incidents - the run of ``apply`` that replaced an age identity did not set ``keyops_age_recipients``, so a backup job kept encrypting to the old key, even
    a stolen one. Compare the recipients in your jobs' configuration with those that ``apply`` prints.
  - >-
    Incidents - ``compromise`` succeeded if the file of a stolen key of your own play had been deleted, although a service still had the key in memory. If you
    have deleted such a file and have not run the play since, check which certificate the service presents.
  - >-
    Incidents - a stolen key's certificate stayed valid if only a former CA had recorded it. Every declared CA that is not offline now revokes its
    certificates of the key. If you have changed CAs, keep the former one declared and repeat ``compromise`` for the key; its report names each CRL to
    publish.
  - >-
    Incidents - ``compromise`` and ``retire_host`` did not search the key files of your own plays outside ``keyops_audit_paths``, so stolen keys and a retired
    host's keys stayed there. To find them, run your plays once and repeat ``compromise``. On a retired host, look in those directories yourself.
  - >-
    Key files - ``state: absent`` on one host deleted a key file that other hosts used on shared storage. To find out, run ``audit``, which reports the other
    hosts' keys as missing.
  - >-
    Key files - ``apply`` did not correct the mode, owner or group of a key whose successor waited for a certificate. Run ``apply --check --diff`` to find
    such keys.
  - >-
    Key files - a cloned host's copy of a signing key was certified for the clone's names, with only a warning, so each host could sign as the other. The
    audit reports such keys as KL009.
  - >-
    Key files - a rotation could give up a working key for one that OpenSSH could not load, or for a certificate without a requested name. The successor of an
    OpenSSH key now has OpenSSH's format, and its ``.pub`` file is updated. To find out, test each rotated SSH key with ``ssh-keygen -y -f FILE``, and run
    ``apply``, which fails for a certificate that lacks a name.
  - >-
    Modules - a task without the option ``vault`` certified a banned key and replaced a lost one, and a task without ``policy`` checked no rule, although the
    host had those variables. To find out, search your logs for the warnings ``ignores keyops_vault`` and ``ignores keyops_policy``, and run ``audit``.
  - >-
    People - a disabled account got keys if the list's column for the status or the last day was not mapped. To find out, map the column and run ``people``
    with ``--check --diff``, which shows who would leave.
  - >-
    People - a person who was given a former person's ``id`` could get that person's keys, and a client certificate kept logging in with a former ``upn``. To
    find out, compare the names of each ID with an earlier list, and run ``people``, which fails for such a certificate.
  - >-
    People - if a run knew no CA, anyone who could write to the vault could add a certificate to the address book, or a CA to the chain in a person's file.
    Earlier logs have the word ``unverified`` in a warning if certificates were added in this way.
  - >-
    Recovery - ``recover`` and ``restore_host`` wrote a key without its passphrase if it had no item in the inventory, or if its item had lost the
    ``passphrase``. To find such a key, check each recovered file with ``openssl pkey -in FILE -passin pass:wrong -noout``, which succeeds only for an
    unencrypted key. To encrypt it again, set ``old_passphrase: ''`` in its item.
  - >-
    Recovery - the unencrypted ephemeral key of an expired recovery request stayed on its host until the next request, and could decrypt the approvals in the
    vault. ``apply``, ``provision`` and ``archive`` now remove it from each host that has keys to archive. To find such keys, look for old files in
    ``requests`` in the host's state directory (``/var/lib/keyops`` for root) **before the first run**, and in its backups. If a quorum had approved, rotate
    the requested keys.
  - >-
    Runs - with a relative path, the lookup ``password`` wrote its secret into the installed collection, where the next upgrade deleted it. A key that was
    encrypted with it, such as a CA's, was then lost. To find out whether you are affected, look for files other than YAML and ``README.md`` in the
    collection's directory ``playbooks``, **before you upgrade**.
  - >-
    Runs - a path or name with a Jinja expression was printed in a command's ``-e`` as it was, so the controller evaluated it when the operator ran the
    command. A host could choose such a text if a play builds a key's path from that host's facts or files. To find out, search your shell history and job
    logs for commands of ``keyops.lifecycle`` that contain ``{{`` or ``{%``.
  - >-
    Runs - if sudo logged its input, that log recorded a host's PINs and passphrases, and only ``prepare`` warned of it. If ``/var/log/sudo-io`` or your log
    server has earlier runs, change those secrets.
  - >-
    Runs - the warnings of a task with ``no_log`` named its keys, files and owners. They now have only a general text. To find out, read the warnings of such
    tasks in your logs.
  - >-
    Vault - a run with a wrong path of the SQLite vault, such as one with another ``HOME``, created a second vault. A reinstalled host then got a new key in
    place of its archived one. To find out, search earlier logs for ``A new, empty vault was created``, and each account that runs the playbooks for a second
    vault file. Keep both files, and import the second with ``merge`` (``docs/how-to/restore-a-backup.md``).
  - >-
    Vault - ``status`` and ``audit`` could pass although keys were lost, or although they had not seen holds, bans or destroyed keys. They overlooked an
    archived key whose record was deleted, which is now KL066. On a vault server, they also overlooked an overwritten sealed key or share, whatever an
    outdated policy refused, and everything after the first page under a ``pagination_limit``. To find out, run both again, on a server after the playbook
    ``vault``. ``archive`` seals a key again whose archive was overwritten.
