import { expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { copyBytes } from "../../platform/bytes.ts";
import { layOutBoltFile } from "../bolt/writer.ts";
import { bucketsOf } from "./content.ts";
import { restoreSnapshot } from "./restore.ts";

/** The backend file of an empty store. */
function emptyBackend(): Uint8Array {
  const work = layOutBoltFile(
    bucketsOf({
      index: 1,
      term: 1,
      compactRevision: 0,
      leases: [],
      alarms: [],
      members: [],
      removedMembers: [],
      versions: [],
      auth: { enabled: false, revision: 1, users: [], roles: [] },
      clusterVersion: "3.6.0",
      downgradeTarget: "",
    }),
  );
  for (;;) {
    const { done, value } = work.next();
    if (done) return Buffer.concat(Array.from(value.chunks(), (chunk) => copyBytes(chunk)));
  }
}

test("a restore does not touch the new data directory's siblings", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-restore-"));
  try {
    const file = join(dir, "db");
    writeFileSync(file, emptyBackend());
    mkdirSync(join(dir, "new/data.restoring"), { recursive: true });
    writeFileSync(join(dir, "new/data.restoring/notes"), "theirs");
    const restore = (dataDir: string) =>
      restoreSnapshot(file, {
        dataDir,
        name: "a",
        initialCluster: "a=http://h:1",
        initialClusterToken: "t",
        initialAdvertisePeerUrls: ["http://h:1"],
        skipHashCheck: true,
      });
    await restore(join(dir, "new/data"));
    expect(readFileSync(join(dir, "new/data.restoring/notes"), "utf8")).toBe("theirs");
    expect(readdirSync(join(dir, "new")).sort()).toEqual(["data", "data.restoring"]);
    await restore(join(dir, "not/there/yet"));
    expect(existsSync(join(dir, "not/there/yet/wal"))).toBe(true);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
