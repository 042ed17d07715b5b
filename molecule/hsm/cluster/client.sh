# shellcheck shell=bash
# Run on the controller, as a third client of the shared token. The PIN is in the variable PIN.
#   bash client.sh DIRECTORY served ADDRESS   the key with which a server completes a handshake that the CA's certificate verifies
#   bash client.sh DIRECTORY stored           the label of each private key on the token
#   bash client.sh DIRECTORY java             the key with which Java signs
# A key is printed as its ID, the SHA-256 hash of its public key.
set -euo pipefail
shopt -s nullglob
cd "$1"
export SOFTHSM2_CONF="$PWD/softhsm2.conf"

print_key_id() { openssl pkey -pubin -outform DER | sha256sum | cut -d' ' -f1; }

case "$2" in
served)
    options=(-CAfile ca.pem -verify_hostname www.example.com -verify_return_error)
    # Once the CA has a CRL, the certificate must not be on it.
    for crl in ca-records/*/crl.pem; do options+=(-crl_check -CRL "$crl"); done
    openssl s_client -connect "$3:443" "${options[@]}" </dev/null >handshake
    openssl x509 -in handshake -noout -pubkey | print_key_id
    ;;
stored)
    pkcs11-tool --module /usr/lib/softhsm/libsofthsm2.so --token-label ops --login --pin env:PIN --list-objects --type privkey |
        sed -n 's/^ *label: *//p'
    ;;
java)
    keytool -certreq -alias www -keystore NONE -storetype PKCS11 -addprovider SunPKCS11 -providerarg java.cfg -storepass:env PIN \
        -J-XX:TieredStopAtLevel=1 >java.csr
    # OpenSSL 3.0 exits with 0 even if the signature is wrong.
    [[ "$(openssl req -in java.csr -noout -verify 2>&1)" == *"verify OK" ]]
    openssl req -in java.csr -noout -pubkey | print_key_id
    ;;
*) exit 2 ;;
esac
