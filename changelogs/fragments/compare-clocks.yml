---
bugfixes:
  - rotate, provision, key_certificate, key_rotation - a certificate that is more than an hour from being valid on the host's clock no longer replaces
    one that is valid there. With the controller's clock ahead, a server got a certificate that was not valid yet, and lost its old key. The failure
    has the new remedy ``correct_clock``.
  - rotate, key_rotation_info - an installed certificate is due if it is not valid yet on the clocks of both the controller and the host.
  - rotate, key_rotation_info - an old key is removed, and a released disk key replaced, only when the period has passed on both clocks.
