---
breaking_changes:
  - >-
    **1a. Every user: the controller needs Python 3.15 and ansible-core 2.22.** An older one stops with an error before it changes anything.
    Older releases of ansible-core printed literal passphrases when a template failed, or ran no module on a host with Python 3.15. Hosts keep
    Python 3.9 and their distribution's ``cryptography``. Install Python 3.15, create a new virtual environment with it, and install
    ansible-core and the libraries there. ``docs/how-to/upgrade.md`` has the commands.
  - >-
    **1b. RHEL:** a controller cannot use the distribution's ansible-core; install Python 3.15 from a package or with uv, as in 1a. ``prepare``
    no longer runs on RHEL 8 hosts, for which it needed ansible-core 2.16. Prepared hosts keep working. For a new one, follow "RHEL 8 hosts" in
    ``docs/reference/supported.md``.
  - >-
    **2a. Scheduled jobs: run the role** ``schedule`` **again, from the new virtual environment** (1a). A job starts the ``ansible-playbook``
    that installed it, and fails until then. If you set ``keyops_schedule_ansible_playbook``, change it.
  - >-
    **2b. AWX and CI jobs: build a new image** with Python 3.15 and ansible-core 2.22 (1a). ``docs/reference/schedule.md`` has the definition
    of an execution environment.
  - >-
    **3a. Recovery agents:** ``keyops-agent`` **needs Python 3.15,** or 3.14 on Windows, because it shares the controller's code. Run
    ``pipx uninstall keyops-agent`` and ``pipx install --python python3.15 FILE``. The keys stay, and ``keyops-agent.exe`` still needs no Python.
  - >-
    **4a. A host's decryption key stays when its certificate is renewed,** because its application could not read stored data with a new one.
    To get a successor at each renewal as before, set ``reuse_key`` to ``false``. If an application already lacks its key, the old one is next to the
    new one, with 16 digits of its ID as a suffix.
  - >-
    **4b. Another tool's certificate keeps its names and its CA.** ``keyops_issuer`` replaced a bought certificate with one that its clients did
    not trust. Now the run fails with ``foreign-certificate-kept``, even before the certificate is due. Set ``issuer: false`` to renew it yourself, or
    name the new CA in the item's own ``issuer``. That message replaces ``foreign-certificate-differs``, ``foreign-certificate-lacks-names``,
    ``uncompared-certificate`` and ``kept-placeholder``; delete their entries from ``keyops_audit_accepted``. A renewal that the controller's system
    roots would no longer verify is refused too.
  - >-
    **4c. An item that lacks its certificate needs an issuer, or** ``issuer: false``. A forgotten ``keyops_issuer`` left a service without a
    certificate in a green run. ``certificate-not-installed`` is now a problem; the key is still generated and archived. If you obtain the
    certificate yourself, set ``issuer: false``, which also ends the warning.
  - >-
    **4d. A TLS server's renewal needs evidence,** because a server that was not told served the old certificate until it expired. If its item names
    no service, handler or notify tasks, or a service was only reloaded and the host cannot find its sockets, the renewal happens and the run fails
    with ``service-not-named`` or ``reload-not-confirmed``. Add ``reload``, ``restart`` or ``verify``; or ``verify: false`` if no server must load
    the certificate. ``validate`` lists the items without a service. Handlers of ``keyops key rotated`` now also run after a renewal with the same key.
  - >-
    **4e. An edit of an issuer's** ``profile``, ``days``, ``crl_url``, ``ca_issuers_url`` **or** ``ocsp_url`` **renews the hosts' certificates** in
    the next run, with their present keys, instead of when they are due. The upgrade itself renews nothing, so run ``apply`` once before such an
    edit. For people, the run prints the command.
  - >-
    **4f. A key file whose item has no** ``certificate``, such as a DKIM key, is lost if the vault last saw it at its path, and no run has
    removed or delivered it. The run fails with ``KeyLost``, instead of generating a key that nobody knows. For hosts that you rebuild routinely, set
    ``lost: replace`` in such items. The vault knows a signing key already, and a decryption key with ``archive: false`` from the next run on.
  - >-
    **4g. Your own CA: the controller now fetches** ``crl_url``, so that no run passes while clients accept a
    revoked certificate or are about to reject all others. A run fails with ``stale-published-crl`` if the CRL there is overdue
    or lacks a revocation. So ``compromise``, ``retire_host`` and ``people`` fail after a revocation if only a later task
    publishes it. Set ``crl_directory`` and delete that task, or publish the CRL and repeat the command. If the controller
    cannot reach the URL, runs warn with ``unconfirmed-published-crl``; set ``http_proxy``, or accept that message.
  - >-
    **4h. An archived key** in encrypted PKCS#1 or SEC1 (``Proc-Type: 4,ENCRYPTED``) is the problem ``recovery-changes-ciphers``,
    because recovery would write PKCS#8, which its application may not read. Set ``profile: legacy`` in its item, and it returns as it was.
  - >-
    **4i.** ``retire_host`` **stops for an unreadable file** in which the vault last saw one of the host's keys, such as an encrypted old key
    of your own play, instead of passing with that key left on the host.
    Give the file an item with its passphrase, or move it off the host.
  - >-
    **5a.** ``keyops_efs`` **and** ``keyops_efs_packages`` **are removed,** so an inventory can no longer set them in the belief that they install
    something. They had no effect, because ``data_recovery`` decrypts EFS files without further packages. Delete both from your inventory and
    plays. Until you do, a run does its work and then fails with the problem ``unknown-variable``; with ``keyops_strict``, the host fails first.
  - >-
    **5b. The error class** ``VaultTooOld`` **is removed,** so the list of errors no longer has an entry that cannot occur. No server version is rejected.
    Delete any comparison of ``error_class`` with it.
