// Checks that everything the web build imports, also lazily, uses Web APIs alone.
import { isBuiltin } from "node:module";
import { dirname, join } from "node:path";
import { Buffer as WebBuffer } from "../../src/platform/buffer.web.ts";
import { omittedModules, webVariantOf } from "../bundles/web-modules.ts";

// The transpiler removes comments and types, which may mention anything.
const transpiler = new Bun.Transpiler({
  loader: "ts",
  target: "browser",
  define: { "process.env.NODE_ENV": '"production"' },
});

/** The members of `native` that `web` lacks, as alternatives of a regular expression. */
function missingMembers(native: object, web: object): string {
  // Other objects have members of these names too.
  const ambiguous = ["inspect", "offset", "parent", "toJSON"];
  return Object.getOwnPropertyNames(native)
    .filter((name) => !(name in web) && !ambiguous.includes(name))
    .join("|");
}

const rules: readonly { pattern: RegExp; remedy: string; unless?: RegExp }[] = [
  {
    pattern: /(?<![.\w])Buffer\b/,
    unless: /^import \{[^}]*\bBuffer\b|\bclass Buffer\b/m,
    remedy: "import it from platform/buffer.ts",
  },
  {
    pattern: new RegExp(`\\bBuffer\\.(?:${missingMembers(Buffer, WebBuffer)})\\b`),
    remedy: "add it to platform/buffer.web.ts",
  },
  {
    pattern: new RegExp(`\\b(?:${missingMembers(Buffer.prototype, WebBuffer.prototype)})\\b`),
    remedy: "add it to platform/buffer.web.ts",
  },
  { pattern: /(?<![.\w#-])process\??\.\w+|= process;/, remedy: "use platform/process-info.ts" },
  {
    pattern: /\bcrypto\.randomUUID\b/,
    remedy: "pages without HTTPS lack it, so use platform/uuid.ts",
  },
  {
    pattern: /(?<![.\w#])require\((?!"|.*\{$)/m,
    remedy: "the bundler resolves only a literal path",
  },
  {
    pattern: /\b(?:set|clear)Immediate\b/,
    unless: /\bif \(\w+\.setImmediate\)/,
    remedy: "use platform/time/timers.ts",
  },
  { pattern: /\.(?:un)?ref\(\)/, remedy: "a timer is a number on the Web, so call it with ?.()" },
  {
    pattern: /(?<!createRequire\()\bimport\.meta\b|\b__(?:dir|file)name\b/,
    remedy: "a bundle has no paths, so import the file",
  },
  {
    pattern: /\bnew Function\(|(?<![.\w#])eval\((?!.*\{$)/m,
    remedy: "workerd does not compile code at run time",
  },
  {
    pattern:
      /(?<![.\w])(?:Bun|Deno)\.\w+|\bglobalThis\.(?:Buffer|process)\b|\b(?:SharedArrayBuffer|(?:Async)?DisposableStack)\b/,
    remedy: "move it to a module that has a web variant",
  },
];

/** What one module uses that the Web lacks, each with its remedy. */
function nonWebApisIn(source: string): string[] {
  const code = transpiler.transformSync(source);
  const modules = transpiler.scanImports(source).filter(({ path }) => isBuiltin(path));
  return [
    ...modules.map(
      ({ path }) =>
        `${path}: use a module of platform/ that has a web variant, or list this one in scripts/bundles/web-modules.ts`,
    ),
    ...rules.flatMap(({ pattern, unless, remedy }) => {
      const used = pattern.exec(code)?.[0];
      return used && !unless?.test(code) ? [`${used}: ${remedy}`] : [];
    }),
  ];
}

/**
 * Returns a message for each use of an API that the Web lacks, in the entry points and all that
 * they import.
 * @param sources the text of each file, by its path from the root
 */
export function nonWebApis(
  sources: ReadonlyMap<string, string>,
  entryPoints: readonly string[],
): string[] {
  const importers = new Map(entryPoints.map((file) => [file, "the web build"]));
  const problems: string[] = [];
  for (const [file, importer] of importers) {
    const variant = webVariantOf(file);
    const source = sources.get(variant);
    if (source === undefined || file in omittedModules) continue;
    problems.push(
      ...nonWebApisIn(source).map(
        (problem) => `${variant}, which ${importer} imports, uses ${problem}`,
      ),
    );
    for (const { path } of transpiler.scanImports(source)) {
      const target = join(dirname(file), path);
      if (path.startsWith(".") && !importers.has(target)) importers.set(target, variant);
    }
  }
  return problems;
}
