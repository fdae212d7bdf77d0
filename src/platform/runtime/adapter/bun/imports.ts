// Follows a program's imports with Bun's own parser and resolver. It runs none of its code.
import { globSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";

/** The template of import(`./locales/${name}.js`). As for bundlers, it must name a directory. */
const COMPUTED_IMPORT = /\b(?:import|require)\(\s*`((?:\.\.?\/)+[^`$.][^`]*\$\{[^`]*)`/g;
/** How a module names a worker, or a file beside it. */
const MODULE_URL = /\bnew URL\(\s*["']([^"']+)["'],\s*import\.meta\.url\b/g;

type Import = Pick<Bun.Import, "kind" | "path">;

function importsOfScript(file: string): Import[] {
  const source = readFileSync(file, "utf8").replace(/^#!.*/, "");
  const loader = /\.[cm]?ts$/.test(file) ? "ts" : "tsx";
  const computed = Array.from(source.matchAll(COMPUTED_IMPORT), ([, template]) =>
    globSync(`${template!.replace(/\$\{.*?\}/g, "*")}{,.[jt]s,.json}`, { cwd: dirname(file) }),
  );
  const paths = [...computed.flat(), ...Array.from(source.matchAll(MODULE_URL), ([, url]) => url)];
  return [
    ...new Bun.Transpiler({ loader }).scanImports(source),
    ...paths.map((path) => ({ kind: "dynamic-import" as const, path: `./${path}` })),
  ];
}

/** Only the bundler reads the HTML and CSS that a server imports. */
async function importsOfPage(file: string): Promise<Import[]> {
  const found: Import[] = [];
  const setup = (build: Bun.PluginBuilder): void =>
    void build.onResolve({ filter: /./ }, ({ kind, path, importer }) => {
      if (importer === "") return undefined;
      // A URL is relative also without "./".
      found.push({ kind, path }, { kind, path: `./${path}` });
      return { path, external: true };
    });
  await Bun.build({ entrypoints: [file], throw: false, plugins: [{ name: "imports", setup }] });
  return found;
}

async function importsOf(file: string): Promise<Import[]> {
  if (/\.(html|css)$/.test(file)) return await importsOfPage(file);
  return /\.[cm]?[jt]sx?$/.test(file) ? importsOfScript(file) : [];
}

function resolved({ kind, path }: Import, file: string): string | undefined {
  try {
    return kind === "require-call"
      ? createRequire(file).resolve(path)
      : Bun.resolveSync(path, dirname(file));
  } catch {
    // It may be optional, or be in a file that never runs.
    return undefined;
  }
}

/**
 * The files below `root` that the scripts import, directly or not, except those in node_modules.
 * Paths are absolute.
 */
export async function followImports(root: string, scripts: readonly string[]): Promise<string[]> {
  const pending = new Set(scripts);
  const imported = new Set<string>();
  for (const file of pending) {
    // A file that Bun cannot parse, such as a template, imports nothing in the image either.
    for (const each of await importsOf(file).catch(() => [])) {
      const target = resolve("/", resolved(each, file)?.replace(/\?.*/, "") ?? "");
      if (!target.startsWith(`${root}/`) || target.includes("/node_modules/", root.length))
        continue;
      imported.add(target);
      pending.add(target);
    }
  }
  return [...imported];
}
