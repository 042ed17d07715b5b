---
bugfixes:
  - agents - no longer fails for ever because lost agents cannot confirm their post-quantum shares of a replaced disk key.
