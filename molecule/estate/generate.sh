# shellcheck shell=bash
# Generates with openssl and keytool what the company had before: a CA in DIRECTORY/ca, and the host's files in DIRECTORY/etc.
#   bash generate.sh DIRECTORY
set -euo pipefail
umask 077
mkdir -p "$1"/{ca,etc/{nginx/tls,haproxy/certs,tomcat10}}
cd "$1/ca"

ec=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
authority=(-days 900 -addext 'keyUsage=critical,keyCertSign,cRLSign')
openssl req -x509 "${ec[@]}" "${authority[@]}" -keyout root.key -out root.pem -subj '/CN=Example Root'
openssl req -x509 "${ec[@]}" "${authority[@]}" -keyout issuing.key -out issuing.pem -subj '/CN=Example TLS' -CA root.pem -CAkey root.key
cat issuing.pem root.pem >chain.pem

# sign KEY_USAGE NAMES <CSR: as public CAs do
sign() {
    openssl x509 -req -CA issuing.pem -CAkey issuing.key -days 200 -extfile <(
        printf '%s\n' "keyUsage=critical,digitalSignature,$1" extendedKeyUsage=serverAuth,clientAuth "subjectAltName=$2"
    )
}

www=../etc/nginx/tls
openssl genrsa -traditional -out $www/www.key 2048
openssl req -new -key $www/www.key -subj '/C=DE/O=Example, Inc./CN=www.example.com' -out $www/www.csr
sign keyEncipherment DNS:www.example.com,DNS:shop.example.com <$www/www.csr >$www/cert.pem
cp issuing.pem $www/chain.pem
cat $www/cert.pem issuing.pem >$www/fullchain.pem

openssl req -new "${ec[@]}" -keyout lb.key -subj /CN=lb.example.com | sign keyAgreement DNS:lb.example.com >lb.pem
cat lb.pem issuing.pem lb.key >../etc/haproxy/certs/lb.pem

store=(-keystore ../etc/tomcat10/app.p12 -storepass changeit -alias app -J-XX:TieredStopAtLevel=1)
keytool -genkeypair "${store[@]}" -storetype PKCS12 -keyalg RSA -keysize 2048 -dname CN=app.example.com
keytool -certreq "${store[@]}" | sign keyEncipherment DNS:app.example.com | cat - chain.pem >app.pem
keytool -importcert "${store[@]}" -noprompt -file app.pem

tar -C .. -cf ../etc.tar etc/nginx/tls etc/haproxy/certs etc/tomcat10/app.p12
