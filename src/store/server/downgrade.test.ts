import { expect, test } from "bun:test";
import { createClient } from "../../rpc/client.ts";
import {
  DowngradeRequest_DowngradeAction as Action,
  Maintenance,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { failure, TestServer } from "../testing/served.ts";

test("one downgrade at a time can be enabled, and only to the previous minor version", async () => {
  await using s = await TestServer.start({ unsafeNoFsync: true });
  const steps: [Action, string, string][] = [
    [Action.VALIDATE, "x", "version format"],
    [Action.VALIDATE, "3.4", "target version"],
    [Action.VALIDATE, "2.5", "target version"],
    [9 as Action, "3.5", "unknown method"],
    [Action.VALIDATE, "3.5", "accepted"],
    [Action.ENABLE, "3.5", "accepted"],
    [Action.ENABLE, "3.5", "in progress"],
    [Action.CANCEL, "", "accepted"],
    [Action.VALIDATE, "3.5.1", "accepted"],
  ];
  for (const [action, version, outcome] of steps)
    expect(
      (await failure(createClient(Maintenance, s.channel).downgrade({ action, version }))) ??
        "accepted",
    ).toContain(outcome);
});
