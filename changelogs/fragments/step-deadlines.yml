---
bugfixes:
  - >-
    schedule role - a job of 1.5.0 with a slow step works again, such as a ``rotate`` with a ``timeout`` of five minutes and one step of 33 seconds. In the
    last or only batch of a play, a step now has half of the time that the job has left, if that is more than a tenth of ``timeout``. In earlier batches, a
    step still has a tenth of ``timeout``. ``keyops_step_timeout`` still overrides both limits.
  - >-
    schedule role - the hosts of a shared HSM that hangs no longer wait for one deadline each, which could use up every run of a job. After one step on the
    HSM has missed its deadline, the other hosts' keys on that HSM fail at once with ``TokenError``, and their other keys continue. The next ``rotate`` takes
    the hosts of that HSM last; run the role ``schedule`` again for that.
