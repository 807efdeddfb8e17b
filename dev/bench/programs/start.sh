#!/bin/sh
# Starts the program that the first argument names. Its data are in /data.
set -e
case $1 in
baseline)
    for n in 3 4 5; do
        clients=http://127.0.0.1:2${n}79 peers=http://127.0.0.1:2${n}80
        etcd --name=$n --data-dir=/data/$n --listen-client-urls=$clients --advertise-client-urls=$clients \
            --listen-peer-urls=$peers --initial-advertise-peer-urls=$peers \
            --initial-cluster=3=http://127.0.0.1:2380,4=http://127.0.0.1:2480,5=http://127.0.0.1:2580 &
    done
    exec /programs/count
    ;;
postgres)
    PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
    if ! [ -d /data/main ]; then
        initdb --auth=trust /data/new
        echo "host all all all trust" >>/data/new/pg_hba.conf
        echo "CREATE TABLE counter AS SELECT 0::bigint AS value" | postgres --single -D /data/new postgres
        mv /data/new /data/main
    fi
    exec postgres -D /data/main -k /data --listen-addresses='*'
    ;;
redis)
    exec redis-server --dir /data --appendonly yes --appendfsync always --protected-mode no
    ;;
*-app)
    exec /usr/bin/python3 /programs/app.py "${1%-app}"
    ;;
esac
