// Every change of the machine is replaced.
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { Guard } from "../../network/guard/guard.ts";
import * as bridge from "../machine/bridge.ts";
import * as guards from "../machine/guard.ts";
import * as prepare from "../machine/prepare.ts";
import { prepareMachine } from "./machine.ts";
import type { StartupContext } from "./start.ts";

afterEach(() => mock.restore());

test.each([
  ["embedded", ["guard 0", "bridge", "firewall", "guard 40000", "ensure"]],
  ["none", []],
])("with the runtime %s, the machine's steps are %j", async (runtime, expected) => {
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  spyOn(prepare, "prepareForPods").mockResolvedValue();
  spyOn(bridge, "ensurePodBridge").mockImplementation(step("bridge"));
  spyOn(guards, "installGuard").mockImplementation(async ({ port }) => {
    steps.push(`guard ${port}`);
    return { ensure: step("ensure") } as unknown as Guard;
  });
  const firewall = { start: step("firewall"), notReady() {} };
  spyOn(prepare, "firewallReconciler").mockResolvedValue(firewall as unknown as FirewallReconciler);
  const machine = await prepareMachine({
    cluster: { id: "0123abcd", podCidr: "10.244.0.0/16", port: 0, nodes: 1, runtime },
    distribution: { nodes: {} },
    group: { adopt() {} },
  } as unknown as StartupContext);
  await machine.firewallOpened;
  await machine.guardChosenPort!(40_000);
  expect(steps).toEqual(expected);
});
