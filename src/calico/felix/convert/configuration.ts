// Converts a FelixConfiguration's fields to the options of the policy tables.
import { network } from "../../../api/rules/calico-values.ts";
import type { FelixSpec } from "../../resources/felix.ts";
import type { FailsafePort } from "../rules/hosts.ts";

export const failsafePortsOf = (
  ports: FelixSpec["failsafeInboundHostPorts"],
): FailsafePort[] | undefined =>
  ports?.map(({ protocol = "TCP", port, net }) => ({
    protocol: protocol.toLowerCase() as FailsafePort["protocol"],
    port,
    ...(net ? { net: network(net) } : {}),
  }));
