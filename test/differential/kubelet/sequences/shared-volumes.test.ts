// Starts and stops pods on one local volume under both kubelets. After every move, it compares the
// owners and modes of the volume's files, and the pods' warnings.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/volumes/ src/kubelet/pod/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { chmodSync, chownSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { persistentVolumeClaims, persistentVolumes } from "../../../../src/client/resources.ts";
import { seed, seeded } from "../../../../src/testing/seed.ts";
import { until } from "../../../../src/testing/until.ts";
import { Random } from "../../api/edits.ts";
import { cases } from "../../setup.ts";
import { lacksNodes, type Nodes, startNodes } from "./nodes.ts";
import { settled, VolumePods } from "./volume-pods.ts";

type Move =
  | {
      type: "start";
      pod: string;
      claim: "a" | "b";
      fsGroup?: number | undefined;
      readOnly?: boolean;
    }
  | { type: "stop"; pod: string }
  | { type: "restrict" };

const TIMEOUT = 900_000;
const files = { ".": 0o700, data: 0o700, "data/key": 0o600 };

let nodes: Nodes;
let sides: VolumePods[];
beforeAll(async () => {
  if (lacksNodes) return;
  nodes = await startNodes({ upstream: { eventRecordQPS: 0 } });
  sides = [nodes.ours, nodes.theirs].map(({ name }) => new VolumePods(nodes.api, name));
}, TIMEOUT);
afterAll(() => nodes?.[Symbol.asyncDispose](), TIMEOUT);

const dirOf = (side: VolumePods, name: string): string =>
  join(nodes.dir, `${side.namespace}-${name}`);

/** Sets the permissions that a database wants. */
function restrict(dir: string): void {
  for (const [file, mode] of Object.entries(files)) {
    chownSync(join(dir, file), 0, 0);
    chmodSync(join(dir, file), mode);
  }
}

async function bind(
  namespace: string,
  name: string,
  path: string,
  node = namespace,
): Promise<void> {
  const { api } = nodes;
  const volumeName = `${namespace}-${name}`;
  const accessModes = ["ReadWriteOnce"];
  const size = { storage: "1Gi" };
  const claim = await api.create<core.PersistentVolumeClaim>(
    { ...persistentVolumeClaims, namespace },
    {
      metadata: { name },
      spec: { accessModes, volumeName, resources: { requests: size } },
    } as core.PersistentVolumeClaim,
  );
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
  await api.create(persistentVolumes, {
    metadata: { name: volumeName },
    spec: {
      accessModes,
      capacity: size,
      claimRef: { namespace, name, uid: claim.metadata.uid },
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
  const status = { phase: "Bound", accessModes, capacity: size };
  await api.patch({ ...persistentVolumeClaims, namespace, name, subresource: "status" }, "merge", {
    status,
  });
}

/** Creates a directory, and two PersistentVolumes that both name it. */
async function prepare(side: VolumePods, name: string): Promise<void> {
  const dir = dirOf(side, name);
  mkdirSync(join(dir, "data"), { recursive: true });
  writeFileSync(join(dir, "data/key"), "");
  restrict(dir);
  await bind(side.namespace, `${name}-a`, dir);
  await bind(side.namespace, `${name}-b`, `${dir}/`);
}

async function apply(side: VolumePods, name: string, move: Move): Promise<void> {
  if (move.type === "restrict") return restrict(dirOf(side, name));
  if (move.type === "stop") return await side.stop(`${name}-${move.pod}`);
  const persistentVolumeClaim = { claimName: `${name}-${move.claim}`, readOnly: move.readOnly };
  const volumes = [{ name: "data", persistentVolumeClaim }];
  await side.start(`${name}-${move.pod}`, { volumes, fsGroup: move.fsGroup });
}

async function view(side: VolumePods, name: string): Promise<string[]> {
  const owners = Object.keys(files).map((file) => {
    const { gid, mode } = statSync(join(dirOf(side, name), file));
    return `${file} ${gid} ${(mode & 0o7777).toString(8)}`;
  });
  return [...owners, ...(await side.warnings(`${name}-`))];
}

/** Returns the last view. */
async function compare(name: string, moves: readonly Move[]): Promise<string[]> {
  let last: string[] = [];
  for (const [i, move] of moves.entries()) {
    await Promise.all(sides.map((side) => apply(side, name, move)));
    const [ours, upstream] = await settled(() =>
      Promise.all(sides.map((side) => view(side, name))),
    );
    expect(ours, JSON.stringify(moves.slice(0, i + 1))).toEqual(upstream!);
    last = ours!;
  }
  return last;
}

function generateMoves(random: Random): Move[] {
  const running = new Set<string>();
  return Array.from({ length: 6 }, (_, i): Move[] => {
    if (running.size > 0 && random.chance(running.size / 3)) {
      const pod = random.pick([...running]);
      running.delete(pod);
      return [{ type: "stop", pod }];
    }
    running.add(`p${i}`);
    const claim = random.pick(["a", "a", "b"] as const);
    const fsGroup = random.pick([undefined, 999, 999, 1000]);
    const start: Move = {
      type: "start",
      pod: `p${i}`,
      claim,
      fsGroup,
      readOnly: random.chance(0.2),
    };
    return random.chance(0.7) ? [start, { type: "restrict" }] : [start];
  }).flat();
}

test.skipIf(lacksNodes)(
  "fsGroup changes a local volume only for the first of its pods",
  async () => {
    await Promise.all(
      Array.from({ length: cases(4, 20) }, async (_, i) => {
        for (const side of sides) await prepare(side, `v${i}`);
        await compare(
          `v${i}`,
          generateMoves(new Random(seeded(Math.imul(seed * 1000 + i, 0x9e3779b1)))),
        );
      }),
    );
  },
  TIMEOUT,
);

test.skipIf(lacksNodes)(
  "a pod that comes while the kubelet is down leaves a running pod's data alone",
  async () => {
    const start: Move = { type: "start", pod: "db", claim: "a", fsGroup: 999 };
    for (const side of sides) await prepare(side, "down");
    await compare("down", [start, { type: "restrict" }]);
    let starting: Promise<unknown> | undefined;
    const meanwhile = async (): Promise<void> => {
      starting = compare("down", [{ ...start, pod: "backup" }]);
    };
    await nodes.ours.restart(() => nodes.theirs.restart(meanwhile));
    expect(await starting).toContain("data/key 0 600");
  },
  TIMEOUT,
);

test.skipIf(lacksNodes)(
  "a volume of another node is not mounted",
  async () => {
    const [ours, upstream] = await Promise.all(
      sides.map(async (side) => {
        await bind(side.namespace, "far", nodes.dir, "elsewhere");
        await side.create("far", {
          volumes: [{ name: "v", persistentVolumeClaim: { claimName: "far" } }],
        });
        await until("a warning", async () => (await side.warnings("far")).length > 0);
        return await side.warnings("far");
      }),
    );
    expect(ours).toEqual(upstream!);
  },
  TIMEOUT,
);
