# Makes stores in the current directory with the commands that manuals give.
set -eu
keytool() { command keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC "$@" -noprompt -storepass changeit; }
p12() { openssl pkcs12 -export -in rsa.crt -inkey rsa.key -certfile ca.crt -passout pass:changeit "$@"; }
pem() { out=$1; shift; { openssl "$@" -passout pass:keypass; cat rsa.crt ca.crt; } >"$out"; }

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.crt -subj /CN=ca
openssl req -newkey rsa:2048 -nodes -keyout rsa.key -subj /CN=rsa |
  openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial -5 -out rsa.crt
cat rsa.key rsa.crt ca.crt >plain.pem
cat rsa.crt ca.crt rsa.key | sed 's/$/\r/' >windows.pem
pem 3des.pem pkcs8 -topk8 -in rsa.key -v1 PBE-SHA1-3DES
pem des.pem pkcs8 -topk8 -in rsa.key -v1 PBE-MD5-DES -provider legacy -provider default
pem aes.pem pkcs8 -topk8 -in rsa.key
pem pbes2-3des.pem pkcs8 -topk8 -in rsa.key -v2 des3 -v2prf hmacWithSHA1
pem pkcs1.pem rsa -in rsa.key -traditional
pem pkcs1-aes.pem rsa -in rsa.key -traditional -aes256
{ openssl ecparam -name prime256v1; openssl ec -in ca.key; cat ca.crt; } >ec.pem
openssl x509 -in ca.crt -addtrust clientAuth -out trusted.pem

p12 -name Kafka -out openssl.p12
p12 -legacy -out legacy.p12
p12 -legacy -certpbe PBE-SHA1-RC2-128 -macalg sha512 -out rc2.p12
p12 -nomac -certpbe NONE -out nomac.p12
p12 -passout pass: -out empty.p12
openssl pkcs12 -export -nokeys -in ca.crt -passout pass:changeit -out unmarked.p12
openssl pkcs12 -in openssl.p12 -passin pass:changeit -nodes -out attributes.pem

keytool -importcert -alias ca -file ca.crt -keystore trust.p12
keytool -importcert -alias ca -file ca.crt -keystore trust.jks -storetype JKS
keytool -importkeystore -srckeystore openssl.p12 -srcstorepass changeit -srcalias kafka \
  -destkeystore key.jks -deststoretype JKS -destkeypass keypass
cp trust.p12 both.p12
keytool -importkeystore -srckeystore openssl.p12 -srcstorepass changeit -destkeystore both.p12
cp both.p12 two.p12
keytool -genkeypair -alias second -keyalg EC -dname CN=second -keystore two.p12
keytool -J-Dkeystore.pkcs12.legacy -genkeypair -keyalg Ed25519 -dname CN=old -keystore java8.p12
keytool -genkeypair -keyalg DSA -dname CN=dsa -keystore dsa.jks -storetype JKS -keypass changeit
