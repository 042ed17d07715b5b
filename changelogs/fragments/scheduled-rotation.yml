---
minor_changes:
  - schedule role - a job that rotates exports each certificate's expiry time, and logs the keys that it rotated. Run the role again to update the runner.
  - schedule role - the failure hook receives ``KEYOPS_FAILED_HOSTS`` and ``KEYOPS_FAILED_KEYS``.
  - provisioned_keys module - a failed task returns ``failed_keys``.
bugfixes:
  - schedule role - refuses a ``cron`` that cron would reject or never run, such as ``17 25 * * *``, and backward ranges (write ``sat-sun`` as ``6-7``).
  - schedule role - finds ``ansible-playbook`` if pip installed it outside a virtual environment.
