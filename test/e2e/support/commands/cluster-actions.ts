// The commands that one machine is enough for.
import assert from "node:assert/strict";
import { basename } from "node:path";
import { eventually } from "../../../../src/testing/until.ts";
import type { Machine } from "./machine.ts";
import { type Contents, type Model, type Part, type Place, slots } from "./model.ts";
import { type Action, action, remedyIn, type Step, type World } from "./step.ts";
import { addLocalVolume, addSharedVolume } from "./writes.ts";

export const FIRST_VERSION = 35;
const LAST_VERSION = 38;
const BUSY_PORT = 7443;
const ETCD = "http://127.0.0.1:12379";

const settings = [
  "",
  "",
  "--secrets-encryption",
  "--backup-schedule @yearly",
  "--tls-san api.example",
];

/** The first two are found only by a component that starts. */
const badSettings = [
  "--apiserver-arg audit-log-path=/proc/missing/audit.log --apiserver-arg audit-policy-file=$SHARED/policy.yaml",
  "--bind-address 192.0.2.77",
  "--feature-gates Missing=true",
  `--port ${BUSY_PORT}`,
];

const isAlone = ({ role, cluster, fate }: Part): boolean =>
  role === "first" && cluster.members.size === 1 && !fate;

/** Those whose data is current. */
const sources = ({ model }: World): Part[] =>
  model.parts.filter((part) => model.servers.includes(part) || isAlone(part));

export const freeSlots = (model: Model, name: string, all: readonly Omit<Place, "machine">[]) =>
  all.filter(
    (slot) => !model.parts.some(({ machine, dir }) => machine.name === name && dir === slot.dir),
  );

/**
 * Where a copy can go. With several machines, the other slots are for the cluster that they form.
 */
const placesOn = ({ model, names }: World, machine: Machine): Place[] =>
  freeSlots(
    model,
    machine.name,
    names.length > 1 ? [slots.b] : [slots.a, slots.b, slots.unnamed],
  ).map((slot) => ({ machine, ...slot }));

async function externalEtcd(machine: Machine, prefix: string): Promise<string> {
  const urls = `--listen-client-urls ${ETCD} --advertise-client-urls ${ETCD} --listen-peer-urls http://127.0.0.1:12380`;
  await machine.ok(`[ -e /run/etcd ] || { etcd --data-dir /run/etcd ${urls} & } >/dev/null 2>&1`);
  await eventually(async () =>
    assert.match((await machine.look(`busybox wget -Y off -qO- ${ETCD}/health`)).stdout, /true/),
  );
  return `--etcd-servers ${ETCD} --etcd-prefix ${prefix}`;
}

export async function create(step: Step, place: Place, flags: string): Promise<Part> {
  const { model } = step;
  const [node, hasNode] = [place.machine.name, !flags.includes("--control-plane-only")];
  await step.run(
    place,
    `kubun up --detach ${place.flag} --kubernetes-version 1.${FIRST_VERSION} ${flags}`,
  );
  const part = model.add(
    place,
    {
      cluster: model.newCluster(node, hasNode),
      node,
      hasNode,
      version: FIRST_VERSION,
      files: new Map(),
    },
    "first",
    true,
  );
  await addSharedVolume(model, part);
  if (hasNode) await addLocalVolume(model, part);
  return part;
}

/**
 * A restored cluster keeps the networks of a stopped original, and a new one may take the port of a
 * stopped member.
 */
const conflictOf = (model: Model, part: Part): RegExp | undefined =>
  model.partsOn(part.machine).some((other) => other !== part) ? /the kubun cluster / : undefined;

