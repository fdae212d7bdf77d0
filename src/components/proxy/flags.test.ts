import { expect, test } from "bun:test";
import { kubernetesVersions } from "../../api/version.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { configureProxy } from "./flags.ts";

test.each([...kubernetesVersions])(
  "--nodeport-addresses applies in %s",
  async (kubernetesVersion) => {
    const warnings: string[] = [];
    const overrides = await configureProxy(
      ["nodeport-addresses=198.51.100.0/24,2001:db8::/64"],
      { kubernetesVersion },
      (warning) => warnings.push(warning),
    );
    expect(overrides({} as ProxyOptions).nodeportAddresses).toEqual([
      "198.51.100.0/24",
      "2001:db8::/64",
    ]);
    expect(warnings).toEqual([]);
  },
);
