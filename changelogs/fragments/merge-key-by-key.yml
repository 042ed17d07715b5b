---
bugfixes:
  - merge - if one key was archived again before the merge, a change of agents that the copy had completed is still restored for the other keys.
    Upgrade all controllers before such a merge, because earlier releases would use the copy's shares for that key too.
