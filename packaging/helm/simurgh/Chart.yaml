apiVersion: v2
name: simurgh
description: Simurgh, which is compatible with Redis, as one server, a group that elects its primary, or a sharded cluster
type: application
version: 0.6.0
appVersion: "0.6.0"
