---
# The changelog sorts its entries, so each begins with its group's number and a letter. Other entries refer to these.
breaking_changes:
  - >-
    **1a. Every user: a wrong result now fails the run.** Most of these were warnings, so no failure hook ran. A *problem* fails no task: the run does all its
    work, lists its problems after the recap, and exits with status 2. A *refusal* stops one step for one key, and fails its task. Both print a remedy. Follow
    it, or add the printed entry to ``keyops_audit_accepted``, which every playbook now honours. To *accept* something, below, means to add that entry.
    ``docs/reference/messages.md`` lists every problem and refusal. Before you upgrade, correct what your runs warn of. Then follow
    ``docs/how-to/upgrade.md``, and read the groups below that apply to you: 1 every user, 2 scheduled jobs, 3 a vault, 4 your own roles or module calls, 5 a
    CA, 6 HSMs, 7 people, 8 incidents, 9 scripts.
  - >-
    **1b. Every user: move secrets out of the collection before you upgrade.** The lookup ``password`` with a relative path has written them into the
    installed collection's directory ``playbooks``, where the upgrade deletes them. Move each such file into your project, and give the lookup that absolute
    path. A secret in the collection now fails the run, and encrypts no new key or export.
  - >-
    **1c. Every user: upgrade all controllers together,** including CI jobs and execution environments. A host's state files in ``served/`` and ``replaced/``,
    and a CA's in ``revoked/``, are now always written in their newest format, so that each has one form. If a controller before 1.7.0 reports such a file as
    damaged, upgrade that controller, and do not remove the file.
  - >-
    **1d. Every user: input that would be ignored fails the run,** so a misspelt policy or recovery group no longer leaves a forbidden or unarchived key.
    Examples are an unknown ``keyops_`` variable, a variable next to a wrapper playbook, a hidden list of keys, a selected key that no item has,
    ``regenerate`` under ``apply``, an optional variable that uses an undefined value (add ``default('')``), and a value of ``-e`` that was cut at a space.
    A host with an unknown variable gets no first key. An unknown name with ``-e`` stops a run by hand before any work, except ``compromise``.
    Run ``validate``, correct what it lists, and give your own variables another prefix.
    Set ``keyops_strict`` only for ``validate``. In other runs, it now stops only the hosts that have a mistake, so that the others are renewed; to stop a
    whole pipeline, run ``validate`` first. ``adopt`` fails if a host lacks a directory of ``keyops_audit_paths``, because a misspelt path would leave keys
    out. Correct the path, or set ``keyops_audit_search: {missing_paths: ignore}``.
  - >-
    **1e. Every user: ambiguous input is refused,** because it gave another result than you intended. Put names that YAML reads as a number or a boolean in
    quotes, as in ``key_owner``, ``alias`` and ``subject``; if keys were archived under the number that the error shows, quote that number. For a period such
    as ``6m`` in ``expires_in``, ``expiring_within`` or ``secret_id_ttl``, write ``6min`` or ``6mo``; for a vault server, write months as days. Move a period
    such as ``30d`` from ``keyops_renew_before`` to ``keyops_rotate_ahead``. In an item without ``purpose``, move ``subject`` and the other options of the CSR
    into ``request``. Move ``key``, ``usage``, ``passphrase`` and ``pin`` out of ``request``. Declare each key in one list only: if ``keyops_keys`` gathers
    variables by a prefix, leave out those named ``keyops_keys__NAME``, which the playbooks add themselves.
  - >-
    **1f. Every user: overdue or undone work fails the run,** so you learn of it before a certificate expires. Examples are a successor that waits too long
    for a manual CA, a key past an enforced cryptoperiod, ``provision`` without ``rotate``, a lost certificate, a renewal that you asked for and that is
    impossible, and a key file that every user can read or that has lost its SELinux type. Follow the printed remedy. If your CA is slow, increase
    ``keyops_rotate_ahead``.
  - >-
    **1g. Every user: a key without an item fails the run once it is overdue, lost or unrecoverable,** so an item that was deleted by mistake is noticed in
    time. The same applies to a volume. For each key whose item you have deleted on purpose, run ``apply`` once with ``state: unmanaged``. Schedule the plays
    that declare your other keys.
  - >-
    **1h. Every user: a missing key is not replaced unasked** while its certificate, CSR or successor remains, so a deleted key or an unmounted store is
    noticed. Restore the key, or set ``lost: replace`` in its item for one run. That includes a path whose key you have removed with ``state: absent``. A
    reinstalled host, which has none of these files, gets new signing keys as before.
  - >-
    **1i. Every user: a working key or certificate is not replaced by a less usable one,** so a renewal cannot break a service. A new certificate is refused
    if it lacks a requested name, a chain, any alternative name or a verifiable signature, or is no longer under ``keyops_trusted_roots``. Another is ordered
    after 1, 2 and 4 days. If the pair in use is banned, is revoked or expires within two days, the new one is installed, and the run fails. A rotation is
    refused if SSH or TLS 1.3 could not use the new key; a due certificate is then renewed with the present key. Correct what the message names. Before you
    change to another CA, list its root in ``keyops_trusted_roots``.
  - >-
    **1j. Every user: a certificate that does not match its item fails the run,** also if an earlier release has installed it, because clients may reject it.
    Examples are a missing name or extension, a first certificate that names a host only in its common name or whose signature cannot be verified, a
    self-signed certificate in an item with a CA, and a file ``chain`` that cannot be written. Correct the item, which often needs a ``purpose``, or correct
    the CA and renew the certificate with ``keyops_renew_before``. A certificate that ``cryptography`` cannot parse, such as one with Java 8's ECDSA
    signature, is kept and fails the run too, because its names cannot be checked. Replace it with the printed command, or set ``issuer: false`` and
    ``certificate`` in its item.
  - >-
    **1k. Every user: another tool's certificate is replaced if it lacks a name or an extended key usage of its item,** so that the host matches the
    inventory. ``apply`` does that only if the item has an issuer, and the new certificate comes from the same CA and has all names and purposes of the
    present one. Otherwise the run fails. Before you upgrade, look for the warning "another tool installed this certificate", and correct an item that asks
    for more than its service needs. To leave a certificate to the other tool, set ``issuer: false`` and its path as ``certificate``.
  - >-
    **1l. Every user: a service must serve its new certificate,** so a reload without effect is noticed. ``verify`` is repeated in every run until it has
    passed. The first run after the upgrade checks each key with ``verify`` once, without a reload. A first certificate may stay unserved for a day. After it
    has reloaded a TLS server without ``verify``, the host connects to that service's own TCP sockets, and fails if the old certificate is still served. The
    old key stays until then, and also while all its services are stopped. Fix or restart the service, correct ``verify``, or set ``verify: false``.
  - >-
    **1m. Every user: a key is not renewed while systemd cannot reload its running unit,** because the run took that for a failed service and restored the
    previous key. Move such a unit from ``reload`` to ``restart``; ``systemctl show -p CanReload UNIT`` finds it. A pair that is banned, is revoked or expires
    within two days is still replaced.
  - >-
    **1n. Every user: a signing key that another host has too fails the run,** so that a cloned host cannot sign as its original. The key gets no first
    certificate, and none for other names. Run the printed command, which gives the clone its own key. If hosts share a key file on purpose, accept
    ``cloned-signing-key``.
  - >-
    **1o. Every user: a decryption key needs an archive,** so that its data cannot be lost with it. On a host without ``keyops_recovery_groups``, none is
    generated, and an existing one fails the run and gets no successor. Without ``keyops_vault``, the audit reports it as KL010. Set both variables, or
    ``archive: false`` in the item. The module ``private_key`` is exempt.
  - >-
    **1p. Every user: key files that others may need are kept.** ``state: absent`` fails for a file that another host may use on shared storage. Set it on all
    hosts of the file, or delete the item; for a separate copy, add ``destroy_unarchived: true``. A replaced Ed25519 SSH key stays, as an RSA one does,
    because age may have encrypted data to it; ``old_keys: expendable`` removes it. An old key that is past its retention period and that no run will archive
    fails the run: set ``old_keys`` to ``keep`` or ``expendable``.
  - >-
    **1q. Every user: a new PEM key that is named like a keystore is refused,** because Java cannot open it. For a name that ends like ``.jks`` or ``.p12``,
    give the same path as ``certificate`` to get a keystore, or choose another name. Existing files are not affected.
  - >-
    **1r. Every user: a run that sends a PIN or passphrase fails if sudo logs its input,** because that log records the secret. So does ``prepare``. Add the
    printed line to sudoers.
  - >-
    **1s. Every user: the list of exceptions cannot use a host's facts,** because a compromised host could then hide its own findings. Write
    ``keyops_audit_accepted`` in the inventory without facts or ``hostvars``, and use ``inventory_hostname`` for the host's name.
  - >-
    **1t. Every user: install the controller's libraries again,** also in CI jobs and execution environments. A policy needs ``jsonschema`` 4.10 or later. A
    vault server needs ``urllib3`` 2.2 or later and ``certifi``, and no longer ``hvac`` or ``requests``, so it is reached in one way with or without a proxy.
    Run ``pip install .`` in your clone, or install ``requirements.txt`` or ``requirements-openbao.txt``. Hosts need nothing new. A SOCKS proxy and a login in
    ``.netrc`` are no longer used for a vault server; use an HTTP proxy, with its login in ``https_proxy``.
  - >-
    **2a. Scheduled jobs: run the role schedule again.** That updates the jobs' runner, which has this release's corrections for the expiry of secret IDs and
    for the metrics of a job ``apply``. The role now fails for an ``on_calendar`` without a future date, because that job would never start. Correct the date,
    or accept ``timer-never-starts`` if you start the job yourself.
  - >-
    **2b. Scheduled jobs: a job with the playbook apply works in batches,** as one with ``rotate`` does, so a host that hangs or a short time limit does not
    leave every certificate unrenewed. If your own tasks need all hosts at once, and the job does not detect that in ``keyops_rotation_notify``, give the job
    the variable ``keyops_serial: 100%``.
  - >-
    **2c. Scheduled jobs: the status and the audit fail for everything that needs a person,** so a passing report means a healthy estate. Both fail for a lost
    or overwritten key, an alarm, an unfinished incident, an expired, revoked or banned certificate in use, and an expired CRL in a ``crl_file``. They also
    fail for an agent who is lost or whose certificate expires within 15 days, an escrow deposit that has lacked a key for 120 days, and a group whose quorum
    has lacked its first proofs for 30 days, or current ones for 183. In these cases, KL016, KL033, KL035, KL058, KL059, KL061, KL062 and KL064 are ``high``.
    Run both once by hand, and follow their remedies or accept the findings. The status now reads ``keyops_audit_accepted`` too.
  - >-
    **3a. A vault: on a server, run the playbook vault first.** It updates the duties' policies, and existing logins stay valid. A refused read now fails with
    ``VaultForbidden``, so a report that succeeds has seen everything that it depends on. ``audit`` requires the auditor's login; with another one, it fails
    instead of reporting KL027. A policy of your own must grant what the role's policy for that duty grants; only the rights to scan are optional. Check in
    particular that each duty that writes, also the auditor, reads ``MOUNT/config``, that the archiver reads ``approvals/proof/*``, that the restorer reads
    and lists ``signing/chain/*``, and that the restorer and the destroyer list ``holds/``. To test a policy, run ``check_vault`` with ``keyops_duty``, which
    now fails for a missing right, and needs ``update`` on ``sys/capabilities-self``. A successful ``status`` is no such test.
  - >-
    **3b. A vault: only the playbook vault creates a SQLite vault,** so a wrong path fails and cannot start a second one. The option ``create`` of
    ``keyops_vault`` and of the modules' ``vault`` defaults to ``false``. An existing vault needs no step. Create a new one with that playbook, also before
    you schedule a job or accept a new vault with ``merge``. In a test with a temporary vault, set ``create: true``. ``migrate``, ``deposit`` and the role
    ``testing`` still create their files.
  - >-
    **3c. A vault: a SQLite vault on a network file system fails the run,** because SQLite can corrupt it there. An existing one is still used, and no new one
    is created. Move the file to a local disk, or migrate to a vault server. If only one controller uses a reliable share, accept
    ``vault-on-network-file-system``.
  - >-
    **3d. A vault: a run fails if the vault is stale or may be the wrong one,** so missing bans, holds and keys are noticed. After a rollback, a run does its
    work and then fails, and a recovery only warns; accept the rollback with the playbook ``merge``. A run also fails if it cannot write its notes to the
    vault, or cannot check for a rollback. ``status`` and ``audit`` fail for a vault that was created anew at a known address; if you intended that, run
    ``merge`` once with ``-e keyops_accept_new_vault=REASON``. No key is generated or archived in a vault that has none of a host's archived keys; for a host
    that uses two vaults on purpose, accept ``host-has-another-vault``.
  - >-
    **3e. A vault: a key that is left unarchived, or less protected than declared, fails the run,** so a passing run means that every key can be recovered.
    Examples are an old key that cannot be read, an age identity that cannot be archived, a key that a pattern skips, an overwritten key, an absent device in
    ``keyops_disks``, and shares for an agent whose handover was declined. Follow the printed remedy. Accept the problem for a key that you keep elsewhere,
    and ``disk-is-absent`` for removable disks. The role ``archive`` also fails for an item without ``usage``, which it skipped: set that, or
    ``archive: false``. It also fails if the directory of an item with ``match`` does not exist, because the application may write its keys elsewhere.
    Correct the path; if the application has not started yet, run ``apply`` instead, or accept ``pattern-directory-missing``.
  - >-
    **3f. A vault: an item that would not bring its key's file back fails the run,** so you learn of it while the file still exists. That is a matched
    keystore without ``format``, a file with its certificate whose item does not declare that, a keystore with legacy ciphers or another ``alias``, and
    unencrypted DER whose item has a ``passphrase``. The key is archived all the same. Set the option that the message names.
  - >-
    **3g. A vault: nothing is archived on incomplete evidence,** so that no signing key enters the vault, and no key gets the wrong owner. An import archives
    nothing until every listed file opens; correct the list, or accept a file whose password is lost. Give each owner in the list one spelling. If the list
    has an unknown column and no column ``owner``, rename that column or add an empty one. An import also fails at its end for refused and dual-use keys. A
    new key that only ``accept_declared_usage`` confirms is refused while a certificate or SSH file that may show that it signs cannot be read; repair or move
    that file.
  - >-
    **3h. A vault: a key does not pass to another person when its item names a new owner,** so that person cannot request it. For another person, run
    ``rotate`` with the printed key ID. For the same person or service under a new ``key_owner``, set the item's new option ``former_owner``. Old keys stay in
    their owner's history.
  - >-
    **3i. A vault: hosts that read the same data keep one decryption key,** so no data reaches a host that cannot read it. A key is not replaced, unless it is
    banned or revoked, while a host that shares it is neither in the inventory nor retired. Run ``retire_host`` for a host that is gone or was renamed. No key
    is generated where such a host had an archived key for the same ``key_owner``; recover that key, or set ``lost: replace`` for one run. None is generated
    if another host has one for the same email address, and hosts that already have different keys fail; share one key with the printed command. In each case,
    ``split_shared: true`` in the item allows separate keys, as for a host in another inventory or job slice. A clone's copy of a decryption key fails the run
    until the printed command gives the clone its own.
  - >-
    **3j. A vault: keys are sealed only to groups that are in use, or that the playbook agents has recorded,** so a missing or wrong file cannot change who
    can recover them. After you change or add a group, run ``agents`` once before ``apply``, ``archive`` or ``people``. On a vault server, that needs the duty
    ``migrator``. Unchanged groups need no step. A group whose change was declined is refused too, and no decryption key is generated for a refused group.
    Archived keys get a changed group only through its handover or resharing, unless the group has lost its quorum. For the lookup ``agents``, save each agent
    as a separate file, and give an absolute path if a relative one leads to different agents in the working directory and next to the inventory.
  - >-
    **3k. A vault: an archived key leaves its host only after a quorum has once proven that it can decrypt,** so its last usable copy is never removed. This
    concerns ``state: absent``, ``regenerate``, ``retire_host`` and the retention of old keys. Banned and delivered keys are exempt, as are items with
    ``destroy_unarchived`` or ``old_keys: expendable``. If your agents have never answered a letter that asks for a proof, run the playbook ``agents`` and
    collect their replies. The role ``testing`` proves for its agents.
  - >-
    **3l. A vault: agents with post-quantum keys need that layer on their shares.** If the controller cannot add it, the run fails, and no disk key is
    enrolled, because backups would keep the unprotected shares. Install ``cryptography`` 48 or later on the controller, and run ``agents``.
  - >-
    **3m. A vault: a recovery withholds a key that would not return as it was,** so that no key loses its passphrase or its owner. For a key without an item,
    run the printed command of your own play, declare the key, or give its destination in ``keyops_recover_keys`` or ``keyops_recover_into``. A path in
    ``keyops_request_keys`` is not enough. A key that was encrypted needs a ``passphrase`` in its item; to get it unencrypted, write ``passphrase: ''`` there,
    and not in a variable. An age identity needs a destination without ``passphrase``, or with ``format: der``, because age could not read the result.
  - >-
    **3n. A vault: a recovered key gets its certificates,** so that its owner can use it. If its item names no certificate, they are written to the new file
    ``KEY.crt``, unless the key's directory still has them. To choose the file, set ``certificate`` in the item.
  - >-
    **3o. A vault: an incomplete request, recovery, hold or merge fails at its end,** so a passing run has left nothing out. Examples are a frozen key, a
    person's keys with another owner, unwritten letters, another ``expires_in`` for an open request, and the objects of an untrusted copy. Follow the printed
    remedy. ``restore_host`` fails while a lost key has neither an item nor a known play; declare it, with ``state: absent`` if you do not need it.
    ``recover_data``, and ``data_recovery`` with ``seal`` and ``on_failure: fail``, do not seal a directory while data stays encrypted.
  - >-
    **3p. A vault: a hold on an owner covers their later keys too,** so the playbook ``hold`` needs no schedule. Repeat the command once for each hold that an
    earlier release has placed with ``keyops_key_owner``. To hold only some keys, name their IDs.
  - >-
    **3q. A vault: the agents' single steps are removed.** Agents answer letters with ``keyops-agent``, and the officer runs the playbook ``agents``. So no
    agent needs Ansible or a copy of a SQLite vault, in which destroyed keys survive. First import each copy that an agent has signed in with the playbook
    ``merge``, and then delete all copies. Send the agents the new ``keyops-agent``; a joint letter has no instructions for one before 1.5.0, which refuses
    it. They keep their keys and directories. An agent whose keys came from other tools, or were named in variables, runs
    ``keyops-agent check --key KIND LOCATION`` once (``docs/for-agents.md``). Entries 3r to 3v name what replaces each step.
  - >-
    **3r. A vault: agents enrol with their own program.** The playbook ``enrol`` and the role ``agent`` are removed. Run ``keyops-agent enrol NAME``, where
    ``NAME`` replaces ``keyops_agent``. ``--dir`` replaces ``keyops_agent_dir``, ``--days`` replaces ``keyops_agent_days``, and ``--accept-finding`` replaces
    ``keyops_agent_accept_findings``. ``--key`` replaces ``keyops_agent_encryption_key``, ``keyops_agent_signing_key``, ``keyops_agent_wrapping_key`` and
    ``keyops_agent_post_quantum_key``. ``--algorithm`` replaces ``keyops_agent_encryption_algorithm``, ``keyops_agent_signing_algorithm``,
    ``keyops_agent_wrapping_algorithm`` and ``keyops_agent_post_quantum_algorithm``. The command prompts in place of ``keyops_agent_passphrase`` and
    ``keyops_agent_pin``. ``keyops_agent_certified`` and ``keyops_agent_on_card`` have no replacement.
  - >-
    **3s. A vault: agents approve by answering a letter.** The playbooks ``approve`` and ``approve_decision`` are removed. The agent runs
    ``keyops-agent answer`` on the letter that ``request`` or ``agents`` writes. The letter replaces ``keyops_expected_owner`` and ``keyops_request_file``,
    and ``--allow-file`` replaces ``keyops_agent_allow_file``. In place of ``keyops_approve_without_asking``, a test uses the role ``testing``, or pipes the
    code and the passphrase to the command. If your own tasks call ``recovery_request`` and then ``key_recovery`` or ``data_recovery``, set ``letters: true``
    in each of them, so that the letters are written and the replies are read.
  - >-
    **3t. A vault: letters replace request files.** No ``*.request`` file is written or read. The vault backend ``request_file`` is removed, as are the option
    ``agent_files`` and the return values ``agent_files`` and ``former_agent_files`` of ``recovery_request``; set its option ``letters``. For a pending
    request, run ``request`` again to get its letters. With a vault server, ``agents`` writes letter files if you set ``keyops_letters_dir``. A recovery still
    reads the ``*.approval`` files in ``keyops_agent_files``.
  - >-
    **3u. A vault: the playbook agents changes a group.** The playbooks ``hand_over``, ``replace_agent``, ``reshare``, ``take_over`` and ``complete_handover``
    are removed. Edit the group in ``keyops_recovery_groups``, and repeat ``agents`` until it succeeds. The group's ``name``, ``agents``, ``threshold``,
    ``lost``, ``successors``, ``recipient`` and ``prover`` replace ``keyops_group``, ``keyops_new_agents``, ``keyops_successor_file``,
    ``keyops_new_threshold``, ``keyops_lost_agent``, ``keyops_predecessor``, ``keyops_recipient``, ``keyops_recipient_file`` and ``keyops_prover``.
    ``keyops_hand_over_without_asking`` has no replacement. ``agents`` finishes a change that the removed playbooks have begun, if you first set ``lost``,
    ``successors``, ``recipient`` and ``prover`` to the agents whom they were given. With another recipient or prover, it begins again, so a further machine
    gets a quorum of shares. For the shares of an ML-KEM key, the recipient must stay in the group until the change is complete; remove that agent in a second
    change.
  - >-
    **3v. A vault: the playbook agents also unfreezes, asks for proofs and protects shares.** The playbook ``lift`` is removed, with ``keyops_key_id``,
    ``keyops_freeze_id`` and ``keyops_lift_without_asking``. Run ``agents`` with ``keyops_unfreeze`` and ``keyops_reason``; the approvals so far still count.
    In place of the playbook ``prove``, ``agents`` asks for proofs when they are due, and at once if you set ``keyops_proof_sample``. In place of the playbook
    ``protect``, it adds the post-quantum layer as soon as the inventory has the agents' post-quantum certificates.
  - >-
    **3w. A vault: the agents' program is as strict on a pipe as on a terminal.** ``keyops-agent answer`` asks for the officer's code of a handover or a lost
    agent, so that a script cannot sign a forged letter. Add that code as the first line of the piped answers; the playbook ``agents`` prints it, also for
    letters that are already sent. ``enrol`` and ``passphrase`` refuse a very weak new passphrase, even if it is repeated, so choose a stronger one. Existing
    passphrases still work.
  - >-
    **4a. Own roles and module calls: the inventory no longer names a role.** The line ``keyops_keys__ROLE: {role: ROLE}`` read a role's variables from
    outside the play, and wherever it read other values than the play, keys leaked or expired. A leftover line fails its host at the end of each playbook, and
    that host's items with ``match`` are not processed. Take one of two steps; neither changes a key or a certificate (``docs/how-to/own-role.md``). Either
    delete the line, let the role pass its own list to ``keyops.lifecycle.apply`` in place of ``provision``, and schedule your own play, because the
    collection's playbooks do not renew those keys. Or replace the line with the role's items, move the variables that they use into the inventory, and let
    the role call ``keyops.lifecycle.apply`` with ``keyops_keys: "{{ keyops_keys__ROLE }}"``. Your jobs then renew the keys as before. If the role sets
    ``keyops_issuer`` or ``keyops_key_owner`` in its ``vars/``, give the moved items the options ``issuer`` and ``key_owner``.
  - >-
    **4b. Own roles and module calls: run each of your plays once,** from the project's directory. The run describes its items in the vault, so that
    ``status``, ``audit``, ``restore_host`` and ``compromise`` know those keys and print the command for their play. A play now fails if a role does not pass
    its list of keys, if two roles declare one key differently, or if your own task ends an unfinished host, because work would be left undone. Pass the list
    as ``keyops_keys``, declare each key once, and use ``when`` in place of ``meta: end_host``, ``end_batch`` or ``end_play``.
  - >-
    **4c. Own roles and module calls: modules use their host's vault and policy,** so no task overlooks a ban or a rule. A task without the option ``vault``
    or ``policy`` uses ``keyops_vault`` or ``keyops_policy``, with only the login of the module's duty. Your plays need no ``module_defaults`` for them. Where
    a task must work without them, for example before the vault exists, set ``vault: null`` or ``policy: null``.
  - >-
    **4d. Own roles and module calls: a renewal runs your pending handlers only if the play listens for it,** with a handler for ``keyops key rotated``.
    Without one, your handlers run in the same order on the day of a renewal as on any other day. If the tasks of ``keyops_rotation_notify`` notify a handler
    that reloads a service, end them with ``ansible.builtin.meta: flush_handlers``.
  - >-
    **4e. Own roles and module calls: an issuer replaces the task file for rotations.** Replace ``keyops_rotation_certify: FILE`` with
    ``keyops_issuer: {tasks: FILE}``, which can also obtain first certificates, wait for an approval and revoke. If the host has another default issuer, set
    ``issuer: {tasks: FILE}`` in the items that had ``issuer: false``. Each such item needs a ``request`` or a ``purpose``; set ``issuer: false`` in an item
    that is to get no certificate. With a leftover variable, the run fails, and successors wait for their certificates.
  - >-
    **4f. Own roles and module calls: duplicate and unused plugins are removed,** so each job has one name. For ``private_key_on_token``, ``csr_on_token`` and
    ``key_archive_on_token``, write ``private_key``, ``csr`` and ``key_archive``, with the same options. For the modules ``provisioned_keys`` and
    ``rotated_keys``, call the role ``apply``, ``provision`` or ``rotate``. The filters ``by_issuer``, ``ca_batches``, ``crl_renewals``, ``found_copies``,
    ``keys_to_request``, ``merged_revocations``, ``requests_by_owner``, ``run_summary``, ``successor_keys``, ``unknown_names`` and ``waiting_keys`` were parts
    of the roles: call the role ``apply``, ``certify``, ``rotate`` or ``recovery``, or the playbook ``compromise``. To obtain a module's option ``keys``, use
    the filter ``key_options``; for ``key_archive``, it now returns an item without ``usage`` too. Delete the option ``unlisted_destinations`` of
    ``lost_key_info``, because entry 3m includes its check.
  - >-
    **4g. Own roles and module calls: internal plugins may change in any release,** so that they need only what the roles and playbooks use. Call those in
    place of the plugins that ``docs/reference/playbooks.md`` lists as internal. This release removes the modules ``agent_post_quantum_key``, ``agent_proof``,
    ``decision_approval``, ``freeze_lift``, ``handover_completion``, ``share_handover``, ``share_protection``, ``share_repair`` and ``share_takeover``, the
    filter ``agent_keys``, and the term ``agent`` of the lookup ``vault``. It also removes the options ``hosts``, ``pattern``, ``runs_on`` and ``variables``
    and the result ``unarchived_key`` of ``inventory_check``, the option ``notified`` of ``key_services``, the return value ``left_out`` of
    ``deposit_verification``, and the argument ``key_ids`` of the filter ``retired_keys``.
  - >-
    **5a. A CA: an overdue CRL or CA certificate fails the run,** so the failure hook runs before peers are rejected. This applies to an offline root, a CA's
    former key, an issuing CA, the CRLs that delivered certificates need, and each CRL in a ``crl_file``. Bring an offline root online when a run warns that
    it is due, and keep the files in ``keyops_crls`` current.
  - >-
    **5b. A CA: a run fails while verifiers may accept a certificate that they should reject.** Examples are a ``ca_file`` with a banned root, a CRL that
    lacks a revocation or cannot be published at its URL, unreadable or hidden files of a CA's former keys, and an intermediate CA's earlier certificate that
    lacks a new limit. Follow the printed remedy.
  - >-
    **5c. A CA: it needs its records,** so that it can revoke, and no CRL forgets a revocation. Set the option ``records`` to an absolute path in a
    persistent, writable directory. With a relative path, a CA signs no first CRL. If it cannot write the default directory, it only renews certificates, and
    the run fails. A run also fails if the records are missing, are started anew or lack a revocation; restore them from a backup. No first CRL is signed
    while a file next to the CA's certificate may be a damaged earlier CRL; replace that file or move it away. None is signed if ``vault.path`` has no vault,
    even with ``create: true``. The run then fails whenever a CRL is due, also if it only signs certificates. In a test, run the playbook ``vault`` before a
    CA's module.
  - >-
    **5d. A CA: its key is not replaced unasked, or while all its keys have one CRL URL.** A missing key with the usage ``certificate_signing`` is lost if its
    certificate exists or the vault knows it, because another key would start a new CA. Restore it, or set ``lost: replace`` for one run. Add ``{key_id}`` to
    a ``crl_url`` that lacks it, because clients would fetch one key's CRL for the other key's certificates. Until then, only the CA's certificate is renewed,
    unless its key is banned or revoked.
  - >-
    **5e. A CA: its declared limits must be in effect,** so that it cannot certify more than you intended. A CA's new certificate is refused if it lacks the
    requested limits. With ``name_constraints.permitted``, a first certificate needs constraints for host names, IP addresses, email addresses and URIs; add
    the missing types, or accept ``incomplete-name-constraints``. Existing CAs keep their limits. A run fails for limits that no run can add, and for a
    self-signed root whose item names another issuer; correct the item.
  - >-
    **5f. A CA: your policy binds its key.** A rule that you wrote in ``all_usages`` now also refuses first certificates from a CA whose key violates it.
    Renewals continue, but fail the run. Correct the CA's key, or give the rule another value or ``enforce: false`` under ``usages.certificate_signing``.
  - >-
    **5g. A CA: a root that you have added to a trust file by hand is not dropped,** so its peers are not locked out. The run fails until you add it to
    ``keyops_trusted_roots``, or delete it from the ``ca_file``. Run ``apply`` once after the upgrade before you remove a root from that list, so that the
    hosts record which roots it has supplied.
  - >-
    **6a. HSMs: a missing token or key is not replaced unasked,** so an unmounted store starts no second token with new keys. ``keyops_tokens`` initialises no
    token in place of one on which the vault knows keys of the host. A missing key fails with ``KeyLost`` as in entry 1h, and also if the vault knows it and
    its item has no ``certificate``. Attach the token. For a replaced token or card, also with ``issue_cards``, set ``lost: replace`` for one run. To
    keep the token's archived keys, set that only in the items of its signing keys, accept ``missing-used-token``, and recover the others.
  - >-
    **6b. HSMs: a key is not generated if its backup is in doubt,** so no CA starts with a key that its backup omits. If a signing key's ``extractable`` would
    have no effect, remove it, or, for a CA's key, set ``usages.certificate_signing.extractable`` to ``allowed`` in the policy. That option of ``private_key``
    no longer has a default: for a CA's key on a YubiHSM 2, which can never back up an unextractable key, state ``extractable: true`` or
    ``extractable: false``. An existing key is still renewed and rotated, but the run then fails.
  - >-
    **6c. HSMs: a run fails if a token does not match its items,** so you learn of it before a service or a backup depends on that. Remove ``reinitialize``
    after the erasure, and ``unwrap`` or ``extractable`` for a key that lacks it. Delete an outdated certificate that a token has kept. Set
    ``algorithm: ec-p256`` if a new RSA authentication key cannot do TLS 1.3. Set ``shared_hsm`` for hosts that use one HSM, or their signing key counts as
    cloned. A run also fails if it was asked to replace a key on a shared token, and could only renew its certificate; follow the printed remedy.
  - >-
    **7a. People: a row that has vanished fails each run,** so that no leaver keeps a valid certificate unnoticed. Nothing is revoked, and the others are
    served first. Restore the row with a date in ``left``, or run ``compromise`` with ``keyops_departed_owner``.
  - >-
    **7b. People: a list that may be misread fails the run,** so that no leaver gets keys, and no name is certified wrongly. A row gets no keys if an unmapped
    column such as ``Enabled`` may show a departure. If earlier runs warned that a column "is not read", map it in ``keyops_people_columns``, or decline it
    with ``enabled: []`` or ``left: []``. Correct a mapped attribute that is misspelt, or that no item has. Save the list completely, with all letters of
    its names. Put IDs that are numbers in quotes. Quoting an ID with leading zeros changes it, so check under which ID that person's keys are
    archived.
  - >-
    **7c. People: an ID or a login name does not pass to another person,** who could then get the former one's keys or access. A row that keeps none of its
    addresses and no word of its name is not applied. Give a new person a new ``id``; for the same person, run once with ``keyops_people_confirm``. A run
    fails while a client certificate logs in with a person's former ``upn``, also after a change before the upgrade. Once the person has imported the new
    file, run the printed command, which revokes that certificate.
  - >-
    **7d. People: certificates must be revocable,** so that mail programs learn of a departure or a lost device. Nobody gets a first file with a certificate
    that names neither a CRL nor an OCSP responder. People who have keys still get new ones, but that run fails. For the issuer ``authority``, set ``crl_url``
    and publish the CRL there, or state ``crl_url: false``. For another issuer, correct the CA's profile, or accept the refusal. To replace earlier
    certificates, run with ``keyops_rotate_before``.
  - >-
    **7e. People: signing keys default to RSA,** because Thunderbird offers an elliptic-curve signing certificate for encryption too. An entry for
    ``smime_signing`` gets ``rsa-3072`` with each person's next renewal, and no key is replaced for this reason alone. If your CA's profile or your policy
    requires P-256, add ``algorithm: ec-p256`` to the entry.
  - >-
    **7f. People: undone work and dropped orders fail the run,** so that neither goes unnoticed. Examples are a key that a departure has spared, an incomplete
    history or address book, a replaced card whose certificate is still valid, a repeated finished order, and an order whose limit excludes the station.
    Follow the printed remedy. To continue an order, repeat it with its own ``keyops_reason``. With another reason, it starts anew once one of its files has
    been taken, so a second lost device is banned too.
  - >-
    **7g. People: a certificate for which nothing vouches is left out** of the address book and of the chains in files, even if the run knows no CA, so a
    writer of the vault cannot add one. If a run reports that, list the CA's root in ``keyops_trusted_roots``.
  - >-
    **7h. People: an unusable or weakly protected export is refused,** so no key is handed over in a file that cannot be imported or is easy to attack. This
    applies to ``deliver`` and ``key_export``. With the profile ``windows`` or ``legacy``, give a ``password`` of at least 12 characters, or generate one with
    ``password_to``; existing files stay. For an ML-KEM key, add ``password_to.post_quantum_certificate`` with ``vault: true``, or give ``password``. For a
    PKCS#12 file, name each key's ``certificate``, or use ``format: pkcs8``. If a delivered certificate has none of its item's addresses, correct the CA's
    profile and obtain a new one.
  - >-
    **7i. People: a list that is not Unicode is no longer read as Windows-1252,** which certified Łukasz as "£ukasz". A row whose used cells are not Unicode,
    or whose name looks garbled, is not applied, and the run fails after it has served the others. Save the list as CSV UTF-8, or add ``encoding: cp1252``,
    or the list's real encoding, to ``keyops_people_columns``. The same applies to the list of ``import_keys``, with ``keyops_import_encoding``, and of
    ``key_import``, with ``encoding``. An import also refuses an owner with a ``?``, which stands for a lost letter; correct that owner.
  - >-
    **8a. Incidents: a run passes only when nothing is left that it can check,** so a passing ``compromise`` or ``retire_host`` ends the incident. Examples
    are a key on a host or token that the run has not cleared, certificates below a stolen CA, a ``crl_file`` that lacks a revocation, and a request that a CA
    still holds. Follow the printed remedies, and report a denied request with ``keyops_revoked_by_hand=request:REFERENCE``. The status and the audit show
    more of these as unfinished, also for earlier incidents. Run ``apply`` for a ``crl_file`` that accepts a revoked certificate (KL058), and deliver new keys
    for a banned or revoked certificate without a successor (KL059).
  - >-
    **8b. Incidents: a TLS server must be shown to have dropped a stolen key,** because it may have the key in memory. Neither an unchecked reload nor a
    replaced file closes the incident. Give the item ``restart`` or ``verify``. If you have restarted the server yourself, or if no server uses the key,
    set ``verify: false``.
  - >-
    **8c. Incidents: your own play finishes the incident for its keys.** ``compromise`` does not revoke the certificate of a stolen key that your play still
    uses, so the service keeps working. Run the printed command and then ``compromise`` again, or set ``keyops_revoke_first`` to revoke at once. ``apply`` and
    ``rotate`` remove a banned old decryption key or age identity if the agents can recover it, or if its item has ``old_keys: expendable``; to keep it, set
    ``old_keys: keep``. ``retire_host`` changes nothing while the host has an encrypted key file of your play, so that none is left behind. Set
    ``state: absent`` in its item for that host, run the printed command, and repeat ``retire_host``.
  - >-
    **8d. Incidents: a retirement updates the other hosts' CRLs.** ``retire_host`` gives the new CRLs to each ``crl_file`` and notifies its services, so that
    they reject the retired host at once. If you use ``--limit``, include those hosts.
  - >-
    **9a. Scripts: check the exit status.** A problem fails no task, so Ansible's recap can show no failure although the run exits with status 2. In
    ``keyops_result.failed_keys``, a problem's ``error_class`` is its ID.
  - >-
    **9b. Scripts: reports, IDs and codes are plain lines,** so they appear with ``display_ok_hosts=false`` too, and a command can be copied as it is. If a
    script searches for a line such as ``"Code: ...",``, remove the quotes and the comma from its pattern. With a JSON callback, the lines are still in the
    task's ``msg``; for ``validate``, that is now a list too. In a ``msg``, the closing summary and ``keyops_result.failed_keys``, each remedy and each
    further failure begins a line.
  - >-
    **9c. Scripts: some values in results have changed,** so adapt your comparisons. Every lost key has the ``error_class`` ``KeyLost``, also one that had
    ``KeyNotFound`` or ``KeyExists`` because its certificate, CSR or successor remains. The remedy action ``run_role`` is removed, with the line of entry 4a.
    In an incident's report, the steps that no run can check have moved from "Left to do" to "Advice". In an import's report, a file that you have accepted
    has the state ``accepted``. A certificate's ``serial`` has no leading zeros, and a negative one has its sign, so all results, reports and a CA's
    records now agree. Compare it as a number, with ``int(base=16)``. ``keyops_to_revoke.serial`` keeps its whole bytes. Remedies and printed commands name
    ``apply`` where they named ``provision``, ``rotate`` or ``archive``, also in a step's ``playbook``, so one command does the work of all three.
