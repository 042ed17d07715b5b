---
minor_changes:
  - >-
    ACME - a scheduled job waits 1, 2, 4 and then 8 hours before it repeats a failed order or an unanswered query for a renewal window. That never delays a
    banned or overdue key, or a run by hand. The items of ``acme_order`` and ``key_certificate`` have the new option ``urgent``, which skips the wait.
  - >-
    ACME - if a server asks for an early renewal, the reason has the link to its explanation.
  - >-
    Performance - a run costs the controller less CPU time, fewer tasks and fewer requests to the vault server. An SSH or local host with the controller's
    version of Python gets the modules as bytecode, which saves it about a third of its CPU time. A host's time grows with the number of its key files,
    instead of with its square, and a rotation on a token no longer reads all objects again for each key. ``validate`` takes half the time for each host.
  - >-
    Python 3.15 is supported on controllers and hosts.
  - >-
    agents - ``keyops_proof_sample`` asks every agent for a new proof now, for that number of shares or for ``all``. The agents need ``keyops-agent`` 2.0.0
    for these letters.
  - >-
    apply - it observes a host once, plans each key once, and prints that plan in check mode. ``provision`` and ``rotate`` execute parts of the same plan.
  - >-
    apply - one scheduled job ``apply`` can replace the jobs ``archive`` and ``rotate``, which keep working. It waits for a vault server that is down, and
    continues after a short night with the hosts that it did not reach. To switch, add it, set ``state: absent`` on those two, and run the role ``schedule``.
    ``KeyopsJobHasVanished`` then fires for seven days for each removed job. Unlike them, it also carries out your edits of the inventory. Unlike a job
    ``archive``, it counts a key that does not match its item only as failed, not as refused, and the keys of an unreachable host not as pending.
  - >-
    apply, provision, rotate - in your own play, the roles print one line for each key that has changed or needs attention. Their first task validates their
    variables and checks the inventory, and its errors show no value. Without ``keyops_strict``, the messages about the inventory follow the recap.
  - >-
    apply, provision, rotate, archive, certify - each run describes its items in the vault, without secrets. For a key that only your own play declares,
    ``status``, ``audit``, ``request``, ``restore_host`` and ``compromise`` therefore print the command that runs that play, and ``request`` and
    ``restore_host`` request it if it is lost. The audit reports no KL006, KL013, KL014 or KL024 for such a key if it is healthy.
  - >-
    archive - a warning names the content of a key's file that recovery will not restore, such as DH parameters.
  - >-
    archive_status - the new return value ``findings`` has the audit's findings that the vault alone shows, and the option ``accepted`` exempts them.
  - >-
    keyops-agent - ``check --key KIND LOCATION`` tests and remembers the file or PKCS#11 URI of a key that is not in the agent's directory.
  - >-
    keyops_keys - ``state: unmanaged`` ends the management of a key, and keeps its files and its archive.
  - >-
    keyops_keys - an item with ``archive: false`` gets its CSR without ``require_receipt: false``.
  - >-
    keyops_keys, key_archive, key_recovery - the option ``profile`` chooses the ciphers of a recovered keystore, as for an export.
  - >-
    request - it checks that the host has pycryptodomex before any agent is asked.
  - >-
    retire_host - with ``keyops_revoke_removed``, it also revokes the certificates of keys that you have removed from the host earlier.
  - >-
    status - it names a key whose new certificate the last run has refused. After a reinstall, ``status`` and the run that generates new signing keys name the
    former keys' valid certificates, with the command that revokes them.
  - >-
    mode - every ``mode``, and a policy's ``maximum_mode``, may be an unquoted number with one plausible meaning, such as ``0400`` or ``640``, or symbolic,
    such as ``u=rw,g=r,o=``.
