// Runs generated sequences of commands against `nextStep` and the record's transitions. Each
// command is killed after each of its writes, and so is the recovery that follows. The next start
// must find the old cluster, the new one, or none.
import { expect, test } from "bun:test";
import { seed, seeded } from "../../testing/seed.ts";
import type { ClusterFile } from "./cluster-file.ts";
import {
  type AnyOperation,
  type Intent,
  nextStep,
  type Refusal,
  type Situation,
} from "./next-step.ts";
import type { SpecValues } from "./spec.ts";
import { decodeValues, encodeValues, specFromValues, specToValues } from "./spec-values.ts";
import {
  asWorking,
  beginAttempt,
  beginTrial,
  commitTrial,
  finishAttempt,
  recordDeletion,
  recordStop,
  undoTrial,
  withoutOperation,
} from "./transitions.ts";

/** A version is a number that a setting and the content of a file both carry. */
interface Machine {
  record?: ClusterFile | undefined;
  /** The version of the file that the components read. */
  file?: number | undefined;
  workingFile?: number | undefined;
  /** What is left of each node's data: 2 is all of it. The first node has the volume. */
  nodes: Record<number, number>;
  isRunning: boolean;
  hasKubelets: boolean;
}

/** Yields after each write. */
type Command = Generator<void, void>;

class Refused extends Error {}

const self = { pid: 7, start: "1" };
const valuesOf = (version: number, nodes: number): SpecValues => ({
  simulatedNodes: version,
  nodes,
});

function recordOf(values: SpecValues): ClusterFile {
  return { ...specFromValues(values), format: 1, id: "a", runDir: "/run", createdAt: "" };
}

function* update(machine: Machine, change: (record: ClusterFile) => ClusterFile): Command {
  machine.record = JSON.parse(JSON.stringify(change(machine.record!)));
  yield;
}

function* removeNode(machine: Machine, index: number): Command {
  if (machine.nodes[index]) machine.nodes[index] = 1;
  yield;
  delete machine.nodes[index];
  yield;
}

function* stop(machine: Machine): Command {
  if (!machine.record) return;
  const { attempted, working, operation } = machine.record;
  const isSettled = !attempted && !working && [undefined, "clone"].includes(operation?.kind);
  if (machine.isRunning && isSettled) {
    yield* update(machine, (record) => ({ ...record, operation: { kind: "stop", process: self } }));
    machine.hasKubelets = false;
    yield;
  }
  machine.isRunning = false;
  yield;
  yield* update(machine, recordStop);
}

function* deleteCluster(machine: Machine): Command {
  yield* update(machine, (record) => recordDeletion(record, self, false));
  yield* stop(machine);
  machine.file = undefined;
  yield;
  for (const index of Object.keys(machine.nodes)) yield* removeNode(machine, Number(index));
  machine.record = undefined;
  yield;
}

function* undo(machine: Machine): Command {
  machine.file = machine.workingFile;
  yield;
  yield* update(machine, (record) => undoTrial(record, specOf(asWorking(record))));
  machine.workingFile = undefined;
  yield;
}

const specOf = (record: ClusterFile) => specFromValues(specToValues(record));

function* settle(machine: Machine, intent: Intent): Generator<void, AnyOperation | undefined> {
  for (;;) {
    const situation = { record: machine.record, hasMainProcess: machine.isRunning };
    const step = nextStep({ ...situation, isOperationActive: false }, intent);
    if (step.action === "proceed") return undefined;
    if (step.action === "refuse") throw new Refused(step.refusal);
    if (step.action === "undo") yield* undo(machine);
    else if (step.operation.kind === "delete") yield* deleteCluster(machine);
    else if (step.operation.kind === "stop") yield* stop(machine);
    else return step.operation;
  }
}

/** The main process, from the start lock to its commit. */
function* start(machine: Machine, values: SpecValues, fails = false): Command {
  const spec = specFromValues(values);
  const earlier = machine.record!;
  machine.isRunning = false;
  yield;
  if (earlier.server && earlier.simulatedNodes !== spec.simulatedNodes) {
    machine.workingFile = machine.file;
    yield;
    yield* update(machine, (record) => beginTrial(record, earlier, spec, self.pid));
  }
  if (machine.record!.working || !earlier.server) machine.file = spec.simulatedNodes;
  yield;
  yield* update(machine, (record) => beginAttempt(record, spec, self));
  for (let index = 0; index < spec.nodes!; index++) machine.nodes[index] ??= 2;
  yield* update(machine, (record) => ({ ...finishAttempt(record, spec), server: "https://a" }));
  if (fails && machine.record!.working) return yield* undo(machine);
  const { operation } = machine.record!;
  const unfinished = operation?.kind === "remove-nodes" ? operation.indexes : [];
  const surplus = [...new Set([...unfinished, ...Object.keys(machine.nodes).map(Number)])].filter(
    (index) => index >= spec.nodes!,
  );
  yield* update(machine, (record) => commitTrial(record, surplus));
  for (const index of surplus) yield* removeNode(machine, index);
  yield* update(machine, (record) => withoutOperation(record, "remove-nodes"));
  machine.isRunning = true;
  machine.hasKubelets = true;
}

