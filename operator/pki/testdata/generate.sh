#!/bin/sh
# Creates the CAs in this directory with OpenSSL, as a user would. Each file has a key and its certificate. Only tests use them.
set -eu
cd "$(dirname "$0")"

ca() {
  name=$1
  shift
  openssl req -x509 -noenc -days 36500 -keyout "$name.key" -out "$name.crt" "$@" 2>/dev/null
  cat "$name.key" "$name.crt" >"$name.pem"
  rm "$name.key" "$name.crt"
}

p256="-newkey ec -pkeyopt ec_paramgen_curve:P-256"
ca p256 $p256 -subj "/C=DE/O=Example/CN=Example CA"
ca p384 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -subj /CN=p384
ca p521 -newkey ec -pkeyopt ec_paramgen_curve:P-521 -subj /CN=p521
ca ed25519 -newkey ed25519 -subj /CN=ed25519
ca rsa -newkey rsa:2048 -subj /CN=rsa
ca p256-intermediate $p256 -subj /CN=p256-intermediate -CA rsa.pem -CAkey rsa.pem
ca rsa-intermediate -newkey rsa:2048 -subj /CN=rsa-intermediate -CA p256.pem -CAkey p256.pem
ca complex-name $p256 -utf8 -multivalue-rdn -subj '/DC=example/O=Müller, "Söhne"+OU=#1/CN=認証局/emailAddress=ca@example.com'
ca own-key-id $p256 -subj /CN=own-key-id -addext subjectKeyIdentifier=0102030405 -addext authorityKeyIdentifier=none
ca no-key-id $p256 -subj /CN=no-key-id -addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none

# The operator cannot sign with these.
ca secp256k1 -newkey ec -pkeyopt ec_paramgen_curve:secp256k1 -subj /CN=secp256k1
ca ed448 -newkey ed448 -subj /CN=ed448
ca rsa-pss -newkey rsa-pss -pkeyopt rsa_keygen_bits:2048 -subj /CN=rsa-pss
