---
minor_changes:
  - key_destruction, vault_merge - the new return value ``left`` says what must still be done. The playbooks ``decide`` and ``merge`` fail if it is not empty.
bugfixes:
  - recovery_agents - while a reply is outstanding, the output says what to do if the agent has lost their keys.
  - recovery_agents, archive_status - the advice to archive keys again says that they must be in ``keyops_keys``.
  - >-
    fleet_audit - the remedy of KL010 fits keys that are not in ``keyops_keys``, that may have signed, or whose archive was destroyed. The remedies of
    KL008, KL009, KL011, KL020 and KL029 say when to accept the finding, which can remain after everything else is done.
  - key_compromise - before it asks for a host to be rebuilt, it names the host's keys that today's agents cannot recover.
  - key_compromise, host_retirement - the refusal of a vault that was rolled back says that nothing was changed, instead of "nothing was destroyed".
  - key_hold - the refusal of a destroyed key no longer advises generating a new key.