export async function start(step: Step, part: Part, line?: string): Promise<boolean> {
  const { model } = step;
  const command = line ?? `kubun ${part.role === "first" ? "up" : "join"} --detach ${part.flag}`;
  if (part.role !== "worker" && (part.fate || model.knownSuccessorOf(part))) {
    const { stderr } = await step.refused(part, command);
    if (!conflictOf(model, part)?.test(stderr)) part.fate ??= "superseded";
    return false;
  }
  const others = model.planesOf(part.cluster).filter((other) => other !== part && other.isRunning);
  // Without a quorum, the start goes on in the background.
  const wasDone =
    part.role !== "worker" && others.length + 1 <= part.cluster.members.size / 2
      ? /is still starting/
      : undefined;
  const { code, stderr } = await step.run(part, command, {
    mayFail: conflictOf(model, part),
    wasDone,
    isAtomic: true,
  });
  const hasStarted = code === 0 || Boolean(wasDone?.test(stderr));
  // A control plane machine that starts continues the upgrade that another has begun.
  const followsPeers =
    hasStarted &&
    !part.isRunning &&
    part.role !== "worker" &&
    !command.includes("--kubernetes-version");
  if (followsPeers && others.some(({ version }) => version > part.version)) part.version++;
  part.isRunning ||= hasStarted;
  return hasStarted;
}

export async function stop(
  step: Step,
  part: Part,
  line = `kubun down ${part.flag}`,
): Promise<void> {
  await step.run(part, line);
  part.isRunning = false;
}

export async function purge(
  step: Step,
  part: Part,
  line = `kubun down --purge ${part.flag}`,
): Promise<void> {
  await step.run(part, line);
  step.model.delete(part);
}

