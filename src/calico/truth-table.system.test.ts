// @long
// @reads src/calico/felix src/calico/datastore src/calico/kubernetes
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../platform/process.ts";
import { lacks } from "../testing/needs.ts";
import { seed } from "../testing/seed.ts";

const programs = process.env.KUBUN_CALICO ?? "";
const cases = Number(process.env.KUBUN_CASES ?? 20);

test.skipIf(lacks("root", "ip", "nft", "unshare", ...(programs ? ["ipset"] : [])))(
  "generated policies allow the same connections on both datastores, and under upstream's Felix if KUBUN_CALICO has it",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-truth-table-"));
    try {
      const script = [
        join(import.meta.dir, "testing/truth-table.ts"),
        programs,
        dir,
        String(seed),
        String(cases),
      ];
      const { stdout, stderr } = await run(
        ["unshare", "--net", "--mount", process.execPath, ...script],
        { timeout: 800_000 },
      );
      expect(stdout, stderr).toStartWith("{");
      const { differences, tables } = JSON.parse(stdout) as {
        differences: object[];
        tables: string[];
      };
      const verdicts = tables.join("");
      process.stdout.write(
        `${tables.length} policy sets, ${verdicts.length} connections, ${verdicts.replaceAll("0", "").length} allowed\n`,
      );
      expect(
        differences,
        programs && readFileSync(join(dir, "felix.log"), "utf8").slice(-2000),
      ).toEqual([]);
      // Two hosts that allow everything, or nothing, would agree too.
      expect(new Set(tables).size).toBeGreaterThan(cases / 2);
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
  850_000,
);
