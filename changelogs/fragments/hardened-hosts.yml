---
minor_changes:
  - >-
    ansible-core 2.16, which RHEL 10 and Ubuntu 24.04 ship, is supported.
  - >-
    audit - shows each host's FIPS mode (``fips_mode`` of private_key_info), and reports a FIPS host whose modules run outside that mode (KL057,
    medium). ``prepare`` warns that the ``cryptography`` for post-quantum keys does so.
  - >-
    prepare - pycryptodomex is required only on hosts that archive keys with a threshold of 2 or more. If the distribution lacks it, its wheel is
    installed in the virtual environment, also from ``keyops_wheels``. RHEL no longer needs EPEL.
security_fixes:
  - >-
    prepare - warns if sudo's input log (``log_input``) records the PINs and passphrases that modules receive. If your hosts have that log, exempt the
    account and change those secrets.
  - >-
    playbooks - if a template fails, the closing summary and the report of ``compromise`` no longer repeat the variable that older versions of Ansible
    quote, which may contain literal passphrases.
bugfixes:
  - >-
    all modules - an algorithm that FIPS mode refuses is reported for one key or file, with an alternative, and no longer as an internal error, a
    damaged key or a wrong passphrase. The class is ``AlgorithmUnavailable`` for a key, and ``DataUnsupported`` for data. A recovery request for such
    a key is refused before the agents are asked.
  - >-
    audit, compromise - an age identity or WireGuard key no longer ends the search of a host in FIPS mode. It is named as not identified, and keeps an
    incident open if a stolen key has its algorithm.
  - >-
    data_recovery - S/MIME messages and EFS files with RSA PKCS#1 v1.5 are decrypted where FIPS mode permits that.
  - >-
    disk_keys - enrols LUKS volumes if the host or the controller is in FIPS mode. Such a key is archived with P-256, and earlier releases cannot
    recover it. Existing disk keys stay valid; a host in FIPS mode needs pycryptodomex 3.21 to recover them.
  - >-
    recovery_request, key_recovery - a host in FIPS mode recovers keys into a token whose RSA-OAEP has only SHA-1.
  - >-
    all modules - with SELinux, a new file or directory gets the type that the policy gives its path, unless its directory has a custom label. It
    inherited its directory's type, so a confined service could not read the key. Existing and replaced files keep their labels; correct wrong ones
    with ``restorecon -R``.
  - >-
    provision, rotate - a host without pycryptodomex no longer generates a key that it then cannot archive.
  - >-
    provision - with ansible-core 2.17, no longer fails with a templating error when keys need further tasks, as for a CA on another host.
  - >-
    playbooks - the summary gives the cause if sudo has ``requiretty``, or if pip cannot reach a package index.
  - >-
    prepare - all users can read a new virtual environment, whatever root's umask is.