bugfixes:
  - people - a rebuilt station gets its address book back if the CA is on a host, without an entry in ``keyops_trusted_roots``.
  - >-
    options - ``format``, ``lost`` and ``regenerate`` have the same effect in any case of letters; ``format: PKCS12`` caused a false warning. The roles
    ``prepare``, ``schedule`` and ``vault`` accept a single string for a list of packages, duties, PKI roles or removed agents.
  - >-
    serial numbers - ``keyops_find`` and ``keyops_revoked_by_hand`` accept them as OpenSSL, Windows and the collection print them, also zero and negative
    ones. A certificate with a negative serial number can be imported into a token.
  - >-
    Tokens - an EC key pair without an ID, as ``pkcs11-tool --keypairgen`` generates it, could not be used. Its objects are now paired by their label, once the
    private key has proven the match. Removing an RSA key without an ID could destroy the public key object of another key without one.
  - >-
    PKCS#12 and encrypted PKCS#8 - files with AES key wrap, as Dogtag's KRA writes them on an HSM, were refused. They are now read, and so are Camellia, SEED,
    PBES1 and further ciphers, hashes and MACs of OpenSSL, NSS and Java. A refusal names the algorithm and the commands that convert the file.
  - >-
    ACME - an HTTP 500 with ``Retry-After``, as Let's Encrypt sends it, hid the renewal windows of the host's other certificates, and prevented the second
    attempt at an order.
  - >-
    ACME - links in a server's errors are no longer cut, such as the one that unpauses an account at Let's Encrypt.
  - >-
    Certificates - a link certificate, with which a CA's old key certifies its new key under the same name, is no longer taken for a root. It stays in chains
    and keystores, so that clients that trust only the old root accept them.
  - >-
    Certificates - a ``crl_file`` begins with the CRL of the item's own issuer, because etcd and Node read only the first. An existing file may be reordered
    once.
  - >-
    Messages - several errors claimed that nothing was changed although an earlier step had generated a key, had a certificate issued, or added a keyslot. The
    summary no longer claims that if a host has failed, and names a key whose pending reload the run has completed.
  - >-
    Messages - with ``display_ok_hosts=false``, the warnings of a task that is ok were not shown.
  - >-
    Services - a unit with ``Restart=`` that had rejected its new key stayed down after its previous key was restored, because it had reached systemd's start
    limit.
  - >-
    Services - if a run was killed after it had recovered a key, no later run reloaded the key's services.
  - >-
    Services - without ``server_name``, ``verify`` failed for a server that does not know the certificate's first name. It now tries each name.
  - >-
    Vault - a run compares the vault with ``keyops_expected_heads`` even if the controller's state directory cannot be read.
  - >-
    apply - ``--diff`` lacked a certificate's alternative names, and showed unchanged fields as changed in check mode. For a rotation, it now compares the
    certificate in use with the new one, and omits the files ``*.next``.
  - >-
    apply - ``lost: replace`` ordered two certificates for a missing key whose successor was waiting. It now also gives up a lost age identity for good in a
    file whose identity in use is post-quantum or a plugin's.
  - >-
    apply - a banned key or age identity that you have deleted is not reported as lost. If its item has no key left, a new one is generated.
  - >-
    apply - a key that cannot be replaced, for example because its file has other hard links or its successor cannot get its ACL, still has its due
    certificate renewed. The run fails at its end.
  - >-
    apply - a key that the policy requires to be archived, and that would not be, stops no other key.
  - >-
    apply - after a change of the recovery group, it also archives again the old keys of a key that it replaces, and a due key that it cannot replace.
  - >-
    apply - if ``keyops_trusted_roots`` names a CA that the inventory does not declare, that is reported before a key with ``ca_file`` or ``crl_file`` is
    generated.
  - >-
    apply - it replaces a key, and ``--check`` predicts that, if one edit adds a CA on the controller, makes it the key's issuer and changes the key's names.
  - >-
    import_keys, archive - the chain in a key's file or certificate file was not kept, so a recovered file lacked its intermediate CAs. If you still have the
    files of an earlier import, import them again to add their chains. A restored certificate gets its chain from the vault if the host has none.
  - >-
    keyops-agent - ``enrol --key`` remembers a key's location also if the directory already has all certificates.
  - >-
    keyops_strict - a mistake stops only the hosts that have it, so the other hosts' certificates are renewed. It no longer stops ``compromise``.
  - >-
    merge - it notes the certificates that only a trusted copy's colliding revisions have, so that an incident revokes them.
  - >-
    recover, restore_host - a key in DER returns in DER, as PKCS#1 or SEC1 if it was that, and a keystore returns with its alias. Run ``archive`` once, so
    that the vault has these facts for the keys that are already archived.
  - >-
    restore_host - it leaves a recovery request alone that has another purpose, such as one for a rotated key.
  - >-
    retire_host - it removes a combined file that your own play declares, and keeps and lists one that no item declares. It failed for both.
  - >-
    schedule - the expiry of an AppRole secret ID was read as UTC although the vault server reports it in its own time zone, so warnings and renewals were
    hours off.
