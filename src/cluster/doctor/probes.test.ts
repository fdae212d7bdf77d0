import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { probeRules } from "./probes.ts";

/** Rejects what nft 1.0.2 rejects. test/machine/old-nft.test.ts runs the real one. */
const nftScript = (version: string): string => `#!/bin/sh
[ "$1" = --version ] && exec echo "nftables v${version}"
! grep -F ' . numgen' >&2`;

test.each([
  ["1.0.2", undefined],
  ["1.0.6", expect.stringContaining("numgen")],
])(
  "with nft %s, the probe checks the rules that the proxy writes for that version",
  async (version, failure) => {
    using undo = new DisposableStack();
    const dir = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-nft-")), (path) =>
      rmSync(path, { recursive: true }),
    );
    writeFileSync(join(dir, "nft"), nftScript(version), { mode: 0o755 });
    undo.adopt(process.env.PATH, (path) => void Object.assign(process.env, { PATH: path }));
    process.env.PATH = `${dir}:${process.env.PATH}`;
    expect(await probeRules(["services"], ["IPv4"], [])).toEqual(failure);
  },
);
