// Derives the package kubun-client from the compiled files of the whole one. It has the client and
// kubun/web, needs no Bun, and installs on any system.
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { NOTICES_FILE } from "../../src/cmd/executable/notices.ts";

export const CLIENT_PACKAGE = "kubun-client";

const README = `# ${CLIENT_PACKAGE}

kubun's typed Kubernetes client (\`${CLIENT_PACKAGE}\`), and its cluster for browsers and edge workers
(\`${CLIENT_PACKAGE}/web\`). The package \`kubun\` has the same code, the commands and the manual.

To keep the manual's import paths, run \`npm install kubun@npm:${CLIENT_PACKAGE}\`.
`;

/** Includes the dependencies, because the client uses only a small part of each. */
async function bundleForNode(from: string, to: string): Promise<void> {
  const common = {
    entrypoints: [join(from, "dist/lib/client/mod.js")],
    outdir: join(to, "dist/lib/client"),
    target: "node",
    // Also drops the comments that name this machine's paths.
    minify: { whitespace: true },
  } satisfies Bun.BuildConfig;
  await Bun.build({ ...common, splitting: true });
  await Bun.build({
    ...common,
    format: "cjs",
    naming: "mod.cjs",
    define: { "import.meta.dirname": "__ownDirectory", "import.meta.url": "__ownUrl" },
    banner:
      'const __ownDirectory = __dirname, __ownUrl = require("node:url").pathToFileURL(__filename).href;',
  });
}

/** Without the sources, Bun gets the build for Node.js. */
function compiledExport(name: "./client" | "./web"): object {
  const { types, bun: _, ...conditions } = manifest.exports[name];
  return { types: types[0], ...conditions };
}

/** @param from a clone in which scripts/library.ts has run */
export async function writeClientPackage(
  from: string,
  to: string,
  repository?: object,
): Promise<void> {
  await bundleForNode(from, to);
  for (const path of ["dist/types", "dist/web", "dist/workerd", `dist/${NOTICES_FILE}`, "LICENSE"])
    cpSync(join(from, path), join(to, path), { recursive: true });
  // It holds a second copy of the API server.
  rmSync(join(to, "dist/workerd/view.js"));
  const published = {
    name: CLIENT_PACKAGE,
    version: manifest.version,
    description: "A typed Kubernetes client, and a cluster for browsers and edge workers",
    license: manifest.license,
    repository,
    type: "module",
    engines: manifest.engines,
    exports: {
      ".": compiledExport("./client"),
      "./client": compiledExport("./client"),
      "./web": compiledExport("./web"),
      "./package.json": "./package.json",
    },
    // `createApp` returns Hono's type.
    dependencies: { hono: manifest.dependencies.hono },
  };
  writeFileSync(join(to, "package.json"), `${JSON.stringify(published, null, 2)}\n`);
  writeFileSync(join(to, "README.md"), README);
}
