// After each step of a generated sequence, the newest complete backups can be restored byte for
// byte, and their number is bounded.
// The volumes are on tmpfs, which holds more than the disk that they are restored to.
// KUBUN_CASES sequences run, from KUBUN_SEED on. KUBUN_PROGRAM chooses another executable.
//
// @needs time
import { expect, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../../../src/platform/remove-tree.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { Sequence } from "../support/backups/sequence.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 3);

test.skipIf(lacks("root")).each(Array.from({ length: CASES }, (_, i) => seed + i))(
  "sequence %d of backups, losses and prunes keeps the newest complete backups",
  async (number) => {
    await using held = new AsyncDisposableStack();
    const [source, target] = ["/dev/shm", tmpdir()].map((parent) =>
      held.adopt(mkdtempSync(join(parent, "kubun-backups-")), removeTree),
    );
    const sequence = new Sequence(number, source!, target!);
    await sequence.run();
    const broken = sequence.log.filter((line) => line.startsWith("!"));
    expect(broken, sequence.log.join("\n")).toEqual([]);
  },
  300_000,
);
