import { expect, test } from "bun:test";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";

test.skipIf(lacks("root", "ip", "unshare", "busybox"))(
  "a pod adds no address to its host, keeps its routes from another pod, and gets them back after its link was down",
  async () => {
    const script = join(import.meta.dir, "testing/link-host.ts");
    const { stdout, stderr } = await run(["unshare", "--net", process.execPath, script], {
      timeout: DEADLINE,
    });
    expect(stdout, stderr).toStartWith("{");
    expect(JSON.parse(stdout)).toEqual({
      addresses: "",
      before: [true, true],
      after: [true, true],
      refusals: ["10.7.0.1", "fd07::1"].map((address) =>
        expect.stringContaining(`route to ${address} already exists`),
      ),
    });
  },
);
