// crictl's commands for containers.
import { setTimeout as sleep } from "node:timers/promises";
import type { Cri } from "../../../kubelet/cri/client.ts";
import { POD_NAME_LABEL, POD_NAMESPACE_LABEL } from "../../../pod/labels.ts";
import {
  type Container,
  ContainerSchema,
  ContainerState,
  type ContainerStats,
  ContainerStatsSchema,
  ContainerStatusSchema,
} from "../../../rpc/gen/cri/runtime_pb.ts";
import { bool, type FlagValues, integer, text, UsageError } from "../../model/flags.ts";
import { printLine, withShort } from "../../model/stand-in.ts";
import { findImage } from "./images.ts";
import {
  formatAge,
  formatId,
  formatNanos,
  formatSize,
  jsonOf,
  listFlags,
  printListing,
  printStatuses,
  statusFlags,
  withInfo,
} from "./output.ts";
import {
  completeId,
  labelSelectorOf,
  matches,
  newest,
  selectionFlags,
  subcommand,
} from "./subcommand.ts";

/** By the value of ContainerState. */
const STATES: readonly string[] = ["Created", "Running", "Exited", "Unknown"];

const containerSelection = {
  ...selectionFlags,
  all: withShort("a", bool(false, "also those that do not run")),
  pod: withShort("p", text("ID", "", "only those of this pod")),
  image: text("IMAGE", "", "only those with this image"),
};

function stateOf(flags: FlagValues<typeof containerSelection>): ContainerState | undefined {
  if (flags.latest || flags.last > 0) return undefined;
  if (flags.state === "") return flags.all ? undefined : ContainerState.CONTAINER_RUNNING;
  const state = STATES.findIndex((name) => name.toLowerCase() === flags.state.toLowerCase());
  if (state < 0)
    throw new UsageError("--state should be one of created, running, exited or unknown");
  return state;
}

async function select(
  cri: Cri,
  flags: FlagValues<typeof containerSelection>,
): Promise<Container[]> {
  const state = stateOf(flags);
  const filter = { labelSelector: labelSelectorOf(flags) };
  const { containers } = await cri.runtime.listContainers({ filter });
  const image = flags.image === "" ? undefined : await findImage(cri, flags.image);
  const imageNames = image ? [image.id, ...image.repoDigests] : [];
  const matching = containers.filter(
    (container) =>
      (state === undefined || container.state === state) &&
      (flags.image === "" || imageNames.includes(container.imageRef)) &&
      container.id.startsWith(flags.id) &&
      container.podSandboxId.startsWith(flags.pod) &&
      matches(flags.name, container.metadata?.name) &&
      matches(flags.namespace, container.labels[POD_NAMESPACE_LABEL]),
  );
  return newest(matching, flags);
}

export const containerId = async (cri: Cri, prefix: string): Promise<string> =>
  completeId(prefix, (await cri.runtime.listContainers({})).containers, "container");

const PS_HEADER = [
  "CONTAINER",
  "IMAGE",
  "CREATED",
  "STATE",
  "NAME",
  "ATTEMPT",
  "POD ID",
  "POD",
  "NAMESPACE",
];

const ps = subcommand({
  names: ["ps"],
  flags: { ...containerSelection, ...listFlags },
  async run(flags, _, connect) {
    const found = await select(await connect(), flags);
    const rows = found.map(({ id, image, createdAt, state, metadata, podSandboxId, labels }) => [
      formatId(id, flags),
      formatId(image?.image ?? "", flags),
      formatAge(createdAt),
      STATES[state] ?? "Unknown",
      metadata?.name ?? "",
      String(metadata?.attempt ?? 0),
      formatId(podSandboxId, flags),
      labels[POD_NAME_LABEL] ?? "unknown",
      labels[POD_NAMESPACE_LABEL] ?? "unknown",
    ]);
    const json = { containers: found.map((container) => jsonOf(ContainerSchema, container)) };
    printListing({ json, ids: found.map(({ id }) => id), table: [PS_HEADER, ...rows] }, flags);
  },
});

