// The commands that add machines to a cluster, take them out, and replace them.
import assert from "node:assert/strict";
import { eventually } from "../../../../src/testing/until.ts";
import { backUp, restore, start, stop, switchOff } from "./cluster-actions.ts";
import type { Machine } from "./machine.ts";
import { type Model, type Part, slots } from "./model.ts";
import { type Action, action, remedyIn, type Step, type World } from "./step.ts";
import { addLocalVolume } from "./writes.ts";

/** A machine that no cluster grows to, so that no node knows its address. */
const SPARE = "spare";

type Role = "worker" | "control-plane";

const isFree = (model: Model, name: string): boolean =>
  !model.parts.some(({ machine }) => machine.name === name);

/** Not those of copies beside their originals. */
const servers = ({ model }: World): Part[] =>
  model.servers.filter(({ dir }) => dir !== slots.b.dir);

/**
 * etcd adds no member while one is down, and an API server joins with the version of the others.
 */
const admits = (model: Model, { cluster, version }: Part, role: Role): boolean =>
  role === "worker" ||
  (model.hasAllMembers(cluster) &&
    model.planesOf(cluster).every((plane) => plane.version === version));

/**
 * Returns the `join` line, which reads the token from a file so that the script works with another.
 */
async function joinLine(server: Part, role: Role): Promise<string> {
  await server.machine.ok(
    `kubun token create ${server.flag}${role === "worker" ? "" : " --control-plane"} >$SHARED/join`,
  );
  return "$(cat $SHARED/join) --detach";
}

export async function join(
  step: Step,
  server: Part,
  machine: Machine,
  role: Role,
  withVolume: boolean,
): Promise<Part> {
  const { model } = step;
  const { cluster, version } = server;
  const place = { machine, ...slots.join };
  await step.run(place, await joinLine(server, role));
  const part = model.add(
    place,
    { cluster, version, node: machine.name, hasNode: true, files: new Map() },
    role,
    true,
  );
  model.moveTo(cluster, part);
  for (const kept of model.lasting.filter(
    (file) => file.machine === machine && file.path.startsWith(part.dir),
  )) {
    model.lasting.splice(model.lasting.indexOf(kept), 1);
    part.files.set(kept.path.slice(part.dir.length + 1), kept.text);
  }
  if (withVolume) await addLocalVolume(model, part);
  return part;
}

export async function leave(
  step: Step,
  part: Part,
  volumes: "" | "--purge" | "--keep-volumes",
): Promise<unknown> {
  const { model } = step;
  const { cluster, machine, role } = part;
  const line = `kubun leave --data-dir ${part.dir} ${volumes}`;
  if (part.files.size > 0 && !volumes) return step.refused(part, line);
  const running = model.serversOf(cluster);
  if (part.fate) await step.run(part, `${line} --force`);
  else {
    const rest = running.filter((other) => other !== part).length;
    if (role === "worker" ? rest === 0 : rest <= (cluster.members.size - 1) / 2)
      return step.refused(part, line);
    await step.run(part, line);
    for (const names of [cluster.nodes, cluster.members]) names.delete(part.node);
  }
  if (volumes === "--keep-volumes")
    for (const [file, text] of part.files)
      model.lasting.push({ machine, path: `${part.dir}/${file}`, text });
  return model.delete(part);
}

export async function remove(step: Step, server: Part, name: string): Promise<unknown> {
  const { cluster } = server;
  const part = step.model.partsOf(cluster).find(({ node }) => node === name);
  const line = `kubun machines remove ${name} ${server.flag}`;
  if (part?.isRunning) return step.refused(server, line);
  // It takes the others a moment to notice that a machine is off.
  await eventually(() => step.run(server, line, { wasDone: /no machine named/ }));
  if (part) part.fate = "removed";
  return [cluster.nodes, cluster.members].map((names) => names.delete(name));
}

export async function recover(step: Step, part: Part): Promise<void> {
  const result = await step.run(part, `kubun machines recover --force ${part.flag}`);
  Object.assign(part, {
    cluster: step.model.copyOf(part).cluster,
    isRunning: false,
    knows: new Set(),
  });
  part.cluster.borrowed.clear();
  await start(step, part, remedyIn(result, "up|join"));
}

