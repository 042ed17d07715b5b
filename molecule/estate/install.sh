# shellcheck shell=bash
# Run on the host: installs, configures and starts the three servers. Their keys are a tar archive in base64 on the standard input.
set -euo pipefail
DEBIAN_FRONTEND=noninteractive apt-get install --yes -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    nginx haproxy procps tomcat10 systemd-standalone-sysusers systemd-standalone-tmpfiles </dev/null
base64 -d | tar -C / -x
chgrp tomcat /etc/tomcat10/app.p12
chmod 0640 /etc/tomcat10/app.p12

cat >/etc/nginx/sites-enabled/default <<'END'
server {
    listen 443 ssl;
    ssl_certificate /etc/nginx/tls/fullchain.pem;
    ssl_certificate_key /etc/nginx/tls/www.key;
}
END

cat >/etc/haproxy/haproxy.cfg <<'END'
global
    maxconn 100
frontend tls
    mode http
    timeout client 1m
    bind :444 ssl crt /etc/haproxy/certs/
    http-request return status 200
END

# The alias is named, so a rotation that changed it would break the server.
cat >/etc/tomcat10/server.xml <<'END'
<Server port="-1">
  <Service name="Catalina">
    <Connector port="8443" SSLEnabled="true">
      <SSLHostConfig>
        <Certificate certificateKeystoreFile="/etc/tomcat10/app.p12" certificateKeyAlias="app"/>
      </SSLHostConfig>
    </Connector>
    <Engine name="Catalina" defaultHost="localhost"><Host name="localhost" deployOnStartup="false" autoDeploy="false"/></Engine>
  </Service>
</Server>
END

# Debian's Tomcat has only a systemd unit, and the test hosts do not run systemd.
cat >/etc/init.d/tomcat10 <<'END'
#!/bin/sh
export CATALINA_HOME=/usr/share/tomcat10 CATALINA_BASE=/var/lib/tomcat10 CATALINA_TMPDIR=/tmp CATALINA_OPTS=-XX:TieredStopAtLevel=1
daemon() { start-stop-daemon --pidfile /run/tomcat10.pid --user tomcat "$@"; }
case "$1" in
start) daemon --start --oknodo --background --make-pidfile --chuid tomcat --startas /usr/libexec/tomcat10/tomcat-start.sh ;;
stop) daemon --stop --oknodo --retry 60 --remove-pidfile ;;
restart) "$0" stop && "$0" start ;;
status) daemon --status ;;
*) exit 2 ;;
esac
END
chmod 0755 /etc/init.d/tomcat10

for name in nginx haproxy tomcat10; do service $name start </dev/null; done
