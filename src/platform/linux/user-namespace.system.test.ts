import { expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { detachMount } from "./mount.ts";
import { inNamespace, removeNamespace } from "./netns.ts";
import { createUserNamespace, mountIdMapped } from "./user-namespace.ts";

test.skipIf(lacks("root"))(
  "a user namespace maps a range of IDs, and an ID-mapped mount shifts file owners into it",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-users-"));
    const pins = { user: join(dir, "ns/user"), uts: join(dir, "ns/uts") };
    const [source, target] = [join(dir, "source"), join(dir, "target")];
    try {
      await createUserNamespace({ hostId: 1_000_000, length: 65_536 }, pins);
      expect(inNamespace("uts", pins.uts, () => readlinkSync("/proc/thread-self/ns/uts"))).not.toBe(
        readlinkSync("/proc/self/ns/uts"),
      );
      for (const directory of [source, target]) mkdirSync(directory);
      writeFileSync(join(source, "file"), "content");
      mountIdMapped(source, target, pins.user);
      expect(readFileSync(join(target, "file"), "utf8")).toBe("content");
      expect(statSync(join(target, "file"))).toMatchObject({ uid: 1_000_000, gid: 1_000_000 });
      expect(statSync(join(source, "file"))).toMatchObject({ uid: 0, gid: 0 });
    } finally {
      detachMount(target);
      for (const pin of Object.values(pins)) removeNamespace(pin);
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