const inspect = subcommand({
  names: ["inspect"],
  usage: "[CONTAINER]...",
  flags: { ...containerSelection, ...statusFlags },
  async run(flags, prefixes, connect) {
    const cri = await connect();
    const ids =
      prefixes.length > 0
        ? await Promise.all(prefixes.map((prefix) => containerId(cri, prefix)))
        : (await select(cri, flags)).map(({ id }) => id);
    if (ids.length === 0) throw new Error("no container matches");
    const statuses = ids.map(async (id) => {
      const request = { containerId: id, verbose: !flags.quiet };
      const { status, info } = await cri.runtime.containerStatus(request);
      const times = {
        createdAt: formatNanos(status!.createdAt),
        startedAt: formatNanos(status!.startedAt),
        finishedAt: formatNanos(status!.finishedAt),
      };
      return withInfo({ ...jsonOf(ContainerStatusSchema, status!), ...times }, info);
    });
    printStatuses(await Promise.all(statuses), flags);
  },
});

const stop = subcommand({
  names: ["stop"],
  usage: "CONTAINER...",
  flags: { timeout: withShort("t", integer("SECONDS", 0, "how long to wait before killing it")) },
  async run({ timeout }, prefixes, connect) {
    const cri = await connect();
    for (const prefix of prefixes) {
      const id = await containerId(cri, prefix);
      await cri.runtime.stopContainer({ containerId: id, timeout: BigInt(timeout) });
      printLine(prefix);
    }
  },
});

const rm = subcommand({
  names: ["rm"],
  usage: "[CONTAINER]...",
  flags: {
    force: withShort("f", bool(false, "also remove one that runs")),
    all: withShort("a", bool(false, "remove all containers")),
  },
  async run({ force, all }, prefixes, connect) {
    if (!all && prefixes.length === 0) throw new UsageError("crictl rm needs CONTAINER or --all");
    const cri = await connect();
    const { containers } = await cri.runtime.listContainers({});
    let code = 0;
    for (const prefix of all ? containers.map(({ id }) => id) : prefixes) {
      const id = completeId(prefix, containers, "container");
      const state = containers.find((container) => container.id === id)!.state;
      if (state === ContainerState.CONTAINER_RUNNING && !force) {
        process.stderr.write(`container "${prefix}" is running, please stop it first\n`);
        code = 1;
        continue;
      }
      await cri.runtime.stopContainer({ containerId: id });
      await cri.runtime.removeContainer({ containerId: id });
      printLine(prefix);
    }
    return code;
  },
});

function cpuPercent(before: ContainerStats | undefined, { cpu }: ContainerStats): number {
  const elapsed = (cpu?.timestamp ?? 0n) - (before?.cpu?.timestamp ?? 0n);
  const used =
    (cpu?.usageCoreNanoSeconds?.value ?? 0n) - (before?.cpu?.usageCoreNanoSeconds?.value ?? 0n);
  return before && elapsed > 0n ? (100 * Number(used)) / Number(elapsed) : 0;
}

const STATS_HEADER = ["CONTAINER", "NAME", "CPU %", "MEM", "DISK", "INODES", "SWAP"];

const stats = subcommand({
  names: ["stats"],
  usage: "[CONTAINER]",
  flags: {
    output: listFlags.output,
    seconds: withShort("s", integer("N", 1, "how long to measure CPU usage")),
  },
  async run({ output, seconds }, [prefix = ""], connect) {
    const cri = await connect();
    const idOf = ({ attributes }: ContainerStats): string => attributes?.id ?? "";
    const sample = async (): Promise<ContainerStats[]> => {
      const { stats } = await cri.runtime.listContainerStats({});
      const running = stats.filter((entry) => entry.cpu && idOf(entry).startsWith(prefix));
      return running.sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1));
    };
    const first = await sample();
    if (output === "table") await sleep(seconds * 1000);
    const found = output === "table" ? await sample() : first;
    const flags = { output, quiet: false, "no-trunc": false };
    const rows = found.map((entry) => [
      formatId(idOf(entry), flags),
      entry.attributes?.metadata?.name ?? "",
      cpuPercent(
        first.find((earlier) => idOf(earlier) === idOf(entry)),
        entry,
      ).toFixed(2),
      formatSize(entry.memory?.workingSetBytes?.value ?? 0n, 4),
      formatSize(entry.writableLayer?.usedBytes?.value ?? 0n, 4),
      String(entry.writableLayer?.inodesUsed?.value ?? 0n),
      formatSize(entry.swap?.swapUsageBytes?.value ?? 0n, 4),
    ]);
    const json = { stats: found.map((entry) => jsonOf(ContainerStatsSchema, entry)) };
    printListing({ json, ids: [], table: [STATS_HEADER, ...rows] }, flags);
  },
});

export const containerCommands = [ps, inspect, stop, rm, stats];
