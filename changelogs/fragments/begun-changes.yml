---
breaking_changes:
  - >-
    To continue a change that ``replace_agent`` or ``reshare`` has begun, first set the group's ``lost``, ``successors``, ``recipient`` and ``prover`` to the
    agents whom those playbooks were given. With another recipient or prover, ``agents`` begins the change again, so a further machine gets a quorum of
    shares. To continue after ``lift``, run ``agents`` with ``keyops_unfreeze``; the approvals so far still count.
  - >-
    For the shares of an ML-KEM key, the recipient must stay in the group until the change is complete, because only the inventory can supply their
    post-quantum certificate in place of ``keyops_recipient_file``. Remove that agent in a second change.
