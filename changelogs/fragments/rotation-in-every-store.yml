---
bugfixes:
  - key_rotation - an old signing key on a token is destroyed only if the new key works and the host has recorded the replacement.
  - key_rotation - ``state=announced`` completes an interrupted switch on a token, instead of leaving two keys with one label.
  - key_rotation - all keys are checked before the first is changed, also if some are on tokens or are age identities.
  - key_rotation - a successor on a token that is a copy of the key in use is reported, instead of silently preventing the rotation.
