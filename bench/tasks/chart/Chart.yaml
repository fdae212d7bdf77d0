apiVersion: v2
name: shop
description: An application of many services, each with nine objects and three pods
version: 1.0.0
