---
bugfixes:
  - apply, archive, provision - a change of a recovery group that ``agents`` has not recorded yet no longer fails a host that has nothing to seal. The run
    only warns, as long as the agents in the inventory can recover the host's archived keys.
