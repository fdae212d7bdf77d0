// Compiles what package.json exports: JavaScript for Node.js and Deno into `dist/lib`, the
// program for Deno into `dist/deno`, and type declarations into `dist/types`. Bun imports the
// sources. npm runs this as part of `prepare`, except in a packed copy, which has the results and
// lacks this script.
import { existsSync, mkdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { commitOf } from "../src/cmd/executable/commit.ts";
import { NOTICES_FILE, noticesOf } from "../src/cmd/executable/notices.ts";
import { compileTypes } from "./bundles/declarations.ts";
import { buildForDeno, withoutPages } from "./bundles/deno-build.ts";
import { exported, onNode } from "./bundles/exports.ts";
import { buildWeb, webExports } from "./bundles/web-build.ts";

const root = join(import.meta.dirname, "..");

const define = {
  "globalThis.kubunLibraryDirectory": "__directory",
  "import.meta.dirname": "__directory",
};

/**
 * Compiles the exports, and the child process that runs the clusters of a Node.js program, into
 * `outdir`.
 */
async function compileJavaScript(outdir: string): Promise<void> {
  await Bun.build({
    entrypoints: [...exported, "library/child-host.ts"].map((file) => join(root, "src", file)),
    root: join(root, "src"),
    outdir,
    target: "node",
    format: "esm",
    splitting: true,
    packages: "external",
    // Chunks must be directly in dist/lib, because src/platform/program.ts locates the package from
    // there.
    naming: { entry: "[dir]/[name].js", chunk: "[name]-[hash].js" },
    define,
    // Jest 29 defines only import.meta.url.
    banner: `const __directory = import.meta.dirname ?? (import.meta.url && decodeURIComponent(new URL(".", import.meta.url).pathname));`,
    plugins: [withoutPages],
  });
}

/**
 * In CommonJS, clusters always run in the child process, so the control plane stays out of the
 * bundle.
 */
const withoutControlPlane: Bun.BunPlugin = {
  name: "without the control plane",
  setup: (build) =>
    void build.onResolve({ filter: /\/in-process\.ts$/ }, () => ({
      path: join(root, "src/library/child-backend.ts"),
    })),
};

/**
 * Compiles the exports that run on Node.js as CommonJS, which Jest loads by default. They are one
 * bundle, so that they share classes such as StatusError, and each export is a file that picks its
 * part.
 */
async function compileCommonJs(outdir: string): Promise<void> {
  const entry = join(root, "src/commonjs.ts");
  const { outputs } = await Bun.build({
    entrypoints: [entry],
    files: {
      [entry]: `export const parts = [${onNode.map((file) => `() => require(${JSON.stringify(join(root, "src", file))})`).join()}];`,
    },
    target: "node",
    format: "cjs",
    packages: "external",
    define: { ...define, "import.meta.url": "__url" },
    banner: `const __directory = __dirname, __url = require("node:url").pathToFileURL(__filename).href;`,
    plugins: [withoutPages, withoutControlPlane],
  });
  await Bun.write(join(outdir, "all.cjs"), outputs[0]!);
  for (const [i, file] of onNode.entries()) {
    const path = join(outdir, file.replace(/\.ts$/, ".cjs"));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(
      path,
      `module.exports = require("${relative(dirname(path), join(outdir, "all.cjs"))}").parts[${i}]();\n`,
    );
  }
}

/**
 * Bundles the exports that need only Web APIs: into `dist/web` for browsers and Deno, and into
 * `dist/workerd`.
 */
async function compileForWeb(): Promise<void> {
  const entrypoints = webExports.map((file) => join(root, "src", file));
  for (const [target, directory] of [
    ["browser", "dist/web"],
    ["workerd", "dist/workerd"],
  ] as const) {
    const outdir = join(root, directory);
    rmSync(outdir, { recursive: true, force: true });
    await buildWeb({ entrypoints, outdir, target });
  }
}

/** Declarations take seconds to build, and only projects that install kubun need them. */
function needsTypes(
  { npm_command: command = "", INIT_CWD: startedIn = root } = process.env,
): boolean {
  const isOwnInstall = ["ci", "install"].includes(command) && realpathSync(startedIn) === root;
  return !isOwnInstall && existsSync(join(root, "node_modules/typescript"));
}

const [lib, types] = [join(root, "dist/lib"), join(root, "dist/types")];
for (const dir of [lib, types]) rmSync(dir, { recursive: true, force: true });
mkdirSync(lib, { recursive: true });
writeFileSync(join(root, "dist/commit"), `${commitOf(root)}\n`);
writeFileSync(join(root, "dist", NOTICES_FILE), noticesOf(root));
await Promise.all([
  compileJavaScript(lib),
  compileCommonJs(lib),
  compileForWeb(),
  buildForDeno(),
  needsTypes() && compileTypes(types),
]);
