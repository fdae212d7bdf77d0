// Tests that what compiled with an earlier release still compiles.
import { describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { openProgram } from "../../../../scripts/public/public-api.ts";
import { lacks } from "../../../../src/testing/needs.ts";
import { ok } from "../../support/cluster.ts";
import { checkOutRelease, releaseInHistory } from "../../support/release.ts";
import { helm, root } from "../../support/tools.ts";
import { checkOutPrograms, pagesOf } from "./programs.ts";
import { exportBreaks } from "./type-breaks.ts";

/** Saves the manual's TypeScript blocks that are whole programs, and returns their paths. */
function saveExamples(dir: string): string[] {
  return pagesOf(dir).flatMap((page) => {
    const blocks = readFileSync(join(dir, page), "utf8").matchAll(/^```ts\n(import .*?)^```/gms);
    return Array.from(blocks, ([, code], i) => {
      const path = join(dir, `${page}.${i}.ts`);
      writeFileSync(path, code!);
      return path;
    });
  });
}

/** The release's own tests run the first kind. The others need a browser or the reader's cluster. */
const CANNOT_RUN_ALONE =
  /"bun:test"|indexedDb|cloudflare|kubeconfig|Client\.connect|connect-web|location\.origin/;

export async function describeDeclarations(commit: string): Promise<void> {
  describe.skipIf(lacks(await releaseInHistory(commit)))(commit, () => {
    test("each call of its public modules still compiles", async () => {
      await using release = await checkOutRelease(commit);
      const [recordFile] = new Bun.Glob("scripts/**/public-api.txt").scanSync(release.dir);
      const record = readFileSync(join(release.dir, recordFile!), "utf8");
      const modules = [...new Set(record.match(/^kubun\S*/gm))];
      expect(modules).toContain("kubun/scheduler");
      const pairs = modules.map(
        (name) => [Bun.resolveSync(name, release.dir), Bun.resolveSync(name, root)] as const,
      );
      expect(await exportBreaks(pairs)).toEqual([]);
    });

    test("the TypeScript of its manual and examples/ compiles, and what stands alone runs", async () => {
      await using release = await checkOutPrograms(commit);
      const blocks = saveExamples(release.dir);
      const examples = new Bun.Glob("examples/**/*.ts").scanSync({
        cwd: release.dir,
        absolute: true,
      });
      const files = [...blocks, ...examples];
      await using compiled = await openProgram(files);
      for (const file of files) {
        const errors = await compiled.project.program.getSemanticDiagnostics(file);
        expect(
          errors.map(({ text }) => text),
          file,
        ).toEqual([]);
      }
      const standalone = blocks.filter(
        (file) => !CANNOT_RUN_ALONE.test(readFileSync(file, "utf8")),
      );
      expect(standalone).not.toBeEmpty();
      const imports = standalone.map((file) => `await import(${JSON.stringify(file)});`);
      await ok([process.execPath, "-e", `${imports.join("")} process.exit()`], {
        cwd: release.dir,
        env: { PATH: `${dirname(helm())}:${process.env.PATH}` },
      });
    });
  });
}
