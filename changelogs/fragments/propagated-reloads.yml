---
bugfixes:
  - >-
    services - a part of a systemd unit without a process counts as reloaded only if it is in the unit's
    ``PropagatesReloadTo``. For a key without ``verify``, any other running part causes a warning, and is listed as not
    notified.
