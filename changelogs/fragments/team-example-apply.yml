---
minor_changes:
  - examples/team - the role ``website`` calls ``apply`` and has no line in the inventory. The CI job renews its keys with the team's own play.
