---
bugfixes:
  - people - if ``keyops_people`` uses an undefined value on every station, the playbook warns, and fails if it has an order. It used to skip all hosts
    in silence.
