---
bugfixes:
  - deliver - an archived key stays on the station, with a warning, if only a key of the same delivery can open its export.
  - audit - a key that was delivered or removed, then recovered, and then lost is reported as lost.
