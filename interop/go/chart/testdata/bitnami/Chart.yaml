apiVersion: v2
name: etcd
description: The real etcd, with the names, labels, URLs, paths and user id that Bitnami's chart 12.0 has by default
version: 0.0.0
