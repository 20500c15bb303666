#!/bin/bash
# Completes the settings of this pod, and runs the node with them. The arguments go to "tidemark serve".
set -euo pipefail
shopt -s nullglob
umask 007
etc=/etc/tidemark run=/run/tidemark data=/var/lib/kafka/data
id=${HOSTNAME##*-}

refuse() { echo "$*" >&2 && exit 1; }

# setting KEY VALUE prints a line of a properties file.
setting() {
	local value=${2//\\/\\\\}
	value=${value//$'\n'/\\n}
	printf '%s=%s\n' "$1" "${value//$'\r'/\\r}"
}

# A properties file is read as ISO-8859-1. This filter converts UTF-8 characters to UTF-16 escapes.
escape_unicode() {
	od -An -v -tu1 | awk 'BEGIN { RS = "[ \n]+" } /./ {
		if ($1 < 128) printf "%c", $1 + 0
		else if ($1 >= 192) { left = 1 + ($1 >= 224) + ($1 >= 240); code = $1 % (left == 1 ? 32 : 16) }
		else if ((code = code * 64 + $1 - 128) && --left > 0) next
		else if (code < 65536) printf "\\u%04x", code
		else printf "\\u%04x\\u%04x", 55232 + int(code / 1024), 56320 + code % 1024 }'
}

# password USER prints the user's password as a quoted JAAS string.
password() {
	local text
	text=$(<"$etc/users/$1")
	[[ $text && $text != *[$'\r\n']* ]] || refuse "the password of $1 in sasl.secret must be one line of text"
	text=${text//\\/\\\\}
	text=${text//\$/\\044} # an octal escape, so that the broker does not take ${ for a placeholder
	printf '"%s"' "${text//\"/\\\"}"
}

# The broker needs the key and its certificate chain in one file, which it reloads when the file is replaced.
join_certificate() {
	{ cat $etc/tls/tls.key && echo && cat $etc/tls/tls.crt; } >$run/next.pem || return
	cmp -s $run/next.pem $run/keystore.pem || mv $run/next.pem $run/keystore.pem
}

# Volumes outlive a release, and reusing them with a different set of voters would split the cluster.
[[ -s $data/nodes ]] || echo "$NODES" >$data/nodes
[[ $(<$data/nodes) == "$NODES" ]] ||
	refuse "this volume is from a release with nodes=$(<$data/nodes): set that, or delete the claim and its data"

for key in authorizer.class.name tidemark.admin.token.file; do
	if [[ ${SCRAPED_WITHOUT_TOKEN-} && -f $etc/config/$key && $(<$etc/config/$key) == *[![:space:]]* ]]; then
		refuse "with $key in configSecret, the ServiceMonitor needs the admin token: set adminTokenSecret"
	fi
done

external=EXTERNAL_$id role_edits=
if ((id >= NODES)); then # the pods after the voters are only brokers
	[[ -f $etc/scripts/broker-$id ]] ||
		refuse "the release has no broker $id: scale the StatefulSet back, and add brokers with the value extraBrokers"
	declare "$external=$(<"$etc/scripts/broker-$id")"
	role_edits='/^process\.roles=/s/,controller//; /^listeners=/s/,CONTROLLER:[^,]*//'
fi
{
	sed -e "$role_edits" $etc/settings/server.properties
	setting node.id "$id"
	setting advertised.listeners "CLIENT://$HOSTNAME.$DOMAIN:9092${!external:+,EXTERNAL://${!external}}"
	for file in "$etc"/config/*; do setting "${file##*/}" "$(<"$file")"; done
} | escape_unicode >$run/server.properties
setting security.protocol "$PROTOCOL" >$run/client.properties # for Kafka's tools in this pod

if [[ $PROTOCOL == SASL_* ]]; then
	[[ -f $etc/users/$NODE_USER ]] || refuse "add the key $NODE_USER to the Secret in sasl.secret, or set sasl.nodeUser"
	login="org.apache.kafka.common.security.plain.PlainLoginModule required username=\"$NODE_USER\" password="
	login+=$(password "$NODE_USER")
	users=
	for file in "$etc"/users/*; do users+=" \"user_${file##*/}\"=$(password "${file##*/}")"; done
	for listener in client controller ${!external:+external}; do
		setting "listener.name.$listener.plain.sasl.jaas.config" "$login$users;"
	done | escape_unicode >>$run/server.properties
	{ setting sasl.mechanism PLAIN && setting sasl.jaas.config "$login;"; } | escape_unicode >>$run/client.properties
fi

if [[ $PROTOCOL == *SSL ]]; then
	[[ -s $etc/tls/ca.crt ]] && join_certificate || refuse "the Secret in tls.secret needs tls.crt, tls.key and ca.crt"
	grep -E '^ssl\.(key|keystore|truststore)\.' $run/server.properties >>$run/client.properties
	while sleep 10; do join_certificate || true; done &
fi

exec tidemark serve --config $run/server.properties "$@"