function* up(machine: Machine, request?: SpecValues, fails = false): Command {
  const operation = yield* settle(machine, { kind: "start", nodes: request?.nodes });
  const resumed = operation?.kind === "create" ? decodeValues(operation.request) : undefined;
  const values = request ?? resumed ?? (machine.record && specToValues(machine.record));
  if (!values || (machine.isRunning && !request)) return;
  if (!machine.record) {
    const create = { kind: "create", request: encodeValues(values) } as const;
    yield* update(machine, () => ({ ...recordOf({}), operation: create }));
  }
  yield* start(machine, values, fails);
}

function* purge(machine: Machine): Command {
  if (machine.record) yield* deleteCluster(machine);
}

function* clone(machine: Machine, values: SpecValues): Command {
  const command = encodeValues(values);
  if (!(yield* settle(machine, { kind: "copy-into", command }))) {
    // Until the record exists, the next command deletes the files.
    machine.file = values.simulatedNodes;
    const operation = { kind: "clone", process: self, command } as const;
    yield* update(machine, () => ({ ...recordOf(values), operation }));
  }
  yield* up(machine);
  machine.record = withoutOperation(machine.record!, "clone");
}

/** Returns whether it has ended. A refusal ends it too. */
function run(command: Command, writes = Number.POSITIVE_INFINITY): boolean | Refusal {
  try {
    for (let done = 0; done < writes; done++) if (command.next().done) return true;
    return false;
  } catch (error) {
    if (error instanceof Refused) return error.message as Refusal;
    throw error;
  }
}

/** What a plain `up` makes of the machine: "gone", or the version and nodes of a whole cluster. */
function outcomeOf(original: Machine): string {
  const machine = structuredClone(original);
  expect(run(up(machine))).toBe(true);
  const { record, file, nodes, isRunning, hasKubelets } = machine;
  if (!record) {
    expect(nodes).toEqual({});
    return "gone";
  }
  const whole = Object.fromEntries(Array.from({ length: record.nodes! }, (_, i) => [i, 2]));
  const { attempted, working, simulatedNodes: version } = record;
  expect({ file, nodes, isRunning, hasKubelets, attempted, working }).toEqual({
    file: version,
    nodes: whole,
    isRunning: true,
    hasKubelets: true,
    attempted: undefined,
    working: undefined,
  });
  return `${version} on ${record.nodes}`;
}

interface Generated {
  name: string;
  begin(machine: Machine): Command;
  /** Undefined if the cluster stays the same. */
  result?: string;
}

function generate(random: () => number, version: number): Generated {
  const values = valuesOf(version, 1 + Math.floor(random() * 3));
  const result = `${version} on ${values.nodes}`;
  const commands: Generated[] = [
    { name: "up", begin: (machine) => up(machine, values), result },
    { name: "up", begin: (machine) => up(machine, values), result },
    { name: "failing up", begin: (machine) => up(machine, values, true), result },
    { name: "plain up", begin: (machine) => up(machine) },
    { name: "down", begin: stop },
    { name: "purge", begin: purge, result: "gone" },
    { name: "clone", begin: (machine) => clone(machine, values), result },
  ];
  return commands[Math.floor(random() * commands.length)]!;
}

test(`a cluster is the old one, the new one or gone after a crash at any write (seed ${seed})`, () => {
  const random = seeded(seed);
  const seen = new Set<unknown>();
  for (let sequence = 0; sequence < 25; sequence++) {
    let machine: Machine = { nodes: {}, isRunning: false, hasKubelets: false };
    const history: string[] = [];
    for (let version = 1; version <= 10; version++) {
      const { name, begin, ...command } = generate(random, version);
      const old = outcomeOf(machine);
      const { result = old } = command;
      const states: Machine[] = [];
      for (let writes = 1, end: ReturnType<typeof run> = false; !end; writes++) {
        const crashed = structuredClone(machine);
        end = run(begin(crashed), writes);
        const where = `${[...history, name].join(", ")} after ${writes} writes`;
        expect([old, result], where).toContain(outcomeOf(crashed));
        if (typeof end === "string") expect(outcomeOf(crashed), where).toBe(old);
        states.push(crashed);
        seen.add(end).add(crashed.record?.operation?.kind);
        if (end || name === "failing up") continue;
        const repeated = structuredClone(crashed);
        if (run(begin(repeated)) === true) expect(outcomeOf(repeated), where).toBe(result);
        else expect(run(begin(structuredClone(machine))), `${where}: refused`).not.toBe(true);
      }
      const chosen = random() < 0.3 ? states.length - 1 : Math.floor(random() * states.length);
      history.push(`${name} (${chosen + 1} writes)`);
      machine = states[chosen]!;
    }
  }
  expect([...seen]).toEqual(
    expect.arrayContaining(["create", "clone", "remove-nodes", "stop", "delete", "exists"]),
  );
});

