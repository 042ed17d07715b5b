---
bugfixes:
  - deliver - a key with ``destroy_unarchived`` stays on the station if its export, or the export's password, is encrypted to a key that would be lost
    with the delivery.
  - private_key - a host without recovery groups removes an archived key only if the agents of the inventory can recover it, as ``status`` judges.
    Agents whom any host's groups report as lost do not count.
  - deliver, rotate, retire_host - a key that takes another's place between the check and the removal is kept.
