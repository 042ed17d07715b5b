---
breaking_changes:
  - >-
    A key is no longer renewed or replaced while its ``reload`` names a running unit that systemd cannot reload (``unit-cannot-reload``). The run fails
    before it generates or orders anything, instead of restoring the previous key and reporting a healthy service as failing. A pair that is banned, is
    revoked or expires within two days is still replaced. Move such a unit from ``reload`` to ``restart``; ``systemctl show -p CanReload UNIT`` finds it.
bugfixes:
  - >-
    A unit with ``Restart=`` that had rejected its new key stayed down after its previous key was restored, because it had reached systemd's start limit.
    The run now resets a unit's failed state before it restarts the unit.
