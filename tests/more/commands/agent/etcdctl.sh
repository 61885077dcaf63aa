# shellcheck shell=dash
# Stands in for etcdctl in `update`, with a file in /etcd for each key. Commands that start with the text in
# /etcd/failing fail. The revision is always 5; /etcd/modified has that of the keys.
set -eu
cd /etcd
read -r failing </etcd/failing
read -r modified </etcd/modified
case "$*" in "$failing"*) exit 1 ;; esac
header='"header":{"cluster_id":1,"member_id":2,"revision":5,"raft_term":2}'
case "$1 $2" in
    "endpoint health" | "lease keep-alive") ;;
    "alarm list") echo "{$header}" ;;
    "member list") printf '"Name" : "a"\n"IsLearner" : false\n' ;;
    "lease grant") echo '{"revision":5,"ID":26,"TTL":1500,"Error":""}' ;;
    "get --print-value-only") [ ! -e "$3" ] || cat "$3" ;;
    "get -w")
        pairs=''
        [ ! -e "$4" ] || pairs=",\"kvs\":[{\"mod_revision\":$modified,\"value\":\"$(base64 -w 0 "$4")\",\"lease\":26}]"
        echo "{$header$pairs}"
        ;;
    put*) printf %s "${3-$(cat)}" >"$2" ;;
    del*) rm -f "$2" ;;
    "txn -w")
        { read -r _ _ expected && read -r _ && read -r request key value _; } <<END
$(cat)
END
        found=0
        [ ! -e "$key" ] || found=$(cat "$key")
        [ "\"$found\"" = "$expected" ] || exec echo "{$header}"
        if [ "$request" = put ]; then printf %s "$value" >"$key"; else rm "$key"; fi
        echo "{$header,\"succeeded\":true}"
        ;;
    *) exit 1 ;;
esac