/**
 * The machine loses its disk, and the cluster is restored there or on another. The other machines
 * keep running.
 */
export async function replace(step: Step, server: Part, machine: Machine): Promise<void> {
  const backup = await backUp(step, server, true);
  await stop(step, server);
  await server.machine.ok(`rm -rf ${server.dir} ~/.kube`);
  step.model.delete(server);
  const printed = await restore(step, backup, { machine, ...slots.a });
  for (const name of server.cluster.members)
    if (name !== server.node)
      assert.match(
        printed,
        new RegExp(`[Ss]top .*\\b${name}\\b`),
        `restore does not say to stop ${name}`,
      );
}

export async function move(step: Step, part: Part, server: Part): Promise<void> {
  const role = part.role === "worker" ? "worker" : "control-plane";
  await step.run(part, `${await joinLine(server, role)} --data-dir ${part.dir}`);
  Object.assign(part, { role, version: server.version });
  step.model.moveTo(server.cluster, part);
}

const joinAs = (weight: number, role: Role): Action =>
  action(
    weight,
    (world) =>
      servers(world).flatMap((server) => {
        const name = world.names.find(
          (name) => isFree(world.model, name) && !server.cluster.nodes.has(name),
        );
        return name && admits(world.model, server, role) ? { server, name } : [];
      }),
    async (step, { server, name }) =>
      join(step, server, await step.world.machine(name), role, step.random() < 0.7),
  );

export const joinActions: Record<string, Action> = {
  "join a worker": joinAs(2, "worker"),
  "join a control plane": joinAs(3, "control-plane"),
};

export const machineActions: Record<string, Action> = {
  ...joinActions,

  leave: action(
    3,
    ({ model }) =>
      model.parts.filter(
        (part) =>
          (part.role !== "first" || part.cluster.members.size > 1) &&
          (part.fate || !model.knownSuccessorOf(part)),
      ),
    (step, part) =>
      leave(
        step,
        part,
        step.pick([
          "",
          "--purge",
          part.dir === slots.join.dir ? "--keep-volumes" : "--purge",
        ] as const),
      ),
  ),

  remove: action(
    2,
    (world) =>
      servers(world).flatMap((server) => {
        // Nothing is lost with a running worker that has no volume, and a stopped one may still
        // follow the cluster here.
        const isOpen = ({ role, isRunning, cluster }: Part) =>
          role === "worker" && (isRunning || cluster !== server.cluster);
        const open = world.model.parts.filter(isOpen).map(({ node }) => node);
        return [...server.cluster.nodes]
          .filter((name) => name !== server.node && !open.includes(name))
          .map((name) => ({ server, name }));
      }),
    (step, { server, name }) => remove(step, server, name),
  ),

  "lose the quorum, and recover": action(
    2,
    (world) => servers(world).filter(({ cluster }) => cluster.members.size > 1),
    async (step, server) => {
      await step.refused(server, `kubun machines recover --force ${server.flag}`);
      for (const other of step.model.serversOf(server.cluster))
        if (other !== server) await switchOff(step, other.machine);
      await recover(step, server);
    },
  ),

  "restore in place of a machine": action(
    2,
    (world) => servers(world).filter(({ machine }) => world.model.partsOn(machine).length === 1),
    (step, server) => replace(step, server, server.machine),
  ),

  "restore on another machine": action(
    1.5,
    (world) => (isFree(world.model, SPARE) ? servers(world) : []),
    async (step, server) => {
      const machine = await step.world.machine(SPARE);
      await (step.random() < 0.5
        ? replace(step, server, machine)
        : restore(step, await backUp(step, server, true), { machine, ...slots.a }));
    },
  ),

  "move to a newer generation": action(
    8,
    ({ model }) =>
      model.parts.flatMap((part) => {
        const canMove =
          part.fate !== "removed" &&
          model.partsOn(part.machine).length === 1 &&
          (part.role !== "first" || part.cluster.members.size > 1);
        const takes = (server: Part) =>
          admits(model, server, part.role === "worker" ? "worker" : "control-plane") &&
          !server.cluster.members.has(part.node);
        return canMove
          ? model
              .successorsOf(part)
              .filter(takes)
              .map((server) => ({ part, server }))
          : [];
      }),
    (step, { part, server }) => move(step, part, server),
  ),
};
