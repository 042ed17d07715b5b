---
bugfixes:
  - >-
    key_recovery - a key that is recovered to a new path is expected there at once. If it was lost again before the next archive, ``provision``
    generated another key in its place.
