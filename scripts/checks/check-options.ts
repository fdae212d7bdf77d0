// Checks that each option and its default are declared only once, so that no copy can go stale.
import { dirname, join, relative, resolve } from "node:path";
import type { Option } from "../../src/api/options/option.ts";
import type { Options } from "../../src/api/options/settings.ts";
import { commands } from "../../src/cmd/table.ts";

const root = resolve(import.meta.dirname, "../..");

const isOption = (value: unknown): value is Option<unknown> =>
  typeof value === "object" &&
  value !== null &&
  "help" in value &&
  "parse" in value &&
  "fallback" in value;
const isOptions = (value: unknown): value is Options =>
  typeof value === "object" &&
  value !== null &&
  Object.values(value).length > 0 &&
  Object.values(value).every(isOption);

/** Reports identical flags that two commands declare separately. */
export async function repeated(): Promise<string[]> {
  const found = new Map<string, { command: string; flag: Option<unknown> }[]>();
  const problems: string[] = [];
  for (const { name: command, load } of commands) {
    const { flags } = await load();
    for (const [name, flag] of Object.entries(flags)) {
      if (flag.hidden) continue;
      const same = JSON.stringify([name, flag.help, flag.placeholder, flag.fallback]);
      const others = found.get(same) ?? [];
      // A setting of `up` may wrap a component's option, adding a field.
      const isCopy = (a: Option<unknown>, b: Option<unknown>) =>
        "field" in a && a.parse === b.parse;
      const other = others.find((o) => o.flag !== flag && !isCopy(o.flag, flag));
      if (other)
        problems.push(
          `--${name} is declared both for 'kubun ${other.command}' and 'kubun ${command}'`,
        );
      found.set(same, [...others, { command, flag }]);
    }
  }
  return problems;
}

/** Reports defaults that a component's code repeats from its settings table. */
export async function defaultsInCode(): Promise<string[]> {
  const problems: string[] = [];
  for await (const table of new Bun.Glob("src/*/**/settings.ts").scan(root)) {
    if (table.startsWith("src/cmd/") || table.startsWith("src/api/")) continue;
    const names = Object.values((await import(join(root, table))) as object)
      .filter(isOptions)
      .flatMap((options) =>
        Object.entries(options).flatMap(([name, { fallback }]) =>
          fallback === undefined ? [] : [name],
        ),
      );
    if (names.length === 0) continue;
    // Matches `x ?? 5` and the destructuring default `{ x = 5 }`.
    const anyName = `(${names.join("|")})`;
    const value = `(?!"")(?=["'\\d[{]|true|false)`;
    const pattern = new RegExp(
      `\\b${anyName} \\?\\?\\s+${value}|(?<=[{,]\\s+)${anyName} = ${value}`,
      "g",
    );
    const [, pkg] = table.split("/");
    for await (const file of new Bun.Glob(`src/${pkg}/**/*.ts`).scan(root)) {
      if (file === table || file.endsWith(".test.ts")) continue;
      const source = await Bun.file(join(root, file)).text();
      for (const [, coalesced, destructured] of source.matchAll(pattern))
        problems.push(
          `${file} has a default of ${coalesced ?? destructured}, which ${relative(dirname(file), table)} has already`,
        );
    }
  }
  return problems;
}

if (import.meta.main) {
  const found = [...(await repeated()), ...(await defaultsInCode())];
  for (const problem of found) console.error(problem);
  if (found.length > 0) process.exit(1);
  console.log("each option is declared once");
}
