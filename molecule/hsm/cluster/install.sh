# shellcheck shell=bash
# Run on a host: installs nginx with libp11, and points SoftHSM at the shared directory. nginx is not started.
# The variables SERVER and ENGINE have the configurations of nginx and OpenSSL.
set -euo pipefail
DEBIAN_FRONTEND=noninteractive apt-get install --yes -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    nginx libengine-pkcs11-openssl </dev/null
printf 'directories.tokendir = /mnt/shared\nlog.level = ERROR\n' >/etc/softhsm/softhsm2.conf

printf '%s' "$SERVER" >/etc/nginx/sites-enabled/default
(umask 077 && printf '%s' "$ENGINE" >/etc/nginx/openssl.cnf)
echo 'export OPENSSL_CONF=/etc/nginx/openssl.cnf' >>/etc/default/nginx
# Only the user who created a SoftHSM token can read its files.
sed -i 's/^user .*/user root;/' /etc/nginx/nginx.conf