const deleting = recordDeletion(recordOf({}), self, false);
const removing = commitTrial(recordOf({ nodes: 1 }), [1]);
const cloning = {
  ...recordOf({}),
  operation: { kind: "clone", process: self, command: "a" } as const,
};

test.each<[string, ClusterFile, Intent, boolean, string]>([
  [
    "a supervisor never starts a half-deleted cluster",
    deleting,
    { kind: "restart" },
    false,
    "refuse",
  ],
  ["nothing is copied from it", deleting, { kind: "copy-from" }, false, "refuse"],
  ["nothing else uses it", deleting, { kind: "use" }, false, "refuse"],
  ["a start waits for a deletion in progress", deleting, { kind: "start" }, true, "wait"],
  [
    "a half-removed node does not come back",
    removing,
    { kind: "start", nodes: 2 },
    false,
    "refuse",
  ],
  [
    "a clone in progress is not repeated",
    cloning,
    { kind: "copy-into", command: "a" },
    true,
    "refuse",
  ],
  ["another copy does not finish a clone", cloning, { kind: "copy-into" }, false, "refuse"],
])("%s", (_, record, intent, isOperationActive, action) => {
  const step = nextStep({ record, hasMainProcess: false, isOperationActive }, intent);
  expect<string>(step.action).toBe(action);
});

test("a repeated deletion keeps volumes only if the first did too", () => {
  const keeps = (first: boolean, second: boolean) =>
    recordDeletion(recordDeletion(recordOf({}), self, first), self, second).operation;
  expect(keeps(true, true)).toMatchObject({ keepsVolumes: true });
  expect(keeps(false, true)).toMatchObject({ keepsVolumes: false });
  expect(keeps(true, false)).toMatchObject({ keepsVolumes: false });
});

const stopping = { ...recordOf({}), operation: { kind: "stop", process: self } as const };
const creating = { ...recordOf({}), operation: { kind: "create", request: "[]" } as const };
const onTrial = beginTrial(recordOf({}), recordOf({}), specFromValues({}), self.pid);
const moving = { ...recordOf({}), operation: { kind: "move-store", process: self } as const };
const started = { ...recordOf({}), server: "https://a" };
const [isOperationActive, hasMainProcess] = [true, true];

test.each<[string, Partial<Situation>, Intent, string]>([
  ["a start finishes an interrupted deletion", { record: deleting }, { kind: "start" }, "finish"],
  [
    "a start waits for a stop in progress",
    { record: stopping, isOperationActive },
    { kind: "start" },
    "wait",
  ],
  ["a start refuses a half-restored directory", { isRestoring: true }, { kind: "start" }, "refuse"],
  ["a restore discards an interrupted one", { isRestoring: true }, { kind: "copy-into" }, "finish"],
  ["so does a deletion", { isRestoring: true }, { kind: "delete" }, "finish"],
  [
    "a backup first cleans up after an etcd move",
    { record: moving },
    { kind: "copy-from" },
    "finish",
  ],
  [
    "a start waits for an etcd move",
    { record: moving, isOperationActive },
    { kind: "start" },
    "wait",
  ],
  [
    "a start finishes etcd's growth",
    { record: started, isGrowing: true },
    { kind: "start" },
    "finish",
  ],
  ["a rotation resumes", { record: { ...started, rotating: true } }, { kind: "rotate" }, "finish"],
  [
    "a start leaves it open",
    { record: { ...started, rotating: true } },
    { kind: "start" },
    "proceed",
  ],
  ["a start finishes an interrupted stop", { record: stopping }, { kind: "start" }, "finish"],
  ["a backup does not finish a stop", { record: stopping }, { kind: "copy-from" }, "proceed"],
  ["a backup does not finish a creation", { record: creating }, { kind: "copy-from" }, "proceed"],
  [
    "a creation that still runs is not resumed",
    { record: creating, hasMainProcess },
    { kind: "start" },
    "proceed",
  ],
  ["a backup first undoes an abandoned trial", { record: onTrial }, { kind: "copy-from" }, "undo"],
  [
    "a trial that still runs is not undone",
    { record: onTrial, hasMainProcess },
    { kind: "start" },
    "proceed",
  ],
  ["a deletion does not need a trial undone", { record: onTrial }, { kind: "delete" }, "proceed"],
  [
    "a command that only uses a cluster undoes nothing",
    { record: onTrial },
    { kind: "use" },
    "proceed",
  ],
  [
    "a restore does not finish another operation",
    { record: stopping },
    { kind: "copy-into" },
    "refuse",
  ],
  [
    "a start finishes the removal of nodes",
    { record: removing },
    { kind: "start", nodes: 1 },
    "proceed",
  ],
  [
    "not even one of several half-removed nodes comes back",
    { record: commitTrial(recordOf({}), [1, 2]) },
    { kind: "start", nodes: 2 },
    "refuse",
  ],
])("%s", (_, situation, intent, action) => {
  const idle = { record: undefined, hasMainProcess: false, isOperationActive: false };
  expect<string>(nextStep({ ...idle, ...situation }, intent).action).toBe(action);
});
