// crictl's commands for pod sandboxes.
import type { Cri } from "../../../kubelet/cri/client.ts";
import {
  type PodSandbox,
  PodSandboxSchema,
  PodSandboxState,
  PodSandboxStatusSchema,
} from "../../../rpc/gen/cri/runtime_pb.ts";
import { bool, UsageError } from "../../model/flags.ts";
import { printLine, withShort } from "../../model/stand-in.ts";
import {
  formatAge,
  formatId,
  formatNanos,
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
  type Selection,
  selectionFlags,
  subcommand,
} from "./subcommand.ts";

const isReady = ({ state }: PodSandbox): boolean => state === PodSandboxState.SANDBOX_READY;

async function select(cri: Cri, flags: Selection): Promise<PodSandbox[]> {
  const state = flags.state.toLowerCase();
  if (!["", "ready", "notready"].includes(state))
    throw new UsageError("--state should be ready or notready");
  const filter = { labelSelector: labelSelectorOf(flags) };
  const { items } = await cri.runtime.listPodSandbox({ filter });
  const matching = items.filter(
    (pod) =>
      (state === "" || isReady(pod) === (state === "ready")) &&
      pod.id.startsWith(flags.id) &&
      matches(flags.name, pod.metadata?.name) &&
      matches(flags.namespace, pod.metadata?.namespace),
  );
  return newest(matching, flags);
}

const podId = async (cri: Cri, prefix: string): Promise<string> =>
  completeId(prefix, (await cri.runtime.listPodSandbox({})).items, "pod sandbox");

const HEADER = ["POD ID", "CREATED", "STATE", "NAME", "NAMESPACE", "ATTEMPT", "RUNTIME"];

const pods = subcommand({
  names: ["pods"],
  flags: { ...selectionFlags, ...listFlags },
  async run(flags, _, connect) {
    const found = await select(await connect(), flags);
    const rows = found.map((pod) => [
      formatId(pod.id, flags),
      formatAge(pod.createdAt),
      isReady(pod) ? "Ready" : "NotReady",
      pod.metadata?.name ?? "",
      pod.metadata?.namespace ?? "",
      String(pod.metadata?.attempt ?? 0),
      pod.runtimeHandler || "(default)",
    ]);
    const json = { items: found.map((pod) => jsonOf(PodSandboxSchema, pod)) };
    printListing({ json, ids: found.map(({ id }) => id), table: [HEADER, ...rows] }, flags);
  },
});

const inspectp = subcommand({
  names: ["inspectp"],
  usage: "[POD]...",
  flags: { ...selectionFlags, ...statusFlags },
  async run(flags, prefixes, connect) {
    const cri = await connect();
    const ids =
      prefixes.length > 0
        ? await Promise.all(prefixes.map((prefix) => podId(cri, prefix)))
        : (await select(cri, flags)).map(({ id }) => id);
    if (ids.length === 0) throw new Error("no pod sandbox matches");
    const statuses = ids.map(async (id) => {
      const request = { podSandboxId: id, verbose: !flags.quiet };
      const { status, info } = await cri.runtime.podSandboxStatus(request);
      const createdAt = formatNanos(status!.createdAt);
      return withInfo({ ...jsonOf(PodSandboxStatusSchema, status!), createdAt }, info);
    });
    printStatuses(await Promise.all(statuses), flags);
  },
});

const stopp = subcommand({
  names: ["stopp"],
  usage: "POD...",
  flags: {},
  async run(_, prefixes, connect) {
    const cri = await connect();
    for (const prefix of prefixes) {
      await cri.runtime.stopPodSandbox({ podSandboxId: await podId(cri, prefix) });
      printLine(`Stopped sandbox ${prefix}`);
    }
  },
});

const rmp = subcommand({
  names: ["rmp"],
  usage: "[POD]...",
  flags: {
    force: withShort("f", bool(false, "also remove one that runs")),
    all: withShort("a", bool(false, "remove all pods")),
  },
  async run({ force, all }, prefixes, connect) {
    if (!all && prefixes.length === 0) throw new UsageError("crictl rmp needs POD or --all");
    const cri = await connect();
    const { items } = await cri.runtime.listPodSandbox({});
    let code = 0;
    for (const prefix of all ? items.map(({ id }) => id) : prefixes) {
      const podSandboxId = completeId(prefix, items, "pod sandbox");
      if (isReady(items.find(({ id }) => id === podSandboxId)!)) {
        if (!force) {
          process.stderr.write(`pod sandbox "${prefix}" is running, please stop it first\n`);
          code = 1;
          continue;
        }
        await cri.runtime.stopPodSandbox({ podSandboxId });
        printLine(`Stopped sandbox ${prefix}`);
      }
      await cri.runtime.removePodSandbox({ podSandboxId });
      printLine(`Removed sandbox ${prefix}`);
    }
    return code;
  },
});

export const podCommands = [pods, inspectp, stopp, rmp];
