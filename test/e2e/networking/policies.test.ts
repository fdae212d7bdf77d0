// Random network policies, Kubernetes' and Calico's, on a cluster of two nodes: every
// pod tries every other over TCP, UDP and SCTP, and gets through where the
// specification says so. Before that, flow logs record some of the pods, and policies are made from
// them.
//
// @slow-variants containerd
// @long
// @reads src/calico/felix/
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import { arbitraryPolicy } from "../../../src/calico/felix/testing/random.ts";
import { arbitraryCalicoPolicy } from "../../../src/calico/felix/testing/random-calico.ts";
import {
  type ConnectionAttempt,
  type ModelPod,
  mayConnect,
  type World,
} from "../../../src/calico/felix/testing/reference.ts";
import {
  type CalicoWorld,
  decide,
  type ModelEndpoint,
  type ModelTier,
  resourceOf,
} from "../../../src/calico/felix/testing/reference-calico.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { defaultConfig } from "../../../src/client/kubeconfig.ts";
import {
  type Collection,
  collection,
  configMaps,
  namespaces,
  networkPolicies,
  pods,
} from "../../../src/client/resources.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { checkFlowLogs } from "../support/flow-logs.ts";
import type { Asked, Target } from "../testdata/policy-pod.ts";

const teams: World["namespaces"] = { x: { team: "red" }, y: { team: "blue" }, z: {} };
const namedPorts = { web: "TCP/80", dns: "UDP/81" };

const podObject = (namespace: string, name: string, nodeName: string, folder: string) => ({
  metadata: { name, namespace, labels: { app: name } },
  spec: {
    runtimeClassName: "bun",
    nodeName,
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: "c",
        image: "kubun.dev/bun",
        imagePullPolicy: "IfNotPresent",
        args: ["/app/pod.ts"],
        env: [{ name: "NAME", value: `${namespace}-${name}` }],
        ports: Object.entries(namedPorts).map(([port, text]) => {
          const [protocol, containerPort] = text.split("/");
          return { name: port, protocol, containerPort: Number(containerPort) };
        }),
        volumeMounts: [
          { name: "app", mountPath: "/app" },
          { name: "asked", mountPath: "/asked" },
        ],
      },
    ],
    volumes: [
      { name: "app", configMap: { name: "app" } },
      { name: "asked", hostPath: { path: folder } },
    ],
  },
});

/** Policies that are in force together, and what follows from them. */
interface Round {
  policies: { of: Collection; object: KubeObject }[];
  may(attempt: ConnectionAttempt): boolean;
}

async function kubernetesRounds(
  all: readonly ModelPod[],
  podCidr: string,
  seed: number,
): Promise<Round[]> {
  const policy = arbitraryPolicy({
    namespaces: Object.keys(teams),
    teams: ["red", "blue"],
    apps: ["a", "b"],
    blocks: [{ cidr: podCidr, except: [`${all[0]!.ip}/32`] }, { cidr: `${all[1]!.ip}/32` }],
    ports: [
      { port: 80 },
      { port: "web" },
      { protocol: "UDP", port: "dns" },
      { protocol: "UDP", port: 80, endPort: 81 },
      { protocol: "SCTP", port: 81 },
    ],
  });
  const several = fc.uniqueArray(policy, {
    minLength: 1,
    maxLength: 4,
    selector: (p) => `${p.metadata.namespace}/${p.metadata.name}`,
  });
  return [[], ...(await fc.sample(several, { seed, numRuns: 8 }))].map((policies) => {
    const world: World = { namespaces: teams, policies };
    return {
      policies: policies.map((object) => ({ of: networkPolicies, object: object as KubeObject })),
      may: (attempt) => mayConnect(attempt, world),
    };
  });
}

const ofCalico = (plural: string, kind: string, scope: "Cluster" | "Namespaced") =>
  collection<KubeObject>("projectcalico.org", "v3", plural, kind, scope);
const tiers: ModelTier[] = [
  { name: "security", order: 10, defaultAction: "Pass" },
  { name: "default", order: 1_000_000, defaultAction: "Deny" },
];

async function calicoRounds(
  all: readonly ModelPod[],
  podCidr: string,
  seed: number,
): Promise<Round[]> {
  const endOf = ({ namespace, labels, ip, ports }: ModelPod): ModelEndpoint => ({
    namespace,
    labels,
    account: "default",
    nets: [ip],
    ports,
  });
  const policy = arbitraryCalicoPolicy({
    namespaces: Object.keys(teams),
    tiers: tiers.map(({ name }) => name),
    teams: ["red", "blue"],
    apps: ["a", "b"],
    accounts: ["default", "other"],
    levels: ["low"],
    nets: [podCidr, all[0]!.ip, `${all[1]!.ip}/32`],
    ports: [80, "80:81", "web", "dns"],
  });
  const several = fc.uniqueArray(policy, {
    minLength: 1,
    maxLength: 5,
    selector: (p) => `${p.namespace}/${p.name}`,
  });
  return (await fc.sample(several, { seed, numRuns: 8 })).map((policies) => {
    const world: CalicoWorld = {
      namespaces: teams,
      accounts: {},
      endpoints: all.map(endOf),
      tiers,
      policies,
    };
    return {
      policies: policies.map((plan) => ({
        of: plan.namespace
          ? ofCalico("networkpolicies", "NetworkPolicy", "Namespaced")
          : ofCalico("globalnetworkpolicies", "GlobalNetworkPolicy", "Cluster"),
        object: resourceOf(plan),
      })),
      may: ({ from, to, protocol, port }) => {
        const [source, destination] = [from, to] as [ModelPod, ModelPod];
        const packet = {
          source: source.ip,
          destination: destination.ip,
          protocol,
          sourcePort: 40_000,
          destinationPort: port,
        };
        const says = (direction: "ingress" | "egress", end: ModelPod) =>
          decide(direction, endOf(end), packet, world, () => true) !== "Deny";
        return source === destination || (says("egress", source) && says("ingress", destination));
      },
    };
  });
}

