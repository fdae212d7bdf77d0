import { afterEach, expect, mock, spyOn, test } from "bun:test";
import * as machine from "../../kubelet/node/machine.ts";
import * as cgroup from "../../platform/linux/cgroup.ts";
import * as writable from "../../platform/writable.ts";
import { kubunDistribution } from "../distribution.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import * as user from "../model/user.ts";
import { checkKubeletArguments } from "./kubelet-settings.ts";

chooseDistributionsBy(async () => kubunDistribution);
afterEach(() => mock.restore());

const LOGS = "pod-logs-dir=/read-only";

test.each<[string[], { isRoot?: boolean; isolateNodes?: boolean }, RegExp]>([
  [["max-pods=50"], { isRoot: true }, /^$/],
  [["image-gc-low-threshold=99"], {}, /must be less than imageGCHighThresholdPercent/],
  [[LOGS], {}, /pod-logs-dir=\/read-only cannot be written/],
  [[LOGS], { isolateNodes: true }, /^$/],
  [["fail-swap-on=true"], { isRoot: true }, /running with swap on is not supported/],
  [["fail-swap-on=true"], {}, /^$/],
])("on a machine with swap, %j with %j gives %p", async (kubeletArgs, setup, refusal) => {
  const { isRoot = false, isolateNodes } = setup;
  spyOn(user, "isRoot").mockReturnValue(isRoot);
  spyOn(writable, "whyUnwritable").mockReturnValue("it is read-only");
  spyOn(cgroup, "canLimit").mockReturnValue(true);
  const info = { info: { swap: 2 ** 30 }, hugePages: {} };
  spyOn(machine, "readMachineInfo").mockReturnValue(info as unknown as machine.Machine);
  const checked = checkKubeletArguments([{ kubeletArgs }], { isolateNodes });
  expect((await checked.catch(({ message }: Error) => message)) ?? "").toMatch(refusal);
});
