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
minor_changes:
  - The collection and ``keyops-agent`` set no upper limit on ansible-core or a library of the controller, and no longer warn of a newer one.
    Intel Macs keep cryptography 48.
