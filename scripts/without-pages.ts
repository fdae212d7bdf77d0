/** Leaves HTML pages out of a build: the console's page is made from the sources when it is first requested. */
export const withoutPages: Bun.BunPlugin = {
  name: "without pages",
  setup(build) {
    build.onResolve({ filter: /\.html$/ }, ({ path }) => ({ path, namespace: "page" }));
    build.onLoad({ filter: /./, namespace: "page" }, () => ({ loader: "js", contents: "export default undefined" }));
  },
};
