---
minor_changes:
  - The new playbook and role ``people`` give the people of a list, such as a CSV file, their keys for S/MIME, EFS or a VPN. Each person gets a PKCS#12 file,
    and the help desk an encrypted page with its password. Later runs follow renewals, changed names and departures. After a new or lost device, a quorum
    returns all of a person's decryption keys in one file.
  - schedule - a job that runs ``people`` logs and exports the numbers of people who are listed, have a change or have a problem.
