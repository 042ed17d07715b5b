---
bugfixes:
  - audit, provision, retire_host - a key counts as a predecessor only under the name that a rotation gives it. A path or URI that
    merely contains the first digits of its key ID no longer hides that a replaced key is in use again.
