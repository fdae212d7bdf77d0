// `sudo bin/kubun` in a fresh clone, with an npm that only creates its files.
import { expect, test } from "bun:test";
import {
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../src/testing/needs.ts";

const USER = 61_000;

/** Programs that replace GNU's, by name. */
const toolSets: Record<string, Record<string, string>> = {
  GNU: {},
  // BSD's stat has other flags, and macOS has neither getent nor flock.
  BSD: { stat: "exit 1", getent: "exit 127", flock: "exit 127" },
  BusyBox: Object.fromEntries(
    [
      "awk",
      "cut",
      "dirname",
      "du",
      "env",
      "find",
      "id",
      "ls",
      "readlink",
      "stat",
      "touch",
      "uname",
    ].map((name) => [name, `exec busybox ${name} "$@"`]),
  ),
};

test.skipIf(lacks("root", "setpriv", "busybox")).each(Object.entries(toolSets))(
  "under sudo with %s's tools, packages are installed as the user, and kubun then runs as root",
  (_, tools) => {
    const root = mkdtempSync(join(tmpdir(), "kubun-clone-"));
    try {
      for (const path of ["bin", "scripts/run", "package-lock.json"])
        cpSync(join(import.meta.dirname, "..", path), join(root, path), { recursive: true });
      mkdirSync(join(root, "programs"));
      const bun = "node_modules/bun/bin/bun.exe";
      const npm = `#!/bin/sh\nmkdir -p node_modules/bun/bin\nprintf '#!/bin/sh\\nid -u\\n' >${bun}\nchmod +x ${bun}\n`;
      writeFileSync(join(root, "programs/npm"), npm, { mode: 0o755 });
      for (const [name, script] of Object.entries(tools))
        writeFileSync(join(root, "programs", name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      chownSync(root, USER, USER);
      const env = {
        PATH: `${root}/programs:${process.env.PATH}`,
        SUDO_UID: String(USER),
        SUDO_GID: String(USER),
      };
      const { stdout, stderr } = Bun.spawnSync([join(root, "bin/kubun"), "up"], { env });
      expect(stdout.toString(), stderr.toString()).toBe("0\n");
      expect(statSync(join(root, bun)).uid).toBe(USER);
    } finally {
      rmSync(root, { recursive: true });
    }
  },
);
