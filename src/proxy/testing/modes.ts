// Runs the proxy's system tests in both modes.
import { describe, test } from "bun:test";
import { type ProxyMode, proxyModes } from "../../api/rules/proxy-mode.ts";

const NO_TABLE = "it has no table; userspace-proxier.system.test.ts checks its routes";

/**
 * The tests that cannot run in the userspace mode, each with the reason. Also missing there are
 * small-kernel.system.test.ts and resync.test.ts, whose subject is nft.
 */
const nftablesOnly: Readonly<Record<string, string>> = {
  "keeps a pod's address towards another pod, and masquerades a pod that reaches itself and clients from elsewhere":
    "an endpoint always sees the node's address",
  "does not expose loopback listeners to other machines":
    "it does not set route_localnet, and so needs no rule against that",
  "recreates the table after another program changes or deletes it": NO_TABLE,
  "keeps the clients of a Service without endpoints from a program on the node's external IP":
    "the program keeps its port",
  "leaves nothing of a service that is deleted": NO_TABLE,
  "either table is recreated after it is deleted, and cleanup removes both": NO_TABLE,
  "nft can list the table, as the periodic check does": NO_TABLE,
  "a UDP flow outlasts a change of its Service's port, but not its endpoint":
    "the flow ends with the port's socket",
  "sends an SCTP association to an endpoint": "it serves no SCTP, and records an Event",
};

type Test = (title: string, body: () => Promise<void>) => void;

/** Like `describe.skipIf`, once for each mode. `body` registers its tests with the given `test`. */
export function describeModes(
  title: string,
  isSkipped: boolean,
  body: (mode: ProxyMode, test: Test) => void,
): void {
  for (const mode of proxyModes)
    describe.skipIf(isSkipped)(`${title} (${mode})`, () =>
      body(mode, (name, run) => {
        if (mode === "nftables" || !(name in nftablesOnly)) test(name, run);
      }),
    );
}

/** What curl reports for a client that is not served. Sockets cannot drop, so they reset. */
export const unserved: Record<ProxyMode, RegExp> = {
  nftables: /timed out/i,
  userspace: /reset by peer|Broken pipe|Failed to connect|not connected/,
};
