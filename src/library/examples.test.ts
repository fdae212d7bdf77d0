// Runs the examples in the library's page and doc comments.
//
// @reads docs/library.md docs/operators.md docs/web-apps.md
// @integration
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openProgram } from "../../scripts/public/open-program.ts";
import { EARLIER_GUIDE, saveGuideFiles } from "../testing/guide-files.ts";
import { lacks } from "../testing/needs.ts";

const root = join(import.meta.dirname, "../..");

/** Extracts the TypeScript blocks from Markdown or a doc comment. */
const examplesOf = (text: string): string[] =>
  Array.from(text.matchAll(/^( *\* )?```ts\n([\s\S]*?)^\1```/gm), ([, stars = "", code = ""]) =>
    stars ? code.replace(/^ *\* ?/gm, "") : code,
  );

/** An example without imports is wrapped in a test that provides a cluster. */
const runnable = (code: string): string =>
  code.includes("import ")
    ? code
    : `import { expect, test } from "bun:test";
import { builtin, Cluster, InformerFactory, operate } from "kubun";
test("goes on", async () => {
  await using cluster = await Cluster.start({ nodes: 3, simulated: true });
  const { client } = cluster;
${code}});`;

test.skipIf(lacks("kubectl"))("every documented example passes", async () => {
  // The import "kubun" resolves only within the package's directory.
  mkdirSync(join(root, ".cache"), { recursive: true });
  const dir = mkdtempSync(join(root, ".cache/examples-"));
  try {
    const examples = [
      "docs/library.md",
      "docs/client.md",
      "docs/web-apps.md",
      "docs/backup.md",
      "src/library/cluster.ts",
      "src/client/informer.ts",
      "src/client/operator/operate.ts",
    ]
      .flatMap((file) => examplesOf(readFileSync(join(root, file), "utf8")))
      // These examples need the reader's own kubeconfig or project, or a browser.
      .filter((code) => !/Client\.connect\(|location\.origin|buildImage/.test(code));
    expect(examples.length).toBeGreaterThan(6);
    for (const [i, code] of examples.entries())
      writeFileSync(join(dir, `example-${i}.test.ts`), runnable(code));
    expect(saveGuideFiles("docs/operators.md", dir)).toContain("greetings.test.ts");
    mkdirSync(join(dir, "earlier"));
    expect(saveGuideFiles(EARLIER_GUIDE, join(dir, "earlier"))).toContain("greetings.test.ts");
    // Its test reads this from the working directory.
    cpSync(join(dir, "earlier/rbac.yaml"), join(dir, "rbac.yaml"));
    const child = Bun.spawn([process.execPath, "test", "--timeout=60000", dir], {
      cwd: dir,
      stdout: "pipe",
      stderr: "pipe",
    });
    const [output, code] = await Promise.all([new Response(child.stderr).text(), child.exited]);
    expect(code, output).toBe(0);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test("the guides compile under strict, without a cast", async () => {
  mkdirSync(join(root, ".cache"), { recursive: true });
  const dir = mkdtempSync(join(root, ".cache/examples-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  saveGuideFiles("docs/operators.md", dir);
  const files = ["library", "client", "operators", "web-apps"].flatMap((page) =>
    examplesOf(readFileSync(join(root, `docs/${page}.md`), "utf8")).map((code, i) => {
      expect(code).not.toMatch(/(?<!\*) as [A-Za-z]|JSON\.parse|\w![.,; )]/);
      const file = join(dir, `${page}-${i}.ts`);
      writeFileSync(file, runnable(code));
      return file;
    }),
  );
  await using compiled = await openProgram(files);
  for (const file of files) {
    const errors = await compiled.project.program.getSemanticDiagnostics(file);
    expect(
      errors.map(({ text }) => text),
      file,
    ).toEqual([]);
  }
});
