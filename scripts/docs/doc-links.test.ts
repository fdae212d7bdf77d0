// @reads README.md ARCHITECTURE.md CONTRIBUTING.md docs/ src/
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pages } from "./doc-blocks.ts";
import { anchorsOf, linksOf, mentionsOf, resolves } from "./doc-links.ts";

const root = join(import.meta.dirname, "../..");
const read = (page: string): string => readFileSync(join(root, page), "utf8");
const allPages = [...pages, "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md"];
const links = allPages.flatMap((page) =>
  linksOf(page, read(page)).map((link) => ({ page, ...link })),
);

test("links and anchors are read from prose, not from code", () => {
  const markdown = [
    "# Flannel's `udp` backend",
    "[a](../b.md#c) [d](#e) [f](https://example.com) `[g](h)`",
    "```",
    "# i [j](k)",
    "```",
  ];
  expect(anchorsOf(markdown.join("\n"))).toEqual(["flannels-udp-backend"]);
  expect(linksOf("docs/x.md", markdown.join("\n"))).toEqual([
    { file: "b.md", anchor: "c" },
    { file: "docs/x.md", anchor: "e" },
  ]);
});

test("every link leads to a file and a heading that exist", () => {
  const broken = links.filter((link) => !resolves(root, link));
  expect(
    broken.map(({ page, file, anchor }) => `${page}: ${file}${anchor ? `#${anchor}` : ""}`),
  ).toEqual([]);
});

test("every page and heading that the sources name exists", () => {
  const patterns = [
    "{src,scripts,test,bench,examples,proto,wasm}/**/*.{ts,tsx,js,sh,go,py,yaml,proto,md}",
    "{bin,scripts}/*",
    "*.{md,yml}",
  ];
  const mentions = patterns
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(root)])
    .filter(
      (source) => !source.includes("node_modules/") && join(root, source) !== import.meta.path,
    )
    .flatMap((source) => mentionsOf(read(source)).map((link) => ({ source, ...link })));
  expect(mentions.some(({ source, anchor }) => source.startsWith("src/") && anchor)).toBe(true);
  expect(mentions.filter((link) => !resolves(root, link))).toEqual([]);
});

test("no page has two headings with the same anchor", () => {
  const repeated = (page: string): string[] =>
    anchorsOf(read(page)).filter((anchor, i, all) => all.indexOf(anchor) !== i);
  expect(allPages.flatMap((page) => repeated(page).map((anchor) => `${page}#${anchor}`))).toEqual(
    [],
  );
});

test("the index lists every page of the manual", () => {
  const index = "docs/README.md";
  const listed = new Set([index, ...linksOf(index, read(index)).map(({ file }) => file)]);
  expect(pages.filter((page) => dirname(page) === "docs" && !listed.has(page))).toEqual([]);
});

test("every page is linked from another", () => {
  expect(
    pages.filter(
      (name) =>
        name !== "README.md" && !links.some(({ page, file }) => file === name && page !== name),
    ),
  ).toEqual([]);
});

test("the source paths in ARCHITECTURE.md exist", () => {
  const paths = [...read("ARCHITECTURE.md").matchAll(/`([a-z]+\/[a-z\d/-]+(?:\.ts|\/))`/g)].map(
    ([, path]) => path!,
  );
  expect(paths.length).toBeGreaterThan(50);
  expect(
    paths.filter((path) => !existsSync(join(root, path)) && !existsSync(join(root, "src", path))),
  ).toEqual([]);
});
