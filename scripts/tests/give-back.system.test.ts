import { expect, test } from "bun:test";
import {
  chownSync,
  mkdirSync,
  mkdtempDisposableSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../src/testing/needs.ts";
import { giveBack } from "./give-back.ts";

const OWNER = 65534;

test.skipIf(lacks("root"))("a checkout's owner gets the logs, but not what a link leads to", () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "give-back-"));
  const checkout = join(dir.path, "checkout");
  const log = join(checkout, ".cache/test-logs/a.log");
  const outside = join(dir.path, "outside");
  mkdirSync(join(log, ".."), { recursive: true });
  writeFileSync(log, "");
  writeFileSync(outside, "");
  symlinkSync(outside, join(checkout, ".cache/link"));
  chownSync(checkout, OWNER, OWNER);

  giveBack(checkout);

  expect(statSync(log)).toMatchObject({ uid: OWNER, gid: OWNER });
  expect(statSync(outside).uid).toBe(0);
});
