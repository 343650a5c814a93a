apiVersion: v2
name: tidegate
description: Monitors KurrentDB clusters and sends alerts to the tools your team uses
version: 0.1.7
appVersion: "0.1.7"
