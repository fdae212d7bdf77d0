import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../platform/process.ts";
import { lacks } from "../testing/needs.ts";

const programs = process.env.KUBUN_CALICO;

test.skipIf(
  lacks(
    ["KUBUN_CALICO", programs !== undefined],
    "root",
    "ip",
    "nft",
    "ipset",
    "busybox",
    "unshare",
  ),
)(
  "upstream's Felix enforces policies for pods of our IPAM and CNI plugin, and its calicoctl finds no errors",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-upstream-"));
    try {
      const host = [
        "unshare",
        "--net",
        "--mount",
        process.execPath,
        join(import.meta.dir, "testing/upstream-host.ts"),
        programs!,
        dir,
      ];
      const { stdout, stderr } = await run(host, { timeout: 280_000 });
      expect(stdout, stderr).toStartWith("{");
      const expected = {
        isReady: true,
        open: true,
        kubernetes: true,
        calico: true,
        ipam: "Check complete; found 0 problems.",
      };
      expect(JSON.parse(stdout), readFileSync(join(dir, "felix.log"), "utf8").slice(-2000)).toEqual(
        expected,
      );
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
  300_000,
);
