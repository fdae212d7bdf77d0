// bunfig.toml preloads this file. The test runner sets KUBUN_HOME, which moves the layer cache. A
// plain `bun test` does not, and must not touch the developer's.
if (!process.env.KUBUN_HOME) process.env.KUBUN_IMAGE_CACHE_SIZE = "0";
