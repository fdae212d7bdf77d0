services: 50
