---
minor_changes:
  - >-
    validate - this new playbook checks the keys, issuers, recovery groups and policy of every host without connections or secrets.
  - >-
    playbooks - ``provision``, ``rotate``, ``archive``, ``audit``, ``status``, ``request`` and ``recover`` set the job artifact ``keyops_result``,
    with the outcome, counts, failed keys, the request's ID and the head of the event log.
  - >-
    provisioned_keys - ``key_errors`` has the error of each failed key.
  - >-
    audit - writes ``junit.xml``, with one test case for each finding, for GitLab and Jenkins. The filter ``audit_report`` has the form ``junit``.
  - >-
    playbooks - warn of ignored ``keyops_`` variables in ``group_vars`` and ``host_vars`` next to the playbook that imports them.
  - >-
    playbooks - a blank survey answer means "not set" for optional variables such as ``keyops_former_host``. Errors name a variable that must not be
    blank, and a CA's host that a job slice lacks.
  - >-
    agents lookup - a relative directory is also found next to the inventory. Write ``'agents'`` without ``inventory_dir``, which fails in AWX.
  - >-
    status - lists the keys that runs have found missing or displaced by an older backup, each with its remedy.
  - >-
    status, audit - list the hosts that the vault knows and the inventory lacks, including those with only signing keys. This fails no run.
  - >-
    provision, archive, status, audit - if a host is replaced under a new name and gets another key for the same location and ``key_owner``, they name
    the former host and the command that recovers its key (KL056, medium).
  - >-
    retire_host - the time to retire hosts that have left the inventory grows linearly with their number.
bugfixes:
  - >-
    playbooks and roles - a host's last failure has the ``error_class`` of its cause again, now also with ``keyops_serial`` and where a role finishes
    the other keys first.
  - >-
    keyops_keys - ``retire_host``, ``rotate`` and ``deliver`` accept all spellings of ``state``, ``usage`` and ``algorithm`` that ``provision``
    accepts, such as ``Absent``.
  - >-
    keyops_keys - a single path in ``certificates`` is no longer split into characters when the key has a ``request`` and may be destroyed.
  - >-
    by_issuer, crl_renewals, key_options and card_certificates filters - an item with an issuer and an empty ``request`` gets an error that names it,
    instead of a ``TypeError``.
  - >-
    hold, decide - for an email address that is not a key owner, the error lists the IDs of its keys. The former remedy selected all keys of their
    owner.
