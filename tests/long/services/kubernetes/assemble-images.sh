#!/bin/sh
# usage: assemble-images.sh ETCD_DIR
#
# Writes images.tar, with substitutes for the images of Kubernetes' tests. All share one layer of Debian's programs and
# those of compile-suite.sh, and differ only in their names and commands.
set -eu
etcd_dir=$1

extract_packages() {
    rm -rf debian.part
    mmdebstrap --quiet --variant=extract \
        --include=base-files,bash,bind9-dnsutils,busybox,curl,iproute2,libc-bin,netcat-openbsd,nginx,socat trixie debian.part
    mv debian.part debian
}

write_layer() {
    cp -a debian root
    rm -rf root/dev/* root/usr/share/doc root/usr/share/locale root/usr/share/man root/var/cache root/var/lib/apt root/var/run
    ln -s ../run root/var/run
    ln -s nc.openbsd root/usr/bin/nc
    for applet in $(chroot root busybox --list); do
        [ -L "root/usr/bin/$applet" ] || [ -e "root/usr/bin/$applet" ] || ln -s busybox "root/usr/bin/$applet"
    done
    mkdir -p root/uploads root/usr/local/bin
    # Unlike upstream's, Debian's busybox drops variables with names such as `data-1`. Tests of those run `sh`, while a
    # test that expects busybox's error message runs /bin/sh.
    ln -s /usr/bin/bash root/usr/local/bin/sh
    cp bin/agnhost bin/sample-apiserver source/test/images/agnhost/porter/localhost.* source/test/images/nautilus/html/* root
    ln -s agnhost root/agnhost-2
    install -m 4755 bin/nonewprivs root/usr/local/bin
    cp "$etcd_dir/etcd" root/usr/local/bin
    printf 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n' >root/etc/passwd
    printf 'root:x:0:\nnogroup:x:65534:\n' >root/etc/group
    echo 'daemon off; events {} http { server { listen 80; } }' >root/etc/nginx/nginx.conf
    tar -C root -cf images/layer.tar .
    layer=$(sha256sum images/layer.tar | cut -d ' ' -f 1)
}

# image ID ENTRYPOINT COMMAND: prints the manifest of the image that the tests know as ID.
image() {
    name=$(sed -n "s/.*configs\[$1\] = Config{list\.\(.*\), \"\(.*\)\", \"\(.*\)\"}/\1 \2:\3/p" source/test/utils/image/manifest.go)
    registry=$(sed -n "s/^[[:space:]]*${name% *}: *\"\(.*\)\",/\1/p" source/test/utils/image/manifest.go)
    cat >"images/$1.json" <<END
{"architecture": "amd64", "os": "linux", "author": "$1", "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]},
 "config": {"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"], "Entrypoint": [$2], "Cmd": [$3]}}
END
    printf '{"Config": "%s.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}\n' "$1" "${registry:?}/${name#* }"
}

[ -d debian ] || extract_packages
rm -rf root images
mkdir images
write_layer
{
    image Agnhost '"/agnhost"' '"pause"'
    image AgnhostPrev '"/agnhost"' '"pause"'
    image APIServer '"/sample-apiserver"' ''
    image BusyBox '' '"sh"'
    image Etcd '' '"etcd"'
    image GlibcDnsTesting '' '"bash"'
    image Nautilus '"/agnhost"' '"test-webserver"'
    image Nginx '' '"nginx"'
    image NginxNew '' '"nginx"'
    image Nonewprivs '' '"nonewprivs"'
    image Pause '"sh", "-c", "trap \"exit 0\" INT TERM; sleep 100d & wait"' ''
} >manifests
echo "[$(paste -s -d , manifests)]" >images/manifest.json
tar -C images -cf images.tar .
rm -rf root images manifests
