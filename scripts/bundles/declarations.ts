// Compiles the type declarations of the package.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { exported } from "./exports.ts";
import { webExports } from "./web-build.ts";

const root = join(import.meta.dirname, "../..");

const RELATIVE_IMPORT = /((?:from|import)\s*\(?")(\.[^"]*)\.ts"/g;
/** A user's project need not have the types of these modules. */
const RUNTIME_IMPORT = /(?:^import .* from |\bimport\()"(?:node:|bun[":])/m;

/**
 * Writes the declarations of the exports into `outdir`, and of the few other modules that those
 * mention.
 */
export async function compileTypes(outdir: string): Promise<void> {
  const all = mkdtempSync(join(dirname(outdir), "declarations-"));
  try {
    const compilerOptions = {
      noEmit: false,
      noCheck: true,
      declaration: true,
      emitDeclarationOnly: true,
      stripInternal: true,
    };
    const places = { rootDir: root, outDir: all, incremental: false, tsBuildInfoFile: null };
    const typed = [...exported, ...webExports];
    const files = typed.map((file) => join(root, "src", file));
    const config = {
      extends: join(root, "tsconfig.json"),
      compilerOptions: { ...compilerOptions, ...places },
      include: [],
      files,
    };
    writeFileSync(join(all, "tsconfig.json"), JSON.stringify(config));
    await Bun.$`${process.execPath} ${join(root, "node_modules/typescript/bin/tsc")} -p ${all}`;
    const needed = new Set(typed.map((file) => join(all, "src", file.replace(/\.ts$/, ""))));
    const importers = new Map<string, string>();
    for (const module of needed) {
      const text = readFileSync(`${module}.d.ts`, "utf8").replace(
        RELATIVE_IMPORT,
        (_, start: string, path: string) => {
          const imported = resolve(dirname(module), path);
          if (!needed.has(imported)) importers.set(imported, module);
          needed.add(imported);
          return `${start}${path}.js"`;
        },
      );
      const name = relative(join(all, "src"), module);
      if (RUNTIME_IMPORT.test(text)) {
        const chain = [module];
        while (importers.has(chain[0]!)) chain.unshift(importers.get(chain[0]!)!);
        throw new Error(
          `the exported types need those of Node.js or Bun through ${chain.map((each) => `${relative(all, each)}.ts`).join(" → ")}: mark what leads there @internal`,
        );
      }
      const file = join(outdir, `${name}.d.ts`);
      mkdirSync(dirname(file), { recursive: true });
      // Projects with an older `target` do not have these types.
      writeFileSync(
        file,
        /Disposable\b/.test(text) ? `/// <reference lib="esnext.disposable" />\n${text}` : text,
      );
    }
  } finally {
    rmSync(all, { recursive: true, force: true });
  }
}
