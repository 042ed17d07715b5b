ancestor: null
releases:
  1.0.0:
    changes:
      breaking_changes:
      - Upgrade step 1 - with a vault server, run the playbook ``vault`` again. It
        updates the policy of every duty, raises the server's 32-day limit on secret
        IDs, and stores the recovery instructions. Then create new secret IDs, because
        existing ones keep their expiry date.
      - Upgrade step 2 - an engine with ``delete_version_after`` is now refused (``ArchiveExpires``).
        Step 1 disables it for new objects. To keep existing objects, run the command
        in ``docs/reference/vault.md``.
      - Upgrade step 3 - run the playbooks ``provision``, ``archive`` and ``audit``
        once. They record the certificates of all keys in the vault, add key locations
        to existing receipts, and find the keys described under "Security Fixes".
      - Upgrade step 4 - if you have scheduled jobs, run the role ``schedule`` again
        to update their runner.
      - Upgrade step 5 - if agents changed before your last escrow deposit, run the
        playbook ``deposit`` again to record its revisions.
      - Upgrade step 6 - if you run your own CA, add ``ca-records``, in the directory
        of the CA certificate, to your backups. It records issued certificates and
        holds the CRL.
      - Upgrade step 7 (optional) - to add the post-quantum layer to existing archives,
        give the agents ML-KEM keys and run the playbook ``protect``.
      - all modules - values that used to be misread are errors. These are a boolean
        for a number, a number for a list, and trailing whitespace in a path, name
        or new passphrase. An empty policy file and an unknown member of ``request``
        in ``keyops_keys`` are errors, too.
      - all roles and playbooks - undocumented variables and registered results now
        begin with ``__keyops_``. Documented names are unchanged.
      - certify - ``ansible_become`` in the inventory no longer applies to the controller.
        If only root can read the CA key there, set the issuer's ``host`` to ``localhost``.
      - csr - ``timeStamping`` is critical and must be the only extended key usage.
        Without ``subject_alt_name``, a subject alternative name is also derived from
        a server's common name that is an IP address or an upper-case host name, and
        from the ``emailAddress`` of other subjects. Affected CSRs change once, and
        the certificates that this collection installed for them are reissued.
      - certify, provision, rotate - a CA key in a file on the controller is used by the Python that runs Ansible, not by the interpreter of ``localhost``.
      - data_recovery - a single file that cannot be decrypted is copied to ``dest``
        unchanged. Check ``failed``, not whether ``dest`` exists.
      - decide - the controller stores log heads in ``~/.local/state/keyops-controller``.
        After a vault backup is restored, nothing is destroyed until the playbook
        ``merge`` has accepted the rollback (``keyops_accept_rollback``).
      - key_archive - more certificates in a key's directory count as evidence, so
        a key that was archived before may be refused; ``docs/reference/usage.md``
        lists the reasons. A missing ``search`` directory is an error, as is a key
        file whose public and private keys do not match.
      - key_archive - a new certificate adds a revision that keeps the ``sealed_key``. The key is no longer sealed again.
      - key_certificate, key_rotation - a new certificate that lacks a requested extended
        key usage is refused. Request only what the CA issues.
      - policy - the JSON Schema is now ``plugins/plugin_utils/_policy/policy.schema.json``.
        Update your ``$schema`` comments.
      - prepare - ``keyops_efs`` and ``keyops_efs_packages`` have no effect, because
        decrypting EFS files needs no external program.
      - private_key, csr, key_export - without ``mode``, an existing file keeps its
        mode. The mode of new files is unchanged.
      - private_key, provision, archive, rotate - a missing archived key fails the
        task (``KeyLost``) after the other keys are processed, and no replacement
        is generated. Set ``lost=replace`` to generate one.
      - rotate - a decryption key that several hosts share is no longer replaced by
        a different key on each, unless its item sets ``split_shared``.
      - vault_migration - a migrated vault accepts no new keys or recovery requests
        (``VaultMoved``). Set ``keyops_vault`` to the new vault.
      known_issues:
      - A SQLite vault has a single owner, who archives, restores and audits, and
        can delete the file. Separate credentials require OpenBao or HashiCorp Vault.
      - Managed hosts must run Linux, and the connection must support pipelining.
        Mitogen is refused.
      - The cryptographic design, including resharing, has had no independent review.
      - Tokens and smart cards were tested with software tokens and emulators only.
        See ``docs/reference/tokens.md``.
      - ansible-core 2.22 masks values from files encrypted with Ansible Vault wherever
        they occur in output, even inside IDs. Encrypt only the secrets, or read the
        IDs from ``~/.local/state/keyops-controller/ids.jsonl``.
      major_changes:
      - Adoption - the playbook ``adopt`` writes the inventory for the keys that hosts
        already have, and ``import_keys`` archives a directory of PKCS#12 files.
      - Archival - keys are encrypted on their host, or wrapped in their token, for
        m-of-n groups of recovery agents, optionally with a post-quantum layer (ML-KEM).
        The vault is a SQLite file, OpenBao or HashiCorp Vault, and contains instructions
        for recovery without this software.
      - Audit - the playbook ``audit`` checks all keys of a fleet against the vault
        and a policy, and reports as HTML, JSON, SARIF and metrics. ``status`` shows
        whether the current agents can recover every archived key.
      - Certificates - the playbook ``provision`` generates keys in files and on PKCS#11
        tokens, creates CSRs, and obtains certificates from an ACME server, a PKI
        engine, your own CA or your own tasks.
      - Data recovery - the playbook ``recover_data`` decrypts S/MIME messages, mailboxes,
        Outlook data files, CMS files and EFS files with archived keys, which are
        never written to disk.
      - Delivery - the playbooks ``deliver`` and ``issue_cards`` give keys to their
        owners as PKCS#12 files, by encrypted mail or on smart cards.
      - Escrow and retention - an escrow agency can hold a deposit that works without
        the vault. Destroying an archived key requires a quorum, and a legal hold
        prevents it.
      - Incidents - the playbook ``compromise`` bans stolen keys, replaces every copy
        and revokes their certificates. ``retire_host`` takes a host out of service.
      - Key recovery - a lost key is reported and not replaced. The playbooks ``request``,
        ``recover`` and ``restore_host`` restore it once a quorum has approved.
      - Operations - roles configure the vault server (``vault``), schedule playbooks
        (``schedule``), and provide a temporary vault for testing your own roles (``testing``).
      - Policies - rules for keys are data, with built-in profiles for NIST SP 800-57,
        CNSA 2.0 and the S/MIME Baseline Requirements.
      - Recovery agents - agents use the command ``keyops-agent``, with key files
        or a smart card, and need neither Ansible nor access to the vault. The playbook
        ``agents`` replaces agents and changes thresholds for all archived keys.
      - Rotation - the playbook ``rotate`` replaces a key once its successor is archived
        and certified, and reloads the services that use it. Combined PEM files and
        PKCS#12 keystores are supported.
      release_summary: The first stable release. The collection generates private
        keys on their hosts, binds each key to one usage, and archives decryption
        keys in a vault that cannot read them. A quorum of recovery agents can recover
        a lost key. Signing keys are never archived. Inventories, playbooks, vaults
        and receipts of the pre-releases continue to work. If you used a pre-release,
        read "Breaking Changes / Porting Guide" and "Security Fixes"; otherwise skip
        both.
      security_fixes:
      - all modules - pre-releases printed the value of an option written without
        a space, such as ``{token:abc}``, in the error message. Change any secret
        that reached a log this way.
      - all modules - pre-releases read ``minimum_threshold=yes`` as 1, and so accepted
        groups in which one agent can recover a key. Correct the group and run the
        playbook ``archive``. Old copies of the vault keep the old shares; replace
        the keys if that matters.
      - archive, provision - pre-releases silently skipped a key whose ``usage`` was
        misspelled. Run the playbook ``archive`` once.
      - decide - the requester's own approval no longer counts towards the quorum.
      - enrol, private_key - without a terminal, pre-releases could encrypt a new
        key with the passphrase ``None``. Tasks now warn about such keys; change their
        passphrase.
      - key_archive - pre-releases could archive three kinds of signing key. These
        are an RSASSA-PSS key under legacy encryption, a TLS key that Windows or ``openssl
        pkcs12 -keyex`` had marked for key exchange, and a key whose signing certificate
        was in a bundle or PKCS#12 file. Run the playbooks ``archive`` and ``audit``
        once, and replace every archived key that they report as a signing key.
    fragments:
    - 1.0.0.yml
    release_date: '2026-12-25'
