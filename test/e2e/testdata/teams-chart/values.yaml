# Any image whose entrypoint is Bun.
image: kubun.dev/bun
replicas: 1
