// Checks that documentation derived from the sources is up to date.
//
// @reads docs/ src/ package.json
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { renderWithFlagNames } from "../../src/cmd/cluster/up/request.ts";
import { SpecError } from "../../src/components/model/spec-error.ts";
import { specPages } from "./spec-pages.ts";

const root = join(import.meta.dirname, "../..");

test("the ClusterSpec's schema and table have the settings that are declared; 'sh scripts/run exec scripts/docs/spec-pages.ts' writes them", () => {
  for (const { file, before, after } of specPages())
    expect({ file, text: before }).toEqual({ file, text: after });
});

test("every dependency is explained, with its licence", () => {
  const page = readFileSync(join(root, "docs/internals/dependencies.md"), "utf8");
  const rows = [...page.matchAll(/^\| (\S+) \|.*\| ([^|]+) \|$/gm)].map(
    ([, name, licence]) => `${name}: ${licence}`,
  );
  const { packages } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
    packages: Record<string, { license: string }>;
  };
  const licenceOf = (name: string) => packages[`node_modules/${name}`]!.license;
  const names = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies });
  expect(rows.filter((row) => !/^(Package|---):/.test(row)).sort()).toEqual(
    names.map((name) => `${name}: ${licenceOf(name)}`).sort(),
  );
});

test("every message that the troubleshooting page quotes is in the source", () => {
  const source = [...new Bun.Glob("src/**/*.ts").scanSync(root)]
    .filter((file) => !/\.test\.ts$|\/gen\//.test(file))
    // A SpecError names fields, which users see as flags.
    .map((file) => renderWithFlagNames(new SpecError(readFileSync(join(root, file), "utf8"))));
  // A heading in backticks is kubun's own message, with … for its variable parts.
  const messages = [
    ...readFileSync(join(root, "docs/troubleshooting.md"), "utf8").matchAll(/^### `(.*)`$/gm),
  ].map(([, text]) => text!);
  expect(messages.length).toBeGreaterThan(10);
  expect(
    messages.filter(
      (message) => !source.some((text) => message.split("…").every((part) => text.includes(part))),
    ),
  ).toEqual([]);
});
