apiVersion: v2
name: teams
description: A Team gives people a namespace with a quota and RBAC permissions in it
type: application
version: 0.1.0
appVersion: "1"
