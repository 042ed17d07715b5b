---
minor_changes:
  - testing role - ``keyops_testing_ca`` provides a throwaway CA, so that the role under test gets certificates.
  - testing role - ``approve.yml`` approves the recovery requests of all key owners of a host.
  - Execution environments with Python 3.11 or later include the library ``acme``.
  - The directory ``examples/team`` has a repository for several operators and a CI job; see ``docs/how-to/team.md``.
bugfixes:
  - With ansible-core 2.22, an issuer's public settings, such as ``role`` and ``days``, are no longer masked in paths and IDs.
