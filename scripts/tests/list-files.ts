// Preloaded into `bun test`, it prints the path of each test file in place of running it. Bun has
// no flag that only lists what --changed or --shard select.
Bun.plugin({
  name: "list test files",
  setup(build) {
    build.onLoad({ filter: /\.test\.ts$/ }, ({ path }) => {
      console.log(path);
      return { contents: "", loader: "js" };
    });
  },
});
