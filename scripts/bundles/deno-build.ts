// Bundles the program for Deno into dist/deno: the commands, the worker threads and the console's
// page. Deno runs no TypeScript in node_modules, and starts a bundle sooner than the sources.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { embeddedGlobals, entries } from "../../src/cmd/executable/compile.ts";
import { denoBuildFile, sourceFile } from "../../src/platform/program.ts";
import { bundledPageFiles } from "../../src/platform/runtime/adapter/bun/page.ts";
import { writePageFiles } from "../../src/platform/runtime/adapter/deno/page.ts";

/** Leaves HTML pages out of a build. */
export const withoutPages: Bun.BunPlugin = {
  name: "without pages",
  setup(build) {
    build.onResolve({ filter: /\.html$/ }, ({ path }) => ({ path, namespace: "page" }));
    build.onLoad({ filter: /./, namespace: "page" }, () => ({
      loader: "js",
      contents: "export default undefined",
    }));
  },
};

/** Before it runs a program, Deno reads every module that an `import()` names literally. */
function hideDynamicImports(file: string): void {
  const code = readFileSync(file, "utf8");
  writeFileSync(file, code.replace(/\bimport(?=\("[./]+chunk-\w+\.js"\))/g, "__import"));
}

export async function buildForDeno(): Promise<void> {
  const outdir = denoBuildFile("");
  rmSync(outdir, { recursive: true, force: true });
  const { outputs } = await Bun.build({
    entrypoints: entries.map((file) => sourceFile(join("..", file))),
    root: sourceFile(""),
    outdir,
    target: "node",
    format: "esm",
    splitting: true,
    minify: { syntax: true, whitespace: true },
    // cbor-x's native add-on, which src/platform/cbor-environment.ts disables.
    external: ["cbor-extract"],
    // Chunks must be directly in dist/deno, because src/platform/program.ts locates the package
    // from there.
    naming: { entry: "[dir]/[name].js", chunk: "chunk-[hash].js" },
    define: {
      ...embeddedGlobals(sourceFile("..")),
      "globalThis.kubunLibraryDirectory": "__directory",
    },
    banner: "const __directory = import.meta.dirname, __import = (path) => import(path);",
    plugins: [withoutPages],
  });
  for (const { path } of outputs) hideDynamicImports(path);
  const page = await bundledPageFiles(undefined, sourceFile("console/page/index.html"));
  writePageFiles(denoBuildFile("console"), page);
}

if (import.meta.main) await buildForDeno();
