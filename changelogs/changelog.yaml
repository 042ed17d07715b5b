ancestor: null
releases:
  1.0.0:
    changes:
      breaking_changes:
      - Messages of a pre-release name pages directly under ``docs/``. Find them by
        the same file name in ``docs/README.md``.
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
      - certify, provision, rotate - a CA key in a file on the controller is used
        by the Python that runs Ansible, not by the interpreter of ``localhost``.
      - csr - ``timeStamping`` is critical and must be the only extended key usage.
        Without ``subject_alt_name``, a subject alternative name is also derived from
        a server's common name that is an IP address or an upper-case host name, and
        from the ``emailAddress`` of other subjects. Affected CSRs change once, and
        the certificates that this collection installed for them are reissued.
      - data_recovery - a single file that cannot be decrypted is copied to ``dest``
        unchanged. Check ``failed``, not whether ``dest`` exists.
      - decide - the controller stores log heads in ``~/.local/state/keyops-controller``.
        After a vault backup is restored, nothing is destroyed until the playbook
        ``merge`` has accepted the rollback (``keyops_accept_rollback``).
      - key_archive - a new certificate adds a revision that keeps the ``sealed_key``.
        The key is no longer sealed again.
      - key_archive - more certificates in a key's directory count as evidence, so
        a key that was archived before may be refused; ``docs/reference/usage.md``
        lists the reasons. A missing ``search`` directory is an error, as is a key
        file whose public and private keys do not match.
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
  1.1.0:
    changes:
      breaking_changes:
      - 'Upgrade step 1 - remove ``destroy_unarchived: true`` from items of ``keyops_keys``
        where it was meant for a single run. It now also lets retention, delivery
        and ``compromise`` remove the key and its predecessors without an archive.'
      - Upgrade step 2 - upgrade all controllers of a vault together, including CI
        jobs. Release 1.0.0 does not maintain the new notes about shared keys, and
        cannot read all of a CA's new records. Send the agents the new ``keyops-agent``,
        which they need for ML-KEM keys and for the letter about a lost quorum. They
        keep their keys.
      - Upgrade step 3 - with a vault server, run the playbook ``vault``. It updates
        the recovery instructions, and grants the rights that disk keys and the rebuilding
        of a PKI engine's CRL require. Existing logins stay valid.
      - Upgrade step 4 - run ``provision`` on all hosts. It records the owners of
        signing keys, which departures require, and the certificates that ``status``
        reports.
      - Upgrade step 5 - run ``rotate --check``, correct what it refuses, and run
        ``rotate``. It replaces the keys that are due, and records the dates of your
        CAs for ``status``.
      - Upgrade step 6 - run ``audit`` and ``status``. Expect new findings for age
        identities, WireGuard keys, expiring CA certificates, and volumes in ``/etc/crypttab``
        without a disk key (KL046; an empty ``keyops_audit_crypttab`` skips them).
        Replace any archived key that is reported as a signing key.
      - Upgrade step 7 - if you have scheduled jobs, run the role ``schedule`` to
        update their runner.
      - Upgrade step 8 - if you have ever merged a change of agents into a restored
        vault, keep the merged copy and the backup, because the new shares may be
        useless. Before the old shares are destroyed, have each agent check all their
        shares with the playbook ``prove`` and ``-e keyops_proof_sample=1000000``.
        For this they need Ansible, and the vault or a copy of it (``docs/reference/playbooks.md``).
        If you upgrade to a release without the playbook ``prove``, run ``agents``
        with ``-e keyops_proof_sample=all`` instead. If a proof fails, do not approve
        the destruction.
      - Upgrade step 9 - if you have ever recovered a rotation's successor or predecessor,
        check its file (the key's path with ``.next`` or 16 hexadecimal digits appended).
        It was written without the passphrase, mode, owner and group of its key's
        item, and ``audit`` does not report that. Move it aside, recover it again
        with ``keyops_request_places``, and delete the file that you moved.
      - all playbooks - a ``--limit`` that excludes the hosts that a playbook needs
        is an error; the run used to do nothing and succeed. Add ``localhost`` for
        those that run on the controller, such as ``status``. ``--limit`` no longer
        skips the checks of the inventory.
      - all playbooks - a ``keyops_host`` that is set only in the inventory is refused;
        use ``-e``. A ``keyops_vault`` with an undefined variable is an error, instead
        of counting as no vault.
      - audit - KL042 reports a declared key's certificate only when its renewal is
        overdue. It follows ``keyops_rotate_ahead`` (option ``renewal`` of ``fleet_audit``)
        instead of ``keyops_audit_expiring_within``.
      - check_vault, retire_host - a ``when`` on their ``import_playbook`` is also
        evaluated for ``localhost``. Give its variables a ``default``.
      - decide, merge, adopt, issue_cards - ``decide`` and ``merge`` fail while work
        is left, ``adopt`` fails if none of the configured paths exists, and ``issue_cards``
        generates no keys if no host has ``keyops_exports``.
      - 'key removal - a key that may have encrypted data is removed or replaced only
        if today''s agents can recover it, and never while the vault is known to be
        rolled back or migrated. An agent who was recorded as lost or departed counts
        only after a new proof. This applies to ``state: absent``, ``regenerate``,
        retention, delivery, ``compromise`` and ``retire_host``; each error has the
        remedy.'
      - 'key removal - a signing key may have encrypted data if a certificate or CSR
        allows encryption or is unreadable, if it is declared with a nonsigning usage,
        or if its token lets it decrypt. For ``retire_host``, so may another program''s
        key, unless it has ``usage: authentication`` and a TLS certificate. Set ``destroy_unarchived:
        true`` to remove such a key.'
      - key_archive - a new agent whose handover was declined gets no shares. Correct
        their ``agent.yml`` or have the letter answered again, and run ``agents``.
      - key_archive, key_import - a key that is refused for an explicit signing usage
        enters the signing register, and can never be archived.
      - key_export, key_compromise - ``force`` replaces an encrypted key file only
        if this host exported it or the export's password decrypts it. A compromise
        report replaces only an earlier report.
      - policy - with the profile ``cnsa-2.0``, an agent with an ML-KEM-768 key causes
        a warning and an audit finding (the new rule ``minimum_layer_algorithm``).
        Have them enrol with ``--algorithm post_quantum ml-kem-1024`` in another ``--dir``,
        and hand their shares over to these keys (``docs/reference/agents.md``).
      - private_key, provision - a new key file named ``*.jks``, ``*.keystore`` or
        ``*.pkcs12`` is a PKCS#12 keystore instead of PEM.
      - rotate - a key that every user can read, or whose owner or group cannot be
        kept, is refused; set ``mode``, ``owner`` or ``group``. So is a key or certificate
        with other hard links; use symbolic links.
      - rotate - a missing key whose certificate or CSR exists fails the run. So do
        a service that an earlier restart left down, and another key's certificate
        if there is no issuer.
      - rotate - a replaced key in OpenSSH format is destroyed like any other signing
        key. Declare a nonsigning usage to keep it.
      - schedule - a ``cron`` that cron would reject or never run is refused, as are
        backward ranges. Write ``sat-sun`` as ``6-7``.
      - vault option - a task that would change a host fails with ``WrongVault`` if
        the vault is missing or knows none of the host's receipts. If the vault was
        restored or replaced on purpose, run ``merge`` with ``keyops_accept_rollback``
        or ``keyops_accept_new_vault``, and then ``archive``.
      bugfixes:
      - acme issuer - revocation works with OpenBao and HashiCorp Vault. One failed
        order no longer stops the others. The external account binding is also sent
        when the account is looked up.
      - agents, keyops-agent - letters and replies are found in HTML, forwarded and
        attached mail. One deeply nested mail no longer stops the other replies.
      - agents, status, recover - a request no longer counts as approved through retired
        agents, destroyed shares or another owner's archive. Too few approvals fail
        with ``QuorumNotReached`` instead of ``ShareMismatch``.
      - all playbooks - ``--check`` predicts the real run in many cases in which it
        used to differ, and many errors and findings have a corrected remedy.
      - all playbooks - relative paths no longer depend on ``PWD``, which may be wrong
        under cron, sudo and AWX. With ansible-core 2.22, an issuer's public settings
        are no longer masked in the output.
      - approve, approve_decision, lift, reshare - the lists that an agent confirms
        are no longer cut short.
      - audit - a key that was removed on purpose is no longer reported as lost after
        its host was renamed. ``private_key_info`` marks its receipt as ``removed``.
      - audit - no longer calls ML-DSA and ML-KEM keys unreadable, or asks to archive
        a recovery agent's own keys (KL010).
      - audit - successors, predecessors, delivered keys and certificates that are
        kept on purpose cause no findings. A backup in the state directory no longer
        hides a missing certificate.
      - data_recovery - a CBC message for an ECDH recipient always fails if its content
        key does not unwrap. About one in 256 such CMS files was reported as decrypted,
        with random content.
      - key_archive - a key is not archived again while its destruction is unfinished;
        a new decision can destroy one that was. A keystore that is declared with
        its passphrase no longer blocks the keys in its directory.
      - key_certificate - a certificate whose installation failed is not ordered again.
        A valid one that the library cryptography cannot parse is kept, and a signature
        of a kind that it cannot verify causes a warning instead of a refusal.
      - keyops-agent - installs on Intel Macs, and asks again for input that is not
        valid text. On Windows, it says that it needs WSL.
      - keyops-agent - remembers a post-quantum key that an agent with a card adds
        later.
      - merge - skips a change of agents for revisions that a restored vault lacks.
        It could leave a key unrecoverable while ``status`` passed (upgrade step 8).
      - pki issuer - a revocation reaches the CRL at once if the engine has ``auto_rebuild``
        (upgrade step 3).
      - provision - with ``rotation_dir``, a new combined file reaches its directory
        only together with its certificate.
      - request, restore_host - an encrypted successor or predecessor is no longer
        called unreadable, and is requested for the owner in its key's item. For a
        lost key without an item, they say how to request it.
      - restore_host - requests the keys again if the vault lacks or refuses the open
        request.
      - retire_host - no longer revokes the certificates of delivered or imported
        keys, or of keys that another host may share, and no longer deletes a configuration
        file that embeds a key. It finishes all checks and records the retirement
        before it revokes or removes anything.
      - retire_host - refuses a host whose declared key is on a token that is absent
        or lacks its PIN, instead of leaving that key behind.
      - rotate - a key is due if its certificate is revoked or its chain expires,
        and a new certificate in a combined file no longer resets its age. A successor
        that is itself due does not count as a renewal. A recovered certificate is
        replaced when the issuer changes.
      - rotate - after a switch on SoftHSM was killed, the next run leaves no copy
        of the new key under the successor's label.
      - rotate - archives a replaced key with its own usage if its successor has another.
      - rotate - keeps a TLS key's traditional format, DH parameters, symbolic links
        to certificates and CSRs, the permissions of a token key's certificate, and
        a valid chain that the CA omits. It removes an old certificate that a keystore
        holds twice.
      - rotate - no longer splits a shared decryption key that is unarchived, known
        under a host's former name, or already replaced on the other host. A key that
        a concurrent run has rotated is not reported as lost.
      - rotate - the certificate of a removed successor no longer blocks the next
        one if it has expired or was installed by hand.
      - schedule - works on ansible-core 2.17 and 2.18 and with an ``ansible-playbook``
        outside a virtual environment, and causes no deprecation warning on 2.22.
      - signed_certificates - refuses a CSR with an empty subject and no critical
        subject alternative name, because Java rejects its certificate.
      - vault option - a rate limit is no longer reported as a sealed vault, nor an
        interrupted TLS handshake as a certificate error.
      major_changes:
      - Departures - the playbook ``compromise`` with ``keyops_departed_owner`` revokes
        all certificates of a person who has left, prevents their renewal, and keeps
        their archives.
      - Disks - each LUKS2 volume in ``keyops_disks`` gets an archived recovery key,
        whose keyslot ``provision``, ``rotate``, ``archive`` and ``audit`` check.
        A quorum can release it to another host (``keyops_request_disk``).
      - 'Identities for age - an item of ``keyops_keys`` with ``format: age`` is archived,
        rotated and recovered like any decryption key. The fact ``keyops_age_recipients``
        has the recipients.'
      - Lost quorums - the playbook ``agents`` retires the shares of a group that
        has lost its quorum, once its keys are archived again. ``keyops_write_off``
        writes off keys that cannot be recovered, so that ``status`` passes again.
      - Post-quantum keys - ``algorithm`` accepts ML-DSA for signing keys, including
        a file CA's, and ML-KEM for ``key_transport``. To migrate a key, change its
        item and run ``rotate``. These keys need cryptography 50, which ``prepare``
        installs, and cannot be on tokens. An ML-KEM key is archived and recovered
        only with the post-quantum layer.
      - Teams - ``keyops_vault.logins`` has a login for each duty, so that operators
        and CI jobs share one inventory. ``examples/team`` is a repository to copy.
      - Unattended renewal - ``verify`` checks which certificate a service presents
        before the old key is destroyed. If a service rejects a new signing key or
        its certificate, the previous ones are restored. ``-e keyops_serial`` renews
        a cluster in batches, and one key's problem no longer stops the others.
      minor_changes:
      - acme issuer - the new options ``profile`` and ``preferred_chain`` select a
        certificate profile and a chain. ``account_key`` may be certbot's JSON Web
        Key. Names that are already authorized need no ``webroot`` or ``dns_tasks``,
        and later runs respect a long ``Retry-After``. Execution environments with
        Python 3.11 or later include the library ``acme``.
      - adopt - proposes age identities. It warns of missing search paths, of ``clientAuth``
        in a server's certificate, and of what a rotation could not keep.
      - all modules - ``remedies`` has the advice of a result in a form that a program
        can follow. Input and output files on the controller may be relative to the
        working directory.
      - audit - finds age identities and WireGuard keys, and recognizes keys that
        are bound to a TPM. KL041 and KL042 also cover a certificate's chain.
      - audit - writes ``cbom.json``, an inventory of keys, certificates and algorithms
        in CycloneDX 1.6. The HTML report lists the keys that are vulnerable to a
        quantum computer, decryption keys first.
      - authority issuer - ``rotate`` renews the CRL when it is due, and warns months
        before the CA expires. You still publish the CRL. The signature's hash matches
        the CA's curve, and chains may have cross-signed certificates.
      - authority issuer - certifies ML-KEM, X25519 and X448 keys, which cannot sign
        a CSR, after a challenge from the controller. An issuer that cannot certify
        a key's algorithm fails before the key is generated.
      - csr - a name that is derived from the common name is written in lower case,
        with A-labels and without a trailing dot. Such a CSR changes once, and its
        certificate is kept. A warning reports a server's ``subject_alt_name`` that
        omits the common name.
      - data_recovery - decrypts CMS and S/MIME for ML-KEM recipients (RFC 9629),
        accepts AES key wrap with padding, and verifies ML-DSA signatures.
      - import_keys - the list needs only the columns ``file`` and ``password``, and
        the owner ``Name <address>`` stands for the address. A placeholder such as
        ``#N/A`` is refused as an owner.
      - keyops-agent - the new command ``show`` prints a letter in full. The list
        of letters on a server shows who asks for what.
      - keyops_keys - an item can have its own ``key_owner``. A warning reports an
        option on the wrong side of ``request``, such as ``request.passphrase``, which
        does not encrypt the key.
      - policy - the refusal of ``destroy_unarchived`` says how to remove a key that
        cannot be archived.
      - policy - values are read as in other options, such as ``RSA-3072`` and ``2
        years``. A policy is limited to 10,000 values, 1,000,000 characters and 20
        levels.
      - provision, archive - also archive the rotated keys that are still on the host,
        so that these follow a change of agents.
      - provision, rotate - check the issuer and the destination files before a key
        is generated or a certificate ordered. ``provision`` warns of certificates
        that are due or revoked.
      - provision, rotate - hosts that share a decryption key get the same certificate,
        and their declared copies are no longer a finding (KL009). Different decryption
        keys for one email address cause a warning.
      - request, recover_data - ``keyops_request_email`` selects keys by the address
        in their certificates. These playbooks, ``recover`` and ``rotate`` accept
        shortened IDs.
      - retire_host - ``keyops_host`` may name several hosts.
      - rotate - obtains a missing certificate, and renews one with a lifetime under
        ten days halfway. ``keyops_rotation.outcomes`` has the result for each key.
      - rotate, archive, status, signed_certificates - read less of the vault's and
        the CA's history.
      - schedule - a job that rotates exports each certificate's expiry time. The
        failure hook receives ``KEYOPS_FAILED_HOSTS`` and ``KEYOPS_FAILED_KEYS``.
      - share_repair - ``recipient_post_quantum_certificate`` (``keyops_recipient_file``
        in the playbooks) adds the post-quantum layer to the shares that are released
        to the recipient.
      - status - reports expiring certificates, unverified services, CAs with their
        CRLs, and disks. Alarms about archived keys that may sign appear there, in
        recovery requests and in letters.
      - testing - ``keyops_testing_ca`` provides a throwaway CA.
      - 'vault option - ``create: false`` keeps a wrong path from creating a second
        SQLite vault. ``auth_method: none`` lets the server''s Agent or Proxy supply
        the token, and an AppRole may have no secret ID.'
      release_summary: This release adds post-quantum keys (ML-DSA and ML-KEM), recovery
        keys for LUKS volumes, age identities, and renewal that checks its services.
        It reads everything that 1.0.0 stored, and removes no option. Some unsafe
        runs that used to succeed now fail, so follow the upgrade steps under "Breaking
        Changes / Porting Guide".
      security_fixes:
      - compromise - no longer succeeds while a service still presents the stolen
        key, while a declared key is unreadable or its token absent, or without a
        ban if a host's second compromise is first reported with ``keyops_rebuilt``.
        A successor from before the ban is not used. Its report names every key that
        it could not check, and the steps for a CA's stolen key.
      - key_archive, key_import - refuse an X25519 key that was converted from a known
        Ed25519 key, because it contains the signing secret. The audit finds those
        that are already archived (upgrade step 6).
      - provision, archive - refuse to archive a copy of a signing key that the same
        host declares (option ``other_keys``).
      - 'recover, restore_host - a key is no longer restored without its passphrase
        if it is a successor or predecessor (upgrade step 9), or if its item has ``state:
        absent`` or a differently spelled path.'
      - revoked_certificates, signed_certificates - a CA whose records were lost,
        as in a fresh checkout, no longer signs a CRL that makes revoked certificates
        valid again. It imports earlier CRLs from its certificate's directory, and
        withholds the CRL while it lacks a revocation that the vault notes. Repeating
        ``compromise`` or ``retire_host`` restores that revocation. In your own tasks,
        add the option ``vault``.
    fragments:
    - 1.1.0.yml
    modules:
    - description: Give LUKS volumes archived recovery keys, and check their keyslots
      name: disk_keys
      namespace: ''
    - description: Revoke certificates at an issuer of any kind
      name: issuer_revocation
      namespace: ''
    - description: Rotate the keys of a host that are due, in one task
      name: rotated_keys
      namespace: ''
    plugins:
      filter:
      - description: Group host names by the host whose tasks handle them
        name: assigned_hosts
        namespace: null
      - description: Make a path on the controller absolute
        name: controller_path
        namespace: null
      - description: List the CAs whose CRL a task must renew, and choose the host
          that asks each
        name: crl_renewals
        namespace: null
      - description: Explain why cron would not run a schedule
        name: cron_problem
        namespace: null
      - description: Collect what the hosts have reported about stolen keys
        name: found_copies
        namespace: null
      - description: List where the declared keys are, for key\_archive
        name: key_locations
        namespace: null
      - description: Explain why reports cannot be written to directories
        name: output_problems
        namespace: null
      - description: Divide the keys to request by their owners
        name: requests_by_owner
        namespace: null
      - description: Decide which certificates each issuer is asked to revoke
        name: revocation_offers
        namespace: null
      - description: Describe the keys that wait for an issuer's tasks in the format
          of keyops\_keys
        name: waiting_keys
        namespace: null
      lookup:
      - description: Check whether a host declares ML\-DSA or ML\-KEM keys
        name: has_post_quantum_keys
        namespace: null
      - description: Find the program ansible\-playbook on the controller
        name: playbook_program
        namespace: null
      - description: Select the vault login of a duty
        name: vault
        namespace: null
    release_date: '2026-12-29'
  1.2.0:
    changes:
      breaking_changes:
      - Upgrade step - if ``status`` lists a disk as withdrawn because another disk
        took its device, run ``provision`` once with that disk attached.
      - audit - also audits the keys of the file and token CAs that the inventory
        names. Expect new findings.
      - audit - fails by default while a declared key has a revoked certificate (KL049).
        Run ``rotate``.
      - compromise - a departure is refused while it would revoke a server's certificate,
        also if the item has no ``reload``, ``restart`` or ``verify``.
      - compromise, audit - fail while a moved or cloned volume has the keyslot of
        a banned disk key. Remove that slot.
      - compromise, retire_host, private_key_info - a declared key in a directory
        that cannot be entered is an error, and no longer counts as absent.
      - deposit, decide, key_destruction - a migrated vault is refused, and so is
        a deposit from a rolled-back one. Use the new vault, or accept the rollback.
      - merge - a copy that is given together with ``keyops_accept_rollback`` is trusted,
        and its bans become permanent. Merge agents' copies in a separate run.
      - policy - ``agents`` and ``complete_handover`` refuse a change that takes a
        recovery group below the policy's minimum.
      - 'policy - ``retire_host`` refuses ``destroy_unarchived`` if the policy requires
        archiving. Override the rule with ``archive: allowed`` for that run.'
      - 'policy - a CA key that violates an enforced rule in ``usages.certificate_signing``
        signs only renewals. Replace the key, or set ``enforce: false``.'
      - provision - ``reinitialize`` no longer erases a token whose keys are declared
        or in use. To erase it, run ``hsm_token`` without ``protected_keys``.
      - 'provision, private_key - a ``certificate_signing`` key that is missing from
        its token is reported as lost. Set ``lost: replace`` to generate another.'
      - provision, rotate - no key is generated or replaced while its CSR options
        are invalid, violate the policy or name another item's file. Correct the item.
      - retire_host, private_key - a token key is neither removed nor regenerated
        while another host is known to use it. Retire hosts that are gone.
      - rotate - a token key that another host uses is kept unless banned. To rotate
        it, set ``shared_hsm``, or ``split_shared`` if it decrypts.
      - 'rotate, compromise - ``destroy_unarchived`` no longer removes an old key
        that may have encrypted data. Set ``old_keys: expendable`` for that.'
      - 'rotate, compromise - a replaced RSA key for SSH is kept, because age may
        use it. Remove a stolen one yourself, or set ``old_keys: expendable``.'
      - rotate, status, audit - certificates from a banned or revoked CA count as
        revoked, and no new one is installed. For a CA key banned earlier, repeat
        ``compromise``.
      - services - a unit that is reloading is notified once it has finished. After
        60 seconds, the run fails and keeps the old key.
      - services - without ``verify``, the run fails unless a restarted service is
        still running after ``keyops_settling_time`` (10 seconds; 0 disables this).
      bugfixes:
      - acme issuer - a certificate is not ordered again when the CA briefly reports
        its order as missing.
      - age identities - a post-quantum or plugin identity at the top of a file stays
        in use, and no older recipient is announced instead.
      - age identities - a recovered identity that succeeded the file's first one
        on another host is added at the top, so that hosts can share it again.
      - agents - a key that another recovery group can still recover is not written
        off. Recover it and archive it again.
      - agents - no longer fails in every run because of a disk key that was replaced,
        or whose host is retired.
      - audit - a TLS or CA key on a token is no longer reported as having two usages
        (KL007).
      - audit, compromise, retire_host - find a token key's successor and predecessors
        without ``keyops_audit_tokens``, and a stolen key under any label.
      - audit, lost_key_info - no longer report a key as lost if its token is not
        attached, or if it is a successor or predecessor on its token.
      - check_vault, retire_host - a ``when`` on their ``import_playbook`` may use
        variables that ``localhost`` lacks.
      - compromise - tells hosts outside ``--limit`` from unreachable ones, and shortens
        long lists of hosts on the screen; the report names all.
      - deposit - a deposit that is newer than the vault is kept under another name.
        Check mode no longer removes another run's unfinished file.
      - disk keys - a credential is evaluated only to add or remove a keyslot, so
        an undefined one no longer stops the host's other keys.
      - disk keys - a keyslot is removed only if the vault is current and today's
        agents can recover the new disk key.
      - disk keys - a suggested ``cryptsetup`` command compares the UUID first, so
        it cannot change another volume at the same device.
      - disk keys - an absent or reformatted volume causes a warning until you retire
        it by UUID.
      - disk keys - damage anywhere in either copy of a LUKS2 header is reported,
        and check mode no longer repairs it.
      - disk keys - disks that take turns at one device all stay protected. Run ``provision``
        with each one attached that ``status`` lists as withdrawn.
      - disk keys, key_archive - an agent's new certificate for the same key no longer
        forces a new disk key, or fails a key that its token cannot wrap again.
      - migrate - a vault that is known to be rolled back still counts as such at
        its new address.
      - modules - calls to a local host are no longer slow if ``PYTHONUNBUFFERED``
        is set on the controller, as in many container images.
      - playbooks - a ``--limit`` that leaves no work for a playbook for many hosts
        warns instead of failing.
      - playbooks - many errors and findings have a corrected remedy, and cite a policy's
        rule in the section where it was written.
      - provision - check mode no longer fails on a token whose initialization was
        interrupted.
      - provision - reports the mistakes in items in the same way with and without
        a policy.
      - provision, archive, rotate - the keys of a person who has left stay theirs
        when their items get another owner; their successors are discarded.
      - provision, rotate - declaring a copy of an archived key no longer lets a later
        run generate a new key in place of the lost original.
      - recover, restore_host - warn if a certificate is restored without its chain.
      - recovery_request - accepts a destination that begins with ``PKCS11:`` in upper
        case.
      - request, compromise - the printed commands include the request's ID and the
        key's owner where those are needed.
      - restore_host - creates a new recovery request if the token of the open one
        has been replaced, or has another URI.
      - restore_host - no longer fails on the open request of an interrupted recovery
        whose key has been rotated.
      - retire_host - a token key for which no item has a PIN is kept and listed,
        and no longer fails the run.
      - retire_host, rotate, compromise - hosts that use another vault no longer stop
        the run.
      - rotate - all keys are checked before the first is changed, also token keys
        and age identities. A successor that is a copy of the key in use is reported.
      - rotate - an old signing key on a token is destroyed only if the new key works,
        and an interrupted switch is completed.
      - rotate - completes an interrupted switch on an HSM even if the host has been
        reinstalled or restored since.
      - rotate - renews the certificate of a key whose URI has ``id=``.
      - rotate - tries a certificate again that ``provision`` rolled back, and knows
        the revocations of every task that was given the vault.
      - schedule - lost keys reach ``KEYOPS_FAILED_KEYS`` and the metric ``keyops_job_keys_failed``,
        and no longer count as pending.
      - status - a key is no longer shown as not verified once no service needs it.
      - status, audit - no longer report a recovered key as not seen. ``status`` tells
        a key that only lacks its certificate from a lost one.
      - tokens - a certificate on a token is kept current, and is removed with its
        key.
      - tokens - a key keeps ``unwrap`` when it is rotated or recovered, and its CSR
        when it moves from a file into a token.
      - tokens - a rejected PIN is tried once for each host and run. A token that
        rejects it, is absent or has a broken library blocks no other key.
      - tokens - another spelling, library, PIN source or serial number in a URI no
        longer hides a lost key, old keys or an unfinished rotation.
      - vault option - a host can archive different keys in different vaults without
        ``WrongVault``.
      minor_changes:
      - audit, status - the audit's page starts with a verdict and the findings. Both
        omit lines with nothing to report.
      - authority issuer - certifies a decryption key in an HSM that has no matching
        CSR, after a challenge.
      - compromise, audit - list the remaining keys of a person who has left (KL048).
        ``provision`` and ``archive`` warn when a key passes to another person.
      - compromise, retire_host - the report gives the path of each CRL to publish.
      - data_recovery - decrypts messages to ML-KEM keys that use KDF3, as Bouncy
        Castle's do by default.
      - documentation - a page lists the options of ``keyops_keys``, and guides cover
        TLS, CAs, HSMs, policies, scheduling, upgrades and other tools.
      - documentation - the short description of a plugin that only roles and playbooks
        need starts with "Internal:". These plugins keep working.
      - key_certificate - warns of a new certificate that has a host name only in
        its common name, and no extended key usage.
      - key_recovery - the option ``unwrap`` lets a recovered key unwrap keys into
        its token.
      - keyops_issuer - the new issuer ``self_signed`` gives a service a certificate
        without a CA, or creates a root.
      - keyops_keys - ``certificate_on_token`` stores a key's certificate on its token,
        as Java requires.
      - keyops_keys - ``purpose`` and ``names`` give a key's usage and CSR. ``request.path``
        is optional, and missing directories are created.
      - keyops_keys - ``verify.starttls`` checks the certificate of an SMTP, IMAP
        or PostgreSQL server.
      - keyops_keys - names may use Ansible's facts, which ``provision`` and ``rotate``
        gather for such hosts.
      - keyops_keys - one error names the mistakes of several items, with hints for
        common ones such as the option names of community.crypto.
      - keyops_keys - with ``shared_hsm``, several hosts get one key on one HSM, and
        replace it together.
      - playbooks - ``keyops_vault_of`` selects a host's vault for a playbook on the
        controller, if the inventory has several.
      - playbooks - are faster in large inventories, and with a file CA on the controller.
      - playbooks - the closing summary gives each failure's cause and remedy, and
        names the services that were not notified.
      - 'provision - one run creates a root, its intermediates (``purpose: ca``) and
        the fleet''s certificates.'
      - provision - warns when it generates a missing unarchived token key again,
        or creates a token in place of one that had keys.
      - provision, rotate - warn of a self-signed placeholder that stays in service
        although a CA is configured, and replace it if the key has a ``purpose``.
      - recover - ``keyops_request_id`` is optional if the host has one open recovery
        request.
      - recover, restore_host - a restored certificate gets its chain if the host's
        issuer or its other certificate files have it.
      - recovery_request - warns if a key could not be rotated or archived again after
        a recovery into a token without ``extractable``.
      - request, recover - warn of a destination that violates the policy.
      - request, recover, restore_host, recover_data, drill - write the letters and
        read the replies, so a recovery needs no run of ``agents``.
      - 'rotate - ``old_keys: keep`` in an item keeps its replaced keys on the host,
        such as an Ed25519 SSH key that age uses.'
      - rotate - with ``reuse_key`` and no issuer, a certificate that you save as
        ``NAME.pem.next`` is validated and installed.
      - schemas - editors can complete and check the inventory's variables and policies
        with the JSON Schemas in ``schemas/``.
      - status, audit - show a rollback (``rolled_back``, KL050) and a revoked certificate
        of a declared key (KL049) until it is resolved.
      release_summary: Keys on HSMs now follow the same rules as key files, and several
        hosts can share one. A service's certificate or a CA needs only a few lines
        of inventory, the policy covers CAs and recovery groups, and large inventories
        are faster. To upgrade from 1.1.0, run ``vault`` (for a vault server) and
        then ``provision``; see the porting guide below.
      security_fixes:
      - agents - a successor no longer gets the shares of two departing agents if
        the inventory changes during their handovers.
      - disk keys - re-encrypt a volume with ``cryptsetup reencrypt --key-slot N``.
        Without that option, an exposed disk key gets a slot for the new volume key.
      - lost_key_info - the host loads only the PKCS#11 libraries that the task names,
        and not those in the vault's notes.
      - merge - restores bans, freezes, departures, host states and revocations after
        a rollback. If you have restored a backup, merge the newer copy again with
        ``keyops_accept_rollback``, or repeat each later ``compromise`` and ``retire_host``.
    fragments:
    - 1.2.0.yml
    - certificates.yml
    - disks.yml
    - playbooks.yml
    - policy-and-incidents.yml
    - recovery.yml
    - tokens.yml
    plugins:
      lookup:
      - description: Read keyops\_keys in a play without facts
        name: declared_keys
        namespace: null
    release_date: '2026-12-31'
  1.3.0:
    changes:
      breaking_changes:
      - Upgrade step - if ``compromise`` could not revoke on a CA's host, repeat it.
      - Upgrade step - if a run warns of a token's key with the label ``keyops-unfinished``
        or ``keyops-removed``, an interrupted run of a release before 1.3.0 may have
        left that key. Check the key, and remove it yourself. See ``docs/reference/tokens.md``.
      - 'Upgrade step - if the audit reports a CA''s key as missing (KL055), but you
        keep that key in a safe, set ``offline: true`` in each ``issuer.authority``
        that names it.'
      - Upgrade step - if the audit warns of an expired CRL (KL053) that you have
        since renewed, run ``rotate``, which records its dates.
      - Upgrade step - if you have ever restored a backup of the vault, merge the
        newer copy and bring the vault up to date again. Otherwise, later archives,
        bans and signing keys may be missing. See ``docs/how-to/restore-a-backup.md``.
      - 'Upgrade step - if you have replaced the key of an intermediate CA with ``host``,
        run ``rotate --check``: the former key''s certificates are now due. See ``docs/reference/rotation.md``.'
      - Upgrade step - if you start to use ``through_memory``, send the agents the
        new ``keyops-agent``. They need it to approve such a recovery. See ``docs/reference/tokens.md``.
      - Upgrade step - if your own task has revoked a CA's certificate for ``keyCompromise``,
        and its key is not banned, repeat that task. Until then, a certificate of
        that CA counts as revoked only if its installed chain contains the revoked
        CA certificate.
      - audit - passed although a declared key that had been in service was gone,
        or displaced by an older backup. It now fails by default (KL055, or KL031
        for an archived key). Follow the finding's remedy.
      - audit - passed although clients were referred to an expired CRL. It now fails
        by default (KL053). Run ``rotate``, and publish the new CRL.
      - compromise - succeeded with a CRL that could lack revocations, if the CA's
        records were lost. It now bans and replaces the key, and then fails. Restore
        the records, and keep them in a persistent directory.
      - keyops-agent - ``check`` and ``renew`` overlooked a key whose certificate
        was missing, and ``enrol`` could replace a missing key with one that decrypts
        no share. They now fail. Restore the file from the agent's backup.
      - playbooks - a controller without state took a restored vault for current,
        and could destroy keys or miss bans. Every check for a rollback now also uses
        ``keyops_expected_heads``, which must be valid, and the host's receipts. Accept
        a rollback with ``merge``.
      - provision - succeeded without enforcing a ``keyops_policy`` in ``group_vars``
        or ``host_vars`` next to the importing playbook. With ``keyops_strict``, it
        now fails. Move the policy to the inventory.
      - provision, rotate - a key that had lost its label on a YubiHSM was taken for
        a leftover or a successor, and could be destroyed. It is now kept. For a rotated
        key, the run fails and names the label to restore.
      - provision, rotate - a token that lets a decryption key sign could pass its
        test by rejecting malformed input. A new key or successor there is now refused.
        To use the token anyway, add the ``accept_findings`` line from the error.
      - provision, rotate - after a restore from before the last rotation, they certified
        the former key and hid the loss of the current one. They now fail with ``KeyLost``
        and its remedies. A rollback of both key and certificate still succeeds.
      - provision, rotate - for ACME, an IP address in ``names`` became the common
        name, which Let's Encrypt refuses. New certificates have the first host name
        instead, or no subject. To keep the address with another ACME server, set
        ``request.subject`` to the string ``CN=ADDRESS``.
      - retire_host - destroyed the key of a CA that was still in use. It now keeps
        a CA's key, and leaves its certificate valid. To end a CA with its host, set
        ``destroy_unarchived`` in its item.
      - rotate - in an NSS database, a switch destroyed the successor, and could destroy
        the old key too. On a token that can neither copy nor relabel keys, it could
        not finish. Such a key now only has its certificate renewed, and fails if
        it is due itself. Use a new label.
      - rotate, key_rotation - destroyed a CA's old key, which alone can revoke its
        certificates. It now stays unless it is banned. If its token cannot keep it,
        as on SoftHSM2, the switch is refused. Use a second label, or set ``destroy_unarchived``
        in the item.
      - services - a restart of a systemd unit without a process, such as Debian's
        ``postgresql``, passed while the service was down. The run now fails and restores
        the previous key if a unit that it consists of does not come back. Without
        such units, it warns unless the key has ``verify``.
      - status - passed after a ``merge`` during a known rollback had left bans in
        the copy, so stolen keys counted as valid. It now fails until ``merge`` restores
        them, or dismisses them with ``keyops_dismiss_bans``.
      - 'tokens - a decryption key could never be archived if its token wraps keys
        but cannot copy them. As on other tokens that wrap, a new one is now extractable,
        unless its item has ``archive: false`` (in private_key, ``archive: never``).'
      bugfixes:
      - all modules - an algorithm that FIPS mode refuses is reported for one key
        or file, with an alternative, and no longer as an internal error, a damaged
        key or a wrong passphrase. The class is ``AlgorithmUnavailable`` for a key,
        and ``DataUnsupported`` for data. A recovery request for such a key is refused
        before the agents are asked.
      - all modules - with SELinux, a new file or directory gets the type that the
        policy gives its path, unless its directory has a custom label. It inherited
        its directory's type, so a confined service could not read the key. Existing
        and replaced files keep their labels; correct wrong ones with ``restorecon
        -R``.
      - audit - KL049 reports a certificate's own revocation even if its CA is revoked
        too, as ``rotate`` does.
      - audit, compromise - an age identity or WireGuard key no longer ends the search
        of a host in FIPS mode. It is named as not identified, and keeps an incident
        open if a stolen key has its algorithm.
      - by_issuer, crl_renewals, key_options and card_certificates filters - an item
        with an issuer and an empty ``request`` gets an error that names it, instead
        of a ``TypeError``.
      - certify role - if the host that submits a batch of CSRs fails, the other hosts
        name it in their error and continue with their other issuers.
      - compromise - a departure revokes the certificate of a signing key that got
        its ``key_owner`` after its host was renamed.
      - compromise - revokes on the CA's host also if the inventory sets no ``ansible_connection``
        for it. The revocation ran on the controller, and failed.
      - data_recovery - S/MIME messages and EFS files with RSA PKCS#1 v1.5 are decrypted
        where FIPS mode permits that.
      - disk_keys - enrols LUKS volumes if the host or the controller is in FIPS mode.
        Such a key is archived with P-256, and earlier releases cannot recover it.
        Existing disk keys stay valid; a host in FIPS mode needs pycryptodomex 3.21
        to recover them.
      - hold, decide - for an email address that is not a key owner, the error lists
        the IDs of its keys. The former remedy selected all keys of their owner.
      - hsm_token, private_key, host_retirement - a host whose token keys only an
        older release has recorded counts as a key's user even if the archive records
        are damaged, or the host has registered another key at the same location.
      - key_archive - if a recovered, unextractable key needs a handover to new agents,
        ``remedies`` includes the playbook ``agents``.
      - key_certificate, provision, rotate, retire_host - a certificate that your
        own task has revoked is no longer installed after a rollback, listed under
        "Not revoked", or counted for the warning about different decryption keys
        for one address.
      - keyops-agent - advises restoring missing keys, instead of enrolling again.
      - keyops-agent - remembers a key file that ``enrol --key`` puts outside the
        directory, also for an agent without a card.
      - keyops-agent and the playbooks for agents - the directory of an agent with
        a card works after it was copied to another path or system.
      - keyops_keys - ``retire_host``, ``rotate`` and ``deliver`` accept all spellings
        of ``state``, ``usage`` and ``algorithm`` that ``provision`` accepts, such
        as ``Absent``.
      - keyops_keys - a single path in ``certificates`` is no longer split into characters
        when the key has a ``request`` and may be destroyed.
      - merge, vault_merge - a trusted copy is no longer refused because it has statements
        of a successor who never became an agent. They are named in a warning, and
        are not merged.
      - playbooks - during a known rollback, the report of a missing key says to merge
        first. Receipts cause no warning about events whose loss was accepted.
      - playbooks - the summary gives the cause if sudo has ``requiretty``, or if
        pip cannot reach a package index.
      - playbooks and roles - a host's last failure has the ``error_class`` of its
        cause again, now also with ``keyops_serial`` and where a role finishes the
        other keys first.
      - prepare - all users can read a new virtual environment, whatever root's umask
        is.
      - provision - a decryption key that its token cannot wrap for archiving is refused
        before it is generated, instead of afterwards.
      - provision - the advice for a changed ``algorithm`` says that the key's URI
        must first lose ``id=``.
      - provision - with ansible-core 2.17, no longer fails with a templating error
        when keys need further tasks, as for a CA on another host.
      - provision role - a staged key that cannot be moved into service no longer
        keeps the services of other keys from being updated.
      - provision, private_key - a key is no longer reported as lost because another
        attached token with the same label has a key of that name.
      - provision, rotate - a host without pycryptodomex no longer generates a key
        that it then cannot archive.
      - provision, rotate, archive - the first run of a renamed host with a key on
        a token warns of its former name.
      - recovery_agents - if a group has lost its quorum for an unfrozen key that
        another group can recover, ``agents`` names the key instead of failing on
        every run. A key that signs cannot be archived again.
      - recovery_agents - if a group has lost its quorum for an unused disk key, the
        key's other groups are asked to approve destroying its replaced shares. The
        playbook ``agents`` failed on every run with "Old shares remain".
      - recovery_agents - the letters that a recovery request has written are ``new``
        in the module's next run, so that a job that mails new letters gets them,
        as in 1.1.0.
      - recovery_request, key_recovery - a host in FIPS mode recovers keys into a
        token whose RSA-OAEP has only SHA-1.
      - request, recover - a key that is recovered under the label of a predecessor
        gets the PIN of its item, even if the item's URI has ``id=``.
      - retire_host, private_key - a key on a shared HSM and its old keys stay while
        another host declares the label with the same ``shared_hsm``. They were destroyed
        if that host was not provisioned yet, or had joined after a rotation. A host
        that joins late now also keeps the old keys archived, and takes part in their
        retention.
      - rotate - a renewed root keeps its serial number if its authority key identifier
        names that, so the certificates of an easy-rsa CA stay valid.
      - rotate - an unreachable CA that has nothing due no longer fails the hosts
        that it has certified.
      - rotate - check mode no longer fails for the CRL of an expired CA with ``host``
        that the same run would renew. The error for a CA that is not provisioned
        yet has a remedy.
      - rotate - no longer discards a key that only has the name of a successor. The
        rotation waits until you remove that key, and fails if it cannot wait.
      - rotate - notices when a CA with ``host`` has a new key. Under the same root,
        its certificates are then due, and one run works from the root down. If its
        root key has changed without a ban, ``rotate`` warns and ``status`` lists
        the certificates.
      - rotate - on a token, a relabelled copy is tested before its original is destroyed,
        and an interrupted relabelling no longer loses the public key.
      - rotate - while the switch of a key on a shared HSM waits for a host, the other
        hosts' due certificates are renewed for the key in use. They used to expire.
      - status - for a rotated key that is back in use, prints the command that replaces
        it. A plain ``rotate`` keeps such a key until it is due.
      - tokens - RSA keys and certificates can be created with Yubico's YubiHSM library
        2.6. A first key there keeps its label and ID without the library's separate
        object.
      - tokens - a private key is no longer destroyed only because its label is ``keyops-unfinished``
        or ``keyops-removed``. Unless the host has noted it, or a working copy remains,
        it stays, and a warning names it.
      - tokens - an RSA key that is limited to PKCS#1 v1.5 enters the signing register,
        and gets its certificate.
      major_changes:
      - Of the 20 breaking changes of 1.2.0, the following four are taken back, wholly
        or in part. The other 16 stand.
      - Taken back - ``compromise`` no longer refuses a departure because the person
        owns a server's certificate whose item has no services. It revokes the personal
        certificates, and spares and names the server's. ``rotate`` fails for that
        key only once its certificate is due or revoked.
      - Taken back in part - ``audit`` still covers the keys of CAs, but no longer
        fails by default for the mode or owner that a checkout gives to an encrypted
        one. That finding is ``low``.
      - Taken back in part - ``merge`` no longer trusts a copy because of ``keyops_accept_rollback``
        if the controller has followed the vault's log and knows of no rollback. A
        variable that was left set made the bans of a rehearsal permanent.
      - 'Taken back in part - only a ban, or a revocation for ``keyCompromise``, makes
        all certificates from a CA''s key count as revoked. Any other revocation affects
        only the chains that contain the revoked certificate. In both cases, ``rotate``
        keeps a key with ``reuse_key``. Repeat any task that has revoked a CA''s certificate
        for ``keyCompromise`` without banning its key: the vault lacks that reason.'
      minor_changes:
      - The controller no longer compiles the collection's filters, lookups and optional
        features again for every host.
      - Vault servers - the workers of a run take turns at the event log, so an event
        takes about four HTTP requests even with 50 forks. Small tasks open fewer
        connections. A run warns if the log loses events while it runs.
      - '``archive`` runs fewer tasks for each host, and so do ``provision`` and ``rotate``
        with a CA on a host or token. The numbers of ``ok`` and ``skipped`` tasks
        in the recap change accordingly.'
      - '``provision``, ``rotate`` and ``archive`` send fewer requests to a vault
        server, because a task no longer reads the same objects repeatedly.'
      - agents lookup - a relative directory is also found next to the inventory.
        Write ``'agents'`` without ``inventory_dir``, which fails in AWX.
      - ansible-core 2.16, which RHEL 10 and Ubuntu 24.04 ship, is supported.
      - audit - reports a CRL that expires soon (KL054, medium). The expiry of a CRL
        that is not known to be used is only ``info``.
      - audit - shows each host's FIPS mode (``fips_mode`` of private_key_info), and
        reports a FIPS host whose modules run outside that mode (KL057, medium). ``prepare``
        warns that the ``cryptography`` for post-quantum keys does so.
      - audit - writes ``junit.xml``, with one test case for each finding, for GitLab
        and Jenkins. The filter ``audit_report`` has the form ``junit``.
      - csr, key_certificate - ``path_length`` and ``name_constraints`` limit a CA,
        also in an item with the purpose ``ca``.
      - hsm_info - ``rehearse`` takes test keys through generation, a CSR, rotation,
        archiving and recovery on your own device, and reports what works and with
        which options.
      - issuer authority, signed_certificates, revoked_certificates - ``offline``
        declares a CA whose host or key is usually absent. Its CRL lasts a year, ``rotate``
        and ``status`` report when it is needed, and its absence fails neither ``rotate``
        nor ``audit`` until something expires.
      - keyops-agent - answers a letter that is given in place of a command, and shows
        a menu on a terminal if there are no arguments. ``show`` without a letter
        lists the letters on the vault server.
      - keyops-agent - each release includes ``keyops-agent.exe`` for Windows, with
        its SHA-256 checksum. It needs no Python, and is not signed.
      - keyops-agent - finds a directory that was restored too deep, makes it private
        again if the copy lost its modes, and finds a card's library at another path.
        ``check --card-library`` records a library that it does not find.
      - keyops-agent - reports missing keys and cards, frozen keys and other obstacles
        before the first prompt, with remedies for agents. ``no`` stops at any prompt,
        and a very weak new passphrase gets a warning.
      - keyops-agent - runs on Windows without WSL, also as ``keyops-agent.exe``.
        It was tested only under Wine. Hosts and the controller still need a POSIX
        system.
      - keyops-agent - shows the names in the certificates of a letter's keys, its
        deadline, and what is not verified.
      - keyops_keys - ``ca_file`` and ``crl_file`` maintain files with the roots in
        ``keyops_trusted_roots`` and the CRLs of all CAs under them. ``provision``,
        ``rotate`` and ``compromise`` update them and notify the key's services. ``keyops_crls``
        lists the CRLs of other issuers.
      - keyops_keys, private_key - ``extractable`` lets the vendor's backup include
        a new CA key on a token, if the policy's rule ``extractable`` is ``allowed``.
        The audit reports such keys (KL051, info). For any other signing key, the
        option causes a warning. So does a new CA key that the backup cannot include,
        as on a YubiHSM 2.
      - keyops_keys, private_key, recovery_request - with ``through_memory``, a decryption
        key is archived and recovered on a token that can import keys but not wrap
        them. For such keys, private_key has the option ``key_owner``, and key_recovery
        has ``recovery_groups``. Agents need 1.3.0 to approve the recovery. The policy's
        rule ``through_memory`` can forbid the option, and the audit reports such
        keys (KL052, info).
      - merge, vault_merge - restore archives and notes from a copy that ``accept_rollback``
        or ``accept_new_vault`` vouches for. ``restored`` counts them, and ``not_restored``
        names every object that stays in the copy.
      - playbooks - ``provision``, ``rotate``, ``archive``, ``audit``, ``status``,
        ``request`` and ``recover`` set the job artifact ``keyops_result``, with the
        outcome, counts, failed keys, the request's ID and the head of the event log.
      - playbooks - a blank survey answer means "not set" for optional variables such
        as ``keyops_former_host``. Errors name a variable that must not be blank,
        and a CA's host that a job slice lacks.
      - playbooks - warn of ignored ``keyops_`` variables in ``group_vars`` and ``host_vars``
        next to the playbook that imports them.
      - prepare - pycryptodomex is required only on hosts that archive keys with a
        threshold of 2 or more. If the distribution lacks it, its wheel is installed
        in the virtual environment, also from ``keyops_wheels``. RHEL no longer needs
        EPEL.
      - private_key_info - each item of ``installed_certificates`` has its ``chain``.
      - provision, archive, status, audit - if a host is replaced under a new name
        and gets another key for the same location and ``key_owner``, they name the
        former host and the command that recovers its key (KL056, medium).
      - provision, rotate - warn of a certificate that can expire between two daily
        runs, and of a new server certificate that Apple's systems or browsers reject.
      - provisioned_keys - ``key_errors`` has the error of each failed key.
      - retire_host - the time to retire hosts that have left the inventory grows
        linearly with their number.
      - revoked_certificates - a CA's former key keeps revoking and signing its CRL
        (``former_crls``) unless it is banned, also in the playbooks. ``rotate`` reports
        when it can be removed. ``{key_id}`` in a CA's URL options gives each key
        its own URL.
      - rotate - registers the signing keys, archives the keys and stores the certificates
        that a restored vault lacks, and names them in ``keyops_rotation.recorded``.
        ``archive`` registers missing signing keys in files.
      - signed_certificates - ``purpose`` and ``names`` supply what the CSR of another
        device lacks.
      - status - lists the keys that runs have found missing or displaced by an older
        backup, each with its remedy.
      - status - states when it had no head with which to detect a restored backup.
      - status, audit - list the hosts that the vault knows and the inventory lacks,
        including those with only signing keys. This fails no run.
      - tokens - signing keys are generated, certified, rotated and removed on a NetHSM
        and on a TPM (tpm2-pkcs11). A new RSA key on a TPM causes a warning if it
        cannot create the RSA-PSS signatures that TLS 1.3 needs. No physical device
        was tested.
      - validate - this new playbook checks the keys, issuers, recovery groups and
        policy of every host without connections or secrets.
      - vault_certificates - if the role refuses the type of a key, the error has
        the command that corrects the role.
      release_summary: A key is destroyed only for a stated reason, a restored vault
        regains what a newer copy has, and a private CA can keep its root offline
        and distribute its roots and CRLs. The release adds support for more HSMs,
        TPMs, FIPS mode, SELinux, ansible-core 2.16, jobs in AWX and CI, and recovery
        agents on Windows; ``docs/reference/supported.md`` says how each was tested.
        To upgrade from 1.2.0, run ``vault`` (for a vault server) and then ``provision``;
        the porting guide below lists the special cases.
      security_fixes:
      - merge, vault_merge - restore the signing register and the notes about hosts'
        keys and certificates. After a restore from backup, a signing key could be
        archived, and ``compromise`` could miss a stolen key. If you have restored
        a backup, merge the newer copy again.
      - playbooks - if a template fails, the closing summary and the report of ``compromise``
        no longer repeat the variable that older versions of Ansible quote, which
        may contain literal passphrases.
      - prepare - warns if sudo's input log (``log_input``) records the PINs and passphrases
        that modules receive. If your hosts have that log, exempt the account and
        change those secrets.
    fragments:
    - agent-exe.yml
    - agents.yml
    - certificates.yml
    - corrected-results.yml
    - hardened-hosts.yml
    - jobs.yml
    - release-summary.yml
    - restored-vaults.yml
    - speed.yml
    - taken-back.yml
    - tokens.yml
    release_date: '2027-01-01'
  1.4.0:
    changes:
      breaking_changes:
      - Upgrade step - if ``status`` or ``audit`` (KL058) shows an earlier incident
        as unfinished, run the command that it prints. If you have already revoked
        the certificate at your CA, add ``keyops_revoked_by_hand``.
      - Upgrade step - if a recovery request is open, finish it; its approvals stay
        valid. Until then, ``provision`` fails for the lost key, but needs no second
        request.
      - Upgrade step - if a script reads a playbook's closing summary, which is now
        plain text, read ``keyops_result`` instead. See ``docs/reference/awx.md``.
      - Upgrade step - if the issuer ``tasks`` has certified signing keys with a release
        before 1.4.0, you can revoke those certificates only by hand. The vault has
        no record of their issuer, so your task file ``revoke`` does not get them.
        The report lists these certificates. See ``docs/reference/issuers.md``.
      - Upgrade step - if you have copied the example alert for certificates, and
        have six-day certificates, copy the current rules. See ``docs/reference/schedule.md``.
      - Upgrade step - if you start to use ``people`` for those who already have archived
        keys, name the owners of those keys in the column ``former_owners`` of the
        list, so that a new device gets those keys too. See ``docs/how-to/people.md``
        and ``docs/reference/people.md``.
      - status - "OLD CRL" in the status leaves a host out until a run of the new
        release has recorded the CRLs in its ``crl_file``. See ``docs/reference/status.md``.
      bugfixes:
      - A CA's former key that ``rotate`` moves to ``rotation_dir`` still revokes,
        signs its CRL, and stays in ``ca_file`` and ``crl_file``. A former root stays
        in ``ca_file`` while its certificates are valid, even if its CRL has expired.
      - A CRL with a new entry is backdated like any other, so a host whose clock
        is behind the CA's accepts it. An entry is dated no later than its CRL.
      - A credential that the vault server has refused is tried only once in a run.
        Before, every host repeated the login, which locked the AppRole for 15 minutes.
        The error names the lockout, and how to end it.
      - A replaced CRL, report, escrow deposit or other output keeps its ACL and extended
        attributes, as keys and certificates do. An attribute that cannot be copied
        causes a warning.
      - After the name of a CA was corrected, servers with ``crl_file`` rejected its
        certificates. They are now due, and the CA signs a CRL under its former name
        until they have expired.
      - If root is denied access to another user's directory, as on NFS with ``root_squash``,
        the error names that user for ``become_user``.
      - The playbooks ``request``, ``recover_data``, ``hold`` and ``decide`` name
        the keys that have one of the owner's addresses but another owner.
      - agents - a finished run names former agents who keep a quorum, whatever the
        reason.
      - agents - after a group has lost its quorum, the report names the keys that
        only another group can recover, and that must be archived again.
      - agents, prove - a destroyed key that a backup has brought back no longer fails
        the proofs of the agents who joined later.
      - archive - the failure for an outdated archive of a key that was imported with
        ``through_memory`` returns its ``remedies``.
      - audit - a key that was delivered or removed, then recovered, and then lost
        is reported as lost.
      - audit - a missing key (KL055) is only ``medium`` if another audited host declares
        and has it, as in a failover cluster.
      - audit - every result in ``audit.sarif`` has a physical location, without which
        GitHub's code scanning rejects the whole file. A finding that is not about
        a file is at ``hosts/HOST`` or ``vault``.
      - audit - failed for a CRL that had been renewed without the vault. It now reads
        the CRL in the default ``records`` of a CA on the controller. An expiry that
        only the vault shows (KL053) is ``medium``.
      - audit - once the key of an incomplete record (KL028) is archived again, the
        remedy is to accept the finding.
      - audit - the finding for a CA's missing key (KL055) names the option ``offline``.
      - audit, provision, retire_host - a key counts as a predecessor only under the
        name that a rotation gives it. A path or URI that merely contains the first
        digits of its key ID no longer hides that a replaced key is in use again.
      - ca_file, crl_file - a CA that does not answer, or whose CRL is unusable, keeps
        its entries and no longer blocks those of the other CAs.
      - ca_file, crl_file - a root or CRL that is dropped is named, and the former
        file is kept. That of a CA's former key stays while a valid certificate depends
        on it.
      - compromise - a token key that the compromised host has used without a certificate,
        and that another host has registered, is no longer overlooked. The report
        asks whether to ban it.
      - crl_file - a CRL that is not valid yet by the member's clock no longer replaces
        one that works.
      - deliver - a key with ``destroy_unarchived`` stays on the station if its export,
        or the export's password, is encrypted to a key that would be lost with the
        delivery.
      - deliver - an archived key stays on the station, with a warning, if only a
        key of the same delivery can open its export.
      - deliver, rotate, retire_host - a key that takes another's place between the
        check and the removal is kept.
      - key_export - a PKCS#12 file or a token gets every certificate of each key
        and their chains, so that old mail opens after a renewal. The vault keeps
        the chains of decryption keys. A warning names what is missing, or what a
        card cannot hold. An earlier file that lacks certificates is written again
        if its keys are still on the host; a generated password then changes.
      - key_export and deliver - an export that fails no longer holds back the others.
      - key_recovery - a key that is recovered to a new path is expected there at
        once. If it was lost again before the next archive, ``provision`` generated
        another key in its place.
      - playbooks - if ``keyops_expected_heads`` cannot be evaluated, a controller
        that remembers heads from an earlier run warns and continues.
      - private_key - a host without recovery groups removes an archived key only
        if the agents of the inventory can recover it, as ``status`` judges. Agents
        whom any host's groups report as lost do not count.
      - private_key - if ``regenerate`` cannot replace a key because its URI has ``id=``,
        the error says to remove that.
      - provision - if a root's item moves to another host or location before its
        key does, the key is reported as lost. A second root of that name was generated,
        and members then rejected the fleet's certificates. Copy the key with its
        certificate and records, or set ``lost`` to ``replace``.
      - provision and rotate - there is no warning if a CA omits a common name that
        the certificate has as an alternative DNS name, as Let's Encrypt's profiles
        ``tlsserver`` and ``shortlived`` do.
      - recover - a key that was imported with ``through_memory`` can be archived
        again after one of its groups has lost its quorum.
      - retire_host - a certificate is not revoked if another host is known to use
        its key, even without a certificate of its own.
      - retire_host - a full disk on the controller no longer causes a traceback for
        a key on a token.
      - retire_host - a key file that another host may use on shared storage stays,
        and the report names that host.
      - retire_host - a key that the vault knows only as another host's stays. If
        the host's address leads to another host's machine, the run fails before it
        changes anything. The report lists the declared keys that were not found.
      - retire_host - an encrypted old key is read with the passphrase of its item,
        also if the item's own key is missing.
      - retire_host - the certificate of a banned key is revoked with the reason ``keyCompromise``
        instead of ``cessationOfOperation``.
      - rotate - ``keyops_rotation is changed`` and ``keyops_rotation.instructions``
        cover all passes of a run. An idle pass overwrote them.
      - rotate - a CA whose only member is down still renews its CRL.
      - rotate - an ACME order still names the certificate that it replaces after
        a rate limit, or if renewal information was unavailable. The manual says how
        often to run for ``shortlived``.
      - rotate - on a shared HSM, a service that the run had already notified of another
        change is notified again after the switch. It could keep the old key.
      - rotate - only warns of an absent card or token whose keys have no services
        and nothing to renew.
      - rotate, audit, compromise - an offline root's host is not required when a
        root that the inventory has dropped, or its CRL, expires.
      - rotate, key_rotation_info - an installed certificate is due if it is not valid
        yet on the clocks of both the controller and the host.
      - rotate, key_rotation_info - an old key is removed, and a released disk key
        replaced, only when the period has passed on both clocks.
      - rotate, provision, key_certificate, key_rotation - a certificate that is more
        than an hour from being valid on the host's clock no longer replaces one that
        is valid there. With the controller's clock ahead, a server got a certificate
        that was not valid yet, and lost its old key. The failure has the new remedy
        ``correct_clock``.
      - schedule - the example alert for certificates always fired for six-day certificates.
        If you have copied it, copy the two new rules.
      - services - a part of a systemd unit without a process counts as reloaded only
        if it is in the unit's ``PropagatesReloadTo``. For a key without ``verify``,
        any other running part causes a warning, and is listed as not notified.
      - signed_certificates - a CA with name constraints no longer refuses a permitted
        IP address because it is also the common name. It issues the certificate without
        that common name, which OpenSSL and GnuTLS would reject.
      minor_changes:
      - Commands that take a key owner accept an address that only one person in ``keyops_people``
        has had, and otherwise list the IDs. ``key_archive_info`` returns the owner
        as ``key_owner``.
      - The issuers ``adcs`` and ``tasks`` can wait for a CA's approval. Each CSR
        is submitted once, later runs fetch the result, and a denied request is submitted
        again only when the operator asks. ``status`` and ``keyops_result`` show the
        requests that wait. ``compromise``, ``retire_host`` and ``people`` name those
        that the CA must deny.
      - The new playbook and role ``people`` give the people of a list, such as a
        CSV file, their keys for S/MIME, EFS or a VPN. Each person gets a PKCS#12
        file, and the help desk an encrypted page with its password. Later runs follow
        renewals, changed names and departures. After a new or lost device, a quorum
        returns all of a person's decryption keys in one file.
      - The playbooks warn of files that the lookup ``password`` has written into
        the installed collection, where an upgrade would delete them.
      - all modules - over SSH, the steps of a task share one process on the host,
        which saves time there and on the controller. ``keyops_reuse_process=false``
        starts Python for each step instead.
      - deliver - a warning names a person's certificate that has none of the requested
        addresses, for example because Dogtag has put a placeholder there.
      - key_certificate, signed_certificates - warn if Java or GnuTLS rejects a new
        certificate, because it takes the common name, such as a user's, for a host
        name that the CA's name constraints forbid.
      - key_export - with the new option ``allow_banned``, an export returns a banned
        decryption key to its owner, for reading old mail.
      - keyops_issuer - ``examples/freeipa`` has task files that request and revoke
        certificates at FreeIPA. They were not run.
      - keyops_issuer - ``tasks`` also accepts ``certify`` and ``revoke``, two task
        files. ``compromise``, ``retire_host`` and ``people`` run the second on the
        controller, for each certificate that the vault notes as ordered from that
        issuer. Adding it rotates no key.
      - keyops_issuer - the issuer ``adcs`` obtains certificates from Active Directory
        Certificate Services through its web enrolment, with a password or Kerberos.
        It requires ``requests-ntlm`` or ``requests-gssapi`` on the controller, and
        was tested only against a stand-in.
      - keyops_keys - the option ``crl_ca`` limits ``crl_file`` to the CRL of one
        CA, for etcd and Node, which read only the first of a file.
      - keyops_keys, csr - in the ``names`` or ``subject`` of a CA, ``{key_id}`` becomes
        the first 16 digits of the key's ID, so that each key of the CA has its own
        name. Java and rustls need that to use a ``crl_file`` after the CA has got
        a new key, and a run warns when that file gets a second key's CRL under one
        name. In other names, the text stays as it is.
      - playbooks - the closing summary starts with totals and ends with the next
        step. It is plain text, so that its commands can be copied.
      - playbooks - without ``keyops_serial``, an error gives one ``fatal:`` line,
        and the recap no longer counts the host as rescued. If one of Ansible's own
        tasks fails, the summary and ``keyops_result`` refer to that line instead
        of repeating it, and ``keyops_result`` has the class ``HostError``.
      - provision, rotate, adopt and audit - a certificate with ``digitalSignature``
        for only ``serverAuth``, perhaps with ``clientAuth``, is for TLS also if it
        adds ``dataEncipherment`` or ``nonRepudiation``, as the stock server profiles
        of Dogtag and FreeIPA do. ``certificate_tls_key_exchange=never`` refuses it.
        If an earlier release has refused such a certificate, remove the file that
        the error names.
      - report - The page lists people and recoveries, and groups like findings.
      - schedule - a job that runs ``people`` logs and exports the numbers of people
        who are listed, have a change or have a problem.
      - status - names the members whose ``crl_file`` lacks a current CRL, also in
        ``certificates.outdated_crls``.
      - status, audit - Report when delivered certificates expire, including those
        that earlier releases have delivered through ``keyops_exports``. The audit
        has the new findings KL059 (medium) for such a certificate and KL060 (low)
        for a person's file or page that was not taken, and two new metrics.
      - status, audit - show what a compromise, a retirement or a departure still
        lacks, such as the revocation of a stolen key's certificate, until it is done.
        This includes incidents that earlier releases recorded. The status lists the
        steps under "Next", and the audit reports them as KL058 (medium). Record a
        revocation at another CA with ``keyops_revoked_by_hand``.
      - vault - requests to a vault server take less CPU time, and ``provision`` and
        ``rotate`` wait for fewer of them in sequence.
      release_summary: The playbook ``people`` gives everyone on a staff list their
        mail keys, and follows renewals, new names, lost devices and departures. The
        release also adds an issuer for AD CS, requests that wait for a CA's approval,
        and shorter output, and runs over SSH take less time. To upgrade from 1.3.0,
        run ``vault`` (for a vault server) and then ``provision``.
      security_fixes:
      - After a CA got a new key under the same name, GnuTLS accepted a revoked certificate
        again, because it keeps only one CRL for each issuer name. Each key of a CA
        now lists the revocations of its other keys with that name.
    fragments:
    - adcs-issuer.yml
    - ca-names.yml
    - cheaper-runs.yml
    - compare-clocks.yml
    - complete-deliveries.yml
    - delivered-certificates-in-reports.yml
    - existing-plays.yml
    - former-ca-keys-and-names.yml
    - held-requests.yml
    - moved-roots.yml
    - owners-by-address.yml
    - people.yml
    - predecessor-names.yml
    - propagated-reloads.yml
    - readable-output.yml
    - recovered-to-new-path.yml
    - refused-login.yml
    - release.yml
    - remedies.yml
    - removal-evidence.yml
    - replaced-files-keep-attributes.yml
    - retired-banned-keys.yml
    - retirement-and-other-holders.yml
    - root-squash.yml
    - sarif-locations.yml
    - short-lived-acme-certificates.yml
    - stock-server-profiles.yml
    - tasks-revoke.yml
    - trust-files.yml
    - unfinished-incidents.yml
    - unopenable-delivery.yml
    objects:
      role:
      - description: Give the people of a list their keys, and keep them current
        name: people
        namespace: null
    release_date: '2027-01-02'
  1.5.0:
    changes:
      breaking_changes:
      - Upgrade step - if agents want one letter and one code for an order for several
        people, send them the new ``keyops-agent``. A ``keyops-agent`` before 1.5.0
        cannot answer a joint letter. Send such an agent the single letters in ``letters/outbox/``.
        The code for each letter is its request ID, which the run prints. See ``docs/reference/people.md``.
      - Upgrade step - if the issuer ``tasks``, ``adcs`` or ``acme`` certifies people's
        keys, first list that CA's root as a file in ``keyops_trusted_roots``, before
        you run ``people``. Release 1.4.0 kept no receipts for the files that ``people``
        wrote on its station. So ``people`` accepts the certificates in those files
        only if they come from a known CA. Suppose that the root is missing while
        another CA is known, such as your own CA for signing keys. Then ``people``
        succeeds with warnings. The address book does not get the certificate from
        a file that 1.4.0 wrote. The person's former certificate stays published,
        and colleagues still encrypt to it. List the root and run ``people`` again
        to publish the new certificate. A file with a person's history lacks that
        CA's certificates. Listing the root completes only later files. For a complete
        file, order ``keyops_people_add_device`` with a new ``keyops_reason``. See
        ``docs/reference/people.md``.
      - Upgrade step - if you mail each person's file to the address in its name,
        use ``waiting.csv`` or ``waiting.json`` in ``keyops_people_dir``, which ``people``
        writes. A file from 1.4.0 keeps its name, which may have ``anna-berg@`` for
        ``anna_berg@``.
      - 'people - people keep their keys. A key is replaced only if it cannot be recovered,
        if it is archived but was certified for signing, or if it depends on a stolen
        root. ``people --check`` shows those keys beforehand. Once ``people`` has
        run, do not run it with 1.4.0 again: that release skips the new notes as damaged,
        and writes an older state over them. Releases from 1.6.0 refuse a person whose
        note has a newer format, and serve the others.'
      bugfixes:
      - agents - after a merge that left out a resharing as ``diverged``, it no longer
        asks for shares that the resharing had destroyed.
      - compromise - the report on a compromised host names the old keys that it could
        use on a shared HSM, even those from before it joined.
      - compromise, retire_host - a run that publishes the revocation of a killed
        one notes it in the vault, so that a CA with lost records no longer drops
        it.
      - issuer adcs - a request whose certificate was revoked is final, and no longer
        waits for approval.
      - key_certificate, provision, rotate, people - a mail certificate without dataEncipherment
        or nonRepudiation causes no warning.
      - key_export, people - only a key's current certificate has its ``localKeyID``,
        because Apple's importer keeps only the last one that has it.
      - people - ``--check`` predicts a policy's refusal of the CA's key, and no longer
        fails after a recovery request has expired.
      - people - a file without a column for departures no longer reinstates leavers,
        and a change in the capitalization of a name gives no new keys.
      - people - a key whose archive is written off, destroyed or frozen is replaced,
        and its certificate leaves the address book.
      - people - a lost device also ends the person's keys from before the list, including
        those of ``former_owners``.
      - people - a new file's name has the person's address or none. It had ``anna-berg@``
        for ``anna_berg@``, which may be someone else's.
      - people - a person gets new keys if the chain in their file leads to a stolen
        root, even if a new root has certified the same intermediate.
      - people - a person whose notes are all damaged no longer stops every run.
      - people - a renewal waits, with a warning, while the CA's own expiry allows
        no later certificate.
      - people - a repeated order for a device also covers the keys of a former owner
        who was named after its first run.
      - people - a repeated order that has finished says so.
      - people - a waiting file for a former name or address is withdrawn, and its
        new certificates are revoked.
      - people - an entry that is added while a delivery waits for its CA joins that
        delivery.
      - people - an undelivered key whose receipt a killed run has not written no
        longer blocks its person.
      - people - changing or removing one entry keeps the other keys of an unfinished
        delivery, with their certificates and pending requests.
      - people - departures and orders revoke even if no file can be delivered, or
        the station is down.
      - people - never revokes the certificate of a server or a CA, or a key of another
        owner that a person's note names.
      - people - new certificates have the addresses as the list spells them, and
        not in lower case. Nobody gets new keys for that.
      - people - rows that take other people's addresses, or that another station's
        list contradicts, are not applied until ``keyops_people_confirm`` names them.
      - people - the address book keeps a usable certificate until the page of its
        successor has been taken too.
      - people, compromise - a departure no longer warns of a key that was recovered
        into a directory or for a new device, once a run has removed it.
      - people, rotate - the CRLs that delivered certificates need are renewed, also
        those of a root and of a former issuer that is still declared. The CRL of
        a CA that served only people expired.
      - people, status - a revocation whose CRL the CA withholds stays open until
        the CRL lists it.
      - provision, certify, rotate - an issuer's tasks run after the certificates
        of the host's earlier issuers are installed, as in 1.3.0.
      - provision, certify, rotate - with DNS-01, a host orders only after the previous
        one is validated, as in 1.3.0, so hosts with the same names reuse authorizations.
      - provision, rotate - ``ca_file`` and ``crl_file`` keep a CA's former key while
        a delivered certificate needs it, and ``crl_file`` covers the issuers in ``keyops_people_keys``.
      - provision, rotate - each call of the role asks the CAs again. A repeated play
        could get the CRL of its first run, so that a server accepted a revoked client.
      - roles - ``omit`` in ``module_defaults`` works again before ansible-core 2.19.
      - roles and modules - with a JSON callback, progress lines go to standard error.
        The notice that a CA has failed is now a warning.
      - rotate - ``--check`` no longer fails for a CA whose missing certificate the
        run would obtain.
      - rotate - a controller whose clock is behind says so, and no longer asks to
        revoke a successor's valid certificate.
      - rotate - with ``any_errors_fatal`` or ``max_fail_percentage``, a host that
        is down no longer ends the play between another host's switch and its handlers.
      - status, audit - they report the CAs and CRLs of people's certificates, and
        of those delivered through ``keyops_exports``.
      minor_changes:
      - compromise, retire_host, people - a CA that the inventory still declares revokes
        its certificates, even if it is no longer an issuer.
      - csr - if ``subject_alt_name`` begins with an email address, so does a new
        CSR. An existing one stays.
      - documentation - the how-to "Change a key" shows how to add a name, change
        a passphrase, and stop managing a key. Issuers, your own CA, CRLs, token devices,
        shared HSMs and the removal of keys have reference pages of their own.
      - issuer adcs - a denial has the CA's status code, and a remedy if the key is
        too small or the account may not enrol.
      - keyops-agent - a letter about several people needs one passphrase prompt,
        and ``--leave-out`` skips a person.
      - people - ``--diff`` shows what each changed row means, and a warning names
        each leaver who returns.
      - people - ``examples/people`` is a repository to copy. Its nightly play mails
        each waiting file and publishes the address book to LDAP, and its CA answers
        OCSP. It was tested with Thunderbird.
      - people - ``keyops_people_columns`` maps the list's columns to an export's
        headers or a directory's attributes. It can join a name, and read an account's
        status as a departure.
      - people - ``keyops_people_page_text`` replaces the page's steps with your own
        text.
      - people - ``waiting.csv`` and ``waiting.json`` in ``keyops_people_dir`` say
        where each waiting file and page goes.
      - people - after a lost device, the page and the summary say to send colleagues
        a signed message.
      - people - an order for several people gives each recovery agent one letter
        and one code, and the operator one command to repeat. Older versions of ``keyops-agent``
        answer the single letters, with each printed request ID as the code.
      - people - client certificates have the user principal name, if ``keyops_people_columns``
        maps ``upn``.
      - people - each file has its chain up to the root. Its page has that root's
        fingerprint, from ``keyops_trusted_roots`` or the issuer, the serial numbers
        of the certificates to select, and only the steps that apply.
      - people - notes have the format ``keyops-person/2``, which 1.4.0 cannot read.
        Upgrade all controllers of a vault before one of them runs ``people``.
      - people - the error for an address in two rows says how to list a shared mailbox.
      - people - the list may have ``proxyAddresses``, placeholders for no last day,
        and dates with the day or the month first, if their column shows which.
      - people - the order ``keyops_people_add_device`` serves a phone or a second
        computer, and revokes nothing.
      - people - the profile ``mobile`` gives each key its own file, with one page
        for all. ``keyops_people_profile`` sets the list's default profile.
      - people - the run and the agents' letters warn if a requested key was certified
        for an address that is now another person's.
      - people - warn once if new certificates name neither a CRL nor an OCSP responder,
        or last less than 180 days.
      - people - warnings name an unmapped column with a status or last day, a last
        row that looks cut off, and garbled or overlong names.
      - people - warns before the help desk's certificate expires, of waiting pages
        for its former key, and of delivered keys that a restored vault lacks.
      - people playbook - sets the job artifact ``keyops_result``, with the totals
        and each person's problem.
      - people, status - far fewer requests to a vault server. Run the playbook ``vault``
        again, which lets the archiver list ``freezes/`` and ``destroyed/``; until
        then, each key is looked up by itself.
      - people, status - name the people who have certificates of a former CA. ``keyops_rotate_before``
        moves them to the present one.
      - provision, rotate - the error for a wrong passphrase says how to change one.
      - roles - the description of ``keyops_keys`` refers to the options in ``docs/reference/keys.md``,
        instead of repeating their names.
      - rotate - warn of a key in use whose archive is written off, destroyed or frozen.
      - rotate - warn of changed names, changed permissions and ``state=absent``,
        which only ``provision`` applies to a key that is not due.
      - status - a delivered certificate has the state ``unrecoverable`` if its key's
        archive is written off, destroyed or frozen.
      release_summary: People get what they need to set up encrypted mail, which was
        tested with Thunderbird, and their certificates get the same revocations,
        CRLs and checks as those of servers. The playbook ``people`` serves further
        devices, reads HR exports, holds back suspicious rows, and makes far fewer
        requests to the vault. To upgrade from 1.4.0, install this release on all
        controllers of a vault, and run ``vault`` (for a vault server) and then ``provision``.
      security_fixes:
      - key_certificate, provision, rotate, people - if a CA certifies an archived
        key for signing, the run raises an alarm, freezes the key and names the certificate
        to revoke. Before, the key was used once the CA was corrected. ``people``
        also replaces such keys that it has already delivered.
    fragments:
    - adcs-templates.yml
    - add-device.yml
    - certificates-in-use.yml
    - change-a-key.yml
    - joint-letters.yml
    - late-revocations.yml
    - names-in-certificates.yml
    - old-keys-on-shared-hsm.yml
    - people-example.yml
    - people-pages.yml
    - people-requests.yml
    - people-result.yml
    - release.yml
    - removed-recovered-copies.yml
    - revocations.yml
    - roles-in-own-plays.yml
    - roles-link-to-key-options.yml
    - slips-in-the-list.yml
    - staff-exports.yml
    - unfit-keys.yml
    - waiting-deliveries.yml
    release_date: '2027-01-03'
  1.6.0:
    changes:
      breaking_changes:
      - SoftHSM2 - root may no longer write to another user's token. Set ``ansible_become_user``
        to the token's owner.
      - Upgrade step - if a step of a scheduled job can take more than a tenth of
        the job's ``timeout``, set ``keyops_step_timeout``. Otherwise the step can
        miss its new deadline. In the last or only batch, a step has half of the time
        that is left, if that is more than the tenth.
      - Upgrade step - if you are about to merge a copy into a restored vault, upgrade
        all controllers first. 1.5.0 misreads a change of agents that was merged for
        only some keys. See ``docs/how-to/restore-a-backup.md``.
      - Upgrade step - if you have scheduled jobs, run the role ``schedule`` again.
        Until then, the jobs work as before, without deadlines and batches. See ``docs/reference/schedule.md``.
      - Upgrade step - if you have variables whose names begin with ``keyops_keys__``,
        or one named ``keyops_provisioned``, rename them before the first run. A variable
        whose name begins with ``keyops_keys__`` is now added to ``keyops_keys``,
        unless your ``keyops_keys`` already uses such a variable. The role ``provision``
        now sets ``keyops_provisioned``. See ``docs/reference/keys.md``.
      - Upgrade step - if you run ``compromise`` for a theft, or ``retire_host``,
        without the duty ``migrator``, add ``migrator`` to ``keyops_vault_duties``,
        and put its login in ``keyops_officer_vault``. After the playbook ``vault``
        has updated the policies, no other duty can record a host's state, and the
        auditor cannot ban a key. See ``roles/vault/README.md``.
      - Upgrade step - if you send the agents the new ``keyops-agent``, which detects
        a forged letter about a handover or a lost agent, upgrade the controllers
        before the agents. The new ``keyops-agent`` asks for an officer's code that
        a controller with 1.5.0 does not print. To get the code for letters that you
        have already sent, run ``agents`` again. A script that pipes its answers needs
        a first line with that code. See ``docs/reference/keyops-agent.md``.
      - Upgrade step - if your own roles declare keys, let each role call ``apply``,
        and schedule your play, or move the role's list into the inventory. Otherwise
        nothing renews those keys. See ``docs/how-to/own-role.md``.
      - 'Upgrade step - if your own tasks need all hosts of a scheduled rotation at
        once, give the job the variable ``keyops_serial: 100%``, unless the job detects
        those tasks in ``keyops_rotation_notify``. The job warns if it cannot read
        some of those tasks, such as a role''s. See ``docs/reference/schedule.md``.'
      - compromise - it fails if the file from which a stolen key was archived is
        encrypted, has no item, and is older than that archive. If you have put an
        older key there, give its passphrase in ``keyops_audit_search``.
      - compromise - it fails while a ``crl_file`` whose key has no item still accepts
        a revoked certificate. If that service is gone, provision an item for its
        key with ``state=absent``.
      - keyops-agent - at a terminal, it asks for the officer's code before it hands
        over or repairs shares. Adapt scripts that answer through a pseudo-terminal.
      - keyops_keys - a variable whose name begins with ``keyops_keys__`` is now a
        list of keys. Rename your own, of which 1.5.0 warned as unknown. If ``keyops_keys``
        uses one of them, it is evaluated as before, with a warning.
      - people - ``waiting.json`` and ``waiting.csv`` leave out the files of people
        whom the list lacks, and those under an earlier spelling of ``keyops_people_dir``.
        A warning names them.
      - provision - the role sets ``keyops_provisioned``. Rename a result that your
        play registers under that name.
      - schedule - a scheduled ``rotate`` then also works in batches, unless the file
        of ``keyops_rotation_notify`` shows that it needs all hosts. If other tasks
        of yours do, give the job the variable ``keyops_serial=100%``.
      - schedule - deploy the files of the recovery agents before the role installs
        a job that needs them.
      - schedule - once the role has run again, a job waits for one step on a host
        for only a tenth of its ``timeout``, and at least 15 seconds. Set ``keyops_step_timeout``
        if a step needs longer.
      - vault role - with the updated policies, ``retire_host``, and ``compromise``
        for a host, need the duty ``migrator``.
      - vault server - after a task has waited for ``timeout`` in vain, later tasks
        try only once. If your play then starts or unseals the server, let it wait
        for that, for example with ``until``.
      bugfixes:
      - SoftHSM2 - a key or certificate that root wrote to another user's token was
        hidden from that user, so a rotation left a service without its key. Such
        writes are now refused, also in a play that changes the files' owner afterwards.
        Set ``ansible_become_user`` to the user that the error names.
      - agent, recovery, testing - a policy in ``module_defaults`` does not apply
        to the keys of agents, of requesters and of the test's CA.
      - agents - says how to replace an agent whose handover keeps failing.
      - all modules, prepare - if a host's Python does not start, the message and
        the summary give its error instead of "No start of json char found".
      - archive - gives a remedy for an imported, unextractable key on a token whose
        agents no longer have a quorum.
      - audit - KL036 and the manual no longer claim that the post-quantum layer protects
        an archived RSA, EC or X25519 key. It protects ML-KEM keys and disk keys.
      - compromise - A ``crl_file`` that the playbook cannot update, because its key
        is not in ``keyops_keys`` or its host has no ``keyops_trusted_roots``, is
        listed under "Left to do" and fails the run. The run used to pass while that
        host still accepted the revoked certificate.
      - compromise - ``--check`` no longer fails on the CRL of an expired CA whose
        key the real run replaces.
      - compromise - it exited with 0, without revoking or reporting, if a task file
        such as that of ``keyops_rotation_notify`` could not be loaded on any host.
      - compromise - it passed while a stolen, archived key without an item was still
        in its key file, if that was encrypted or outside ``keyops_audit_paths``.
      - compromise, retire_host - if a host's search reaches a limit, the remedy is
        to raise it, instead of making the host reachable.
      - fleet_audit - with ``outcome_dir``, the first 100 ``findings`` are followed
        by one of each type that they lack.
      - job_statistics callback - the file is no longer rewritten after every result.
      - key_export, people - each older certificate of a key has a ``localKeyID``
        of its own, so that ``openssl pkcs12`` no longer takes it for a CA's.
      - merge - if one key was archived again before the merge, a change of agents
        that the copy had completed is still restored for the other keys. Upgrade
        all controllers before such a merge, because earlier releases would use the
        copy's shares for that key too.
      - merge - names each order for a lost device that must be repeated, and each
        order of ``people`` that a repetition would start afresh.
      - modules - the value ``null`` for ``policy`` is no longer mistaken for an empty
        file if ``module_defaults`` reads the policy from a file.
      - people - ``examples/people`` gives up on a silent mail relay after two attempts,
        and names the OpenLDAP limit to raise for more than 500 entries.
      - people - ``examples/people`` puts a revocation on its CRL at once, and tidies
        expired certificates. For a CA that you have already created, repeat the commands
        ``bao policy write`` and ``bao write pki/config/auto-tidy`` of ``create-ca.sh``.
      - people - ``keyops_people_passwords_to``, ``keyops_letters_dir`` and the requester's
        passphrase and PIN count as not set if they use an undefined variable, as
        in 1.4.0. A warning names them.
      - people - a certificate that the issuer ``authority`` has revoked leaves the
        address book, even if a restored vault lacks the revocation.
      - people - a delivery that another run has just finished asks for a repetition,
        instead of new keys.
      - people - a departure names the certificates with the person's address that
        it has not covered.
      - people - a file of old keys serves all of a person's open orders, and has
        the keys that were delivered while the order was open. For those, the agents
        approve a new request.
      - people - a leaver whose row has the same placeholder as an earlier leaver's
        is no longer held back.
      - people - a lost device also bans and revokes the keys that a merge has brought
        back.
      - people - a person whose note has a newer release's format is refused. The
        note was skipped as damaged, and an older state was written after it.
      - people - a row that keeps neither an address nor a word of its name causes
        a warning, and a caution to the agents.
      - people - an ambiguous date no longer holds up a departure if the status shows
        it, or if both readings have passed.
      - people - an order by a leaver's address that is now another person's alias
        asks for the ID. It used to select that other person, whose keys a lost device
        then banned.
      - people - check mode now predicts that the policy refuses the recovery groups
        for a new decryption key.
      - people - if ``keyops_people`` uses an undefined value on every station, the
        playbook warns, and fails if it has an order. It used to skip all hosts in
        silence.
      - people - if a merge has restored the approvals for a history, the first repetition
        of its order now writes the file.
      - people - no longer says that revoked certificates stay valid, and says when
        an order waits for the person's row.
      - people - with several stations, the one whose list has the person carries
        out an order. Another station no longer blocks it, or fails because of it.
      - people, rotate - a due CRL that cannot be renewed causes only a warning if
        only delivered certificates need it, none names it, and no ``crl_file`` has
        it.
      - people, status, agents - the agents are no longer asked to approve an order
        that a departure or a later order has withdrawn.
      - playbooks - the closing summary and ``keyops_result`` group problems by cause
        before they cut the list, so a frequent problem no longer hides a rare one.
        Unreachable hosts come last, and take one line of the summary.
      - private_key, key_archive, audit, status - the printed command that requests
        a lost key names the owner in its record, so it also works if a role or task
        has set its own ``key_owner``.
      - provision - ``remedies`` includes the rotation that replaces another tool's
        certificate, if that differs from its item.
      - provision - the fact ``keyops_age_recipients`` keeps the identities of the
        run's earlier calls.
      - provision, rotate - ``ca_file`` and ``crl_file`` keep a root on which valid
        certificates depend if its item has moved to another host and got a new key
        there.
      - provision, rotate - a CA that only ``keyops_people_keys`` names, and that
        the run cannot evaluate or read, causes a warning. ``crl_file`` keeps its
        entries.
      - rotate - a shared decryption key that is not archived is no longer replaced
        on one host when nothing is due on the other.
      - schedule - ``KEYOPS_FAILED_KEYS`` names the declared keys that were not found
        or could not be read.
      - schedule - a job is no longer installed if its user or working directory keeps
        it from reading the recovery agents or a role that its playbook needs. Such
        a job failed in every run. Set the job's ``directory``. If the job can still
        serve other hosts, or lacks only the policy, the role warns.
      - schedule - a job that is terminated has a complete log, and names the hosts
        that had not answered. The failure hook's lists are grouped by cause before
        they are cut.
      - status - It no longer advises ``rotate``, ``provision`` or ``archive`` for
        a key that is not in ``keyops_keys``, which they skip.
      - vault server - a retry moves on to the next address of the server's name,
        so one sealed node no longer fails a run. HashiCorp Vault's statuses 474 and
        530 are retried.
      - vault server - a run waits for ``timeout`` only once while the server is down.
        Later hosts try once, and a success ends the outage.
      - vault server - listings use ``GET``, so they pass proxies that reject the
        method ``LIST``. They no longer ask OpenBao for pages, each of which cost
        it as much as the whole list.
      minor_changes:
      - all modules - a task fails with ``AnsibleNotKnown`` if a release of ansible-core
        would write the module to the host's disk.
      - all modules and roles - a run starts faster. The controller keeps the collection's
        bytecode in ``__pycache__``, and ansible-core 2.19 to 2.22 pack modules without
        parsing their files. The page on AWX shows how to compile a read-only installation
        beforehand. Run ``ansible-galaxy collection verify`` before the first play,
        because it reports those directories.
      - archive - The summary counts the hosts that had nothing to archive, and the
        keys that each pattern has matched.
      - audit - The new findings KL061 to KL063 (medium) report the loss, the expired
        certificate and the due CRL of such a key. The totals of keys and of expired
        certificates include it.
      - audit - reports a declared decryption key that hosts certify for different
        names, as KL009 with the severity ``medium``.
      - compromise - a former key of a CA that the run names is destroyed, unless
        its item has ``old_keys=keep``.
      - compromise playbook - a compromised host's current keys are banned before
        the vault's history is read, and the history is read once instead of four
        times.
      - documentation - the page "Everyday questions" shows how to list keys, archives
        and recoveries, and how to stop using the collection and keep the keys. The
        pages for a lost key, a stolen key and a restored vault are numbered steps.
      - 'keyops_keys - every playbook also manages the keys in each ``keyops_keys__NAME``,
        which is a list or ``{role: NAME}``. Add that line to the inventory for each
        role that declares keys.'
      - keyops_keys, key_archive - With the option ``match``, an item stands for the
        key files that an application writes to a directory. They are archived and
        audited, and a pruned one can be requested by its path.
      - modules - a module that changes a key warns if the host has ``keyops_policy``
        or ``keyops_vault`` and the task lacks that option. Set ``policy`` or ``vault``
        to ``null`` if that is intended.
      - modules - the action group ``keyops.lifecycle.policy`` lets ``module_defaults``
        set ``policy`` for all modules that accept it.
      - people - ``date_order`` in ``keyops_people_columns`` declares the order of
        day and month.
      - people - ``keyops_people_domains`` lists the firm's mail domains. Other addresses
        are left out and counted, and so are the rows of guests.
      - provision - the result ``keyops_provisioned.by_key`` has each key's ID and
        certificate, and whether either has changed.
      - provision - warns if hosts have one signing key outside a shared HSM, or certify
        one decryption key for different names, as a cloned machine does. The warning
        has the command that gives the clone its own key, and stays a warning with
        ``keyops_strict``.
      - provision, validate - warn if a role's ``vars/`` or an unrelated group hides
        a list of keys, and if two roles declare one key differently.
      - recovery_request - the whole event log is no longer read once the playbook
        ``agents`` has run on the vault. Before that, it is read once instead of twice.
      - request, recover - warn that a key without an item is written unencrypted,
        and with which owner and mode.
      - rotate - a host with nothing to do takes two or three tasks instead of four.
      - rotate - a scheduled job works in batches, so a run without time for all hosts
        still renews those that it reaches. The next one begins with the most urgent
        hosts and the remaining ones.
      - rotate - replaces a clone's decryption key without ``split_shared`` if ``keyops_rotate_key_ids``
        names it. That clone then no longer blocks the rotation of its original.
      - rotate, archive - Warn of a key that was provisioned or archived but is not
        in ``keyops_keys``, if it is lost, if today's agents cannot recover it, or
        if its CRL is due. These stay warnings with ``keyops_strict``.
      - schedule - a host whose step stays silent for a tenth of the job's ``timeout``
        is unreachable, and the others continue. ``keyops_step_timeout`` sets another
        deadline, also for other runs. Run the role again to update installed jobs.
      - schedule role - the manual now runs ``verify_log`` daily, because each run
        reads the whole log. Consider changing an hourly job.
      release_summary: Keys that a team's own roles declare are renewed, audited and
        recovered like the inventory's, and a scheduled job archives the keys that
        an application writes. The nightly ``rotate`` of a large fleet is faster,
        and continues past hosts that do not answer. An unsigned note in the vault
        can no longer destroy a CA's key. To upgrade from 1.5.0, install this release
        on all controllers of a vault, and run ``vault`` (for a vault server) and
        then ``provision``.
      security_fixes:
      - keyops-agent - a forged letter about a handover or a lost agent needed only
        the codes of the agents who would receive the shares. At a terminal, the agent
        must now also type the officer's code, which the playbook ``agents`` prints.
        Upgrade the controllers before the agents. A script that pipes its answers
        keeps working, with a warning.
      - people - a certificate from the vault enters the address book or a file's
        chain only if the station's receipt, an issuer or ``keyops_trusted_roots``
        vouches for it. If no CA is known, it is added with a warning. List the root
        of a former CA whose certificates are adopted or belong in histories.
      - people - a writer of the vault could put any path and address into ``waiting.json``,
        and any address into a CSR. Addresses now come from the list, and a path must
        be that person's file or page in ``keyops_people_dir``. The table leaves out
        a person without a valid row, with a warning.
      - provision, rotate - a ban, or a note that a host is out of service, no longer
        lets one host destroy a CA's key or an unarchived decryption key that another
        host declares with ``shared_hsm``.
      - recovery_request - a faulty or compromised host could return another request
        than the ordered one, and the playbooks printed its code. The controller now
        compares its keys, key owner, host, destinations and reason, and fails with
        ``RequestMismatch`` before it stores the request.
      - rotate - a ban or revocation no longer begins a rotation that destroys a CA's
        key on a token through ``destroy_unarchived``, unless the run names the key.
      - rotate, retire_host, key_rotation - a ban in the vault, which any scheduled
        job's login can write, no longer destroys a CA's key. ``rotate`` replaces
        the key and keeps it unused, or fails if the token would lose it at the switch.
        It prints the ``compromise`` command that destroys the key.
      - vault - where the log is signed, an event ``migrate`` without a known signature
        still closes the vault, but errors report that it is not signed, and omit
        its address.
      - vault role - the auditor can no longer ban a key or write a person's state,
        and only the migrator can record a host as compromised, retired or rebuilt.
        Run the playbook ``vault`` to apply this; older policies keep working. ``retire_host``,
        and ``compromise`` for a host, then fail without their documented duty ``migrator``.
    fragments:
    - banned-ca-keys.yml
    - clones-and-token-owners.yml
    - everyday-questions.yml
    - faster-start.yml
    - incidents-and-history.yml
    - issuers-and-backends.yml
    - keys-in-roles.yml
    - keys-of-applications.yml
    - merge-key-by-key.yml
    - modules-and-unlisted-keys.yml
    - narrower-duties.yml
    - officer-codes.yml
    - overlapping-orders.yml
    - people-after-merge.yml
    - people-directories.yml
    - people-example.yml
    - people-leavers.yml
    - people-notes.yml
    - people-preview-and-merged-approvals.yml
    - plays-of-1-4.yml
    - porting-guide.yml
    - post-quantum-claims.yml
    - preview-of-stolen-expired-ca.yml
    - problems-by-cause.yml
    - python-does-not-start.yml
    - schedule-unreadable-inputs.yml
    - scheduled-batches.yml
    - summary.yml
    - undeclared-keys.yml
    - undefined-staff-list.yml
    - vault-outages.yml
    release_date: '2027-01-04'
  1.7.0:
    changes:
      breaking_changes:
      - Upgrade step - if you have OpenBao 2.7 or later, run the playbook ``vault``.
        It lets the duties scan, which makes ``status``, ``audit`` and ``agents``
        faster. See ``roles/vault/README.md``.
      - Upgrade step - if you have a role named ``apply``, and its play lists ``keyops.lifecycle``
        under ``collections``, rename your role, or remove that entry from ``collections``.
        Ansible searches the listed collections first, so the play would run the collection's
        new role ``apply`` instead of yours.
      - Upgrade step - if you have copied the alerting rules for Prometheus, add ``KeyopsMetricsAreMissing``
        and ``KeyopsJobHasVanished`` from the current rules. Without them, no rule
        fires while the controller is down. See ``docs/reference/schedule.md``.
      - Upgrade step - if you have scheduled jobs, run the role ``schedule`` again
        to update their runner, which is the program that starts each job. Until then,
        the jobs lack the corrections that the changelog lists for that role. For
        example, a job can report success although its playbook ended early. Also,
        after a shared HSM did not answer, the next rotation does not move that HSM's
        hosts to the end of the run. See ``docs/reference/shared-hsm.md``.
      - Upgrade step - if you have your own variable named ``keyops_renew_before``
        or ``keyops_vouched_certificates``, rename it. The collection now reads both
        variables.
      - Upgrade step - if you want to use ``keyops_vouched_certificates``, first upgrade
        every controller that runs the audit, including those with scheduled jobs.
        The audit of 1.6.0 does not know the list, and freezes the keys of those certificates.
        See ``docs/reference/usage.md``.
      bugfixes:
      - ACME issuer - the CA's ``Retry-After`` is now also obeyed on HTTP 500, and
        for renewal information (RFC 9773), which the controller keeps for at most
        a day.
      - ACME issuer, acme_certificates - if two keys had the same names, the renewal
        for the second key lost its exemption from the rate limits of Let's Encrypt.
        The order for each key now names the certificate that it replaces.
      - ACME issuer, acme_order, acme_certificates - a delay that the CA demands after
        an order without ``replaces`` no longer holds back renewals for the same names.
      - SoftHSM2 - a play of 1.5.0 that runs as root on the token of a service's user
        works again. Root creates new keys and certificates as the token's owner,
        so the service can read them, and the play no longer needs to change their
        owner. The write is still refused if the task cannot create files as that
        user, for example because it does not run as root.
      - The playbooks ``compromise`` and ``rotate`` now replace a role's banned key
        that has a self-signed certificate, after its item has got other names and
        a CA as the issuer. Before, ``rotate`` asked for the role's play, and that
        play refused the banned key.
      - agents lookup - a file that was joined from the files of several agents gave
        only the last agent, without a message. A warning now names the ignored agents.
        The last agent also no longer receives the wrapping certificate or the post-quantum
        certificate of an ignored agent.
      - all modules - a task that ran out of memory on the controller failed with
        an empty message. It now names the cause, as do hosts and ``keyops-agent``.
      - all modules - if a host's Python did not start, the error could quote a last
        line without the cause, such as the advice of pyenv. The error now quotes
        the cause, such as ``command not found``.
      - archive - a host that had nothing to archive failed in 1.6.0 if it had an
        archived key outside ``keyops_keys``, and the run lacked the host's password
        or connection plugin. The run now warns that it has not checked that key,
        so a play of 1.5.0 works again. The first host of the play still needs its
        connection plugin and its login password, but not its ``ansible_become_password``.
      - archive - the keys that ``match`` selects are sealed and stored in smaller
        portions. A large backlog of RSA keys could exceed the deadline of a step
        in every run, so that none was archived.
      - archive, audit - a file name that is not UTF-8 no longer stops the archiving
        or the audit of a host. The file is named, and the other keys are processed.
      - audit - the findings KL026 and KL027 now have a remedy that fits a wrong variable,
        a missing directory, or a login that lacks a permission. Errors in ``keyops_audit_search``
        and ``keyops_audit_expiring_within`` name these variables.
      - audit, compromise, private_key_info - a CA with more than 5,000 recorded certificates
        made the search of its host incomplete, which failed the audit and left ``compromise``
        unfinished. A CA's records, and the old certificates and CSRs that the collection
        keeps, no longer use up ``max_results``. A private key in such a file is still
        found.
      - audit, fleet_report - reading a small file reserved memory for the largest
        allowed one, which is 2 GiB for ``audit.json``. No report was written on a
        controller with less memory. Files are now read in chunks.
      - audit, lifecycle_log_info - a lost head of the event log is reported once,
        even if it is expected several times.
      - 'audit, recover - if the ``certificate`` of a keystore''s item is the keystore''s
        own path, the audit passed although the keystore was missing, and the key
        could not be recovered as a keystore. The audit now reports the lost key as
        KL031 and fails, and recovery writes a keystore. If you have removed the keystore
        on purpose, give its item ``state: absent``, and run ``provision``.'
      - compromise - ``--check`` no longer fails for the ``ca_file`` or ``crl_file``
        of a key that has not been provisioned yet. It warns, as the real run does.
      - compromise - a playbook of 1.5.0 that imports ``compromise`` runs its later
        plays on the fleet again. This applies if the only work left is a ``crl_file``,
        or an encrypted file whose key has no item. The run still fails, and later
        plays on localhost are skipped.
      - compromise - a warning and the report name each host that has a stolen key,
        or a key of a person who has left, if the inventory lacks that host and it
        is not retired. A sliced AWX job reported that nothing was left to do. The
        warning and the report also name a host with a stolen signing key that is
        outside ``keyops_hosts`` and has no ``keyops_keys``.
      - compromise - if ``meta`` in one of your own tasks has ended a host while its
        stolen key was replaced, the report names that cause under "Failures".
      - compromise - the playbook succeeded although the vault recorded a stolen key
        as in use on a host that was not searched, because it is outside ``keyops_hosts``
        and has no ``keyops_keys``. It now fails and names the host. If a searched
        host no longer has a stolen key that the vault records there, the playbook
        warns, because the status goes on listing the key.
      - compromise - the playbook succeeded while a declared ``crl_file`` still accepted
        the stolen key's certificate, for example when a task in ``keyops_rotation_notify``
        ended the play. It now checks each ``crl_file`` after the update. If a file
        lacks the revocation, the playbook names the file in the saved report, and
        fails. For the keys of a person who has left, it only warns.
      - 'compromise - the report now names a stolen key on a token that was not searched,
        because the key''s item is deleted or has ``state: absent``. Before, the run
        succeeded and did not mention a signing key, or said that it had not found
        an archived key.'
      - key_archive - a certificate for the wrong kind of encryption, such as one
        that allows only ``encipherOnly``, no longer raises the alarm that an archived
        key signs. The key is still refused with ``UsageConflictRefused``.
      - keyops_host - the playbooks that take ``keyops_host`` now work on exactly
        that host if its name contains a space, a colon or a comma, or begins with
        ``!`` or ``&``. Ansible read such a name as a pattern, and ran the play on
        other hosts or on none.
      - people - a play of 1.5.0 that sends files by ``waiting.json`` or ``waiting.csv``
        works again after ``keyops_people_dir`` has changed to another path of the
        same directory, such as a symbolic link. 1.6.0 left out the files that were
        already waiting. The tables now list them, under the present ``keyops_people_dir``.
      - people - a run that was interrupted while it recovered a person's decryption
        keys could leave those keys on the station, and later runs without the order
        succeeded and kept them. The next run now removes these keys. Repeat the command
        of the order to recover them again.
      - people, key_import - a CSV cell of more than 128 KiB, such as a photo in an
        unused column, caused the whole list to be refused as invalid CSV. The list
        is now read.
      - people, rotate - if a due CRL cannot be renewed, a warning names the hosts
        that use it and that the inventory lacks.
      - playbooks - a command that a message prints now selects exactly its host.
        For a host named ``Clone of web1``, the printed ``--limit`` selected ``web1``,
        so the command replaced the key of the wrong host. A printed limit now ends
        with a comma, and a printed value of ``-e`` is in JSON if Ansible would otherwise
        split it.
      - playbooks - a role's list of keys that the playbooks cannot read no longer
        stops the other keys of its host, or the calls of other roles. The other keys
        are renewed, archived and audited, and the host then fails with an error that
        names the role and its line ``keyops_keys__NAME``. Until the list is corrected,
        the host is not retired, and no key is recovered on it without an item or
        explicit options.
      - playbooks - if a role's list of keys read a passphrase or PIN with the lookup
        ``password`` and a relative path, the lookup generated a new secret inside
        the installed collection. The playbooks, including ``recover``, now fail for
        that key, and process the other keys. A key also fails if the file with its
        secret is not found.
      - prepare - the role installed no python-pkcs11 for a host that has a ``pkcs11:``
        item in ``keyops_keys``, but no ``keyops_tokens``. It now installs the library
        if the host's interpreter is the virtual environment's, and warns if it cannot.
        The error for the missing library names ``keyops_has_tokens``, which a host
        needs if another role or play declares its keys.
      - provision - an existing key file that ``archive`` accepts, for example because
        of ``accept_declared_usage``, is now kept and archived. It was reported as
        not matching its item.
      - provision, rotate, compromise - a former root was dropped from ``ca_file``
        if the root's item had moved away from a host with a second CA. Services then
        rejected valid certificates below that root. The root is now kept while valid
        certificates depend on it.
      - provision, rotate, compromise - a sliced AWX job dropped a root from ``ca_file``,
        or a CRL from ``crl_file``, although a host outside the job's inventory had
        a valid certificate from that CA. Services then rejected that host. The root
        and the CRL are now kept. A warning names the host until it is retired with
        ``retire_host`` or its certificates expire.
      - 'provision, rotate, people - a run exited with 0 although ``meta: end_play``
        in one host''s own tasks had kept it from visiting or finishing other hosts.
        Those hosts now fail. A host that its own task has ended is named as unfinished,
        with a warning.'
      - recover - a key that was recovered under the name of an old key (``KEY.ID``)
        lacked its certificate, without which some applications cannot decrypt. The
        archived certificate is now written to a separate file, and later runs no
        longer warn that no rotation has replaced the key.
      - recover, restore_host - a directory that recovery creates for a key that ``match``
        selects now gets the item's ``owner`` and ``group``, so that the application
        can write in it.
      - recover, restore_host, key_recovery - a key that cannot be written to its
        destination no longer blocks the other keys. The run writes the other keys,
        and then fails and names the unwritten key. The approvals for that key remain
        valid.
      - request - if the path of a lost key that ``match`` had selected had a control
        character or more than 1,000 characters, the host's other lost keys could
        not be requested. They are now requested, and ``archive`` warns of the path.
      - request - the playbook refuses the path of a PKCS#12 keystore whose item does
        not declare a keystore. Before, ``recover`` refused that path only after the
        agents had approved.
      - request - the summary now explains how to see the request ID and the code,
        which Ansible hides with ``display_ok_hosts=false``.
      - 'restore_host - the playbook left out a PKCS#12 keystore that ``match`` had
        archived, and succeeded. It now restores the keystore if the item has ``format:
        pkcs12``. Without that option, ``archive`` warns.'
      - retire_host - an age identity file that another host may use, for example
        on a network share, now keeps all its identities. Before, the run removed
        the file's first identity, which is the one in use.
      - retire_host - the playbook warns if ``meta`` in an issuer's revocation tasks
        has ended the play before the host's keys were removed. The run used to end
        in silence.
      - 'retire_host - the report now names a key that stays on a token because its
        item has ``state: absent`` and ``provision`` has not removed it yet. Before,
        the run succeeded and did not mention that key.'
      - retire_host - with ``keyops_host_is_gone``, a deleted clone that had only
        a copy of another host's decryption key can be retired. Its name was refused
        as mistyped.
      - retire_host, private_key - if the run refuses to remove a PKCS#12 keystore
        with a decryption key, the error now gives a remedy that works.
      - rotate - a scheduled job of 1.5.0 works again if its ``keyops_rotation_notify``
        includes or imports a file with a task for all hosts, such as one with ``run_once``.
        In 1.6.0, that task saw only one batch, and the job still succeeded. The job
        now searches the files that are included with literal paths, and rotates all
        hosts in one batch if one of these files has a task for all hosts. If it cannot
        read some tasks beforehand, such as those of a role, it keeps its batches,
        and a warning names ``keyops_serial`` with the value ``100%``.
      - rotate - if ``keyops_rotate_before`` has a wrong value, the error now names
        that variable. It named a module's option.
      - rotate - in a run without batches, a host without keys and disks no longer
        fails if the run lacks its password or its connection plugin. The run warns
        that it has not checked the keys outside ``keyops_keys``. The first host of
        the play still needs its connection plugin and its login password.
      - rotate, key_rotation_info - a warning names the hosts that share a due decryption
        key, if the inventory lacks them and they are not retired. A sliced AWX job
        gave each host its own key without any message. The key is still replaced.
      - schedule role - a job exits with 124 at its ``timeout`` and with 143 on SIGTERM
        even if its user may not signal a local step under ``become``. It exited with
        74, and left other processes running.
      - schedule role - a job of 1.5.0 with a slow step works again, such as a ``rotate``
        with a ``timeout`` of five minutes and one step of 33 seconds. In the last
        or only batch of a play, a step now has half of the time that the job has
        left, if that is more than a tenth of ``timeout``. In earlier batches, a step
        still has a tenth of ``timeout``. ``keyops_step_timeout`` still overrides
        both limits.
      - schedule role - a job reported success if Ansible exited with 0 before one
        of the collection's playbooks had accounted for its hosts. The job now fails
        with status 70, and calls the failure hook. Run the role ``schedule`` again
        to update installed jobs.
      - schedule role - a log that cannot be written no longer stops the playbook,
        the metrics or the failure hook. The job does its work and then fails with
        status 74. Unexpected errors of the runner also reach the metrics and the
        hook.
      - schedule role - a play of 1.5.0 works again if it runs the role first, and
        deploys the files of the recovery agents later. If those files are missing,
        or a role that declares keys is missing, the role ``schedule`` warns and installs
        the job. It still refuses the job if the missing path is relative and the
        job has no ``directory``.
      - schedule role - a run that is skipped while the previous run is past its ``timeout``
        now fails with status 124 and calls the failure hook. It exited with 75, which
        systemd counts as a success, although no work was being done.
      - schedule role - a scheduled ``rotate`` could count a key as ``unchanged``
        and advance its expiry metric although its services had not been notified.
        Until its services are notified, the key now counts as ``failed``, and keeps
        its former expiry time.
      - schedule role - after ``ansible-playbook`` had died of a signal, its workers
        kept the job's lock, and every later run was skipped without an alert. The
        runner now ends those processes, and an orphaned worker no longer holds the
        lock.
      - schedule role - if ``ansible-playbook`` dies of a signal, the exit status,
        the metric and ``KEYOPS_STATUS`` are all 128 plus the signal's number. The
        metric and the hook had a negative number, which differed from the exit status.
      - schedule role - none of the manual's alerting rules fired while the controller
        was down, although the manual promised that. If you have copied those rules,
        add ``KeyopsMetricsAreMissing`` and ``KeyopsJobHasVanished`` from ``examples/prometheus/keyops.rules.yml``.
      - schedule role - the expiry metrics of a host that has left the inventory are
        dropped even while another host fails. The expiry metrics of a host that is
        unfinished or outside the job's ``--limit`` are now kept. Before, a successful
        run dropped them.
      - schedule role - the hosts of a shared HSM that hangs no longer wait for one
        deadline each, which could use up every run of a job. After one step on the
        HSM has missed its deadline, the other hosts' keys on that HSM fail at once
        with ``TokenError``, and their other keys continue. The next ``rotate`` takes
        the hosts of that HSM last; run the role ``schedule`` again for that.
      - schedule role - the role warned of an access issue if the directory for units
        or for crontabs did not exist.
      - schedule role - the runner of a scheduled job printed the path of its configuration
        as a Python list when a run failed.
      - schedule role - when jobs change from systemd to cron, their timers are stopped
        and disabled. Only the unit files were removed.
      - services - a key was never restored if its service rejected it only after
        the deadline of a step. The same or the next run now restores it. No run starts
        a second reload or restart of a service while an earlier one may still be
        running.
      - services - a reload, restart or check of a service that missed the deadline
        of a step made its whole host count as unreachable, which also stopped a CA
        on that host. If the host still answers, only the keys of that service now
        fail, and the summary names the service.
      - services - on an SSH host without systemd, a restart that missed the deadline
        of a step could end between ``stop`` and ``start``, and leave the service
        stopped. The restart now runs to its end.
      - signed_certificates and the issuer ``authority`` - the chain of a new certificate
        now includes an intermediate CA that has the same subject as its own issuer.
        Before, that intermediate was mistaken for a root and left out, so the run
        succeeded but clients could not verify the certificate. A certificate that
        was issued without its chain gets one at its next renewal.
      - status - a recent proof was called too old if its agent had since been reported
        as lost, or removed from the group and added again. The status now gives that
        reason.
      - status - a relative ``XDG_STATE_HOME`` no longer causes a warning about a
        missing directory.
      - status - the remedy for a damaged archive now mentions ``bao kv undelete``.
      - validate, key_export - the warning about password files in the installed collection
        advised moving them into the project, which could overwrite the real passphrase.
        It now advises keeping an existing file.
      - vault server - in 1.6.0, after one task had waited in vain for the server,
        later tasks tried only once. Each task now waits for the full ``timeout``,
        as in 1.5.0. So a later task, or a repetition with ``until``, can wait until
        the vault has started or is unsealed. The hosts of one task still wait only
        once together.
      - vault server - the error for an unavailable server states how long the host
        has really tried. It stated the whole ``timeout`` even after a single attempt.
      minor_changes:
      - all modules - a future release of ansible-core may lack an internal function
        that the collection uses. Only a task that needs the function then fails,
        with ``AnsibleNotKnown`` and the function's name. A task continues if it can
        work and protect its secrets without the function.
      - apply - the new role and the new playbook ``apply`` make a host match its
        keys in one run. They generate, archive and certify new keys, correct names
        and permissions, and renew or replace the keys that are due. Each certificate
        is ordered once, and each service is reloaded once. A play can call the role
        several times on a host.
      - apply role - with ``keyops_apply_recover=true``, a call first completes the
        approved recovery requests for its own items, with their passphrase, owner
        and mode. This recovers the keys of roles that the inventory does not describe,
        also on a reinstalled host.
      - apply, rotate - ``keyops_renew_before`` renews each certificate that was installed
        before the given time, with the same key and the usual rollback. You no longer
        need to move a certificate away to renew it. The module ``rotated_keys`` has
        the option ``renew_before``.
      - 'archive, audit - if an unknown key has overwritten a declared, archived key,
        the run that archives the new key warns, and the audit reports the former
        key as KL064 (``low``). The warning and the finding show the ``request`` command
        that recovers the former key next to the new key. If you no longer need the
        former key, run ``provision`` once with ``lost: replace``.'
      - audit playbook - a host takes one task instead of seven, unless a host has
        tokens or ``keyops_audit_fix``. The roles ``audit`` and ``report`` also take
        fewer tasks in your own play. A host with a wrong value in one of the audit's
        variables still fails, and its finding KL026 now names the variable.
      - examples/team - the role ``website`` calls ``apply`` and has no line in the
        inventory. The CI job renews its keys with the team's own play.
      - keyops_keys - an item with ``match`` accepts the option ``format``, with the
        values ``der``, ``combined``, ``pkcs12`` (with ``alias``) and ``age``. Recovery
        writes that format, also for keys that earlier releases archived. The module
        ``key_recovery`` accepts the same values. If a matching file would be recovered
        in another format or with another alias, ``archive`` warns and prints the
        option to set.
      - keyops_keys - the option ``match`` accepts one level of subdirectories, as
        in ``key-*/enc.pem``. If a pattern matches only subdirectories, the warning
        suggests a pattern with two levels.
      - keyops_keys - the option ``old_passphrase`` changes, adds or removes the passphrase
        of a key file. The roles ``apply``, ``provision`` and ``rotate`` re-encrypt
        the file, its successor and its old keys with the item's ``passphrase``, and
        reload no service for that. If a key file is not encrypted although its item
        has a passphrase, the error advises ``old_passphrase``.
      - keyops_vouched_certificates - this new variable (the option ``vouched_certificates``
        of the modules) lists self-signed certificates without a key usage. ``archive``,
        ``provision``, ``rotate``, ``apply``, ``import_keys`` and ``audit`` ignore
        the listed certificates as evidence of usage, so you can archive the decryption
        keys of programs such as hiera-eyaml and Shibboleth. If an unlisted certificate
        causes a refusal, the error prints the entry to add. The audit reports each
        listed certificate as KL065 (``low``). Upgrade every controller that runs
        the audit before you use the list.
      - people - if a new certificate is not added to the address book, the warning
        now states whether the person's former certificate stays published. The former
        certificate can stay after an upgrade from 1.4.0 if the issuer ``tasks`` certifies
        some of the keys. To prevent that, list that CA's root in ``keyops_trusted_roots``
        before the upgrade.
      - provision, rotate - a call from your own role now warns if the collection's
        playbooks would read other values from the role's list of keys (``keyops_keys__NAME``).
        The cause can be a fact, a lookup with a relative path, or a secret that only
        your play has. The names of a certificate may still use facts.
      - provision, rotate, recover - for a TLS key without ``verify``, the summary
        says that its service was "reloaded, not checked" or "restarted, not checked".
        A service such as nginx can accept a reload and keep its old certificate.
        Add ``verify`` to the key's item to detect that.
      - request, restore_host - for a lost key that has no item in the inventory,
        the playbooks print a ``request`` command with the key's path in ``keyops_request_places``.
        The playbooks ``request``, ``restore_host``, ``status``, ``agents``, ``recover``
        and ``compromise`` advise you to finish with the play that declares the key.
      - request, restore_host, recovery_request - if a key cannot be written to its
        destination file, the run warns before any agent is asked. The playbooks also
        warn of a key whose archived certificates will not be written.
      - retire_host - the playbook assesses only the archives of the retiring hosts,
        and its steps share one pass over the vault's records and event log. Each
        of its five steps assessed every archive, and read the whole log several times.
        With OpenBao 2.7, the pass uses the same cache as ``status``.
      - retire_host - the playbook warns of each ``crl_file`` that lacks the revocations,
        and of each certificate that it leaves valid although the status lists it
        as unfinished.
      - retire_host, compromise - with a vault server, check mode no longer lists
        all certificates and rotations once for each key.
      - retire_host, compromise, status - the search for a key's other holders skips
        the hosts that the vault's index of holders rules out.
      - retire_host, provision, rotate - the report of a retirement, and the refusal
        of a retired host, tell you to remove that host from the inventory.
      - schedule role - a job can run the playbook ``apply``, or your own play that
        calls the role ``apply`` several times on a host. The job keeps the expiry
        metrics of every call, also if a call does not run. It fails if the role reaches
        no host, or if the play has rescued or ignored a failure of the role. Run
        the role ``schedule`` again before you schedule a play that calls ``apply``,
        so that it installs the new runner.
      - schedule role - a scheduled ``rotate`` waits for a vault server that is down,
        and then continues. It stops waiting when a fifth of the job's ``timeout``
        is left.
      - schedule role - the alerting rules for Prometheus are shipped as ``examples/prometheus/keyops.rules.yml``.
      - schedule role - the failure hook of a scheduled job gets the services that
        have missed a deadline in ``KEYOPS_SLOW_SERVICES``.
      - schedule role - the role warns if a job's ``on_calendar`` matches no future
        date.
      - status - "Without verify" counts the TLS keys that have ``reload`` or ``restart``
        but no ``verify``. The JSON output lists them in ``certificates.unchecked``.
        Adding ``verify`` checks nothing until the next renewal, so the status prints
        the option with which ``rotate`` replaces and checks those keys now.
      - status, audit, agents - with OpenBao 2.7 or later, these playbooks ask the
        server once for the state of all objects, and keep unchanged public objects
        in the controller's state directory. Their number of requests then hardly
        grows with the history of the vault. For this, run the playbook ``vault``
        again. It lets each duty scan the prefixes that it may list, and the auditor
        also ``places/``. With the former policies, and with other servers, the playbooks
        work as before.
      release_summary: The new role and playbook ``apply`` make a host match its keys
        in one run, also from your own role. Several runs that succeeded without having
        done their work now fail or warn, and name what is left. With OpenBao 2.7,
        ``status``, ``audit`` and ``agents`` read only what has changed. To upgrade
        from 1.6.0, install this release on all controllers of a vault. Then run the
        playbook ``vault`` if you have a vault server, and the role ``schedule`` if
        you have scheduled jobs. If you have a role of your own named ``apply``, first
        read the porting guide below.
      security_fixes:
      - audit - an archived key that has certified itself as a root CA, with a key
        usage that allows signing, is now frozen. Before, the audit only raised an
        alarm.
    fragments:
    - 1.7.0.yml
    - acme-rate-limits.yml
    - alerting-rules.yml
    - apply-recover.yml
    - apply.yml
    - audit-of-self-signed-certificates.yml
    - audit-tasks.yml
    - bounded-reads.yml
    - clearer-remedies.yml
    - compromise-check-mode-unprovisioned-member.yml
    - compromise-later-plays.yml
    - failed-interpreter.yml
    - former-certificate-warning.yml
    - hosts-without-work.yml
    - incident-obligations.yml
    - included-notify-files.yml
    - intermediate-named-as-its-issuer.yml
    - joined-agent-files.yml
    - long-csv-cells.yml
    - match-formats.yml
    - match-subdirectories.yml
    - matches-of-applications.yml
    - missing-private-names.yml
    - old-passphrase.yml
    - overwritten-keys.yml
    - people-unlogged-recovery.yml
    - prepare-token-keys.yml
    - printed-commands.yml
    - proof-of-returned-agent.yml
    - recovery-destinations.yml
    - renew-now.yml
    - reports-read-a-scan.yml
    - retire-shared-identity-file.yml
    - retirement-history.yml
    - role-line-differences.yml
    - runner-cleans-up.yml
    - schedule-apply.yml
    - schedule-later-files.yml
    - search-history.yml
    - slow-services.yml
    - softhsm-token-of-a-service.yml
    - step-deadlines.yml
    - stolen-self-signed-role-key.yml
    - team-example-apply.yml
    - unchecked-reloads.yml
    - unknown-hosts.yml
    - unreadable-role-list.yml
    - unsearched-token-keys.yml
    - vault-outage.yml
    - verdict-on-hosts.yml
    - vouched-certificates.yml
    - waiting-table-links.yml
    objects:
      role:
      - description: Make a host match its keys
        name: apply
        namespace: null
    release_date: '2027-01-05'
  2.0.0:
    changes:
      breaking_changes:
      - '**1a. Every user: a wrong result now fails the run.** Most of these were
        warnings, so no failure hook ran. A *problem* fails no task: the run does
        all its work, lists its problems after the recap, and exits with status 2.
        A *refusal* stops one step for one key, and fails its task. Both print a remedy.
        Follow it, or add the printed entry to ``keyops_audit_accepted``, which every
        playbook now honours. To *accept* something, below, means to add that entry.
        ``docs/reference/messages.md`` lists every problem and refusal. Before you
        upgrade, correct what your runs warn of. Then follow ``docs/how-to/upgrade.md``,
        and read the groups below that apply to you: 1 every user, 2 scheduled jobs,
        3 a vault, 4 your own roles or module calls, 5 a CA, 6 HSMs, 7 people, 8 incidents,
        9 scripts.'
      - '**1b. Every user: move secrets out of the collection before you upgrade.**
        The lookup ``password`` with a relative path has written them into the installed
        collection''s directory ``playbooks``, where the upgrade deletes them. Move
        each such file into your project, and give the lookup that absolute path.
        A secret in the collection now fails the run, and encrypts no new key or export.'
      - '**1c. Every user: upgrade all controllers together,** including CI jobs and
        execution environments. A host''s state files in ``served/`` and ``replaced/``,
        and a CA''s in ``revoked/``, are now always written in their newest format,
        so that each has one form. If a controller before 1.7.0 reports such a file
        as damaged, upgrade that controller, and do not remove the file.'
      - '**1d. Every user: input that would be ignored fails the run,** so a misspelt
        policy or recovery group no longer leaves a forbidden or unarchived key. Examples
        are an unknown ``keyops_`` variable, a variable next to a wrapper playbook,
        a hidden list of keys, a selected key that no item has, ``regenerate`` under
        ``apply``, an optional variable that uses an undefined value (add ``default('''')``),
        and a value of ``-e`` that was cut at a space. A host with an unknown variable
        gets no first key. An unknown name with ``-e`` stops a run by hand before
        any work, except ``compromise``. Run ``validate``, correct what it lists,
        and give your own variables another prefix. Set ``keyops_strict`` only for
        ``validate``. In other runs, it now stops only the hosts that have a mistake,
        so that the others are renewed; to stop a whole pipeline, run ``validate``
        first. ``adopt`` fails if a host lacks a directory of ``keyops_audit_paths``,
        because a misspelt path would leave keys out. Correct the path, or set ``keyops_audit_search:
        {missing_paths: ignore}``.'
      - '**1e. Every user: ambiguous input is refused,** because it gave another result
        than you intended. Put names that YAML reads as a number or a boolean in quotes,
        as in ``key_owner``, ``alias`` and ``subject``; if keys were archived under
        the number that the error shows, quote that number. For a period such as ``6m``
        in ``expires_in``, ``expiring_within`` or ``secret_id_ttl``, write ``6min``
        or ``6mo``; for a vault server, write months as days. Move a period such as
        ``30d`` from ``keyops_renew_before`` to ``keyops_rotate_ahead``. In an item
        without ``purpose``, move ``subject`` and the other options of the CSR into
        ``request``. Move ``key``, ``usage``, ``passphrase`` and ``pin`` out of ``request``.
        Declare each key in one list only: if ``keyops_keys`` gathers variables by
        a prefix, leave out those named ``keyops_keys__NAME``, which the playbooks
        add themselves.'
      - '**1f. Every user: overdue or undone work fails the run,** so you learn of
        it before a certificate expires. Examples are a successor that waits too long
        for a manual CA, a key past an enforced cryptoperiod, ``provision`` without
        ``rotate``, a lost certificate, a renewal that you asked for and that is impossible,
        and a key file that every user can read or that has lost its SELinux type.
        Follow the printed remedy. If your CA is slow, increase ``keyops_rotate_ahead``.'
      - '**1g. Every user: a key without an item fails the run once it is overdue,
        lost or unrecoverable,** so an item that was deleted by mistake is noticed
        in time. The same applies to a volume. For each key whose item you have deleted
        on purpose, run ``apply`` once with ``state: unmanaged``. Schedule the plays
        that declare your other keys.'
      - '**1h. Every user: a missing key is not replaced unasked** while its certificate,
        CSR or successor remains, so a deleted key or an unmounted store is noticed.
        Restore the key, or set ``lost: replace`` in its item for one run. That includes
        a path whose key you have removed with ``state: absent``. A reinstalled host,
        which has none of these files, gets new signing keys as before.'
      - '**1i. Every user: a working key or certificate is not replaced by a less
        usable one,** so a renewal cannot break a service. A new certificate is refused
        if it lacks a requested name, a chain, any alternative name or a verifiable
        signature, or is no longer under ``keyops_trusted_roots``. Another is ordered
        after 1, 2 and 4 days. If the pair in use is banned, is revoked or expires
        within two days, the new one is installed, and the run fails. A rotation is
        refused if SSH or TLS 1.3 could not use the new key; a due certificate is
        then renewed with the present key. Correct what the message names. Before
        you change to another CA, list its root in ``keyops_trusted_roots``.'
      - '**1j. Every user: a certificate that does not match its item fails the run,**
        also if an earlier release has installed it, because clients may reject it.
        Examples are a missing name or extension, a first certificate that names a
        host only in its common name or whose signature cannot be verified, a self-signed
        certificate in an item with a CA, and a file ``chain`` that cannot be written.
        Correct the item, which often needs a ``purpose``, or correct the CA and renew
        the certificate with ``keyops_renew_before``. A certificate that ``cryptography``
        cannot parse, such as one with Java 8''s ECDSA signature, is kept and fails
        the run too, because its names cannot be checked. Replace it with the printed
        command, or set ``issuer: false`` and ``certificate`` in its item.'
      - '**1k. Every user: another tool''s certificate is replaced if it lacks a name
        or an extended key usage of its item,** so that the host matches the inventory.
        ``apply`` does that only if the item has an issuer, and the new certificate
        comes from the same CA and has all names and purposes of the present one.
        Otherwise the run fails. Before you upgrade, look for the warning "another
        tool installed this certificate", and correct an item that asks for more than
        its service needs. To leave a certificate to the other tool, set ``issuer:
        false`` and its path as ``certificate``.'
      - '**1l. Every user: a service must serve its new certificate,** so a reload
        without effect is noticed. ``verify`` is repeated in every run until it has
        passed. The first run after the upgrade checks each key with ``verify`` once,
        without a reload. A first certificate may stay unserved for a day. After it
        has reloaded a TLS server without ``verify``, the host connects to that service''s
        own TCP sockets, and fails if the old certificate is still served. The old
        key stays until then, and also while all its services are stopped. Fix or
        restart the service, correct ``verify``, or set ``verify: false``.'
      - '**1m. Every user: a key is not renewed while systemd cannot reload its running
        unit,** because the run took that for a failed service and restored the previous
        key. Move such a unit from ``reload`` to ``restart``; ``systemctl show -p
        CanReload UNIT`` finds it. A pair that is banned, is revoked or expires within
        two days is still replaced.'
      - '**1n. Every user: a signing key that another host has too fails the run,**
        so that a cloned host cannot sign as its original. The key gets no first certificate,
        and none for other names. Run the printed command, which gives the clone its
        own key. If hosts share a key file on purpose, accept ``cloned-signing-key``.'
      - '**1o. Every user: a decryption key needs an archive,** so that its data cannot
        be lost with it. On a host without ``keyops_recovery_groups``, none is generated,
        and an existing one fails the run and gets no successor. Without ``keyops_vault``,
        the audit reports it as KL010. Set both variables, or ``archive: false`` in
        the item. The module ``private_key`` is exempt.'
      - '**1p. Every user: key files that others may need are kept.** ``state: absent``
        fails for a file that another host may use on shared storage. Set it on all
        hosts of the file, or delete the item; for a separate copy, add ``destroy_unarchived:
        true``. A replaced Ed25519 SSH key stays, as an RSA one does, because age
        may have encrypted data to it; ``old_keys: expendable`` removes it. An old
        key that is past its retention period and that no run will archive fails the
        run: set ``old_keys`` to ``keep`` or ``expendable``.'
      - '**1q. Every user: a new PEM key that is named like a keystore is refused,**
        because Java cannot open it. For a name that ends like ``.jks`` or ``.p12``,
        give the same path as ``certificate`` to get a keystore, or choose another
        name. Existing files are not affected.'
      - '**1r. Every user: a run that sends a PIN or passphrase fails if sudo logs
        its input,** because that log records the secret. So does ``prepare``. Add
        the printed line to sudoers.'
      - '**1s. Every user: the list of exceptions cannot use a host''s facts,** because
        a compromised host could then hide its own findings. Write ``keyops_audit_accepted``
        in the inventory without facts or ``hostvars``, and use ``inventory_hostname``
        for the host''s name.'
      - '**1t. Every user: install the controller''s libraries again,** also in CI
        jobs and execution environments. A policy needs ``jsonschema`` 4.10 or later.
        A vault server needs ``urllib3`` 2.2 or later and ``certifi``, and no longer
        ``hvac`` or ``requests``, so it is reached in one way with or without a proxy.
        Run ``pip install .`` in your clone, or install ``requirements.txt`` or ``requirements-openbao.txt``.
        Hosts need nothing new. A SOCKS proxy and a login in ``.netrc`` are no longer
        used for a vault server; use an HTTP proxy, with its login in ``https_proxy``.'
      - '**2a. Scheduled jobs: run the role schedule again.** That updates the jobs''
        runner, which has this release''s corrections for the expiry of secret IDs
        and for the metrics of a job ``apply``. The role now fails for an ``on_calendar``
        without a future date, because that job would never start. Correct the date,
        or accept ``timer-never-starts`` if you start the job yourself.'
      - '**2b. Scheduled jobs: a job with the playbook apply works in batches,** as
        one with ``rotate`` does, so a host that hangs or a short time limit does
        not leave every certificate unrenewed. If your own tasks need all hosts at
        once, and the job does not detect that in ``keyops_rotation_notify``, give
        the job the variable ``keyops_serial: 100%``.'
      - '**2c. Scheduled jobs: the status and the audit fail for everything that needs
        a person,** so a passing report means a healthy estate. Both fail for a lost
        or overwritten key, an alarm, an unfinished incident, an expired, revoked
        or banned certificate in use, and an expired CRL in a ``crl_file``. They also
        fail for an agent who is lost or whose certificate expires within 15 days,
        an escrow deposit that has lacked a key for 120 days, and a group whose quorum
        has lacked its first proofs for 30 days, or current ones for 183. In these
        cases, KL016, KL033, KL035, KL058, KL059, KL061, KL062 and KL064 are ``high``.
        Run both once by hand, and follow their remedies or accept the findings. The
        status now reads ``keyops_audit_accepted`` too.'
      - '**3a. A vault: on a server, run the playbook vault first.** It updates the
        duties'' policies, and existing logins stay valid. A refused read now fails
        with ``VaultForbidden``, so a report that succeeds has seen everything that
        it depends on. ``audit`` requires the auditor''s login; with another one,
        it fails instead of reporting KL027. A policy of your own must grant what
        the role''s policy for that duty grants; only the rights to scan are optional.
        Check in particular that each duty that writes, also the auditor, reads ``MOUNT/config``,
        that the archiver reads ``approvals/proof/*``, that the restorer reads and
        lists ``signing/chain/*``, and that the restorer and the destroyer list ``holds/``.
        To test a policy, run ``check_vault`` with ``keyops_duty``, which now fails
        for a missing right, and needs ``update`` on ``sys/capabilities-self``. A
        successful ``status`` is no such test.'
      - '**3b. A vault: only the playbook vault creates a SQLite vault,** so a wrong
        path fails and cannot start a second one. The option ``create`` of ``keyops_vault``
        and of the modules'' ``vault`` defaults to ``false``. An existing vault needs
        no step. Create a new one with that playbook, also before you schedule a job
        or accept a new vault with ``merge``. In a test with a temporary vault, set
        ``create: true``. ``migrate``, ``deposit`` and the role ``testing`` still
        create their files.'
      - '**3c. A vault: a SQLite vault on a network file system fails the run,** because
        SQLite can corrupt it there. An existing one is still used, and no new one
        is created. Move the file to a local disk, or migrate to a vault server. If
        only one controller uses a reliable share, accept ``vault-on-network-file-system``.'
      - '**3d. A vault: a run fails if the vault is stale or may be the wrong one,**
        so missing bans, holds and keys are noticed. After a rollback, a run does
        its work and then fails, and a recovery only warns; accept the rollback with
        the playbook ``merge``. A run also fails if it cannot write its notes to the
        vault, or cannot check for a rollback. ``status`` and ``audit`` fail for a
        vault that was created anew at a known address; if you intended that, run
        ``merge`` once with ``-e keyops_accept_new_vault=REASON``. No key is generated
        or archived in a vault that has none of a host''s archived keys; for a host
        that uses two vaults on purpose, accept ``host-has-another-vault``.'
      - '**3e. A vault: a key that is left unarchived, or less protected than declared,
        fails the run,** so a passing run means that every key can be recovered. Examples
        are an old key that cannot be read, an age identity that cannot be archived,
        a key that a pattern skips, an overwritten key, an absent device in ``keyops_disks``,
        and shares for an agent whose handover was declined. Follow the printed remedy.
        Accept the problem for a key that you keep elsewhere, and ``disk-is-absent``
        for removable disks. The role ``archive`` also fails for an item without ``usage``,
        which it skipped: set that, or ``archive: false``. It also fails if the directory
        of an item with ``match`` does not exist, because the application may write
        its keys elsewhere. Correct the path; if the application has not started yet,
        run ``apply`` instead, or accept ``pattern-directory-missing``.'
      - '**3f. A vault: an item that would not bring its key''s file back fails the
        run,** so you learn of it while the file still exists. That is a matched keystore
        without ``format``, a file with its certificate whose item does not declare
        that, a keystore with legacy ciphers or another ``alias``, and unencrypted
        DER whose item has a ``passphrase``. The key is archived all the same. Set
        the option that the message names.'
      - '**3g. A vault: nothing is archived on incomplete evidence,** so that no signing
        key enters the vault, and no key gets the wrong owner. An import archives
        nothing until every listed file opens; correct the list, or accept a file
        whose password is lost. Give each owner in the list one spelling. If the list
        has an unknown column and no column ``owner``, rename that column or add an
        empty one. An import also fails at its end for refused and dual-use keys.
        A new key that only ``accept_declared_usage`` confirms is refused while a
        certificate or SSH file that may show that it signs cannot be read; repair
        or move that file.'
      - '**3h. A vault: a key does not pass to another person when its item names
        a new owner,** so that person cannot request it. For another person, run ``rotate``
        with the printed key ID. For the same person or service under a new ``key_owner``,
        set the item''s new option ``former_owner``. Old keys stay in their owner''s
        history.'
      - '**3i. A vault: hosts that read the same data keep one decryption key,** so
        no data reaches a host that cannot read it. A key is not replaced, unless
        it is banned or revoked, while a host that shares it is neither in the inventory
        nor retired. Run ``retire_host`` for a host that is gone or was renamed. No
        key is generated where such a host had an archived key for the same ``key_owner``;
        recover that key, or set ``lost: replace`` for one run. None is generated
        if another host has one for the same email address, and hosts that already
        have different keys fail; share one key with the printed command. In each
        case, ``split_shared: true`` in the item allows separate keys, as for a host
        in another inventory or job slice. A clone''s copy of a decryption key fails
        the run until the printed command gives the clone its own.'
      - '**3j. A vault: keys are sealed only to groups that are in use, or that the
        playbook agents has recorded,** so a missing or wrong file cannot change who
        can recover them. After you change or add a group, run ``agents`` once before
        ``apply``, ``archive`` or ``people``. On a vault server, that needs the duty
        ``migrator``. Unchanged groups need no step. A group whose change was declined
        is refused too, and no decryption key is generated for a refused group. Archived
        keys get a changed group only through its handover or resharing, unless the
        group has lost its quorum. For the lookup ``agents``, save each agent as a
        separate file, and give an absolute path if a relative one leads to different
        agents in the working directory and next to the inventory.'
      - '**3k. A vault: an archived key leaves its host only after a quorum has once
        proven that it can decrypt,** so its last usable copy is never removed. This
        concerns ``state: absent``, ``regenerate``, ``retire_host`` and the retention
        of old keys. Banned and delivered keys are exempt, as are items with ``destroy_unarchived``
        or ``old_keys: expendable``. If your agents have never answered a letter that
        asks for a proof, run the playbook ``agents`` and collect their replies. The
        role ``testing`` proves for its agents.'
      - '**3l. A vault: agents with post-quantum keys need that layer on their shares.**
        If the controller cannot add it, the run fails, and no disk key is enrolled,
        because backups would keep the unprotected shares. Install ``cryptography``
        48 or later on the controller, and run ``agents``.'
      - '**3m. A vault: a recovery withholds a key that would not return as it was,**
        so that no key loses its passphrase or its owner. For a key without an item,
        run the printed command of your own play, declare the key, or give its destination
        in ``keyops_recover_keys`` or ``keyops_recover_into``. A path in ``keyops_request_keys``
        is not enough. A key that was encrypted needs a ``passphrase`` in its item;
        to get it unencrypted, write ``passphrase: ''''`` there, and not in a variable.
        An age identity needs a destination without ``passphrase``, or with ``format:
        der``, because age could not read the result.'
      - '**3n. A vault: a recovered key gets its certificates,** so that its owner
        can use it. If its item names no certificate, they are written to the new
        file ``KEY.crt``, unless the key''s directory still has them. To choose the
        file, set ``certificate`` in the item.'
      - '**3o. A vault: an incomplete request, recovery, hold or merge fails at its
        end,** so a passing run has left nothing out. Examples are a frozen key, a
        person''s keys with another owner, unwritten letters, another ``expires_in``
        for an open request, and the objects of an untrusted copy. Follow the printed
        remedy. ``restore_host`` fails while a lost key has neither an item nor a
        known play; declare it, with ``state: absent`` if you do not need it. ``recover_data``,
        and ``data_recovery`` with ``seal`` and ``on_failure: fail``, do not seal
        a directory while data stays encrypted.'
      - '**3p. A vault: a hold on an owner covers their later keys too,** so the playbook
        ``hold`` needs no schedule. Repeat the command once for each hold that an
        earlier release has placed with ``keyops_key_owner``. To hold only some keys,
        name their IDs.'
      - '**3q. A vault: the agents'' single steps are removed.** Agents answer letters
        with ``keyops-agent``, and the officer runs the playbook ``agents``. So no
        agent needs Ansible or a copy of a SQLite vault, in which destroyed keys survive.
        First import each copy that an agent has signed in with the playbook ``merge``,
        and then delete all copies. Send the agents the new ``keyops-agent``; a joint
        letter has no instructions for one before 1.5.0, which refuses it. They keep
        their keys and directories. An agent whose keys came from other tools, or
        were named in variables, runs ``keyops-agent check --key KIND LOCATION`` once
        (``docs/for-agents.md``). Entries 3r to 3v name what replaces each step.'
      - '**3r. A vault: agents enrol with their own program.** The playbook ``enrol``
        and the role ``agent`` are removed. Run ``keyops-agent enrol NAME``, where
        ``NAME`` replaces ``keyops_agent``. ``--dir`` replaces ``keyops_agent_dir``,
        ``--days`` replaces ``keyops_agent_days``, and ``--accept-finding`` replaces
        ``keyops_agent_accept_findings``. ``--key`` replaces ``keyops_agent_encryption_key``,
        ``keyops_agent_signing_key``, ``keyops_agent_wrapping_key`` and ``keyops_agent_post_quantum_key``.
        ``--algorithm`` replaces ``keyops_agent_encryption_algorithm``, ``keyops_agent_signing_algorithm``,
        ``keyops_agent_wrapping_algorithm`` and ``keyops_agent_post_quantum_algorithm``.
        The command prompts in place of ``keyops_agent_passphrase`` and ``keyops_agent_pin``.
        ``keyops_agent_certified`` and ``keyops_agent_on_card`` have no replacement.'
      - '**3s. A vault: agents approve by answering a letter.** The playbooks ``approve``
        and ``approve_decision`` are removed. The agent runs ``keyops-agent answer``
        on the letter that ``request`` or ``agents`` writes. The letter replaces ``keyops_expected_owner``
        and ``keyops_request_file``, and ``--allow-file`` replaces ``keyops_agent_allow_file``.
        In place of ``keyops_approve_without_asking``, a test uses the role ``testing``,
        or pipes the code and the passphrase to the command. If your own tasks call
        ``recovery_request`` and then ``key_recovery`` or ``data_recovery``, set ``letters:
        true`` in each of them, so that the letters are written and the replies are
        read.'
      - '**3t. A vault: letters replace request files.** No ``*.request`` file is
        written or read. The vault backend ``request_file`` is removed, as are the
        option ``agent_files`` and the return values ``agent_files`` and ``former_agent_files``
        of ``recovery_request``; set its option ``letters``. For a pending request,
        run ``request`` again to get its letters. With a vault server, ``agents``
        writes letter files if you set ``keyops_letters_dir``. A recovery still reads
        the ``*.approval`` files in ``keyops_agent_files``.'
      - '**3u. A vault: the playbook agents changes a group.** The playbooks ``hand_over``,
        ``replace_agent``, ``reshare``, ``take_over`` and ``complete_handover`` are
        removed. Edit the group in ``keyops_recovery_groups``, and repeat ``agents``
        until it succeeds. The group''s ``name``, ``agents``, ``threshold``, ``lost``,
        ``successors``, ``recipient`` and ``prover`` replace ``keyops_group``, ``keyops_new_agents``,
        ``keyops_successor_file``, ``keyops_new_threshold``, ``keyops_lost_agent``,
        ``keyops_predecessor``, ``keyops_recipient``, ``keyops_recipient_file`` and
        ``keyops_prover``. ``keyops_hand_over_without_asking`` has no replacement.
        ``agents`` finishes a change that the removed playbooks have begun, if you
        first set ``lost``, ``successors``, ``recipient`` and ``prover`` to the agents
        whom they were given. With another recipient or prover, it begins again, so
        a further machine gets a quorum of shares. For the shares of an ML-KEM key,
        the recipient must stay in the group until the change is complete; remove
        that agent in a second change.'
      - '**3v. A vault: the playbook agents also unfreezes, asks for proofs and protects
        shares.** The playbook ``lift`` is removed, with ``keyops_key_id``, ``keyops_freeze_id``
        and ``keyops_lift_without_asking``. Run ``agents`` with ``keyops_unfreeze``
        and ``keyops_reason``; the approvals so far still count. In place of the playbook
        ``prove``, ``agents`` asks for proofs when they are due, and at once if you
        set ``keyops_proof_sample``. In place of the playbook ``protect``, it adds
        the post-quantum layer as soon as the inventory has the agents'' post-quantum
        certificates.'
      - '**3w. A vault: the agents'' program is as strict on a pipe as on a terminal.**
        ``keyops-agent answer`` asks for the officer''s code of a handover or a lost
        agent, so that a script cannot sign a forged letter. Add that code as the
        first line of the piped answers; the playbook ``agents`` prints it, also for
        letters that are already sent. ``enrol`` and ``passphrase`` refuse a very
        weak new passphrase, even if it is repeated, so choose a stronger one. Existing
        passphrases still work.'
      - '**4a. Own roles and module calls: the inventory no longer names a role.**
        The line ``keyops_keys__ROLE: {role: ROLE}`` read a role''s variables from
        outside the play, and wherever it read other values than the play, keys leaked
        or expired. A leftover line fails its host at the end of each playbook, and
        that host''s items with ``match`` are not processed. Take one of two steps;
        neither changes a key or a certificate (``docs/how-to/own-role.md``). Either
        delete the line, let the role pass its own list to ``keyops.lifecycle.apply``
        in place of ``provision``, and schedule your own play, because the collection''s
        playbooks do not renew those keys. Or replace the line with the role''s items,
        move the variables that they use into the inventory, and let the role call
        ``keyops.lifecycle.apply`` with ``keyops_keys: "{{ keyops_keys__ROLE }}"``.
        Your jobs then renew the keys as before. If the role sets ``keyops_issuer``
        or ``keyops_key_owner`` in its ``vars/``, give the moved items the options
        ``issuer`` and ``key_owner``.'
      - '**4b. Own roles and module calls: run each of your plays once,** from the
        project''s directory. The run describes its items in the vault, so that ``status``,
        ``audit``, ``restore_host`` and ``compromise`` know those keys and print the
        command for their play. A play now fails if a role does not pass its list
        of keys, if two roles declare one key differently, or if your own task ends
        an unfinished host, because work would be left undone. Pass the list as ``keyops_keys``,
        declare each key once, and use ``when`` in place of ``meta: end_host``, ``end_batch``
        or ``end_play``.'
      - '**4c. Own roles and module calls: modules use their host''s vault and policy,**
        so no task overlooks a ban or a rule. A task without the option ``vault``
        or ``policy`` uses ``keyops_vault`` or ``keyops_policy``, with only the login
        of the module''s duty. Your plays need no ``module_defaults`` for them. Where
        a task must work without them, for example before the vault exists, set ``vault:
        null`` or ``policy: null``.'
      - '**4d. Own roles and module calls: a renewal runs your pending handlers only
        if the play listens for it,** with a handler for ``keyops key rotated``. Without
        one, your handlers run in the same order on the day of a renewal as on any
        other day. If the tasks of ``keyops_rotation_notify`` notify a handler that
        reloads a service, end them with ``ansible.builtin.meta: flush_handlers``.'
      - '**4e. Own roles and module calls: an issuer replaces the task file for rotations.**
        Replace ``keyops_rotation_certify: FILE`` with ``keyops_issuer: {tasks: FILE}``,
        which can also obtain first certificates, wait for an approval and revoke.
        If the host has another default issuer, set ``issuer: {tasks: FILE}`` in the
        items that had ``issuer: false``. Each such item needs a ``request`` or a
        ``purpose``; set ``issuer: false`` in an item that is to get no certificate.
        With a leftover variable, the run fails, and successors wait for their certificates.'
      - '**4f. Own roles and module calls: duplicate and unused plugins are removed,**
        so each job has one name. For ``private_key_on_token``, ``csr_on_token`` and
        ``key_archive_on_token``, write ``private_key``, ``csr`` and ``key_archive``,
        with the same options. For the modules ``provisioned_keys`` and ``rotated_keys``,
        call the role ``apply``, ``provision`` or ``rotate``. The filters ``by_issuer``,
        ``ca_batches``, ``crl_renewals``, ``found_copies``, ``keys_to_request``, ``merged_revocations``,
        ``requests_by_owner``, ``run_summary``, ``successor_keys``, ``unknown_names``
        and ``waiting_keys`` were parts of the roles: call the role ``apply``, ``certify``,
        ``rotate`` or ``recovery``, or the playbook ``compromise``. To obtain a module''s
        option ``keys``, use the filter ``key_options``; for ``key_archive``, it now
        returns an item without ``usage`` too. Delete the option ``unlisted_destinations``
        of ``lost_key_info``, because entry 3m includes its check.'
      - '**4g. Own roles and module calls: internal plugins may change in any release,**
        so that they need only what the roles and playbooks use. Call those in place
        of the plugins that ``docs/reference/playbooks.md`` lists as internal. This
        release removes the modules ``agent_post_quantum_key``, ``agent_proof``, ``decision_approval``,
        ``freeze_lift``, ``handover_completion``, ``share_handover``, ``share_protection``,
        ``share_repair`` and ``share_takeover``, the filter ``agent_keys``, and the
        term ``agent`` of the lookup ``vault``. It also removes the options ``hosts``,
        ``pattern``, ``runs_on`` and ``variables`` and the result ``unarchived_key``
        of ``inventory_check``, the option ``notified`` of ``key_services``, the return
        value ``left_out`` of ``deposit_verification``, and the argument ``key_ids``
        of the filter ``retired_keys``.'
      - '**5a. A CA: an overdue CRL or CA certificate fails the run,** so the failure
        hook runs before peers are rejected. This applies to an offline root, a CA''s
        former key, an issuing CA, the CRLs that delivered certificates need, and
        each CRL in a ``crl_file``. Bring an offline root online when a run warns
        that it is due, and keep the files in ``keyops_crls`` current.'
      - '**5b. A CA: a run fails while verifiers may accept a certificate that they
        should reject.** Examples are a ``ca_file`` with a banned root, a CRL that
        lacks a revocation or cannot be published at its URL, unreadable or hidden
        files of a CA''s former keys, and an intermediate CA''s earlier certificate
        that lacks a new limit. Follow the printed remedy.'
      - '**5c. A CA: it needs its records,** so that it can revoke, and no CRL forgets
        a revocation. Set the option ``records`` to an absolute path in a persistent,
        writable directory. With a relative path, a CA signs no first CRL. If it cannot
        write the default directory, it only renews certificates, and the run fails.
        A run also fails if the records are missing, are started anew or lack a revocation;
        restore them from a backup. No first CRL is signed while a file next to the
        CA''s certificate may be a damaged earlier CRL; replace that file or move
        it away. None is signed if ``vault.path`` has no vault, even with ``create:
        true``. The run then fails whenever a CRL is due, also if it only signs certificates.
        In a test, run the playbook ``vault`` before a CA''s module.'
      - '**5d. A CA: its key is not replaced unasked, or while all its keys have one
        CRL URL.** A missing key with the usage ``certificate_signing`` is lost if
        its certificate exists or the vault knows it, because another key would start
        a new CA. Restore it, or set ``lost: replace`` for one run. Add ``{key_id}``
        to a ``crl_url`` that lacks it, because clients would fetch one key''s CRL
        for the other key''s certificates. Until then, only the CA''s certificate
        is renewed, unless its key is banned or revoked.'
      - '**5e. A CA: its declared limits must be in effect,** so that it cannot certify
        more than you intended. A CA''s new certificate is refused if it lacks the
        requested limits. With ``name_constraints.permitted``, a first certificate
        needs constraints for host names, IP addresses, email addresses and URIs;
        add the missing types, or accept ``incomplete-name-constraints``. Existing
        CAs keep their limits. A run fails for limits that no run can add, and for
        a self-signed root whose item names another issuer; correct the item.'
      - '**5f. A CA: your policy binds its key.** A rule that you wrote in ``all_usages``
        now also refuses first certificates from a CA whose key violates it. Renewals
        continue, but fail the run. Correct the CA''s key, or give the rule another
        value or ``enforce: false`` under ``usages.certificate_signing``.'
      - '**5g. A CA: a root that you have added to a trust file by hand is not dropped,**
        so its peers are not locked out. The run fails until you add it to ``keyops_trusted_roots``,
        or delete it from the ``ca_file``. Run ``apply`` once after the upgrade before
        you remove a root from that list, so that the hosts record which roots it
        has supplied.'
      - '**6a. HSMs: a missing token or key is not replaced unasked,** so an unmounted
        store starts no second token with new keys. ``keyops_tokens`` initialises
        no token in place of one on which the vault knows keys of the host. A missing
        key fails with ``KeyLost`` as in entry 1h, and also if the vault knows it
        and its item has no ``certificate``. Attach the token. For a replaced token
        or card, also with ``issue_cards``, set ``lost: replace`` for one run. To
        keep the token''s archived keys, set that only in the items of its signing
        keys, accept ``missing-used-token``, and recover the others.'
      - '**6b. HSMs: a key is not generated if its backup is in doubt,** so no CA
        starts with a key that its backup omits. If a signing key''s ``extractable``
        would have no effect, remove it, or, for a CA''s key, set ``usages.certificate_signing.extractable``
        to ``allowed`` in the policy. That option of ``private_key`` no longer has
        a default: for a CA''s key on a YubiHSM 2, which can never back up an unextractable
        key, state ``extractable: true`` or ``extractable: false``. An existing key
        is still renewed and rotated, but the run then fails.'
      - '**6c. HSMs: a run fails if a token does not match its items,** so you learn
        of it before a service or a backup depends on that. Remove ``reinitialize``
        after the erasure, and ``unwrap`` or ``extractable`` for a key that lacks
        it. Delete an outdated certificate that a token has kept. Set ``algorithm:
        ec-p256`` if a new RSA authentication key cannot do TLS 1.3. Set ``shared_hsm``
        for hosts that use one HSM, or their signing key counts as cloned. A run also
        fails if it was asked to replace a key on a shared token, and could only renew
        its certificate; follow the printed remedy.'
      - '**7a. People: a row that has vanished fails each run,** so that no leaver
        keeps a valid certificate unnoticed. Nothing is revoked, and the others are
        served first. Restore the row with a date in ``left``, or run ``compromise``
        with ``keyops_departed_owner``.'
      - '**7b. People: a list that may be misread fails the run,** so that no leaver
        gets keys, and no name is certified wrongly. A row gets no keys if an unmapped
        column such as ``Enabled`` may show a departure. If earlier runs warned that
        a column "is not read", map it in ``keyops_people_columns``, or decline it
        with ``enabled: []`` or ``left: []``. Correct a mapped attribute that is misspelt,
        or that no item has. Save the list completely, with all letters of its names.
        Put IDs that are numbers in quotes. Quoting an ID with leading zeros changes
        it, so check under which ID that person''s keys are archived.'
      - '**7c. People: an ID or a login name does not pass to another person,** who
        could then get the former one''s keys or access. A row that keeps none of
        its addresses and no word of its name is not applied. Give a new person a
        new ``id``; for the same person, run once with ``keyops_people_confirm``.
        A run fails while a client certificate logs in with a person''s former ``upn``,
        also after a change before the upgrade. Once the person has imported the new
        file, run the printed command, which revokes that certificate.'
      - '**7d. People: certificates must be revocable,** so that mail programs learn
        of a departure or a lost device. Nobody gets a first file with a certificate
        that names neither a CRL nor an OCSP responder. People who have keys still
        get new ones, but that run fails. For the issuer ``authority``, set ``crl_url``
        and publish the CRL there, or state ``crl_url: false``. For another issuer,
        correct the CA''s profile, or accept the refusal. To replace earlier certificates,
        run with ``keyops_rotate_before``.'
      - '**7e. People: signing keys default to RSA,** because Thunderbird offers an
        elliptic-curve signing certificate for encryption too. An entry for ``smime_signing``
        gets ``rsa-3072`` with each person''s next renewal, and no key is replaced
        for this reason alone. If your CA''s profile or your policy requires P-256,
        add ``algorithm: ec-p256`` to the entry.'
      - '**7f. People: undone work and dropped orders fail the run,** so that neither
        goes unnoticed. Examples are a key that a departure has spared, an incomplete
        history or address book, a replaced card whose certificate is still valid,
        a repeated finished order, and an order whose limit excludes the station.
        Follow the printed remedy. To continue an order, repeat it with its own ``keyops_reason``.
        With another reason, it starts anew once one of its files has been taken,
        so a second lost device is banned too.'
      - '**7g. People: a certificate for which nothing vouches is left out** of the
        address book and of the chains in files, even if the run knows no CA, so a
        writer of the vault cannot add one. If a run reports that, list the CA''s
        root in ``keyops_trusted_roots``.'
      - '**7h. People: an unusable or weakly protected export is refused,** so no
        key is handed over in a file that cannot be imported or is easy to attack.
        This applies to ``deliver`` and ``key_export``. With the profile ``windows``
        or ``legacy``, give a ``password`` of at least 12 characters, or generate
        one with ``password_to``; existing files stay. For an ML-KEM key, add ``password_to.post_quantum_certificate``
        with ``vault: true``, or give ``password``. For a PKCS#12 file, name each
        key''s ``certificate``, or use ``format: pkcs8``. If a delivered certificate
        has none of its item''s addresses, correct the CA''s profile and obtain a
        new one.'
      - "**7i. People: a list that is not Unicode is no longer read as Windows-1252,**
        which certified \u0141ukasz as \"\xA3ukasz\". A row whose used cells are not
        Unicode, or whose name looks garbled, is not applied, and the run fails after
        it has served the others. Save the list as CSV UTF-8, or add ``encoding: cp1252``,
        or the list's real encoding, to ``keyops_people_columns``. The same applies
        to the list of ``import_keys``, with ``keyops_import_encoding``, and of ``key_import``,
        with ``encoding``. An import also refuses an owner with a ``?``, which stands
        for a lost letter; correct that owner."
      - '**8a. Incidents: a run passes only when nothing is left that it can check,**
        so a passing ``compromise`` or ``retire_host`` ends the incident. Examples
        are a key on a host or token that the run has not cleared, certificates below
        a stolen CA, a ``crl_file`` that lacks a revocation, and a request that a
        CA still holds. Follow the printed remedies, and report a denied request with
        ``keyops_revoked_by_hand=request:REFERENCE``. The status and the audit show
        more of these as unfinished, also for earlier incidents. Run ``apply`` for
        a ``crl_file`` that accepts a revoked certificate (KL058), and deliver new
        keys for a banned or revoked certificate without a successor (KL059).'
      - '**8b. Incidents: a TLS server must be shown to have dropped a stolen key,**
        because it may have the key in memory. Neither an unchecked reload nor a replaced
        file closes the incident. Give the item ``restart`` or ``verify``. If you
        have restarted the server yourself, or if no server uses the key, set ``verify:
        false``.'
      - '**8c. Incidents: your own play finishes the incident for its keys.** ``compromise``
        does not revoke the certificate of a stolen key that your play still uses,
        so the service keeps working. Run the printed command and then ``compromise``
        again, or set ``keyops_revoke_first`` to revoke at once. ``apply`` and ``rotate``
        remove a banned old decryption key or age identity if the agents can recover
        it, or if its item has ``old_keys: expendable``; to keep it, set ``old_keys:
        keep``. ``retire_host`` changes nothing while the host has an encrypted key
        file of your play, so that none is left behind. Set ``state: absent`` in its
        item for that host, run the printed command, and repeat ``retire_host``.'
      - '**8d. Incidents: a retirement updates the other hosts'' CRLs.** ``retire_host``
        gives the new CRLs to each ``crl_file`` and notifies its services, so that
        they reject the retired host at once. If you use ``--limit``, include those
        hosts.'
      - '**9a. Scripts: check the exit status.** A problem fails no task, so Ansible''s
        recap can show no failure although the run exits with status 2. In ``keyops_result.failed_keys``,
        a problem''s ``error_class`` is its ID.'
      - '**9b. Scripts: reports, IDs and codes are plain lines,** so they appear with
        ``display_ok_hosts=false`` too, and a command can be copied as it is. If a
        script searches for a line such as ``"Code: ...",``, remove the quotes and
        the comma from its pattern. With a JSON callback, the lines are still in the
        task''s ``msg``; for ``validate``, that is now a list too. In a ``msg``, the
        closing summary and ``keyops_result.failed_keys``, each remedy and each further
        failure begins a line.'
      - '**9c. Scripts: some values in results have changed,** so adapt your comparisons.
        Every lost key has the ``error_class`` ``KeyLost``, also one that had ``KeyNotFound``
        or ``KeyExists`` because its certificate, CSR or successor remains. The remedy
        action ``run_role`` is removed, with the line of entry 4a. In an incident''s
        report, the steps that no run can check have moved from "Left to do" to "Advice".
        In an import''s report, a file that you have accepted has the state ``accepted``.
        A certificate''s ``serial`` has no leading zeros, and a negative one has its
        sign, so all results, reports and a CA''s records now agree. Compare it as
        a number, with ``int(base=16)``. ``keyops_to_revoke.serial`` keeps its whole
        bytes. Remedies and printed commands name ``apply`` where they named ``provision``,
        ``rotate`` or ``archive``, also in a step''s ``playbook``, so one command
        does the work of all three.'
      bugfixes:
      - ACME - an HTTP 500 with ``Retry-After``, as Let's Encrypt sends it, hid the
        renewal windows of the host's other certificates, and prevented the second
        attempt at an order.
      - ACME - links in a server's errors are no longer cut, such as the one that
        unpauses an account at Let's Encrypt.
      - Certificates - a ``crl_file`` begins with the CRL of the item's own issuer,
        because etcd and Node read only the first. An existing file may be reordered
        once.
      - Certificates - a link certificate, with which a CA's old key certifies its
        new key under the same name, is no longer taken for a root. It stays in chains
        and keystores, so that clients that trust only the old root accept them.
      - Messages - several errors claimed that nothing was changed although an earlier
        step had generated a key, had a certificate issued, or added a keyslot. The
        summary no longer claims that if a host has failed, and names a key whose
        pending reload the run has completed.
      - Messages - with ``display_ok_hosts=false``, the warnings of a task that is
        ok were not shown.
      - PKCS#12 and encrypted PKCS#8 - files with AES key wrap, as Dogtag's KRA writes
        them on an HSM, were refused. They are now read, and so are Camellia, SEED,
        PBES1 and further ciphers, hashes and MACs of OpenSSL, NSS and Java. A refusal
        names the algorithm and the commands that convert the file.
      - Services - a unit with ``Restart=`` that had rejected its new key stayed down
        after its previous key was restored, because it had reached systemd's start
        limit.
      - Services - if a run was killed after it had recovered a key, no later run
        reloaded the key's services.
      - Services - without ``server_name``, ``verify`` failed for a server that does
        not know the certificate's first name. It now tries each name.
      - Tokens - an EC key pair without an ID, as ``pkcs11-tool --keypairgen`` generates
        it, could not be used. Its objects are now paired by their label, once the
        private key has proven the match. Removing an RSA key without an ID could
        destroy the public key object of another key without one.
      - Vault - a run compares the vault with ``keyops_expected_heads`` even if the
        controller's state directory cannot be read.
      - apply - ``--diff`` lacked a certificate's alternative names, and showed unchanged
        fields as changed in check mode. For a rotation, it now compares the certificate
        in use with the new one, and omits the files ``*.next``.
      - 'apply - ``lost: replace`` ordered two certificates for a missing key whose
        successor was waiting. It now also gives up a lost age identity for good in
        a file whose identity in use is post-quantum or a plugin''s.'
      - apply - a banned key or age identity that you have deleted is not reported
        as lost. If its item has no key left, a new one is generated.
      - apply - a key that cannot be replaced, for example because its file has other
        hard links or its successor cannot get its ACL, still has its due certificate
        renewed. The run fails at its end.
      - apply - a key that the policy requires to be archived, and that would not
        be, stops no other key.
      - apply - after a change of the recovery group, it also archives again the old
        keys of a key that it replaces, and a due key that it cannot replace.
      - apply - if ``keyops_trusted_roots`` names a CA that the inventory does not
        declare, that is reported before a key with ``ca_file`` or ``crl_file`` is
        generated.
      - apply - it replaces a key, and ``--check`` predicts that, if one edit adds
        a CA on the controller, makes it the key's issuer and changes the key's names.
      - import_keys, archive - the chain in a key's file or certificate file was not
        kept, so a recovered file lacked its intermediate CAs. If you still have the
        files of an earlier import, import them again to add their chains. A restored
        certificate gets its chain from the vault if the host has none.
      - keyops-agent - ``enrol --key`` remembers a key's location also if the directory
        already has all certificates.
      - keyops_strict - a mistake stops only the hosts that have it, so the other
        hosts' certificates are renewed. It no longer stops ``compromise``.
      - merge - it notes the certificates that only a trusted copy's colliding revisions
        have, so that an incident revokes them.
      - 'options - ``format``, ``lost`` and ``regenerate`` have the same effect in
        any case of letters; ``format: PKCS12`` caused a false warning. The roles
        ``prepare``, ``schedule`` and ``vault`` accept a single string for a list
        of packages, duties, PKI roles or removed agents.'
      - people - a rebuilt station gets its address book back if the CA is on a host,
        without an entry in ``keyops_trusted_roots``.
      - recover, restore_host - a key in DER returns in DER, as PKCS#1 or SEC1 if
        it was that, and a keystore returns with its alias. Run ``archive`` once,
        so that the vault has these facts for the keys that are already archived.
      - restore_host - it leaves a recovery request alone that has another purpose,
        such as one for a rotated key.
      - retire_host - it removes a combined file that your own play declares, and
        keeps and lists one that no item declares. It failed for both.
      - schedule - the expiry of an AppRole secret ID was read as UTC although the
        vault server reports it in its own time zone, so warnings and renewals were
        hours off.
      - serial numbers - ``keyops_find`` and ``keyops_revoked_by_hand`` accept them
        as OpenSSL, Windows and the collection print them, also zero and negative
        ones. A certificate with a negative serial number can be imported into a token.
      minor_changes:
      - ACME - a scheduled job waits 1, 2, 4 and then 8 hours before it repeats a
        failed order or an unanswered query for a renewal window. That never delays
        a banned or overdue key, or a run by hand. The items of ``acme_order`` and
        ``key_certificate`` have the new option ``urgent``, which skips the wait.
      - ACME - if a server asks for an early renewal, the reason has the link to its
        explanation.
      - Performance - a run costs the controller less CPU time, fewer tasks and fewer
        requests to the vault server. An SSH or local host with the controller's version
        of Python gets the modules as bytecode, which saves it about a third of its
        CPU time. A host's time grows with the number of its key files, instead of
        with its square, and a rotation on a token no longer reads all objects again
        for each key. ``validate`` takes half the time for each host.
      - Python 3.15 is supported on controllers and hosts.
      - agents - ``keyops_proof_sample`` asks every agent for a new proof now, for
        that number of shares or for ``all``. The agents need ``keyops-agent`` 2.0.0
        for these letters.
      - apply - it observes a host once, plans each key once, and prints that plan
        in check mode. ``provision`` and ``rotate`` execute parts of the same plan.
      - 'apply - one scheduled job ``apply`` can replace the jobs ``archive`` and
        ``rotate``, which keep working. It waits for a vault server that is down,
        and continues after a short night with the hosts that it did not reach. To
        switch, add it, set ``state: absent`` on those two, and run the role ``schedule``.
        ``KeyopsJobHasVanished`` then fires for seven days for each removed job. Unlike
        them, it also carries out your edits of the inventory. Unlike a job ``archive``,
        it counts a key that does not match its item only as failed, not as refused,
        and the keys of an unreachable host not as pending.'
      - apply, provision, rotate - in your own play, the roles print one line for
        each key that has changed or needs attention. Their first task validates their
        variables and checks the inventory, and its errors show no value. Without
        ``keyops_strict``, the messages about the inventory follow the recap.
      - apply, provision, rotate, archive, certify - each run describes its items
        in the vault, without secrets. For a key that only your own play declares,
        ``status``, ``audit``, ``request``, ``restore_host`` and ``compromise`` therefore
        print the command that runs that play, and ``request`` and ``restore_host``
        request it if it is lost. The audit reports no KL006, KL013, KL014 or KL024
        for such a key if it is healthy.
      - archive - a warning names the content of a key's file that recovery will not
        restore, such as DH parameters.
      - archive_status - the new return value ``findings`` has the audit's findings
        that the vault alone shows, and the option ``accepted`` exempts them.
      - keyops-agent - ``check --key KIND LOCATION`` tests and remembers the file
        or PKCS#11 URI of a key that is not in the agent's directory.
      - 'keyops_keys - ``state: unmanaged`` ends the management of a key, and keeps
        its files and its archive.'
      - 'keyops_keys - an item with ``archive: false`` gets its CSR without ``require_receipt:
        false``.'
      - keyops_keys, key_archive, key_recovery - the option ``profile`` chooses the
        ciphers of a recovered keystore, as for an export.
      - mode - every ``mode``, and a policy's ``maximum_mode``, may be an unquoted
        number with one plausible meaning, such as ``0400`` or ``640``, or symbolic,
        such as ``u=rw,g=r,o=``.
      - request - it checks that the host has pycryptodomex before any agent is asked.
      - retire_host - with ``keyops_revoke_removed``, it also revokes the certificates
        of keys that you have removed from the host earlier.
      - status - it names a key whose new certificate the last run has refused. After
        a reinstall, ``status`` and the run that generates new signing keys name the
        former keys' valid certificates, with the command that revokes them.
      release_summary: 'There is now one way to do each job: ``apply`` manages a host''s
        keys, also as the nightly job, and recovery agents answer letters with ``keyops-agent``.
        A run that leaves a wrong result or overdue work now fails and prints its
        remedy, where 1.7.0 often only warned. Everything that earlier releases have
        stored still opens, and agents keep their keys. Some plays need changes, and
        some steps come before the installation, so start with ``docs/how-to/upgrade.md``.
        The porting guide below is grouped by what you have, and "Security Fixes"
        shows how to find out whether a leak or a loss has affected you.'
      security_fixes:
      - Agents - ``apply`` and ``archive`` sealed existing keys to whichever agents
        the inventory had, for example those of a directory ``agents`` in the working
        directory. If an agent's file was missing, new keys were sealed without that
        agent. To find out whether either has happened, run ``agents --check``, which
        plans a change for every archive with other agents than the inventory. Rotate
        the keys that were sealed to the wrong people.
      - Agents - ``keyops-agent`` kept a very weak passphrase if it was repeated,
        so a thief of the key files could guess it. If yours got that warning, change
        it with ``keyops-agent passphrase``.
      - Agents - on a pipe, ``keyops-agent answer`` did not ask for the officer's
        code of a letter about a handover or a lost agent. A forged letter could therefore
        move all of an agent's shares to a colleague. If a script has answered such
        letters, search its output for ``the officer's code is not checked``, and
        ask the officer whether they have sent each of those letters.
      - Agents - the last copy of a decryption key was removed from its host although
        no agent had ever decrypted a share. If the agents' private keys were unusable,
        the key was lost. To find out, run the playbook ``agents`` and collect the
        proofs; ``status`` then names each key that cannot be recovered.
      - Archives - ``accept_declared_usage`` could let a signing key into the vault
        while a file that showed its usage was unreadable. If an earlier run has warned
        of such a file, make it readable and run ``audit``.
      - Archives - a changed ``key_owner`` archived and certified the former owner's
        key for the new owner, who could then request it. Earlier runs warned that
        the key ``passes from`` one to the other. To find such keys, compare the key
        IDs that ``key_archive_info`` returns for the two owners, and rotate those
        in both lists.
      - Archives - a decryption key was generated on a host without ``keyops_recovery_groups``,
        with only a warning, so its data could be lost with it. To find such keys,
        run ``validate``, which lists each as ``Not archived``.
      - Archives - a disk key's shares were stored without their agents' post-quantum
        layer if the controller could not add it, and backups keep such shares. The
        audit reports these keys as KL036.
      - Archives - a quorum could destroy the archive of a key that was archived after
        a hold on its owner. To find out, look for destroyed keys of the owner with
        ``status -e keyops_find=OWNER``.
      - Archives - an import could let a signing key into the vault if the file with
        its signing certificate did not open. A large import could also archive a
        key with a vouched certificate that had issued a certificate in another file.
        To find out, correct the rows that an earlier report shows as ``failed``,
        and import again; do that too if you have imported with ``keyops_vouched_certificates``.
        Such a key gets the state ``alarm``.
      - CAs - ``compromise`` could succeed while a member accepted the stolen key.
        This happened if the member had missed the revocation, and the CA's key was
        then lost and replaced. To find such members, run ``apply``, which fails with
        ``incomplete-kept-crl``.
      - CAs - a CRL could make revoked certificates valid again. After a CA had lost
        its records, its next CRL lacked the revocations that ``revoked_certificates``
        and ``issuer_revocation`` had made, and all of them if ``vault.path`` was
        wrong too. A relative path in ``records``, or a damaged earlier CRL, could
        also drop revocations. To find out, run ``apply`` with the right vault, which
        names each missing revocation whose certificate the vault has. For other certificates,
        compare the CRL with one that you have published earlier.
      - CAs - a key on a token could be generated as unextractable against its item,
        so the device's backup omits it. To find such keys, run ``apply``, which fails
        with ``ignored-extractable``.
      - Exports - the profiles ``windows`` and ``legacy`` accepted a password of 8
        characters, although their key derivation makes guesses cheap. Look for passwords
        of fewer than 12 characters in the exports with these profiles. The password
        of an exported ML-KEM key had no post-quantum protection if its ``password_to``
        lacked ``post_quantum_certificate``; look for such exports too. If such a
        file may have reached another person, run ``compromise`` for its keys.
      - Incidents - ``compromise`` and ``retire_host`` did not search the key files
        of your own plays outside ``keyops_audit_paths``, so stolen keys and a retired
        host's keys stayed there. To find them, run your plays once and repeat ``compromise``.
        On a retired host, look in those directories yourself.
      - Incidents - ``compromise`` succeeded if the file of a stolen key of your own
        play had been deleted, although a service still had the key in memory. If
        you have deleted such a file and have not run the play since, check which
        certificate the service presents.
      - Incidents - a stolen key's certificate stayed valid if only a former CA had
        recorded it. Every declared CA that is not offline now revokes its certificates
        of the key. If you have changed CAs, keep the former one declared and repeat
        ``compromise`` for the key; its report names each CRL to publish.
      - Incidents - the run of ``apply`` that replaced an age identity did not set
        ``keyops_age_recipients``, so a backup job kept encrypting to the old key,
        even a stolen one. Compare the recipients in your jobs' configuration with
        those that ``apply`` prints.
      - Key files - ``apply`` did not correct the mode, owner or group of a key whose
        successor waited for a certificate. Run ``apply --check --diff`` to find such
        keys.
      - 'Key files - ``state: absent`` on one host deleted a key file that other hosts
        used on shared storage. To find out, run ``audit``, which reports the other
        hosts'' keys as missing.'
      - Key files - a cloned host's copy of a signing key was certified for the clone's
        names, with only a warning, so each host could sign as the other. The audit
        reports such keys as KL009.
      - Key files - a rotation could give up a working key for one that OpenSSH could
        not load, or for a certificate without a requested name. The successor of
        an OpenSSH key now has OpenSSH's format, and its ``.pub`` file is updated.
        To find out, test each rotated SSH key with ``ssh-keygen -y -f FILE``, and
        run ``apply``, which fails for a certificate that lacks a name.
      - Modules - a task without the option ``vault`` certified a banned key and replaced
        a lost one, and a task without ``policy`` checked no rule, although the host
        had those variables. To find out, search your logs for the warnings ``ignores
        keyops_vault`` and ``ignores keyops_policy``, and run ``audit``.
      - People - a disabled account got keys if the list's column for the status or
        the last day was not mapped. To find out, map the column and run ``people``
        with ``--check --diff``, which shows who would leave.
      - People - a person who was given a former person's ``id`` could get that person's
        keys, and a client certificate kept logging in with a former ``upn``. To find
        out, compare the names of each ID with an earlier list, and run ``people``,
        which fails for such a certificate.
      - People - if a run knew no CA, anyone who could write to the vault could add
        a certificate to the address book, or a CA to the chain in a person's file.
        Earlier logs have the word ``unverified`` in a warning if certificates were
        added in this way.
      - 'Recovery - ``recover`` and ``restore_host`` wrote a key without its passphrase
        if it had no item in the inventory, or if its item had lost the ``passphrase``.
        To find such a key, check each recovered file with ``openssl pkey -in FILE
        -passin pass:wrong -noout``, which succeeds only for an unencrypted key. To
        encrypt it again, set ``old_passphrase: ''''`` in its item.'
      - Recovery - the unencrypted ephemeral key of an expired recovery request stayed
        on its host until the next request, and could decrypt the approvals in the
        vault. ``apply``, ``provision`` and ``archive`` now remove it from each host
        that has keys to archive. To find such keys, look for old files in ``requests``
        in the host's state directory (``/var/lib/keyops`` for root) **before the
        first run**, and in its backups. If a quorum had approved, rotate the requested
        keys.
      - Runs - a path or name with a Jinja expression was printed in a command's ``-e``
        as it was, so the controller evaluated it when the operator ran the command.
        A host could choose such a text if a play builds a key's path from that host's
        facts or files. To find out, search your shell history and job logs for commands
        of ``keyops.lifecycle`` that contain ``{{`` or ``{%``.
      - Runs - if sudo logged its input, that log recorded a host's PINs and passphrases,
        and only ``prepare`` warned of it. If ``/var/log/sudo-io`` or your log server
        has earlier runs, change those secrets.
      - Runs - the warnings of a task with ``no_log`` named its keys, files and owners.
        They now have only a general text. To find out, read the warnings of such
        tasks in your logs.
      - Runs - with a relative path, the lookup ``password`` wrote its secret into
        the installed collection, where the next upgrade deleted it. A key that was
        encrypted with it, such as a CA's, was then lost. To find out whether you
        are affected, look for files other than YAML and ``README.md`` in the collection's
        directory ``playbooks``, **before you upgrade**.
      - Vault - ``status`` and ``audit`` could pass although keys were lost, or although
        they had not seen holds, bans or destroyed keys. They overlooked an archived
        key whose record was deleted, which is now KL066. On a vault server, they
        also overlooked an overwritten sealed key or share, whatever an outdated policy
        refused, and everything after the first page under a ``pagination_limit``.
        To find out, run both again, on a server after the playbook ``vault``. ``archive``
        seals a key again whose archive was overwritten.
      - Vault - a run with a wrong path of the SQLite vault, such as one with another
        ``HOME``, created a second vault. A reinstalled host then got a new key in
        place of its archived one. To find out, search earlier logs for ``A new, empty
        vault was created``, and each account that runs the playbooks for a second
        vault file. Keep both files, and import the second with ``merge`` (``docs/how-to/restore-a-backup.md``).
    fragments:
    - changes.yml
    - porting-guide.yml
    - security.yml
    - summary.yml
    release_date: '2027-01-09'
