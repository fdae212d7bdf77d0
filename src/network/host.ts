// iproute2 helpers that the pod networks share.
import { IpRoute, type Program } from "./iproute.ts";
import { canonicalAddress, type ListedRoute } from "./kernel/routes.ts";

/** Returns the commands that succeeded, and adds a message to `errors` for each failure. */
export async function runCommands(
  ip: IpRoute,
  program: Program,
  commands: readonly string[],
  errors: string[],
): Promise<string[]> {
  const outcomes = await ip.apply(program, commands);
  for (const { command, failed } of outcomes)
    if (failed !== undefined) errors.push(`${program} ${command}: ${failed}`);
  return outcomes.flatMap(({ command, failed }) => (failed === undefined ? [command] : []));
}

/**
 * Tries to create a device of this type in a temporary network namespace. Returns the error message
 * if that fails.
 */
export const probeLinkType = async (type: string): Promise<string | undefined> =>
  (
    await new IpRoute(["unshare", "--net", "--"]).apply("ip", [`link add name probe type ${type}`])
  )[0]!.failed;

/**
 * Maps each directly connected address to its outgoing interface. Addresses that are routed through
 * a gateway are omitted.
 */
export async function linksTo(
  ip: IpRoute,
  addresses: readonly string[],
): Promise<Map<string, string>> {
  const hosts = [...new Set(addresses.map(canonicalAddress))];
  const answers =
    hosts.length === 0
      ? []
      : await ip.list<ListedRoute>(
          "ip",
          hosts.map((host) => `route get ${host}`),
        );
  return new Map(
    answers.flatMap(({ rows: [route] }, i) =>
      route?.type === "unicast" && !route.gateway && route.dev
        ? [[hosts[i]!, route.dev] as const]
        : [],
    ),
  );
}
