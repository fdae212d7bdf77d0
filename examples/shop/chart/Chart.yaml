apiVersion: v2
name: shop
description: An API and a worker, with PostgreSQL
version: 0.1.0
