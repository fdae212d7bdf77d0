import { expect, test } from "bun:test";
import { PassThrough } from "node:stream";
import { Checklist } from "./checklist.ts";

test("on a terminal, a step's note takes one line and cannot move the cursor", () => {
  const out = Object.assign(new PassThrough(), { isTTY: true });
  const list = new Checklist(out as unknown as NodeJS.WriteStream);
  list.step({ name: "manifests", state: "failed", note: "bad \x1b[2J name\nsecond line", took: 0 });
  const drawn = String(out.read());
  list.close();
  expect(drawn).toBe("\x1b[2K✗ manifests 0.00 s  bad \\u001b[2J name\n");
});
