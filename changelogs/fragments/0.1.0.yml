---
release_summary: >-
  The first release. It generates private keys on their hosts, holds each to one usage, and archives the nonsigning ones in a vault that
  can read none of them. When enough recovery agents approve, a lost key comes back. Keys that sign are never archived. Playbooks,
  inventories, vaults and receipts of commit a03f6f0 go on working; the porting guide below is for their users.
major_changes:
  - >-
    Generate and certify - private keys in files and on PKCS#11 tokens, their certificate requests, and certificates from your own
    authority or a PKI engine (roles ``provision`` and ``certify``).
  - >-
    Archive - keys are sealed on their host, or wrapped in their token, to groups of recovery agents. The vault is a SQLite file on the
    controller or a cluster of OpenBao servers, and carries the instructions to open its keys without this software (role ``archive``).
  - >-
    Recover - a lost key is reported, and no other is made in its place. A host asks for its keys, a quorum of agents approves, with a file
    or a smart card and also without access to the vault, and the keys come back (role ``recovery``, playbook ``restore_host``).
  - >-
    Recover data - mail, mailboxes, CMS files and EFS files are decrypted with archived keys that never touch a disk, into a sealed folder
    with a signed summary (role ``data_recovery``).
  - Rotate - a key that is due is replaced once its successor is archived and certified (role ``rotate``).
  - Deliver - keys go to their owners as PKCS#12 files, in encrypted mail, or into their smart cards (role ``deliver``).
  - >-
    Audit - the keys of a whole fleet are judged against vault and policy, and reported as a page, JSON, SARIF and metrics. An archived key
    that signs is frozen when the evidence cannot be forged (roles ``audit`` and ``report``).
  - Policies - rules for keys as data, with built-in profiles after NIST SP 800-57, CNSA 2.0 and the S/MIME Baseline Requirements.
  - >-
    Operate - roles that configure a vault server (``vault``), run playbooks on a schedule (``schedule``), and test your own roles with
    a throwaway vault (``testing``).
breaking_changes:
  - >-
    vault - run the playbook ``vault`` again for each OpenBao server. It adds the rights to note where keys belong and to renew secret IDs,
    raises the server's limit of 32 days for secret IDs, and stores the instructions to open keys. Then make new secret IDs: old ones keep
    their end.
  - >-
    vault - an OpenBao engine with ``delete_version_after`` is refused (``ArchiveExpires``). The playbook ``vault`` sets it to ``0s`` for
    new objects; docs/reference/vault.md has the command that keeps the old ones.
  - >-
    private_key, and the roles provision, archive and rotate - an archived key that is missing from its place fails the task (``KeyLost``)
    after the other keys are done, and no new key is made. ``lost: replace`` makes one.
  - >-
    private_key, csr, key_export - without ``mode``, a file that exists keeps its mode. A new file gets the same mode as at a03f6f0.
  - >-
    key_archive - more certificates beside a key are read, so a key that a03f6f0 archived can be refused. docs/reference/usage.md lists every refusal
    with its reason. A folder of ``search`` that does not exist is an error, and so is a file whose private half is another key's.
  - >-
    All modules - an option that a03f6f0 misread in silence is an error that names it: a boolean as a number, a number as a list, a blank
    or line break at the end of a path, name or new passphrase.
  - vault_migration - a vault that was migrated takes no new keys and no new requests (``VaultMoved``). Name the new vault in
    ``keyops_vault``.
security_fixes:
  - >-
    key_archive - commit a03f6f0 could archive a key that signs: an RSASSA-PSS key under outdated encryption, a TLS key that Windows or
    ``openssl pkcs12 -keyex`` had marked for key exchange, and a key whose signing certificate was in a bundle or a PKCS#12 file. Run
    the playbooks ``archive`` and ``audit`` once, and replace each archived key that they report to sign.
  - >-
    All modules - commit a03f6f0 read ``minimum_threshold: yes`` as 1, and so accepted recovery groups in which a single agent opens a key.
    Correct the group and run the playbook ``archive``. Old copies of the vault keep the old shares; make new keys where that matters.
  - >-
    archive, provision - commit a03f6f0 left a key out of the archive in silence when its ``usage`` was misspelled. Run the playbook
    ``archive`` once.
known_issues:
  - >-
    A SQLite vault has a single owner, who archives, restores and audits, and can delete the file. Separate credentials take OpenBao.
  - >-
    An agent who approves by files can lift no freeze. With a SQLite vault, agents lift freezes on the machine that has the vault's file.
