// The commands of `kubun kind`, and what can happen to its isolated nodes.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { eventually } from "../../../../src/testing/until.ts";
import { recordOf } from "./checks.ts";
import { FIRST_VERSION, freeSlots, purge } from "./cluster-actions.ts";
import { type Part, type Place, slots } from "./model.ts";
import { type Action, action, type Step, type World } from "./step.ts";
import { addLocalVolume, addSharedVolume } from "./writes.ts";

const deleteLine = ({ dir }: Place): string => `kubun kind delete cluster --name ${basename(dir)}`;

async function create(step: Step, place: Place): Promise<void> {
  const { model } = step;
  const name = basename(place.dir);
  const line = `kubun kind create cluster --name ${name} --image kindest/node:v1.${FIRST_VERSION}.0`;
  // As with kind, what a killed command has left is deleted first.
  if ((await step.run(place, line, { wasDone: /already exist/ })).code !== 0)
    await eventually(() => step.run(place, `${deleteLine(place)}; ${line}`));
  const node = `${name}-control-plane`;
  const contents = {
    cluster: model.newCluster(node, true),
    node,
    hasNode: true,
    isKind: true,
    version: FIRST_VERSION,
    files: new Map(),
  };
  const part = model.add(place, contents, "first", true);
  await addSharedVolume(model, part);
  await addLocalVolume(model, part);
}

const running = ({ model }: World): Part[] =>
  model.parts.filter(({ isKind, isRunning }) => isKind && isRunning);

export const kindActions: Record<string, Action> = {
  "create with kind": action(
    5,
    ({ model }) =>
      model.parts.some(({ isKind }) => isKind) ? [] : freeSlots(model, "one", [slots.a, slots.b]),
    async (step, slot) => create(step, { machine: await step.world.machine("one"), ...slot }),
  ),

  "delete with kind": action(
    0.7,
    ({ model }) =>
      model.parts.filter(
        ({ isKind, dir, node }) => isKind && node === `${basename(dir)}-control-plane`,
      ),
    (step, part) => purge(step, part, deleteLine(part)),
  ),

  "reboot the node": action(1, running, async (_, part) => {
    const onNode = `kubun hosts exec ${part.flag} ${part.node} --`;
    await part.machine.ok(`${onNode} touch /run/before`);
    await part.machine.run(`${onNode} busybox reboot -f`);
    await eventually(async () =>
      assert(
        (await part.machine.look(`${onNode} test ! -e /run/before`)).code === 0,
        "the node has not booted",
      ),
    );
  }),

  "kill the holder of the namespaces, and start again": action(1, running, async (step, part) => {
    await part.machine.ok(`kill -9 ${recordOf(part).namespaces!.holder.pid}`);
    // This start replaces the cluster, so it is no fault that a failed one leaves it stopped.
    await step.run(part, `kubun up --detach ${part.flag}`);
  }),
};
