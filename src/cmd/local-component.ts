// Runs a component that was given no flags as a part of the local cluster: see cluster/local/.
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { metricsPorts } from "../api/rules/metrics-ports.ts";
import type { ApiServer } from "../apiserver/mod.ts";
import { namespaces, nodes } from "../client/resources.ts";
import { connectAs, prepareCredentials } from "../cluster/local/credentials.ts";
import { type LocalCluster, openLocalCluster } from "../cluster/local/directory.ts";
import { clusterDnsOf, DNS_PORT, flagsFor, loopbackPorts } from "../cluster/local/flags.ts";
import type { NetworkPart } from "../cluster/local/node.ts";
import { commandFor, type PartName, parts, say } from "../cluster/local/parts.ts";
import { register, runningProcess, waitForPart } from "../cluster/local/processes.ts";
import { prepareStoreData } from "../cluster/local/store-data.ts";
import { API_URL } from "../cluster/model/local-cluster.ts";
import { firstNodeAddress, nodeName } from "../cluster/model/node-layout.ts";
import { needsRoot } from "../cluster/model/sudo.ts";
import { isRoot } from "../cluster/model/user.ts";
import { ComponentGroup } from "../platform/component-group.ts";
import { setDefaultUmask } from "../platform/files.ts";
import { logger, setVerbosity } from "../platform/log.ts";
import { shellQuote } from "../platform/shell-word.ts";
import { type AnyCommand, parseFlags } from "./model/flags.ts";
import { componentStarted, runComponent, waitForShutdownSignal } from "./run-component.ts";

/** Runs a command with the flags of the part. */
type Run = (command?: AnyCommand) => Promise<number | void>;

const announce = (text: string): void => void componentStarted.then(() => say(text));

/** Pods reach the API server at the node's address, which exists once root has started a part. */
async function listenOnNode({ cluster }: LocalCluster, server: ApiServer): Promise<void> {
  for (;;) {
    try {
      if (existsSync(cluster.runDir))
        return void (await server.addListenAddress(firstNodeAddress(cluster)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRNOTAVAIL") throw error;
    }
    await delay(250);
  }
}

async function runApiServer(local: LocalCluster, run: Run): Promise<number | void> {
  const [{ apiServerCommand }, { createClassOnce }] = await Promise.all([
    import("./apiserver.ts"),
    import("../cluster/addons/classes.ts"),
  ]);
  await waitForPart(local.dir, "store", async () => {});
  const finishStart = async (server: ApiServer): Promise<void> => {
    await createClassOnce(await connectAs(local, "setup"), "RuntimeClass").catch((err: unknown) =>
      logger("kubun").warn("Failed to create the RuntimeClass bun", { err }),
    );
    const kubeconfig = shellQuote(local.dir.file("admin.kubeconfig"));
    say(`The API server listens on ${API_URL}. To use it:\n  export KUBECONFIG=${kubeconfig}`);
    await listenOnNode(local, server);
  };
  return run(
    apiServerCommand({
      waitForShutdown: waitForShutdownSignal,
      run(component, server) {
        void componentStarted.then(() => finishStart(server));
        return runComponent(component);
      },
    }),
  );
}

async function runKubelet(local: LocalCluster, run: Run): Promise<number | void> {
  const { dir, cluster } = local;
  const [{ kubeletCommand }, { startRuntime }] = await Promise.all([
    import("./kubelet.ts"),
    import("../cluster/local/node.ts"),
  ]);
  announce(
    `The kubelet of node ${nodeName(cluster, 0)} listens on https://${firstNodeAddress(cluster)}:10250.`,
  );
  if (!dir.read()?.network && !runningProcess(dir, "flannel"))
    say(`Waiting for a pod network: run ${commandFor("flannel")} or ${commandFor("calico node")}`);
  const group = new ComponentGroup();
  try {
    return await run(kubeletCommand(await startRuntime(local, group)));
  } finally {
    await group.stop();
  }
}

async function runNetwork(local: LocalCluster, part: NetworkPart): Promise<number> {
  const { chooseNetwork, networkComponent } = await import("../cluster/local/node.ts");
  await chooseNetwork(local, part);
  const api = await connectAs(local, part);
  const name = nodeName(local.cluster, 0);
  await waitForPart(local.dir, "kubelet", () => api.get({ ...nodes, name }));
  announce(`${parts[part].title} connects the pods of node ${name}, in ${local.cluster.podCidr}.`);
  return runComponent(await networkComponent(local, part));
}

async function runDns(local: LocalCluster, run: Run): Promise<number | void> {
  const { publishDns } = await import("../cluster/addons/dns.ts");
  const host = firstNodeAddress(local.cluster);
  await publishDns(await connectAs(local, "setup"), clusterDnsOf(local), { host, port: DNS_PORT });
  announce(
    `The DNS server listens on ${host}:${DNS_PORT}. Pods reach it through kube-proxy, at ${clusterDnsOf(local)}.`,
  );
  return run();
}

async function runClient(local: LocalCluster, part: PartName, run: Run): Promise<number | void> {
  if (parts[part].isOnNode) {
    setDefaultUmask();
    await (await import("../cluster/local/machine.ts")).prepareMachine(local);
  }
  const api = await connectAs(local, "setup");
  await waitForPart(local.dir, "apiserver", () => api.get({ ...namespaces, name: "kube-system" }));
  api.close();
  if (part === "kubelet") return runKubelet(local, run);
  if (part === "dns") return runDns(local, run);
  if (part === "flannel" || part === "calico node") return runNetwork(local, part);
  const name = `kube-${part}` as keyof typeof metricsPorts;
  announce(`${name} follows ${API_URL}, and has its metrics on 127.0.0.1:${metricsPorts[name]}.`);
  return run();
}

/** @param argv the user's flags, which set at most the verbosity */
export async function runLocalComponent(
  part: PartName,
  ownCommand: AnyCommand,
  argv: readonly string[],
): Promise<number | void> {
  setVerbosity(parseFlags(ownCommand, argv).values.v as number);
  if (parts[part].isOnNode && !isRoot())
    throw needsRoot(`${parts[part].title} needs root: it changes the machine's network`);
  const runWith = (command: AnyCommand, flags: readonly string[]): Promise<number | void> => {
    const { values, args, given } = parseFlags(command, [...flags, ...argv]);
    return command.run(values, args, given);
  };
  const local = await openLocalCluster().catch((error: Error) => {
    if (part !== "store") throw error;
    // The store also serves other programs, and needs nothing of the cluster.
    say(`Not serving a local cluster: ${error.message}`);
    return undefined;
  });
  if (!local) return runWith(ownCommand, []);
  await register(local.dir, part, loopbackPorts[part] ?? []);
  const run: Run = (command = ownCommand) => runWith(command, flagsFor(local, part));
  if (part === "store") {
    prepareStoreData(local.dir, local.cluster.id);
    return run();
  }
  await prepareCredentials(local, part);
  return part === "apiserver" ? runApiServer(local, run) : runClient(local, part, run);
}
