#!/bin/sh
# Stands for the package managers of images. Nothing is installed on this machine: a package whose program is there is taken for
# installed, and what is not there is told.
wanted= verb=
for word in "$@"; do
    case $word in
    -*) ;;
    add | install | in) verb=install ;;
    *) [ -z "$verb" ] || wanted="$wanted $word" ;;
    esac
done
status=0
for package in $wanted; do
    name=${package%%[=<>~@]*}
    case $name in
    # What has no program of its own.
    ca-certificates | tzdata | lib* | *-dev | *-devel | *-doc | apt-transport-https | software-properties-common | gnupg* | lsb-release | musl* | gcompat | *-libs) continue ;;
    postgresql*client* | postgresql) program=psql ;;
    redis* | valkey*) program=redis-cli ;;
    mysql*client* | mariadb*client* | default-mysql-client) program=mysql ;;
    bind-tools | bind-utils | dnsutils | bind9-dnsutils) program=dig ;;
    netcat* | nmap-ncat | nc) program=nc ;;
    iputils*) program=ping ;;
    openssh*) program=ssh ;;
    procps*) program=ps ;;
    coreutils) program=ls ;;
    findutils) program=find ;;
    util-linux) program=mount ;;
    diffutils) program=diff ;;
    py3-pip | python3-pip) program=pip3 ;;
    python3* | py3-*) program=python3 ;;
    nodejs*) program=node ;;
    aws-cli | awscli) program=aws ;;
    build-base | build-essential) program=cc ;;
    openjdk* | default-jre* | default-jdk*) program=java ;;
    xz-utils) program=xz ;;
    gawk | mawk) program=awk ;;
    helm*) program=helm ;;
    *) program=$name ;;
    esac
    if ! command -v "$program" >/dev/null 2>&1; then
        echo "$program" >> /testkube/outputs/.lacks
        echo "$program is not installed on this machine, and --runner process does not install packages" >&2
        status=1
    fi
done
exit $status
