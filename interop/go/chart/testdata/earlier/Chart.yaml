apiVersion: v2
name: tenet
description: The chart as it was before members joined by themselves, for the test of the upgrade
home: https://github.com/tenet-kv/tenet
version: 0.1.0
appVersion: 0.1.0
