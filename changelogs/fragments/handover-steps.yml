---
bugfixes:
  - share_handover, share_takeover, share_repair, handover_completion - a step that leaves keys undone fails with ``HandoverIncomplete`` and names who
    must do what. A repeated step with nothing left to do passes. The new return value ``summary`` lists the keys.
  - share_handover, share_takeover, share_repair, handover_completion - agents are matched by agent ID, so an agent can enrol again under the same name.
