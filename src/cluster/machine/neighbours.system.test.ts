import { expect, test } from "bun:test";
import { closeSync, existsSync, openSync } from "node:fs";
import { tryLock } from "../../platform/ffi.ts";
import { runSync } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { lockNetworkAllocation } from "./neighbours.ts";

test.skipIf(lacks("root", "setpriv"))(
  "another user can't hold the lock under which `up` chooses its networks",
  () => {
    const asNobody = (path: string) =>
      runSync(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "cat", path]).stderr;
    expect(alone(() => asNobody("/run/kubun/lock"))).toContain("Permission denied");
    // Any user can open the directory, and so lock it.
    const fd = openSync("/run/kubun", "r");
    expect(tryLock(fd)).toBe(true);
    expect(alone(() => "chosen")).toBe("chosen");
    closeSync(fd);
    expect(existsSync("/run/kubun/lock")).toBe(false);
  },
);

function alone<R>(choose: () => R): R {
  using _ = lockNetworkAllocation();
  return choose();
}