const rows: [network: string, seed: number, roundsOf: typeof calicoRounds][] = [
  ["bridge", 1, kubernetesRounds],
  ["flannel", 2, kubernetesRounds],
  ["calico", 3, calicoRounds],
];

test.each(rows)(
  "with --network %s pods get through to each other exactly where suggested and random policies allow it",
  async (network, seed, roundsOf) => {
    await using cluster = await TestCluster.up(["--nodes=2", `--network=${network}`]);
    const api = new HttpTransport(await defaultConfig(cluster.kubeconfig));
    const folder = join(cluster.dir, "asked");
    mkdirSync(folder);
    const script = readFileSync(join(import.meta.dirname, "../testdata/policy-pod.ts"), "utf8");
    const nodes = [cluster.state.nodeName, `${cluster.state.nodeName}-2`];

    const made = await Promise.all(
      Object.entries(teams).map(async ([namespace, labels], i) => {
        await api.create(namespaces, { metadata: { name: namespace, labels } });
        await api.create(
          { ...configMaps, namespace },
          { metadata: { name: "app" }, data: { "pod.ts": script } },
        );
        return Promise.all(
          ["a", "b"].map(async (name, j): Promise<ModelPod> => {
            const node = nodes[(i + j) % 2]!;
            await until("the namespace's account", () =>
              api
                .create({ ...pods, namespace }, podObject(namespace, name, node, folder))
                .then(() => true),
            );
            return { namespace, name, labels: { app: name }, node, ports: namedPorts, ip: "" };
          }),
        );
      }),
    );
    const all = made.flat();
    for (const pod of all) {
      pod.ip = await until(`an address of ${pod.namespace}/${pod.name}`, async () => {
        const { status } = await api.get<coreV1.Pod>({
          ...pods,
          namespace: pod.namespace,
          name: pod.name,
        });
        return status?.phase === "Running" && status.podIP;
      });
    }

    /** What each pod reaches, in the order of `attemptsOf`. */
    const attemptsOf = (from: ModelPod): ConnectionAttempt[] =>
      all.flatMap((to) =>
        (["TCP", "UDP", "SCTP"] as const).flatMap((protocol) =>
          [80, 81].map((port) => ({ from, to, protocol, port })),
        ),
      );
    const connect = async (
      from: ModelPod,
      targets: readonly Target[],
      patience: number,
    ): Promise<boolean[]> => {
      const unix = join(folder, `${from.namespace}-${from.name}.sock`);
      return (
        await fetch("http://pod/", {
          unix,
          method: "POST",
          body: JSON.stringify({ targets, patience } satisfies Asked),
        })
      ).json() as Promise<boolean[]>;
    };
    const ask = (from: ModelPod, patience: number): Promise<boolean[]> => {
      const targets = attemptsOf(from).map(
        ({ to, protocol, port }): Target => ({ ip: (to as ModelPod).ip, protocol, port }),
      );
      return connect(from, targets, patience);
    };
    const wordsOf = ({ from, to, protocol, port }: ConnectionAttempt, says: boolean) =>
      `${(from as ModelPod).namespace}/${(from as ModelPod).name} ${says ? "→" : "✗"} ${(to as ModelPod).namespace}/${(to as ModelPod).name} ${protocol}/${port}`;

    await checkFlowLogs(cluster, api, all, connect, network);

    if (network === "calico") {
      const { name, ...spec } = tiers[0]!;
      await api.create(ofCalico("tiers", "Tier", "Cluster"), {
        metadata: { name },
        spec,
      } as KubeObject);
    }
    for (const { policies, may } of await roundsOf(all, cluster.state.podCidr, seed)) {
      const placed = policies.map(({ of, object }) => ({
        object,
        at: {
          ...of,
          ...(object.metadata.namespace ? { namespace: object.metadata.namespace } : {}),
        },
      }));
      for (const { at, object } of placed) await api.create(at, object);
      const expected = all.flatMap((from) => attemptsOf(from).map((a) => wordsOf(a, may(a))));
      let found: string[] = [];
      // Policies take time to apply, and a loaded machine responds late, so each attempt has a
      // longer timeout.
      let patience = 300;
      await until("pods to get through where they may", async () => {
        found = (
          await Promise.all(
            all.map(async (from) =>
              (await ask(from, patience)).map((says, i) => wordsOf(attemptsOf(from)[i]!, says)),
            ),
          )
        ).flat();
        patience *= 2;
        return found.join() === expected.join();
      }).catch((error: Error) => {
        console.error(error.message);
        expect({ seed, policies, found: found.filter((f, i) => f !== expected[i]) }).toEqual({
          seed,
          policies,
          found: [],
        });
      });
      for (const { at, object } of placed) await api.delete({ ...at, name: object.metadata.name! });
    }
  },
);
