apiVersion: v2
name: dns-api
description: Manage DNS as Kubernetes resources with a built-in authoritative name server or your DNS service
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0"
