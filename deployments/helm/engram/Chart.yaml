apiVersion: v2
name: engram
description: A cluster of Engram, a memory for agents and services.
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.27.0-0"
