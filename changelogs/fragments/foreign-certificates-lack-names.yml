---
breaking_changes:
  - >-
    ``apply`` no longer succeeds while another tool's certificate lacks an alternative name of an item that has an issuer. It obtains the declared certificate
    if that has all the names and purposes of the present one, and comes from the same CA. Otherwise the run ends with the problem
    ``foreign-certificate-lacks-names``. Before you upgrade, look for the warning "another tool installed this certificate" with "lacks". Correct the item,
    renew the certificate with ``keyops_renew_before``, or set ``issuer: false`` to leave it to the other tool.
