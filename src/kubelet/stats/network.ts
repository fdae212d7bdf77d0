// Network interface statistics of the node and its pods.
import { readFileSync } from "node:fs";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatRpcError } from "../cri/client.ts";
import type { PodContext } from "../pod/context.ts";

export interface InterfaceStats {
  name: string;
  rxBytes: number;
  rxErrors: number;
  txBytes: number;
  txErrors: number;
}

const network = (interfaces: InterfaceStats[], main: string | undefined) => ({
  time: new Date().toISOString(),
  ...(interfaces.find(({ name }) => name === main) ?? { name: "" }),
  interfaces,
});

export interface InterfaceCounters extends InterfaceStats {
  rxPackets: number;
  rxDropped: number;
  txPackets: number;
  txDropped: number;
}

/** The interfaces of a process's network namespace; none if the process has exited. */
export function interfacesOf(pid: number | "self"): InterfaceCounters[] {
  const lines = (readProcFile(`/proc/${pid}/net/dev`) ?? "").split("\n").slice(2);
  return lines.flatMap((line) => {
    const [name, numbers] = line.split(":");
    if (numbers === undefined || name!.trim() === "lo") return [];
    const columns = numbers.trim().split(/\s+/).map(Number);
    const [rxBytes = 0, rxPackets = 0, rxErrors = 0, rxDropped = 0] = columns;
    const [txBytes = 0, txPackets = 0, txErrors = 0, txDropped = 0] = columns.slice(8);
    return [
      {
        name: name!.trim(),
        rxBytes,
        rxPackets,
        rxErrors,
        rxDropped,
        txBytes,
        txPackets,
        txErrors,
        txDropped,
      },
    ];
  });
}

function readProcFile(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return undefined;
    throw error;
  }
}

const nodeInterfaces = (): InterfaceStats[] =>
  interfacesOf("self").map(({ name, rxBytes, rxErrors, txBytes, txErrors }) => ({
    name,
    rxBytes,
    rxErrors,
    txBytes,
    txErrors,
  }));

/** Returns the name of the interface that has the node's default route. */
const mainInterface = () => /^(\S+)\t00000000\t/m.exec(readProcFile("/proc/net/route") ?? "")?.[1];

export const nodeNetwork = () => network(nodeInterfaces(), mainInterface());

/** Returns undefined for hostNetwork pods, and if the runtime has no stats for the sandbox. */
export async function podNetwork(
  { cri, pleg, log }: PodContext,
  pod: coreV1.Pod,
): Promise<ReturnType<typeof network> | undefined> {
  const [sandbox] = pleg.get(pod.metadata.uid!).sandboxes;
  if (!sandbox?.ready || sandbox.hostNetwork) return undefined;
  const { stats } = await cri.runtime
    .podSandboxStats({ podSandboxId: sandbox.id })
    .catch((error: unknown) => {
      log.info(
        "Failed to get network stats for pod",
        { pod: `${pod.metadata.namespace}/${pod.metadata.name}`, err: formatRpcError(error) },
        4,
      );
      return { stats: undefined };
    });
  const { interfaces = [], defaultInterface } = stats?.linux?.network ?? {};
  const others = interfaces.filter((i) => i.name !== defaultInterface?.name);
  const links = (defaultInterface ? [defaultInterface, ...others] : others).map(
    ({ name, rxBytes, rxErrors, txBytes, txErrors }) => ({
      name,
      rxBytes: Number(rxBytes?.value ?? 0n),
      rxErrors: Number(rxErrors?.value ?? 0n),
      txBytes: Number(txBytes?.value ?? 0n),
      txErrors: Number(txErrors?.value ?? 0n),
    }),
  );
  return links.length === 0 ? undefined : network(links, defaultInterface?.name);
}