export async function backUp(
  step: Step,
  part: Part,
  withVolumes: boolean,
): Promise<Contents & { file: string }> {
  const file = `${step.model.next()}.backup`;
  await step.run(part, `kubun backup ${file} ${part.flag} --volumes=${withVolumes}`, {
    // It still saves this machine's volumes, and only those are in the model.
    mayFail:
      /the backup lacks .*(is on another machine|is not Ready|no longer exists|\(node [\w-]+: )/,
    isAtomic: true,
  });
  await part.machine.ok(`mv ${file} $SHARED`);
  const backup = { ...step.model.copyOf(part), file: `$SHARED/${file}` };
  if (!withVolumes) for (const path of backup.files.keys()) backup.files.set(path, "");
  step.model.backups.push(backup);
  return backup;
}

/** Restores it, and starts it with the printed command. Returns what `restore` printed. */
export async function restore(
  step: Step,
  backup: Contents & { file: string },
  place: Place,
): Promise<string> {
  const result = await step.run(
    place,
    `kubun restore ${backup.file} ${place.flag} --empty-volumes`,
    {
      wasDone: /already holds a cluster/,
      isAtomic: true,
    },
  );
  const part = step.model.add(place, step.model.copyOf(backup), "first", false);
  await start(step, part, result.code === 0 ? remedyIn(result, "up") : undefined);
  return result.stdout;
}

export async function clone(step: Step, source: Part, place: Place): Promise<void> {
  const target = place.flag.startsWith("--name") ? basename(place.dir) : place.dir;
  const { code } = await step.run(place, `kubun clone ${source.dir} ${target}`, {
    wasDone: /already holds a cluster/,
  });
  const part = step.model.add(place, step.model.copyOf(source, Symbol()), "first", code === 0);
  if (code !== 0) await eventually(() => start(step, part));
}

export async function upgrade(step: Step, part: Part): Promise<void> {
  if (
    await start(
      step,
      part,
      `kubun up --detach ${part.flag} --kubernetes-version 1.${part.version + 1}`,
    )
  )
    part.version++;
}

export async function switchOff({ model }: Step, machine: Machine): Promise<void> {
  await machine.switchOff();
  for (const part of model.partsOn(machine)) part.isRunning = false;
}

const parts =
  (filter: (part: Part, world: World) => unknown) =>
  (world: World): Part[] =>
    world.model.parts.filter((part) => filter(part, world));

export const clusterActions: Record<string, Action> = {
  create: action(
    1,
    ({ model, names }) =>
      names.length === 1
        ? freeSlots(model, "one", [slots.a, slots.b, slots.unnamed])
        : model.parts.length === 0
          ? [slots.a]
          : [],
    async (step, slot) => {
      const machine = await step.world.machine("one");
      const isSingle = step.world.names.length === 1;
      // A node triples the CPU time of a start.
      const shape = isSingle && step.random() < 0.9 ? "--control-plane-only" : "";
      const store =
        isSingle && step.random() < 0.1
          ? await externalEtcd(machine, `/cluster-${step.model.next()}`)
          : "";
      await create(step, { machine, ...slot }, `${shape} ${store} ${step.pick(settings)}`);
    },
  ),

  "start as status suggests": action(
    3,
    parts(({ isRunning, fate }) => !isRunning && fate !== "removed"),
    async (step, part) =>
      start(
        step,
        part,
        part.fate
          ? undefined
          : remedyIn(await part.machine.look(`kubun status ${part.flag}`), "up|join"),
      ),
  ),

  "change a setting": action(1, parts(isAlone), async (step, part) => {
    const line = `kubun up --detach ${part.flag} --tls-san name-${step.model.next()}.example`;
    if (part.isRunning) {
      const result = await step.try(part, line);
      if (result.code !== 0) await stop(step, part, remedyIn(result, "down"));
    }
    await start(step, part, line);
  }),

  "ask for a bad setting": action(2, parts(isAlone), async (step, part) => {
    await part.machine.ok(
      'echo "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}" >$SHARED/policy.yaml',
    );
    await using _ = await part.machine.occupy(BUSY_PORT);
    const version = step.pick(["", `--kubernetes-version 1.${part.version + 1}`]);
    await step.refused(part, `kubun up --detach ${part.flag} ${step.pick(badSettings)} ${version}`);
  }),

  "ask for another CIDR, and follow the remedy": action(
    0.5,
    parts((part, { names }) => isAlone(part) && names.length === 1),
    async (step, part) =>
      purge(
        step,
        part,
        remedyIn(
          await step.refused(part, `kubun up --detach ${part.flag} --service-cidr 172.29.0.0/16`),
          "down --purge",
        ),
      ),
  ),

  upgrade: action(
    1.2,
    parts((part, { model }) => {
      const planes = model.planesOf(part.cluster);
      const isNext =
        planes.includes(part) && planes.every(({ version }) => version >= part.version);
      return (
        isNext &&
        part.version < LAST_VERSION &&
        (isAlone(part) || model.hasAllMembers(part.cluster))
      );
    }),
    upgrade,
  ),

  down: action(
    2.5,
    parts(({ isRunning }) => isRunning),
    stop,
  ),

  "down in a directory without a cluster": action(
    1,
    parts(({ dir }, { model }) => dir === slots.unnamed.dir && model.parts.length === 1),
    (_, { machine }) => machine.run("kubun down", "/"),
  ),

  purge: action(
    1,
    parts(({ fate }) => fate !== "removed"),
    async (step, part) => {
      const isMember =
        part.role !== "worker" &&
        part.cluster.members.size > 1 &&
        !part.fate &&
        !step.model.knownSuccessorOf(part);
      if (isMember) remedyIn(await step.refused(part, `kubun down --purge ${part.flag}`), "leave");
      else await purge(step, part);
    },
  ),

  backup: action(2.5, sources, (step, part) => backUp(step, part, step.random() < 0.7)),

  restore: action(
    2,
    (world) =>
      world.model.backups.flatMap((backup) => {
        const isBeside = ({ cluster, role }: Part) =>
          world.names.length === 1 ||
          (cluster.lineage === backup.cluster.lineage && role !== "worker");
        return world.model.parts
          .filter(isBeside)
          .flatMap(({ machine }) => placesOn(world, machine).map((place) => ({ backup, place })));
      }),
    (step, { backup, place }) => restore(step, backup, place),
  ),

  "restore over a cluster": action(
    0.5,
    parts((_, { model }) => model.backups.length > 0),
    (step, part) =>
      step.refused(part, `kubun restore ${step.pick(step.model.backups).file} ${part.flag}`),
  ),

  clone: action(
    1,
    (world) =>
      sources(world).flatMap((source) =>
        placesOn(world, source.machine).map((place) => ({ source, place })),
      ),
    (step, { source, place }) => clone(step, source, place),
  ),

  token: action(
    1,
    ({ model }) => model.servers,
    (step, part) =>
      part.isKind
        ? step.refused(part, `kubun token create ${part.flag}`)
        : step.run(part, `kubun token create ${part.flag}`, { isAtomic: true }),
  ),

  "switch a machine off": action(
    1,
    parts(({ isRunning }) => isRunning),
    (step, { machine }) => switchOff(step, machine),
  ),
};
