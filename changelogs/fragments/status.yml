---
minor_changes:
  - status - the new playbook, and the module ``archive_status``, show whether today's agents can recover every archived key.
  - recovery groups - ``lost`` lists agents who have lost their keys. Nothing is archived if no group has a quorum without them.
  - >-
    audit - new findings for keys that today's agents cannot recover (KL038), keys without a host (KL039), lost agents and failed proofs (KL040),
    and expired and expiring certificates of declared keys (KL041, KL042). The page opens with the status.
bugfixes:
  - agent_proof - a failed proof cancels earlier ones, and is recorded whenever the signing key still works. The wrapping key is tested, too.
  - >-
    deposit - deposits are compared by revision, and the playbook fails if today's escrow agents cannot use one. If agents changed before the last
    deposit of an earlier release, run ``deposit`` once more to record its revisions.
  - audit - the playbook waits for slow hosts under ``strategy = free``.
